"""Empties the page cache. Workloads do that after their imports, which are not measured."""

import subprocess
from pathlib import Path


def drop_caches() -> None:
    subprocess.run(["sync", "--file-system", "."], check=True)
    Path("/proc/sys/vm/drop_caches").write_text("3")


if __name__ == "__main__":
    drop_caches()
