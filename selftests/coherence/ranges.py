"""The checks of ranges.sh, on the mounts a, b and c."""

import glob
import mmap
import os
import random
import signal
import sys
import threading
import time
from concurrent.futures import ProcessPoolExecutor, ThreadPoolExecutor

import passthrough
from passthrough import check, done, error_of, eventually, read, write

MOUNTS = "abc"
QUIET_S = 1.2  # without a write that the server sees, a file would cease to be contended
rng = random.Random(0)
# A child of this process would close its descriptors, and so commit the cached records.
observer = ProcessPoolExecutor(1)


def status(mount):
    return observer.submit(passthrough.status, mount).result()


def counter(mount, name):
    return status(mount)["data"][name]


class SharedFile:
    """Ranks take turns, each with its own thread and descriptor. `model` is the right content."""

    def __init__(self, name, record, mounts="ab", region=None):
        write(f"a/{name}", b"")
        self.name, self.record, self.region, self.turn = name, record, region, 0
        self.fds = [os.open(f"{mount}/{name}", os.O_RDWR) for mount in mounts]
        self.threads = [ThreadPoolExecutor(1) for _ in mounts]
        self.model = bytearray()

    def note(self, off, data):
        self.model.extend(bytes(max(0, off - len(self.model))))
        self.model[off : off + len(data)] = data

    def write(self, turns):
        for _ in range(turns):
            self.turn += 1
            for rank, fd in enumerate(self.fds):
                interleaved = self.turn * len(self.fds) + rank
                index = rank * self.region + self.turn if self.region else interleaved
                off, data = index * self.record, rng.randbytes(self.record)
                assert self.threads[rank].submit(os.pwrite, fd, data, off).result() == len(data)
                self.note(off, data)

    def write_until_cached(self):
        def cached():
            before = through()
            self.write(4)
            return through() == before and all(counter(m, "dirty_bytes") for m in "ab")

        assert eventually(cached), self.name

    def close(self):
        for fd in self.fds:
            os.close(fd)


def through():
    return sum(counter(mount, "writes_through") for mount in "ab")


def unleased_writes(mount):
    return counter(mount, "writes_through") + counter(mount, "writes_in_ranges")


def requests():
    counts = (status(mount)["requests"] for mount in "ab")
    return sum(n for each in counts for op, n in each.items() if op not in ("heartbeat", "hello"))


def counts():
    for what, file in (
        ("interleaved records", SharedFile("hard", 47008)),
        ("records of several ranks on each mount", SharedFile("ranks", 5000, "aabbab")),
        ("records in a region each", SharedFile("regions", 3000, region=10000)),
    ):
        file.write_until_cached()
        before = requests()
        file.write(100)
        check(requests() - before < 14, True, f"{what} are not committed one by one")
        file.close()
        check([counter(m, "dirty_bytes") for m in "ab"], [0, 0], "... but at the close")
        check(read(f"c/{file.name}") == file.model, True, "... and are stored")
    file = SharedFile("behind", 32 << 10)
    file.write_until_cached()
    file.write(((3 << 20) - counter("a", "dirty_bytes")) // file.record)
    stored = eventually(lambda: counter("a", "dirty_bytes") < 2 << 20)
    check(bool(stored), True, "half a batch is stored before a writer has to wait for it")
    file.close()
    check(read(f"c/{file.name}") == file.model, True, "... and the later records follow")
    file = SharedFile("watched", 5000)
    file.write_until_cached()
    time.sleep(QUIET_S)
    before, turns = unleased_writes("a"), 20
    for _ in range(turns):
        assert os.pread(file.fds[0], len(file.model), 0) == file.model
        file.write(1)
    unleased = unleased_writes("a") - before
    check(unleased >= turns, True, "a read on a writing mount does not bring back the exclusive lease")
    file.close()


def disturb(file):
    """One call that must see the cached records, or follow them."""
    mount = rng.choice(MOUNTS)
    path, size = f"{mount}/{file.name}", len(file.model)
    off = max(0, size - rng.randrange(1, 8 * file.record))
    data = rng.randbytes(rng.randrange(1, 2 * file.record))
    call = rng.choice(("stat", "fstat", "scandir", "seek", "read", "pread", "map", "overwrite",
                       "append", "truncate", "copy", "snapshot", "rename", "fsync"))
    print("#", call, "on", mount, off, len(data))
    fd = rng.choice(file.fds)
    if call == "stat":
        assert os.stat(path).st_size == size
    elif call == "fstat":
        assert os.lseek(fd, 0, os.SEEK_END) == size
    elif call == "scandir":
        assert [e.stat().st_size for e in os.scandir(mount) if e.name == file.name] == [size]
    elif call == "seek":
        assert os.lseek(fd, size - 1, os.SEEK_DATA) == size - 1
    elif call == "read":
        assert read(path) == file.model
    elif call == "pread":
        assert os.pread(fd, size, off) == file.model[off:]
    elif call == "map":
        with mmap.mmap(fd, 0, access=mmap.ACCESS_READ) as view:
            assert view[off:] == file.model[off:]
    elif call == "overwrite":
        os.pwrite(fd, data, off)
        file.note(off, data)
    elif call == "append":
        with open(path, "ab", buffering=0) as log:
            log.write(data)
        file.note(size, data)
    elif call == "truncate":
        os.ftruncate(fd, off)
        del file.model[off:]
    elif call == "copy":
        with open(f"{MOUNTS[file.fds.index(fd) % 2]}/copy", "wb") as copy:
            copied = os.copy_file_range(fd, copy.fileno(), size, 0)
        # The kernel ends the copy at the size that it has cached.
        assert copied and read("c/copy") == file.model[:copied]
    elif call == "snapshot":
        os.mkdir(f"{mount}/.snap/now")
        assert read(f"c/.snap/now/{file.name}") == file.model
        os.rmdir(f"{mount}/.snap/now")
    elif call == "rename":
        write(f"{mount}/{file.name}+", b"old")
        os.rename(path, f"{path}+")
        file.name += "+"
    else:
        os.fsync(fd)


def model(seed, rounds):
    rng.seed(seed)
    for number in range(int(rounds)):
        record = rng.choice((100, 4096, 47008, 200000))
        file = SharedFile(f"model{number}", record, rng.choice(("ab", "abab")))
        for _ in range(3):
            file.write_until_cached()
            disturb(file)
        file.close()
        assert all(read(f"{mount}/{file.name}") == file.model for mount in MOUNTS), number
        os.unlink(f"c/{file.name}")
    check([counter(m, "files_lost") for m in MOUNTS], [0] * 3, f"seed {seed}: all agree")


def failover():
    file = SharedFile("failover", 47008)
    file.write_until_cached()
    write("cached", b"")
    assert eventually(lambda: os.path.exists("restarted"))
    check(read("c/failover") == file.model, True, "a new leader recalls the cached records")
    file.write_until_cached()
    file.close()
    check(read("c/failover") == file.model, True, "... and grants range leases again")


def eviction(pid):
    file = SharedFile("eviction", 47008)
    file.write_until_cached()
    off = len(file.model) - 2 * file.record
    mine = bytes(file.model[off : off + file.record])
    resume = threading.Timer(120, os.kill, (int(pid), signal.SIGCONT))
    resume.start()
    os.kill(int(pid), signal.SIGSTOP)
    os.pwrite(file.fds[1], b"theirs", off)
    resume.cancel()
    os.kill(int(pid), signal.SIGCONT)
    check(error_of(os.fsync, file.fds[0]), "EIO", "an evicted mount reports its cached records")
    check(os.pread(file.fds[1], 6, off), b"theirs", "... overwrites nothing with them")
    assert eventually(lambda: glob.glob("cache-a/recovered/*/data"))
    (saved,) = glob.glob("cache-a/recovered/*/data")
    check(read(saved)[off:] == mine, True, "... and keeps them in the recovery directory")


status("a")  # starts the observer
{"counts": counts, "model": model, "failover": failover, "eviction": eviction}[sys.argv[1]](
    *sys.argv[2:]
)
observer.shutdown()
done()
