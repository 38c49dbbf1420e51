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


def test_root_needs_search_permission_on_its_ancestors(top, homes, issue):
    for name in "own", "other":
        (homes / name / "public").mkdir()
    output, _ = as_user(f"""
for name in "own", "other":
    attempt(claudefs.ClaudeFileSystem({SERVERS!r}, root=f"{top}/{{name}}/public", tls_dir={issue()!r}).ls, "/")
""")
    assert output == ["allowed", "PermissionError"]


@pytest.mark.parametrize("options", [[], ["--root-squash"]], ids=str)
def test_an_open_file_keeps_its_access_but_a_pickle_does_not(top, homes, issue, options):
    (homes / "own").chmod(0o777)
    output, _ = as_user(f"""
import pickle
fs = claudefs.ClaudeFileSystem({SERVERS!r}, root={top!r}, tls_dir={issue(*options)!r})
file = fs.open("own/new", "wb", 0)
fs.chmod("own/new", 0o444)
if not os.fork():
    file.write(b"child "), file.close(), os._exit(0)
os.wait(), fs.disconnect(), file.write(b"parent")
attempt(pickle.loads(pickle.dumps(file)).write, b"copy")
""")
    assert ((homes / "own/new").read_text(), output) == ("child parent", ["PermissionError"])


def access_of(path):
    return subprocess.check_output(["getfacl", "-np", path], text=True)


@pytest.mark.parametrize("acl", [["-m", "u:7:r,g::-"], ["-b"]], ids=str)
def test_transaction_keeps_owner_group_and_acl(fs, top, homes, acl):
    os.chown(path := homes / "own/f", USER, OTHER)
    subprocess.run(["setfacl", *acl, path], check=True)
    subprocess.run(["setfacl", "-dm", "u:8:rw", path.parent], check=True)
    before = access_of(path)
    with fs.transaction:
        fs.pipe(f"{top}/own/f", b"new")
    assert (path.read_text(), access_of(path)) == ("new", before)


@pytest.mark.parametrize(("uid", "gid", "mode"), [(OTHER, USER, 0o666), (USER, OTHER, 0o666), (USER, USER, 0o444)])
def test_transaction_refuses_beforehand(top, homes, issue, uid, gid, mode):
    os.chown(path := homes / "own/f", uid, gid)
    path.chmod(mode)
    output, _ = as_user(f"""
fs = claudefs.ClaudeFileSystem({SERVERS!r}, root={top!r}, tls_dir={issue()!r})
with fs.transaction:
    attempt(fs.open, "own/f", "wb")
""")
    assert (output, path.read_text(), os.listdir(path.parent)) == (["PermissionError"], "own", ["f"])
