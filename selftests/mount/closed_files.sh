#!/bin/bash
# A closed file takes little of the client's memory, and keeps its lease and its cached data.
# lane: long
# timeout: 600
# parallel: yes
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/cluster.sh"
cluster_real || skip_all "this is about claudefs mount"

state() { # EXPRESSION: over the status `s` of mount a
	claudefs status --json ./a | python3 -c "import json, sys; s = json.load(sys.stdin); print($1)"
}
create() { mkdir "$1" && (cd "$1" && seq "$2" | xargs touch); }
opens() { state 's["requests"].get("open", 0)'; }

cluster_start
cluster_mount a nowsync,cachesize=4G
cluster_mount b
try "5,000 files fill the buffers" create a/first 5000
before=$(cluster_rss a)
try "20,000 more are created" create a/more 20000
bytes=$((($(number cluster_rss a) - before) * 1024 / 20000))
try "each takes less than 800 bytes: $bytes" [ $bytes -lt 800 ]
is "$(state 's["data"]["inodes"]')" 25000 "and all are still cached"

mkdir plain
for size in 100 9000 300000; do head -c $size /dev/urandom >plain/$size; done
cp -r plain a/data
sync a/data/*
before=$(opens)
for file in plain/*; do
	try "$file is read again" cmp "$file" <(dd if="a/data/${file#*/}" iflag=direct bs=4k status=none)
done
is "$(opens)" "$before" "without a new lease"
for file in 100 9000 300000; do echo more | tee -a plain/$file >>b/data/$file; done
echo first >b/more/1
try "another client's changes recall the leases" diff -r plain a/data
is "$(cat a/more/1)" first "also that of an empty file"

mkdir a/small
head -c 120M /dev/urandom >whole
split -a 4 -b 32K whole a/small/
in_memory() { [ "$(state 's["data"]["cached_bytes"] - s["data"]["cache_disk_bytes"]')" -le $((64 << 20)) ]; }
try "the contents of small files take 64 MiB at most" in_memory
try "and read right" cmp whole <(cat b/small/*)
cluster_end
done_testing
