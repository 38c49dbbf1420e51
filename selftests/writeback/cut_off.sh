#!/bin/bash
# A client that receives nothing is evicted, and another mount takes over its files and locks. It
# serves no stale page meanwhile, and its revoked locks let nothing through afterwards.
# lane: gate
# parallel: yes
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/cluster.sh"
. "$T_TOP/selftests/lib/servers.sh"
. "$T_TOP/selftests/lib/netns.sh"
cluster_real || skip_all "there is no client to evict"
host=4
NETNS_SERVERS+=("$host")
netns_begin
LEASE_MS=4000 netns_three
MOUNT_NETNS=${netns_holders[host]} cluster_mount a writeback_delay=3600
cluster_mount b

{
	wait_for 120 test -e cut && netns_fault deaf $host && rm cut
	wait_for 120 test -e heal
	netns_heal && rm heal
} &
network=$!
PYTHONPATH=$T_TOP/selftests/lib tap_from python3 -B "$T_TOP/selftests/writeback/cut_off.py" a b
wait $network
is "$(cat cache-a/recovered/*/path)" dirty "the refused data is in the recovery directory"
for name in a b; do cluster_umount $name; done
servers_stop
cluster_end
done_testing
