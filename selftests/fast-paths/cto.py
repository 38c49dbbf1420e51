"""The checks of cto.sh. Mounts a and b use cache=cto, and s is strict."""
import mmap
import os
import subprocess
import time

from passthrough import (KIB, MIB, check, counter, create, data_requests, done, eventually, patch,
                         read, released, write)


def new_and_cached_files():
    data = os.urandom(24 * MIB + 123)
    before = data_requests("a")
    write("a/new", data)
    check(counter("a", "data.dirty_bytes"), 0, "close has written a large file back")
    check(read("a/new") == data, True, "the writer reads it back")
    check(data_requests("a"), before, "no READ or WRITE reached the client")
    check(counter("a", "data.written_net_bytes") < len(data) + MIB, True, "it was uploaded once")
    check(read("s/new") == data, True, "a strict mount reads it")
    check(read("b/new") == data, True, "another cto mount reads it")
    check(counter("b", "data.cache_disk_bytes"), 0, "... without writing to its cache's disk")
    subprocess.check_output(["claudefs", "warmup", "b/new"])
    before, opens = data_requests("b"), counter("b", "passthrough_opens.cto")
    check(eventually(lambda: read("b/new") == data and
                     counter("b", "passthrough_opens.cto") > opens), True,
          "a cached file is passed through")
    check(data_requests("b"), before, "... without requests")
    write("a/new", data[:2 * MIB])
    check((data_requests("a"), read("s/new") == data[:2 * MIB]), (0, True),
          "a truncated file is passed through")


def refresh_in_place():
    data = bytearray(os.urandom(2 * MIB))
    write("a/shared", data)
    released("a")
    old = os.open("a/shared", os.O_RDONLY)
    mapping = mmap.mmap(old, MIB, prot=mmap.PROT_READ)
    before, fetched = data_requests("a"), counter("a", "data.read_net_bytes")
    patch("s/shared", 5000, b"changed")
    check(os.pread(old, 7, 5000) in (data[5000:5007], b"changed"), True,
          "an open descriptor sees old or new bytes")
    data[5000:5007] = b"changed"
    check(read("a/shared") == data, True, "a new open sees the remote change")
    check((os.pread(old, 7, 5000), mapping[5000:5007]), (b"changed", b"changed"),
          "the shared backing file was refreshed in place")
    check(counter("a", "data.read_net_bytes") - fetched < MIB, True, "only the change was fetched")
    os.truncate("s/shared", MIB + 5)
    check(read("a/shared") == data[:MIB + 5], True, "a new open sees a remote truncation")
    patch("s/shared", 3 * MIB, b"end")
    check(read("a/shared") == data[:MIB + 5] + bytes(2 * MIB - 5) + b"end", True,
          "... and a remote extension with a hole")
    write("b/shared", b"tiny")
    check(read("a/shared"), b"tiny", "... and a rewrite by another cto mount")
    check(data_requests("a"), before, "all without READ requests")
    patch("s/shared", 0, b"late")
    check(eventually(lambda: os.pread(old, 9, 0) == b"late"), True,
          "an open descriptor catches up without a new open")
    mapping.close()
    os.close(old)


def later_changes():
    data = bytearray(os.urandom(20 * MIB))
    sent = counter("a", "data.written_net_bytes")
    fd = create("a/later")
    os.write(fd, data)
    check(eventually(lambda: counter("a", "data.written_net_bytes") >= sent + 16 * MIB), True,
          "the upload starts while the file is open")
    check(os.fstat(fd).st_size, len(data), "fstat shows the size")
    os.fsync(fd)
    sent = counter("a", "data.written_net_bytes")
    os.pwrite(fd, b"header", 10)
    data[10:16] = b"header"
    os.fsync(fd)
    check(counter("a", "data.written_net_bytes") - sent, 4 * KIB, "fsync uploads only the change")
    scanned = counter("a", "data.backing_scanned_bytes")
    os.fsync(fd)
    check(counter("a", "data.backing_scanned_bytes"), scanned, "an unmodified file is not scanned")
    check(read("s/later") == data, True, "a strict mount reads the open file")
    both = os.open("a/later", os.O_RDWR)
    mapping = mmap.mmap(both, 0)
    mapping[7 * MIB:7 * MIB + 6] = data[7 * MIB:7 * MIB + 6] = b"stored"
    os.fsync(both)
    check(read("s/later") == data, True, "fsync finds a store through a mapping")
    mapping[7 * MIB:7 * MIB + 6] = data[7 * MIB:7 * MIB + 6] = b"second"
    os.close(fd)
    check(read("s/later") == data, True, "close finds another store to the same page")
    os.close(both)
    mapping.close()
    released("a")


def mapping_outlives_close():
    import ctypes
    libc = ctypes.CDLL(None)
    libc.mmap.restype = ctypes.c_void_p
    fd = create("a/mapped")
    os.write(fd, b"." * MIB)
    both = os.open("a/mapped", os.O_RDWR)
    at = libc.mmap(None, ctypes.c_size_t(MIB), mmap.PROT_READ | mmap.PROT_WRITE, mmap.MAP_SHARED,
                   both, ctypes.c_long(0))
    os.close(both)
    os.close(fd)
    check(read("s/mapped")[:5], b".....", "a file that is only mapped can be read elsewhere")
    ctypes.memmove(at, b"after", 5)
    libc.munmap(ctypes.c_void_p(at), ctypes.c_size_t(MIB))
    check((released("a"), read("s/mapped")[:6]), (True, b"after."),
          "a store after the last close is written back at munmap")


def two_writers():
    fd = create("a/both")
    os.pwrite(fd, b"a" * 1000, 0)
    os.pwrite(fd, b"a" * MIB, MIB)
    os.fsync(fd)
    patch("s/both", 1000, b"s" * 1000)
    patch("s/both", MIB + 8 * KIB, b"S" * 100)
    patch("s/both", 3 * MIB, b"tail")
    os.pwrite(fd, b"A" * 1000, 2000)
    os.pwrite(fd, b"A" * 10, 2 * MIB)
    os.close(fd)
    wanted = (b"a" * 1000 + b"s" * 1000 + b"A" * 1000).ljust(MIB, b"\0")
    wanted += (b"a" * 8 * KIB + b"S" * 100).ljust(MIB, b"a") + (b"A" * 10).ljust(MIB, b"\0") + b"tail"
    check([read(f"{m}/both") == wanted for m in "sab"], [True] * 3,
          "the writes of a cto and a strict mount to one file are merged")


def attributes():
    fd = create("a/times")
    os.write(fd, b"x" * 2 * MIB)
    os.fsync(fd)
    os.pwrite(fd, b"y", 0)
    os.utime(fd, ns=(5, 7 * 10**9))
    os.fchmod(fd, 0o4755)
    os.close(fd)
    check([(s.st_mtime_ns, s.st_mode & 0o7777) for s in map(os.stat, ("a/times", "s/times"))],
          [(7 * 10**9, 0o4755)] * 2, "times and modes set after the last write stay")
    fd = create("a/sparse")
    os.pwrite(fd, b"far", 1 << 36)
    os.close(fd)
    st = os.stat("s/sparse")
    check((st.st_size, st.st_blocks * 512 < MIB, abs(st.st_mtime - time.time()) < 3600),
          ((1 << 36) + 3, True, True), "holes stay holes")
    source, fd = os.open("a/new", os.O_RDONLY), create("a/copy")
    os.copy_file_range(source, fd, MIB + 7)
    os.write(fd, b"appended")
    os.pwrite(fd, b"\0\0", 100)
    os.close(fd)
    os.close(source)
    data = read("s/new")
    check(read("s/copy") == data[:100] + b"\0\0" + data[102:MIB + 7] + b"appended", True,
          "writes after a server-side copy")


def shared_backing_file():
    write("a/log", b"." * MIB)
    released("a")
    reader = os.open("a/log", os.O_RDONLY)
    scanned = counter("a", "data.backing_scanned_bytes")
    logs = [os.open(f"{m}/log", os.O_WRONLY | os.O_APPEND) for m in "as"]
    for i in range(6):
        os.write(logs[i % 2], b"%d" % i)
    check([read(f"{m}/log")[MIB:] for m in "as"], [b"012345"] * 2,
          "appends stay atomic beside a passed-through reader")
    synchronous = os.open("a/log", os.O_WRONLY | os.O_DSYNC)
    commits = counter("a", "data.commits")
    os.write(synchronous, b"sync")
    check((counter("a", "data.commits") > commits, counter("a", "data.dirty_bytes")), (True, 0),
          "a synchronous write reaches the cluster")
    check(os.pread(reader, 5, 0), b"sync.", "and the reader sees it")
    for fd in logs + [synchronous, reader]:
        os.close(fd)
    check(counter("a", "data.backing_scanned_bytes"), scanned, "none of this needs a scan")


def ordinary_path():
    opens = counter("a", "opens.passthrough")
    for name, flags in (("rdwr", os.O_RDWR), ("append", os.O_WRONLY | os.O_APPEND),
                        ("sync", os.O_WRONLY | os.O_DSYNC)):
        os.close(os.open(f"a/{name}", flags | os.O_CREAT))
    check(counter("a", "opens.passthrough"), opens,
          "read-write, append and synchronous opens take the ordinary path")
    write("s/short", b"x" * 100 * KIB)
    opens = counter("b", "opens.passthrough")
    check(([len(read("b/short")) for _ in range(3)], counter("b", "opens.passthrough")),
          ([100 * KIB] * 3, opens), "a small file stays in the page cache")
    check(counter("s", "opens.passthrough"), 0, "the strict mount passes nothing through")


for case in (new_and_cached_files, refresh_in_place, later_changes, mapping_outlives_close,
             two_writers, attributes, shared_backing_file, ordinary_path):
    case()
check([released(m) for m in "ab"], [True, True], "no backing file is left")
done()
