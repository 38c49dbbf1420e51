"""Procedures that hand a volume of their own to another writer, while the present one may be silent."""

import asyncio
import contextlib
from collections.abc import AsyncIterator
from pathlib import Path
from random import Random

from admin import attempt, procedure
from clients import Mount
from faults import length
from history import Kind, Violation
from machines import Failure, run
from traits import Trait
from world import RETURN_S, World


async def start_mount(world: World, volume: Path, *options: str) -> Mount:
    """It tries again until it is admitted."""
    machine = await world.network.add(f"writer{next(world.numbers)}")
    mount = Mount(machine, world.cluster, world.seed, [], "writeback_delay=3600", *options)
    mount.source += f":/{volume.name}"
    world.own_mounts.append(mount)
    await mount.prepare()
    await mount.start()
    return mount


@contextlib.asynccontextmanager
async def silenced(world: World, mount: Mount) -> AsyncIterator[None]:
    with world.period(Kind.AWAY, f"partition of {mount.name}", mount.name, RETURN_S):
        cut = await world.network.isolate(mount.machine)
        try:
            yield
        finally:
            await world.network.mend(cut)


async def new_volume(world: World, name: str) -> Path:
    volume = world.admin.point / f"{name}{next(world.numbers)}"
    await attempt(world, "volume", "create", "--shard", int(world.plan.has(Trait.SHARD)), volume)
    return volume


async def write(path: Path, text: str, *conversions: str) -> bool:
    result = await run("dd", f"of={path}", f"conv={','.join(['notrunc', *conversions])}", stdin=text.encode())
    return not result.status


async def expect(world: World, path: Path, text: str, what: str) -> None:
    if (found := (await run("cat", path)).output) != text:
        world.violations.append(Violation(f"{what}: {path} has '{found}'"))


async def move_writer(world: World, choice: Random) -> None:
    """Kubernetes moves a pod away from a node that it cannot reach, and that node returns."""
    async with procedure(world, "move-writer", []):
        volume = await new_volume(world, "claim")
        old = await start_mount(world, volume, "writer=old", "writer_token=1")
        await write(old.point / "log", "old one", *choice.choice(((), ("fsync",))))
        async with silenced(world, old):
            new = await start_mount(world, volume, "writer=new", "writer_token=2")
            if not await write(new.point / "log", "new one", "fsync"):
                raise Failure("the new writer cannot write")
        if choice.getrandbits(1):
            await new.end()
        if await write(old.point / "log", "old two", "fsync"):
            world.violations.append(Violation("a writer that was replaced gets no error"))
        await old.end()
        await expect(world, volume / "log", "new one", "a writer that was replaced has changed a file")
        if new.service.is_wanted:
            await new.end()


async def promote(world: World, choice: Random) -> None:
    """A planned promotion meets a writer that is silent."""
    assert world.mirror
    mirror, lost = world.mirror, "a planned promotion has lost a write"
    async with procedure(world, "promote", []):
        volume = await new_volume(world, "project")
        replica = await mirror.add(volume)
        await world.cluster.insist("mirror", "sync", volume)
        writer = await start_mount(world, volume)
        has_written = await write(writer.point / "file", "result")
        async with silenced(world, writer):
            await asyncio.sleep(length(choice))
            is_promoted = not (await mirror.site.command("mirror", "promote", replica)).status
            if is_promoted and has_written:
                await expect(world, replica / "file", "result", lost)
        is_stored = await writer.end() and not writer.has_saved_data()
        if not is_promoted:
            await mirror.site.insist("mirror", "promote", replica)
        if has_written and is_stored:
            await expect(world, replica / "file", "result", lost)
        await mirror.site.insist("mirror", "remove", replica)
        await world.cluster.insist("mirror", "remove", "--force", volume)


HANDOVERS = {"move-writer": move_writer, "promote": promote}
