#!/bin/bash
# With -o nowsync operations complete without the server, and another mount still sees exactly what
# the first one saw: names, inode numbers, modes, owners and times.
# lane: gate
# parallel: yes
# tiers: yes
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/cluster.sh"
. "$T_TOP/selftests/lib/nowsync.sh"

cluster_start
cluster_mount a nowsync
cluster_mount b

for other in sync dirsync persist cache=none; do
	like "$(claudefs mount -o "nowsync,$other" "$CLUSTER_ADDR" "$T_DIR/cache-b" 2>&1)" \
		"'nowsync' and '$other' exclude each other" "nowsync excludes $other"
done

# Each line is one operation.
workload() {
	python3 - "$1" <<'EOF'
import os, sys
os.chdir(sys.argv[1])
os.umask(0o027)
os.mkdir("d")
os.chown("d", 7, 8)
os.chmod("d", 0o2775)
os.mkdir("d/inherits")
os.close(os.open("d/file", os.O_CREAT | os.O_WRONLY, 0o6777))
os.symlink("file", "d/link")
os.mkfifo("d/fifo")
os.mknod("d/null", 0o20666, os.makedev(1, 3))
os.utime("d/file", ns=(1, 2))
os.utime("d/fifo")
os.chown("d/link", 3, 4, follow_symlinks=False)
os.rename("d/file", "d/renamed")
os.close(os.open("d/victim", os.O_CREAT | os.O_WRONLY))
os.rename("d/fifo", "d/victim")
os.mkdir("d/empty")
os.rename("d/inherits", "d/empty")
os.mkdir("gone")
os.rmdir("gone")
os.unlink("d/null")
EOF
}
stats() { (cd "$1" && stat -c '%n %i %f %h %u %g %s %x %y %z' . d d/{renamed,link,victim,empty}); }

nowsync_prepare a/top
before=$(nowsync_count a operations)
suspend_pid "$(cluster_pid server)"
try "operations complete while the server is stopped" workload a/top
seen=$(stats a/top)
kill -CONT "$(cluster_pid server)"
is "$(stats b/top)" "$seen" "another mount sees the same attributes"
is "$(($(nowsync_count a operations) - before))" 19 "all of them were asynchronous"
is "$(nowsync_listing b/top)" "$(nowsync_listing a/top)" "and the same listing"
try "which took recalls" test "$(nowsync_count a recalls)" -gt 0
like "$(claudefs status ./a)" 'nowsync +[0-9]+ operations, 0 pending, 0 lost' "status reports them"

touch a/top/shared
try "a directory that another mount has cached is changed synchronously" test -e b/top/shared
rm a/top/shared
try "and the removal is seen at once" is_absent b/top/shared

# Other mounts reach a file without a path, through a descriptor or another directory.
nowsync_prepare a/private
echo content >a/top/moved
exec 3<b/top/moved
mv a/top/moved a/private/
sleep 0.2
chmod 600 a/private/moved
is "$(stat -L -c %a /proc/self/fd/3)" 600 "a file that was moved in stays coherent where it is open"
rm a/private/moved
is "$(cat <&3)" content "and survives its removal there"
exec 3<&-

nowsync_prepare a/open
exec 3<>a/open/file
echo kept >&3
rm a/open/file
is "$(cat /proc/self/fd/3) $(stat -L -c %h /proc/self/fd/3)" 'kept 0' "an open file survives its unlink"
exec 3>&-

mkdir a/errors a/errors/full a/errors/full/entry
like "$(rmdir a/errors/full 2>&1)" 'not empty' "rmdir of a pending, non-empty directory fails"
chattr +i a/errors/full
like "$(mkdir a/errors/full/new 2>&1)" 'not permitted' "an immutable directory refuses entries"
chattr -i a/errors/full
mkdir a/errors/acl
setfacl -d -m u:9:rwx a/errors/acl
touch a/errors/acl/file
like "$(getfacl -n a/errors/acl/file)" 'user:9:rwx' "a default ACL is inherited"

mkdir a/many
python3 -c '
import os
for i in range(5000): os.close(os.open(f"a/many/{i}", os.O_CREAT | os.O_WRONLY))'
is "$(find b/many -type f -printf '%i\n' | sort -u | wc -l)" 5000 "inode numbers stay unique across ranges"
is "$(nowsync_count a lost)" 0 "nothing was lost"
cluster_umount a
cluster_umount b
cluster_stop
try "fsck finds no fault" cluster_fsck
cluster_end
done_testing
