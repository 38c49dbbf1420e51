#!/bin/bash
# A layout is inherited by new files and directories, also with -o nowsync, survives rename and a
# restart, and is seen at once by another mount. Only the owner sets it.
# lane: long
# parallel: yes
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/cluster.sh"
. "$T_TOP/selftests/lib/nowsync.sh"
. "$T_TOP/selftests/lib/servers.sh"
. "$T_TOP/selftests/lib/coded.sh"

coded_begin ""
coded_grow 6
try "two replicas" claudefs member copies 2 "$CLUSTER_ADDR"
try "erasure is enabled" claudefs cluster enable erasure "$CLUSTER_ADDR"
cluster_mount a nowsync
cluster_mount b
cluster_mount r ro
layouts() { for path; do claudefs layout get "$path" 2>&1; done | xargs; }
set_layout() { claudefs layout set "$@" 2>&1; }

nowsync_prepare a/d
echo old >a/d/old
is "$(layouts a/d b/d)" "replicated replicated" "the default"
try "set on a directory" set_layout a/d 4+2
is "$(layouts a/d b/d b/d/old)" "4+2 4+2 replicated" "another mount sees it; old files keep theirs"
nowsync_prepare a/d/sub
mkdir a/d/sub/dir
echo new >a/d/sub/file
is "$(layouts a/d/sub/{dir,file} b/d/sub/{dir,file})" "4+2 4+2 4+2 4+2" "new inodes inherit it"
nowsync_prepare a/d/held
try "set on a directory that another mount holds" set_layout b/d/held 2+1
touch a/d/held/file
is "$(layouts {a,b}/d/held/file)" "2+1 2+1" "its next file inherits the new layout"
is "$(python3 -c 'import fcntl, os
print(fcntl.ioctl(os.open("b/d", os.O_TMPFILE | os.O_RDWR), 0x8004CF81, bytes(4))[0])')" 2 "O_TMPFILE inherits it"
mv a/d/sub/file a/moved
is "$(claudefs layout get --json b/moved)" '{"schema":1,"layout":"4+2","data":4,"parity":2}' "rename keeps it"
exec 3>>a/moved
echo dirty >&3
try "set on a file that another mount writes" set_layout b/moved 2+1
exec 3>&-
is "$(layouts a/moved) $(xargs <b/moved)" "2+1 new dirty" "the writer sees it and loses nothing"

like "$(set_layout a/d 5+1)" "not a layout" "an unknown layout"
like "$(set_layout a/d 8+3)" "needs 11 nodes" "a layout that is too wide"
like "$(set_layout r/d 2+1)" "Read-only" "a read-only mount"
like "$(set_layout "$T_DIR" 2+1)" "not on a ClaudeFS mount" "another file system"
mkfifo a/fifo
like "$(set_layout a/fifo 2+1)" "only regular files" "a FIFO"
if [ "$(id -u)" = 0 ]; then
	chown 7 b/d/old
	like "$(setpriv --bounding-set -fowner claudefs layout set b/d/old 2+1 2>&1)" "only the owner" "another user's file"
	chattr +i b/moved
	like "$(set_layout b/moved 4+2)" "immutable" "an immutable file"
	chattr -i b/moved
fi
cluster_kill9 server1
server_start 1
is "$(layouts b/d b/moved b/d/held/file)" "4+2 2+1 2+1" "layouts survive a restart"
for name in a b r; do cluster_umount $name; done
servers_stop
cluster_end
done_testing
