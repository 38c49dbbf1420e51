#!/bin/bash
# A client's memory is bounded by cache_entries= and cachesize=, whatever it has seen: files are made, listed, read and
# left, many more than it may know, a lot after the other. Where it has reached its bounds a lot adds nothing; how soon
# that is depends on how much was under way at once, and so on the machine. What grows with the files grows with every lot.
# lane: long
# timeout: 600
# parallel: yes
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/cluster.sh"

cluster_real || skip_all "this is about claudefs mount"
lot=6000 files=0
little=500 # KiB: 85 bytes a file
ghosts=$((16384 * 320 / 1024)) # KiB: the limit on evicted entries that the kernel may still have
# malloc keeps what it was given, in an arena a thread: few threads make figures that repeat
export MALLOC_ARENA_MAX=2
cluster_start 4G
cluster_mount a cache_entries=2000,cachesize=16M
some() { # made, listed, read: another lot
	local end=$((files + lot)) d
	for ((; files < end; files += 1000)); do
		d=$T_DIR/a/d$files
		mkdir "$d" && (cd "$d" && seq 1 1000 | split -l 1 -a 3 - f && ls -l >/dev/null && cat f* >/dev/null) || return 1
		head -c 20000 /dev/zero >"$d/larger" && cat "$d/larger" >/dev/null || return 1
	done
}
entries() { "$T_BIN/claudefs" status --json "$T_DIR/a" | grep -o '"\(cached_[a-z]*\|entries\)": *[0-9]*' | tr '\n' ' '; }
measure() { # into $rss
	sleep 6 # what waits to be written back, 5 s at most, counts only as long as it waits
	rss=$(cluster_rss a)
	diag "after $1: $rss KiB; $(entries)"
}
some && ok "files are made, listed and read" || not_ok "files are made, listed and read"
measure "$files files"
for grown in yes yes yes yes yes yes; do
	before=$rss
	some || { not_ok "another lot of them"; break; }
	measure "$files files"
	[ $((rss - before)) -ge $little ] || { grown=no; break; }
done
is "$grown" no "its memory ceases to grow"
before=$rss
try "each file is found all the same" bash -c "[ \$(find '$T_DIR/a' -type f | wc -l) = $((files + files / 1000)) ]"
measure "find"
[ $((rss - before)) -lt $((4 * little + ghosts)) ] && ok "nor does it by finding them" || not_ok "nor does it by finding them" "$before KiB, then $rss KiB"
cluster_end
done_testing
