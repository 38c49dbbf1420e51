"""Connections: one for each process and Settings, whose session begins on use and ends at exit."""

import contextlib
import errno
import io
import math
import multiprocessing.util
import os
import re
import resource
import sys
import threading
import time
from collections import deque
from collections.abc import Callable
from contextlib import AbstractContextManager
from ctypes import c_uint32, c_void_p, create_string_buffer, pointer, sizeof
from dataclasses import dataclass, field
from pathlib import Path
from typing import TypedDict, TypeVar
from weakref import WeakKeyDictionary

from . import _abi
from ._abi import Caller, check, encode, in_range, lib
from ._interrupt import cancellable, is_main_thread, limited, stop_watching

T = TypeVar("T")
_Queue = tuple[int | None, c_void_p]  # with its token
QUEUE_DEPTH = 64
_IDLE_QUEUES_MAX = 8
_DESCRIPTORS_PER_QUEUE = 128  # of the limit; a queue and its threads take about eight
_SLOT_WAIT_S = 10.0  # the holders may be running finalizers that wait for this thread
_EXIT_WAIT_S = 30.0
_CONNECT_TRIES = 3
# Either side gives up on a slow handshake. ENOPKG: the server hung up during that of TLS.
_STALL_ERRORS = (errno.ETIMEDOUT, errno.EPIPE, errno.ECONNRESET, errno.ENOPKG)
_MESSAGE_BYTES = 8192
_TIMEOUT_MAX_S = 4_000_000
_EXIT_PRIORITY = -1000  # multiprocessing runs negative ones after it has joined the children
_REPEATABLE = {
    f"claudefs_{name}"
    for name in (
        "walk",
        "getattr",
        "access",
        "readlink",
        "getxattr",
        "setxattr",
        "setattr",
        "fsetattr",
        "open",
        "read",
        "fsync",
        "copy_range",
        "get_totals",
        "get_quota",
    )
}


class Options(TypedDict, total=False):
    """Connection options; see ClaudeFileSystem."""

    root: str
    read_only: bool
    tls_dir: str | os.PathLike[str] | None
    timeout: float | None
    cache_bytes: int | None
    local_reads: bool
    job: str | None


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
    job: str | None = None

    def __post_init__(self) -> None:
        if not self.servers or not isinstance(self.servers, str):
            raise ValueError("no servers: use claudefs://HOST/PATH, servers='HOST,...' or CLAUDEFS_SERVERS")
        if self.timeout is not None and not (
            isinstance(self.timeout, int | float) and 0.001 <= self.timeout <= _TIMEOUT_MAX_S
        ):
            raise ValueError(f"timeout must be None or from 0.001 to {_TIMEOUT_MAX_S} seconds, not {self.timeout!r}")
        if self.cache_bytes is not None:
            in_range("cache_bytes", self.cache_bytes, 16 << 20)

    def to_config(self, caller: Caller, token: int) -> _abi.Config:
        """Return the argument of claudefs_connect()."""
        access = _abi.CONNECT_READ_ONLY if self.read_only else _abi.CONNECT_SHORT_LEASE
        return _abi.Config(
            struct_size=sizeof(_abi.Config),
            servers=encode(self.servers),
            root=encode(self.root),
            root_caller=pointer(caller),
            cancel=token,
            job=encode(self.job) if self.job else None,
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


def _credentials() -> Caller:
    identity = _abi.Identity()
    if result := lib.claudefs_get_identity(identity):
        raise OSError(-result, "cannot determine the host's user ID in this user namespace: use a mount")
    groups = [] if identity.in_user_namespace else os.getgroups()
    return Caller(
        struct_size=sizeof(Caller),
        uid=identity.uid,
        gid=identity.gid,
        umask=_umask(),
        n_groups=len(groups),
        groups=(c_uint32 * len(groups))(*groups),
    )


def _unless_finalizing(lock: AbstractContextManager[object]) -> AbstractContextManager[object]:
    """At the end of the process only one thread runs, and a daemon thread may have stopped with the lock."""
    return contextlib.nullcontext() if sys.is_finalizing() else lock


def is_repeatable(function: Callable[..., int]) -> bool:
    """Return whether a call of a library function may be repeated after it was cancelled."""
    return function.__name__ in _REPEATABLE


@dataclass(eq=False)
class Session:
    """A struct claudefs, and the credentials that the process had when it connected."""

    credentials: Caller
    pointer: c_void_p = field(default_factory=c_void_p)
    failure: OSError | None = None  # of its disconnect

    def end(self) -> None:
        """Write dirty data back and disconnect."""
        message = create_string_buffer(_MESSAGE_BYTES)
        if result := lib.claudefs_disconnect(self.pointer, message, len(message)):
            self.failure = OSError(-result, os.fsdecode(message.value))


class Connection:
    """Runs calls in a session, and begins a new one after a disconnect or a fork. Thread-safe."""

    def __init__(self, settings: Settings) -> None:
        self._settings = settings
        self.reset()

    def reset(self) -> None:
        """Forget the session and the threads, as the child of a fork must."""
        self.session: Session | None = None
        self._idle_queues: deque[_Queue] = deque()
        descriptors, _ = resource.getrlimit(resource.RLIMIT_NOFILE)
        self._queue_slots = threading.Semaphore(max(descriptors // _DESCRIPTORS_PER_QUEUE, 2))
        self._calls: set[object] = set()
        self._changing = threading.RLock()  # while a session begins or ends

    @property
    def pointer(self) -> c_void_p:
        """The struct claudefs. Only for the work of run()."""
        assert self.session
        return self.session.pointer

    def is_idle(self) -> bool:
        """Return whether there is neither a session nor a call that will begin one."""
        return not (self._calls or self.session)

    def _begin_session(self) -> Session:
        session, message = Session(_credentials()), create_string_buffer(_MESSAGE_BYTES)

        def open_session(token: int) -> None:
            config = self._settings.to_config(session.credentials, token)
            deadline = time.monotonic() + (self._settings.timeout or math.inf)
            for _ in range(_CONNECT_TRIES):
                code = -lib.claudefs_connect(config, message, len(message), session.pointer)
                if code not in _STALL_ERRORS or time.monotonic() >= deadline:
                    break
            if code:
                raise OSError(code, os.fsdecode(message.value))

        _registry.hook_exit()
        try:
            cancellable(open_session, repeatable=True)
            self.session = self.session or session  # a signal handler or finalizer may have connected too
        finally:
            if self.session is not session:
                session.end()
        return self.session

    def hold(self, work: Callable[[], T]) -> T:
        """Call ``work``, during which no session ends. It begins none."""
        key = object()
        try:
            with _unless_finalizing(self._changing):
                self._calls.add(key)
            return work()
        finally:
            self._calls.discard(key)  # a signal handler may raise after any call, so none may precede this

    def run(self, work: Callable[[Caller], T], *, repeatable: bool = False) -> T:
        """Call ``work`` in a session, with a caller that signals cancel."""

        def in_session() -> T:
            if not (session := self.session):
                with _unless_finalizing(self._changing):
                    session = self.session or self._begin_session()
            caller = Caller.from_buffer_copy(session.credentials)

            def with_token(token: int) -> T:
                caller.cancel = token
                return work(caller)

            return cancellable(with_token, repeatable=repeatable)

        return self.hold(in_session)

    def call(self, path: str, function: Callable[..., int], *args: object, repeatable: bool = False) -> int:
        """Call a function whose first parameters are a connection and a caller. Errors name ``path``."""
        return self.run(
            lambda caller: check(function(self.pointer, caller, *args), path),
            repeatable=repeatable or is_repeatable(function),
        )

    def run_queued(self, work: Callable[[c_void_p], T]) -> T:
        """Call ``work``, which must be repeatable, with an idle queue. Nothing is in flight afterwards."""

        def with_queue(caller: Caller) -> T:
            held: list[_Queue] = []
            reusable = False
            try:
                result = work(self._take_queue(caller, held))
                reusable = len(self._idle_queues) < _IDLE_QUEUES_MAX
                return result
            finally:
                if reusable:
                    self._idle_queues.append(held[0])
                elif held and held[0][1]:
                    lib.claudefs_queue_destroy(held[0][1])

        # The main thread never waits for a slot: its signal handlers may need another.
        has_slot = not (is_main_thread() or sys.is_finalizing()) and self._queue_slots.acquire(timeout=_SLOT_WAIT_S)
        try:
            return self.run(with_queue, repeatable=True)
        finally:
            if has_slot:
                self._queue_slots.release()

    def _take_queue(self, caller: Caller, held: list[_Queue]) -> c_void_p:
        """Return a queue. Wherever a signal handler raises an exception, a queue is either idle or in ``held``."""
        for _ in range(len(self._idle_queues)):
            try:
                held.extend(map(deque.popleft, [self._idle_queues]))  # no handler runs between the two
            except IndexError:  # another thread took it
                break
            token, queue = held[0]
            if token == caller.cancel:
                return queue
            del held[0]
            if token and caller.cancel:  # the main thread's previous token, which was cancelled
                lib.claudefs_queue_destroy(queue)
            else:
                self._idle_queues.append((token, queue))
        queue = c_void_p()
        held.append((caller.cancel, queue))
        check(lib.claudefs_queue_create(self.pointer, caller, QUEUE_DEPTH, queue), None)
        return queue

    def close(self) -> None:
        """Write dirty data back and end the session. Raises OSError with EBUSY if a call is in progress."""
        if not self.session:  # do not wait for a thread that is connecting
            return
        with _unless_finalizing(self._changing):
            if self._calls:
                raise OSError(errno.EBUSY, "cannot disconnect while a call is in progress")
            while self._idle_queues:
                lib.claudefs_queue_destroy(self._idle_queues.pop()[1])
            session, self.session = self.session, None
            if session:
                session.end()
        if session and session.failure:
            raise session.failure


class _Registry:
    """The connections and the writable files of this process."""

    def __init__(self) -> None:
        self._connections: dict[Settings, Connection] = {}
        self._forget()
        os.register_at_fork(after_in_child=self._forget)

    def _forget(self) -> None:
        for connection in self._connections.values():
            connection.reset()
        self._writers: WeakKeyDictionary[io.IOBase, Settings] = WeakKeyDictionary()
        self._wrappers: WeakKeyDictionary[io.IOBase, Settings] = WeakKeyDictionary()
        self._hooked = False

    def hook_exit(self) -> None:
        """Have this process disconnect when it exits."""
        if not self._hooked:
            # Unlike atexit, this also runs in the workers of multiprocessing and DataLoader.
            multiprocessing.util.Finalize(None, self._exit, exitpriority=_EXIT_PRIORITY)
            self._hooked = True

    def connect(self, settings: Settings) -> Connection:
        """Return the connection, which need not have a session yet."""
        return self._connections.get(settings) or self._connections.setdefault(settings, Connection(settings))

    def add_writer(self, settings: Settings, file: io.IOBase) -> None:
        """Have a thread-safe file flushed before a disconnect."""
        self._writers[file] = settings

    def add_wrapper(self, settings: Settings, stream: io.IOBase) -> None:
        """Have a text or compression wrapper flushed before a disconnect, unless another thread may be using it."""
        self._wrappers[stream] = settings

    def _flush_and_close(self, settings: Settings, *, wrappers: bool) -> None:
        """Raises the first error, after it has tried all."""
        errors = []
        for files in [self._wrappers, self._writers] if wrappers else [self._writers]:
            for reference in reversed(files.keyrefs()):  # outer wrappers first
                if (file := reference()) is not None and files.get(file) == settings:
                    try:
                        file.flush()
                    except ValueError:  # closed or detached
                        continue
                    except OSError as error:
                        errors.append(error)
        try:
            self.connect(settings).close()
        except OSError as error:
            errors.append(error)
        if errors:
            raise errors[0]

    def disconnect(self, settings: Settings) -> None:
        """Flush the files and end the session."""
        try:
            self._flush_and_close(settings, wrappers=threading.active_count() == 1)
        finally:
            stop_watching(lambda: all(map(Connection.is_idle, list(self._connections.values()))))

    def _exit(self) -> None:
        """A daemon thread may keep a session open. Nothing is dirty then, so its lease is short."""
        for settings in list(self._connections):
            try:
                with limited(_EXIT_WAIT_S):
                    self._flush_and_close(settings, wrappers=True)
            except OSError as error:
                if error.errno != errno.EBUSY:
                    print(f"claudefs: {error}", file=sys.stderr)


_registry = _Registry()
connect, disconnect = _registry.connect, _registry.disconnect
add_writer, add_wrapper = _registry.add_writer, _registry.add_wrapper
