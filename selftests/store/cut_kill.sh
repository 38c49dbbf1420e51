#!/bin/bash
# kill -9 of the server while what was cut off a file, or punched out of it, is still being freed: more extents than one log entry frees, on
# either side of the cut, or was zeroed. Every mount reads what a local file that went through the same has, writes beyond the cut find zeros, and fsck
# finds nothing.
# lane: long
# timeout: 600
# parallel: yes
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/cluster.sh"
cluster_real || skip_all "there is no server to kill"

cluster_start
cluster_mount a
cluster_mount b
n=20000 mid=$((10000 * 8192))
"$T_PROGS/manyfiles" pieces $n "$T_DIR/a" >pieces.log || { not_ok "a file of $n extents" "$(cat pieces.log)"; exit 1; }
file=pieces0000000
cp --sparse=always "$T_DIR/a/$file" local

both() { # COMMAND... FILE: on the local file, and by mount a, with a kill right after it
	"${@:1:$#-1}" local && "${@:1:$#-1}" "$T_DIR/a/$file" || not_ok "$*"
	cluster_kill9 server
	cluster_restart
}
same() { # WHAT
	cmp local "$T_DIR/b/$file" >cmp.log 2>&1 && cmp local "$T_DIR/a/$file" >>cmp.log 2>&1 && ok "$1" || not_ok "$1" "$(cat cmp.log)"
}
put() { printf 'written later' | dd of="$1" bs=1 seek=$((mid + 12345678)) conv=notrunc status=none; }

both fallocate -z -o $((mid + 2000 * 8192 + 100)) -l $((4600 * 8192)) FILE
same "zeros over 4600 extents"
got=$(($(stat -c %b "$T_DIR/b/$file") * 512))
[ $got -ge $((4600 * 8192)) ] && ok "which are reserved" || not_ok "which are reserved" "the file has $got bytes"
both fallocate -p -o 4000100 -l $((4600 * 8192)) FILE
same "a hole through 4600 extents"
both truncate -s $((mid + 100)) FILE
same "cut in the middle"
put local
put "$T_DIR/a/$file"
same "zeros between the cut and what was written later"
both truncate -s 4000000 FILE
both truncate -s $((mid * 2)) FILE
same "cut and made longer again"
rm "$T_DIR/b/$file"
cluster_kill9 server
cluster_restart
for m in a b; do cluster_umount $m; done
cluster_stop
cluster_fsck >fsck.log 2>&1 && ok "fsck finds nothing" || not_ok "fsck finds nothing" "$(tail -n 20 fsck.log)"
cluster_end
done_testing
