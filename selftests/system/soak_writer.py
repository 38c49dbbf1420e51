# SPDX-License-Identifier: MIT
"""writer.py VOLUME OTHER SEED: changes a volume until SIGTERM, and checks it against a model.

OTHER is the same volume on a second mount. Any failed call or wrong byte ends the program. Each
round prints a line and ends with a snapshot; the last sums go to the file SEED.sums.
"""
import errno
import hashlib
import itertools
import os
import pathlib
import random
import signal
import sys
import threading
import time

FILES = 40
SNAPSHOTS = 3
ROUND_OPS = 60
PAUSE_S = 0.1
SIZES = [100, 5000, 70_000, 70_000, 1_500_000]
QUOTA_BYTES = 1 << 20  # of VOLUME/limited


def sums_of(files):
    return {name: hashlib.sha256(data).hexdigest() for name, data in files.items()}


def check_tree(directory, expected):
    found = sums_of({path.name: path.read_bytes() for path in directory.iterdir()})
    assert found == expected, f"{directory} differs: {found.items() ^ expected.items()}"


class Writer:
    def __init__(self, volumes, seed):
        self.volumes = volumes
        self.random = random.Random(seed)
        self.names = (f"f{n}" for n in itertools.count())
        self.files = {}
        self.snapshots = {}

    def volume(self):
        return self.random.choice(self.volumes)

    def path(self, name):
        return self.volume() / "files" / name

    def write(self, name):
        old = self.files.get(name, b"")
        data = self.random.randbytes(self.random.randint(1, self.random.choice(SIZES)))
        offset = self.random.randint(0, min(len(old) + 5000, max(SIZES))) if old else 0
        with self.path(name).open("r+b" if name in self.files else "xb") as file:
            file.seek(offset)
            file.write(data)
            file.flush()
            if self.random.getrandbits(1):
                os.fsync(file.fileno())
        self.files[name] = old[:offset].ljust(offset, b"\0") + data + old[offset + len(data):]

    def read(self, name):
        path = self.path(name)
        assert path.read_bytes() == self.files[name], f"{path} differs"

    def truncate(self, name):
        size = self.random.randint(0, len(self.files[name]))
        os.truncate(self.path(name), size)
        self.files[name] = self.files[name][:size]

    def rename(self, name):
        path, new = self.path(name), next(self.names)
        path.rename(path.with_name(new))
        self.files[new] = self.files.pop(name)

    def unlink(self, name):
        self.path(name).unlink()
        del self.files[name]

    def step(self):
        if len(self.files) < FILES:
            self.write(next(self.names))
        else:
            actions = [self.write, self.write, self.read, self.truncate, self.rename, self.unlink]
            self.random.choice(actions)(self.random.choice(list(self.files)))

    def rotate_snapshots(self, name):
        (self.volume() / ".snap" / name).mkdir()
        self.snapshots[name] = sums_of(self.files)
        if len(self.snapshots) > SNAPSHOTS:
            oldest = self.volume() / ".snap" / next(iter(self.snapshots))
            check_tree(oldest / "files", self.snapshots.pop(oldest.name))
            oldest.rmdir()

    def check_quota(self):
        path = self.volume() / "limited" / "file"
        path.write_bytes(bytes(QUOTA_BYTES // 2))
        try:
            path.write_bytes(bytes(2 * QUOTA_BYTES))
        except OSError as error:
            assert error.errno == errno.EDQUOT, error
        else:
            raise AssertionError(f"{path} exceeds its quota")
        path.unlink()

    def save_sums(self, path):
        trees = {f".snap/{name}": sums for name, sums in self.snapshots.items()}
        trees["."] = sums_of(self.files)
        path.write_text("".join(f"{digest}  {tree}/files/{name}\n"
                                for tree, sums in trees.items() for name, digest in sums.items()))


def main(volume, other, seed):
    stop = threading.Event()
    signal.signal(signal.SIGTERM, lambda *_: stop.set())
    writer = Writer([pathlib.Path(volume), pathlib.Path(other)], seed)
    for number in itertools.takewhile(lambda _: not stop.is_set(), itertools.count()):
        for _ in range(ROUND_OPS):
            writer.step()
            time.sleep(PAUSE_S)
        writer.check_quota()
        writer.rotate_snapshots(f"s{number}")
        print("round", number, flush=True)
    check_tree(writer.volume() / "files", sums_of(writer.files))
    writer.save_sums(pathlib.Path(f"{seed}.sums"))


if __name__ == "__main__":
    main(*sys.argv[1:])
