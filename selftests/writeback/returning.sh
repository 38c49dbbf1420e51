#!/bin/bash
# A silent writer returns after another mount has removed its dirty files. It keeps their data in the
# recovery directory, and says so. Files that it has removed itself are no loss.
# lane: long
# parallel: idle
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/cluster.sh"
. "$T_TOP/selftests/writeback/lib.sh"

cluster_real || skip_all "there is no client to stop"
LEASE_MS=3000 cluster_start
cluster_mount a writeback_delay=3600
cluster_mount b
head -c 100000 /dev/urandom >payload
try "a volume with a trash" claudefs volume create b/home
try "has it switched on" claudefs trash on b/home
names=(closed home/trashed linked open replaced)
mkfifo go
{ cat payload && read -r _ <go; } >a/open &
writer=$!
for name in closed home/trashed replaced temporary own; do cp payload "a/$name"; done
ln a/temporary a/linked
rm a/temporary a/own
try "the open file is written" wait_for 60 cmp -s payload a/open

suspend_pid "$(cluster_pid a)"
echo theirs >b/new
mkdir moved
pids=()
for name in closed home/trashed linked open; do
	mv "b/$name" moved/ &
	pids+=($!)
done
mv b/new b/replaced
wait "${pids[@]}"
is "$(cat moved/* | wc -c)" 0 "the other mount has moved the files without their data"
kill -CONT "$(cluster_pid a)"

all_kept() { [ "$(cat cache-a/recovered/*/path | wc -l)" = ${#names[@]} ]; }
try "the writer keeps all of them" wait_for 60 all_kept
for name in "${names[@]}"; do
	try "$name: with its path" cmp payload "$(dirname "$(grep -lx "$name" cache-a/recovered/*/path)")/data"
	like "$(cat client-a.log)" "$name: 100000 bytes were not written back.*recovered/" "$name: the log says where"
done
like "$(claudefs status a)" "! dirty data could not be stored 5 times" "status counts them"
fails "claudefs sync reports the loss" "Input/output error" claudefs sync a
echo >go
wait $writer
cluster_kill9 a
cluster_end
done_testing
