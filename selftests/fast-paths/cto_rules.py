"""The checks of cto_rules.sh. Mounts a and small use cache=cto, and s is strict."""
import ctypes
import fcntl
import glob
import mmap
import os
import subprocess

from file_calls import libc_mmap, read_sendfile, write_aio_aligned
from passthrough import KIB, MIB, check, counter, create, done, error_of, eventually, patch, read, released, write

_libc = ctypes.CDLL(None)


def recovered():
    return [read(path) for path in sorted(glob.glob("cache-a/recovered/*/data"))]


def interleaved_records():
    for name, fill in (("new", b""), ("filled", b"." * 20000)):
        mine = create(f"a/{name}")
        os.write(mine, fill)
        os.fsync(mine)
        theirs = os.open(f"s/{name}", os.O_WRONLY)
        for fd, rank in ((mine, 0), (theirs, 1)):
            for i in range(rank, 100, 2):
                os.pwrite(fd, b"%200d" % i, i * 200)
        os.close(theirs)
        os.close(mine)
        check(read(f"s/{name}"), b"".join(b"%200d" % i for i in range(100)),
              f"two mounts write alternate records of a {name} file")


def inherited_backing_file():
    fd, releases = create("a/inherited"), counter("a", "fuse.release")
    os.write(fd, b"-" * 20000)
    # Another reader of the cache file keeps it attached after the close, as a slow scan does.
    with open(f"cache-a/{os.fstat(fd).st_ino:016x}", "rb"):
        os.close(fd)
        eventually(lambda: counter("a", "fuse.release") > releases)
        patch("s/inherited", 0, b"1" * 20000)
        mine = os.open("a/inherited", os.O_WRONLY)
    patch("s/inherited", 5000, b"2" * 5000)
    os.pwrite(mine, b"3" * 5000, 10000)
    check([error_of(os.close, mine), read("s/inherited") == b"".join(5000 * c for c in (b"1", b"2", b"3", b"1"))],
          [None, True], "a backing file that was closed during a recall merges later changes")


def gap_after_dirty_block():
    fd = create("a/gap")
    os.write(fd, b"1" * 9000)
    os.fsync(fd)
    requests = os.open("a/gap", os.O_WRONLY | os.O_DIRECT)
    os.write(fd, b"2" * 1000)
    os.pwrite(requests, mmap.mmap(-1, 4 * KIB), 64 * KIB)
    os.pwrite(fd, b"3" * 20000, 0)
    check([error_of(os.close, f) for f in (fd, requests)], [None, None],
          "a write across a gap that the same mount has left is no conflict")
    check(read("s/gap") == (b"3" * 20000).ljust(68 * KIB, b"\0"), True, "... and is stored")


def store_into_gap():
    fd = create("a/hole")
    requests = os.open("a/hole", os.O_RDWR | os.O_DIRECT)
    os.pwrite(requests, mmap.mmap(-1, 4 * KIB), 64 * KIB)
    with mmap.mmap(requests, 0) as view:
        view[:6] = b"stored"
        check(read("s/hole")[:6], b"stored", "a recall finds a store into such a gap")
    os.close(requests)
    os.close(fd)


def truncation_without_lease():
    fd = create("a/shortened")
    os.write(fd, b"1" * 100)
    os.fsync(fd)
    read("s/shortened")
    os.write(fd, b"2" * 5000)
    os.ftruncate(fd, 4200)
    check([error_of(os.close, fd), read("s/shortened") == b"1" * 100 + b"2" * 4100], [None, True],
          "a truncation keeps the growth that the client has not noticed yet")


def page_cache():
    writer = create("a/pages")
    os.write(writer, b"1" * 5000)
    views = [os.open("a/pages", flags) for flags in (os.O_RDONLY, os.O_RDWR, os.O_RDWR | os.O_APPEND)]
    os.posix_fadvise(views[0], 0, 0, os.POSIX_FADV_WILLNEED)
    check([read_sendfile(fd, 0, 9000) for fd in views], [b"1" * 5000, b"1" * 5000, None],
          "sendfile reads the backing file, or fails")
    os.write(writer, b"2" * 5000)
    for fd in views + [writer]:
        os.close(fd)
    released("a")
    with open("a/pages", "r+b") as f:
        check(f.read(), b"1" * 5000 + b"2" * 5000, "no stale page outlives the backing file")


def locks():
    write("a/locked", b"." * MIB)
    released("a")
    reader, writer = os.open("a/locked", os.O_RDONLY), create("a/unlocked")
    for lock in (fcntl.lockf, fcntl.flock):
        word = lock.__name__.encode()
        patch("s/locked", 0, word)
        lock(reader, fcntl.LOCK_SH)
        check(os.pread(reader, 5, 0), word, f"{lock.__name__} refreshes a passed-through reader")
        lock(reader, fcntl.LOCK_UN)
        lock(writer, fcntl.LOCK_EX)
        os.pwrite(writer, word, 0)
        lock(writer, fcntl.LOCK_UN)
        check(read("s/unlocked"), word, "... and its release publishes a passed-through write")
    os.close(reader)
    os.close(writer)


def mapped_stores():
    write("a/mapped", b"A" * MIB)
    released("a")
    reader = os.open("a/mapped", os.O_RDONLY)
    read("s/mapped")
    with open("a/mapped", "r+b") as f:
        view = libc_mmap(None, 4096, mmap.PROT_READ | mmap.PROT_WRITE, mmap.MAP_SHARED, f.fileno(), 0)
    ctypes.memmove(view, b"one", 3)
    check(read("s/mapped")[:3], b"one", "another mount sees a store that follows the close")
    ctypes.memmove(view, b"two", 3)
    check(eventually(lambda: read("s/mapped")[:3] == b"two"), True, "... and a later one")
    _libc.munmap(ctypes.c_void_p(view), 4096)
    os.close(reader)


def torn_write():
    fd = create("a/torn")
    os.write(fd, b"AAAA")
    os.fsync(fd)
    patch("s/torn", 0, b"NEW")
    os.pwrite(fd, b"MAP", 0)
    check((error_of(os.close, fd), read("s/torn")) in ((None, b"MAPA"), ("EIO", b"NEWA")), True,
          "conflicting writes are not mixed")


def remote_truncation():
    fd = create("a/shrunk")
    os.write(fd, b"x" * 200 * KIB)
    os.fsync(fd)
    write("s/shrunk", b"y" * 100 * KIB)
    mtime = os.stat("s/shrunk").st_mtime_ns
    read("a/shrunk")
    check((error_of(os.close, fd), os.stat("s/shrunk").st_mtime_ns), (None, mtime),
          "following another mount's truncation is no write")


def late_append_flag():
    fd = create("a/log")
    fcntl.fcntl(fd, fcntl.F_SETFL, os.O_APPEND)
    os.write(fd, b"first\n")
    os.fsync(fd)
    with open("s/log", "ab") as f:
        f.write(b"theirs\n")
    os.write(fd, b"mine\n")
    error, content = error_of(os.close, fd), read("s/log")
    if error:
        check((error, content, recovered()[-1]), ("EIO", b"first\ntheirs\n", b"first\nmine\n"),
              "an append that would replace another mount's fails, and is saved")
    else:
        check(content, b"first\ntheirs\nmine\n", "an append after a background refresh succeeds")


def late_direct_flag():
    fd, stale = create("a/direct"), 0
    os.write(fd, b"." * MIB)
    fcntl.fcntl(fd, fcntl.F_SETFL, os.O_DIRECT)
    for fill in (b"1", b"2", b"3"):
        os.fsync(fd)
        write_aio_aligned(fd, 0, fill * MIB, lambda: os.close(os.dup(fd)))
        os.fsync(fd)
        stale += read("s/direct") != fill * MIB
    os.close(fd)
    check(stale, 0, "an asynchronous O_DIRECT write that overlaps a scan is stored")


def same_bytes():
    fd = create("a/owner")
    os.write(fd, b"mine")
    os.fsync(fd)
    patch("s/owner", 0, b"THEM")
    os.pwrite(fd, b"mine", 0)
    check((error_of(os.close, fd), read("s/owner")) in (("EIO", b"THEM"), (None, b"mine")), True,
          "a write of the bytes that the mount had cached is stored or reported")


def becomes_immutable():
    fd = create("a/frozen")
    os.write(fd, b"." * 10000)
    os.fsync(fd)
    subprocess.check_call(["chattr", "+i", "s/frozen"])
    os.pwrite(fd, b"x" * 10000, 5000)
    check((error_of(os.close, fd), released("a")), ("EIO", True),
          "a write after chattr +i is reported")
    with open("s/frozen", "rb") as f:
        check(f.read(), b"." * 10000, "... and is not stored")
    fd = os.open("a/frozen", os.O_RDONLY)
    check(os.read(fd, MIB), b"." * 10000, "... nor read")
    error_of(os.close, fd)
    subprocess.check_call(["chattr", "-i", "s/frozen"])


def becomes_setuid():
    fd = create("a/program")
    os.chmod("s/program", 0o4755)
    child = os.fork()
    if not child:
        os.setuid(54321)
        os.write(fd, b"changed")
        os.close(fd)
        os._exit(0)
    check((os.waitpid(child, 0)[1], os.stat("s/program").st_mode & 0o7777), (0, 0o755),
          "an unprivileged write clears a set-uid bit that another mount has set")
    os.close(fd)


def times():
    wrong = 0
    for i in range(20):
        with open(f"a/source{i}", "ab", 0) as source, open(f"a/target{i}", "wb", 0) as target:
            target.write(b"built")
            source.write(b"edited")
        wrong += os.stat(f"a/target{i}").st_mtime_ns > os.stat(f"a/source{i}").st_mtime_ns
    check(wrong, 0, "the mtime is that of the write, not of the close")
    for mount, held in (("s", False), ("a", False), ("a", True)):
        path = f"{mount}/mapped{held}"
        writer = create(path) if held else None
        with open(path, "w+b") as f:
            f.truncate(100 * KIB)
            with mmap.mmap(f.fileno(), 0) as mapping:
                mapping[:4] = b"data"
                os.utime(f.fileno(), (10**9, 10**9))
            os.fsync(f.fileno())
        if held:
            os.close(writer)
        check((os.stat(path).st_mtime, read(path)[:4]), (10**9, b"data"),
              f"an mtime that is set after a mapped store stays on {path}")


def many_closes():
    before, part = counter("a", "data.backing_scanned_bytes"), os.urandom(256 * KIB)
    fd = create("a/parts")
    for _ in range(160):
        os.write(fd, part)
        os.close(os.dup(fd))
    check(counter("a", "data.backing_scanned_bytes") - before < 4 * 40 * MIB, True,
          "160 closes scan a growing file fewer than four times")
    for off in (5, 39 * MIB, 6):
        os.pwrite(fd, b"patched", off)
        os.close(os.dup(fd))
        with open("s/parts", "rb") as f:
            check(os.pread(f.fileno(), 7, off), b"patched", "every close still publishes an overwrite")
    os.close(fd)


def many_fsyncs():
    part = os.urandom(256 * KIB)

    def scanned_for(path):
        before = counter("a", "data.backing_scanned_bytes")
        fd = create(path)
        for _ in range(24):
            os.write(fd, part)
            os.fsync(fd)
        os.close(fd)
        released("a")
        return counter("a", "data.backing_scanned_bytes") - before

    os.mkdir("a/logs")
    check([scanned_for(f"a/{name}") > 0 for name in ("logs/first", "logs/second")], [True, False],
          "the successor of a file that was synced often is not scanned")
    check(read("s/logs/second") == 24 * part, True, "... and is complete")


def concatenation():
    part, count = os.urandom(100001), 20
    write("s/part", part)
    source, fd = os.open("a/part", os.O_RDONLY), create("a/whole")
    before = counter("a", "data.backing_scanned_bytes")
    for i in range(count):
        os.copy_file_range(source, fd, len(part), 0)
        os.pwrite(fd, b"head", i * len(part))
        os.pwrite(fd, b"tail", (i + 1) * len(part) - 4)
    os.copy_file_range(source, fd, 2, 0, 0)
    check(counter("a", "data.backing_scanned_bytes") - before <= 3 * count * len(part), True,
          "copies into a file do not scan all of it")
    os.close(fd)
    os.close(source)
    check(read("s/whole") == part[:2] + (count * (b"head" + part[4:-4] + b"tail"))[2:], True,
          "... and stay in order with overwrites")


def beyond_largest_size():
    fd = create("a/far")
    os.write(fd, b"first")
    if error_of(os.pwrite, fd, b"far", 13 << 40):
        return  # the cache's file system has a lower limit
    check(os.stat("s/far").st_size, 5, "no mount sees the size of a write beyond 12 TiB")
    check([error_of(os.fsync, fd) for _ in range(2)], ["EFBIG", None], "... which fails one fsync")
    os.write(fd, b" next")
    os.close(fd)
    check(read("s/far"), b"first next", "... and leaves the file usable")


def clean_data_makes_way():
    write("small/clean", bytes(range(256)) * (14 * MIB // 256))
    released("small")
    data = os.urandom(24 * MIB)
    check(error_of(write, "small/large", data), None, "a file that fits the disk can be written")
    check(read("s/large") == data, True, "... and is complete")


for case in (interleaved_records, page_cache, locks, times, many_closes, many_fsyncs,
             clean_data_makes_way, becomes_setuid, mapped_stores, torn_write, remote_truncation,
             late_append_flag, late_direct_flag, same_bytes, becomes_immutable, gap_after_dirty_block,
             store_into_gap, truncation_without_lease, beyond_largest_size, concatenation,
             inherited_backing_file):
    case()
done()
