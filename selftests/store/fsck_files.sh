#!/bin/bash
# fsck names the files that have lost data, when an object is missing and when a bit of one has flipped, and --repair does not
# call fixed what it cannot mend. The server then refuses that file alone, and names the object.
# lane: long
# parallel: yes
# timeout: 300
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/cluster.sh"

cluster_real || skip_all "this needs a store"
conf=$T_DIR/claudefsd.conf
fsck() { # OPTION...: leaves its status in $rc, what it said in $out
	out=$("$T_BIN/claudefs" fsck --config "$conf" "$@" 2>"$T_DIR/fsck.err") && rc=0 || rc=$?
}
flip() { cluster_flip "$T_DIR/store.img" "$1"; } # TEXT
clean() { # WHAT
	fsck
	[ "$rc" = 0 ] && ok "$1" || not_ok "$1" "$out"
}
stop() {
	cluster_umount a
	cluster_stop
}

cluster_start 1G
cluster_mount a
mkdir -p "$T_DIR/a/some/dir"
for name in lost 'rotten file' whole; do
	{ echo "this is $name"; head -c 300000 /dev/urandom; } >"$T_DIR/a/some/dir/$name"
done
ln "$T_DIR/a/some/dir/lost" "$T_DIR/a/some/dir/z"
touch "$T_DIR/a/links" "$T_DIR/a/huge"
links=$(stat -c %i "$T_DIR/a/links") huge=$(stat -c %i "$T_DIR/a/huge")
cluster_sync a
sum=$(md5sum <"$T_DIR/a/some/dir/whole")
stop
clean "an untouched store is clean"

# a link count can be counted anew; nobody knows how long a file was
try "a link count and a size are damaged" sh -c "'$T_PROGS/badinode' $links nlink '$T_DIR/state' $cluster_uuid &&
	'$T_PROGS/badinode' $huge size '$T_DIR/state' $cluster_uuid"
fsck
is "$rc $(grep -c '^error: metadata: ' <<<"$out")" "4 2" "both are found"
fsck --repair
is "$rc" 4 "--repair leaves an error"
like "$out" "fixed: metadata: inode $links: nlink" "has mended the link count"
like "$out" "error: metadata: inode $huge: size" "and says that the size is as it was"
fsck --repair
is "$rc $(grep -c '^fixed' <<<"$out")" "4 0" "once more: nothing is fixed twice"
cluster_restart
cluster_mount a
rm "$T_DIR/a/huge"
stop
clean "without that file all is clean"

# one bit
try "a bit flips" flip 'this is rotten file'
fsck
object=$(sed -n 's/^error: segment .* object \([0-9a-f.]*\): content does not match.*/\1/p' <<<"$out")
is "$rc" 4 "rot is an error"
like "$out" "error: /some/dir/rotten file, offset 0: object $object cannot be read" "that names the file"
fsck --repair
is "$rc $(grep -c '^fixed' <<<"$out")" "4 0" "which --repair does not mend"
cluster_restart
cluster_mount a
like "$(LC_ALL=C cat "$T_DIR/a/some/dir/rotten file" 2>&1 >/dev/null)" "Input/output error" "reading it fails"
like "$(cat "$T_DIR/claudefsd.log")" "object $object is damaged" "the server's log names the object"
is "$(md5sum <"$T_DIR/a/some/dir/whole")" "$sum" "other files are whole"
stop
try "the bit flips back" flip 'uhis is rotten file'
clean "and all is clean"

# an object is gone: which one, fsck has to tell
flip 'this is lost'
fsck
flip 'uhis is lost'
object=$(sed -n 's/^error: segment .* object \([0-9a-f.]*\): content does not match.*/\1/p' <<<"$out")
try "object $object is deleted" "$T_PROGS/garbage" "$object" "$T_DIR/store.img"
fsck
is "$rc" 4 "a missing object is an error"
like "$out" "error: /some/dir/(lost|z), offset 0: object $object is on no target" "that names the file by one of its names"
fsck --repair
is "$rc $(grep -c '^fixed' <<<"$out")" "4 0" "which --repair does not mend"
cluster_restart
cluster_mount a
like "$(LC_ALL=C cat "$T_DIR/a/some/dir/lost" 2>&1 >/dev/null)" "Input/output error" "reading it fails"
is "$(md5sum <"$T_DIR/a/some/dir/whole")" "$sum" "other files are whole"
cluster_end
done_testing
