"""The rows of the matrix: small versions of what applications do.

`patterns.py MOUNT COLUMN...` creates their files.
"""

import mmap
import os
import sys
from collections import namedtuple

KIB, MIB = 1 << 10, 1 << 20
USER_ID = 65534
PROGRAMS = (1, 8)
PAGE = bytes(range(256)) * 16
BLOCK = PAGE * 32
STREAM_BYTES, TABLE_BYTES = 2 * MIB, 8 * MIB
SCATTERED = [page * len(PAGE) for page in (1607, 139, 1063, 517, 1999, 761, 29, 1373)]
buffer = bytearray(len(BLOCK))


def read_whole(path, evict=False):
    fd = os.open(path, os.O_RDONLY)
    while os.readv(fd, [buffer]) == len(buffer):
        pass
    if evict:
        os.posix_fadvise(fd, 0, 0, os.POSIX_FADV_DONTNEED)
    os.close(fd)


def read_and_evict(path):
    """A data set that exceeds the memory loses its pages before the next epoch."""
    read_whole(path, evict=True)


def read_with_open(path):
    with open(path, "rb") as file:
        assert file.read() == PAGE


def sample_mapping(path):
    with open(path, "rb", 0) as file, mmap.mmap(file.fileno(), 0, prot=mmap.PROT_READ) as tokens:
        tokens.madvise(mmap.MADV_RANDOM)
        for offset in SCATTERED:
            assert tokens[offset + 7] == PAGE[7]


def read_records(path):
    with open(path, "rb", 0) as file:
        for offset in SCATTERED:
            assert os.pread(file.fileno(), len(PAGE), offset) == PAGE


def update_pages(path):
    with open(path, "r+b", 0) as file:
        for offset in SCATTERED:
            os.pwrite(file.fileno(), os.pread(file.fileno(), len(PAGE), offset), offset)
        os.fsync(file.fileno())


def write_stream(path, flags=os.O_CREAT | os.O_TRUNC, size=MIB):
    fd = os.open(path, os.O_WRONLY | flags, 0o644)
    for _ in range(size // len(BLOCK)):
        assert os.write(fd, BLOCK) == len(BLOCK)
    os.fsync(fd)
    os.close(fd)


def overwrite(path):
    write_stream(path, flags=0)


def write_small(path):
    with open(path, "wb", 0) as file:
        file.write(PAGE)


# `visit` is called for each file. A size of 0 means that it creates the file.
Pattern = namedtuple("Pattern", "name visit files size writes")
PATTERNS = (
    Pattern("4 KiB files", read_whole, 64, 4 * KIB, False),
    Pattern("4 KiB files by open()", read_with_open, 64, 4 * KIB, False),
    Pattern("110 KiB files", read_whole, 32, 110 * KIB, False),
    Pattern("stream", read_whole, 8, STREAM_BYTES, False),
    Pattern("stream beyond memory", read_and_evict, 8, MIB, False),
    Pattern("mapped samples", sample_mapping, 8, TABLE_BYTES, False),
    Pattern("random records", read_records, 8, TABLE_BYTES, False),
    Pattern("page updates", update_pages, 8, TABLE_BYTES, True),
    Pattern("overwrite", overwrite, 8, MIB, True),
    Pattern("checkpoint", write_stream, 8, 0, True),
    Pattern("new 4 KiB files", write_small, 64, 0, True),
)


def paths_of(pattern, mount, column, programs):
    """The columns share the files that nobody changes."""
    owner = column if pattern.writes else "shared"
    directory = f"{mount}/{owner}-{PATTERNS.index(pattern)}-{programs}"
    return [f"{directory}/{number}" for number in range(pattern.files)]


def become_user():
    os.setgroups([])
    os.setgid(USER_ID)
    os.setuid(USER_ID)


def create_file(path, size, template):
    """Large files share the template's objects, which saves writing them."""
    with open(path, "wb", 0) as file:
        done = file.write(BLOCK[:size]) if size < MIB else 0
        while done < size:
            done += os.copy_file_range(template, file.fileno(), size - done, done, done)


def create_all(mount, columns):
    os.chown(mount, USER_ID, USER_ID)
    become_user()
    write_stream(f"{mount}/template", size=TABLE_BYTES)
    template = os.open(f"{mount}/template", os.O_RDONLY)
    sizes = {
        path: pattern.size
        for pattern in PATTERNS
        for column in columns
        for programs in PROGRAMS
        for path in paths_of(pattern, mount, column, programs)
    }
    for directory in sorted({os.path.dirname(path) for path in sizes}):
        os.mkdir(directory)
    for path, size in sizes.items():
        if size:
            create_file(path, size, template)


if __name__ == "__main__":
    create_all(sys.argv[1], sys.argv[2:])
