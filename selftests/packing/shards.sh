#!/bin/bash
# The setting reaches existing and new volumes on other shards, and follows a move.
# lane: ci
# parallel: yes
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/cluster.sh"
. "$T_TOP/selftests/packing/lib.sh"
. "$T_TOP/selftests/lib/volume_commands.sh"

settings() { claudefs volume ls --json a/tree | json 'sorted({v["pack"] for v in j["volumes"]})'; }
await_packing() { # WHAT FILE; asking takes a lease, which would keep it inline
	local inline
	for _ in $(seq "$(slow 20)"); do
		inline=$(pack_info 'j["inline_bytes"]' "$2")
		[ "$inline" != 0 ] || break
		pack_remount a
		sleep 2
	done
	is "$inline" 0 "$1"
}

[ "$(id -u)" = 0 ] || skip_all "needs root"
pack_start
cluster_mount a
cd "$T_DIR" || exit 1
try "a shard is added" claudefs shard add "$CLUSTER_ADDR"
mkdir a/tree
claudefs volume create --shard 1 a/tree/old
claudefs volume create --shard 0 a/tree/old/nested
claudefs volume auto a/tree
try "a tree is to be packed" claudefs volume pack a/tree
for _ in {1..50}; do
	job=$(mktemp -d -p a/tree)
	[ "$(claudefs volume ls --json "$job" | json 'j["volumes"][0]["shard"]')" != 1 ] || break
done
is "$(settings)" "[True]" "all of its volumes have the setting"
pack_populate model 1 20
for top in a/tree/old a/tree/old/nested "$job"; do cp -r model/d0 "$top"; done
for top in a/tree/old a/tree/old/nested "$job"; do
	await_packing "files are packed in ${top%.*}" "$top/d0/f0"
	try "and read as before" diff -r model/d0 "$top/d0"
done

claudefs volume create --shard 0 a/moving
mkdir a/moving/part
claudefs volume pack a/moving/part 2>/dev/null
try "a volume moves" claudefs volume move --yes --shard 1 a/moving
cp -r model/d0 a/moving/part
await_packing "and its directory is still packed" a/moving/part/d0/f0
try "a volume with packed files moves" claudefs volume move --yes --shard 0 "$job"
try "with their data" diff -r model/d0 "$job/d0"

try "packing is turned off" claudefs volume pack --off a/tree
is "$(settings)" "[False]" "on every shard"
cluster_umount a
cluster_stop
try "fsck finds nothing wrong" cluster_fsck
cluster_end
done_testing
