#!/bin/bash
# A client reads from its own machine or rack while those have a replica, and otherwise elsewhere.
# lane: long
# parallel: yes
# shellcheck source=selftests/lib/tap.sh
. "$T_TOP/selftests/lib/tap.sh"
# shellcheck source=selftests/lib/cluster.sh
. "$T_TOP/selftests/lib/cluster.sh"
# shellcheck source=selftests/lib/servers.sh
. "$T_TOP/selftests/lib/servers.sh"
# shellcheck source=selftests/lib/netns.sh
. "$T_TOP/selftests/lib/netns.sh"

sent_mib() { netns_in "$1" cat /proc/net/dev | awk '$1 == "eth0:" { print int($10 / 2^20) }'; }
read_all() { for i in {1..64}; do cmp data "near/$i" || return; done; }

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
before=$(sent_mib 3)
read_all
try "and takes nothing from the other rack" test $(($(sent_mib 3) - before)) -le 1
servers_stop 2
try "unless its neighbour is down" read_all
umount near
wait $client
servers_stop 1 3
cluster_end
done_testing
