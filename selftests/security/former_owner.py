"""former_owner.py: the checks of former_owner.sh, in its directory. Prints TAP.

Root changes owners on the mount `a`, and users call the mount `b`. They make the bare system calls,
because the usual tools would call stat(2) first.
"""

import ctypes
import errno
import itertools
import json
import os
import signal
import struct
import subprocess
import sys
import time

ANN, BOB = 1001, 1002
ACL = "system.posix_acl_access"
NO_ID = 0xFFFFFFFF
CLONE_NEWUSER = 0x10000000
numbers = itertools.count(1)
names = (f"n{i}" for i in itertools.count())


def check(what, got, wanted):
    print("ok" if got == wanted else "not ok", next(numbers), "-", what)
    if got != wanted:
        print(f"# got {got}, wanted {wanted}")


def start(uid, call):
    """Forks a process of that user, whose exit status is the errno of the call."""
    sys.stdout.flush()
    pid = os.fork()
    if pid:
        return pid
    status = 255
    try:
        os.setgroups([ANN, BOB])
        os.setresgid(uid, uid, uid)
        os.setresuid(uid, uid, uid)
        call()
        status = 0
    except OSError as error:
        status = error.errno
    finally:
        os._exit(status)


def run(uid, call):
    status = os.waitstatus_to_exitcode(os.waitpid(start(uid, call), 0)[1])
    return errno.errorcode.get(status, status) if status else "done"


def acl_for(uid):
    entries = [(1, 7, NO_ID), (2, 7, uid), (4, 0, NO_ID), (0x10, 7, NO_ID), (0x20, 0, NO_ID)]
    return struct.pack("<I", 2) + b"".join(struct.pack("<HHI", *entry) for entry in entries)


CHANGES = {
    "chmod": lambda target: os.chmod(target, 0o777),
    "chgrp": lambda target: os.chown(target, -1, BOB),
    "chown": lambda target: os.chown(target, ANN, -1),
    "setfacl": lambda target: os.setxattr(target, ACL, acl_for(ANN)),
    "removal of the ACL": lambda target: os.removexattr(target, ACL),
    "utimes": lambda target: os.utime(target, (1, 1)),
}


def state(path):
    st = os.stat(path)
    return st.st_mode, st.st_uid, st.st_gid, st.st_mtime_ns, os.listxattr(path)


def hand_over(path, seen_as, uid=BOB):
    """The other mount learns that ann owns it, and is not told of the next owner."""
    os.chown(path, ANN, ANN)
    os.chmod(path, 0o700)
    os.stat(seen_as)
    os.chown(path, uid, -1)


def new_file():
    """In a directory of its own, because frequent recalls would stop the caching of a shared one."""
    path = next(names)
    os.mkdir(f"a/{path}")
    os.close(os.open(f"a/{path}/file", os.O_CREAT))
    return f"{path}/file"


def refuses_everything(way, path, seen_as):
    got = {}
    for name, change in CHANGES.items():
        hand_over(path, seen_as)
        before = state(path)
        got[name] = run(ANN, lambda change=change: change(seen_as)), state(path) == before
    check(f"{way}: the former owner changes nothing", got, dict.fromkeys(CHANGES, ("EPERM", True)))
    hand_over(path, seen_as)
    check(f"{way}: root does", run(0, lambda: os.chmod(seen_as, 0o750)), "done")
    check(f"{way}: and then the new owner", run(BOB, lambda: os.chmod(seen_as, 0o755)), "done")


def second_link():
    first, second = new_file(), os.path.dirname(new_file()) + "/link"
    os.link(f"a/{first}", f"a/{second}")
    os.chmod(os.path.dirname(f"a/{second}"), 0o1777)
    return f"a/{first}", f"b/{second}"


def test_links():
    path, link = second_link()
    hand_over(path, link)
    check("the new owner uses a second link at once", run(BOB, lambda: os.chmod(link, 0o600)), "done")
    path, link = second_link()
    hand_over(path, link)
    check("the former one cannot remove it from a sticky directory", run(ANN, lambda: os.unlink(link)), "EPERM")
    refuses_everything("second link", *second_link())


def test_sticky_volume():
    for name, call in (
        ("rename", lambda: os.rename("b/d/volume", "b/d/mine")),
        ("rmdir", lambda: os.rmdir("b/d/volume")),
    ):
        hand_over("a/d/volume", "b/d/volume")
        check(f"the former owner of a volume in a sticky directory cannot {name} it", run(ANN, call), "EPERM")


def chmod_as_namespace_root(fd):
    libc = ctypes.CDLL(None)
    libc.prctl(4, 1, 0, 0, 0)  # PR_SET_DUMPABLE, or root would own /proc/self
    if libc.unshare(CLONE_NEWUSER):
        raise OSError(errno.ENOSYS, "unshare")
    with open("/proc/self/uid_map", "w") as uid_map:
        uid_map.write(f"0 {ANN} 1")
    os.chmod(fd, 0o777)


def test_descriptor():
    path = new_file()
    fd = os.open(f"b/{path}", os.O_RDONLY)
    refuses_everything("descriptor", f"a/{path}", fd)
    hand_over(f"a/{path}", fd)
    check("nor does it set the times to now", run(ANN, lambda: os.utime(fd)), "ESTALE")
    check("... also when it tries again", run(ANN, lambda: os.utime(fd)), "EACCES")
    hand_over(f"a/{path}", fd)
    got = run(ANN, lambda: chmod_as_namespace_root(fd))
    check("a user namespace gives it no right", "EPERM" if got == "ENOSYS" else got, "EPERM")
    os.close(fd)


def test_unknown_caller(mount, shift):
    path = new_file()
    fd = os.open(f"{mount}/{path}", os.O_RDONLY)
    hand_over(f"a/{path}", fd)
    first = run(ANN + shift, lambda: os.chmod(fd, 0o777))
    check(f"{mount}: the former owner is refused", first in ("ESTALE", "EPERM"), True)
    check(f"{mount}: again", run(ANN + shift, lambda: os.chmod(fd, 0o777)), "EPERM")
    os.close(fd)
    check(f"{mount}: the new owner is not", run(BOB + shift, lambda: os.chmod(f"{mount}/{path}", 0o600)), "done")
    os.chown(f"a/{path}", ANN, -1)
    check(f"{mount}: nor the next", run(ANN + shift, lambda: os.chmod(f"{mount}/{path}", 0o640)), "done")


def test_id_mapped():
    command = [os.environ["T_PROGS"] + "/idmap", os.path.abspath("b"), os.path.abspath("shifted"), "100000", "65536"]
    if subprocess.run(command, stdout=subprocess.DEVNULL, check=False).returncode:
        print("ok", next(numbers), "- id-mapped mounts # SKIP this kernel has none for FUSE")
        return
    try:
        test_unknown_caller("shifted", 100000)
    finally:
        subprocess.run(["umount", "shifted"], check=True)


def chmod_until_refused(fd):
    for mode in itertools.cycle((0o4755, 0o4555)):
        os.chmod(fd, mode)


def test_race(rounds):
    """A chmod that waits behind the chown would make ann's program set-user-ID bob."""
    set_id = 0
    for _ in range(rounds):
        path = new_file()
        os.chown(f"a/{path}", ANN, ANN)
        fd = os.open(f"b/{path}", os.O_RDONLY)
        pid = start(ANN, lambda fd=fd: chmod_until_refused(fd))
        while not os.stat(f"a/{path}").st_mode & 0o4000:
            time.sleep(0.001)
        os.chown(f"a/{path}", BOB, -1)
        os.kill(pid, signal.SIGKILL)
        os.waitpid(pid, 0)
        os.close(fd)
        set_id += bool(os.stat(f"a/{path}").st_mode & 0o4000)
    check("a chmod that races with the chown is not applied after it", set_id, 0)


def owner_checks():
    status = subprocess.check_output(["claudefs", "status", "--json", "b"], text=True)
    return json.loads(status)["leases"].get("owner_checks")


def test_cost():
    path = new_file()
    os.chown(f"a/{path}", ANN, ANN)
    before = owner_checks()
    got = [run(ANN, lambda change=change: change(f"b/{path}")) for change in CHANGES.values()]
    check("an owner that has not changed", got, ["done"] * len(CHANGES))
    check("... is not examined", owner_checks(), before)


refuses_everything("root of a mount", "a/d/mounted", "mounted")
refuses_everything("bind mount", "a/d/bound", "bound")
refuses_everything("volume of another shard", "a/d/volume", "b/d/volume")
test_links()
test_descriptor()
test_unknown_caller("unobserved", 0)
test_id_mapped()
test_race(int(sys.argv[1]))
test_cost()
test_sticky_volume()
print(f"1..{next(numbers) - 1}")
