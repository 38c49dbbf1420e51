#!/bin/bash
# claudefs info names the servers of replicas and fragments, and says which of them are down.
# lane: long
# parallel: yes
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/cluster.sh"
. "$T_TOP/selftests/lib/servers.sh"
. "$T_TOP/selftests/lib/coded.sh"
. "$T_TOP/selftests/lib/volume_commands.sh"

info() { claudefs info --json "$1" | json "$2"; }

coded_begin "erasure = on"
coded_grow 3
try "objects get two replicas" claudefs member copies 2 "$CLUSTER_ADDR"
cluster_mount a
mkdir a/coded
try "a directory is 2+1" wait_for 30 claudefs layout set a/coded 2+1
head -c 1M /dev/urandom >a/replicated
head -c 8M /dev/urandom >a/coded/file
claudefs sync a
is "$(info a/replicated 'j["replicas"], [t["bytes"] >> 20 for t in j["targets"]]')" "(2, [1, 1])" "two servers hold replicas"
is "$(info a/coded/file 'j["layout"], j["coded_bytes"] >> 20, [(t["server"], t["bytes"] >> 20) for t in j["targets"]]')" \
	"('2+1', 8, [('127.0.0.1:9511', 4), ('127.0.0.1:9512', 4), ('127.0.0.1:9513', 4)])" "three hold fragments"
servers_stop 3
is_down() { [ "$(info a/coded/file '[t["id"] for t in j["targets"] if not t["up"]]')" = "[3]" ]; }
try "a stopped server is shown as down" wait_for 60 is_down
cluster_umount a
servers_stop 1 2
done_testing
