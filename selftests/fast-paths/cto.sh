#!/bin/bash
# cache=cto on a stock kernel: new and cached files are passed through, other mounts see a closed
# file, fsync survives the client's death, close reports errors, and a full cache disk loses nothing.
# lane: gate
# parallel: yes
# timeout: 240
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/cluster.sh"

cluster_real || skip_all "another file system"
kernel_need fuse-passthrough
[ ! -e /dev/claudefs_gate ] || skip_all "the module claudefs_gate takes precedence"
export PYTHONPATH=$T_TOP/selftests/lib PYTHONDONTWRITEBYTECODE=1
status() { claudefs status --json "$T_DIR/$1" | json_print s "$2"; }

LEASE_MS=3000 cluster_start 512M
cluster_mount a cache=cto,pass_min=0,writeback_delay=3600
cluster_mount b cache=cto
cluster_mount s
tap_from python3 "$T_TOP/selftests/fast-paths/cto.py"

n=$(status a "s['opens']['passthrough']")
like "$(claudefs status "$T_DIR/a")" "opens +$n passthrough \($n cto\), [0-9]+ page cache, [0-9]+ direct" \
	"status shows the opens of each data path"
like "$(claudefs top --once --interval 0.1 "$T_DIR/a")" "opens: passthrough $n \(" "and so does top"

# ---- small files
mkdir b/small
python3 -c "
for i in range(400):
    open(f'b/small/{i}', 'w').write(str(i))"
is "$(cat s/small/{0..399})" "$(seq -s '' 0 399)" "small files are right on either path"

# ---- the client dies
head -c 3M /dev/urandom >data
python3 - "$(cluster_pid a)" <<'END'
import os, signal, sys
fd = os.open("a/durable", os.O_WRONLY | os.O_CREAT)
os.write(fd, open("data", "rb").read())
os.fsync(fd)
os.write(fd, b"not synced")
os.kill(int(sys.argv[1]), signal.SIGSTOP)
os.kill(int(sys.argv[1]), signal.SIGKILL)
END
cluster_reap a 137
umount -l "$T_DIR/a"
cluster_forget a
cluster_mount a cache=cto,pass_min=0
try "what was synced survives kill -9" cmp -n 3M data a/durable

# ---- the cache's disk is full
mkdir cache-c
mount -t tmpfs -o size=24M none cache-c
cleanup umount -l "$T_DIR/cache-c"
cluster_mount c cache=cto
tap_from python3 - <<'END'
import os
from passthrough import *
fd, data, chunk = create("c/outgrown"), b"", os.urandom(MIB + 1)
try:
    while len(data) < 64 * MIB:
        data += chunk[:os.write(fd, chunk)]
    error = None
except OSError as e:
    error = errno.errorcode[e.errno]
check(error, "ENOSPC", "a write beyond the cache's disk fails")
check(error_of(os.close, fd), None, "close succeeds")
check(read("s/outgrown") == data, True, "every acknowledged byte is stored")
released("c")
with open("c/outgrown", "ab") as f:
    f.write(chunk * 30)
check(read("s/outgrown") == data + chunk * 30, True, "an append continues beyond the disk's size")
done()
END
cluster_umount c

# ---- the cluster is full
fallocate -l "$(($(df -B1 --output=avail s | tail -n 1) - (200 << 20)))" s/filler
while fallocate -o "$(stat -c %s s/filler)" -l 4M s/filler 2>/dev/null; do :; done
tap_from python3 - <<'END'
import os
from passthrough import *
fd, before = create("a/full"), data_requests("a")
for _ in range(40):
    os.write(fd, b"x" * MIB)
check(data_requests("a"), before, "the kernel accepts writes that the cluster cannot hold")
check(error_of(os.close, fd), "ENOSPC", "close reports it")
os.unlink("s/filler")
def synced():
    with open("a/full", "rb") as f:
        return error_of(os.fsync, f.fileno()) is None
check(eventually(synced), True, "the data is written back once there is space")
check(read("s/full") == b"x" * 40 * MIB, True, "and is complete")
done()
END

cluster_end
done_testing
