"""workload.py DIR SEED COUNT: makes COUNT random changes below DIR, except to hidden names."""

import errno
import os
import random
import shutil
import stat
import subprocess
import sys
from collections.abc import Callable
from pathlib import Path

SIZES = (0, 1, 100, 4095, 4096, 4097, 20_000, 150_000)
NAMES = (*"abcdefghijkl", "new\nline", "\udcff", "n" * 60)
# Randomly chosen names often conflict.
CONFLICTS = {errno.EEXIST, errno.EISDIR, errno.ENOTDIR, errno.ENOTEMPTY, errno.EINVAL}


class Tree:
    """The paths that exist now."""

    def __init__(self, root: Path) -> None:
        self.dirs = [root]
        self.files: list[Path] = []
        self.entries: list[Path] = []
        for directory in self.dirs:
            for entry in sorted(os.scandir(directory), key=lambda entry: entry.name):
                if entry.name.startswith("."):
                    continue
                self.entries.append(Path(entry.path))
                if entry.is_dir(follow_symlinks=False):
                    self.dirs.append(Path(entry.path))
                elif entry.is_file(follow_symlinks=False):
                    self.files.append(Path(entry.path))

    def name(self) -> Path:
        return random.choice(self.dirs) / random.choice(NAMES)

    def file_or_dir(self) -> Path:
        return random.choice(self.files + self.dirs)


def data() -> bytes:
    size = random.choice(SIZES)
    return random.choice((random.randbytes(size), b"x" * size, bytes(size)))


def offset() -> int:
    return random.randrange(random.choice((10, 5000, 200_000, 5 << 20)))


def create(tree: Tree) -> None:
    with tree.name().open("xb") as file:
        file.write(data())


def overwrite(tree: Tree) -> None:
    """Sometimes restores the times, so that only the contents tell of the change."""
    path = random.choice(tree.files)
    before = path.stat()
    with path.open("r+b") as file:
        file.seek(offset())
        file.write(data())
    if random.getrandbits(1):
        os.utime(path, ns=(before.st_atime_ns, before.st_mtime_ns))


def allocate(tree: Tree) -> None:
    mode = random.choice((["--punch-hole"], ["--zero-range"], ["--keep-size"], []))
    span = [f"-o{offset()}", f"-l{random.choice(SIZES) + 1}"]
    subprocess.run(["fallocate", *mode, *span, random.choice(tree.files)], check=True)


def copy_range(tree: Tree) -> None:
    with random.choice(tree.files).open("rb") as source, tree.name().open("xb") as target:
        os.copy_file_range(source.fileno(), target.fileno(), max(SIZES))


def remove(tree: Tree) -> None:
    path = random.choice(tree.entries)
    if path not in tree.dirs:
        path.unlink()
    elif sum(path in entry.parents for entry in tree.entries) < len(tree.entries) / 5:
        shutil.rmtree(path)


def swap(tree: Tree) -> None:
    """Exchanges two entries, or puts a directory below its own descendant."""
    first, second = sorted(random.choices(tree.entries, k=2))
    nested = first in second.parents
    if first == second or (nested and second not in tree.dirs):
        return
    spare = second.rename(tree.dirs[0] / ".spare")
    first.rename(spare / f"{random.getrandbits(32):x}" if nested else second)
    spare.rename(first)


def change_xattr(tree: Tree) -> None:
    path, name = tree.file_or_dir(), f"user.{random.randrange(3)}"
    if name in os.listxattr(path) and random.getrandbits(1):
        os.removexattr(path, name)
    else:
        os.setxattr(path, name, random.randbytes(random.choice((0, 10, 500))))


def change_acl(tree: Tree) -> None:
    path = tree.file_or_dir()
    changes = ["-b", f"-mu:{random.randrange(5)}:rw", f"-mg:{random.randrange(5)}:x"]
    if path in tree.dirs:
        changes.append("-md:u:7:rx")
    subprocess.run(["setfacl", random.choice(changes), path], check=True)


def make_special(tree: Tree) -> None:
    kind = random.choice((stat.S_IFIFO, stat.S_IFSOCK, stat.S_IFCHR))
    os.mknod(tree.name(), kind | 0o600, os.makedev(1, 3))


CHANGES: dict[Callable[[Tree], object], int] = {
    create: 6,
    overwrite: 5,
    allocate: 2,
    copy_range: 1,
    remove: 4,
    swap: 3,
    change_xattr: 3,
    change_acl: 1,
    make_special: 1,
    lambda t: t.name().mkdir(): 3,
    lambda t: t.name().symlink_to("t" * random.randint(1, 300)): 1,
    lambda t: os.link(random.choice(t.files), t.name()): 2,
    lambda t: random.choice(t.entries).rename(t.name()): 4,
    lambda t: os.truncate(random.choice(t.files), offset()): 2,
    lambda t: t.file_or_dir().chmod(random.getrandbits(12)): 1,
    lambda t: os.lchown(random.choice(t.entries), random.randrange(5), random.randrange(5)): 1,
    lambda t: os.utime(t.file_or_dir(), ns=(0, random.getrandbits(60))): 1,
}


def main() -> None:
    root, seed, count = sys.argv[1:]
    random.seed(int(seed))
    for change in random.choices(list(CHANGES), list(CHANGES.values()), k=int(count)):
        tree = Tree(Path(root))
        try:
            (change if tree.files else create)(tree)
        except OSError as error:
            if error.errno not in CONFLICTS:
                raise


if __name__ == "__main__":
    main()
