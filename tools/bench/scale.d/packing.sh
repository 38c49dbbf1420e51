#!/bin/bash
# packing.sh: the metadata that COPIES of this repository take before and after packing, and a cold
# tar of its small files, packed and inline. The rounds alternate, each on a new mount.
. "$T_TOP/tools/bench/harness/part.sh"
. "$T_TOP/selftests/packing/lib.sh"

used() { sleep 1 && cluster_status 's["shard"]["db_used_bytes"]'; }
small_files() { find "$1" -type f -size +256c -size -4097c | wc -l; }

pack_tree() { # DIR
	local wanted=$(($(pack_value files) + $(small_files "$1")))
	claudefs volume pack "$1" && remount a && wait_for 3600 pack_reaches files $wanted && pack_await_walk
}

archive() { tar -C "$1" -cf - . | wc -c; } # DIR; tar would read nothing for /dev/null
cold_tar() { remount a && elapsed_us archive "a/$1" >>"$1.tar"; } # LABEL

git -C "$T_TOP" archive HEAD >tree.tar || exit 1
pack_start 64G
cluster_mount a nowsync
empty=$(used)
for ((copy = 0; copy < COPIES; copy++)); do
	mkdir -p a/copies/$copy && tar -C a/copies/$copy -xf tree.tar || exit 1
done
claudefs sync a || exit 1
files=$(find a/copies -type f | wc -l)
row "files in $COPIES copies" "$files" 1
row "used metadata for a file, inline, bytes" $(($(used) - empty)) "$files"
pack_tree a/copies || exit 1
row "used metadata for a file, packed, bytes" $(($(used) - empty)) "$files" '<=' 500
row "files in a pack" "$(pack_value files)" "$(pack_value packs)"

mkdir small && tar -C small -xf tree.tar && find small -type f -size +4096c -delete || exit 1
cp -r small a/inline && cp -r small a/packed && claudefs sync a && pack_tree a/packed || exit 1
take_turns cold_tar packed inline
row "cold tar of small files, time packed to inline" "$(median packed.tar)" "$(median inline.tar)" '<=' 1.25
finish
