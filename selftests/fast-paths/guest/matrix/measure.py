"""measure.py MOUNT COLUMN METRICS-PORT: runs every pattern, and prints a line for each cell.

A cell's cost is the CPU time of the whole guest: programs, kernel, client and server.
"""

import ctypes
import os
import socket
import sys
import time

from patterns import PATTERNS, PROGRAMS, become_user, paths_of

WARM_READ_PASSES = 4  # A single one is so short that a timer would distort it.
QUIET_SECONDS, QUIET_SHARE, QUIET_TRIES = 0.005, 0.1, 400
mount, column, metrics_port = sys.argv[1:]
libc = ctypes.CDLL(None)
schedstat = os.open("/proc/schedstat", os.O_RDONLY)
root = os.open(mount, os.O_RDONLY)


def busy_ns():
    """The kernel adds a task's time when the task leaves the CPU."""
    return int(os.pread(schedstat, 4096, 0).partition(b"cpu0")[2].split()[6])


def busy_ns_when_quiet():
    """Waits for the work that a pass has left to the background."""
    now = busy_ns()
    for _ in range(QUIET_TRIES):
        time.sleep(QUIET_SECONDS)
        before, now = now, busy_ns()
        if now - before < QUIET_SECONDS * QUIET_SHARE * 1e9:
            break
    return now


def fetched_bytes():
    with socket.socket() as connection:
        connection.connect(("127.0.0.1", int(metrics_port)))
        connection.sendall(b"GET /metrics HTTP/1.0\r\n\r\n")
        lines = connection.makefile("rb").read().splitlines()
    (line,) = (line for line in lines if b"data_fetched_bytes_total" in line and line[:1] != b"#")
    return int(line.split()[-1])


class Program:
    """A process of an ordinary user, which visits its share of a pattern's files on request."""

    def __init__(self, rank):
        self.channel, other_end = socket.socketpair()
        self.pid = os.fork()
        if not self.pid:
            become_user()
            self.serve(other_end, rank)
            os._exit(0)
        other_end.close()
        self.wait()

    def serve(self, channel, rank):
        self.channel.close()
        shares = {
            (index, programs): paths_of(pattern, mount, column, programs)[rank::programs]
            for index, pattern in enumerate(PATTERNS)
            for programs in PROGRAMS
        }
        channel.send(b".")
        while request := channel.recv(3):
            index, programs, passes = request
            for path in shares[index, programs] * passes:
                PATTERNS[index].visit(path)
            channel.send(b".")

    def wait(self):
        assert self.channel.recv(1), "a program has failed"

    def end(self):
        self.channel.shutdown(socket.SHUT_WR)
        os.waitpid(self.pid, 0)


def run(pattern, programs, passes):
    """Returns the cost of one file."""
    before = busy_ns_when_quiet()
    for program in programs:
        program.channel.send(bytes((PATTERNS.index(pattern), len(programs), passes)))
    for program in programs:
        program.wait()
    if pattern.writes:
        assert libc.syncfs(root) == 0
    return (busy_ns_when_quiet() - before) // (passes * pattern.files)


def measure(pattern, programs):
    """The bytes of a warm cell are those of all passes after the first."""
    start = fetched_bytes()
    cost = run(pattern, programs, 1)
    cold = fetched_bytes()
    print(column, pattern.name, len(programs), "cold", cold - start, cost, sep="\t")
    cost = run(pattern, programs, 1)
    if not pattern.writes:  # The cache has admitted the data at that second read.
        cost = run(pattern, programs, WARM_READ_PASSES)
    print(column, pattern.name, len(programs), "warm", fetched_bytes() - cold, cost, sep="\t")


def main():
    programs = [Program(rank) for rank in range(max(PROGRAMS))]
    for pattern in PATTERNS:
        for count in PROGRAMS:
            measure(pattern, programs[:count])
    for program in programs:
        program.end()


main()
