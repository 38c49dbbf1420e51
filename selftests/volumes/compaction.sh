#!/bin/bash
# Compaction shrinks what a snapshot has, goes on with newer data, changes no snapshot, clone or
# trash, and returns the space once the snapshot is gone.
# lane: long
# parallel: idle
# timeout: 900
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/cluster.sh"
. "$T_TOP/selftests/lib/kept.sh"

rewrite() { "$T_PROGS/rewrite" "$T_DIR/$1" "$T_DIR/$2" 8 "$3" "$4"; } # FILE COPY MIB SEED
compacted() { cluster_status "s['compact']['$1']"; }
is_idle_after() { [ "$(cluster_status "s['compact']['$1'] > $2 and not s['compact']['busy']")" = True ]; }
stores_at_most() { [ "$(cluster_status 's["targets"][0]["live_bytes"] >> 20')" -le "$1" ]; } # MIB
is_empty() { [ "$(cluster_status 's["targets"][0]["objects"]')" = 0 ]; }
restart_with() { # on|off
	cluster_stop
	sed -i -e '/^compact/d' -e "/^\[server\]/a compact = $1" claudefsd.conf
	cluster_restart
}

cluster_start 1G
restart_with off
cluster_mount a
try "a snapshot, a clone and the trash keep data" kept_make
mkdir a/snapshot/db
try "a file is overwritten in pieces" rewrite a/snapshot/db/quiet quiet 48 1
try "so is another" rewrite a/snapshot/db/busy busy 16 2
cp busy busy.then
mkdir a/snapshot/db/.snap/worn
cluster_umount a
restart_with on
try "compaction examines both" wait_for 60 is_idle_after files 1
before=$(compacted written_bytes)
try "it copies what the snapshot has, once" test "$before" -gt 0 -a "$before" -le $((16 << 20))

cluster_mount a
try "one is overwritten again" rewrite a/snapshot/db/busy busy 48 3
try "its new data is compacted" wait_for 60 is_idle_after written_bytes "$before"
cluster_mount b
try "the file is intact" cmp busy b/snapshot/db/busy
try "so is its snapshot" cmp busy.then b/snapshot/db/.snap/worn/busy
cluster_umount b
kept_verify "after compaction"

rm a/snapshot/db/busy
rmdir a/snapshot/db/.snap/worn
try "the rest is deleted" kept_delete
kept_expect_none
# A file that is not written counts as at rest after five minutes.
try "without its snapshot, the quiet file is compacted" wait_for 450 stores_at_most 17
cluster_mount b
try "it is intact" cmp quiet b/snapshot/db/quiet
rm b/snapshot/db/quiet
try "all space returns" wait_for 150 is_empty
cluster_end
try "fsck" cluster_fsck
done_testing
