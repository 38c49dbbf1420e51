#!/bin/bash
# A default mount passes the large cached files of a snapshot through, without a module. In the
# long lane, a mapping outlives its snapshot and the reuse of its inode number.
# lane: gate,long
# parallel: yes
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/cluster.sh"

cluster_real || skip_all "another file system"
kernel_need fuse-passthrough
[ ! -e /dev/claudefs_gate ] || skip_all "the module claudefs_gate takes precedence"
export PYTHONPATH=$T_TOP/selftests/lib PYTHONDONTWRITEBYTECODE=1

cluster_start
cluster_mount a cachesize=2G
cluster_mount b
tap_from python3 - "$(by_lane 4 1024)" <<'END'
import ctypes, mmap, os, subprocess, sys
from passthrough import *

MODEL = "a/d/.snap/s/model"

def warm_up():
    subprocess.check_output(["claudefs", "warmup", "a/d/.snap/s"])
    released("a")

def map_without_descriptor():
    call = ctypes.CDLL(None).mmap
    call.restype = ctypes.c_void_p
    with open(MODEL) as f:
        return call(None, MIB, mmap.PROT_READ, mmap.MAP_SHARED, f.fileno(), ctypes.c_long(0))

def passes(path, content):
    opens, requests = counter("a", "opens.passthrough"), data_requests("a")
    assert read(path) == content
    return counter("a", "opens.passthrough") > opens and data_requests("a") == requests

data = os.urandom(MIB) * int(sys.argv[1])
os.mkdir("b/d")
write("b/d/model", data)
write("b/d/small", data[:100 * KIB])
os.mkdir("b/d/.snap/s")
patch("b/d/model", 0, b"changed")
check(passes(MODEL, data), False, "a cold file takes the page cache")
warm_up()
check(eventually(lambda: passes(MODEL, data)), True, "a cached one is read without a READ")
check(passes("a/d/.snap/s/small", data[:100 * KIB]), False, "a small one is not passed through")

number, mapping = os.stat("b/d/.snap/s").st_ino, map_without_descriptor()
os.rmdir("b/d/.snap/s")
if len(data) > 4 * MIB:
    for _ in range(20000):
        os.mkdir("b/d/.snap/s")
        if os.stat("b/d/.snap/s").st_ino == number:
            break
        os.rmdir("b/d/.snap/s")
    warm_up()
    check(eventually(lambda: passes(MODEL, b"changed" + data[7:])), True,
          "a snapshot with the same numbers has its own bytes")
check(released("a"), True, "the client lets go of a deleted snapshot's file")
check(ctypes.string_at(mapping, MIB) == data[:MIB], True, "and its mapping keeps the old bytes")
done()
END
like "$(claudefs status a)" $'\nfast  [^\n]*passthrough' "status names the fast paths in one line"
cluster_end
done_testing
