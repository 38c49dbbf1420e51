#!/bin/bash
# The power fails between an fsync's data and its commit, and the only disk with that data is
# replaced. The writer still has the data, and must store it again before fsync succeeds.
# lane: ci
# parallel: yes
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/cluster.sh"
. "$T_TOP/selftests/lib/servers.sh"
. "$T_TOP/selftests/lib/health.sh"
. "$T_TOP/selftests/lib/nodes.sh"

# The stopped leader has the COMMIT in a socket: 64 + 8 + 48 bytes, an extent and a trailer.
commit_is_queued() { ss -Htn 'sport = :9511' | awk '$2 == 184 { found = 1 } END { exit !found }'; }

SERVER_SIZE=256M SERVER_LINES="lease_ms = 20000" CLUSTER_ADDR=$NODES_ADDR
nodes_pair
cluster_mount a writeback_delay=3600
head -c 1M /dev/urandom >data
cp data a/result
mkfifo go
python3 -c 'import os
fd = os.open("a/result", os.O_WRONLY)
open("go").read()
os.fsync(fd)' &
syncing=$!
cleanup stop_pid $syncing

exec 3>go
suspend_pid "$(cluster_pid server1)"
exec 3>&-
try "the data is stored, and its commit sent" wait_for 10 commit_is_queued
suspend_pid "$(cluster_pid a)"
cluster_kill9 server1
cluster_kill9 server2
server_start 1
health_replace_disk 2
try "the new disk is in use" wait_for 30 grep -q "target 2 .* has been replaced" claudefsd1.log
kill -CONT "$(cluster_pid a)"

wait $syncing
is $? 0 "fsync succeeds"
cluster_mount b softerr,timeo=10
try "another mount reads the data" cmp data b/result
health_expect healthy 0 1
cluster_umount a
cluster_umount b
servers_stop
done_testing
