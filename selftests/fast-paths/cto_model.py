"""cto_model.py SEED ROUNDS: the random rounds of cto_model.sh, checked against a byte array.

A round is one open-write-close session, several mounts writing their own records at once, or
several mounts taking turns under locks. The file MODEL.log lists every step.
"""
import fcntl
import mmap
import os
import random
import struct
import subprocess
import sys
import termios
import threading

from file_calls import READERS, WRITERS
from passthrough import KIB, MIB, check, counter, done, read, released

rng = random.Random(int(sys.argv[1]))
MOUNTS, NAME = "abs", "model"
GATES = os.path.exists("/dev/claudefs_gate")
CREATE = os.O_WRONLY | os.O_TRUNC
model = bytearray(read(f"s/{NAME}") if os.path.exists(f"s/{NAME}") else b"")
readers = []  # descriptors that keep backing files attached


def note(*words):
    print(*words, file=log)


def some_size():
    return rng.randrange(rng.choice((100, 5 * KIB, 100 * KIB, 3 * MIB)))


def some_bytes():
    n = some_size() + 1
    return bytes(n) if rng.random() < 0.1 else rng.randbytes(n)


def resize(size):
    model[size:] = b""
    model.extend(bytes(size - len(model)))


def put(off, data):
    resize(max(len(model), off + len(data)))
    model[off:off + len(data)] = data


def verify(content, where, off=0, length=None):
    wanted = model[off:] if length is None else model[off:off + length]
    if content is not None and content != wanted:
        at = next((off + i for i, (x, y) in enumerate(zip(content, wanted)) if x != y), None)
        sys.exit(f"{where}: {len(content)} bytes instead of {len(wanted)}, first difference at {at}")


def open_on(mount, flags):
    note("open", mount, oct(flags))
    fd = os.open(f"{mount}/{NAME}", flags | (os.O_CREAT if flags else 0))
    if flags & os.O_TRUNC:
        resize(0)
    return fd


def write_somehow(fd, off, data):
    writer = rng.choice(WRITERS)
    note(writer.__name__, fd, off, len(data))
    writer(fd, off, data)
    put(off, data)


def read_somehow(fd, where):
    reader, off, length = rng.choice(READERS), rng.choice((0, some_size())), some_size() + 1
    note(reader.__name__, fd, off, length)
    verify(reader(fd, off, length), f"{where}: {reader.__name__}", off, length)


def verify_mounts(count, when):
    for mount in rng.sample(MOUNTS, count):
        verify(read(f"{mount}/{NAME}"), f"{mount} {when}")


def operate(fd, mount, second):
    """@second: another descriptor on the same mount, for reading; or None."""
    path = f"{mount}/{NAME}"
    op = rng.choice(("write", "write", "extend", "append", "setfl", "truncate", "store", "punch",
                     "copy", "fsync", "read", "read", "stat", "ioctl"))
    off, data = some_size(), some_bytes()
    note(op, off, len(data))
    if op in ("write", "extend"):
        write_somehow(fd, off if op == "write" else len(model), data)
    elif op == "append":
        with open(path, "ab", buffering=0) as f:
            f.write(data)
        put(len(model), data)
    elif op == "setfl":
        fcntl.fcntl(fd, fcntl.F_SETFL, os.O_APPEND)
        os.write(fd, data)
        fcntl.fcntl(fd, fcntl.F_SETFL, 0)
        put(len(model), data)
    elif op == "truncate":
        os.ftruncate(fd, off)
        resize(off)
    elif op == "store" and off < len(model):
        data = data[:len(model) - off]
        with open(path, "r+b") as f, mmap.mmap(f.fileno(), 0) as m:
            m[off:off + len(data)] = data
        put(off, data)
    elif op == "punch" and off < len(model):
        subprocess.check_call(["fallocate", "-p", "-o", str(off), "-l", str(len(data)), path])
        put(off, bytes(min(len(data), len(model) - off)))
    elif op == "copy" and len(model) > 1:
        n = rng.randrange(1, len(model))
        with open(path, "rb") as f:
            copied = os.copy_file_range(f.fileno(), fd, n, 0, n + off)
        put(n + off if copied else 0, bytes(model[:copied]))
    elif op == "fsync":
        os.fsync(fd)
        verify_mounts(1, f"after fsync of {path}")
    elif op == "read" and second is not None:
        read_somehow(second, f"{path} while it is written")
    elif op == "read":
        verify(read(path), f"{path} while it is written")
    elif op == "stat" and os.fstat(fd).st_size != len(model):
        sys.exit(f"{path}: size {os.fstat(fd).st_size} instead of {len(model)}")
    elif op == "ioctl":
        subprocess.check_call(["chattr", "+i", path])
        verify_mounts(1, f"after chattr +i {path}")
        subprocess.check_call(["chattr", "-i", path])
        with open(path, "rb") as f:
            os.fstat(f.fileno())
            left = struct.unpack("i", fcntl.ioctl(f, termios.FIONREAD, bytes(4)))[0]
        if left != len(model):
            sys.exit(f"{path}: FIONREAD gives {left} instead of {len(model)}")


def session():
    mount = rng.choice(MOUNTS)
    fd = open_on(mount, rng.choice((CREATE, os.O_WRONLY, os.O_RDWR)))
    flags = rng.choice((None, os.O_RDONLY, os.O_RDWR, os.O_RDWR | os.O_APPEND))
    second = None if flags is None else open_on(mount, flags)
    for _ in range(rng.randrange(8)):
        operate(fd, mount, second)
    if rng.random() < 0.3:  # the file stays open, but any close must publish its data
        os.close(os.dup(fd))
        verify_mounts(1, f"after the close of a duplicate on {mount}")
    os.close(fd)
    if second is not None:
        os.close(second)


def open_writers():
    """Descriptors on two or three mounts. The first one may truncate and then fill the file."""
    mounts = rng.sample(MOUNTS, rng.choice((2, 3)))
    fds = [open_on(mounts[0], rng.choice((CREATE, CREATE, os.O_RDWR)))]
    if rng.random() < 0.5:
        write_somehow(fds[0], 0, some_bytes())
        os.fsync(fds[0])
    return mounts, fds + [open_on(m, rng.choice((os.O_WRONLY, os.O_RDWR))) for m in mounts[1:]]


def own_records():
    """No locks: every record has one writer, and most blocks have several."""
    mounts, fds = open_writers()
    size, count = rng.choice((1, 3, 77, 200, 1500, 5000)), rng.choice((10, 100))
    for _ in range(rng.randrange(60)):
        record = rng.randrange(count)
        fd, off = fds[record % len(fds)], record * size
        data = bytearray(rng.randbytes(size))
        data[0] = (model[off] if off < len(model) else 0) % 255 + 1  # never a write of the same bytes
        write_somehow(fd, off, bytes(data))
        if rng.random() < 0.1:
            note("fsync", fd)
            os.fsync(fd)
        if rng.random() < 0.05:
            note("read on", mount := rng.choice(mounts))
            read(f"{mount}/{NAME}")
    for fd in rng.sample(fds, len(fds)):
        os.close(fd)


def turns_under_locks():
    """Whoever holds the lock sees all earlier turns through descriptors that stay open."""
    mounts, fds = open_writers()
    views = [open_on(mount, os.O_RDONLY) for mount in mounts]
    lock = rng.choice((fcntl.flock, fcntl.lockf))
    undo, holder = None, rng.randrange(len(fds))
    lock(fds[holder], fcntl.LOCK_EX)
    for _ in range(rng.randrange(12)):
        note(lock.__name__, "on", mounts[holder])
        if mounts[holder] == "s":  # there splice(2) ends at the size that the kernel has cached
            os.fstat(views[holder])
        read_somehow(views[holder], f"{mounts[holder]} under {lock.__name__}")
        if undo and undo[1] and rng.random() < 0.3:  # the bytes that this mount may still cache
            off, data = undo
        else:
            off, data = rng.choice((some_size(), len(model))), some_bytes()[:20 * KIB]
        undo = off, bytes(model[off:off + len(data)])
        write_somehow(fds[holder], off, data)
        following = rng.choice([i for i in range(len(fds)) if i != holder])
        waiter = threading.Thread(target=lock, args=(fds[following], fcntl.LOCK_EX))
        waiter.start()
        waiter.join(rng.choice((0, 0.02)))
        if not waiter.is_alive():
            sys.exit(f"{mounts[following]} has not waited for the lock of {mounts[holder]}")
        lock(fds[holder], fcntl.LOCK_UN)
        waiter.join()
        holder = following
    for fd in fds + views:
        os.close(fd)


with open(f"{NAME}{sys.argv[1]}.log", "w", buffering=1) as log:
    for _ in range(int(sys.argv[2])):
        kind = rng.choice((session, session, session, own_records, turns_under_locks))
        note("----", kind.__name__)
        kind()
        verify_mounts(rng.randrange(1, 4), f"after {kind.__name__}")
        if rng.random() < 0.2:
            readers.append(open_on(rng.choice(MOUNTS), os.O_RDONLY))
        if readers and rng.random() < 0.35:
            os.close(readers.pop(rng.randrange(len(readers))))
for fd in readers:
    os.close(fd)
check([read(f"{m}/{NAME}") == model for m in MOUNTS], [True] * 3, f"seed {sys.argv[1]}: all agree")
used = "passthrough_opens.gate" if GATES else "data.backing_refreshes"
check(sum(counter(m, used) for m in "ab") > 0, True, f"... with {used}")
check([counter(m, "data.files_lost") for m in MOUNTS], [0] * 3, "no loss was reported")
check([released(m) for m in "ab"], [True] * 2, "no backing file is left")
done()
