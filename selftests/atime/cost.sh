#!/bin/bash
# Four readers of an old data set cause few log entries, no recall and no growth of a snapshot.
# Accesses arrive unasked, also on a full cluster, and outlast a restart of the server.
# lane: long
# parallel: yes
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/cluster.sh"
. "$T_TOP/selftests/atime/lib.sh"
cluster_real || skip_all "this counts the server's work"
FILES=$(by_lane 2500 10000)
READERS=(r1 r2 r3 r4)

counter() { number cluster_status "s['shard']['$1']"; }
reports() { for reader in "${READERS[@]}"; do number atime_state "$reader" reported; done; }
snapshots() { claudefs snapshot ls --json a/set && claudefs snapshot diff a/set before; }
epoch() {
	local reader pids=()
	for reader in "${READERS[@]}"; do
		find "$reader/set" -type f -exec cat {} + | wc -l &
		pids+=($!)
	done
	wait "${pids[@]}"
}
has_reported() { [ "$(atime_state "$1" queued)" = 0 ]; }

cluster_start 256M
cd "$T_DIR" || exit 1
cluster_mount a nowsync
mkdir a/set a/late
mapfile -t files < <(seq -f a/set/%g "$FILES")
make_old "${files[@]}" a/late/file
mkdir a/set/.snap/before
cluster_umount a
cluster_mount a cache=none
for reader in "${READERS[@]}"; do atime_mount "$reader"; done

before=$(snapshots) entries=$(counter batches) recalls=$(counter breaks_sent)
is "$(epoch | uniq)" "$FILES" "four mounts read all files"
for reader in "${READERS[@]}"; do
	try "$reader reports them unasked" wait_for 60 has_reported "$reader"
done
entries=$(($(counter batches) - entries))
# The 32 leases that a reader takes at a time need two entries.
try "in $entries log entries" test $entries -le $((FILES / 8))
is "$(counter breaks_sent)" "$recalls" "without a recall"
is "$(accessed a/set | wc -w)" "$FILES" "all access times have moved"
is "$(snapshots)" "$before" "the snapshot has not grown, and differs in nothing"
is "$(accessed a/set/.snap/before | wc -w)" "$FILES" "because it still shares the inodes"

reports=$(reports) # the log also gets the records of background jobs
like "$reports" '[1-9]' "the mounts count their reports"
is "$(epoch | uniq)" "$FILES" "they read a second epoch"
try "which queues nothing" has_reported r1
for reader in "${READERS[@]}"; do claudefs sync "$reader"; done
is "$(reports)" "$reports" "and sends no report that could be logged"

for ((size = 1 << 27; size >= 4096; size /= 2)); do
	fallocate -l $size a/filler$size
done 2>/dev/null
fails "the cluster is full" "No space" fallocate -l 16M a/filler
since=$(cluster_status 's["node"]["atimes_since"]')
is "$(<r1/late/file)" data "a read works all the same"
cluster_kill9 server
cluster_restart
cluster_umount r1
is "$(accessed a/late)" file "a queued access outlasts a restart"
is "$(cluster_status 's["node"]["atimes_since"]')" "$since" "and so does the record's date"
cluster_end
done_testing
