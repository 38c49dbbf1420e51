#!/bin/bash
# Mounts inside the file system and working directories survive every invalidation that does not
# change their entries, and the entries that did change are never seen stale.
# lane: gate
# parallel: yes
# tiers: yes
# timeout: 120
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/cluster.sh"
. "$T_TOP/selftests/persist/lib.sh"
cluster_real || skip_all "this is about claudefs mount"

LEASE_MS=$(slow 2000)
cluster_start
cluster_mount a cache_entries=256
cluster_mount b
a=$T_DIR/a b=$T_DIR/b
echo file >source
# Without FUSE_EXPIRE_ONLY, only entries of directories are preserved.
can_expire() { kernel_has fuse-expire; }

occupy() { # DIR
	top=$1
	mkdir -p "$top"/{tmp,cwd} && cp "$T_DIR/source" "$top/file" || exit 1
	mount -t tmpfs -o size=1M tmpfs "$top/tmp" && echo tmpfs >"$top/tmp/file" || exit 1
	if can_expire; then : >"$top/file" && mount --bind "$T_DIR/source" "$top/file" || exit 1; fi
	cd "$top/cwd" || exit 1
}
vacate() {
	cd "$T_DIR" || exit 1
	umount -c "$top/tmp" "$top/file" 2>/dev/null || true
}
intact() { # EVENT
	is "$(readlink /proc/self/cwd && cat "$top/tmp/file" "$top/file")" "$top/cwd"$'\ntmpfs\nfile' \
		"submounts and the working directory survive $1"
}
count_existing() { # PATH...
	local path n=0
	for path; do [ ! -e "$path" ] || n=$((n + 1)); done
	echo $n
}
# kill(2) returns before the threads have stopped, and one may still answer a recall.
cleanup vacate

occupy "$a/root"
mkdir "$a/spool"
is "$(count_existing "$a"/spool/{1..1500})" 0 "the kernel caches more entries than the client can"
touch "$b"/spool/{1..50}
is "$(count_existing "$a"/spool/{1..50})" 50 "a directory recall expires the evicted entries too"
intact "the recall of another directory"

touch "$b"/root/remote{1..50}
intact "the recall of their parent"

mkdir "$a"/shared{1..100} 2>/dev/null &
mkdir "$b"/shared{1..100} 2>/dev/null
wait $!
intact "changes of an ancestor by two mounts at once"

mkdir "$a/fence"
is "$(count_existing "$a/fence/file")" 0 "a lookup takes the lease of a new directory"
client=$(cluster_pid a)
try "the client stops" suspend_pid "$client"
(cd / && touch "$b/fence/file")
kill -CONT "$client"
try "a stopped client resumes its session" wait_for 30 grep -q 'resumes after' "$T_DIR/client-a.log"
try "and then sees what changed" test -e "$a/fence/file"
intact "an outage"

cluster_evict a
try "an evicted client loses its session" wait_for 30 grep -q 'closed session' "$T_DIR/client-a.log"
intact "the loss of the session"

mkdir -p "$b/never/seen" "$b"/parent{1..6}
for new in renamed "never/seen/new name" parent{1..6}/moved; do
	(cd / && mv "$b/${top#"$a/"}" "$b/$new")
	fails "after a remote rename to '$new' the old path is gone" "No such file" stat "$top"
	top=$a/$new
	intact "that rename"
done
vacate

mkdir -p "$a"/{from/dir/child,via,to}
mv "$b/from/dir" "$b/via/dir"
try "rename(2) finds a directory that another mount has just moved" \
	python3 -c 'import os, sys; os.rename(*sys.argv[1:])' "$a/via/dir" "$a/to/dir"

if [ -z "${T_TIER-}" ] && kernel_has fuse-resend; then
	cluster_mount p persist
	wait_for 20 daemon_answers p
	occupy "$T_DIR/p/persistent"
	count_existing "$top"/{1..50} >/dev/null
	try "claudefs upgrade" claudefs upgrade "$T_DIR/p"
	touch "$b"/persistent/{1..50}
	is "$(count_existing "$top"/{1..50})" 50 "entries from the previous daemon are not stale"
	intact "an upgrade"
	try "the daemon is killed" daemon_kill p
	wait_for 20 daemon_answers p
	intact "a takeover"
	vacate
else
	skip "needs Linux 6.9 and no forced fast path" "upgrade and takeover"
fi
cluster_end
done_testing
