#!/bin/bash
# files.sh: ordinary files with cache=cto, on the cache's file system, and without passthrough.
. "$T_TOP/tools/bench/harness/part.sh"

data_requests() {
	claudefs status --json "$T_DIR/cto" | python3 -c 'import json, sys
fuse = json.load(sys.stdin)["fuse"]
print(fuse.get("read", 0) + fuse.get("write", 0))'
}

sample() { # LABEL WORKLOAD NAME
	sync -f .
	"${as_user[@]}" databench -m "$MIB" -n "$FILES" -t 1 "$2" "$T_DIR/$1/$3" >out || exit 1
	awk -v job="$2" '{ print (job ~ /fill|read|write/ ? $2 / 2^20 : $1) / $3 }' out >>"$1.$2"
}

measure() { # LABEL
	local before job
	before=$(data_requests)
	for job in fill read sample; do sample "$1" $job file; done
	rm "$1/file"
	sample "$1" write file
	rm "$1/file"
	requests=$((requests + $(data_requests) - before))
	for job in populate epoch; do sample "$1" $job small; done
	rm -r "${1:?}/small"
}

requests=0 cache=cachesize=$((4 * MIB + 1024))M
cluster_start $((8 * MIB + 4096))M
cluster_mount cto "$cache,cache=cto"
cluster_mount plain "$cache,passthrough=off"
user_dir local cto
take_turns measure local cto plain
table "per second" cto local plain
table_row "write(2), MiB" fill
table_row "cached read, MiB" read
table_row "4 KiB random reads" sample
table_row "write + fsync, MiB" write
table_row "small files written" populate
table_row "small files read" epoch
echo "READ and WRITE requests for the $MIB MiB file under cache=cto: $requests" >&3
finish
