# handles.sh: a part of ../knfsd.sh. File handles across dropped caches, restarts and gateways.
# shellcheck shell=bash

# An O_PATH descriptor has a handle, but no open state on the server.
coproc handles {
	python3 -uc "import os, sys
for line in sys.stdin:
    word, arg = line.split()
    try:
        if word == 'hold':
            print(os.open(arg, os.O_PATH))
        else:
            path = '/proc/self/fd/' + arg
            print(*os.listdir(path) if word == 'list' else [open(path).read().strip()])
    except OSError as error:
        print(error.strerror)"
}
handles_pid=$!
ask() { echo "$*" >&"${handles[1]}" && read -r answer <&"${handles[0]}"; }
check_handles() { # WHEN
	echo "$1" >a/x/y/z/f
	ask read "$file_handle"
	is "$answer" "$1" "$1: a file's handle works"
	ask list "$dir_handle"
	is "$answer" f "$1: a directory's handle works"
	ask list "$kept_handle"
	is "$answer" old "$1: so does one in a snapshot"
}

mkdir -p a/x/y/z && touch a/x/y/z/f a/x/doomed
ask hold p/x/y/z/f && file_handle=$answer
ask hold p/x/y/z && dir_handle=$answer
mkdir -p a/past/dir && touch a/past/dir/old && mkdir a/past/.snap/s
ask hold p/past/.snap/s/dir && kept_handle=$answer
ask hold p/x/doomed && doomed_handle=$answer
rm a/x/doomed
ask read "$doomed_handle"
is "$answer" "Stale file handle" "the handle of a deleted file is stale"
exportfs -f && echo 3 >/proc/sys/vm/drop_caches
check_handles "after dropped caches"

exec 8>>p/x/log
knfsd_stop
cluster_umount gp
mount_data gp persist 8>&-
knfsd_start 8>&-
check_handles "after a restart of mount and server"
echo restarted >&8

knfsd_stop
nfs unexport gp
mount_data second 8>&-
nfs export --no-root-squash second 127.0.0.1
knfsd_start 8>&-
check_handles "on another gateway mount"
echo moved >&8
exec 8>&-
is "$(xargs <a/x/log)" "restarted moved" "an open file was written throughout"
ask read "$doomed_handle"
is "$answer" "Stale file handle" "the deleted file's handle is still stale"
stop_pid $handles_pid

knfsd_stop
nfs unexport second
cluster_umount second
nfs export --no-root-squash gp 127.0.0.1
knfsd_start
