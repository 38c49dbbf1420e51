#!/bin/bash
# The status page of every server lists the shards and their members.
# lane: long
# timeout: 300
# parallel: yes
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/cluster.sh"
. "$T_TOP/selftests/lib/servers.sh"
. "$T_TOP/selftests/lib/health.sh"
. "$T_TOP/selftests/lib/page.sh"

command -v node >/dev/null || skip_all "no node"
shows() { page "961$1" | grep -E "^shards .*$2"; } # SERVER REGEX

SERVER_SIZE=512M
health_cluster
try "a shard is added" claudefs shard add "$CLUSTER_ADDR"
for i in 1 2 3; do
	try "server $i shows it" wait_for 20 shows "$i" '\|1\|up\|active\|127.0.0.1:951.\|[^|]*:9511, [^|]*:9512, [^|]*:9513\|-\|0\|' || exit
done
servers_stop 3
try "a member that is down is named" wait_for 60 shows 1 '\|1\|up\|.*:9511, [^|]*:9512\|[^|]*:9513: down\|'
servers_stop 1 2
done_testing
