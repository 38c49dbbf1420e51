"""Ctrl-C during a library call.

Python runs signal handlers in the main thread, and only between calls. While that thread is in the
library, the interpreter's wakeup descriptor therefore leads to a thread that cancels the call.
A program with its own SIGINT handler may want to finish its work, so its calls are not cancelled.
"""

import _thread
import contextlib
import os
import select
import signal
import sys
import threading
from collections.abc import Callable
from concurrent.futures import Future
from ctypes import c_void_p
from typing import TypeVar

from ._abi import check, lib

T = TypeVar("T")
NO_TOKEN = 0
_PIPE_BYTES = 65536


def _new_token() -> int:
    """Tokens are not freed, because idle queues refer to them. Each Ctrl-C uses one up."""
    token = c_void_p()
    check(lib.claudefs_cancel_create(token), None)
    return token.value or NO_TOKEN


def _is_main_thread() -> bool:
    return not sys.is_finalizing() and threading.get_ident() == threading.main_thread().ident


class _Watcher:
    def __init__(self) -> None:
        self._read_fd, self._write_fd = os.pipe2(os.O_NONBLOCK | os.O_CLOEXEC)
        self._program_fd = -1
        self._lock = threading.RLock()
        self._token = _new_token()
        with contextlib.suppress(RuntimeError):  # no thread starts in an exit handler
            _thread.start_new_thread(self._watch, ())

    def _watch(self) -> None:
        poll = select.poll()
        poll.register(self._read_fd, select.POLLIN)
        while poll.poll() == [(self._read_fd, select.POLLIN)]:
            self._handle_signals()

    def _handle_signals(self) -> None:
        with self._lock, contextlib.suppress(OSError):
            signals = os.read(self._read_fd, _PIPE_BYTES)
            if signal.SIGINT in signals and signal.getsignal(signal.SIGINT) is signal.default_int_handler:
                token, self._token = self._token, _new_token()
                lib.claudefs_cancel_request(token)
            if self._program_fd >= 0:  # asyncio gets its signals this way
                os.write(self._program_fd, signals)

    def run(self, work: Callable[[int], T]) -> T:
        previous = signal.set_wakeup_fd(self._write_fd)
        try:
            if previous != self._write_fd:
                self._program_fd = previous
            return work(self._token)
        except KeyboardInterrupt:
            self._handle_signals()  # or the thread might cancel the next call instead
            raise
        finally:
            signal.set_wakeup_fd(previous)


_watchers: list[_Watcher] = []  # at most one
os.register_at_fork(after_in_child=_watchers.clear)


def cancellable(work: Callable[[int], T]) -> T:
    """Call ``work`` with a token that Ctrl-C cancels, or with NO_TOKEN outside the main thread."""
    if not _is_main_thread():
        return work(NO_TOKEN)
    if not _watchers:
        _watchers.append(_Watcher())
    return _watchers[0].run(work)


def detachable(work: Callable[[], T], timeout_s: float | None = None) -> T:
    """Run a call that no token can cancel. After Ctrl-C or the timeout it continues in the background."""
    if not _is_main_thread():
        return work()
    future: Future[T] = Future()
    pending = [work]  # the thread must have dropped the caller's buffers when the caller resumes

    def run() -> None:
        try:
            future.set_result(pending.pop()())
        except Exception as error:  # noqa: BLE001 (the caller raises it)
            future.set_exception(error)

    try:
        _thread.start_new_thread(run, ())
    except RuntimeError:
        return work()
    return future.result(timeout_s)
