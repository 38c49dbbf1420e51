"""quiet.py DIR SECONDS: prints the p99 of a direct 4 KiB read and of a create, in microseconds."""

import mmap
import os
import random
import sys
import time

BLOCK = 4096


def main(directory: str, seconds: float) -> None:
    data = os.open(f"{directory}/data", os.O_RDONLY | os.O_DIRECT)
    blocks = os.fstat(data).st_size // BLOCK
    buffer = mmap.mmap(-1, BLOCK)
    reads, creates = [], []
    end = time.monotonic() + seconds
    while (start := time.monotonic()) < end:
        os.preadv(data, [buffer], random.randrange(blocks) * BLOCK)
        read = time.monotonic()
        os.mknod(f"{directory}/file")
        reads.append(read - start)
        creates.append(time.monotonic() - read)
        os.unlink(f"{directory}/file")
        time.sleep(0.002)
    print(*(round(sorted(times)[len(times) * 99 // 100] * 1e6) for times in (reads, creates)))


main(sys.argv[1], float(sys.argv[2]))
