"""Faults during which a server must keep feeding its service manager's watchdog."""

import asyncio
import contextlib
import ctypes
import os
import signal
import sys
import time
from collections.abc import Callable, Iterator
from pathlib import Path
from random import Random

from admin import backup
from cluster import CHECKPOINT_SETTING, Server
from faults import length, suffering
from history import Kind
from machines import POLL_S, Failure, run, send
from traits import Trait
from world import Skipped, World

PATS = 5
TIMEOUT_S = 60 * int(os.environ.get("T_SLOW", "1"))
MNT_DETACH = 2
LONG_LOG_SETTING = "checkpoint_bytes = 64M"
FILL_S = 20
FILL_LOG = "import os, sys\nfor _ in range(3000): os.mkdir(sys.argv[1]); os.rmdir(sys.argv[1])"
RUN_S, PAUSE_S, PIECES = 0.005, 0.5, 70
PROGRESS = "applies its log"


async def happens(condition: Callable[[], object]) -> bool:
    deadline = time.monotonic() + TIMEOUT_S
    while not condition() and time.monotonic() < deadline:
        await asyncio.sleep(POLL_S)
    return bool(condition())


async def expect_pats(server: Server, when: str) -> None:
    """A server that has failed meanwhile owes none."""
    pids, pats = server.service.pids(), server.manager.pats + PATS
    if not await happens(lambda: server.manager.pats >= pats or server.service.pids() != pids):
        raise Failure(f"{server.name} does not feed its watchdog {when}")


@contextlib.contextmanager
def hanging(directory: Path) -> Iterator[None]:
    """Covers it with a FUSE mount that nobody serves."""
    libc = ctypes.CDLL(None, use_errno=True)
    with Path("/dev/fuse").open("r+b", buffering=0) as device:
        options = f"fd={device.fileno()},rootmode=40000,user_id=0,group_id=0"
        if libc.mount(b"hung", bytes(directory), b"fuse", ctypes.c_ulong(0), options.encode()):
            raise Failure(f"cannot mount on {directory}: {os.strerror(ctypes.get_errno())}")
        try:
            yield
        finally:
            libc.umount2(bytes(directory), MNT_DETACH)


async def hung_key(world: World, choice: Random) -> None:
    """The key file hangs while a backup needs it, and the TLS key while SIGHUP reloads it."""
    cluster, server = world.cluster, choice.choice(world.cluster.servers)
    if not server.service.is_ready():
        raise Skipped
    async with world.event("hung-key", [Trait.HUNG_KEY], [server]):
        pids = server.service.pids()
        with suffering(world, server, "hung key", Kind.FAULT), contextlib.ExitStack() as mounts:
            mounts.enter_context(hanging(server.key_file.parent))
            if cluster.ca:
                mounts.enter_context(hanging(cluster.directory / f"tls-{server.name}"))
            send(pids, signal.SIGHUP)
            await expect_pats(server, "while its TLS key hangs")
            world.spawn(backup(world, choice), "backup")
            await asyncio.sleep(length(choice))
            await expect_pats(server, "while its key file hangs")
        send(pids, signal.SIGHUP)  # the hung reload has failed, and `health` asks for another


async def reboot(server: Server) -> None:
    await server.kill()
    server.forget_boot()
    await server.start()


async def throttle(server: Server, is_done: Callable[[], bool]) -> None:
    """Under this CPU limit, the replay of a few thousand entries takes seconds."""
    for _ in range(PIECES):
        pids = server.service.pids()
        send(pids, signal.SIGSTOP)
        await asyncio.sleep(PAUSE_S)
        send(pids, signal.SIGCONT)
        if is_done():
            return
        time.sleep(RUN_S)  # noqa: ASYNC251 - other tasks would prolong the piece


async def long_log(world: World, choice: Random) -> None:
    """A metadata server boots slowly, long after its last checkpoint."""
    server = choice.choice(world.cluster.voters)
    service, manager = server.service, server.manager

    def has_logged(text: str) -> bool:
        return text.encode() in service.log.read_bytes()[service.log_offset :]

    if world.reached["long-log"]:
        raise Skipped
    async with world.event("long-log", [Trait.FAILOVER], [server]):
        settings = server.config.read_text()
        server.config.write_text(settings.replace(CHECKPOINT_SETTING, LONG_LOG_SETTING))
        with suffering(world, server, "reboot", Kind.FAULT):
            await reboot(server)
        await run("timeout", FILL_S, sys.executable, "-Sc", FILL_LOG, world.admin.point / "long-log")
        with suffering(world, server, "slow start with a long log", Kind.FAULT):
            await reboot(server)
            manager.statuses.clear()
            await throttle(server, lambda: has_logged("has applied its log"))
            await service.started()
            await expect_pats(server, "after a start with a long log")
            if has_logged(PROGRESS):
                world.reached["replays with progress"] += 1
                if not await happens(lambda: any(PROGRESS in status for status in manager.statuses)):
                    raise Failure(f"{server.name} does not show its progress to its service manager")
        server.config.write_text(settings)


WATCHED_FAULTS = {"hung-key": hung_key, "long-log": long_log}
