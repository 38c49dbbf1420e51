#!/bin/bash
# Replicated and erasure-coded files on a cluster that gains a rack and loses a node: the data is
# rebalanced, stays readable, and gets its redundancy back.
# lane: gate
# parallel: idle
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/cluster.sh"
. "$T_TOP/selftests/lib/servers.sh"
. "$T_TOP/selftests/lib/health.sh"
. "$T_TOP/selftests/lib/nodes.sh"

FILES=40
total_objects() { local i sum=0; for i; do sum=$((sum + $(objects_on "$i"))); done; echo $sum; } # SERVER...
holds() { [ "$(total_objects "${@:2}")" = "$1" ]; } # COUNT SERVER...
rebuilt() { [[ $(health 1) = *"is down, and its data has been rebuilt"* ]]; }

SERVER_SIZE=512M SERVER_LINES=$'rack = left\nlease_ms = 3000'
nodes_three $'copies = 2\nerasure = on\ndown_out_seconds = 5'
cluster_mount a
health_write_files $FILES
try "each object has two replicas" holds $((2 * FILES)) 1 2 3
nodes_add_storage 4 'rack = right'
try "a new rack gets one replica of each" wait_for 120 holds $FILES 4
try "and the old one drops one" wait_for 120 holds $FILES 1 2 3

mkdir a/coded
try "a directory gets an erasure-coded layout" claudefs layout set a/coded 2+1
head -c 3M /dev/urandom >payload
try "a file is stored there" dd if=payload of=a/coded/file bs=3M conv=fsync status=none
try "as three fragments" holds $((2 * FILES + 3)) 1 2 3 4
{ nodes_sums a | grep -v coded && sha256sum <payload | sed 's,-$,coded/file,'; } >sums
cluster_umount a

cluster_kill9 server4
nodes_verify "everything is readable without the new rack"
try "its data is rebuilt" wait_for 120 rebuilt
try "on the other servers" wait_for 60 holds $((2 * FILES + 3)) 1 2 3
servers_stop 2
nodes_verify "so a second loss is tolerated"
servers_stop 1 3
cluster_end
done_testing
