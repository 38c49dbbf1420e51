#!/bin/bash
# A rename over an existing file stores the new data first, so it survives a crash of the client.
# lane: gate
# parallel: idle
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/cluster.sh"
. "$T_TOP/selftests/lib/library.sh"

cluster_real || skip_all "this needs a real server"
writers=(strict nowsync cto none)
LEASE_MS=$(slow 3000) cluster_start 512M
cluster_mount other
cluster_mount strict writeback_delay=3600
cluster_mount nowsync nowsync,writeback_delay=3600
cluster_mount cto cache=cto,writeback_delay=3600
cluster_mount none cache=none,writeback_delay=3600
head -c 100000 /dev/urandom >payload

mkdir other/limited
echo old | tee other/library >other/limited/state
claudefs quota set other/limited --bytes 64K
fails "a rename fails if the data cannot be stored" "quota exceeded" python3 -c '
import mmap, os
fd = os.open("strict/limited/new", os.O_RDWR | os.O_CREAT)
os.ftruncate(fd, 1 << 20)
stores = mmap.mmap(fd, 0)
stores[:] = b"x" * len(stores)
os.rename("strict/limited/new", "strict/limited/state")'
is "$(cat other/limited/state)" old "and the old file stays"

PKG_CONFIG_PATH=$T_BIN/../lib/pkgconfig library_build replace "$T_TOP"/selftests/library/{replace,check}.c
TMPDIR=$T_DIR try "the library replaces a file" ./replace "$CLUSTER_ADDR"

# The files stay open until their clients are dead, because a close may start write-back.
try "the mounts replace files, and crash" python3 - "${writers[@]}" <<-'END'
	import ctypes, os, signal, sys
	AT_FDCWD, RENAME_EXCHANGE = -100, 2
	payload = open("payload", "rb").read()

	def dirty(path):
	    fd = os.open(path, os.O_WRONLY | os.O_CREAT)
	    os.write(fd, payload)
	    return fd

	for mount in sys.argv[1:]:
	    for kind in "open", "closed", "remote", "exchanged", "fresh":
	        os.makedirs(f"{mount}/{mount}/{kind}")
	        new, state = f"{mount}/{kind}/new", f"{mount}/{kind}/state"
	        if kind == "exchanged":
	            dirty(f"{mount}/{state}")
	        elif kind != "fresh":
	            os.mknod(f"{mount}/{state}")
	        fd = dirty(f"{mount}/{new}")
	        if kind == "closed":
	            os.close(fd)
	        renamer = "other" if kind == "remote" else mount
	        new, state = f"{renamer}/{new}".encode(), f"{renamer}/{state}".encode()
	        flags = RENAME_EXCHANGE if kind == "exchanged" else 0
	        assert ctypes.CDLL(None).renameat2(AT_FDCWD, new, AT_FDCWD, state, flags) == 0
	    os.listdir(f"other/{mount}/closed")  # sends pending operations, but no data
	    for kind in "open", "fresh":
	        os.listdir(f"other/{mount}/{kind}")
	for mount in sys.argv[1:]:
	    os.kill(int(open(f"{mount}.pid").read()), signal.SIGKILL)
END
for mount in "${writers[@]}"; do
	cluster_reap "$mount" 137
	umount -l "$mount"
	cluster_forget "$mount"
done

is "$(cat other/library)" new "library: the new content is there"
for mount in "${writers[@]}"; do
	for file in {open,closed,remote,exchanged}/state exchanged/new; do
		try "$mount: $file is complete" cmp payload "other/$mount/$file"
	done
done
is "$(stat -c %s other/{strict,nowsync}/fresh/state | xargs)" "0 0" "a rename to a new name stores no data"
cluster_end
done_testing
