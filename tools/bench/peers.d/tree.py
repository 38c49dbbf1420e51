"""tree.py FILES ARCHIVE: writes a reproducible tar archive that resembles a source tree."""

import io
import math
import random
import sys
import tarfile

FILES_PER_DIRECTORY = 30
MEDIAN_BYTES = 4096
MAX_BYTES = 1 << 20
SIGMA = 1.3  # of the log-normal size distribution
MTIME = 1_700_000_000


def write_archive(files: int, path: str) -> None:
    generator = random.Random(1)
    with tarfile.open(path, "w") as archive:
        for index in range(files):
            parent = f"dir{index // FILES_PER_DIRECTORY}"
            if index % FILES_PER_DIRECTORY == 0:
                directory = tarfile.TarInfo(parent)
                directory.type, directory.mode, directory.mtime = tarfile.DIRTYPE, 0o755, MTIME
                archive.addfile(directory)
            size = generator.lognormvariate(math.log(MEDIAN_BYTES), SIGMA)
            member = tarfile.TarInfo(f"{parent}/file{index}.c")
            member.size, member.mtime = min(int(size), MAX_BYTES), MTIME
            archive.addfile(member, io.BytesIO(generator.randbytes(member.size)))


if __name__ == "__main__":
    if len(sys.argv) != 3:
        sys.exit(__doc__)
    write_archive(int(sys.argv[1]), sys.argv[2])
