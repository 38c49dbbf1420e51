#!/bin/bash
# Offsets and lengths up to 2^63-1: EFBIG beyond 2^60, no cost within; neither server nor client grows.
# See selftests/lib/programs/hugeoff.c.
# lane: gate
# parallel: yes
# timeout: 120
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/cluster.sh"

cluster_start
cluster_mount a
server=$(cluster_rss server) client=$(cluster_rss a)
tap_from "$T_PROGS/hugeoff" "$T_DIR/a"
diag "server: $server -> $(cluster_rss server) KiB, client: $client -> $(cluster_rss a) KiB"
[ $(($(number cluster_rss server) - server)) -lt 65536 ] && ok "the server did not grow" || not_ok "the server did not grow"
[ $(($(number cluster_rss a) - client)) -lt 65536 ] && ok "the client did not grow" || not_ok "the client did not grow"
cluster_end
done_testing
