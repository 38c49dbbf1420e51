#!/bin/bash
# The commands end, or refuse at once, beside a busy writer and while a server is down.
# lane: long
# parallel: yes
# timeout: 900
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/cluster.sh"
. "$T_TOP/selftests/lib/s3.sh"
. "$T_TOP/selftests/lib/tier.sh"
. "$T_TOP/selftests/lib/servers.sh"

soon() { timeout "$(slow 20)" "$T_BIN/claudefs" s3 "$@"; }
SERVER_SIZE=256M
servers_begin
s3_start fake
CLUSTER_ADDR=127.0.0.1:9511,127.0.0.1:9512,127.0.0.1:9513
for i in 1 2 3; do
	server_make $i "members = 1@127.0.0.1:9511 2@127.0.0.1:9512 3@127.0.0.1:9513
copies = 2$(tier_section)"
done
try "three servers start" wait_for 60 servers_up
cluster_mount a
mkdir a/cold a/busy
for i in {1..24}; do tier_write "a/cold/$i" 1; done

s3_fault latency ms=300
while [ ! -e stop ]; do
	dd if=/dev/zero of="a/busy/$((RANDOM % 20))" bs=64K count=1 conv=fsync status=none
	sleep 0.05
done &
writer=$!
try "evict ends beside a writer that never pauses" soon evict a
touch stop
wait $writer
is "$(tier_where 's["evicted_bytes"] // M' a/cold)" 24 "with the older files in S3"
s3_fault_clear

s3_fault hold verb=PUT key=blobs/
s3_count_reset
tier_write a/last 1
tier flush a &
flushing=$!
is_held() { [ "$(s3_count PUT hold)" != 0 ]; }
try "a flush is under way" wait_for 30 is_held
cluster_kill9 server1
s3_fault_clear
wait $flushing
is $? 0 "it outlasts the server that it has asked"

TIER_SERVER=127.0.0.1:9512
tier_expect_health "that server's target is down" "target .* is down"
# Health reports that before the cluster map has it.
map_has_it() { "$T_BIN/claudefs" target ls --json "$TIER_SERVER" | grep -Eq '"up": ?false'; }
try "... also in the map" wait_for 60 map_has_it
fails "pin refuses data that cannot return to it" "while their targets are down" soon pin a/cold
server_start 1
try "the server returns" wait_for 60 servers_up
try "and pin works" wait_for 60 soon pin a/cold
cluster_umount a
servers_stop
cluster_end
done_testing
