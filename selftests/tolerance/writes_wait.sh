#!/bin/bash
# All data is on two storage nodes, which restart together. Writers wait, and so does a direct reader
# whose lease is recalled meanwhile. A waiting read does not outlive its mount.
# lane: long
# parallel: yes
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/cluster.sh"
. "$T_TOP/selftests/lib/servers.sh"
. "$T_TOP/selftests/lib/health.sh"
. "$T_TOP/selftests/lib/nodes.sh"
declare -A workers

writing() { dd if=data of=b/written bs=1M conv=fsync status=none && cmp data a/written; }
reading() { dd if=a/held bs=1M count=2 iflag=direct status=none | cmp - data; }
start_job() {
	$1 >"$1.out" 2>&1 &
	workers[$1]=$!
}

nodes_three "copies = 1"
for i in 4 5; do nodes_add_storage $i; done
for i in 1 2 3; do try "target $i is drained" target drain $i; done
try "the cluster settles" wait_for 120 nodes_settled
cluster_mount a
head -c 2M /dev/urandom | tee a/held a/plain >data
cluster_umount a
for name in a b leaving; do cluster_mount $name; done
exec {held}>>a/held
echo more >&$held
sync a/held

servers_stop 4 5
try "the data is unreachable" wait_for 60 health_is 1 unavailable 2
start_job reading
timeout 3 cat leaving/plain >/dev/null
is $? 124 "a reader waits"
try "the cluster does not count as full" test "$(stat -f -c %a b)" -gt 0
try "a snapshot recalls the reader's lease" mkdir b/.snap/during
try "so does a truncation" truncate -s 2M b/held
start_job writing
exec {held}>&-
umount leaving
cluster_forget leaving
cluster_mount successor "cachedir=$T_DIR/cache-leaving" # fails while the old daemon runs
cluster_reap leaving 0
try "a write-back uses up its attempts" \
	wait_for 50 grep -qE 'cannot be written to target .: \w+$' client-b.log
for i in 4 5; do server_start $i; done
for job in "${!workers[@]}"; do
	wait "${workers[$job]}"
	is "$? $(<"$job.out")" "0 " "$job outlasts the outage"
done

for name in a b successor; do cluster_umount $name; done
servers_stop
cluster_end
done_testing
