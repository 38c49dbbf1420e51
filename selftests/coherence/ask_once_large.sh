#!/bin/bash
# A first scan gets attributes in batches, also in a directory that is larger than the cache. Cached
# listings and xattrs stay right when the leader restarts, and when the client is evicted.
# lane: long
# parallel: yes
# shellcheck source=selftests/lib/tap.sh
. "$T_TOP/selftests/lib/tap.sh"
# shellcheck source=selftests/lib/cluster.sh
. "$T_TOP/selftests/lib/cluster.sh"
# shellcheck source=selftests/lib/volume_commands.sh
. "$T_TOP/selftests/lib/volume_commands.sh"
# shellcheck source=selftests/lib/ask_once.sh
. "$T_TOP/selftests/lib/ask_once.sh"

LEASE_MS=4000
commands_begin
probe fill a/tree 3000
cluster_umount a
cluster_mount a nowsync

for kind in files dirs links; do
	asks_at_most 100 "3,000 $kind are examined in batches" b probe scan b/tree/$kind shuffled
	is "$(asked b probe scan b/tree/$kind shuffled)" 0 "... and only once"
done
is "$(<asked.out)" 6000 "the cached listing is complete"
cluster_mount small cache_entries=4000
asks_at_most 300 "so is a directory that exceeds the cache" small probe scan small/tree/links listed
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
