"""cto_single.py SEED FILES: one mount changes small files in every way, while others only read them.

The readers take the writer's lease at any point. With a single writer, no call may report a conflict.
"""
import ctypes
import mmap
import os
import random
import sys

from file_calls import libc_mmap
from passthrough import KIB, check, create, done, read, write

rng = random.Random(int(sys.argv[1]))
libc = ctypes.CDLL(None, use_errno=True)
BLOCK = 4 * KIB
ALLOCATE, PUNCH_HOLE, ZERO_RANGE = 0, 3, 16
STEPS = ("write", "write", "extend", "extend", "direct", "append", "store", "truncate", "truncate",
         "allocate", "punch", "zero", "copy", "fsync", "close", "remote", "remote", "remote")


class File:
    def __init__(self, name):
        self.name, self.model, self.fds = name, bytearray(), {}
        if rng.random() < 0.25:  # a backing file that was attached for reading
            self.put(0, rng.randbytes(9000))
            write(f"s/{name}", self.model)
            self.fd(os.O_RDONLY)
        else:
            self.fds[os.O_WRONLY] = create(f"a/{name}")

    def fd(self, flags=os.O_WRONLY):
        if flags not in self.fds:
            self.fds[flags] = os.open(f"a/{self.name}", flags)
        return self.fds[flags]

    def put(self, off, data):
        self.model.extend(bytes(max(0, off - len(self.model))))
        self.model[off:off + len(data)] = data

    def verify(self, mount):
        if read(f"{mount}/{self.name}") != self.model:
            raise ValueError(f"wrong content on {mount}")

    def fallocate(self, mode, off, data):
        if libc.fallocate(self.fd(), mode, ctypes.c_long(off), ctypes.c_long(len(data))):
            raise OSError(ctypes.get_errno(), "fallocate")

    def write(self, off, data):
        os.pwrite(self.fd(), data, off)
        self.put(off, data)

    def extend(self, _, data):
        self.write(len(self.model), data)

    def direct(self, off, data):
        aligned = mmap.mmap(-1, BLOCK)
        aligned.write(data[:BLOCK])
        os.pwrite(self.fd(os.O_WRONLY | os.O_DIRECT), aligned, off // BLOCK * BLOCK)
        self.put(off // BLOCK * BLOCK, aligned[:])

    def append(self, _, data):
        os.write(self.fd(os.O_WRONLY | os.O_APPEND), data)
        self.put(len(self.model), data)

    def store(self, off, data):
        if size := len(self.model):
            off %= size
            data = data[:size - off]
            view = libc_mmap(None, size, mmap.PROT_WRITE, mmap.MAP_SHARED, self.fd(os.O_RDWR), 0)
            ctypes.memmove(view + off, data, len(data))
            libc.munmap(ctypes.c_void_p(view), ctypes.c_size_t(size))
            self.put(off, data)

    def truncate(self, off, _):
        os.ftruncate(self.fd(), off)
        self.put(off, b"")
        del self.model[off:]

    def allocate(self, off, data):
        self.fallocate(ALLOCATE, off, data)
        self.put(off + len(data), b"")

    def punch(self, off, data):
        self.fallocate(PUNCH_HOLE, off, data)
        self.model[off:off + len(data)] = bytes(len(self.model[off:off + len(data)]))

    def zero(self, off, data):
        self.fallocate(ZERO_RANGE, off, data)
        self.put(off, bytes(len(data)))

    def copy(self, off, data):
        if n := os.copy_file_range(self.fd(os.O_RDONLY), self.fd(), len(data), 0, len(data) + off):
            self.put(len(data) + off, self.model[:n])

    def fsync(self, *_):
        os.fsync(self.fd())
        self.verify(rng.choice("abs"))

    def close(self, *_):
        os.close(os.dup(self.fd()))
        self.verify(rng.choice("abs"))

    def remote(self, *_):
        read(f"{rng.choice('bs')}/{self.name}")


def some_size():
    return rng.randrange(rng.choice((100, 5 * KIB, 10 * KIB, 20 * KIB, 200 * KIB)))


def failure(name):
    file, steps = File(name), []
    try:
        for _ in range(rng.randrange(3, 14)):
            step, off, data = rng.choice(STEPS), some_size(), rng.randbytes(some_size() + 1)
            steps.append(f"{step} {off} {len(data)}")
            getattr(file, step)(off, data)
        for fd in file.fds.values():
            os.close(fd)
        file.verify("s")
        file.verify("a")
    except (OSError, ValueError) as error:
        print(f"# {name}: {error} after {', '.join(steps)}")
        return True
    os.unlink(f"a/{name}")
    return False


check(sum(failure(f"single{i}") for i in range(int(sys.argv[2]))), 0,
      f"seed {sys.argv[1]}: a single writer loses nothing to readers")
done()
