"""Machines as network namespaces around a router, and the programs that run on them.

The router is the namespace of the search itself. It cuts links with policy rules, which drop
forwarded packets silently.
"""

import asyncio
import contextlib
import dataclasses
import itertools
import os
import signal
import time
from collections.abc import Callable, Iterator
from pathlib import Path

POLL_S = 0.05
RESTART_S = 1
CONFIGURATION_ERROR = 2  # systemd does not restart a server after this status


class Failure(Exception):
    """A step that must work has failed."""


@dataclasses.dataclass
class Result:
    status: int
    output: str


async def run(*command: object, stdin: bytes = b"", env: dict[str, str] | None = None) -> Result:
    pipe = asyncio.subprocess.PIPE
    process = await asyncio.create_subprocess_exec(
        *map(str, command), stdin=pipe, stdout=pipe, stderr=asyncio.subprocess.STDOUT, env=os.environ | (env or {})
    )
    output, _ = await process.communicate(stdin)
    return Result(await process.wait(), output.decode(errors="replace").strip())


async def must(*command: object, stdin: bytes = b"", env: dict[str, str] | None = None) -> str:
    result = await run(*command, stdin=stdin, env=env)
    if result.status:
        raise Failure(f"{' '.join(map(str, command))} exits with {result.status}: {result.output}")
    return result.output


async def until(condition: Callable[[], object]) -> None:
    while not condition():
        await asyncio.sleep(POLL_S)


def send(pids: list[int], number: signal.Signals) -> None:
    for pid in pids:
        with contextlib.suppress(ProcessLookupError):
            os.kill(pid, number)


class Machine:
    def __init__(self, name: str, number: int) -> None:
        self.name, self.address, self.device = name, f"10.79.{number}.2", f"link{number}"
        self.namespace = Path("/run/netns", name)
        self.enter = ["nsenter", f"--net={self.namespace}"]
        self.is_claimed = False  # an event starts or stops its programs

    def pids(self) -> list[int]:
        """The search has its own PID namespace, so these are all its own processes."""
        inode, found = self.namespace.stat().st_ino, []
        for entry in Path("/proc").glob("[0-9]*"):
            with contextlib.suppress(OSError):
                if (entry / "ns/net").stat().st_ino == inode:
                    found.append(int(entry.name))
        return found


class Service:
    """A daemon that starts again after a failure, as under systemd."""

    def __init__(self, machine: Machine, log: Path, command: list[object], ready: str = "") -> None:
        self.machine, self.log, self.command, self.ready = machine, log, command, ready
        self.env: dict[str, str] = {}
        self.restarts = True
        self.final_statuses = [CONFIGURATION_ERROR]
        self.process: asyncio.subprocess.Process | None = None
        self.supervisor: asyncio.Task[None] | None = None
        self.is_wanted = False
        self.log_offset = 0
        self.crashes: list[int] = []  # the statuses of ends that no event has caused
        self.failures: list[float] = []  # the times of other ends with an error

    async def spawn(self) -> asyncio.subprocess.Process:
        with self.log.open("ab") as log:
            self.log_offset = log.tell()
            return await asyncio.create_subprocess_exec(
                *self.machine.enter,
                *map(str, self.command),
                stdin=asyncio.subprocess.DEVNULL,
                stdout=log,
                stderr=log,
                env=os.environ | self.env,
                cwd=self.log.parent,  # so that a core dump goes with its seed; `crashes` decides whether that fails
            )

    async def supervise(self) -> None:
        while self.process and (status := await self.process.wait()) and self.is_wanted:
            if status < 0 or not self.restarts:
                self.crashes.append(status)
            else:
                self.failures.append(time.monotonic())
            if not self.restarts or status in self.final_statuses:
                return
            await asyncio.sleep(RESTART_S)
            if self.is_wanted:
                self.process = await self.spawn()

    async def start(self) -> None:
        self.is_wanted, self.process = True, await self.spawn()
        self.supervisor = asyncio.create_task(self.supervise())

    def has_ended(self) -> bool:
        return not self.supervisor or self.supervisor.done()

    def is_ready(self) -> bool:
        return self.ready.encode() in self.log.read_bytes()[self.log_offset :]

    def last_words(self) -> str:
        return f"{self.log.name}: {''.join(self.log.read_text(errors='replace').splitlines()[-1:])}"

    async def started(self) -> None:
        await until(lambda: self.has_ended() or self.is_ready())
        if self.has_ended():
            raise Failure(f"a program does not start: {self.last_words()}")

    def pids(self) -> list[int]:
        return [self.process.pid] if self.process and self.process.returncode is None else []

    async def ended(self) -> int:
        await until(self.has_ended)
        return await self.process.wait() if self.process else 0

    async def stop(self, number: signal.Signals = signal.SIGTERM) -> int:
        self.is_wanted = False
        while not self.has_ended():  # it may just be starting again
            send(self.pids(), number)
            await asyncio.wait([self.supervisor] if self.supervisor else [], timeout=60)
        status = await self.ended()
        if status < 0 and status not in (-number, -signal.SIGKILL):
            self.crashes.append(status)
        return status


class Network:
    def __init__(self, programs: Path) -> None:
        self.programs = programs
        self.machines: list[Machine] = []
        self.links: list[asyncio.subprocess.Process] = []
        self.numbers, self.priorities = itertools.count(1), itertools.count(100)
        Path("/proc/sys/net/ipv4/ip_forward").write_text("1")

    async def add(self, name: str, round_trip_ms: int = 0) -> Machine:
        machine = Machine(name, next(self.numbers))
        router, device = machine.address[:-1] + "1", machine.device
        await must("ip", "netns", "add", name)
        if round_trip_ms:
            link = "--rtt", str(round_trip_ms), machine.namespace, f"/proc/{os.getpid()}/ns/net"
            self.links.append(await asyncio.create_subprocess_exec(self.programs / "wanlink", *link))
            await until(lambda: "wan0:" in Path("/proc/net/dev").read_text())
        first = f"set wan0 name {device}" if round_trip_ms else f"add {device} type veth peer name wan0 netns {name}"
        outside = f"link {first}\naddress add {router}/24 dev {device}\nlink set {device} up\n"
        await must("ip", "-batch", "-", stdin=outside.encode())
        inside = f"link set lo up\naddress add {machine.address}/24 dev wan0\nlink set wan0 up\n"
        await must(*machine.enter, "ip", "-batch", "-", stdin=f"{inside}route add default via {router}\n".encode())
        self.machines.append(machine)
        return machine

    async def cut(self, directions: list[tuple[Machine | None, Machine | None]]) -> int:
        """Drops the packets from each first machine to its second. None stands for all. Returns a handle."""
        priority = next(self.priorities)
        ends = [[machine.address if machine else "all" for machine in pair] for pair in directions]
        rules = [f"rule add priority {priority} from {source} to {target} blackhole\n" for source, target in ends]
        await must("ip", "-batch", "-", stdin="".join(rules).encode())
        return priority

    async def isolate(self, machine: Machine) -> int:
        return await self.cut(list(both_ways(machine, [None])))

    async def mend(self, handle: int) -> None:
        while not (await run("ip", "rule", "delete", "priority", handle)).status:
            pass

    async def throttle(self, machine: Machine, kbits: int, queue_ms: int) -> None:
        """With a rate of 0, it removes the limit."""
        limit = ["tbf", "rate", f"{kbits}kbit", "burst", "16k", "latency", f"{queue_ms}ms"] if kbits else []
        for enter, device in ([], machine.device), (machine.enter, "wan0"):
            await must(*enter, "tc", "qdisc", "add" if kbits else "delete", "dev", device, "root", *limit)


def both_ways(machine: Machine, others: list[Machine | None]) -> Iterator[tuple[Machine | None, Machine | None]]:
    for other in others:
        yield machine, other
        yield other, machine
