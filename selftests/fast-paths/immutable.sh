#!/bin/bash
# A strict mount passes immutable files through for reading. After chattr -i, open descriptors block
# no writer, and new opens are strictly coherent.
# lane: gate
# parallel: yes
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/cluster.sh"

cluster_real || skip_all "another file system"
kernel_need fuse-passthrough
[ ! -e /dev/claudefs_gate ] || skip_all "the module claudefs_gate takes precedence"
export PYTHONPATH=$T_TOP/selftests/lib PYTHONDONTWRITEBYTECODE=1

cluster_start
cluster_mount a
cluster_mount b
tap_from python3 - <<'END'
import mmap, os, subprocess
from passthrough import *

def chattr(change, path):
    subprocess.check_call(["chattr", change, path])

def passed():
    return counter("a", "passthrough_opens.immutable")

data, large = os.urandom(3 * MIB), os.urandom(40 * MIB)
for name, content in (("f", data), ("seen", data), ("large", large)):
    write(f"b/{name}", content)
check((read("a/seen") == data, passed()), (True, 0), "a mutable file is not passed through")
for name in ("f", "seen", "large"):
    chattr("+i", f"b/{name}")

before = data_requests("a")
old = os.open("a/f", os.O_RDONLY)
mapping = mmap.mmap(old, 0, prot=mmap.PROT_READ)
check((os.pread(old, len(data), 0) == data, mapping[:] == data), (True, True), "read and mmap are right")
check((passed(), data_requests("a")), (1, before), "an immutable file is passed through at its first open")
check((read("a/seen") == data, passed(), data_requests("a")), (True, 2, before),
      "also if the mount held a lease before the flag was set")
check((read("a/large") == large, passed()), (True, 2), "a large one is first read through the page cache")
fetched = counter("a", "data.read_net_bytes")
check(eventually(lambda: read("a/large") == large and passed() > 2), True, "and then passed through")
check(counter("a", "data.read_net_bytes"), fetched, "without fetching it again")

chattr("-i", "b/f")
patch("b/f", 0, b"one")
new = os.open("a/f", os.O_RDONLY)
check(os.pread(new, 3, 0), b"one", "after chattr -i, a new open sees a remote write")
patch("b/f", 0, b"two")
check(os.pread(new, 3, 0), b"two", "and every later one, without another open")
check(eventually(lambda: os.pread(old, 3, 0) == mapping[:3] == b"two"), True,
      "the old descriptor and mapping catch up")
writer = os.open("a/f", os.O_WRONLY)
os.pwrite(writer, b"own", 0)
check((read("b/f")[:3], os.pread(old, 3, 0)), (b"own", b"own"), "a local write is seen everywhere before close")
mapping.close()
for fd in (old, new, writer):
    os.close(fd)
check(released("a"), True, "the backing file ends with its last open file")
opens = counter("a", "opens.passthrough")
check((read("a/f") == b"own" + data[3:], counter("a", "opens.passthrough")), (True, opens),
      "and the file returns to the page cache")
done()
END
cluster_end
done_testing
