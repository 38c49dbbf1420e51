#!/bin/bash
# A client that receives nothing loses its files and locks to another mount. It serves no stale
# page meanwhile, and its revoked locks let nothing through afterwards. In the gate the client is
# evicted, and in the long lane it stays silent.
# lane: ci,long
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

evicted=()
[ "$T_LANE" = long ] || evicted=("$(cluster_session a)" "$CLUSTER_ADDR")
netns_outage_on_request deaf $host &
network=$!
PYTHONPATH=$T_TOP/selftests/lib tap_from python3 -B "$T_TOP/selftests/writeback/cut_off.py" a b "${evicted[@]}"
wait $network
is "$(sort cache-a/recovered/*/path | xargs)" "dirty unlocked" \
	"the refused data is in the recovery directory"
like "$(claudefs events "$CLUSTER_ADDR")" "/a.* may have unstored changes of inode [0-9]+: /[a-z]" \
	"events names the client and its dirty files"
for name in a b; do cluster_umount $name; done
servers_stop
cluster_end
done_testing
