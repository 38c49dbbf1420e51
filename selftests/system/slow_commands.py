"""Commands that are held up in a library call by the shim of lib/failures/hold.sh."""

import asyncio
import contextlib
import os
import signal
import time
from collections.abc import AsyncIterator
from pathlib import Path
from random import Random

from admin import judge_lost, lost_arguments, procedure
from machines import Failure, Result, run, send, until
from world import Skipped, World

SHIM = Path(os.environ.get("T_DIR", ""), "hold.so")
DELAYS_S = (1, 17, 17, 25)  # a leader waits 15 s for a silent command
DELETION_S = 75  # a dead object stays for 60 s
REWRITE = 'for i in 1 2 3; do dd if=/dev/urandom of="$0-$i" bs=300k count=1 conv=fsync || exit; done'


class HeldCommand:
    def __init__(self, directory: Path, process: asyncio.subprocess.Process) -> None:
        self.directory, self.process = directory, process
        self.ending = asyncio.create_task(process.communicate())

    async def end(self, number: signal.Signals | None = None) -> Result:
        """Without a signal, it goes on."""
        if not number:
            (self.directory / "go").touch()
        elif self.process.returncode is None:
            send([self.process.pid], number)
        output, _ = await self.ending
        return Result(await self.process.wait(), output.decode(errors="replace").strip())


@contextlib.asynccontextmanager
async def held(world: World, call: str, *arguments: object) -> AsyncIterator[HeldCommand]:
    """The command waits in that call, unless it has ended before."""
    directory = world.directory / f"held{next(world.numbers)}"
    directory.mkdir()
    options = os.environ.get("ASAN_OPTIONS", "") + ":verify_asan_link_order=0"
    words = ["env", f"HOLD={call}", f"LD_PRELOAD={SHIM}", f"ASAN_OPTIONS={options}", "claudefs"]
    process = await asyncio.create_subprocess_exec(
        *world.cluster.console.enter,
        *words,
        *map(str, arguments),
        stdin=asyncio.subprocess.DEVNULL,
        stdout=asyncio.subprocess.PIPE,
        stderr=asyncio.subprocess.STDOUT,
        cwd=directory,
        env=os.environ | world.cluster.env,
    )
    command = HeldCommand(directory, process)
    try:
        await until(lambda: (directory / "held").exists() or command.ending.done())
        world.reached[f"commands held in {call}"] += not command.ending.done()
        yield command
    finally:
        await command.end(signal.SIGKILL)


def held_backup(world: World, call: str) -> contextlib.AbstractAsyncContextManager[HeldCommand]:
    return held(world, call, "meta", "backup", "out/meta", world.cluster.address)


async def slow_backup(world: World, choice: Random) -> None:
    """If it counts as the latest backup, an earlier one that is still under way fails."""
    async with procedure(world, "slow-backup", []), held_backup(world, "fsync") as earlier:
        begin = time.monotonic()
        world.accept(begin, await run("mkdir", world.admin.point / earlier.directory.name))
        async with held_backup(world, choice.choice(("fwrite", "fsync"))) as slow:
            await asyncio.sleep(choice.choice(DELAYS_S))
            world.accept(begin, await slow.end())
        world.backup = slow.directory / "out/meta", begin
        if not (await earlier.end()).status:
            raise Failure("a slow backup reports success, but an earlier one then counts as the latest")


async def interrupted_backup(world: World, choice: Random) -> None:
    async with procedure(world, "interrupted-backup", []), held_backup(world, "fsync") as command:
        await asyncio.sleep(choice.uniform(0, 3))
        await command.end(choice.choice((signal.SIGKILL, signal.SIGTERM)))
        if left := list(command.directory.glob("out/*")):
            raise Failure(f"an interrupted backup leaves {left[0]}")


async def slow_list_lost(world: World, _: Random) -> None:
    """Files are rewritten after the command has its images, and their old objects are deleted before it goes on."""
    if world.reached["commands held in mkdtemp"] or "slow-list-lost" in world.running:
        raise Skipped
    rewrite = "sh", "-c", REWRITE, world.admin.point / "rewritten"
    async with procedure(world, "slow-list-lost", []):
        begin = time.monotonic()
        world.accept(begin, await run(*rewrite))
        async with held(world, "mkdtemp", *lost_arguments(world)) as command:
            world.accept(begin, await run(*rewrite))
            await asyncio.wait([command.ending], timeout=DELETION_S)
            judge_lost(world, begin, await command.end())


SLOW_COMMANDS = {
    "slow-backup": slow_backup,
    "interrupted-backup": interrupted_backup,
    "slow-list-lost": slow_list_lost,
}
