#!/bin/bash
# Data survives the death of its client after syncfs(2), `claudefs sync`, or close(2) with
# flush_on_close. The fuseblk mount behind syncfs is optional and leaves nothing behind.
# lane: gate
# parallel: yes
# tiers: yes
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/cluster.sh"

cluster_real || skip_all "there is no client process"
T_MOUNT_OPTS=${T_MOUNT_OPTS:+$T_MOUNT_OPTS,}writeback_delay=3600
LEASE_MS=3000 cluster_start
head -c 300000 /dev/urandom >data
written=()

write_and_die() { # DIRECTORY OPTIONS COMMAND...
	cluster_mount a "$2"
	mkdir "a/$1"
	tee "a/$1/"{1..20} <data >/dev/null
	exec 3>"a/$1/open"
	cat data >&3
	try "$1 succeeds" "${@:3}"
	cluster_kill9 a
	exec 3>&-
	written+=("$1")
}
fs_type() { findmnt -n -o FSTYPE "$T_DIR/$1"; }
released() { [ "$(cat "$loop/diskseq")" != "$sequence" ]; }

# The kernel unmounts while the client exits, and must not wait for that client.
die_with_namespace() {
	local pid
	unshare -m claudefs mount -f -o "syncfs=on,cachedir=$T_DIR/cache-a" "$CLUSTER_ADDR" a 2>alone.log &
	pid=$!
	wait_for 30 grep -q ' is mounted at ' alone.log
	kill -KILL "$(pgrep -P $pid)"
	wait_for 10 tap_gone "$(pgrep -P $pid)"
	kill -KILL $pid
	wait $pid 2>/dev/null
	is $? 137 "a client that is killed as the last process of its namespace ends"
}

write_and_die claudefs-sync syncfs=off claudefs sync a/claudefs-sync
write_and_die flush_on_close syncfs=off,flush_on_close true
if kernel_has_syncfs; then
	write_and_die syncfs '' sync -f a
	die_with_namespace
	cluster_mount a
	is "$(fs_type a)" fuseblk.claudefs "the default mount is fuseblk"
	like "$(claudefs status ./a)" 'syncfs +durable' "status says that syncfs is durable"
	like "$(claudefs doctor)" 'syncfs +yes +yes' "so does doctor"
	echo dirty >a/stuck
	suspend_pid "$(cluster_pid server)"
	timeout 0.5 sync -f a
	is $? 124 "syncfs waits for a silent server, until a signal"
	kill -CONT "$(cluster_pid server)"
	loop=/sys/dev/block/$(mountpoint -d a)
	sequence=$(cat "$loop/diskseq")
	cluster_umount a
	try "the loop device goes with the mount" wait_for 10 released
else
	skip "the kernel does not send SYNCFS"
fi

# An evicted client loses a file that another one has replaced meanwhile.
cluster_mount a
cluster_mount b
echo mine >a/conflict
suspend_pid "$(cluster_pid a)"
echo theirs >b/conflict && sync b/conflict
kill -CONT "$(cluster_pid a)"
wait_for 30 grep -q 'conflict: .* not written back' client-a.log
claudefs mount -o remount none a # sends SYNCFS and discards the result, as sync(2) does
out=$(claudefs sync a 2>&1)
like "$? $out" '^1 .*conflict: .* not stored' "the next sync reports an earlier loss"
try "only once" claudefs sync a
out=$(claudefs umount a 2>&1)
like "$? $out" '^32 .*conflict: .* is unmounted' "the unmount reports it too"
cluster_forget a
cluster_reap a 0

if [ "$T_ISOLATED" ]; then
	[ ! -e /dev/loop-control ] || mount --bind /dev/null /dev/loop-control
	cluster_mount a
	is "$(fs_type a)" fuse.claudefs "without loop devices the mount falls back"
	like "$(claudefs status ./a)" 'syncfs +flushes nothing' "status states the limit"
	like "$(claudefs doctor)" 'syncfs\(2\) flush nothing' "so does doctor"
	mkdir c
	out=$(claudefs mount -o "syncfs=on,cachedir=$T_DIR/cache-c,log=$T_DIR/c.log" "$CLUSTER_ADDR" c 2>&1)
	like "$? $out" "^32 claudefs: option 'syncfs=on': " "syncfs=on fails instead"
fi

for name in "${written[@]}"; do
	is "$(cat "b/$name"/* | cksum)" "$(for _ in {1..21}; do cat data; done | cksum)" "$name made every file durable"
done
fails "claudefs sync refuses another file system" "not on a ClaudeFS mount" claudefs sync /proc
cluster_end
done_testing
