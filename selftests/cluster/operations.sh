#!/bin/bash
# The command blocks of docs/guide/{install,operations,recovery,troubleshooting,upgrade}.md work as
# printed, have the effect that the guide states, and lose no data.
# lane: long
# timeout: 600
# parallel: yes
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/cluster.sh"
. "$T_TOP/selftests/lib/servers.sh"
. "$T_TOP/selftests/lib/netns.sh"
. "$T_TOP/selftests/lib/guide/machines.sh"

GUIDE_PAGES=(install operations recovery troubleshooting upgrade)
# These blocks name none of these machines. recovery/lost_files runs the first, mirror/restore_lost
# the second, and the third is a synopsis.
covered["Lost files"]=1 covered["Lost files with a mirror"]=1 covered["Added shards"]=1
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

machines_begin server{1,2,3,4} client{1,2}
mkdir "$T_DIR/files"
for i in {1..100}; do head -c 200K /dev/urandom >"$T_DIR/files/$i"; done

follow_installation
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
on server2 "systemctl stop claudefsd; rm -r /etc/claudefs/* /var/lib/claudefs/*"
follow "Reinstall a node"
data_intact

follow "Take a node down"
follow "Change a setting on all servers"
like "$(on server3 "claudefsd --print")" "scrub_hours = 336" "the last server has the setting"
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
follow "Find out why a job is slow"
on server3 "systemctl stop claudefsd" # reads now need the replaced disks
data_intact

all_followed
done_testing
