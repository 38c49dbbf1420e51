"""quota_exact.py: the checks of quota_exact.sh, in its directory. Speaks TAP."""

import errno
import json
import mmap
import os
import random
import subprocess
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from passthrough import check, done

MOUNTS = "a", "n", "c"
BLOCK = 4096
MIB = 1 << 20
DATA = random.Random(1).randbytes(8 * MIB)


def claudefs(*arguments):
    return subprocess.run(["claudefs", *arguments], check=True, stdout=subprocess.PIPE).stdout


def limited(name, *limits):
    os.mkdir(f"a/{name}")
    claudefs("quota", "set", f"a/{name}", *limits)


def used(name):
    for mount in MOUNTS:
        claudefs("sync", mount)
    return json.loads(claudefs("du", "--json", f"a/{name}"))["usage"][0]["bytes"]


def error_of(call, *arguments):
    try:
        call(*arguments)
    except OSError as error:
        return error.errno
    return 0


def fill(prefix, piece, file_bytes):
    """Writes files until a write is refused. Returns what was accepted, by path."""
    accepted = {}
    while True:
        path = f"{prefix}.{len(accepted)}"
        accepted[path] = 0
        with open(path, "wb", buffering=0) as file:
            try:
                while accepted[path] < file_bytes:
                    accepted[path] += file.write(DATA[accepted[path] : accepted[path] + piece])
            except OSError as error:
                if error.errno != errno.EDQUOT:
                    raise
                return accepted


def wrong_files(accepted):
    return [path for path, size in accepted.items() if Path("r", path[2:]).read_bytes() != DATA[:size]]


def many_writers(name, during=lambda: None):
    limited(name, "--bytes", "24M")
    shapes = (BLOCK, 20 * BLOCK), (100_000, 3 * MIB)
    with ThreadPoolExecutor(6) as pool:
        jobs = [pool.submit(fill, f"{mount}/{name}/{mount}{piece}", piece, size) for mount in MOUNTS for piece, size in shapes]
        during()
    accepted = {path: size for job in jobs for path, size in job.result().items()}
    check(used(name), 24 * MIB, f"{name}: six writers on three mounts fill the quota to its last block")
    check(wrong_files(accepted), [], f"{name}: all that was accepted is stored")


def restart_server():
    Path("restart").write_text("now\n")
    Path("restarted").read_text()


def dirty_data_across_restart():
    limited("dirty", "--bytes", "4M")
    with open("a/dirty/first", "wb", buffering=0) as file:
        file.write(DATA[: 3 * MIB])
        restart_server()
        accepted = fill("n/dirty/second", BLOCK, 8 * MIB)
    check(sum(accepted.values()), MIB, "a new leader counts another mount's dirty data")
    check(wrong_files({"a/dirty/first": 3 * MIB, **accepted}), [], "and stores both")


def inodes():
    def create(mount):
        count = 0
        while not (error := error_of(os.mknod, f"{mount}/inodes/{mount}{count}")):
            count += 1
        return count if error == errno.EDQUOT else -1000

    limited("inodes", "--inodes", "300")
    with ThreadPoolExecutor(3) as pool:
        check(sum(pool.map(create, MOUNTS)), 300, "three mounts create exactly as many files as allowed")
    check(os.statvfs("n/inodes").f_files, 300, "statfs shows that limit")


def full():
    limited("vast", "--bytes", "100T")
    Path("a/vast/file").write_bytes(DATA[:MIB])
    used("vast")
    space = os.statvfs("c/vast")
    check([(space.f_blocks - space.f_bfree) * space.f_frsize, space.f_files - space.f_ffree], [MIB, 1],
          "statfs shows the usage under a quota that exceeds the cluster")
    limited("full", "--bytes", "1M")
    Path("a/full/file").write_bytes(DATA[:MIB])
    used("full")
    space = os.statvfs("c/full")
    check([space.f_blocks * space.f_frsize, space.f_bavail], [MIB, 0], "statfs shows a full quota")
    with open("n/full/file", "r+b", buffering=0) as file, open("n/full/other", "w+b", buffering=0) as other:
        check(error_of(os.pwrite, file.fileno(), DATA[:70000], 5), 0, "overwriting needs no space")
        check(error_of(os.posix_fallocate, other.fileno(), 0, 1), errno.EDQUOT, "fallocate is refused")
        check(error_of(os.copy_file_range, file.fileno(), other.fileno(), MIB), errno.EDQUOT, "so is a shared copy")
        other.truncate(MIB)
        with mmap.mmap(other.fileno(), MIB) as mapping:
            mapping[0] = 1
            check(error_of(mapping.flush), errno.EDQUOT, "msync reports a store into a hole")
        error_of(os.fsync, other.fileno())
        file.truncate(MIB - BLOCK)
        check(error_of(os.pwrite, other.fileno(), b"x", 0), 0, "a truncation makes space at once")
    Path("a/outside").write_bytes(DATA[:BLOCK])
    check(error_of(os.rename, "a/outside", "a/full/in"), errno.EXDEV, "a file cannot be moved in unchecked")
    os.unlink("a/full/file")
    check(error_of(Path("c/full/again").write_bytes, DATA[: MIB - BLOCK]), 0, "so does a deletion")


def shared_appends():
    def append(mount):
        count = 0
        with open(f"{mount}/log/file", "ab", buffering=0) as file:
            while not error_of(file.write, DATA[:1024]):
                count += 1
        return count

    limited("log", "--bytes", "512K")
    with ThreadPoolExecutor(3) as pool:
        count = sum(pool.map(append, MOUNTS))
    check([count, Path("r/log/file").read_bytes() == DATA[:1024] * 512], [512, True], "shared appends stop at the limit")


def set_under_writers():
    os.mkdir("a/late")
    files = [os.open(f"{mount}/late/{mount}", os.O_WRONLY | os.O_CREAT) for mount in MOUNTS]
    for fd in files:
        os.write(fd, DATA[: 2 * MIB])
    claudefs("quota", "set", "a/late", "--bytes", "1M")
    check([error_of(os.write, fd, DATA) for fd in files[:2]], [errno.EDQUOT] * 2, "a new limit stops open files")
    check([error_of(os.close, fd) for fd in files], [0] * 3, "they close without an error")
    check(wrong_files({f"a/late/{mount}": 2 * MIB for mount in MOUNTS}), [], "and keep what was accepted before")


def relaxed_for_excess():
    for limit in "8M", "none":
        os.mkdir(f"a/{limit}")
        fd = os.open(f"c/{limit}/file", os.O_WRONLY | os.O_CREAT)
        claudefs("quota", "set", f"a/{limit}", "--bytes", "64K")
        error_of(os.write, fd, DATA[:MIB])  # accepted if the file is passed through
        size = os.fstat(fd).st_size
        error_of(os.fsync, fd)
        claudefs("quota", "set", f"a/{limit}", "--bytes", limit)
        errors = [error_of(os.pwrite, fd, DATA[size : 2 * MIB], size), error_of(os.fsync, fd), error_of(os.close, fd)]
        check([errors, wrong_files({f"c/{limit}/file": 2 * MIB})], [[0] * 3, []], f"a limit raised to {limit} lets the excess be stored")


many_writers("calm")
many_writers("restarted", restart_server)
for part in dirty_data_across_restart, inodes, full, shared_appends, set_under_writers, relaxed_for_excess:
    part()
done()
