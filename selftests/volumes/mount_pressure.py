"""Reads files that are closed while their read-ahead is under way, so that reclaim can pick them.

Usage: mount_pressure.py write|read DIR FILES
"""

import os
import sys
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

SIZE = 256 << 10
AHEAD = 32  # files


def content(number: int) -> bytes:
    return number.to_bytes(4, "little") * (SIZE // 4)


def read(top: Path, files: int, step: int) -> bool:
    fd = os.open(top / str((step + AHEAD) % files), os.O_RDONLY)
    os.posix_fadvise(fd, 0, SIZE, os.POSIX_FADV_WILLNEED)
    os.close(fd)
    for name in range(16):  # negative entries make the kernel shrink its dentry cache
        (top / f"absent-{step}-{name}").exists()
    return (top / str(step % files)).read_bytes() == content(step % files)


def main() -> None:
    top, files = Path(sys.argv[2]), int(sys.argv[3])
    if sys.argv[1] == "write":
        for number in range(files):
            (top / str(number)).write_bytes(content(number))
        return
    with ThreadPoolExecutor(4) as pool:
        assert all(pool.map(lambda step: read(top, files, step), range(2 * files)))


if __name__ == "__main__":
    main()
