#!/bin/bash
# A mount that names no cache directory removes those of killed clients, but neither a running
# client's nor data that awaits recovery. It also works where no directory is writable.
# lane: gate
# parallel: yes
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/cluster.sh"
cluster_real || skip_all "there is no cache directory"
[ "$T_ISOLATED" ] || skip_all "needs a mount namespace"

for dir in /var/cache /var/tmp /dev/shm; do
	[[ $T_DIR != "$dir"/* && $T_BIN != "$dir"/* ]] || skip_all "the case runs below $dir"
	mount -t tmpfs -o size=256M tmpfs $dir || skip_all "cannot cover $dir"
done

declare -A pid
mount_default() { # NAME
	mkdir -p "$1"
	: >"$1.log"
	"$T_BIN/claudefs" mount -f "$CLUSTER_ADDR" "$T_DIR/$1" >>"$1.log" 2>&1 </dev/null &
	pid[$1]=$!
	try "$1 is mounted" wait_for 30 grep -q ' is mounted at ' "$1.log"
}
end_mount() { umount "$1" && wait "${pid[$1]}"; }
write() { dd if=payload of="$1" bs=64K conv=fsync status=none; }
count() { find "$@" | wc -l; }
is_unlocked() { flock -n "$1" true; }

cluster_start
cleanup umount -lq "$T_DIR"/{live,killed,next}
head -c 1100000 /dev/urandom >payload
base=/var/cache/claudefs

mount_default killed
dead=$(echo $base/mount-*)
write killed/first
mount_default live
write live/second
is "$(count $base -type f)" 2 "a new mount leaves a running client's cache alone"
kill -KILL "${pid[killed]}"
wait "${pid[killed]}" 2>/dev/null
umount -l killed
try "a killed client's lock ends" wait_for 30 is_unlocked "$dead"

mkdir -m 700 $base/mount-{rescue,rescue/recovered,passed,newest}
cp payload $base/mount-rescue/recovered/data
cp payload $base/mount-rescue/0000000000000010
cp payload $base/mount-passed/0000000000000011
flagged=no
python3 -Sc 'import os, sys; os.setxattr(sys.argv[1], "user.claudefs.written", b"")' \
	$base/mount-passed/0000000000000011 2>/dev/null && flagged=yes

mount_default next
try "the next mount removes its cache" test ! -e "$dead"
is "$(find $base/mount-rescue -type f)" $base/mount-rescue/recovered/data "but no recovered data"
try "nor the directory of a client that is starting" test -d $base/mount-newest
if [ $flagged = yes ]; then
	try "nor a file that was written by passthrough" cmp payload $base/mount-passed/0000000000000011
	like "$(cat next.log)" "cachedir=$base/mount-passed" "and says how to recover that"
fi
end_mount next
end_mount live

mount -o remount,ro /var/cache
mount -o remount,ro /var/tmp
mount_default next
try "without a writable disk, a file is written" write next/third
is "$(count /dev/shm -type f -path '*/claudefs-mount-*')" 1 "through a cache in /dev/shm"
end_mount next
is "$(count /dev/shm -name 'claudefs-mount-*')" 0 "which the unmount removes"

mount -o remount,ro /dev/shm
mount_default next
try "without any writable directory, a file is written" write next/fourth
try "and read" cmp payload next/third
like "$(cat next.log)" "in memory, and end with the mount" "and the client warns"
end_mount next
cluster_end
done_testing
