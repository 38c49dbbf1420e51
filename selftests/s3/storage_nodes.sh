#!/bin/bash
# Storage nodes need no [s3] section, and data in S3 is readable while all of its targets are down.
# lane: long
# parallel: yes
# timeout: 600
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/cluster.sh"
. "$T_TOP/selftests/lib/s3.sh"
. "$T_TOP/selftests/lib/tier.sh"
. "$T_TOP/selftests/lib/servers.sh"

SERVER_SIZE=512M
servers_begin
s3_start fake
servers_three
servers_stop
for i in 1 2 3; do
	tier_configure "$i.conf"
	server_start $i
done
for i in 4 5; do
	server_make $i "join = 127.0.0.1:9511" "role = storage"
	try "storage node $i is added" wait_for 60 claudefs node add "127.0.0.1:951$i" 127.0.0.1:9511
done
for i in 1 2 3; do try "target $i is drained" claudefs target drain $i 127.0.0.1:9511; done
at_rest() { [ "$(server_status "$(servers_leader)" 's["map"]["moves"], s["health"]["state"]')" = "0 healthy" ]; }
try "the data goes to the storage nodes" wait_for 120 at_rest

cluster_mount a
tier_write a/first 12
tier_write a/second 12
try "evict" tier evict a
tier_expect "the flash copies are gone" 's["evicted_bytes"] == 24 * M'
tier_remount a
try "storage nodes serve evicted data" tier_verify a/first 12
servers_stop 4 5
tier_remount a
try "so do the others when those are down" tier_verify a/second 12
cluster_umount a
servers_stop 1 2 3
cluster_end
done_testing
