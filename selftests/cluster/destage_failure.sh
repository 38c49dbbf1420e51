#!/bin/bash
# Staged objects whose only target is down stay readable, and the log and health report them.
# lane: long
# parallel: yes
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/cluster.sh"
. "$T_TOP/selftests/lib/servers.sh"

health() { claudefs health "127.0.0.1:951$leader" 2>&1; }
health_says() { [[ $(health) =~ $1 ]]; }
problem="cannot write staged objects to their targets"

servers_begin
for i in 1 2 3; do
	SERVER_SIZE=512M server_make $i "members = 1@127.0.0.1:9511 2@127.0.0.1:9512 3@127.0.0.1:9513
copies = 1"
done
CLUSTER_ADDR=127.0.0.1:9511,127.0.0.1:9512,127.0.0.1:9513
try "three servers start" wait_for 60 servers_up
cluster_mount a passthrough=off
leader=$(servers_leader)
follower=$((leader % 3 + 1))
try "the cluster is healthy" wait_for 60 health_says "health +healthy"

# The writer itself kills the follower, and goes on before the map can change.
python3 -c 'import os, signal, sys
for i in range(120):
    if i == 60:
        os.kill(int(sys.argv[1]), signal.SIGKILL)
    with open(f"a/{i}", "wb", buffering=0) as file:
        file.write(b"%07d\n" % i * 1024)
        os.fsync(file.fileno())' "$(cluster_pid "server$follower")" &
writer=$!
try "health reports the failure" wait_for 60 health_says "$problem"
is "$(grep -c "$problem" "claudefsd$leader.log")" 1 "the log has it once"
wait "$(cluster_pid "server$follower")" 2>/dev/null
server_start "$follower"
wait $writer
is $? 0 "the writer has not failed"
try "health recovers when the target returns" wait_for 60 health_says "health +healthy"
try "and the log says so" grep -q "staged objects reach their targets again" "claudefsd$leader.log"
cluster_umount a
servers_stop
cluster_end
done_testing
