#!/bin/bash
# The synced records of a log are joined on their way to the target, which leaves compaction
# nothing to copy. Readers, snapshots and a restart find every record.
# lane: gate
# parallel: yes
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/cluster.sh"
cluster_real || skip_all "this needs a real server"

RECORDS=512
destaged() { [ "$(cluster_status 's["staged_objects"]')" = 0 ]; }
write_log() { # FILE RECORD_BYTES COUNT
	dd if=reference of="a/d/$1" bs="$2" count="$3" oflag=dsync,append conv=notrunc status=none
}
total() { cluster_status "sum(t['$1'] for t in s['targets'])"; }

# A new leader joins nothing in its first second, and a stalled writer leaves nothing to join.
log_is_joined() {
	local objects
	objects=$(total objects)
	[ ! -e a/d/log ] || mv --backup=numbered a/d/log a/d/old
	write_log log 4096 $RECORDS && wait_for 60 destaged &&
		[ $(($(total objects) - objects)) -le $((RECORDS / 2)) ]
}

cd "$T_DIR" || exit 1
head -c $((RECORDS * 4096)) /dev/urandom >reference
cluster_start 1G
cluster_mount a passthrough=off
mkdir a/d a/d/.snap/empty
try "a log takes at most half as many objects as it has records" wait_for 60 log_is_joined
try "its writer reads it from the target" \
	cmp reference <(dd if="a/d/log" bs=1M iflag=direct status=none)
try "records that share pages are written" write_log short 1000 200

write_log log 4096 $RECORDS &
writer=$!
for i in 1 2 3; do mkdir a/d/.snap/$i; done
wait $writer
is $? 0 "the log grows while snapshots are taken"
try "nothing stays staged" wait_for 60 destaged

cluster_umount a
cluster_kill9 server
cluster_restart
cluster_mount b
cat reference reference >twice
try "the log is complete after a crash" cmp twice "b/d/log"
try "so are the short records" cmp <(head -c 200000 reference) b/d/short
for i in 1 2 3; do
	try "snapshot $i has its part" \
		cmp -n "$(stat -c %s "b/d/.snap/$i/log")" twice "b/d/.snap/$i/log"
done
cluster_end
done_testing
