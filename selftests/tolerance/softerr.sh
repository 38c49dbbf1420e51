#!/bin/bash
# With softerr, each kind of call ends within 5 s of its timeout, whether the storage nodes hang or
# refuse connections. The data that it could not store is stored later.
# lane: long
# parallel: idle
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/tolerance/lib.sh"
SERVER_SIZE=1G
TIMEO_S=10
declare -A workers

reading() { dd if="soft/$1/stored" of=/dev/null bs=4k count=1; }
reading_directly() { dd if="soft/$1/direct" of=/dev/null bs=4M iflag=direct; }
reading_coded() { dd if="soft/coded/$1" of=/dev/null bs=4M; }
syncing() { dd if=data of="soft/$1/synced" bs=4M conv=fsync; }
syncing_behind_flusher() { sync "soft/$1/flushed"; }
writing() { cat data data data >"small/$1/large"; }
closing() { dd if=data of="cto/$1/closed" bs=4M; }
following() { dd if="soft/$1/foreign" of=/dev/null bs=4k count=1; }
following_behind() { sleep 2 && following "$1"; }
calls=(reading reading_directly reading_coded syncing syncing_behind_flusher writing closing following
	following_behind)
export -f "${calls[@]}"

all_time_out() { # DIRECTORY
	local call limit_s
	cp data "soft/$1/flushed"
	cp data "hard/$1/foreign"
	sleep 2 # the flusher starts
	for call in "${calls[@]}"; do
		limit_s=$((TIMEO_S + $(slow 5)))
		[ "$call" != following_behind ] || limit_s=$((limit_s + 2))
		timeout -s KILL $limit_s bash -c "$call $1" >"$call.out" 2>&1 &
		workers[$call]=$!
	done
	for call in "${calls[@]}"; do
		wait "${workers[$call]}"
		like "$? $(<"$call.out")" "^1 .*timed out" "$1 nodes: $call times out"
	done
}
is_stored() { sync "soft/$1/synced" && cmp data "hard/$1/synced"; }

nodes_separate "copies = 2" 4 5 6
try "erasure coding is enabled" wait_for 60 claudefs cluster enable erasure "$NODES_ADDR"
head -c 4M /dev/urandom >data
cluster_mount hard
mkdir hard/{coded,hung,stopped}
try "a directory is erasure-coded" claudefs layout set hard/coded 2+1
for file in {hung,stopped}/{stored,direct} coded/{hung,stopped}; do cp data "hard/$file"; done
cluster_sync hard
cluster_mount soft softerr,timeo=$TIMEO_S
cluster_mount small softerr,timeo=$TIMEO_S,dirtysize=8M
cluster_mount cto softerr,timeo=$TIMEO_S,cache=cto

for i in 4 5 6; do suspend_pid "$(cluster_pid "server$i")"; done
all_time_out hung
for i in 4 5 6; do kill -CONT "$(cluster_pid "server$i")"; done
try "the data is stored afterwards" wait_for 60 is_stored hung
try "the cluster recovers" wait_for 120 nodes_settled
try "the dirty data is gone" wait_for 60 claudefs sync small

servers_stop 4 5 6
all_time_out stopped
for i in 4 5 6; do server_start $i; done
try "the data is stored afterwards" wait_for 60 is_stored stopped

for name in hard soft small cto; do cluster_umount $name; done
servers_stop
cluster_end
done_testing
