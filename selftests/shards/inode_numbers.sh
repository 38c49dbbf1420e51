#!/bin/bash
# Inode numbers on each shard fit into 53 bits, and are the same on every mount of a snapshot. The
# commands that name a file by its number still find it.
# lane: long
# timeout: 600
# parallel: yes
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/cluster.sh"
. "$T_TOP/selftests/lib/volume_commands.sh"

commands_begin
for id in 1 2; do try "shard $id is added" claudefs shard add "$CLUSTER_ADDR"; done
numbers() { (cd "$1" && find . -exec stat -c '%n %i' {} + | sort); }
listed() { (cd "$1" && python3 -c 'import os
print(all(e.inode() == os.lstat(e.path).st_ino < 2**53 for d in (".", "sub") for e in os.scandir(d)))'); }
mount_dir() { CLUSTER_ADDR=$CLUSTER_ADDR:$1 cluster_mount s "${@:2}"; }

for id in 0 1 2; do
	is "$(claudefs volume create --json --shard $id a/v$id | json 'j["shard"]')" $id "a volume on shard $id"
	make_tree a/v$id
	rm a/v$id/new*
	mkdir a/v$id/.snap/{one,two}
	live=$(numbers a/v$id)
	is "$(listed b/v$id)" True "readdir and stat agree, below 2^53"
	is "$(numbers b/v$id)" "$live" "on both mounts"
	is "$(stat -c %i a/v$id/{.,.snap,.snap/one,.snap/two} | sort -u | wc -l)" 4 ".snap has other numbers"
	ln -s v$id/.snap/two a/latest$id
	for dir in /v$id/.snap/one /latest$id; do
		mount_dir "$dir"
		is "$(numbers s) $(listed s)" "$live True" "a mount of $dir has the live numbers"
		cluster_umount s
	done
	is "$(claudefs snapshot diff a/v$id one 2>&1)" "" "snapshot diff"
	try "cp restores a file" cp a/v$id/.snap/one/small a/v$id/small
	try "clone" claudefs clone a/v$id/.snap/one/sub a/v$id/copy
	try "rm -r" claudefs rm -r a/v$id/sub
	try "a rollback" claudefs snapshot restore a/v$id one --force
	try "warmup" claudefs warmup b/v$id/sub/big
done
is "$(stat -c %i a/v*/{.,.snap,.snap/*}/ | sort | uniq -d)" "" "no two shards share a number"

mount_dir /v2/.snap
is "$(stat -c %i s/one s/two | sort -u | wc -l)" 2 "a mount of .snap itself tells its snapshots apart"
cluster_umount s

if kernel_has fuse-resend; then
	mount_dir /v2/.snap/one persist
	try "a mount of a snapshot is upgraded" claudefs upgrade "$T_DIR/s"
	is "$(numbers s)" "$live" "and keeps its numbers"
	cluster_umount s
fi
commands_end
