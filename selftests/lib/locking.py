"""What the lock tests share: the three kinds of lock, child processes and TAP output."""
import errno
import fcntl
import os
import struct
import time

KINDS = ("flock", "posix", "ofd")
SHARED, EXCLUSIVE, UNLOCK = fcntl.F_RDLCK, fcntl.F_WRLCK, fcntl.F_UNLCK
TIMEOUT_S = 60 * int(os.environ.get("T_SLOW", 1))
_FLOCK = struct.Struct("hhqqi4x")
_results = 0


def create(path, flags=0):
    return os.open(path, os.O_RDWR | os.O_CREAT | flags)


def lock(kind, fd, mode=EXCLUSIVE, start=0, length=0):
    """Blocks until the lock is granted, and returns fd."""
    if kind == "flock":
        fcntl.flock(fd, {SHARED: fcntl.LOCK_SH, EXCLUSIVE: fcntl.LOCK_EX, UNLOCK: fcntl.LOCK_UN}[mode])
    else:
        command = fcntl.F_SETLKW if kind == "posix" else fcntl.F_OFD_SETLKW
        fcntl.fcntl(fd, command, _FLOCK.pack(mode, os.SEEK_SET, start, length, 0))
    return fd


def is_locked(fd):
    probe = _FLOCK.pack(EXCLUSIVE, os.SEEK_SET, 0, 0, 0)
    return _FLOCK.unpack(fcntl.fcntl(fd, fcntl.F_OFD_GETLK, probe))[0] != UNLOCK


def error_of(function, *args):
    try:
        function(*args)
    except OSError as error:
        return error.errno
    return 0


def outcome(function, *args):
    return errno.errorcode.get(error_of(function, *args), "ok")


def spawn(function, *args):
    """Runs function in a child that exits with its errno."""
    pid = os.fork()
    if not pid:
        status = 255
        try:
            status = error_of(function, *args)
        finally:
            os._exit(status)
    return pid


def reap(pid):
    status = os.waitstatus_to_exitcode(os.waitpid(pid, 0)[1])
    return errno.errorcode.get(status, status or "ok")


def wait_for(condition):
    deadline = time.monotonic() + TIMEOUT_S
    while not condition():
        if time.monotonic() > deadline:
            raise TimeoutError(condition)
        time.sleep(0.01)


def state_of(tid):
    with open(f"/proc/{tid}/stat") as stat:
        return stat.read().rpartition(")")[2].split()[0]


def is_blocked_on(tid, fd):
    """True while the thread sleeps in a system call whose first argument is fd."""
    with open(f"/proc/{tid}/syscall") as call:
        return call.read().split()[1:2] == [hex(fd)]


def check(got, wanted, what):
    global _results
    _results += 1
    print(f"{'ok' if got == wanted else 'not ok'} {_results} - {what}", flush=True)
    if got != wanted:
        print(f"# got {got}, wanted {wanted}", flush=True)


def done():
    print(f"1..{_results}")
