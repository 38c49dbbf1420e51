"""Puts libclaudefs into the wheel.

`make wheel` names a directory with the library, its dependencies and their licences in
CLAUDEFS_BUNDLE, which makes a manylinux wheel. Otherwise the wheel is for this machine, and has the
library that CLAUDEFS_LIBRARY names, or one built from the checkout.
"""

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
BUNDLE = os.environ.get("CLAUDEFS_BUNDLE")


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
        into = Path(self.build_lib, "claudefs", "lib")
        shutil.rmtree(into, ignore_errors=True)
        if BUNDLE:
            shutil.copytree(BUNDLE, into)
        else:
            into.mkdir(parents=True)
            subprocess.run(["strip", "--strip-debug", "-o", into / SONAME, build_library()], check=True)
        shutil.copy(TOP / "LICENSE", into)


header = TOP / "user/base/version.h"
if not header.exists():
    raise SystemExit("claudefs builds only inside a checkout of ClaudeFS: run `make wheel` there")
platform = sysconfig.get_platform()
setup(
    version=re.findall(r'define CFS_VERSION "(.*)"', header.read_text())[0],
    cmdclass={"build_py": BuildWithLibrary},
    options={"bdist_wheel": {"plat_name": platform.replace("linux-", "manylinux_2_34_") if BUNDLE else platform}},
)
