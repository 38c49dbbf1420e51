#!/bin/bash
# Files that arrive one by one share a pack for each period of pack_after_seconds, not for each walk.
# A listing interleaves the files of all those packs, and a client caches only so many.
# lane: long
# parallel: yes
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/cluster.sh"
. "$T_TOP/selftests/packing/lib.sh"

PERIOD_S=4 FILES=40
PACK_SOON="pack_after_seconds = $PERIOD_S"
pack_start
cluster_mount a
cd "$T_DIR" || exit 1
claudefs volume pack a 2>/dev/null
for file in $(seq $FILES); do
	head -c 1000 /dev/urandom >"a/$file"
	pack_remount a
	sleep 0.3
done
try "the files are packed" wait_for 60 pack_reaches files $FILES
periods=$(stat -c %Z a/* | while read -r time; do echo $((time / PERIOD_S)); done | sort -u | wc -l)
try "into at most $periods packs" test "$(pack_value packs)" -le "$periods"
cluster_end
done_testing
