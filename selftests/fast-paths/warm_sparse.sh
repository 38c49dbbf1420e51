#!/bin/bash
# `claudefs warmup` completes a sparse file whose first bytes are cached in memory already.
# lane: gate
# parallel: yes
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/cluster.sh"

cluster_real || skip_all "another file system"
cluster_start
cluster_mount a writeback_delay=3600
cluster_mount b

# The short head stays in the inode, and the long one becomes an object.
for bytes in 100 9000; do
	head -c $bytes /dev/urandom >expected
	for file in a/dirty a/stored b/remote; do
		cp expected $file-$bytes
		truncate -s 3M $file-$bytes
	done
	truncate -s 3M expected
	sync a/stored-$bytes
	for file in {dirty,stored,remote}-$bytes; do
		like "$(claudefs warmup "a/$file" 2>&1)" 'fetched [0-9.]+ (B|KiB)' "$file: warmup skips the hole"
		try "and the content is right" cmp expected "a/$file"
	done
done

cluster_end
done_testing
