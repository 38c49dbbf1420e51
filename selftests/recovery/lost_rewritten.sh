#!/bin/bash
# `meta lost` names no file that a job rewrites while it runs. It lists no target on a sound
# cluster, and otherwise twice for all shards.
# lane: long
# timeout: 400
# parallel: yes
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/cluster.sh"
. "$T_TOP/selftests/lib/servers.sh"
. "$T_TOP/selftests/lib/health.sh"
. "$T_TOP/selftests/lib/nodes.sh"
. "$T_TOP/selftests/lib/shards.sh"
. "$T_TOP/selftests/lib/recover.sh"
. "$T_TOP/selftests/lib/failures/hold.sh"

SERVER_SIZE=256M CLUSTER_ADDR=$NODES_ADDR
save() {
	local file
	for file; do head -c 100000 /dev/urandom | dd of="$file" bs=1M iflag=fullblock conv=fsync status=none; done
}
stored() { echo $(($(objects_on 1) + $(objects_on 4))); }
stores_at_most() { [ "$(stored)" -le "$1" ]; }
counts() { [ "$(health_value 1 'h["objects"]["lost"]')" = "$1" ]; }
connections() { grep -c 9514 ports; }

servers_begin
hold_begin
server_make 1 ""
health_expect healthy 0 1
for shard in 1 2; do try "shard $shard is added" shards_add; done
nodes_add_storage 4
cluster_mount a
shards_volumes a 1 2
mkdir a/v0
save a/v{0,1,2}/{1..10}
# Replaced objects are deleted at once if space is short.
head -c "$(df -B1 --output=size,used a | awk 'END { printf "%d", $1 * 0.78 - $2 }')" /dev/zero | split -b 1M -a 3 - a/fill
cluster_sync a
settled "the cluster is at rest"

hold_start none meta lost "$NODES_ADDR"
hold_finish '^0 $' "a sound cluster has lost nothing"
is "$(connections)" 1 "... and the storage node is only probed, on one connection"

before=$(stored)
hold_start mkdtemp meta lost "$NODES_ADDR"
try "the command has the images of all shards" wait_for 30 hold_has 3
save a/v{0,1,2}/{1..10}
try "the old objects are deleted" wait_for 120 stores_at_most "$before"
hold_finish '^0 $' "no rewritten file is named"

damage_write a/v{0,1,2}/{kept,renamed,rewritten}
cluster_umount a
try "some files are corrupted" damage_toggle 1.img 4.img
cluster_mount a
for file in a/v?/{kept,renamed,rewritten}; do try "$file is unreadable" unreadable "$file"; done
try "health counts them" wait_for 120 counts 9
hold_start mkdtemp meta lost "$NODES_ADDR"
try "the command has the images again" wait_for 30 hold_has 3
for directory in a/v?; do mv "$directory"/{renamed,moved}; done
save a/v{0,1,2}/{renamed,rewritten}
hold_finish '^1 lost' "it finds losses"
is "$(sort held.log)" "$(printf 'lost: /%s\n' v{0,1,2}/{kept,moved})" "lost files have their present names"
is "$(connections)" 3 "the storage node is probed once and listed twice, for three shards"
cluster_umount a
servers_stop
cluster_end
done_testing
