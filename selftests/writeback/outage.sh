#!/bin/bash
# An outage of more than a lease time costs a client nothing, not even a lock that others want.
# lane: gate
# parallel: yes
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/cluster.sh"
. "$T_TOP/selftests/lib/servers.sh"
. "$T_TOP/selftests/lib/netns.sh"
cluster_real || skip_all "there is no client to cut off"
host=4
NETNS_SERVERS+=("$host")
netns_begin
LEASE_MS=4000 netns_three
MOUNT_NETNS=${netns_holders[host]} cluster_mount a writeback_delay=3600
cluster_mount b
export CLUSTER_ADDR

no_orphans() { (($(stat -f -c '%c - %d' b) == $(find b | wc -l))); }

netns_outage_on_request partition $host &
network=$!
PYTHONPATH=$T_TOP/selftests/lib tap_from python3 -B "$T_TOP/selftests/writeback/outage.py" a b
wait $network
try "the removed files that were kept for it are released" wait_for 60 no_orphans
for name in a b; do cluster_umount $name; done
servers_stop
cluster_end
done_testing
