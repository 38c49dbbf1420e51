#!/bin/bash
# The latest metadata backup restores a file that has been compacted, and whose disk has been
# drained since. A new backup frees the old objects. So does a full cluster, and health says that.
# lane: ci
# parallel: yes
# timeout: 300
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/cluster.sh"
. "$T_TOP/selftests/lib/servers.sh"
. "$T_TOP/selftests/lib/health.sh"
. "$T_TOP/selftests/lib/nodes.sh"
. "$T_TOP/selftests/lib/disks.sh"
. "$T_TOP/selftests/lib/recover.sh"
. "$T_TOP/selftests/lib/wall_clock.sh"

SERVER_SIZE=256M CLUSTER_ADDR=$NODES_ADDR
days=0
status_is() { [ "$(server_status 1 "$1")" = True ]; }
has_objects() { [ "$(health_value 1 'h["objects"]["checked"]')" = "$1" ]; }
has_aged_out() { [[ $(health 1) = *"backup has aged out for lack of space"* ]]; }
is_current() { health_is 1 healthy 0 && ! has_aged_out; }
fragment() { # Adjacent records would be joined if they were staged together.
	local first
	for first in 0 1; do
		python3 -c 'import os, sys
fd = os.open(sys.argv[1], os.O_WRONLY | os.O_CREAT | os.O_DSYNC, 0o644)
for i in range(int(sys.argv[2]), 256, 2):
    os.pwrite(fd, os.urandom(16384), i * 16384)' "a/$1" $first
		wait_for 60 status_is 's["staged_objects"] == 0'
	done
}
compact() { # A file is compacted when it has been idle for some minutes.
	local before
	before=$(server_status 1 's["compact"]["objects"]')
	wall_step server $((++days))
	try "the file is compacted" wait_for 60 status_is "s['compact']['objects'] > $before and not s['compact']['busy']"
}

servers_begin
wall_begin
wall_step server 0
wall_with server server_make 1 ""
health_expect healthy 0 1
cluster_mount a
fragment ledger
nodes_sums a >sums
cluster_umount a
try "a disk is added" disk 1 add --size 256M second.img
settled "its data has arrived"
try "a backup is taken" cfs meta backup image "$CLUSTER_ADDR"
compact
try "its old objects stay" has_objects 257
try "the first disk is drained" target drain 1
try "... to the end" wait_for 60 disk_is 1 placement drained
servers_stop
like "$(cfs fsck --repair --config 1.conf)" " 0 errors, 0 fixed" "fsck accepts them"
echo 'compact = off' | sed -i '/^\[server\]/r /dev/stdin' 1.conf
try "the backup is restored" cfs meta restore --config 1.conf --yes image
wall_with server server_start 1
try "the server finds the moved objects" wait_for 60 health_is 1 degraded 1
nodes_verify "the file is intact"
try "the restore is accepted" cfs cluster accept --yes "$CLUSTER_ADDR"
servers_stop
sed -i /^compact/d 1.conf
wall_with server server_start 1
try "the restored backup is protected again" wait_for 60 has_objects 257
try "a new backup is taken" cfs meta backup image "$CLUSTER_ADDR"
try "that frees the old objects" wait_for 60 has_objects 1

cluster_mount a
fragment second
try "a further backup is taken" cfs meta backup image "$CLUSTER_ADDR"
compact
try "health has no warning" wait_for 60 is_current
try "the cluster is filled" fallocate -l "$(($(df -m --output=avail a | tail -n 1) - 8))M" a/fill
try "health says that the backup has aged out" wait_for 60 has_aged_out
try "its objects are freed" wait_for 60 has_objects 2
rm a/fill
try "the next backup is taken" cfs meta backup image "$CLUSTER_ADDR"
try "that ends the warning" wait_for 60 is_current
cluster_umount a
servers_stop
try "fsck" server_fsck 1
cluster_end
done_testing
