#!/bin/bash
# The kernel keeps the pages of a closed file when another mount looks at it, its attributes or its content: a mount gives up only what
# is in the other one's way. When the other one writes, they go.
# lane: gate
# parallel: yes
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/cluster.sh"

cluster_real || skip_all "this is about leases"
cluster_start
cluster_mount a
cluster_mount b
pages() { fincore -n -r -o PAGES "$T_DIR/a/$1"; }
asks() { "$T_BIN/claudefs" status --json "$T_DIR/a" | grep -o '"asks": *[0-9]*' | grep -o '[0-9]*$'; }
unasked() { # FILE: mount a is not asked any more when b looks at it, so it does not hold it exclusively
	local before
	before=$(asks) && stat "$T_DIR/b/$1" && [ "$(asks)" = "$before" ]
}
# The kernel may reclaim clean pages at any time. It cannot take those that a pipe refers to, while the
# client's invalidation still does. O_PATH keeps the inode without opening the file.
cat >pin.py <<'END'
import fcntl, os, signal, sys
os.open(sys.argv[1], os.O_PATH)
_, pipe = os.pipe()
left = fcntl.fcntl(pipe, fcntl.F_SETPIPE_SZ, 1 << 20)
fd = os.open(sys.argv[1], os.O_RDONLY)
while left:
    left -= os.splice(fd, pipe, left)
os.posix_fadvise(fd, 0, 0, os.POSIX_FADV_DONTNEED)  # drops any page that is not pinned
os.close(fd)
print("pinned", flush=True)
signal.pause()
END
pinners=()
for name in looked read; do
	head -c 1M /dev/urandom >"$T_DIR/a/$name"
	python3 pin.py "$T_DIR/a/$name" >"$name.pinned" &
	pinners+=($!)
	cleanup stop_pid $!
	wait_for 60 test -s "$name.pinned"
done
all=$(((1 << 20) / $(getconf PAGESIZE)))
is "$(pages looked) $(pages read)" "$all $all" "two files are written, read and closed"
stat "$T_DIR/b/looked" >/dev/null
wait_for 60 unasked looked && ok "one is soon not held exclusively any more, since somebody asks about it" || not_ok "it is held on"
is "$(pages looked)" "$all" "its pages stay"
try "the other one is read by the other mount" cksum "$T_DIR/b/read"
is "$(pages read)" "$all" "its pages stay, too"
for name in looked read; do
	printf 'new' | dd of="$T_DIR/b/$name" conv=notrunc status=none
	is "$(head -c 3 "$T_DIR/a/$name")" new "when that one writes, it is seen"
done
for pid in "${pinners[@]}"; do stop_pid "$pid"; done
cluster_end
done_testing
