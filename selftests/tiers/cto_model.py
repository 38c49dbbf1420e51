"""cto_model.py SEED ROUNDS: the random sessions of cto_model.sh, checked against a byte array."""
import mmap
import os
import random
import sys

from passthrough import KIB, MIB, check, counter, done, read, released

rng = random.Random(int(sys.argv[1]))
MOUNTS, NAME = "abs", "model" + sys.argv[1]
model = bytearray()
readers = []  # descriptors that keep backing files attached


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


def verify(content, where):
    if content != model:
        at = next((i for i, (x, y) in enumerate(zip(content, model)) if x != y), None)
        sys.exit(f"{where}: {len(content)} bytes instead of {len(model)}, first difference at {at}")


def operate(fd, path):
    op = rng.choice(("write", "write", "extend", "append", "truncate", "store", "punch", "copy",
                     "fsync", "read", "stat"))
    off, data = some_size(), some_bytes()
    print(f"# {op} {off} {len(data)}", file=log)
    if op in ("write", "extend"):
        off = off if op == "write" else len(model)
        os.pwrite(fd, data, off)
        put(off, data)
    elif op == "append":
        with open(path, "ab", buffering=0) as f:
            f.write(data)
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
        os.system(f"fallocate -p -o {off} -l {len(data)} {path}")
        put(off, bytes(min(len(data), len(model) - off)))
    elif op == "copy" and len(model) > 1:
        n = rng.randrange(1, len(model))
        with open(path, "rb") as f:
            n = os.copy_file_range(f.fileno(), fd, n, 0, n + off)
        put(n + off if n else 0, bytes(model[:n]))
    elif op == "fsync":
        os.fsync(fd)
        other = rng.choice(MOUNTS)
        verify(read(f"{other}/{NAME}"), f"{other} after fsync of {path}")
    elif op == "read":
        verify(read(path), f"{path} while it is written")
    elif op == "stat" and os.fstat(fd).st_size != len(model):
        sys.exit(f"{path}: size {os.fstat(fd).st_size} instead of {len(model)}")


def session():
    path = f"{rng.choice(MOUNTS)}/{NAME}"
    flags = rng.choice((os.O_WRONLY | os.O_TRUNC, os.O_WRONLY, os.O_RDWR))
    print(f"# open {path} {flags:#o}", file=log)
    fd = os.open(path, flags | os.O_CREAT)
    if flags & os.O_TRUNC:
        resize(0)
    for _ in range(rng.randrange(8)):
        operate(fd, path)
    os.close(fd)
    for mount in rng.sample(MOUNTS, rng.randrange(3)):
        verify(read(f"{mount}/{NAME}"), f"{mount} after close of {path}")
    if rng.random() < 0.3:
        readers.append(os.open(f"{rng.choice(MOUNTS)}/{NAME}", os.O_RDONLY))
    if readers and rng.random() < 0.35:
        os.close(readers.pop(rng.randrange(len(readers))))


with open(f"{NAME}.log", "w", buffering=1) as log:
    for _ in range(int(sys.argv[2])):
        session()
for fd in readers:
    os.close(fd)
check([read(f"{m}/{NAME}") == model for m in MOUNTS], [True] * 3, f"seed {sys.argv[1]}: all agree")
check([counter(m, "data.backing_refreshes") > 0 for m in "ab"], [True] * 2, "... through refreshes")
check([released(m) for m in "ab"], [True] * 2, "no backing file is left")
done()
