"""Puts libclaudefs into the wheel. It is built from the checkout, unless CLAUDEFS_LIBRARY names it."""

import os
import re
import shutil
import subprocess
import sysconfig
from pathlib import Path

from setuptools import setup
from setuptools.command.build_py import build_py

TOP = Path(__file__).resolve().parent.parent
SONAME = "libclaudefs.so.1"
# With their Debian packages. GnuTLS stays the system's, which gets security updates.
BUNDLED = {"libisal.so.2": "libisal2", "libjansson.so.4": "libjansson4"}


def build_library() -> Path:
    if given := os.environ.get("CLAUDEFS_LIBRARY"):
        return Path(given)
    target = f"build/release/lib/{SONAME}"
    # The compilers, flags and modules of a Python environment are not for this build.
    foreign = {"CC", "CFLAGS", "CPPFLAGS", "LDFLAGS", "PYTHONPATH", "B", "VARIANT"}
    environment = {name: value for name, value in os.environ.items() if name not in foreign}
    subprocess.run(["make", "-C", TOP, target], env=environment, check=True)
    return TOP / target


class BuildWithLibrary(build_py):
    def run(self) -> None:
        super().run()
        library, into = build_library(), Path(self.build_lib, "claudefs", "lib")
        into.mkdir(parents=True, exist_ok=True)
        subprocess.run(["strip", "--strip-debug", "-o", into / SONAME, library], check=True)
        shutil.copy(TOP / "LICENSE", into)
        needed = dict(re.findall(r"(\S+) => (/.*) \(", subprocess.check_output(["ldd", library], text=True)))
        for soname, package in BUNDLED.items():
            shutil.copy(needed[soname], into / soname)
            shutil.copy(f"/usr/share/doc/{package}/copyright", into / f"LICENSE.{package}")


header = TOP / "user/base/version.h"
if not header.exists():
    raise SystemExit("claudefs builds only inside a checkout of ClaudeFS: run `make wheel` there")
setup(
    version=re.findall(r'define CFS_VERSION "(.*)"', header.read_text())[0],
    cmdclass={"build_py": BuildWithLibrary},
    options={"bdist_wheel": {"plat_name": sysconfig.get_platform()}},
)
