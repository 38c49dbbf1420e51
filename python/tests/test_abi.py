"""The ctypes declarations agree with claudefs.h."""

import ctypes
import re
import subprocess

from claudefs import _abi
from support import TOP


def test_structures_and_constants():
    facts = []
    for name, value in vars(_abi).items():
        if isinstance(value, int):
            facts.append(f"CLAUDEFS_{name} == {value}u")
        elif hasattr(value, "_fields_"):
            struct = "struct claudefs" + re.sub("([A-Z])", r"_\1", name).lower()
            facts.append(f"sizeof({struct}) == {ctypes.sizeof(value)}")
            facts += [f"offsetof({struct}, {field}) == {getattr(value, field).offset}" for field, _ in value._fields_]
    assert len(facts) > 50
    source = "#include <claudefs/claudefs.h>\n" + "".join(f'_Static_assert({fact}, "");\n' for fact in facts)
    subprocess.run(["gcc", "-fsyntax-only", "-I", TOP / "include", "-xc", "-"], input=source, text=True, check=True)
