#!/bin/bash
# A later snapshot gets the inode numbers of a deleted one. No cache may confuse them.
# lane: long
# parallel: yes
# timeout: 600
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/cluster.sh"

cluster_real || skip_all "this needs a real server"
cluster_start 1G
cluster_mount a
cluster_mount strict
cluster_mount cto cache=cto
for version in old new; do head -c 2M /dev/urandom >$version; done
fill() { for name in closed open; do dd if="$1" of=a/d/$name conv=notrunc status=none; done; }

mkdir a/d
fill old
touch a/d/only-old
mkdir a/d/.snap/s
number=$(stat -c %i a/d/.snap/s)
for m in strict cto; do try "$m caches the first snapshot" cmp old $m/d/.snap/s/closed; done
ls -l {strict,cto}/d/.snap/s >/dev/null
cluster_mount backup
mkdir source
mount --bind backup/d/.snap/s source
cleanup sh -c "! mountpoint -q '$T_DIR/source' || umount '$T_DIR/source'"
exec 3<strict/d/.snap/s/open
rmdir a/d/.snap/s
fill new
mv a/d/only-old a/d/only-new
like "$(head -c 1 2>&1 <&3)" "Stale file handle" "a file of the deleted snapshot cannot be read"
# The open file keeps its slot until other snapshots are being deleted without a pause.
python3 - "$number" <<-'END' &
	import os, sys
	for i in range(20000):
	    if i == 1000:
	        os.close(3)
	    os.mkdir("a/d/.snap/s")
	    if os.stat("a/d/.snap/s").st_ino == int(sys.argv[1]):
	        sys.exit(0)
	    os.rmdir("a/d/.snap/s")
	sys.exit(1)
END
exec 3<&-
wait $!
is $? 0 "the numbers come round again"
fails "a mount of the first one stays stale" "Stale file handle" cat source/closed
umount source
is "$(cd backup/d/.snap/s && echo *)" "closed only-new open" "and its client finds the new one"
for m in strict cto; do
	is "$(cd $m/d/.snap/s && echo *)" "closed only-new open" "$m lists the new snapshot"
	for name in closed open; do try "and reads its file '$name'" cmp new $m/d/.snap/s/$name; done
done
for m in a backup strict cto; do cluster_umount $m; done
cluster_stop
try "the state is consistent" cluster_fsck
cluster_end
done_testing
