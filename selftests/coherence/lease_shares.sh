#!/bin/bash
# Mounts that cache more than the lease table holds keep their data, and never read stale bytes.
# lane: ci
# parallel: yes
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/cluster.sh"
. "$T_TOP/selftests/lib/crowd.sh"

cluster_real || skip_all "this needs a real server"
cd "$T_DIR" || exit 1
FILES=400
CLAUDEFS_TEST_LEASES=200 cluster_start
cluster_mount writer
head -c 8M /dev/urandom >large
cp large writer/large
cp large writer/changed
try "twice as many files as the table has records are written" dataset_make writer/set $FILES
cluster_umount writer

cluster_mount a nolocal_reads,passthrough=off
cluster_mount b
reclaimed=$(reclaimed_pages)
cat a/large a/changed >/dev/null
exec 3<a/set/0
try "and read" dataset_read a/set $FILES
is "$(cluster_status "s['shard']['leases_shed'] >= $FILES // 2")" True "the leader has taken leases back"
fetched=$(mount_counter a read_net_bytes)
try "a second epoch" dataset_read a/set $FILES
try "with a file that only the kernel had cached" cmp large a/large
refetched=$(($(number mount_counter a read_net_bytes) - fetched))
# The kernel may evict any page, and does not count every eviction. Lost leases would cost 11 MiB.
if [ $refetched -ge 1048576 ] && [ "$(reclaimed_pages)" != "$reclaimed" ]; then
	skip "the kernel has reclaimed pages meanwhile" "comes from the page cache"
else
	is $((refetched >> 20)) 0 "comes from the page cache"
fi
exec 3<&-

try "the data set is loaded into the cache" "$T_BIN/claudefs" warmup b/set
fetched=$(mount_counter b read_net_bytes)
try "and read from there" dataset_read b/set $FILES
is "$(mount_counter b read_net_bytes)" "$fetched" "which outlives the leases too"

touch -r b/changed stamp
for file in large b/changed; do echo new | dd of=$file bs=1 seek=5000000 conv=notrunc,fsync status=none; done
touch -r stamp b/changed
try "a change without a lease is seen, with the same size and mtime" cmp large a/changed
is "$(mount_counter a sessions_lost)" 0 "nobody was evicted"
cluster_end
done_testing
