"""privs.py REFERENCE A B: modifies privileged files in every way, and prints TAP.

The mode and capabilities that mounts A and B show afterwards must equal those in the local
directory REFERENCE.
"""

import ctypes
import itertools
import os
import struct
import sys
from collections.abc import Callable

OWNER, OTHER, GROUP = 61002, 61001, 61003
CAPS = "security.capability"
NET_RAW = struct.pack("<5I", 0x02000001, 1 << 13, 0, 0, 0)
STATX_MODE, STX_MODE_OFFSET, CLONE_NEWUSER = 2, 28, 0x10000000
libc = ctypes.CDLL(None, use_errno=True)


def writable(name: str, flags: int = 0) -> int:
    return os.open(name, os.O_RDWR | flags)


def write_direct(name: str) -> None:
    space = ctypes.create_string_buffer(8192)
    start = -ctypes.addressof(space) % 4096
    os.write(writable(name, os.O_DIRECT), memoryview(space)[start:start + 4096])


# Each gets the name, and descriptors (plain, appending) from before the file became privileged.
Change = Callable[[str, list[int]], object]
CHANGES: dict[str, Change] = {
    "write": lambda name, _: os.write(writable(name), b"x"),
    "append": lambda name, _: os.write(writable(name, os.O_APPEND), b"x"),
    "direct write": lambda name, _: write_direct(name),
    "write to an older descriptor": lambda _, fds: os.write(fds[0], b"x"),
    "append to an older descriptor": lambda _, fds: os.write(fds[1], b"x"),
    "truncate": lambda name, _: os.truncate(name, 1),
    "ftruncate": lambda _, fds: os.ftruncate(fds[0], 100),
    "O_TRUNC": lambda name, _: writable(name, os.O_TRUNC),
    "fallocate": lambda _, fds: os.posix_fallocate(fds[0], 0, 8192),
    "copy_file_range": lambda _, fds: os.copy_file_range(fds[0], fds[0], 2, 0, 100),
    "chown": lambda name, _: os.chown(name, OWNER, -1),
    "chown(-1, -1)": lambda name, _: os.chown(name, -1, -1),
}
# user, mode, has capabilities
CASES = [
    ("other", 0o6777, False),
    ("other", 0o777, True),
    ("owner", 0o2666, False),
    ("member", 0o2666, False),
    ("namespace root", 0o4777, False),
    ("root", 0o6777, True),
]


def become(user: str) -> None:
    if user == "root":
        return
    os.setgroups([*range(60000, 60040), GROUP] if user == "member" else [])
    os.setgid(OTHER)
    os.setuid(OWNER if user == "owner" else OTHER)
    if user == "namespace root":
        libc.unshare(CLONE_NEWUSER)


def privileges(path: str) -> tuple[str, bool]:
    """Asks for the mode alone: a full stat would refresh the kernel's cache."""
    buf = ctypes.create_string_buffer(256)
    if libc.statx(-1, os.fsencode(path), 0, STATX_MODE, buf):
        raise OSError(ctypes.get_errno(), path)
    return oct(struct.unpack_from("H", buf, STX_MODE_OFFSET)[0]), CAPS in os.listxattr(path)


def outcome(dirs: list[str], name: str, change: Change, case: tuple[str, int, bool]) -> object:
    """Grants the privileges in the second directory, and modifies the file in the first."""
    user, mode, caps = case
    paths = [os.path.join(directory, name) for directory in dirs]
    fds = [writable(paths[0], os.O_CREAT), writable(paths[0], os.O_APPEND)]
    os.write(fds[0], b"data")
    os.chown(paths[1], OWNER, GROUP)
    os.chmod(paths[1], mode)
    if caps:
        os.setxattr(paths[1], CAPS, NET_RAW)
    for path in paths:
        os.stat(path)
    if not os.fork():
        os.chdir(dirs[0])
        become(user)
        try:
            change(name, fds)
        except OSError as error:
            os._exit(error.errno)
        os._exit(0)
    result = os.waitstatus_to_exitcode(os.wait()[1]), [privileges(path) for path in paths]
    for fd in fds:
        os.close(fd)
    return result


def main() -> None:
    reference, a, b = map(os.path.abspath, sys.argv[1:])
    names = map(str, itertools.count())
    print(f"1..{len(CHANGES)}")
    for number, (what, change) in enumerate(CHANGES.items(), 1):
        good = True
        for case, second in itertools.product(CASES, (a, b)):
            wanted = outcome([reference, reference], next(names), change, case)
            got = outcome([a, second], next(names), change, case)
            if got != wanted:
                print(f"# {case[0]}, mode {case[1]:o} set on {second}: {got}, not {wanted}")
                good = False
        print(f"{'' if good else 'not '}ok {number} - {what}")


main()
