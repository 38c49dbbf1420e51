"""Connections: one for each process and Settings, opened on first use and closed at exit."""

import errno
import io
import multiprocessing.util
import os
import re
import sys
import threading
from collections import deque
from collections.abc import Callable
from ctypes import c_uint32, c_void_p, create_string_buffer, sizeof
from dataclasses import dataclass
from pathlib import Path
from typing import TypedDict, TypeVar
from weakref import WeakSet

from . import _abi
from ._abi import Caller, check, encode, in_range, lib, os_error
from ._interrupt import cancellable, detachable

T = TypeVar("T")
QUEUE_DEPTH = 64
_IDLE_QUEUES_MAX = 8
_MESSAGE_BYTES = 8192
_TIMEOUT_MAX_S = 4_000_000
_EXIT_PRIORITY = -1000  # multiprocessing runs negative ones after it has joined the children


class Options(TypedDict, total=False):
    """Connection options; see ClaudeFileSystem."""

    root: str
    read_only: bool
    tls_dir: str | os.PathLike[str] | None
    timeout: float | None
    cache_bytes: int | None
    local_reads: bool


@dataclass(frozen=True)
class Settings:
    """All that is needed to connect. Objects hold this, so that they survive fork and pickling."""

    servers: str
    root: str
    read_only: bool
    tls_dir: str | None
    timeout: float | None
    cache_bytes: int | None
    local_reads: bool

    def __post_init__(self) -> None:
        if not self.servers or not isinstance(self.servers, str):
            raise ValueError("no servers: use claudefs://HOST/PATH, servers='HOST,...' or CLAUDEFS_SERVERS")
        if self.timeout is not None and not (
            isinstance(self.timeout, int | float) and 0.001 <= self.timeout <= _TIMEOUT_MAX_S
        ):
            raise ValueError(f"timeout must be None or from 0.001 to {_TIMEOUT_MAX_S} seconds, not {self.timeout!r}")
        if self.cache_bytes is not None:
            in_range("cache_bytes", self.cache_bytes, 16 << 20)

    def to_config(self) -> _abi.Config:
        """Return the argument of claudefs_connect()."""
        access = _abi.CONNECT_READ_ONLY if self.read_only else _abi.CONNECT_SHORT_LEASE
        return _abi.Config(
            struct_size=sizeof(_abi.Config),
            servers=encode(self.servers),
            root=encode(self.root),
            tls_dir=encode(self.tls_dir) if self.tls_dir else None,
            timeout_ms=round((self.timeout or 0) * 1000),
            cache_bytes=self.cache_bytes or 0,
            net_flags=0 if self.local_reads else _abi.NET_NO_LOCAL_READS,
            flags=access | _abi.CONNECT_DIRECT_READS,
        )


def _umask() -> int:
    """os.umask() would change the mask of other threads for a moment."""
    status = Path("/proc/self/status")
    found = re.search(rb"^Umask:\s*(\d+)", status.read_bytes(), re.MULTILINE) if status.exists() else None
    return int(found[1], 8) if found else 0o022


class Connection:
    """A session with the credentials that the process had when it connected. Thread-safe."""

    def __init__(self, settings: Settings) -> None:
        groups = os.getgroups()
        self._credentials = Caller(
            struct_size=sizeof(Caller),
            uid=os.geteuid(),
            gid=os.getegid(),
            umask=_umask(),
            n_groups=len(groups),
            groups=(c_uint32 * len(groups))(*groups),
        )
        self._idle_queues: deque[tuple[int | None, c_void_p]] = deque()  # with their tokens
        self._calls: set[int] = set()
        self.streams: WeakSet[io.IOBase] = WeakSet()  # text and compressed files, which have buffers
        self.pointer = c_void_p()
        message = create_string_buffer(_MESSAGE_BYTES)
        if result := lib.claudefs_connect(settings.to_config(), message, len(message), self.pointer):
            raise OSError(-result, os.fsdecode(message.value))
        self.usable = True

    def run(self, work: Callable[[Caller], T]) -> T:
        """Call ``work``, during which the connection stays open and Ctrl-C cancels the caller."""
        caller = Caller.from_buffer_copy(self._credentials)

        def with_token(token: int) -> T:
            caller.cancel = token
            return work(caller)

        try:
            self._calls.add(id(caller))
            if not self.usable:
                raise os_error(errno.ENOTCONN, None)
            return cancellable(with_token)
        finally:
            self._calls.discard(id(caller))

    def call(self, path: str, function: Callable[..., int], *args: object) -> int:
        """Call a function whose first parameters are a connection and a caller. Errors name ``path``."""
        return check(self.run(lambda caller: function(self.pointer, caller, *args)), path)

    def run_queued(self, work: Callable[[c_void_p], T]) -> T:
        """Call ``work`` with an idle queue. Nothing is in flight afterwards, even if it raises."""

        def with_queue(caller: Caller) -> T:
            queue, reusable = self._take_queue(caller), False
            try:
                result = work(queue)
                reusable = len(self._idle_queues) < _IDLE_QUEUES_MAX
                return result
            finally:
                if reusable:
                    self._idle_queues.append((caller.cancel, queue))
                else:
                    lib.claudefs_queue_destroy(queue)

        return self.run(with_queue)

    def _take_queue(self, caller: Caller) -> c_void_p:
        for _ in range(len(self._idle_queues)):
            try:
                token, queue = self._idle_queues.popleft()
            except IndexError:  # another thread took it
                break
            if token == caller.cancel:
                return queue
            if token and caller.cancel:  # the main thread's previous token, which was cancelled
                lib.claudefs_queue_destroy(queue)
            else:
                self._idle_queues.append((token, queue))
        queue = c_void_p()
        check(lib.claudefs_queue_create(self.pointer, caller, QUEUE_DEPTH, queue), None)
        return queue

    def close(self) -> None:
        """Write dirty data back and disconnect, unless another thread is still in a call."""
        for stream in list(self.streams):
            try:
                stream.flush()
            except ValueError:  # closed or detached
                continue
            except OSError as error:
                print(f"claudefs: {error}", file=sys.stderr)
        self.usable = False
        if self._calls:
            self.usable = True
            return
        while self._idle_queues:
            lib.claudefs_queue_destroy(self._idle_queues.pop()[1])
        message = create_string_buffer(_MESSAGE_BYTES)
        if lib.claudefs_disconnect(self.pointer, message, len(message)):
            print(f"claudefs: {os.fsdecode(message.value)}", file=sys.stderr)


class _Registry:
    def __init__(self) -> None:
        self._connections: dict[Settings, Connection] = {}
        self._locks: dict[Settings, threading.Lock] = {}
        os.register_at_fork(after_in_child=self._forget)

    def _forget(self) -> None:
        for connection in self._connections.values():
            connection.usable = False
        self._connections, self._locks = {}, {}

    def _find(self, settings: Settings) -> Connection | None:
        connection = self._connections.get(settings)
        return connection if connection and connection.usable else None

    def _open(self, settings: Settings) -> Connection:
        with self._locks.setdefault(settings, threading.Lock()):
            if not (connection := self._find(settings)):
                connection = self._connections[settings] = Connection(settings)
                # Unlike atexit, this also runs in the workers of multiprocessing and DataLoader.
                multiprocessing.util.Finalize(None, connection.close, exitpriority=_EXIT_PRIORITY)
            return connection

    def connect(self, settings: Settings) -> Connection:
        """Return this process's connection."""
        return self._find(settings) or detachable(lambda: self._open(settings))


connect = _Registry().connect
