#!/bin/bash
# A cluster that has lost all its journals is restored from a backup whose cluster map is out of
# date, with replicated and erasure-coded files.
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
CLUSTER_ADDR=127.0.0.1:9511,127.0.0.1:9512,127.0.0.1:9513

is_drained() { target ls | grep -q "^$1 .*drained"; }
is_empty() { [ "$(server_status "$1" 's["targets"][1].get("objects")')" = 0 ]; }

for i in 1 2 3; do
	two_disks $i 'members = 1@127.0.0.1:9511 2@127.0.0.1:9512 3@127.0.0.1:9513'$'\nerasure = on'
	disk_format $i.more $((i + 200))
done
start 1 2 3
settled "the cluster is healthy"
for i in 1 2 3; do target drain $i; done
cluster_mount a
mkdir a/coded
try "a directory is erasure-coded" cfs layout set a/coded 2+1
for i in {1..8}; do head -c 2M /dev/urandom >"a/coded/$i"; done
cluster_umount a
write_files old
for i in 1 2 3; do try "journal disk $i holds no data" wait_for 120 is_drained $i; done
try "a backup is taken through any server" cfs meta backup image 127.0.0.1:9513

servers_stop 1
declines "stop all metadata servers" "it is not restored beside running servers" \
	meta restore --config 1.conf --yes image
servers_stop 2 3
for i in 1 2 3; do configure $i $i.img $i.data $i.more; done
start 1 2 3
settled "new disks are added"
for i in 1 2 3; do target drain $((i + 100)); done
for i in 1 2 3; do try "all data leaves disk $((i + 100))" wait_for 120 is_empty $i; done
servers_stop

for i in 1 2 3; do
	disk_format $i.img $i
	rm -r state$i
done
like "$(cfs meta restore --config 2.conf --yes image)" "meta lost.*Done" "one server is restored"
start 1 2 3
try "the others fetch the metadata, and vote" wait_for 120 voters_are 2 3
try "the objects are found where they have moved" wait_for 120 says 2 '^health +degraded'
try "no file is lost" cfs meta lost 127.0.0.1:9511
try "the restore is accepted" cfs cluster accept --yes 127.0.0.1:9511
settled "the cluster is healthy again"
nodes_verify "all files are intact"
servers_stop 2
nodes_verify "... also without the restored server"
servers_stop 1 3
done_testing
