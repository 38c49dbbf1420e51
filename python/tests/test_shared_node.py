"""User namespaces, readable keys, and the guide's two safe set-ups, as a user other than root."""

import os
import shutil
import subprocess
import sys
import tempfile
from pathlib import Path

import pytest

from support import HANG_S, SERVERS

USER, OTHER = 2002, 2001
T_DIR = Path(os.environ["T_DIR"])
PRELUDE = f"""
import claudefs, ctypes, encodings.ascii, os, pathlib
os.environ.pop("TMPDIR")
os.setgroups([]), os.setgid({USER}), os.setuid({USER})
ctypes.CDLL(None).prctl(4, 1)  # PR_SET_DUMPABLE, which gives /proc/self back
def enter_namespace(inside):
    maps = dict(setgroups="deny", uid_map=f"{{inside}} {{os.geteuid()}} 1", gid_map=f"{{inside}} {{os.getegid()}} 1")
    os.unshare(os.CLONE_NEWUSER)
    for name, text in maps.items():
        pathlib.Path("/proc/self", name).write_text(text)
def attempt(call, *args):
    try:
        call(*args)
        print("allowed")
    except OSError as error:
        print(type(error).__name__)
"""


def as_user(code, cwd=None):
    command = [sys.executable, "-c", PRELUDE + code]
    done = subprocess.run(command, capture_output=True, text=True, timeout=HANG_S, cwd=cwd, check=False)
    assert done.returncode == 0, done.stderr
    return done.stdout.split(), done.stderr


@pytest.fixture
def homes(top):
    """Two private directories, as the mount shows them."""
    mounted = T_DIR / "m" / top[1:]
    for name, owner in ("own", USER), ("other", OTHER):
        (mounted / name).mkdir(0o700)
        (mounted / name / "f").write_text(name)
        os.chown(mounted / name, owner, owner)
    return mounted


@pytest.fixture
def issue():
    """Issues a certificate that USER can read."""
    with tempfile.TemporaryDirectory(dir="/tmp") as parent:
        shutil.chown(parent, USER)

        def issue_certificate(*options, key_mode=0o600):
            keys = Path(parent, "keys")
            command = ["claudefs", "cert", "issue", *options, T_DIR / "tls", "client", Path(parent).name, keys]
            subprocess.run(command, check=True, capture_output=True)
            for path in keys, *keys.iterdir():
                shutil.chown(path, USER)
            (keys / "tls.key").chmod(key_mode)
            return str(keys)

        yield issue_certificate


@pytest.mark.parametrize("namespaces", [[], [0], [OTHER], [0, 0], [OTHER, 0]], ids=str)
def test_identity_is_the_hosts(fs, top, homes, issue, namespaces):
    output, _ = as_user(f"""
[enter_namespace(inside) for inside in {namespaces}]
fs = claudefs.ClaudeFileSystem({SERVERS!r}, root={top!r}, tls_dir={issue()!r})
attempt(fs.cat_file, "other/f"), attempt(fs.rm_file, "other/f"), attempt(fs.touch, "own/new")
""")
    assert output == ["PermissionError", "PermissionError", "allowed"]
    info = fs.info(f"{top}/own/new")
    assert (info["uid"], info["gid"]) == (USER, USER)


def test_unknown_identity_is_refused(top, issue):
    output, _ = as_user(f"""
enter_namespace(0)
pathlib.Path("/proc/sys/user/max_user_namespaces").write_text("0")  # of this namespace only
attempt(claudefs.ClaudeFileSystem({SERVERS!r}, tls_dir={issue()!r}).ls, {top!r})
""")
    assert output == ["PermissionError"]


def test_a_mount_needs_no_key(homes):
    output, _ = as_user(
        f"""
enter_namespace(0)
attempt(open, "other/f"), attempt(open, "own/new", "w")
attempt(claudefs.ClaudeFileSystem({SERVERS!r}, tls_dir={str(T_DIR / "tls/client")!r}).ls, "/")
""",
        cwd=homes,
    )
    assert output == ["PermissionError", "allowed", "PermissionError"]


def test_a_confined_certificate_hides_even_public_files(top, homes, issue):
    (homes / "other").chmod(0o755)
    keys = issue("--confine", f"{top}/own", "--root-squash", key_mode=0o640)
    output, warnings = as_user(f"""
fs = claudefs.ClaudeFileSystem({SERVERS!r}, tls_dir={keys!r})
attempt(fs.pipe, "{top}/own/new", b"x"), attempt(fs.cat_file, "{top}/other/f")
""")
    assert (output[0], warnings) == ("allowed", "")
    assert output[1] in ("FileNotFoundError", "PermissionError")


@pytest.mark.parametrize(("key_mode", "count"), [(0o600, 0), (0o640, 1)])
def test_a_shared_unconfined_key_gives_one_warning(issue, key_mode, count):
    keys = issue(key_mode=key_mode)
    _, warnings = as_user(
        f"[claudefs.ClaudeFileSystem({SERVERS!r}, tls_dir={keys!r}, timeout=t).ls('/') for t in (60, 61)]"
    )
    assert warnings.count("other users can read") == count
