#!/bin/bash
# kill -9 of the leader of three servers under load: no call fails, everything acknowledged is read
# from the survivors, and the old leader rejoins. A leader that is stopped hands over first.
# lane: gate
# timeout: 600
# parallel: yes
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/cluster.sh"
. "$T_TOP/selftests/lib/servers.sh"
. "$T_TOP/selftests/lib/failures/load.sh"

SERVER_LINES="lease_ms = 4000"
servers_begin
servers_three
cluster_mount a
cluster_mount b
head -c 20M /dev/urandom >large
try "a large file is stored" dd if=large of=a/large bs=1M conv=fsync
load_start 1 a b
load_advances 1 "the load runs" 0 1

find_leader() { leader=$(servers_leader); [[ $leader = [123] ]]; }
wait_for 60 find_leader
cluster_kill9 "server$leader"
try "the survivors elect a leader" wait_for 60 servers_led
load_advances 1 "both mounts go on" 0 1
load_stop 1 0 0

cluster_mount c
try "a new mount reads the file from the surviving replicas" cmp large c/large
load_check 1 c
server_start "$leader"
try "the old leader rejoins" wait_for 60 servers_up

load_start 2 a b
wait_for 60 find_leader
servers_stop "$leader"
try "a stopped leader hands over" grep -q "stopping: handing over leadership" "claudefsd$leader.log"
load_advances 2 "both mounts go on" 0 1
load_stop 2 0 0
load_check 2 c
for name in a b c; do cluster_umount $name; done
servers_stop $((leader % 3 + 1)) $(((leader + 1) % 3 + 1))
cluster_end
done_testing
