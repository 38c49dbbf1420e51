#!/bin/bash
# All data is on two storage nodes, which restart together. Writers wait, and so do readers whose
# lease is recalled meanwhile. A waiting read does not outlive its mount.
# lane: long
# parallel: yes
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/cluster.sh"
. "$T_TOP/selftests/lib/servers.sh"
. "$T_TOP/selftests/lib/health.sh"
. "$T_TOP/selftests/lib/nodes.sh"
declare -A workers
MANY=40 # more than the threads of a mount's pool

writing() { dd if=data of=b/written bs=1M conv=fsync status=none && cmp data a/written; }
reading() { dd if=a/held bs=1M count=2 iflag=direct status=none | cmp - data; }
buffered_reading() { cmp -n 2M a/held data; }
recalling() { cmp data successor/written; }
writing_early() { cp data early/dir/file && cmp data a/dir/file; }
reserving() { fallocate -l 1M early/dir/reserved; }
recalling_many() { seq $MANY | xargs -P $MANY -I{} cmp -n 70k data successor/many/{}; }
status_value() { claudefs status --json "$1" | python3 -c "import json, sys; print(json.load(sys.stdin)$2)"; }
has_dirty_data() { (($(status_value "$1" '["data"]["dirty_bytes"]') > 0)); }
has_recalls() { (($(status_value "$1" '["leases"]["breaks"]') >= $2)); }
start_job() {
	$1 >"$1.out" 2>&1 &
	workers[$1]=$!
}
finish_jobs() {
	local job
	for job in "${!workers[@]}"; do
		wait "${workers[$job]}"
		is "$? $(<"$job.out")" "0 " "$job outlasts the outage"
	done
	workers=()
}

nodes_separate "copies = 1" 4 5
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
start_job buffered_reading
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
try "the write-back has begun" wait_for 20 has_dirty_data b
mkdir a/many a/listed
for i in $(seq $MANY); do head -c 70k data >"a/many/$i"; done
ls a/listed
start_job recalling
start_job recalling_many
try "the files are recalled" wait_for 50 has_recalls a $MANY
try "many waiting recalls of files hold up none of a directory" timeout 10 mkdir b/listed/new
for i in 4 5; do server_start $i; done
finish_jobs

# The metadata servers start first, so no target has told them its free space.
servers_stop
for i in 1 2 3; do server_start $i; done
try "they elect a leader" wait_for 60 servers_led
cluster_mount early
cluster_mount soft softerr,timeo=15
try "the leader serves without storage nodes" mkdir early/dir
start_job writing_early
start_job reserving
timeout 2 cp data early/dir/killed
is $? 124 "a waiting writer can be killed"
fails "with softerr, a write times out" "timed out" cp data soft/dir/other
for i in 4 5; do server_start $i; done
finish_jobs

for name in a b successor early soft; do cluster_umount $name; done
servers_stop
cluster_end
done_testing
