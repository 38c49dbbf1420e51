# shellcheck shell=bash
# machines.sh: runs the command blocks of the guide as printed. Source it after netns.sh.
# Each machine is a network and mount namespace with its own /etc and /var. Disks are sparse files,
# mount points lie in $T_DIR, and shell.sh has systemctl and scp. The prompt "server" means all three.
# shellcheck disable=SC2034,SC2154 # variables of netns.sh and servers.sh
T_TLS='' NETNS_NET=10.0.0
unset CLAUDEFS_TLS
GUIDE_PAGES=() # names in docs/guide, which the case sets
# With GUIDE_JOURNAL=1, the README's servers get a second disk for their journals.
declare -A covered=()

on() { # MACHINE COMMAND
	local command=${2//\/dev\/disk\/by-id/$T_DIR/$1/disks}
	command=${command//--size 100G \/srv/--size 1G ${GUIDE_JOURNAL:+--journal $T_DIR/$1/disks/DISK1} $T_DIR/$1/disks}
	MACHINE=$1 timeout -k 5 "$(slow 120)" nsenter -n -m -t "$(<"$T_DIR/$1/holder")" \
		bash -e "$T_TOP/selftests/lib/guide/shell.sh" "${command//\/mnt\//$T_DIR/$1/mnt/}" </dev/null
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
machines_begin() { # MACHINE...: at 10.0.0.1 and following
	local machine host=0
	netns_begin
	grep -qw overlay /proc/filesystems || skip_all "the kernel has no overlay file system"
	for machine; do
		((++host <= 3)) || netns_add $host || { not_ok "$machine has a network"; exit 1; }
		machine_add "$machine" $host || { not_ok "$machine is installed"; exit 1; }
	done
}

# Prints "HEADING<tab>LINE" for each line of a code block, with continuation lines joined.
commands() {
	local pages=("${GUIDE_PAGES[@]/#/$T_TOP/docs/guide/}")
	awk '/^```console$/, /^```$/ { next } # a sample of output
	     /^#+ / { sub(/^#+ /, ""); heading = $0 }
	     /^```/ { print heading "\tfenced blocks are not supported" }
	     /^    / { sub(/^ +/, ""); line = line $0
		       if (!sub(/\\$/, "", line)) { print heading "\t" line; line = "" } }' \
		"${pages[@]/%/.md}"
}
follow() { # HEADING: runs the commands of that section, and ends the case if one fails
	local heading line machine machines
	while IFS=$'\t' read -r heading line; do
		[ "$heading" = "$1" ] || continue
		covered[$1]=1
		machines=("${line%%# *}")
		[ "${machines[0]}" != server ] || machines=(server{1,2,3})
		for machine in "${machines[@]}"; do
			try "$1: $machine: ${line#*# }" on "$machine" "${line#*# }" || exit 1
		done
	done < <(commands)
	[ "${covered[$1]-}" ] || { not_ok "the guide has commands under '$1'"; exit 1; }
}
follow_installation() {
	follow "Set up the servers"
	read -r TOKEN2 TOKEN3 TOKEN4 < <(grep -oP -e '--token \K\S+' "$T_DIR/server1/printed" | xargs)
	export TOKEN2 TOKEN3 TOKEN4
	follow "Start the cluster"
	follow "Mount"
	cleanup on client1 "! mountpoint -q /mnt/data || claudefs umount -f /mnt/data"
}
all_followed() {
	is "$(printf '%s\n' "${!covered[@]}" | sort)" "$(commands | cut -f 1 | sort -u)" \
		"every section with commands was followed"
}
