#!/bin/bash
# File handles (name_to_handle_at(2)), which NFS servers give away: each leads to its file after the kernel forgot that, after a remount, and from another
# mount; and nowhere once the file is gone.
# lane: gate
# timeout: 120
# parallel: yes
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/cluster.sh"
cluster_real || skip_all "there is nothing to mount anew"

handle() { # get PATH >HANDLE | path|read MOUNT <HANDLE: where it leads to, below the mount, or what is there
	python3 -c "import ctypes, os, sys
class Handle(ctypes.Structure):
    _fields_ = [('bytes', ctypes.c_uint), ('type', ctypes.c_int), ('data', ctypes.c_ubyte * 128)]
libc, h, mount_id = ctypes.CDLL(None, use_errno=True), Handle(), ctypes.c_int()
what, path = sys.argv[1:]
if what == 'get':
    h.bytes = 128
    if libc.name_to_handle_at(-100, path.encode(), ctypes.byref(h), ctypes.byref(mount_id), 0):
        sys.exit(os.strerror(ctypes.get_errno()))
    sys.stdout.buffer.write(bytes(h))
else:
    h = Handle.from_buffer_copy(sys.stdin.buffer.read())
    fd = libc.open_by_handle_at(os.open(path, os.O_RDONLY), ctypes.byref(h), os.O_RDONLY)
    if fd < 0:
        print(os.strerror(ctypes.get_errno()))
    elif what == 'read':
        print(os.read(fd, 100).decode(), end='')
    else:
        print(os.path.relpath(os.readlink('/proc/self/fd/%d' % fd), path))" "$@" 2>&1
}
check() { # WHEN MOUNT
	is "$(handle read "$T_DIR/$2" <"$T_DIR/file")" "text" "$1: a file"
	is "$(handle path "$T_DIR/$2" <"$T_DIR/dir")" "x/y/z" "$1: a directory, and where it lies"
	is "$(handle path "$T_DIR/$2" <"$T_DIR/top")" "." "$1: the root"
	for kept in "${kept_dirs[@]}"; do
		is "$(handle path "$T_DIR/$2" <"$T_DIR/${kept//\//_}")" "$kept" "$1: $kept"
	done
}

cluster_start
cluster_mount a
mkdir -p "$T_DIR/a/x/y/z"
echo text >"$T_DIR/a/x/y/f"
handle get "$T_DIR/a/x/y/f" >"$T_DIR/file"
handle get "$T_DIR/a/x/y/z" >"$T_DIR/dir"
handle get "$T_DIR/a" >"$T_DIR/top"
mkdir -p "$T_DIR/a/old/dir" && mkdir "$T_DIR/a/old/.snap/s"
kept_dirs=(old/.snap/s/dir .snap)
for kept in "${kept_dirs[@]}"; do handle get "$T_DIR/a/$kept" >"$T_DIR/${kept//\//_}"; done
ls -R "$T_DIR/a" >/dev/null
check "known" a
cluster_umount a
cluster_mount a
check "after a remount" a
ls -R "$T_DIR/a" >/dev/null # all names are known now, and ".." is none of them
try "a remount drops the unused dentries of this mount only" mount -i -o remount "$T_DIR/a"
check "forgotten" a
cluster_mount b
check "on another mount" b
is "$(env -C "$T_DIR/b/old" ls -a | xargs)" ". .. dir" "the search for a name leaves no .snap in listings"
rm "$T_DIR/b/x/y/f"
is "$(handle read "$T_DIR/a" <"$T_DIR/file")" "Stale file handle" "a file that is gone"
is "$(handle read "$T_DIR/b" <"$T_DIR/file")" "Stale file handle" "also where it was removed"
cluster_end
done_testing
