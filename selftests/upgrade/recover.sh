#!/bin/bash
# A cluster of format level 1 that has lost its quorum is recovered by this build, and migrates. Its
# former voters keep their metadata until they rejoin.
# lane: long
# timeout: 1200
# parallel: yes
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/cluster.sh"
. "$T_TOP/selftests/lib/servers.sh"
. "$T_TOP/selftests/lib/health.sh"
. "$T_TOP/selftests/lib/nodes.sh"
. "$T_TOP/selftests/lib/mistakes.sh"
. "$T_TOP/selftests/lib/recover.sh"
UPGRADE_FROM=0.1b
. "$T_TOP/selftests/upgrade/lib.sh"
upgrade_begin
servers_begin
CLUSTER_ADDR=127.0.0.1:9511,127.0.0.1:9512,127.0.0.1:9513

for i in 1 2 3; do
	released two_disks $i 'members = 1@127.0.0.1:9511 2@127.0.0.1:9512 3@127.0.0.1:9513'$'\ncopies = 3'
done
released start 1 2 3
settled "the released cluster is healthy"
for version in first second; do head -c 300000 /dev/urandom >$version; done
released cluster_mount old
cp first old/changed
cluster_sync old
released write_files old
sleep 1 # until every server has the last entry
servers_stop 1
cp second old/changed
cluster_sync old
try "the tail is written and cached" cmp old/changed second
cluster_umount old
servers_stop 2 3

try "the survivor is recovered" cfs cluster recover --config 1.conf --yes
start 1
try "deletion is on hold" wait_for 60 is_held 1
try "the format level is 5" level_is 1 5
cluster_mount old
try "a client reads the recovered content" wait_for 60 cmp -s old/changed first
released start 2 3
try "released voters are refused" wait_for 60 says 1 "9513 is refused"
sleep 3 # a checkpoint would be sent now
servers_stop 2 3
like "$(cfs cluster rejoin --config 2.conf || true)" "metadata ends at log entry [0-9]{1,5}," "... and keep their metadata"
for i in 2 3; do try "server $i rejoins" cfs cluster rejoin --config $i.conf --yes; done
start 2 3
try "there are three voters" wait_for 120 voters_are 1 3
try "the recovery is accepted" cfs cluster accept --yes 127.0.0.1:9511
settled "the cluster is healthy"
try "the client writes" dd if=second of=old/new conv=fsync status=none
nodes_sums old >sums.new
try "... and has all earlier files" sh -c 'cd old && sha256sum --quiet -c ../sums'
cluster_umount old
mv sums.new sums
nodes_verify "a new client reads the same"
servers_stop
done_testing
