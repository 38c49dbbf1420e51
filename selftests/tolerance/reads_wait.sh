#!/bin/bash
# Reads wait for the servers that have their data, until the administrator gives those up.
# lane: long
# parallel: yes
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/cluster.sh"
. "$T_TOP/selftests/lib/servers.sh"
. "$T_TOP/selftests/lib/health.sh"
. "$T_TOP/selftests/lib/nodes.sh"
declare -A readers

# Each piece is an object, so that some need both storage nodes.
store() { dd if=data of="a/$1" bs=256k oflag=sync status=none; }
compare() { dd if="$1" bs=256k status=none "${@:2}" | cmp - data; } # FILE [DD-OPERAND]
start_reader() { # NAME FILE [DD-OPERAND]
	compare "${@:2}" >"$1.out" 2>&1 &
	readers[$1]=$!
}
finish_readers() {
	local name
	for name in "${!readers[@]}"; do
		wait "${readers[$name]}"
		is "$? $(<"$name.out")" "0 " "the $name read outlasts the outage"
	done
	readers=()
}
await_outage() { try "some data is unreachable" wait_for 60 health_is 1 unavailable 2; }

nodes_three "copies = 2"
for i in 4 5; do nodes_add_storage $i; done
try "erasure coding is enabled" wait_for 60 "$T_BIN/claudefs" cluster enable erasure "$NODES_ADDR"
cluster_mount a
mkdir a/coded
try "a directory is erasure-coded" "$T_BIN/claudefs" layout set a/coded 2+1
try "the cluster settles" wait_for 120 nodes_settled
head -c 12M /dev/urandom >data
for file in buffered direct coded/file; do store $file; done
cluster_umount a
cluster_mount a
cluster_mount soft softerr,timeo=10

servers_stop 4 5
await_outage
start_reader buffered a/buffered
start_reader direct a/direct iflag=direct
start_reader coded a/coded/file
fails "with softerr, a read times out" "timed out" compare soft/direct iflag=direct
timeout 1 dd if=a/direct of=/dev/null iflag=direct bs=1M
is $? 124 "a waiting reader can be killed"
try "writes go on meanwhile" store written
for i in 4 5; do server_start $i; done
finish_readers

try "the cluster recovers" wait_for 120 nodes_settled
servers_stop 4 5
health_replace_disk 4
try "one node returns with an empty drive" wait_for 60 grep -q "has been replaced" claudefsd{1,2,3}.log
await_outage
start_reader degraded a/direct iflag=direct
sleep 10
server_start 5
finish_readers

try "the cluster recovers again" wait_for 120 nodes_settled
servers_stop 4 5
await_outage
start_reader lasting a/direct iflag=direct
sleep 70 # longer than any limit of a read's attempts
try "a lasting outage fails no read" kill -0 "${readers[lasting]}"
fails "later reads wait as well" "timed out" compare soft/direct iflag=direct
like "$(claudefs status a)" \
	"reads wait for targets that are down: 4 of 127.0.0.1:9514, 5 of .*remove --force" \
	"status names the targets, and the way out"
like "$(health 1)" "reads of those objects wait: .*remove --force" "so does health"
for i in 4 5; do try "target $i is given up" target remove --force $i; done
wait "${readers[lasting]}"
like "$(<lasting.out)" "Input/output error" "that fails the waiting read"
fails "later reads do not wait" "Input/output error" compare a/direct iflag=direct
try "health reports the loss" wait_for 60 health_is 1 data_lost 2
like "$(health 1)" "target 4 of 127.0.0.1:9514 is down, and has been given up" "and names the cause"
lacks "it claims no rebuild" rebuilt echo "$(health 1)"

for name in a soft; do cluster_umount $name; done
servers_stop 1 2 3
cluster_end
done_testing
