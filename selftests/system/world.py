"""Everything that runs in one seed, and the rules by which events may overlap."""

import asyncio
import collections
import contextlib
import itertools
import random
import time
from collections.abc import AsyncIterator, Coroutine, Iterable, Iterator
from pathlib import Path
from typing import Any

from clients import USER, Client, Gateway, Library, Mount, Pod
from cluster import LEASE_S, Bucket, Cluster
from history import Kind, Period, View, Violation
from hosts import Host
from machines import Failure, Network, Result, Service, must
from mirror import Mirror
from plan import Plan
from traits import Trait

ROUND_TRIPS_MS = (1, 2, 10)
RETURN_S = 3 * LEASE_S  # after a fault, for clients to connect again, and for a new leader's grace period


class Skipped(Exception):
    """The event is not possible now."""


class World:
    def __init__(self, seed: int, plan: Plan, directory: Path, programs: Path, long_outage_s: float) -> None:
        self.seed, self.plan, self.directory, self.long_outage_s = seed, plan, directory, long_outage_s
        self.network = Network(programs)
        self.clients: list[Client] = []
        self.own_mounts: list[Mount] = []  # for the administrator and the inspections
        self.bucket: Bucket | None = None
        self.mirror: Mirror | None = None
        self.backup: tuple[Path, float] | None = None  # the latest, and when its command began
        self.periods: list[Period] = []
        self.violations: list[Violation] = []
        self.reached: collections.Counter[str] = collections.Counter()
        self.traits: list[Trait] = []
        self.running: list[str] = []  # events
        self.tasks: set[asyncio.Task[None]] = set()
        self.numbers = itertools.count()

    # ---- setting up

    async def build_cluster(self) -> None:
        has = self.plan.has
        self.cluster = cluster = Cluster("server", self.directory, self.network, await self.network.add("console"))
        if has(Trait.TLS):
            await cluster.enable_tls()
        if has(Trait.KEY_FILE):
            await cluster.enable_encryption()
        if has(Trait.S3):
            self.bucket = Bucket(await self.network.add("bucket"), self.directory)
            cluster.last_section = self.bucket.section
            await self.bucket.start()
        await cluster.found(1 if has(Trait.SINGLE_SERVER) else 3, 2 * has(Trait.STORAGE_NODES))
        if has(Trait.SHARD):
            members = random.Random(self.seed).sample(cluster.servers, len(cluster.voters))
            for server in members:
                server.has_metadata = True
            nodes = ",".join(str(server.id) for server in members)
            await cluster.insist("shard", "add", *(["--nodes", nodes] if len(members) > 1 else []), cluster.address)

    async def new_mount(self, name: str) -> Mount:
        mount = Mount(await self.network.add(name), self.cluster, self.seed, [])
        self.own_mounts.append(mount)
        await mount.prepare()
        await mount.start()
        return mount

    async def build_volume(self) -> None:
        has = self.plan.has  # A pod has a default mount, and its users expect durable names.
        is_drawn = random.Random(f"nowsync {self.seed}").random() < 0.5
        self.cluster.has_nowsync_volume = is_drawn and has(Trait.NOWSYNC) and not has(Trait.POD)
        self.admin = await self.new_mount("admin")
        await self.cluster.insist("volume", "create", "--shard", int(self.plan.has(Trait.SHARD)), self.admin.volume)
        if self.cluster.has_nowsync_volume:
            await self.cluster.insist("volume", "nowsync", self.admin.volume)
        if self.plan.has(Trait.ERASURE):
            await self.cluster.insist("cluster", "enable", "erasure", self.cluster.address)
            await self.cluster.insist("layout", "set", self.admin.volume, "2+1")
        await must(*USER, "populate", self.directory, "", "", *self.admin.access())
        if self.plan.has(Trait.MIRROR):
            self.mirror = Mirror(self.cluster)
            await self.mirror.start(self.admin, self.plan.has(Trait.ID_MAP))
            self.own_mounts.append(self.mirror.mount)

    async def build_clients(self) -> None:
        choice = random.Random(f"clients {self.seed}")
        own_traits = Trait.PERSIST, Trait.NOWSYNC, Trait.LIBRARY, Trait.GATEWAY, Trait.POD
        kinds = {Trait.LIBRARY: Library, Trait.GATEWAY: Gateway, Trait.POD: Pod}
        shared = [feature for feature in self.plan.features if feature not in own_traits]
        wanted = {"first": [], "second": []} | {str(trait): [trait] for trait in own_traits if self.plan.has(trait)}
        for name, traits in wanted.items():
            machine = await self.network.add(name, choice.choice(ROUND_TRIPS_MS) * self.plan.has(Trait.LATENCY))
            if traits and traits[0] in kinds:
                client = kinds[traits[0]](machine, self.cluster, self.seed, shared + traits)
            else:
                delay = f"writeback_delay={choice.choice((1, 5, 3600))}"
                client = Mount(machine, self.cluster, self.seed, shared + traits, delay)
            await client.prepare()
            await client.start()
            self.clients.append(client)

    async def build(self) -> None:
        for name in "history", "board":
            (self.directory / name).mkdir()
        (self.directory / "board").chmod(0o1777)
        await self.build_cluster()
        await self.build_volume()
        await self.build_clients()

    def hosts(self) -> list[Host]:
        others = [*([self.bucket] if self.bucket else []), *(self.mirror.agents if self.mirror else [])]
        return [*self.cluster.servers, *self.clients, *others]

    def services(self) -> list[Service]:
        """Also those that no event strikes."""
        remote = self.mirror.site.servers if self.mirror else []
        daemons = [service for host in [*self.hosts(), *remote, *self.own_mounts] for service in host.services]
        return daemons + [user for client in self.clients for user in client.users]

    # ---- events

    def spawn(self, work: Coroutine[Any, Any, None], name: str) -> asyncio.Task[None]:
        async def guarded() -> None:
            try:
                await work
            except Skipped:
                pass
            except Failure as failure:
                self.violations.append(Violation(f"{name}: {failure}"))

        task = asyncio.create_task(guarded(), name=name)
        self.tasks.add(task)
        return task

    @contextlib.contextmanager
    def period(self, kind: Kind, what: str, client: str = "", lingers_s: float = RETURN_S) -> Iterator[Period]:
        period = Period(kind, what, time.monotonic(), client=client, lingers_s=lingers_s)
        self.periods.append(period)
        try:
            yield period
        finally:
            period.end = time.monotonic() + lingers_s

    def accept(self, begin: float, result: Result) -> str:
        """A command may fail during a fault, or beside another command. Its event then ends."""
        others = [period for period in self.periods if period.overlaps(begin, time.monotonic())]
        if result.status and len(others) > 1:
            raise Skipped
        if result.status:
            raise Failure(f"a command exits with {result.status} although nothing else happens: {result.output}")
        return result.output

    @contextlib.asynccontextmanager
    async def event(self, name: str, traits: Iterable[Trait] = (), claims: Iterable[Host] = ()) -> AsyncIterator[None]:
        """Raises Skipped if the traits are excluded now, or if another event controls one of the hosts."""
        traits, machines = list(traits), [host.machine for host in claims]
        if not self.plan.admits(self.traits + traits) or any(machine.is_claimed for machine in machines):
            raise Skipped
        self.reached.update([name, *(" + ".join(sorted((name, other))) for other in self.running)])
        self.traits += traits
        self.running.append(name)
        for machine in machines:
            machine.is_claimed = True
        try:
            yield
        finally:
            for machine in machines:
                machine.is_claimed = False
            self.running.remove(name)
            self.spawn(self.settle(traits), f"the return after {name}")

    async def settle(self, traits: list[Trait]) -> None:
        """The traits of an event last until the clients have returned."""
        await asyncio.sleep(RETURN_S if {Trait.CLIENT_AWAY, Trait.FAILOVER} & set(traits) else 0)
        for trait in traits:
            self.traits.remove(trait)

    async def inspect(self, view: View, directory: Path, *as_of: float) -> None:
        """Records the reading of every file."""
        name = f"{view}.{next(self.numbers)}"
        options = "--mount", directory, "--view", view, "--as-of", *as_of
        await must(*USER, "inspect", self.directory, name, name, *options)
        self.reached[f"inspection of a {view} view"] += 1
