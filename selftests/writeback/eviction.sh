#!/bin/bash
# A mount is evicted while it has dirty data. Files that nobody changed are written back. For the
# others the next fsync fails, the other mount's data stays, and the bytes are kept with their path.
# lane: gate
# parallel: yes
# timeout: 200
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/cluster.sh"
. "$T_TOP/selftests/writeback/lib.sh"

cluster_real || skip_all "there is no client to evict"
LEASE_MS=3000 cluster_start
cluster_mount a writeback_delay=3600
cluster_mount b
head -c 1000000 /dev/urandom >payload
mkdir a/dir
echo 0123456789 >a/patched
sync a/patched
printf xx | dd of=a/patched bs=1 seek=3 conv=notrunc status=none
for name in fsynced untouched renamed 'dir/in conflict' deleted; do cp payload "a/$name"; done
suspend_pid "$(cluster_pid a)"
cluster_evict a
echo theirs >'b/dir/in conflict'
mv b/renamed b/moved
rm b/deleted
is "$(wc -c <b/untouched)" 0 "the data was dirty at the eviction"
kill -CONT "$(cluster_pid a)"

try "fsync of an unchanged file through a new descriptor succeeds" sync a/fsynced
try "and has stored the data" cmp payload b/fsynced
try "a file that nobody opens is written back" wait_for 60 cmp -s payload b/untouched
try "a rename is no conflict" wait_for 60 cmp -s payload b/moved
is "$(cat a/patched b/patched | xargs)" "012xx56789 012xx56789" "dirty bytes merge with inline data"

like "$(claudefs events "$CLUSTER_ADDR")" "unstored changes of inode [0-9]+: /dir/in conflict" "events names the file"
is "$(cat 'a/dir/in conflict' 2>/dev/null)" theirs "after a conflict the other mount's data stays"
try "only the first close reports the loss" cat 'a/dir/in conflict'
like "$(sync 'a/dir/in conflict' 2>&1)" "Input/output error" "the next fsync reports it"
try "once" sync 'a/dir/in conflict'
both_lost() { [ "$(counter a files_lost)" = 2 ]; }
try "status counts both losses" wait_for 60 both_lost
for name in 'dir/in conflict' deleted; do
	entry=$(dirname "$(grep -lx "$name" cache-a/recovered/*/path)")
	try "the bytes of '$name' are kept with its path" cmp payload "$entry/data"
	is "$(cat "$entry/ranges")" "0 1000000" "and their range"
done

try "open files: a writer continues, and mapped pages overwrite no newer data" python3 - "$(cluster_pid a)" \
	"$(cluster_session a)" "$CLUSTER_ADDR" <<'END'
import errno, mmap, os, signal, subprocess, sys
# It starts now, because a child's close of an inherited descriptor would wait for the stopped client.
evict = subprocess.Popen(["xargs", "claudefs", "client", "evict"], stdin=subprocess.PIPE, text=True)
def mapped(name):
    fd = os.open("a/" + name, os.O_RDWR | os.O_CREAT)
    os.write(fd, b"....")
    os.fsync(fd)
    m = mmap.mmap(fd, 4)
    m[:] = b"mine"
    return m
kept, refused = mapped("kept"), mapped("refused")
log = os.open("a/log", os.O_WRONLY | os.O_CREAT)
os.write(log, b"before ")
os.kill(int(sys.argv[1]), signal.SIGSTOP)
while "stopped" not in open(f"/proc/{sys.argv[1]}/status").read():
    pass
try:
    evict.communicate(" ".join(sys.argv[2:]))
    with open("b/refused", "r+b") as f:
        f.write(b"your")
finally:
    os.kill(int(sys.argv[1]), signal.SIGCONT)
os.write(log, b"after")
os.fsync(log)
kept.flush()
try:
    refused.flush()
    sys.exit("msync reported no error")
except OSError as e:
    assert e.errno == errno.EIO, e
got = [open("b/" + name).read() for name in ("log", "kept", "refused")]
assert got == ["before after", "mine", "your"], got
END
is "$(head -c 4 "$(dirname "$(grep -lx refused cache-a/recovered/*/path)")/data")" mine "refused pages are kept too"
like "$(claudefs status a)" "! dirty data could not be stored 3 times.*/recovered" "status says where"
cluster_kill9 a
cluster_end
done_testing
