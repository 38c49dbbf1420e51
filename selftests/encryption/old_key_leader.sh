#!/bin/bash
# A server that has missed a key change is elected, and hands the lead to one that has the key.
# lane: long
# parallel: idle
# timeout: 600
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/cluster.sh"
. "$T_TOP/selftests/lib/servers.sh"
. "$T_TOP/selftests/lib/health.sh"
. "$T_TOP/selftests/lib/nodes.sh"
. "$T_TOP/selftests/lib/s3.sh"
. "$T_TOP/selftests/lib/tier.sh"
. "$T_TOP/selftests/encryption/lib.sh"

terms_of() { grep -c ' leading shard 0 in term' "claudefsd$1.log"; } # SERVER
has_led_again() { [ "$(terms_of 3)" -gt "$terms" ]; }

create_keys key new
cp key old
s3_start fake
SERVER_SIZE=256M SERVER_LINES="key_file = $T_DIR/key"
nodes_three "copies = 2$(tier_section)"
cluster_mount a
servers_stop 3
try "two servers change the key" cfs key change --config 1.conf new
set_key old 3.conf
server_start 3
try "the third returns with the old one" wait_for 60 servers_up

# Server 1 misses an entry, so only server 3 can win the election without server 2.
terms=$(terms_of 3)
servers_stop 1
mkdir a/dir
stop_pid "$(cluster_pid server2)"
server_start 1
try "that server is elected" wait_for 60 has_led_again
server_start 2
tier_write a/dir/file 1
try "uploads go on" wait_for 60 tier flush a
try "because another server leads" test "$(servers_leader)" != 3
tier_expect_health "health names the server" '9513[^!]*cannot use S3: the bucket is encrypted with key'
cluster_umount a
servers_stop
done_testing
