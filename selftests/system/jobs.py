"""What a user does. Each job makes a few calls, and records them."""

import contextlib
import itertools
import os
import random
import signal
import time
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import Any

import tree
from access import Access, Lock, MountAccess
from history import Call, CallFailed, Op, Recorder
from traits import Trait

WHOLE_FILE_BYTES = max(tree.FILE_SIZES) + 1
SIGNAL_INTERVALS_S = (0.002, 0.02, 0.3)
READER_UIDS = (*tree.UIDS, 65534)


class Reader:
    """The calls that change nothing. They also inspect snapshots, replicas and the final state."""

    def __init__(self, access: Access, recorder: Recorder) -> None:
        self.access, self.recorder = access, recorder
        self.kept: dict[str, Any] = {}  # files that stay open

    @contextlib.contextmanager
    def opened(self, path: str, flags: int) -> Iterator[Any]:
        file = self.kept[path] if path in self.kept else self.access.open(path, flags)
        try:
            yield file
        finally:
            if path not in self.kept:
                self.access.close(file)

    def read_file(self, path: str) -> bytes | None:
        try:
            with self.opened(path, os.O_RDONLY) as file:
                return self.access.read(file, 0, WHOLE_FILE_BYTES)
        except FileNotFoundError:
            return None

    def read_slot(self, path: str, slot: int, flags: int = os.O_RDONLY, mapped: bool = False) -> None:
        size = tree.SLOT_BYTES[path]
        read = self.access.read_mapped if mapped and isinstance(self.access, MountAccess) else self.access.read
        with self.recorder.call(Op.READ, f"{path}#{slot}") as call, self.opened(path, flags) as file:
            data = read(file, slot * size, size)
            call.value, call.was_open = tree.token_of(data, size), path in self.kept
            call.torn_bytes = data.hex() if call.value == tree.TORN else ""

    def read_whole(self, path: str, size: int = 0) -> None:
        with self.recorder.call(Op.READ, path) as call:
            data = self.read_file(path)
            call.value = tree.ABSENT if data is None else tree.token_of(data, size)

    def read_result(self, path: str) -> None:
        with self.recorder.call(Op.READ, path) as call:
            data = self.read_file(path)
            call.value = tree.ABSENT if data is None else tree.state_of_result(path, data)

    def read_mode(self, path: str) -> None:
        with self.recorder.call(Op.READ, path) as call:
            call.value = oct(self.access.mode(path))

    def read_log(self, path: str) -> None:
        with self.recorder.call(Op.READ_LOG, path) as call, self.opened(path, os.O_RDONLY) as file:
            call.value = self.access.read(file, 0, WHOLE_FILE_BYTES).decode(errors="replace")

    def list_results(self) -> None:
        if isinstance(self.access, MountAccess):
            with self.recorder.call(Op.LIST, tree.RESULTS) as call:
                call.value = "".join(f"{name}\n" for name in self.access.names(tree.RESULTS))

    def inspect(self, results: list[str], only_unchanging: bool) -> None:
        reads: list[tuple[Any, ...]] = [(self.read_result, path) for path in results]
        reads += [(self.read_whole, path, tree.DATA_SET_BYTES) for path in tree.DATA_SETS]
        reads += [(self.read_mode, path) for path in tree.MODES]
        reads += [(self.list_results,)]
        if not only_unchanging:
            reads += [(self.read_slot, path, slot) for path in tree.SLOT_BYTES for slot in range(tree.SLOTS)]
            reads += [(self.read_whole, path) for path in tree.NAMES]
            reads += [(self.read_whole, path, tree.COUNTER_BYTES) for path in tree.COUNTERS]
            reads += [(self.read_log, path) for path in tree.LOGS]
        for read, *arguments in reads:
            with contextlib.suppress(CallFailed):
                read(*arguments)


class Board:
    """Says how many results each user has begun, as a scheduler would. It is a local directory."""

    def __init__(self, directory: Path) -> None:
        self.directory = directory

    def announce(self, user: str) -> str:
        with (self.directory / user).open("ab", buffering=0) as file:
            file.write(b".")
            return f"{tree.RESULTS}/{user}-{file.tell()}"

    def results(self) -> list[list[str]]:
        counts = {file.name: file.stat().st_size for file in sorted(self.directory.iterdir())}
        return [[f"{tree.RESULTS}/{user}-{n + 1}" for n in range(count)] for user, count in counts.items() if count]


class User(Reader):
    def __init__(self, access: Access, recorder: Recorder, board: Board, seed: str, traits: list[str]) -> None:
        super().__init__(access, recorder)
        self.board, self.traits = board, traits
        self.random = random.Random(f"{seed} {recorder.user}")
        self.tokens = (f"{recorder.user}-{number}" for number in itertools.count())
        self.names_are_durable = Trait.NOWSYNC not in traits
        self.sync_share = self.random.choice((0, 0.1, 0.5))
        self.on_mount = isinstance(access, MountAccess)
        self.direct_share, self.mapped_share = (self.random.choice((0, 0.3)) * self.on_mount for _ in range(2))
        self.counters = [path for path in tree.COUNTERS if self.on_mount or path != tree.FLOCK_COUNTER]
        self.usual_data_set = random.Random(f"{seed} {recorder.client}").choice(tree.DATA_SETS)
        self.studied: tuple[Any, Call] | None = None  # a file with a shared lock

    def weights(self) -> dict[Callable[[], None], float]:
        through_nfs = Trait.GATEWAY in self.traits
        locks = not through_nfs or Trait.GATEWAY_LOCKS in self.traits
        return {
            self.overwrite: 2,
            self.reread: 3,
            self.produce: 2,
            self.consume: 4,
            self.list_results: 0.5,
            self.publish: 0.7,
            self.withdraw: 0.2,
            self.move: 0.5,
            lambda: self.read_whole(self.random.choice(tree.NAMES)): 1,
            self.protect: 0.5,
            lambda: self.read_mode(self.random.choice(list(tree.MODES))): 1,
            self.append: 0 if through_nfs else 1,
            lambda: self.read_log(self.random.choice(tree.LOGS)): 0.5,
            self.count: 0.5 * locks,
            self.watch_counter: 0.3 * (locks and Trait.SHARED_LOCKS in self.traits),
            self.study: 1.5 * (locks and Trait.SHARED_LOCKS in self.traits),
            self.keep_open: 0 if through_nfs else 0.2,
        }

    def work(self, stop: Path) -> None:
        """Each user prefers some jobs, so that some go on while others wait for a client that is away."""
        jobs = {job: weight * self.random.choice((0, 0.2, 1, 3)) for job, weight in self.weights().items()}
        jobs[self.produce] += 0.5
        jobs[self.consume] += 0.5
        if self.on_mount and Trait.SIGNALS in self.traits:
            self.start_signals()
        while not stop.exists():
            with contextlib.suppress(CallFailed):
                self.random.choices(list(jobs), list(jobs.values()))[0]()
            time.sleep(self.random.choice((0, 0, 0.01, 0.1, 0.5)))
        signal.setitimer(signal.ITIMER_REAL, 0)
        self.end_study()
        for path in list(self.kept):
            self.close(path, self.kept.pop(path))
        with contextlib.suppress(CallFailed), self.recorder.call(Op.OTHER, "", "disconnect"):
            self.access.end()

    def start_signals(self) -> None:
        """Python repeats most calls after EINTR, so one that has had an effect has it twice."""
        interval_s = self.random.choice(SIGNAL_INTERVALS_S)
        signal.signal(signal.SIGALRM, lambda *_: None)
        signal.setitimer(signal.ITIMER_REAL, interval_s, interval_s)

    def close(self, path: str, file: Any, locked_at: float = 0) -> None:
        with contextlib.suppress(CallFailed), self.recorder.call(Op.OTHER, path, "close", locked_at=locked_at):
            self.access.close(file)

    def store(self, file: Any, offset: int, data: bytes, call: Call) -> None:
        self.access.write(file, offset, data)
        if call.durable:
            self.access.fsync(file)

    def syncs(self) -> bool:
        return self.random.random() < self.sync_share

    def perhaps_direct(self, flags: int) -> int:
        return flags | os.O_DIRECT if self.random.random() < self.direct_share else flags

    def keep_open(self) -> None:
        path = self.random.choice(list(tree.SLOT_BYTES))
        if path in self.kept:
            self.close(path, self.kept.pop(path))
            return
        with self.recorder.call(Op.OTHER, path, "open"):
            self.kept[path] = self.access.open(path, os.O_RDWR)

    def overwrite(self) -> None:
        (path, size), slot = self.random.choice(list(tree.SLOT_BYTES.items())), self.random.randrange(tree.SLOTS)
        with (
            self.recorder.call(Op.WRITE, f"{path}#{slot}", next(self.tokens), self.syncs()) as call,
            self.opened(path, self.perhaps_direct(os.O_WRONLY)) as file,
        ):
            self.store(file, slot * size, tree.content(call.value, size), call)

    def reread(self) -> None:
        path, slot = self.random.choice(list(tree.SLOT_BYTES)), self.random.randrange(tree.SLOTS)
        self.read_slot(path, slot, self.perhaps_direct(os.O_RDONLY), self.random.random() < self.mapped_share)

    def produce(self) -> None:
        path = self.board.announce(self.recorder.user)
        with self.recorder.call(Op.CREATE, path, tree.EMPTY, self.names_are_durable):
            file = self.access.open(path, os.O_WRONLY | os.O_CREAT | os.O_EXCL)
        time.sleep(self.random.choice((0, 0, 0.05, 0.3)))
        with self.recorder.call(Op.WRITE, path, tree.FULL, self.syncs()) as call, contextlib.ExitStack() as stack:
            stack.callback(self.access.close, file)
            self.store(file, 0, tree.file_content(path), call)
        if Trait.ACLS in self.traits and isinstance(self.access, MountAccess) and self.random.random() < 0.1:
            with self.recorder.call(Op.OTHER, path, "setfacl"):
                self.access.share(path, self.random.choice(READER_UIDS))

    def consume(self) -> None:
        if results := self.board.results():
            paths = self.random.choice(results)
            self.read_result(self.random.choice(paths[-self.random.choice((1, 1, 3, len(paths))) :]))

    def publish(self) -> None:
        path, token = self.random.choice(tree.NAMES), next(self.tokens)
        draft = f"{path}.{token}"
        with (
            self.recorder.call(Op.OTHER, draft, "save", durable=True) as call,
            self.opened(draft, os.O_WRONLY | os.O_CREAT | os.O_EXCL) as file,
        ):
            if isinstance(self.access, MountAccess) and self.random.random() < 0.3:
                self.access.write(file, 0, tree.content(draft, tree.size_of(draft)))
                self.access.truncate(file, self.random.randrange(tree.size_of(token) + 1))
            self.store(file, 0, tree.file_content(token), call)
        with self.recorder.call(Op.WRITE, path, token, self.names_are_durable):
            self.access.rename(draft, path)

    def withdraw(self) -> None:
        with self.recorder.call(Op.WRITE, self.random.choice(tree.NAMES), tree.ABSENT, self.names_are_durable) as call:
            try:
                self.access.unlink(call.key)
                call.orders = Trait.GATEWAY not in self.traits
            except FileNotFoundError:
                call.op = Op.READ

    def move(self) -> None:
        self.publish()
        self.produce()
        self.withdraw()

    def protect(self) -> None:
        path = next(path for path, owner in tree.MODES.items() if owner == os.getuid())
        mode = tree.INITIAL_MODE | self.random.randrange(0o200)
        with self.recorder.call(Op.WRITE, path, oct(mode), self.names_are_durable):
            self.access.chmod(path, mode)

    def append(self) -> None:
        path = self.random.choice(tree.LOGS)
        with (
            self.recorder.call(Op.APPEND, path, next(self.tokens), self.syncs()) as call,
            self.opened(path, os.O_WRONLY | os.O_APPEND) as file,
        ):
            self.store(file, 0, f"{call.value}\n".encode(), call)

    def set_lock(self, path: str, file: Any, lock: Lock) -> None:
        if path == tree.FLOCK_COUNTER and isinstance(self.access, MountAccess):
            self.access.flock(file, lock)
        else:
            self.access.lock(file, lock)

    def open_locked(self, path: str, lock: Lock) -> tuple[Any, Call]:
        with self.recorder.call(Op.OTHER, path, "open"):
            file = self.access.open(path, os.O_RDWR if lock == Lock.EXCLUSIVE else os.O_RDONLY)
        try:
            with self.recorder.call(Op.LOCK, path, lock) as call:
                self.set_lock(path, file, lock)
        except CallFailed:
            self.close(path, file)
            raise
        return file, call

    def release(self, file: Any, lock: Call) -> None:
        with contextlib.suppress(CallFailed), self.recorder.call(Op.OTHER, lock.key, "unlock", locked_at=lock.end):
            self.set_lock(lock.key, file, Lock.NONE)
        self.close(lock.key, file, lock.end)

    def read_locked(self, file: Any, lock: Call, size: int) -> None:
        with self.recorder.call(Op.READ, lock.key, locked_at=lock.end) as call:
            if isinstance(self.access, MountAccess):
                os.fstat(file)  # the contract's remedy for the cached pages of a stopped client
            call.value = tree.token_of(self.access.read(file, 0, size), size)

    def count(self) -> None:
        file, lock = self.open_locked(self.random.choice(self.counters), Lock.EXCLUSIVE)
        try:
            self.read_locked(file, lock, tree.COUNTER_BYTES)
            time.sleep(self.random.choice((0, 0.1, 1.5)))
            with self.recorder.call(Op.WRITE, lock.key, next(self.tokens), True, lock.end) as call:
                self.store(file, 0, tree.content(call.value, tree.COUNTER_BYTES), call)
        finally:
            self.release(file, lock)

    def watch_counter(self) -> None:
        file, lock = self.open_locked(self.random.choice(self.counters), Lock.SHARED)
        try:
            for pause_s in 0, self.random.choice((0, 0.1, 1)):
                time.sleep(pause_s)
                self.read_locked(file, lock, tree.COUNTER_BYTES)
        finally:
            self.release(file, lock)

    def study(self) -> None:
        """Reads a data set under a shared lock, which it keeps across other jobs."""
        if not self.studied:
            path = self.random.choice([self.usual_data_set] * 8 + tree.DATA_SETS)
            if Trait.SNAPSHOT_LOCKS in self.traits and self.random.random() < 0.3:
                path = f"{tree.FIRST_SNAPSHOT}/{path}"
            self.studied = self.open_locked(path, Lock.SHARED)
        ends = True
        try:
            self.read_locked(*self.studied, tree.DATA_SET_BYTES)
            ends = self.random.random() < 0.1
        finally:
            if ends:
                self.end_study()

    def end_study(self) -> None:
        if self.studied:
            self.release(*self.studied)
        self.studied = None
