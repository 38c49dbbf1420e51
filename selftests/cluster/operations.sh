#!/bin/bash
# The command blocks of docs/guide/{install,operations,upgrade}.md work as printed, have the effect
# that the guide states, and lose no data.
# Each machine is a network and mount namespace with its own /etc and /var.
# Disks are sparse files, mount points lie in $T_DIR, and lib/guide_shell.sh has systemctl and scp.
# lane: long
# timeout: 600
# parallel: yes
# shellcheck source=selftests/lib/tap.sh
. "$T_TOP/selftests/lib/tap.sh"
# shellcheck source=selftests/lib/cluster.sh
. "$T_TOP/selftests/lib/cluster.sh"
# shellcheck source=selftests/lib/servers.sh
. "$T_TOP/selftests/lib/servers.sh"
# shellcheck source=selftests/lib/netns.sh
. "$T_TOP/selftests/lib/netns.sh"

T_TLS='' NETNS_NET=10.0.0
unset CLAUDEFS_TLS
declare -A covered=()

on() { # MACHINE COMMAND
	local command=${2//\/dev\/disk\/by-id/$T_DIR/$1/disks}
	MACHINE=$1 timeout -k 5 "$(slow 120)" nsenter -n -m -t "$(<"$T_DIR/$1/holder")" \
		bash -e "$T_TOP/selftests/lib/guide_shell.sh" "${command//\/mnt\//$T_DIR/$1/mnt/}" </dev/null
}
machine_stop() { [ ! -e "$T_DIR/$1/pid" ] || stop_pid "$(<"$T_DIR/$1/pid")"; }
machine_add() { # MACHINE HOST
	local dir=$T_DIR/$1
	mkdir -p "$dir"/{disks,layers,state,cache,mnt}
	truncate -s 1G "$dir"/disks/DISK{1,2,3,4}
	nsenter -n -t "${netns_holders[$2]}" unshare -m sleep infinity &
	echo $! >"$dir/holder"
	cleanup stop_pid $!
	cleanup machine_stop "$1"
	wait_for 10 grep -qx sleep "/proc/$!/comm" && on "$1" machine_install
}

# Prints "HEADING<tab>LINE" for each line of a code block, with continuation lines joined.
commands() {
	awk '/^#+ / { sub(/^#+ /, ""); heading = $0 }
	     /^```/ { print heading "\tfenced blocks are not supported" }
	     /^    / { sub(/^ +/, ""); line = line $0
		       if (!sub(/\\$/, "", line)) { print heading "\t" line; line = "" } }' \
		"$T_TOP"/docs/guide/{install,operations,upgrade}.md
}
follow() { # HEADING: runs the commands of that section, and ends the case if one fails
	local heading line
	while IFS=$'\t' read -r heading line; do
		[ "$heading" = "$1" ] || continue
		covered[$1]=1
		try "$1: ${line/\#/:}" on "${line%%# *}" "${line#*# }" || exit 1
	done < <(commands)
	[ "${covered[$1]-}" ] || { not_ok "the guide has commands under '$1'"; exit 1; }
}
data_intact() { # read through a new mount, which has nothing cached
	try "... and all files are intact" on client1 \
		"claudefs umount /mnt/data; mount /mnt/data; diff -r $T_DIR/files /mnt/data/files"
}
break_disk() { # MACHINE DISK: the server runs without it
	on "$1" "systemctl stop claudefsd; rm /dev/disk/by-id/$2; systemctl start claudefsd"
}
holds_objects() { # ADDRESS TARGET
	[[ $(on server1 "claudefs status $1") =~ target\ $2\ [^$'\n']*,\ [1-9][0-9]*\ objects ]]
}
served_certificate() { on server1 "claudefs status 10.0.0.2" | grep '^tls'; }
renewed() { local now; now=$(served_certificate) && [ "$now" != "$short_lived" ]; }
red_refused() { [[ $(on client2 "claudefs health --tls /etc/claudefs/tls $1" 2>&1) = *revoked* ]]; }

netns_begin
for host in 4 5 6; do netns_add $host || { not_ok "host $host has a network"; exit 1; }; done
grep -qw overlay /proc/filesystems || skip_all "the kernel has no overlay file system"
host=0
for machine in server{1,2,3,4} client{1,2}; do
	machine_add "$machine" $((++host)) || { not_ok "$machine is installed"; exit 1; }
done
mkdir "$T_DIR/files"
for i in {1..100}; do head -c 200K /dev/urandom >"$T_DIR/files/$i"; done

follow "Set up the servers"
read -r TOKEN2 TOKEN3 TOKEN4 < <(grep -oP -e '--token \K\S+' "$T_DIR/server1/printed" | xargs)
export TOKEN2 TOKEN3 TOKEN4
follow "Start the cluster"
follow "Mount"
cleanup on client1 "! mountpoint -q /mnt/data || claudefs umount -f /mnt/data"
try "the mount stores files" on client1 "cp -r $T_DIR/files /mnt/data; claudefs sync /mnt/data"

follow "Restrict a client"
is "$(on client2 "touch /mnt/red/file; stat -c %u /mnt/red/file")" 65534 "root is squashed"
follow "Limit and protect a tenant"
like "$(on client2 "claudefs quota set /mnt/red --bytes none" 2>&1)" "only an administrator" \
	"the tenant cannot lift its quota"
like "$(on client2 "claudefs quota get /mnt/red")" " 10.0 GiB " "it sees the quota"
try "the restricted client unmounts" on client2 "claudefs umount /mnt/red"

on server1 "claudefs cert issue --days 40 /etc/claudefs/ca server server2 /etc/claudefs/server2" >&2
on server2 "scp 'server1:/etc/claudefs/server2/*' /etc/claudefs/tls; systemctl restart claudefsd"
short_lived=$(served_certificate)
follow "Renew a certificate"
try "the server uses the new certificate" wait_for 30 renewed
follow "Revoke a certificate"
for i in 1 2 3; do try "server$i refuses the certificate" wait_for 30 red_refused "10.0.0.$i"; done

follow "Add a node"
try "data moves to the new node" wait_for 120 holds_objects 10.0.0.4 48
follow "Add a disk"
try "data moves to the new disk" wait_for 120 holds_objects 10.0.0.3 34
follow "Remove a node"
data_intact

break_disk server2 DISK2
follow "Replace a disk"
try "the target is rebuilt" holds_objects 10.0.0.2 17
follow "Replace a working disk"
try "data moves to the new disk" wait_for 120 holds_objects 10.0.0.3 35
follow "Replace a journal disk"
try "data returns to the target" wait_for 120 holds_objects 10.0.0.2 16
data_intact

follow "Take a node down"
follow "Change all addresses"
data_intact
on client1 "claudefs umount /mnt/data; sed -i s/:9520//g /etc/fstab"
for i in 1 2 3; do on "server$i" "systemctl stop claudefsd; sed -i s/:9520/:9510/g /etc/claudefs/claudefsd.conf"; done
for i in 1 2 3; do on "server$i" "systemctl start claudefsd"; done
try "the servers move back" on server1 "until claudefs health 10.0.0.1; do sleep 1; done"
on client1 "mount /mnt/data"

follow "Rolling upgrade"
for machine in server2 server3; do on $machine "systemctl stop claudefsd"; done
follow "Force a quorum"
follow "Accept a recovery"
data_intact
follow "Back up the metadata"
on client1 "mkdir /mnt/data/files/later"
follow "Restore the metadata"
follow "Accept a recovery"
data_intact
follow "Rebuild a state directory"
follow "Check a server"
follow "Troubleshoot"
on server3 "systemctl stop claudefsd" # reads now need the replaced disks
data_intact

is "$(printf '%s\n' "${!covered[@]}" | sort)" "$(commands | cut -f 1 | sort -u)" \
	"every section with commands was followed"
done_testing
