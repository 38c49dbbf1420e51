#!/usr/bin/env python3
"""bundle.py ENV LIBRARIES LICENSES ELF...: makes the ELF files need nothing but glibc 2.34.

Copies the libraries that they need from ENV (env.sh) into the directory LIBRARIES, and their
licences into LICENSES. The copies get private sonames, so that a process can also load the host's
or another Python package's version of one. An ELF file that another one needs keeps its name.
"""

from __future__ import annotations

import json
import os
import re
import shutil
import subprocess
import sys
from pathlib import Path

GLIBC = (2, 34)


def output(*command: str | Path) -> str:
    return subprocess.check_output(command, text=True, env={**os.environ, "LC_ALL": "C"})


def needed(elf: Path) -> list[str]:
    return re.findall(r"\(NEEDED\).*\[(.*)\]", output("readelf", "-d", elf))


def private_name(soname: str) -> str:
    return soname.replace(".so", "-claudefs.so", 1)


def check_glibc(elf: Path) -> None:
    for version in re.findall(r"Name: GLIBC_(\S+)", output("readelf", "-VW", elf)):
        if not version[0].isdigit() or tuple(map(int, version.split("."))) > GLIBC:
            sys.exit(f"portable: {elf} needs GLIBC_{version}")


def copy_libraries(env: Path, files: list[Path], into: Path) -> dict[str, Path]:
    """Returns the copies by their original sonames."""
    present = {path.name for path in [*files, *env.glob("sysroot/lib64/*")]}
    copies: dict[str, Path] = {}
    queue = list(files)
    while queue:
        elf = queue.pop()
        for soname in set(needed(elf)) - present - set(copies):
            if not (env / "lib" / soname).exists():
                sys.exit(f"portable: {elf.name} needs {soname}, which scripts/portable/pins lacks")
            copies[soname] = into / private_name(soname)
            shutil.copyfile(env / "lib" / soname, copies[soname])
            queue.append(copies[soname])
    return copies


def copy_licenses(env: Path, sonames: set[str], into: Path) -> None:
    index = []
    for path in sorted(env.glob("conda-meta/*.json")):
        package = json.loads(path.read_text())
        if any(f"lib/{soname}" in package["files"] for soname in sonames):
            shutil.copytree(env / "licenses" / package["name"], into / package["name"], copy_function=shutil.copyfile)
            index.append("{name} {version} {build}: {license}\n".format(**package))
    with (into / "INDEX").open("a") as file:
        file.writelines(
            ["\nShared libraries, from these conda-forge packages, whose recipes name the sources:\n", *index]
        )


def relink(patchelf: Path, elf: Path, copies: dict[str, Path], files: list[Path]) -> None:
    directories = set()
    subprocess.run(["strip", "--strip-unneeded", elf], check=True)
    for soname in needed(elf):
        if soname in copies:
            subprocess.run([patchelf, "--replace-needed", soname, copies[soname].name, elf], check=True)
            directories.add(copies[soname].parent)
        directories.update(file.parent for file in files if file.name == soname)
    if elf not in files:
        subprocess.run([patchelf, "--set-soname", elf.name, elf], check=True)
    # Removing it first also erases the old path's text.
    subprocess.run([patchelf, "--remove-rpath", elf], check=True)
    if directories:
        paths = sorted(str(Path("$ORIGIN", os.path.relpath(path, elf.parent))) for path in directories)
        subprocess.run([patchelf, "--set-rpath", ":".join(paths), elf], check=True)
    elf.chmod(0o755)


def main(env: Path, libraries: Path, licenses: Path, *elves: Path) -> None:
    files = list(elves)
    libraries.mkdir(parents=True, exist_ok=True)
    copies = copy_libraries(env, files, libraries)
    copy_licenses(env, set(copies), licenses)
    for elf in [*files, *copies.values()]:
        check_glibc(elf)
        relink(env / "bin/patchelf", elf, copies, files)


if __name__ == "__main__":
    main(*map(Path, sys.argv[1:]))
