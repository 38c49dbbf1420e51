"""crowd.py PID: the checks of crowd.sh, in its directory. Speaks TAP."""

import contextlib
import os
import signal
import sys
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from nfs41 import DELAY, SIZE, Client, bitmap, opaque, status, words
from passthrough import check, done, eventually

PORT = 20490
THREADS = 200  # Ganesha's default
CROWD = 250
GETATTR, LOOKUP, PUTFH, READDIR = 9, 15, 22, 26
Request = Callable[[Client, int], object]


@contextlib.contextmanager
def silent_writer(names: list[str]) -> Iterator[None]:
    with contextlib.ExitStack() as stack:
        for name in names:
            stack.enter_context(Path("silent", name).open("ab", buffering=0)).write(b"new")
        os.kill(int(sys.argv[1]), signal.SIGSTOP)
        stack.callback(os.kill, int(sys.argv[1]), signal.SIGCONT)
        yield


@contextlib.contextmanager
def waiting(what: str, names: list[str], request: Request, most_threads: int) -> Iterator[None]:
    with ThreadPoolExecutor(CROWD) as pool, silent_writer(names):
        calls = [pool.submit(status, request, client, number) for number, client in enumerate(crowd)]
        eventually(lambda: sum(not call.done() for call in calls) <= most_threads)
        check({call.result() for call in calls if call.done()}, {DELAY}, f"{what}: the excess is deferred")
        yield
        check(0 < sum(not call.done() for call in calls) <= most_threads, True, "the others are still waiting")
    check({call.result() for call in calls}, {0, DELAY}, "they are served when the writer returns")
    check({status(request, client, number) for number, client in enumerate(crowd)}, {0}, "and so are the deferred")


def by_name(client: Client, _: int) -> None:
    client.call(words(PUTFH) + opaque(root), words(LOOKUP) + opaque(b"file0"), words(GETATTR) + bitmap(SIZE))


def listing(client: Client, _: int) -> None:
    client.on(root, words(READDIR) + bytes(16) + words(8192, 32768) + bitmap(SIZE))


other, crowd = Client(PORT), [Client(PORT) for _ in range(CROWD)]
names = [f"file{number}" for number in range(CROWD)]
for name in ["unrelated", *names]:
    Path("a", name).write_text("old")
root, handles = other.root(), [other.lookup(name) for name in names]
other.read(other.lookup("unrelated"))

requests: dict[str, Request] = {
    "by handle": lambda client, _: client.get(handles[0], SIZE),
    "by name": by_name,
    "in a listing": listing,
}
for what, request in requests.items():
    with waiting(f"one file {what}", names[:1], request, THREADS // 3):
        check(other.read(other.child(root, "unrelated")), b"old", "its neighbour is found and read")
check(other.get(handles[0], SIZE), len("old" + "new" * len(requests)), "the file has every write")

with ThreadPoolExecutor(1) as pool, silent_writer(names[:1]):
    call = pool.submit(other.rename, root, names[0], "aside")
    check(eventually(call.done) and call.exception(), None, "such a file is moved aside without a wait")

with waiting("a file each", names[1:], lambda client, number: client.get(handles[number], SIZE), THREADS * 7 // 8):
    check(status(other.call), 0, "a lease is renewed")
done()
