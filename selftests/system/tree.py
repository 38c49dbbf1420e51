"""The files that the users share. Every write has a unique token, from which its bytes follow."""

import hashlib
import os
import zlib
from pathlib import Path

VOLUME = "work"
FIRST_SNAPSHOT = ".snap/first"
UIDS = (2001, 2002)
PAGE_BYTES = 4096

INITIAL, ABSENT, EMPTY, FULL = "initial", "absent", "empty", "full"
PARTIAL = "partial"  # a result of which some bytes are missing or zero
TORN = "torn"  # no single write explains the bytes

SLOTS = 4
SLOT_BYTES = {"slots/small": 1000, "slots/page": PAGE_BYTES, "slots/large": 150_000}
NAMES = [f"names/{number}" for number in range(3)]
MODES = {f"modes/{uid}": uid for uid in UIDS}
INITIAL_MODE = 0o600
LOGS = ["logs/0", "logs/1"]
FLOCK_COUNTER = "counters/flock"  # only mounts use it
COUNTERS = ["counters/0", "counters/1", FLOCK_COUNTER]
COUNTER_BYTES = 100
DATA_SETS = [f"data/{number}" for number in range(4)]
DATA_SET_BYTES = 300_000
RESULTS = "results"
FILE_SIZES = (100, 100, 3000, 5000, 5000, 70_000, 70_000, 70_000, 300_000, 1_500_000)


def content(token: str, size: int) -> bytes:
    head = token.encode() + b"\n"
    return head + hashlib.shake_128(head).digest(size - len(head))


def token_of(data: bytes, size: int = 0) -> str:
    """Without a size, the data must be a whole file."""
    token = data[:60].partition(b"\n")[0].decode(errors="replace")
    return token if data == content(token, max(size or size_of(token), len(token.encode()) + 1)) else TORN


def is_mix_of(data: bytes, size: int, tokens: list[str], with_zeros: bool) -> bool:
    sources = [content(token, size) for token in tokens] + [bytes(size)] * with_zeros
    return len(data) == size and all(byte in others for byte, *others in zip(data, *sources))


def size_of(token: str) -> int:
    return FILE_SIZES[zlib.crc32(token.encode()) % len(FILE_SIZES)]


def file_content(token: str) -> bytes:
    return content(token, size_of(token))


def state_of_result(path: str, data: bytes) -> str:
    expected = file_content(path)
    if data in (expected, b""):
        return FULL if data else EMPTY
    fits = len(data) <= len(expected) and all(got in (0, wanted) for got, wanted in zip(data, expected))
    return PARTIAL if fits else TORN


def initial_value(key: str) -> str:
    if key in MODES:
        return oct(INITIAL_MODE)
    return ABSENT if key in NAMES or key.startswith(RESULTS) else INITIAL


def populate(root: Path) -> None:
    os.umask(0)
    files = {path: content(INITIAL, size) * SLOTS for path, size in SLOT_BYTES.items()}
    files |= dict.fromkeys([*LOGS, *MODES], b"")
    files |= dict.fromkeys(COUNTERS, content(INITIAL, COUNTER_BYTES))
    files |= dict.fromkeys(DATA_SETS, content(INITIAL, DATA_SET_BYTES))
    for directory in {RESULTS, *(os.path.dirname(path) for path in [*files, *NAMES])}:
        (root / directory).mkdir()
    for path, data in files.items():
        with (root / path).open("wb", buffering=0) as file:
            file.write(data)
            os.fsync(file.fileno())
    for path, uid in MODES.items():
        os.chown(root / path, uid, uid)
        os.chmod(root / path, INITIAL_MODE)
    (root / FIRST_SNAPSHOT).mkdir()
