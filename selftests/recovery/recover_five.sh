#!/bin/bash
# Three of five servers are lost with their disks. Only the better survivor can be recovered, exactly
# the unreadable files are named, and the cluster is healthy again with a new third server.
# lane: long
# timeout: 600
# parallel: yes
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/cluster.sh"
. "$T_TOP/selftests/lib/servers.sh"
. "$T_TOP/selftests/lib/health.sh"
. "$T_TOP/selftests/lib/nodes.sh"
. "$T_TOP/selftests/lib/mistakes.sh"
. "$T_TOP/selftests/lib/recover.sh"
servers_begin
CLUSTER_ADDR=127.0.0.1:9514 NODES_ADDR=127.0.0.1:9514

has_left() { node ls >listing && ! grep -q "^$1 " listing; }

for i in 1 2 3 4 5; do
	two_disks $i "members = $(for k in 1 2 3 4 5; do echo -n "$k@127.0.0.1:951$k "; done)"$'\ncopies = 2'
done
start 1 2 3 4 5
settled "the cluster is healthy"
for prefix in a b c; do write_files $prefix; done
servers_stop 5
cluster_mount a
mkdir a/late
cluster_umount a
sleep 1 # a majority has it, and now the fourth server too
for i in 1 2 3; do cluster_kill9 server$i; done
wait_for 30 lacks_quorum 4

declines "9514 has newer metadata" "the worse survivor is refused" cluster recover --config 5.conf --yes
declines "only for after a recovery" "... and keeps its metadata" cluster rejoin --config 5.conf --yes
servers_stop 4
start 5
wait_for 30 lacks_quorum 5
try "the better one is recovered" cfs cluster recover --config 4.conf --yes
start 4
cluster_reap server5 1
try "the other one, which was fenced, rejoins" cfs cluster rejoin --config 5.conf --yes
two_disks 6 "join = $NODES_ADDR"
start 5 6
try "a new server is added" wait_for 60 node add 127.0.0.1:9516
try "there are three voters" wait_for 120 voters_are 4 3
like "$(cfs meta lost $NODES_ADDR || true)" "unreachable: /" "some files need the lost servers"
for i in 1 2 3; do try "server $i is given up" node remove --force $i; done

"$T_BIN/claudefs" meta lost $NODES_ADDR 2>/dev/null | sed -n 's/^lost: \///p' | sort >named
try "files are named as lost" test -s named
cluster_mount a
try "the last change survives" test -d a/late
is "$(cd a && sha256sum --quiet -c ../sums 2>/dev/null | sed 's/^..//' | sort)" \
	"$(sed 's/$/: FAILED open or read/' named | sort)" "those give errors, and all others are intact"
(cd a && xargs rm) <named
cluster_umount a
try "the recovery is accepted" cfs cluster accept --yes $NODES_ADDR
for i in 1 2 3; do try "server $i leaves the cluster" wait_for 120 has_left $i; done
settled "the cluster is healthy again"
write_files new
nodes_verify "it stores new files"
servers_stop 4 5 6
done_testing
