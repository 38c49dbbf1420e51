#!/bin/bash
# A file that is written by passthrough under cache=cto, while the server restarts, the client is
# evicted, the file is deleted or its cache file is truncated; and one that exceeds cachesize.
# lane: long
# parallel: yes
# timeout: 400
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/cluster.sh"

cluster_real || skip_all "another file system"
kernel_need fuse-passthrough
[ ! -e /dev/claudefs_gate ] || skip_all "the module claudefs_gate takes precedence"
export PYTHONPATH=$T_TOP/selftests/lib PYTHONDONTWRITEBYTECODE=1

LEASE_MS=2000 cluster_start
cluster_mount a cache=cto,pass_min=0,cachesize=32M
cluster_mount s
tap_from python3 - <<'END'
import os, signal, subprocess, threading
from passthrough import *

chunk, client = os.urandom(MIB), status("a")["pid"]

fd = create("a/large")
for _ in range(150):
    os.write(fd, chunk)
os.close(fd)
check((read("s/large") == chunk * 150, data_requests("a")), (True, 0), "a file exceeds cachesize")
check(eventually(lambda: counter("a", "data.cache_disk_bytes") <= 32 * MIB), True, "and is evicted after close")

fd, stop = create("a/busy"), threading.Event()
def stream():
    for _ in range(300):
        if stop.wait(0.002):
            break
        os.write(fd, chunk[:100001])
writer = threading.Thread(target=stream)
writer.start()
seen = [read("s/busy") for _ in range(10)]
stop.set()
writer.join()
os.close(fd)
final = read("s/busy")
check(final, chunk[:100001] * (len(final) // 100001), "a strict reader and a streaming writer both progress")
check([final.startswith(s) for s in seen], [True] * 10, "the reader saw only prefixes")

fd = create("a/evicted")
os.write(fd, chunk)
os.fsync(fd)
os.kill(client, signal.SIGSTOP)
eventually(lambda: "stopped" in open(f"/proc/{client}/status").read())
patch("s/evicted", 8 * KIB, b"remote")
os.kill(client, signal.SIGCONT)
eventually(lambda: status("a")["sessions_lost"] > 0)
os.write(fd, b"after")
check(error_of(os.close, fd), None, "close succeeds after an eviction")
check(read("s/evicted") == chunk[:8 * KIB] + b"remote" + chunk[8 * KIB + 6:] + b"after",
      True, "and no write of either mount is lost")

fd = create("a/deleted")
os.write(fd, chunk * 2)
os.unlink("s/deleted")
os.write(fd, chunk)
check((error_of(os.fsync, fd), os.fstat(fd).st_size, error_of(os.close, fd)), (None, 3 * MIB, None),
      "a file that another mount deletes stays usable")

fd = create("a/damaged")
os.write(fd, chunk * 2)
os.fsync(fd)
os.truncate(f"cache-a/{os.fstat(fd).st_ino:016x}", 5000)
check(error_of(os.fsync, fd), "EIO", "a truncated backing file is reported")
error_of(os.close, fd)
check([read(f"{m}/damaged") == chunk * 2 for m in "sa"], [True, True], "and what was synced is intact")
check(released("a"), True, "no backing file is left")
done()
END

head -c 30M /dev/urandom >data
mkfifo pipe
cat pipe >a/restarted &
writer=$!
exec {feed}>pipe
head -c 20M data >&"$feed"
cluster_kill9 server
tail -c 10M data >&"$feed"
cluster_restart {feed}>&-
exec {feed}>&-
wait "$writer"
is $? 0 "a writer outlives a server restart"
try "and its file is complete" cmp data s/restarted

cluster_end
done_testing
