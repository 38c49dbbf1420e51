"""Signals during a library call. Every call runs in its caller's thread.

Python runs signal handlers in the main thread, and only between calls. While that thread is in the
library, the interpreter's wakeup descriptor therefore leads to a thread that cancels the call. The
main thread never waits for that one. Ctrl-C cancels any call. Another signal cancels only a call
that stalls and can be repeated, and it is repeated unless the handler raises an exception.
"""

import _thread
import contextlib
import errno
import fcntl
import os
import select
import signal
import sys
import threading
import time
from collections.abc import Callable, Iterator
from ctypes import c_void_p
from dataclasses import dataclass
from typing import TypeVar

from ._abi import check, lib, os_error

T = TypeVar("T")
NO_TOKEN = 0
_PIPE_BYTES = 65536
_FIRST_GRACE_S = 1.0  # it doubles, so that a long call ends although signals keep coming
_START_CLOCK = b"\0"  # in the pipe, as if it were a signal
_STOP = b"\xff"  # likewise
_STOP_WAIT_S = 1.0
_FIRST_FREE_FD = 3
_limit_s: list[float | None] = [None]  # see limited()


def _new_token() -> int:
    """Tokens are not freed, because idle queues refer to them. Each cancellation uses one up."""
    token = c_void_p()
    check(lib.claudefs_cancel_create(token), None)
    return token.value or NO_TOKEN


def _new_pipe() -> list[int]:
    """A program that has closed its standard descriptors may reopen them with dup2()."""
    ends = os.pipe2(os.O_NONBLOCK | os.O_CLOEXEC)
    try:
        return [fcntl.fcntl(fd, fcntl.F_DUPFD_CLOEXEC, _FIRST_FREE_FD) for fd in ends]
    finally:
        for fd in ends:
            os.close(fd)


def is_main_thread() -> bool:
    """Return whether signal handlers run in this thread."""
    return not sys.is_finalizing() and threading.get_ident() == threading.main_thread().ident


@dataclass(eq=False, slots=True)
class _Call:
    grace_s: float  # from a signal to the cancellation


class _Watcher:
    def __init__(self) -> None:
        self._read_fd, self._write_fd = _new_pipe()
        self._program_fd = -1
        self._token = _new_token()
        self._call: _Call | None = None
        self._stopped = threading.Event()
        with contextlib.suppress(RuntimeError):  # no thread starts in an exit handler
            _thread.start_new_thread(self._watch, ())

    def stop(self) -> None:
        """End the thread. No call or queue may use the watcher any more."""
        os.write(self._write_fd, _STOP)
        self._stopped.wait(_STOP_WAIT_S)

    def drop_in_child(self) -> None:
        """Another thread may have forked during a call. The child's signals must not cancel that call."""
        with contextlib.suppress(OSError, ValueError):  # the program has closed a descriptor
            current = signal.set_wakeup_fd(-1)
            signal.set_wakeup_fd(self._program_fd if current == self._write_fd else current)
            self._close_pipe()

    def _close_pipe(self) -> None:
        os.close(self._read_fd)
        os.close(self._write_fd)

    def _watch(self) -> None:
        poll = select.poll()
        poll.register(self._read_fd, select.POLLIN)
        signalled: _Call | None = None
        due = 0.0
        usable: tuple[object, ...] = ([], [(self._read_fd, select.POLLIN)])
        while poll.poll(max(due - time.monotonic(), 0) * 1000 if signalled else None) in usable:
            token = self._token  # before the read, or it might be that of the call after a Ctrl-C
            signals = self._take_signals()
            if _STOP in signals:
                lib.claudefs_cancel_destroy(token)
                self._close_pipe()
                self._stopped.set()
                return
            if signal.SIGINT in signals and signal.getsignal(signal.SIGINT) is signal.default_int_handler:
                self._token = _new_token()
                lib.claudefs_cancel_request(token)
            elif signals and (call := self._call) and call is not signalled:
                signalled, due = call, time.monotonic() + call.grace_s
            if signalled and time.monotonic() >= due:
                self._cancel_if_running(signalled)
                signalled = None

    def _cancel_if_running(self, call: _Call) -> None:
        if self._call is call:
            token, self._token = self._token, _new_token()
            if self._call is call:  # else the next call may have the token
                lib.claudefs_cancel_request(token)

    def _take_signals(self) -> bytes:
        signals = b""
        with contextlib.suppress(OSError):
            signals = os.read(self._read_fd, _PIPE_BYTES)
            if self._program_fd >= 0:  # asyncio gets its signals this way
                os.write(self._program_fd, signals.translate(None, _START_CLOCK + _STOP))
        return signals

    def _attempt(self, work: Callable[[int], T], call: _Call | None) -> T:
        outer = self._call
        previous: list[int] = []
        try:
            previous.extend(map(signal.set_wakeup_fd, [self._write_fd]))  # no handler runs between the two
            if previous[0] != self._write_fd:
                self._program_fd = previous[0]
            self._call = call
            if _limit_s[0]:
                os.write(self._write_fd, _START_CLOCK)
            return work(self._token)
        except KeyboardInterrupt:
            self._take_signals()
            self._token = _new_token()
            raise
        finally:
            self._call = outer
            if previous:
                signal.set_wakeup_fd(previous[0])

    def run(self, work: Callable[[int], T], repeatable: bool) -> T:
        limit_s = _limit_s[0]
        grace_s = limit_s or _FIRST_GRACE_S
        while True:
            try:
                return self._attempt(work, _Call(grace_s) if repeatable or limit_s else None)
            except InterruptedError as error:
                if limit_s:
                    raise os_error(errno.ETIMEDOUT, error.filename) from None
                if not repeatable:
                    raise
            grace_s *= 2


_watchers: list[_Watcher] = []  # calls use the last one


def _drop_watchers() -> None:
    while _watchers:
        _watchers.pop().drop_in_child()


os.register_at_fork(after_in_child=_drop_watchers)


def _watcher() -> _Watcher:
    try:
        return _watchers[-1]
    except IndexError:
        _watchers.append(watcher := _Watcher())
        return watcher


def stop_watching(is_idle: Callable[[], bool]) -> None:
    """Give up the thread and its pipe, if ``is_idle`` says that no call or queue exists."""
    with contextlib.suppress(IndexError):
        while is_idle():
            watcher = _watchers.pop()
            if is_idle():  # else the main thread may have just taken it
                watcher.stop()
            else:
                _watchers.append(watcher)


def cancellable(work: Callable[[int], T], *, repeatable: bool) -> T:
    """Call ``work`` with a token that signals cancel, or with NO_TOKEN outside the main thread.

    It reports a cancellation by InterruptedError.
    """
    return _watcher().run(work, repeatable) if is_main_thread() else work(NO_TOKEN)


@contextlib.contextmanager
def limited(seconds: float) -> Iterator[None]:
    """Make the main thread's calls raise TimeoutError if the servers are silent after so long."""
    if not is_main_thread():
        yield
        return
    outer = _limit_s[0]
    try:
        _limit_s[0] = seconds
        yield
    finally:
        _limit_s[0] = outer
