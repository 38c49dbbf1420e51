#!/bin/bash
# Metadata fills the smallest journal target, which is a follower's and drained. Writers get ENOSPC,
# health names the target, and after a failover a new mount deletes and writes again.
# lane: long
# parallel: yes
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/cluster.sh"
. "$T_TOP/selftests/lib/servers.sh"
. "$T_TOP/selftests/lib/health.sh"
. "$T_TOP/selftests/lib/fill.sh"

follows() { servers_led && [ "$(servers_leader)" != "$1" ]; }
names_target() { health 3 | grep 'journal target 3 is full'; }

servers_begin
members='1@127.0.0.1:9511 2@127.0.0.1:9512 3@127.0.0.1:9513'
for i in 1 2 3; do
	SERVER_SIZE=$((i == 3 ? 256 : 1024))M server_make "$i" "members = $members" 'lease_ms = 2000'
done
CLUSTER_ADDR=127.0.0.1:9511,127.0.0.1:9512,127.0.0.1:9513
health_expect healthy 0 1
try "the small target is drained" "$T_BIN/claudefs" target drain 3 127.0.0.1:9511
if ! follows 3; then
	servers_stop 3
	wait_for 30 follows 3
	server_start 3
fi
health_expect healthy 0 3

cluster_mount a
fill_until_enospc a xattr
try "health names the full target" wait_for 30 names_target
health_expect degraded 1 3
cluster_umount a

leader=$(servers_leader)
cluster_kill9 "server$leader"
server_start "$leader"
cluster_mount a
fill_empty a
health_expect healthy 0 1
cluster_umount a
servers_stop
cluster_end
done_testing
