"""The record of a seed: the users' calls, and the periods of faults and commands.

Times come from CLOCK_MONOTONIC. Each process appends to a file of its own, once before a call and
once after it, so that a killed process leaves its last call without an end.
"""

import contextlib
import dataclasses
import enum
import errno
import json
import math
import os
import time
from collections.abc import Iterator
from pathlib import Path


class Op(enum.StrEnum):
    READ = enum.auto()
    WRITE = enum.auto()
    CREATE = enum.auto()  # a write of a new name, which needs no other client's file
    APPEND = enum.auto()
    READ_LOG = enum.auto()
    LIST = enum.auto()
    LOCK = enum.auto()
    OTHER = enum.auto()


class View(enum.StrEnum):
    LIVE = enum.auto()
    FINAL = enum.auto()  # through a new mount, after all clients have ended
    COPY = enum.auto()  # a snapshot or a replica
    BACKUP = enum.auto()


@dataclasses.dataclass
class Call:
    user: str
    client: str
    op: Op
    key: str  # a path, followed by "#" and a part of that file
    value: str = ""  # what was written or read
    begin: float = 0
    end: float = math.inf
    error: str = ""  # the name of an errno value
    detail: str = ""
    durable: bool = False
    locked_at: float = 0  # when the lock that covers the call was granted
    view: View = View.LIVE
    orders: bool = False  # it removes stored data, so it first stores the files that its user has closed
    was_open: bool = False  # the file was opened before the call
    torn_bytes: str = ""  # of a slot that no single write explains, in hexadecimal

    @property
    def path(self) -> str:
        return self.key.partition("#")[0]

    @property
    def succeeded(self) -> bool:
        return not self.error and self.end < math.inf


class Kind(enum.StrEnum):
    CRASH = enum.auto()  # the client's process has ended
    AWAY = enum.auto()  # the client may be silent
    LOSS = enum.auto()  # the client may lose its dirty data and its locks, and must report that
    STARVED = enum.auto()  # the client's users are
    NO_BUCKET = enum.auto()
    FAULT = enum.auto()  # of a metadata server or its network
    SIDE_FAULT = enum.auto()  # of another part, which costs no lease or lock
    COMMAND = enum.auto()


@dataclasses.dataclass
class Period:
    kind: Kind
    what: str
    begin: float
    end: float = math.inf
    client: str = ""
    lingers_s: float = 0  # so long before its end, the fault itself has ended

    def overlaps(self, begin: float, end: float) -> bool:
        return self.begin < end and begin < self.end


@dataclasses.dataclass
class Violation:
    what: str
    calls: list[Call] = dataclasses.field(default_factory=list)


class CallFailed(Exception):
    """The failure is on record."""


class Recorder:
    def __init__(self, directory: Path, user: str, client: str) -> None:
        self.user, self.client = user, client
        self.fd = os.open(directory / f"{user}.jsonl", os.O_WRONLY | os.O_CREAT | os.O_EXCL, 0o644)
        self.view = View.LIVE
        self.as_of: list[float] = []  # of a copy: replaces the begin of each call, and perhaps its end

    def write(self, call: Call) -> None:
        os.write(self.fd, json.dumps(vars(call)).encode() + b"\n")

    @contextlib.contextmanager
    def call(self, op: Op, key: str, value: str = "", durable: bool = False, locked_at: float = 0) -> Iterator[Call]:
        call = Call(self.user, self.client, op, key, value, durable=durable, locked_at=locked_at, view=self.view)
        call.begin = self.as_of[0] if self.as_of else time.monotonic()
        self.write(call)
        try:
            yield call
        except OSError as error:
            call.error, call.detail = errno.errorcode.get(error.errno, "unknown"), str(error)
        call.end = self.as_of[1] if len(self.as_of) > 1 else time.monotonic()
        self.write(call)
        if call.error:
            raise CallFailed


def load(directory: Path) -> list[Call]:
    calls: list[Call] = []
    for file in sorted(directory.glob("*.jsonl")):
        lines = file.read_text().split("\n")[:-1]
        unfinished = lines[-1:] if len(lines) % 2 else []
        calls += [Call(**json.loads(line)) for line in lines[1::2] + unfinished]
    return sorted(calls, key=lambda call: call.begin)
