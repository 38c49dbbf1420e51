"""lock_lost.py MOUNT OTHER_MOUNT DAEMON_PID: see lock_lost.sh."""
import mmap
import os
import signal
import subprocess
import sys
import threading

from locking import (EXCLUSIVE, KINDS, SHARED, UNLOCK, check, create, done, is_blocked_on, lock,
                     outcome, reap, spawn, state_of, wait_for)

HERE, THERE, PID = sys.argv[1], sys.argv[2], int(sys.argv[3])
TAKEOVER = HERE == "inherited"
NEW = b"the new holder's data"
WRITES = {
    "write": lambda fd: os.pwrite(fd, b"stale", 0),
    "shrink": lambda fd: os.ftruncate(fd, 1),
    "extend": lambda fd: os.ftruncate(fd, 9999),
    "fallocate": lambda fd: os.posix_fallocate(fd, 0, 9999),
}
OPERATIONS = WRITES | {
    "read": lambda fd: os.pread(fd, 1, 0),
    "fsync": os.fsync,
    "copy into": lambda fd: os.copy_file_range(files["never locked"], fd, 3, 0, 0),
    "copy from": lambda fd: os.copy_file_range(fd, files["never locked"], 3, 0, 0),
}
write = WRITES["write"]
files = {}


def path(name, mount=HERE):
    if name in ("posix", "ofd", "journal", "neighbour") or name.startswith("tables/"):
        return f"{mount}/{HERE}/fcntl/{name}"
    if name in ("flock", "waited", "count", "out/a/part", *WRITES):
        return f"{mount}/{HERE}/flock/{name}"
    return f"{mount}/{HERE}/{name}"


def in_other_job(function, *args):
    return reap(spawn(lambda: (os.setsid(), function(*args))))


def rewrite(name):
    write(create(path(name)))


def store_mapped(name):
    mapping = mmap.mmap(create(path(name)), 0)
    mapping[0] = 1
    mapping.flush()


def prepare(name):
    files[name] = fd = create(path(name))
    os.write(fd, b"old")
    os.fsync(fd)
    return fd


def start(function, fd):
    """Starts function(fd) in a thread, which blocks. The returned function gives its outcome."""
    result = []
    thread = threading.Thread(target=lambda: result.append(outcome(function, fd)))
    thread.start()
    wait_for(lambda: result or is_blocked_on(thread.native_id, fd))
    return lambda: thread.join() or result[0]


def upgrade():
    subprocess.run(["claudefs", "upgrade", HERE], check=True, stdout=subprocess.DEVNULL)


def daemon():
    if not TAKEOVER:
        return PID
    for pid in filter(str.isdigit, os.listdir("/proc")):
        try:
            with open(f"/proc/{pid}/status") as status:
                if f"PPid:\t{PID}\n" in status.read() and state_of(pid) != "Z":
                    return int(pid)
        except (FileNotFoundError, ProcessLookupError):
            pass
    raise ProcessLookupError("the holder has no daemon")


for directory in "fcntl/tables", "flock/out/a":
    os.makedirs(f"{HERE}/{HERE}/{directory}")
prepare("never locked")
prepare("neighbour")
prepare("tables/open")
os.close(prepare("out/a/part"))
os.close(prepare("tables/mapped"))
prepare("tables/linked")
os.link(path("tables/linked"), path("second link"))
os.close(prepare("count"))
for kind in KINDS:
    lock(kind, prepare(kind))
    lock(kind, lock(kind, prepare(f"released {kind}"), EXCLUSIVE, 5, 5), UNLOCK, 5, 5)
for name in WRITES:
    lock("flock", prepare(name))
lock("posix", lock("posix", prepare("partly released"), SHARED, 0, 9), UNLOCK, 0, 5)
prepare("waited")
blocker = lock("flock", create(path("waited")))
granted = start(lambda fd: lock("flock", fd), files["waited"])
os.close(blocker)
granted()
if TAKEOVER:
    upgrade()
    check([outcome(write, files[kind]) for kind in KINDS], ["ok"] * 3, "locks outlive a takeover")

stopped = daemon()
os.kill(stopped, signal.SIGSTOP)
try:
    wait_for(lambda: all(state_of(tid) == "T" for tid in os.listdir(f"/proc/{stopped}/task")))
    pending = {name: start(function, files[name]) for name, function in WRITES.items()}
    for name in (*KINDS, *WRITES):
        fd = lock(name if name in KINDS else "flock", create(path(name, THERE)))
        os.write(fd, NEW)
        os.fsync(fd)
        os.close(fd)
    os.close(lock("flock", create(path("waited", THERE))))
    os.close(lock("posix", create(path("partly released", THERE))))
finally:
    os.kill(stopped, signal.SIGCONT)
for name, result in pending.items():
    check(result(), "EIO", f"{HERE}: a pending {name} fails")
os.mkdir(path("resumed"))
if TAKEOVER:
    upgrade()

for kind in KINDS:
    check({name: outcome(function, files[kind]) for name, function in OPERATIONS.items()},
          dict.fromkeys(OPERATIONS, "EIO"), f"{HERE}: I/O under a revoked {kind} lock fails")
check([outcome(write, create(path("posix"))), outcome(os.truncate, path("posix"), 0),
       outcome(create, path("posix"), os.O_TRUNC)], ["EIO"] * 3,
      f"{HERE}: a POSIX lock fences the whole process")
check(outcome(create, path("journal")), "EIO", f"{HERE}: it creates no file beside the locked one")
check(outcome(write, files["neighbour"]), "EIO", f"{HERE}: nor does it write an open one there")
check([reap(spawn(rewrite, "count")), reap(spawn(rewrite, "flock")), reap(spawn(os.unlink, path("count")))],
      ["EIO"] * 3, f"{HERE}: an exclusive flock fences its directory for the holder's children")
check([outcome(write, files["tables/open"]), outcome(os.mkdir, path("tables/new")),
       reap(spawn(rewrite, "out/a/part")), reap(spawn(os.unlink, path("out/a/part")))],
      ["EIO"] * 4, f"{HERE}: the fences include subdirectories")
check([outcome(store_mapped, "tables/mapped"), outcome(write, files["tables/linked"])], ["EIO"] * 2,
      f"{HERE}: and mappings, and files that also have a name elsewhere")
TOP = f"{HERE}/{HERE}"
check([outcome(os.rename, f"{TOP}/flock", f"{TOP}/moved"), outcome(os.rename, TOP, f"{TOP}.moved"),
       outcome(os.chmod, f"{TOP}/flock", 0o700), outcome(os.rename, path("resumed"), path("renamed"))],
      ["EIO", "EIO", "EIO", "ok"], f"{HERE}: and the lock's directory, but not its neighbours")
check([in_other_job(rewrite, "count"), in_other_job(rewrite, "out/a/part")], ["ok"] * 2,
      f"{HERE}: but not for the user's other jobs")
for kind in KINDS:
    check([outcome(lock, kind, files[kind], SHARED), outcome(OPERATIONS["read"], files[kind]),
           outcome(lock, kind, files[kind])], ["ok", "EIO", "EIO"],
          f"{HERE}: {kind}: a downgrade succeeds, as after SQLite's commit, and the fence stays")
check({os.pread(create(path(name, THERE)), 9999, 0) for name in (*KINDS, *WRITES)}, {NEW},
      f"{HERE}: the new holder's data is intact")
for name in ("waited", "partly released"):
    check(outcome(write, files[name]), "EIO", f"{HERE}: {name}: the write fails")
check([outcome(lock, "posix", files["partly released"]), outcome(write, files["partly released"])],
      ["EIO"] * 2, f"{HERE}: a revoked lock cannot be upgraded")
for name in ("never locked", *(f"released {kind}" for kind in KINDS)):
    check(outcome(write, files[name]), "ok", f"{HERE}: {name}: the write succeeds")
for kind in KINDS:
    check(in_other_job(rewrite, kind), "ok", f"{HERE}: {kind}: other jobs write")
    lock(kind, files[kind], UNLOCK)
for name in "waited", *WRITES:
    os.close(files[name])
check(outcome(rewrite, "count"), "ok", f"{HERE}: the fence ends with the last close")
for kind in KINDS:
    check(outcome(write, lock(kind, files[kind])), "ok",
          f"{HERE}: {kind}: unlocking and locking again recovers")
done()
