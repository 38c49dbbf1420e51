#!/bin/bash
# With two copies of this repository, a file takes at most 500 bytes of metadata once it is packed.
# lane: long
# parallel: yes
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/cluster.sh"
. "$T_TOP/selftests/packing/lib.sh"

used() { cluster_status 's["shard"]["db_used_bytes"]'; }

git -C "$T_TOP" archive HEAD >"$T_DIR/tree.tar" || skip_all "this is no git checkout"
pack_start
cluster_mount a nowsync
cd "$T_DIR" || exit 1
empty=$(used)
for copy in 1 2; do
	mkdir -p a/tree/$copy && tar -C a/tree/$copy -xf tree.tar
done
files=$(find a/tree -type f | wc -l) small=$(find a/tree -type f -size +256c -size -4097c | wc -l)
claudefs volume pack a/tree 2>/dev/null
cluster_umount a
try "$small of $files files are packed" wait_for 120 pack_reaches files "$small"
pack_await_walk
bytes=$((($(used) - empty) / files))
try "a file takes $bytes bytes" test "$bytes" -le 500
cluster_end
done_testing
