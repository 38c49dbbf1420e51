#!/bin/bash
# A client reads from its own machine or rack while those have a replica, and otherwise elsewhere.
# lane: long
# parallel: yes
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/cluster.sh"
. "$T_TOP/selftests/lib/servers.sh"
. "$T_TOP/selftests/lib/netns.sh"

sent_bytes() { server_status "$1" 's["objects"]["sent_bytes"]'; } # unlike eth0's, without link probes
read_all() { for i in {1..64}; do dd if="near/$i" iflag=direct bs=1M status=none | cmp data || return; done; }

NETNS_RACKS=('' left left right)
netns_begin
netns_three
cluster_mount a
head -c 1M /dev/urandom >data
for i in {1..64}; do cp data "a/$i"; done
cluster_umount a
mkdir near
netns_in 1 claudefs mount -f -o "cache=none,cachedir=$T_DIR/near-cache" "$CLUSTER_ADDR" near &
client=$!
wait_for 30 cluster_mounted "$T_DIR/near"
try "a client on server 1 reads" read_all
before=$(sent_bytes 3)
read_all
is "$(sent_bytes 3)" "$before" "and takes nothing from the other rack"
servers_stop 2
try "unless its neighbour is down" read_all
try "... and only then" test "$(sent_bytes 3)" -gt "$before"
umount near
wait $client
servers_stop 1 3
cluster_end
done_testing
