"""Events in which one server cannot use the bucket, while uploads have to go on."""

import asyncio
from collections.abc import Iterator
from contextlib import contextmanager
from random import Random

from admin import procedure
from cluster import Server
from faults import BUCKET_RETURN_S, length, suffering
from history import Kind
from machines import both_ways, must
from traits import Trait
from world import World


async def any_leader(world: World, choice: Random) -> Server:
    leaders = {shard["leader"] for shard in await world.cluster.document("shard", "ls")}
    servers = world.cluster.servers
    return choice.choice([server for server in servers if server.endpoint in leaders] or servers)


@contextmanager
def without_bucket(world: World, server: Server, what: str) -> Iterator[None]:
    outage = world.period(Kind.NO_BUCKET, f"{what} of {server.name}", lingers_s=BUCKET_RETURN_S)
    with suffering(world, server, what, Kind.FAULT), outage:
        yield


async def expect_uploads(world: World) -> None:
    """The seed fails if this never ends."""
    if world.bucket and len(world.cluster.voters) > 1:
        await world.cluster.insist("s3", "flush", world.cluster.address)
        world.reached["flushes beside a server without the bucket"] += 1


async def cut_off_bucket(world: World, choice: Random) -> None:
    """A leader loses its route to the bucket, until the others have uploaded everything."""
    assert world.bucket
    server = await any_leader(world, choice)
    async with world.event("cut-off-bucket", [Trait.BUCKET_CUT, Trait.FAILOVER]):
        with without_bucket(world, server, "cut from the bucket"):
            cut = await world.network.cut(list(both_ways(server.machine, [world.bucket.machine])))
            await asyncio.sleep(length(choice))
            await expect_uploads(world)
            await world.network.mend(cut)


async def change_key(world: World, choice: Random) -> None:
    """Follows docs/guide/encryption.md, but one server restarts before it gets the new key."""
    cluster, new_key = world.cluster, world.directory / f"key{next(world.numbers)}"
    assert cluster.key_file

    async def change_on(server: Server) -> None:
        await cluster.insist("key", "change", "--config", server.config, new_key, on=server.machine)

    late = await any_leader(world, choice)
    async with procedure(world, "change-key", [Trait.KEY_CHANGE, Trait.FAILOVER], late):
        await must("claudefs", "key", "create", new_key)
        cluster.key_file.write_text(new_key.read_text() + cluster.key_file.read_text())
        with without_bucket(world, late, "outdated key"):
            for server in choice.sample(cluster.servers, len(cluster.servers)):
                if server is not late:
                    await change_on(server)
            await late.kill()
            await late.start()
            await expect_uploads(world)
            await change_on(late)


KEY_FAULTS = {"cut-off-bucket": cut_off_bucket}
KEY_PROCEDURES = {"change-key": change_key}
