#!/bin/bash
# A first scan gets attributes in batches, also in a directory that is larger than the cache. Cached
# listings and xattrs, and what a recall storm leaves cached, stay right when the leader restarts,
# when another process takes over the mount, and when the client is evicted.
# lane: long
# parallel: yes
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/cluster.sh"
. "$T_TOP/selftests/lib/volume_commands.sh"
. "$T_TOP/selftests/lib/ask_once.sh"

LEASE_MS=8000
commands_begin
probe fill a/tree 3000
cluster_umount a
cluster_mount a nowsync

for kind in files dirs links; do
	asks_at_most 100 "3,000 $kind are examined in batches" b probe scan b/tree/$kind shuffled
	is "$(asked b probe scan b/tree/$kind shuffled)" 0 "... and only once"
done
is "$(<asked.out)" 6000 "the cached listing is complete"
cluster_mount plain
lookups() { claudefs status --json "$T_DIR/plain" | python3 -c 'import json, sys; print(json.load(sys.stdin)["fuse"].get("lookup", 0))'; }
du plain/tree/files >/dev/null
try "the kernel gets their attributes with the listing" test "$(lookups)" -lt 100
touch plain/tree/files/new{1..30}
asks_at_most 10 "30 new files do not cost the entries of 3,000" b \
	bash -c 'stat b/tree/files/sample_0000{0000..2999}.jpg'

# In a storm, the kernel of heir has an absent name that its new process has never heard of.
if kernel_has fuse-resend; then
	cluster_mount heir persist
	mkdir plain/busy
	touch plain/busy/old
	is_absent heir/busy/late
	stat heir/busy/old >/dev/null
	try "a process takes over" claudefs upgrade "$T_DIR/heir"
	touch plain/busy/{{1..30},late}
	try "it sees a name that a storm created" test -e heir/busy/late
	rm plain/busy/old
	try "and the removal of one that it kept" is_absent heir/busy/old
	cluster_umount heir
else
	skip "this kernel cannot keep a mount for another process" takeover
fi
cluster_umount plain

cluster_mount small cache_entries=3000
asks_at_most 100 "a directory that exceeds the cache is examined in batches" \
	small probe scan small/tree/files listed
mkdir a/changing
try "a small cache shows every change" probe changes a/changing small/changing
cluster_umount small

state() { echo "$(ls "$1/d") $(getfattr --only-values -n user.a "$1/d/f")" | xargs; } # MOUNT
change() { touch "a/d/$1" && setfattr -n user.a -v "$1" a/d/f; }                      # NAME
mkdir a/d
change f
is "$(state b)" "f f" "a listing and an xattr are cached"
kill -KILL "$(cluster_pid server)"
cluster_reap server 137
cluster_restart
change g
is "$(state b)" "f g g" "a new leader recalls them"
suspend_pid "$(cluster_pid b)"
change h
kill -CONT "$(cluster_pid b)"
is "$(state b)" "f g h h" "an evicted client drops them"
commands_end
