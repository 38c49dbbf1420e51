#!/bin/bash
# An added shard returns from a survivor, from a better one, and from a backup.
# lane: long
# timeout: 600
# parallel: yes
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/cluster.sh"
. "$T_TOP/selftests/lib/servers.sh"
. "$T_TOP/selftests/lib/health.sh"
. "$T_TOP/selftests/lib/nodes.sh"
. "$T_TOP/selftests/lib/shards.sh"
. "$T_TOP/selftests/lib/recover.sh"

SERVER_SIZE=512M SERVER_LINES="lease_ms = 3000"
put() { dd if=data of="$1" bs=1M conv=fsync status=none; }
lists() { [ "$(timeout 20 ls -m a/v1 2>&1)" = "$1" ]; }
runs_on() { try "shard 1 runs on $1" wait_for 40 shards_are "s[1]['up'], *(m['node'] for m in s[1]['members'])" "True $1"; }
former_is_erased() { grep -q "erased a former member of shard 1" "claudefsd$1.log"; }

shards_five_nodes "copies = 3"
cluster_mount a
shards_volumes a 1 2
head -c 300000 /dev/urandom >data
put a/v1/first
try "a backup is taken" cfs meta backup saved "$NODES_ADDR"
is "$(echo saved*)" "saved saved.shard1 saved.shard2" "... of every shard"
servers_stop 4 5
try "shard 1 has no leader" wait_for 30 shards_are "s[1]['up']" False
cfs meta backup late "$NODES_ADDR" >late.log 2>&1 &
backup=$!
wait_for 30 test -e late
start 4 5
wait $backup
is $? 0 "a backup waits for its election" || diag "$(<late.log)"
try "... and covers it" test -s late.shard1
put a/v1/second
put a/v2/other
servers_stop 5
declines "has a quorum" "a shard with a quorum is not recovered" cluster recover --shard 1 --config 5.conf --yes
declines "no metadata of shard 2" "nor one that never ran here" cluster recover --shard 2 --config 5.conf --yes
put a/v1/third
shards_kill 3 4
try "shard 1 is down" wait_for 30 shards_are "s[1]['up'], {m['state'] for m in s[1]['members']}" "False {'down'}"
like "$(cfs meta backup partial "$NODES_ADDR" || echo failed)" "shard 1 is not covered.*failed" "a backup without it fails"
like "$(cfs meta lost "$NODES_ADDR" || echo failed)" "shard 1 is not covered.*failed" "so does meta lost"

try "a stale survivor is recovered" cfs cluster recover --shard 1 --config 5.conf --yes
start 5
runs_on 5
start 3 4
try "it lacks the last file" wait_for 40 lists "first, second"
shards_expect_health "deletion is held" "cluster accept"
sleep 5 # the eraser looks every 2 s
servers_stop 4 5
try "the better survivor can still be recovered" cfs cluster recover --shard 1 --config 4.conf --yes
start 4 5
runs_on 4
try "it has the last file" wait_for 40 lists "first, second, third"
try "... with its data" cmp data a/v1/third
put a/v1/fourth
last=$(stat -c %i a/v1/fourth)

servers_stop 2
try "the backup is restored on a node that was no member" cfs meta restore --config 2.conf --yes saved.shard1
start 2
runs_on 2
try "the shard is back in time" wait_for 40 lists first
put a/v1/new
try "no inode number repeats" test "$(stat -c %i a/v1/new)" -gt "$last"
try "no file has lost data" cfs meta lost "$NODES_ADDR"
try "the recovery is accepted" cfs cluster accept --yes "$NODES_ADDR"
try "the shard grows again" wait_for 60 shards_are "*sorted(m['state'] for m in s[1]['members'])" "follower follower leader"
try "former members are erased" wait_for 30 former_is_erased 4
cluster_umount a
cluster_mount a
for file in v1/first v1/new v2/other; do try "$file is intact" cmp data a/$file; done
cluster_umount a
servers_stop
for i in 2 4; do try "fsck finds nothing wrong with server $i" server_fsck $i; done
done_testing
