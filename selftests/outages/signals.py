"""Signals processes whose calls wait for a stopped server. Usage: signals.py A B SERVER_PID.

Each call has a process and a directory of its own. The calls go through ctypes, because Python
would repeat them after EINTR.
"""
import ctypes
import errno
import fcntl
import os
import resource
import signal
import sys
import time
from pathlib import Path

a, b, server = Path(sys.argv[1]).absolute(), Path(sys.argv[2]).absolute(), int(sys.argv[3])
libc = ctypes.CDLL(None, use_errno=True)
buffer = ctypes.create_string_buffer(8192)
ZERO, PAGE = ctypes.c_long(0), ctypes.c_long(4096)
CALLS = {
    "lookup": lambda fd: libc.access(b"unknown/name", os.F_OK),
    "create": lambda fd: libc.open(b"new", os.O_CREAT | os.O_EXCL | os.O_WRONLY, 0o600),
    "open": lambda fd: libc.open(b"file", os.O_WRONLY | os.O_TRUNC),
    "mkdir": lambda fd: libc.mkdir(b"new", 0o700),
    "mknod": lambda fd: libc.mkfifo(b"new", 0o600),
    "rmdir": lambda fd: libc.rmdir(b"empty"),
    "unlink": lambda fd: libc.unlink(b"file"),
    "rename": lambda fd: libc.rename(b"file", b"new"),
    "link": lambda fd: libc.link(b"file", b"new"),
    "symlink": lambda fd: libc.symlink(b"file", b"new"),
    "readlink": lambda fd: libc.readlink(b"link", buffer, PAGE),
    "readdir": lambda fd: libc.getdents64(libc.open(b"unknown", os.O_RDONLY), buffer, PAGE),
    "chmod": lambda fd: libc.fchmod(fd, 0o600),
    "truncate": lambda fd: libc.ftruncate(fd, PAGE),
    "setxattr": lambda fd: libc.fsetxattr(fd, b"user.b", b"", ZERO, os.XATTR_CREATE),
    "getxattr": lambda fd: libc.fgetxattr(fd, b"user.a", buffer, PAGE),
    "listxattr": lambda fd: libc.flistxattr(fd, buffer, PAGE),
    "removexattr": lambda fd: libc.fremovexattr(fd, b"user.a"),
    "read": lambda fd: libc.read(fd, buffer, PAGE),
    "write": lambda fd: libc.write(fd, buffer, PAGE),
    "fsync": libc.fdatasync,
    "fallocate": lambda fd: libc.fallocate(fd, 0, ZERO, PAGE),
    "seek": lambda fd: libc.lseek(fd, ZERO, os.SEEK_HOLE),
    "copy": lambda fd: libc.copy_file_range(
        fd, None, fd, ctypes.byref(ctypes.c_long(8192)), PAGE, 0),
    "trylock": lambda fd: libc.lockf(fd, os.F_TLOCK, ZERO),
    "testlock": lambda fd: libc.lockf(fd, os.F_TEST, ZERO),
    "close": libc.close,
}
PREPARE = {
    "fsync": lambda fd: os.write(fd, b"dirty"),
    "close": lambda fd: fcntl.lockf(fd, fcntl.LOCK_SH),
}
go_read, go_write = os.pipe()
children, results = [], []


def check(ok, what):
    results.append(ok)
    print("ok" if ok else "not ok", len(results), "-", what, flush=True)


def eventually(condition):
    end = time.monotonic() + 30 * int(os.environ.get("T_SLOW", "1"))
    while not condition():
        if time.monotonic() > end:
            return False
        time.sleep(0.02)
    return True


class Caller:
    """A process that makes one call under a timer, reports its errno, and stays."""

    def __init__(self, call, prepare=None, other_lock=None, early=False):
        self.name = str(len(children))
        self.reports = b""
        self.other = self.populate(b / self.name)
        if other_lock:
            fcntl.lockf(self.other, other_lock)
        self.pipe, report = os.pipe()
        self.pid = os.fork()
        if not self.pid:
            try:
                self.run(call, prepare, early, report)
            finally:
                os._exit(1)
        children.append(self.pid)
        os.close(report)
        assert os.read(self.pipe, 1)
        os.set_blocking(self.pipe, False)

    @staticmethod
    def populate(top):
        (top / "unknown/name").mkdir(parents=True)
        (top / "empty").mkdir()
        (top / "link").symlink_to("file")
        (top / "file").write_bytes(bytes(20000))
        os.setxattr(top / "file", "user.a", b"1")
        return os.open(top / "file", os.O_RDWR)

    def run(self, call, prepare, early, report):
        os.closerange(go_write, report)
        os.chdir(a / self.name)
        fd = os.open("file", os.O_RDWR)
        for name in "new", "empty", "link", "unknown":
            os.path.lexists(name)
        if prepare:
            prepare(fd)
        signal.signal(signal.SIGALRM, lambda *_: None)
        signal.signal(signal.SIGQUIT, signal.SIG_DFL)
        signal.pthread_sigmask(signal.SIG_BLOCK, [signal.SIGUSR1])
        os.write(report, b".")
        if not early:
            os.read(go_read, 1)
            signal.setitimer(signal.ITIMER_REAL, 0.1, 0.1)
        os.write(report, bytes([ctypes.get_errno() if call(fd) < 0 else 0]))
        time.sleep(3600)

    def result(self):
        try:
            self.reports += os.read(self.pipe, 1)
        except BlockingIOError:
            pass
        return self.reports[0] if self.reports else None

    def gets(self, error):
        return eventually(lambda: self.result() is not None) and self.result() == error

    def has_alarm_pending(self):
        status = Path(f"/proc/{self.pid}/status").read_text()
        return int(status.split("ShdPnd:")[1].split()[0], 16) >> (signal.SIGALRM - 1) & 1

    def has_ended(self):
        return os.waitid(os.P_PID, self.pid, os.WEXITED | os.WNOHANG | os.WNOWAIT)


def wait_for_lock(fd):
    return libc.lockf(fd, os.F_LOCK, ZERO)


def start(name):
    return Caller(CALLS[name], PREPARE.get(name), fcntl.LOCK_SH if name == "close" else None)


def main():
    queued = Caller(wait_for_lock, other_lock=fcntl.LOCK_EX, early=True)
    upgrade = Caller(wait_for_lock, PREPARE["close"], fcntl.LOCK_SH, early=True)
    asking = Caller(wait_for_lock)
    survivors = {name: start(name) for name in CALLS}
    victims = {(name, fatal): start(name) for name in ("lookup", "mkdir", "write", "fsync", "close")
               for fatal in (signal.SIGKILL, signal.SIGQUIT, signal.SIGTERM)}
    holder = Caller(CALLS["mkdir"], PREPARE["close"], fcntl.LOCK_SH)
    victims["mkdir under a lock", signal.SIGQUIT] = holder
    os.kill(server, signal.SIGSTOP)
    assert eventually(lambda: ") T " in Path(f"/proc/{server}/stat").read_text())
    os.close(go_write)

    waiting = [*survivors.values(), *victims.values()]
    assert eventually(lambda: all(c.has_alarm_pending() or c.result() is not None for c in waiting))
    for caller in survivors.values():
        for harmless in signal.SIGUSR1, signal.SIGSTOP, signal.SIGCONT:
            os.kill(caller.pid, harmless)
    os.kill(queued.pid, signal.SIGALRM)
    victims["a lock upgrade", signal.SIGTERM] = upgrade
    for (_, fatal), caller in victims.items():
        os.kill(caller.pid, fatal)
    eventually(lambda: all(caller.has_ended() for caller in victims.values()))
    for (name, fatal), caller in victims.items():
        check(caller.has_ended(), f"{fatal.name} ends a process in {name}")
    check(queued.gets(errno.EINTR), "a signal ends a wait for a held lock")
    check(asking.gets(errno.EINTR), "a signal ends an unanswered request for a free lock")
    returned = [name for name, caller in survivors.items() if caller.result() is not None]
    check(not returned, f"the other calls still wait {returned}")

    os.kill(server, signal.SIGCONT)
    for name, caller in survivors.items():
        check(caller.gets(0), f"{name} succeeds")
    fcntl.lockf(queued.other, fcntl.LOCK_UN)
    check(eventually(lambda: not any(libc.lockf(c.other, os.F_TLOCK, ZERO)
                                     for c in (queued, asking, upgrade, holder))),
          "interrupted and killed processes hold no lock")


resource.setrlimit(resource.RLIMIT_CORE, (0, 0))
try:
    main()
    print(f"1..{len(results)}")
finally:
    os.kill(server, signal.SIGCONT)
    for pid in children:
        os.kill(pid, signal.SIGKILL)
        os.waitpid(pid, 0)
