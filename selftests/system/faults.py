"""The faults. Each chooses its victims and its length freely, and undoes itself."""

import asyncio
import contextlib
import mmap
import os
import re
import signal
import time
from collections.abc import Iterator
from pathlib import Path
from random import Random

import tree
from clients import Client, Gateway, Library, Mount
from cluster import DOWN_OUT_S, LEASE_S, RETRY_S, Bucket, Server
from history import Kind
from hosts import Host
from machines import both_ways, send, until
from traits import Trait
from world import RETURN_S, Skipped, World

LENGTHS_S = (0.2, 1, 1, 3, 3, 6, 6, 10, 15, 22, 35)
BUCKET_RETURN_S = 30  # a server pauses after its requests have failed
BLOCK_BYTES = 4096
DETECTION_S = 45
REJOIN = b"claudefs cluster rejoin"
REBUILT = b" is rebuilt: "


def length(choice: Random) -> float:
    return choice.choice(LENGTHS_S) * choice.uniform(0.8, 1.2)


def any_host(world: World, choice: Random) -> Host:
    return choice.choice(choice.choice([world.cluster.servers, world.clients, world.hosts()]))


def traits_of_absence(host: Host) -> list[Trait]:
    if isinstance(host, Client):
        return [Trait.CLIENT_AWAY]
    return [Trait.FAILOVER] if isinstance(host, Server) and host.has_metadata else []


def traits_of_restart(host: Host) -> list[Trait]:
    if isinstance(host, Client):
        return [Trait.GATEWAY_RESTART] if isinstance(host, Gateway) else []
    return traits_of_absence(host)


@contextlib.contextmanager
def suffering(world: World, host: Host, what: str, client_kind: Kind) -> Iterator[None]:
    what = f"{what} of {host.name}"
    if isinstance(host, Client):
        period = world.period(client_kind, what, host.name, RETURN_S if client_kind == Kind.AWAY else 0)
    elif isinstance(host, Bucket):
        period = world.period(Kind.NO_BUCKET, what, lingers_s=BUCKET_RETURN_S)
    else:
        period = world.period(Kind.FAULT if traits_of_absence(host) else Kind.SIDE_FAULT, what)
    with period:
        yield


async def start_again(host: Host) -> None:
    await (host.restart() if isinstance(host, Client) else host.start())


async def switch_off(world: World, host: Host, seconds: float) -> None:
    with suffering(world, host, "power cut", Kind.CRASH):
        cut = await world.network.isolate(host.machine)
        await host.kill()
        host.forget_boot()
        await asyncio.sleep(seconds)
        await world.network.mend(cut)
        await start_again(host)


async def power_off(world: World, name: str, outages_s: dict[Host, float]) -> None:
    traits = {trait for host in outages_s for trait in traits_of_restart(host)}
    async with world.event(name, traits, outages_s):
        await asyncio.gather(*(switch_off(world, host, seconds) for host, seconds in outages_s.items()))


async def kill(world: World, choice: Random) -> None:
    host = any_host(world, choice)
    async with world.event("kill", traits_of_restart(host), [host]):
        with suffering(world, host, "kill", Kind.CRASH):
            await host.kill()
            await asyncio.sleep(choice.choice((0, 1, 5)))
            await start_again(host)


async def restart(world: World, choice: Random) -> None:
    host = choice.choice([host for host in world.hosts() if not isinstance(host, Mount | Library)])
    service = choice.choice([service for service in host.services if service.log.stem != "mounter"])
    async with world.event("restart", traits_of_restart(host), [host]):
        client_kind = Kind.CRASH if traits_of_restart(host) else Kind.SIDE_FAULT
        with suffering(world, host, f"restart of {service.log.stem}", client_kind):
            await service.stop()
            await asyncio.sleep(choice.choice((0, 1, 5)))
            await service.start()


async def takeover(world: World, choice: Random) -> None:
    """The daemon of a persistent mount dies, or is replaced."""
    mount = next(host for host in world.clients if isinstance(host, Mount) and Trait.PERSIST in host.traits)
    async with world.event("takeover", [Trait.CLIENT_AWAY], [mount]):
        with suffering(world, mount, "takeover", Kind.AWAY):
            if choice.getrandbits(1):
                world.accept(time.monotonic(), await world.cluster.command("upgrade", mount.point, on=mount.machine))
            else:
                send([pid for pid in mount.daemon_pids() if pid not in mount.service.pids()], signal.SIGKILL)


async def power_cut(world: World, choice: Random) -> None:
    """The machines return in any order."""
    share = choice.choice((0.2, 0.6, 1))
    hosts = [host for host in world.hosts() if choice.random() < share] or [any_host(world, choice)]
    await power_off(world, "power-cut", {host: length(choice) for host in hosts})


async def old_machine(world: World, choice: Random) -> None:
    """It returns after the cluster has begun to do without it."""
    await power_off(world, "old-machine", {any_host(world, choice): DOWN_OUT_S * choice.uniform(1.5, 3)})


async def storage_outage(world: World, choice: Random) -> None:
    nodes = [server for server in world.cluster.servers if not server.is_voter]
    is_long = world.long_outage_s and not world.reached["storage-outage"]
    seconds = world.long_outage_s if is_long else length(choice)
    await power_off(world, "storage-outage", {node: seconds + choice.uniform(0, 3) for node in nodes})


async def partition(world: World, choice: Random) -> None:
    host = any_host(world, choice)
    servers = [server for server in world.cluster.servers if server is not host]
    if not servers:
        raise Skipped
    some = choice.sample(servers, choice.randint(1, len(servers)))
    others = [None] if choice.getrandbits(1) else [server.machine for server in some]
    directions = list(both_ways(host.machine, others))[choice.choice((slice(None), slice(None), slice(0, None, 2)))]
    traits = traits_of_absence(host) or [trait for server in some for trait in traits_of_absence(server)][:1]
    async with world.event("partition", traits):
        names = "all" if others == [None] else ", ".join(server.name for server in some)
        way = "from" if len(directions) > len(others) else "towards"
        with suffering(world, host, f"partition {way} {names},", Kind.AWAY):
            cut = await world.network.cut(directions)
            await asyncio.sleep(length(choice))
            await world.network.mend(cut)


async def await_port(world: World, client: Client, seconds: float) -> None:
    with suffering(world, client, "switch restart", Kind.AWAY):
        cut = await world.network.isolate(client.machine)
        await asyncio.sleep(seconds)
        await world.network.mend(cut)


async def switch_restart(world: World, choice: Random) -> None:
    """It cuts off all clients, whose ports are not ready at the same time."""
    async with world.event("switch-restart", [Trait.CLIENT_AWAY]):
        seconds = choice.uniform(2, 4) * LEASE_S
        await asyncio.gather(*(await_port(world, client, seconds + choice.uniform(0, 3)) for client in world.clients))


async def slow_link(world: World, choice: Random) -> None:
    """A server's link stays fast enough for heartbeats, because all clients would be away otherwise."""
    host = any_host(world, choice)
    kbits, queue_ms = (choice.choice((200, 2000)), 2000) if isinstance(host, Client) else (8000, 100)
    async with world.event("slow-link", traits_of_absence(host), [host]):
        with suffering(world, host, f"link at {kbits} kbit/s", Kind.AWAY):
            await world.network.throttle(host.machine, kbits, queue_ms)
            await asyncio.sleep(length(choice))
            await world.network.throttle(host.machine, 0, 0)


async def stall(world: World, choice: Random) -> None:
    """A daemon gets no processor, once or again and again as under a CPU limit."""
    host = any_host(world, choice)
    seconds, pieces = length(choice), choice.choice((1, 1, 20))
    async with world.event("stall", traits_of_absence(host), [host]):
        with suffering(world, host, f"stall in {pieces} pieces", Kind.AWAY):
            pids = host.daemon_pids() if isinstance(host, Client) else host.pids()
            for _ in range(pieces):
                send(pids, signal.SIGSTOP)
                await asyncio.sleep(seconds / pieces)
                send(pids, signal.SIGCONT)
                await asyncio.sleep(0.02)


def schedule(pids: list[int], processors: set[int], policy: int) -> None:
    for pid in pids:
        with contextlib.suppress(ProcessLookupError):
            os.sched_setaffinity(pid, processors)
            os.sched_setscheduler(pid, policy, os.sched_param(0))


async def starve_jobs(world: World, choice: Random) -> None:
    client = choice.choice([client for client in world.clients if not isinstance(client, Library)])
    processors = os.sched_getaffinity(0)
    async with world.event("starve-jobs", [Trait.STARVED_JOBS], [client]):
        with world.period(Kind.STARVED, f"starved users of {client.name}", client.name, lingers_s=1):
            loop = await asyncio.create_subprocess_exec("sh", "-c", "while :; do :; done")
            schedule([loop.pid], {max(processors)}, os.SCHED_OTHER)
            for _ in range(choice.randint(5, 15)):
                schedule(client.user_pids(), {max(processors)}, os.SCHED_IDLE)
                await asyncio.sleep(choice.uniform(0.2, 1))
                schedule(client.user_pids(), processors, os.SCHED_OTHER)
                await asyncio.sleep(0.1)
            loop.kill()
            await loop.wait()


async def full_system_disk(world: World, choice: Random) -> None:
    """A runaway log fills the disk, perhaps while its machine boots."""

    async def fill(server: Server, reboots: bool, seconds: float) -> None:
        with suffering(world, server, "full system disk", Kind.FAULT):
            if reboots:
                await server.kill()
                server.forget_boot()
                await server.start()
            with (server.state / "runaway.log").open("wb", buffering=0) as log:
                for _ in range(int(seconds * 20)):
                    free = os.statvfs(server.state)
                    with contextlib.suppress(OSError):
                        os.posix_fallocate(log.fileno(), os.fstat(log.fileno()).st_size, free.f_bfree * free.f_bsize)
                    await asyncio.sleep(0.05)
            (server.state / "runaway.log").unlink()

    servers = choice.sample(world.cluster.servers, choice.randint(1, len(world.cluster.servers)))
    async with world.event("full-system-disk", [Trait.FULL_SYSTEM_DISK, Trait.FAILOVER], servers):
        await asyncio.gather(*(fill(server, choice.random() < 0.5, choice.uniform(2, 10)) for server in servers))


def metadata_places(path: Path, with_data: bool = False) -> list[int]:
    """It recognizes metadata by the name of a result. The leading dot of the pattern makes the search fast."""
    owners = [rf"(?<={user}\.)(?<!{tree.RESULTS}/{user}\.)" for user in ("first", "second")]
    names = re.compile(rf"\.(?:{'|'.join(owners)})\d+-\d+(?![\d\n])".encode())
    if with_data:  # a file begins with its token
        names = re.compile(rb"\.(?:(?<=first\.)|(?<=second\.))\d+-\d+")
    places, end = [], 0
    with path.open("r+b") as file, mmap.mmap(file.fileno(), 0) as image, contextlib.suppress(OSError):
        while True:  # until ENXIO after the last extent
            start = os.lseek(file.fileno(), end, os.SEEK_DATA)
            end = os.lseek(file.fileno(), start, os.SEEK_HOLE)
            places += [match.start() for match in names.finditer(image, start, end)]
    if not places:
        raise Skipped
    return places


def spoil(path: Path, choice: Random, with_data: bool = False) -> None:
    """Changes a bit or a whole block that has metadata, or with_data also the data of a small file."""
    places = metadata_places(path, with_data)
    with path.open("r+b") as file, mmap.mmap(file.fileno(), 0) as image:
        place = choice.choice(places)
        if choice.getrandbits(1):
            distance, bit, token = choice.randint(-64, 64), 1 << choice.randrange(8), image[place : place + 6]
            # Most copies in a state are on free pages, so each gets the bit.
            for copy in [at for at in places if image[at : at + 6] == token] if with_data else [place]:
                image[copy + distance] ^= bit
        else:
            place -= place % BLOCK_BYTES
            image[place : place + BLOCK_BYTES] = choice.randbytes(BLOCK_BYTES)


def server_to_damage(world: World, choice: Random) -> Server:
    """Only one copy is damaged in a seed."""
    if world.reached["damaged-state"] or world.reached["damaged-journal"]:
        raise Skipped
    return choice.choice(world.cluster.voters)


async def damaged_state(world: World, choice: Random) -> None:
    server = server_to_damage(world, choice)
    async with world.event("damaged-state", [Trait.DAMAGED_STATE, Trait.FAILOVER], [server]):
        with suffering(world, server, "damaged state", Kind.FAULT):
            service, deadline = server.service, time.monotonic() + DETECTION_S
            rebuilds, crashes = service.log.read_bytes().count(REBUILT), len(service.crashes)
            spoil(choice.choice(sorted(server.state.rglob("data.mdb"))), choice, with_data=True)
            # Damage on a free page is never found.
            await until(lambda: service.log.read_bytes().count(REBUILT) > rebuilds or time.monotonic() > deadline)
            world.reached["rebuilt states"] += service.log.read_bytes().count(REBUILT) > rebuilds
            del service.crashes[crashes:]  # LMDB trusts the structure of its pages


async def start_or_rejoin(world: World, server: Server) -> None:
    """The command fails until the other servers have a leader."""
    service = server.service

    def asks_to_rejoin() -> bool:
        return REJOIN in service.log.read_bytes()[offset:]

    while True:
        offset = service.log.stat().st_size
        await server.start()
        await until(lambda: asks_to_rejoin() or service.has_ended() or service.is_ready())
        if not asks_to_rejoin():
            return
        await service.stop()
        rejoin = await world.cluster.command("cluster", "rejoin", "--yes", "--config", server.config, on=server.machine)
        world.reached["replaced journals"] += not rejoin.status
        await asyncio.sleep(RETRY_S)


async def recover_single_server(world: World, server: Server) -> None:
    """fsck tells which shard needs it. A recovery evicts all clients."""
    cluster, has_recovered = world.cluster, False
    with contextlib.ExitStack() as periods:
        for client in [*world.clients, *world.own_mounts]:
            periods.enter_context(world.period(Kind.LOSS, f"recovery under {client.name}", client.name))
        for shard in range(1 + world.plan.has(Trait.SHARD)):
            fsck = await cluster.command("fsck", "--no-s3", "--config", server.config, on=server.machine)
            if not fsck.status or (not shard and re.search("journal of group [1-9]", fsck.output)):
                continue
            options = "--shard", shard, "--yes", "--config", server.config
            has_recovered |= not (await cluster.command("cluster", "recover", *options, on=server.machine)).status
        await server.start()
        world.reached["replaced journals"] += has_recovered
        if has_recovered:
            await cluster.insist("cluster", "accept", "--yes", cluster.address)
            if world.mirror:
                await world.mirror.resume()


async def damaged_journal(world: World, choice: Random) -> None:
    """The administrator follows "A damaged journal" of docs/guide/recovery.md.

    A single server stops in order, because otherwise no copy of the damaged entries would be left.
    """
    server, is_single = server_to_damage(world, choice), world.plan.has(Trait.SINGLE_SERVER)
    metadata_places(server.journal)  # skips the event until there is something to damage
    async with world.event("damaged-journal", [Trait.DAMAGED_JOURNAL, Trait.FAILOVER], [server]):
        with suffering(world, server, "damaged journal", Kind.FAULT):
            if is_single:
                await server.service.stop()
            else:
                await server.kill()
                server.forget_boot()
            with contextlib.suppress(Skipped):
                spoil(server.journal, choice)
            await (recover_single_server if is_single else start_or_rejoin)(world, server)


FAULTS = {
    "kill": kill,
    "restart": restart,
    "takeover": takeover,
    "power-cut": power_cut,
    "old-machine": old_machine,
    "storage-outage": storage_outage,
    "partition": partition,
    "switch-restart": switch_restart,
    "slow-link": slow_link,
    "stall": stall,
    "starve-jobs": starve_jobs,
    "full-system-disk": full_system_disk,
    "damaged-state": damaged_state,
    "damaged-journal": damaged_journal,
}
