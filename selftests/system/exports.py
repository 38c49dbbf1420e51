"""A procedure that changes the directory behind the export of a gateway of its own."""

import asyncio
import sys
import time
from pathlib import Path
from random import Random

from admin import attempt, procedure
from clients import NFS_PORT, Gateway
from cluster import RETRY_S
from handover import new_volume
from history import Violation
from machines import Failure, run
from traits import Trait
from world import World

PROBE = [sys.executable, "-BS", Path(__file__).with_name("export_probe.py")]


async def probe(world: World, gateway: Gateway, *arguments: object) -> str:
    begin = time.monotonic()
    return world.accept(begin, await run(*gateway.machine.enter, *PROBE, gateway.port, *arguments))


async def move(world: World, _: Gateway, top: Path) -> None:
    """It is cancelled if it would have to wait for a crashed client, which may have had dirty data there."""
    while (result := await world.cluster.command("volume", "move", "--shard", 0, "--yes", top.parent)).status:
        if "lost its lease" in result.output:
            await world.cluster.insist("volume", "move", "--shard", 1, "--yes", top.parent)
            return
        await asyncio.sleep(RETRY_S)
    world.reached["moved exports"] += 1


async def replace(world: World, _: Gateway, top: Path) -> None:
    begin, aside = time.monotonic(), top.with_suffix(".old")
    world.accept(begin, await run("mv", top, aside))
    await attempt(world, "clone", aside, top)
    world.accept(begin, await run("rm", "-r", aside))


async def kill(_: World, gateway: Gateway, __: Path) -> None:
    await gateway.kill()
    await gateway.restart()


async def move_export(world: World, choice: Random) -> None:
    """A client extends a file, and keeps the root's handle."""
    plans = [[replace], [kill, replace], [replace, kill]] + [[move], [move, kill]] * world.plan.has(Trait.SHARD)
    async with procedure(world, "move-export", []):
        top, size = await new_volume(world, "export") / "top", choice.randrange(1, 1 << 20)
        world.accept(time.monotonic(), await run("install", "-Dm", "666", "/dev/null", top / "file"))
        number = next(world.numbers)
        gateway = Gateway(await world.network.add(f"exporter{number}"), world.cluster, world.seed, [])
        gateway.exported, gateway.port = str(top.relative_to(world.admin.point)), NFS_PORT + number
        await gateway.prepare()
        await gateway.start()
        try:
            root = await probe(world, gateway, "extend", size)
            for step in choice.choice(plans):
                await step(world, gateway, top)
            if (found := await probe(world, gateway, "measure", root)) != str(size):
                world.violations.append(Violation(f"the export of {top} shows '{found}' for a size of {size}"))
        finally:
            await gateway.end()
        if gateway.service.crashes:
            raise Failure(f"a gateway crashes: {gateway.service.last_words()}")


EXPORTS = {"move-export": move_export}
