"""What an administrator does, by docs/guide/operations.md and recovery.md."""

import asyncio
import contextlib
import re
import shutil
import time
from collections.abc import AsyncIterator
from random import Random

from cluster import RETRY_S, TARGET_SIZE, Server
from faults import suffering, traits_of_absence
from history import Kind, View, Violation
from hosts import Host
from machines import Failure, Machine, Result, run
from traits import Trait
from world import Skipped, World

JOINS_MAX = 2  # events, each with up to two nodes
OLD_MACHINE_S = 5


@contextlib.asynccontextmanager
async def procedure(world: World, name: str, traits: list[Trait], *claims: Host) -> AsyncIterator[None]:
    async with world.event(name, traits, claims):
        with world.period(Kind.COMMAND, " ".join([name, *(host.name for host in claims)]), lingers_s=0):
            yield


async def attempt(world: World, *arguments: object, on: Machine | None = None) -> str:
    begin = time.monotonic()
    return world.accept(begin, await world.cluster.command(*arguments, on=on))


async def snapshot(world: World, _: Random) -> None:
    path = world.admin.volume / ".snap" / str(next(world.numbers))
    async with procedure(world, "snapshot", []):
        begin = time.monotonic()
        world.accept(begin, await run("mkdir", path))
        await world.inspect(View.COPY, path, begin, time.monotonic())
        world.accept(begin, await run("rmdir", path))


async def sync_mirror(world: World, _: Random) -> None:
    assert world.mirror
    async with procedure(world, "sync-mirror", []):
        begin = time.monotonic()
        await attempt(world, "mirror", "sync", world.admin.volume)
        await world.inspect(View.COPY, world.mirror.mount.volume, begin)


async def backup(world: World, _: Random) -> None:
    path = world.directory / f"backup{next(world.numbers)}"
    async with procedure(world, "backup", []):
        begin = time.monotonic()
        await attempt(world, "meta", "backup", path, world.cluster.address)
        world.backup = path, begin


def lost_arguments(world: World) -> list[object]:
    """With a key file, the command needs a server's configuration. It gets one that no event strikes."""
    cluster, config = world.cluster, world.directory / "lost.conf"
    if not cluster.key_file:
        return ["meta", "lost", cluster.address]
    if not config.exists():
        settings = f"state_dir = {world.directory}", f"key_file = {cluster.key_file}"
        config.write_text("\n".join(["[server]", *settings, "[target.0]", f"path = {world.directory}/unused", ""]))
    tls = ["--tls", cluster.env["CLAUDEFS_TLS"]] if cluster.ca else []
    return ["meta", "lost", "--config", config, *tls, cluster.address]


def judge_lost(world: World, begin: float, result: Result) -> None:
    """No event destroys all copies of any data."""
    if lost := [line for line in result.output.splitlines() if line.startswith("lost:")]:
        world.violations.append(Violation(f"meta lost names {len(lost)} files, such as '{lost[0]}'"))
    world.accept(begin, result)


async def list_lost(world: World, _: Random) -> None:
    async with procedure(world, "list-lost", []):
        begin = time.monotonic()
        judge_lost(world, begin, await world.cluster.command(*lost_arguments(world)))


async def evict_client(world: World, choice: Random) -> None:
    client = choice.choice(world.clients)
    async with procedure(world, "evict-client", []):
        sessions = await world.cluster.document("client", "ls")
        for session in (session for session in sessions if f"/{client.name}/" in f"{session['name']}/"):
            with world.period(Kind.LOSS, f"eviction of {client.name}", client.name):
                await attempt(world, "client", "evict", session["id"], world.cluster.address)


async def evict_to_bucket(world: World, _: Random) -> None:
    async with procedure(world, "evict-to-bucket", []):
        await world.cluster.command("s3", "evict", world.admin.volume)  # it fails if files keep changing


async def set_quota(world: World, choice: Random) -> None:
    async with procedure(world, "set-quota", []):
        await attempt(world, "quota", "set", world.admin.volume, "--bytes", choice.choice(("100G", "1T")))


async def check_offline(world: World, server: Server) -> None:
    """If the bucket was down, this follows the advice to skip it."""
    begin, fsck = time.monotonic(), ("fsck", "--config", server.config)
    result = await world.cluster.command(*fsck, on=server.machine)
    outages = [period for period in world.periods if period.kind == Kind.NO_BUCKET]
    if "--no-s3" in result.output and any(period.overlaps(begin, time.monotonic()) for period in outages):
        result = await world.cluster.command(*fsck, "--no-s3", on=server.machine)
    if result.status:
        world.violations.append(Violation(f"fsck of {server.name} finds errors: {result.output}"))


def empty_state(server: Server) -> None:
    for entry in server.state.iterdir():
        shutil.rmtree(entry) if entry.is_dir() else entry.unlink()


async def reinstall(world: World, choice: Random) -> None:
    """A node loses its system disk, and joins with the targets that it has."""
    server = choice.choice(world.cluster.servers)
    async with procedure(world, "reinstall", [Trait.REINSTALL, *traits_of_absence(server)], server):
        with suffering(world, server, "reinstallation", Kind.FAULT):
            await server.kill()
            targets = re.findall(r'^path = "?([^"\n]+)', server.config.read_text(), re.MULTILINE)
            server.config.unlink()
            empty_state(server)
            await world.cluster.join(server, *targets)
            await server.start()


async def maintain(world: World, choice: Random) -> None:
    """Takes a node down, and checks it or empties its state directory."""
    cluster, server = world.cluster, choice.choice(world.cluster.servers)
    async with procedure(world, "maintain", traits_of_absence(server), server):
        await cluster.command("node", "ok-to-stop", server.endpoint, cluster.address)
        with suffering(world, server, "stop", Kind.FAULT):
            has_stopped_well = not await server.service.stop()
            if choice.getrandbits(1):
                empty_state(server)
            elif has_stopped_well:
                await check_offline(world, server)
            await server.start()


async def add_disk(world: World, choice: Random) -> None:
    server = choice.choice(data_nodes(world))
    disk = server.directory / f"{next(world.numbers) + 1}.img"
    async with procedure(world, "add-disk", [], server):
        add = "target", "add", "--config", server.config, "--size", TARGET_SIZE, disk
        await world.cluster.insist(*add, on=server.machine)


def data_nodes(world: World) -> list[Server]:
    has_storage_nodes = world.plan.has(Trait.STORAGE_NODES)
    return [server for server in world.cluster.servers if not (has_storage_nodes and server.is_voter)]


async def new_storage_node(world: World, *options: object) -> Server:
    cluster = world.cluster
    server = await cluster.new_server(f"new{next(world.numbers)}", is_voter=False)
    output = await cluster.join(server, "--storage", "--size", TARGET_SIZE, *options, server.journal)
    server.id = int(re.findall(r": target (\d+) of", output)[0])
    if not options and server.id in cluster.chosen_ids:
        raise Failure(f"the cluster chooses the ID {server.id} a second time")
    cluster.chosen_ids.add(server.id)
    await server.start()
    await asyncio.sleep(RETRY_S)
    await cluster.insist("node", "add", server.endpoint, cluster.address)
    return server


async def join_node(world: World, choice: Random) -> None:
    if world.reached["join-node"] >= JOINS_MAX:
        raise Skipped
    async with procedure(world, "join-node", [Trait.JOIN]):
        nodes = await asyncio.gather(*(new_storage_node(world) for _ in range(choice.randint(1, 2))))
        world.cluster.servers += nodes


async def address_of_member(world: World, node_id: int) -> str | None:
    nodes = await world.cluster.document("node", "ls")
    return next((node["address"] for node in nodes if node["id"] == node_id and node["placement"] != "waiting"), None)


async def replace_node(world: World, choice: Random) -> None:
    """A node is removed, and boots again while its successor is down. That may have been given its ID."""
    cluster = world.cluster
    if world.reached["replace-node"]:
        raise Skipped
    async with procedure(world, "replace-node", [Trait.JOIN]):
        old = await new_storage_node(world)
        while await address_of_member(world, old.id):
            await cluster.command("node", "remove", old.id, cluster.address)
            await asyncio.sleep(RETRY_S)
        await old.kill()
        new = await new_storage_node(world, *choice.choice([(), ("--first-id", old.id)]))
        with suffering(world, new, "stop", Kind.FAULT):
            await new.kill()
            await old.start()
            await asyncio.sleep(OLD_MACHINE_S)
            if await address_of_member(world, new.id) != new.endpoint:
                world.violations.append(Violation(f"the removed {old.name} has displaced {new.name}"))
            await old.kill()
            await new.start()
        cluster.servers.append(new)


async def revoke_node(world: World, choice: Random) -> None:
    """Of two new nodes, each of which may have a certificate with the other's host name, one is revoked."""
    cluster = world.cluster
    if world.reached["revoke-node"]:
        raise Skipped
    async with procedure(world, "revoke-node", [Trait.JOIN]):
        nodes = [await cluster.new_server(f"new{next(world.numbers)}", is_voter=False) for _ in range(2)]
        names = [node.name for node in nodes]
        certificates = choice.sample(names, len(names))
        for node, certificate in zip(nodes, certificates):
            await cluster.join(node, "--storage", "--size", TARGET_SIZE, node.journal, certificate=certificate)
            node.use_own_host_name()
            await node.start()
        while not set(names) <= {node["name"] for node in await cluster.document("node", "ls")}:
            await asyncio.sleep(RETRY_S)
        await cluster.command("cert", "revoke", cluster.ca, names[0], cluster.address)
        if re.search(rf"revoked +{certificates[1]}$", await cluster.insist("cert", "ls", cluster.ca), re.MULTILINE):
            world.violations.append(Violation(f"the revocation of {names[0]} shuts out {names[1]}"))
        for node in nodes:
            await node.kill()


ROUTINES = {
    "snapshot": snapshot,
    "sync-mirror": sync_mirror,
    "backup": backup,
    "list-lost": list_lost,
    "evict-client": evict_client,
    "evict-to-bucket": evict_to_bucket,
    "set-quota": set_quota,
    "maintain": maintain,
    "add-disk": add_disk,
    "join-node": join_node,
    "replace-node": replace_node,
    "reinstall": reinstall,
    "revoke-node": revoke_node,
}
