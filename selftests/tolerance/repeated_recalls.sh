#!/bin/bash
# Recalls wait for storage, and each new leader sends them again. They take no further threads.
# lane: long
# parallel: idle
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/tolerance/lib.sh"

FILES=60
threads() { find "/proc/$(cluster_pid a)/task" -mindepth 1 -maxdepth 1 | wc -l; }
recalls() { claudefs status --json a | json_print s 's["leases"]["breaks"]'; }
has_recalls() { (($(recalls) >= $1)); }
has_threads() { (($(threads) >= $1)); }
# The heartbeats let the pool grow, so an answered recall of another file shows that it is complete.
small_file_passes() { [ "$(timeout "$(slow 60)" cat "b/small/$1")" = "$1" ]; }

nodes_separate "copies = 2" 4 5
head -c 256K /dev/urandom >data
for name in a b; do cluster_mount $name; done
mkdir a/small
# A write during the outage could wait for a space grant. Mount a keeps the exclusive leases.
for name in first 1 2; do echo $name >a/small/$name; done
servers_stop 4 5
for ((i = 0; i < FILES; i++)); do cp data "a/$i"; done
for ((i = 0; i < FILES; i++)); do
	cmp data "b/$i" &
	readers+=($!)
done
try "each recall waits in a thread" wait_for 60 has_threads $FILES
try "another file is not held up" small_file_passes first
before=$(threads)

for round in 1 2; do
	expected=$(($(recalls) + FILES)) leader=$(servers_leader)
	cluster_kill9 "server$leader"
	server_start "$leader"
	try "leader $round sends the recalls again" wait_for 60 has_recalls $expected
	try "... and another file is not held up" small_file_passes $round
done
try "the recalls have taken no further threads" test "$(threads)" -lt $((before + FILES / 2))

for i in 4 5; do server_start $i; done
intact=0
for pid in "${readers[@]}"; do ! wait "$pid" || intact=$((intact + 1)); done
is $intact $FILES "the readers get their data after the outage"
for name in a b; do cluster_umount $name; done
servers_stop
cluster_end
done_testing
