"""One seed from start to end: the events, the return to calm, the last inspections, and the verdict."""

import asyncio
import collections
import math
import os
import time
from collections.abc import Awaitable, Callable, Coroutine
from random import Random
from typing import Any

import history
from admin import ROUTINES
from check import Checker
from clients import Mount
from cluster import LEASE_S, RETRY_S
from excuses import ALL_FAULTS, Excuses
from exports import EXPORTS
from faults import FAULTS
from handover import HANDOVERS
from history import Call, Op, Period, View, Violation
from keys import KEY_FAULTS, KEY_PROCEDURES
from machines import Failure
from packs import PACKS
from slices import SLICES
from slow_commands import SLOW_COMMANDS
from spread import SPREAD
from traits import Trait
from watchdog import WATCHED_FAULTS
from world import World

PROCEDURES = ROUTINES | HANDOVERS | EXPORTS | SPREAD | SLICES | PACKS | SLOW_COMMANDS | KEY_PROCEDURES
EVENTS: dict[str, Callable[[World, Random], Coroutine[Any, Any, None]]]
EVENTS = FAULTS | WATCHED_FAULTS | KEY_FAULTS | PROCEDURES
FAULT_LANES, ADMINISTRATORS = 2, 2
FIRST_EVENT_S = 2  # the users have begun to work by then
FIRST_EVENT_WAIT_S = 60  # for a victim that another event controls
TWICE_SHARE = 0.2  # of the procedures run twice at once
# A part that has failed repeatedly stays out of service for up to 320 s.
HANG_S = int(os.environ.get("T_HANG_S", "420")) * int(os.environ.get("T_SLOW", "1"))
SHOWN_OF_A_KIND = 2
SHOWN_PERIODS = 12


class Seed:
    def __init__(self, world: World, seconds: float) -> None:
        self.world, self.seconds = world, seconds
        self.reporters: set[str] = set()  # the clients that have reported a loss at their end
        self.start = time.monotonic()

    async def lane(self, name: str, events: list[str], end: float) -> None:
        choice = Random(f"{name} {self.world.seed}")
        while events:
            await asyncio.sleep(choice.uniform(0.2, 3))
            if time.monotonic() > end:
                return
            event = choice.choice(events)
            times = 1 + (event in PROCEDURES and choice.random() < TWICE_SHARE)
            work = [EVENTS[event](self.world, Random(choice.random())) for _ in range(times)]
            await asyncio.wait([self.world.spawn(one, event) for one in work], timeout=end - time.monotonic())

    async def first_event(self, event: str, end: float) -> None:
        """Tries other victims until the event has begun."""
        choice = Random(f"{event} {self.world.seed}")
        await asyncio.sleep(FIRST_EVENT_S)
        while not self.world.reached[event] and time.monotonic() < end + FIRST_EVENT_WAIT_S:
            work = self.world.spawn(EVENTS[event](self.world, Random(choice.random())), event)
            await asyncio.wait([work], timeout=max(end - time.monotonic(), RETRY_S))
            await asyncio.sleep(RETRY_S)

    async def disturb(self) -> None:
        for client in self.world.clients:
            await client.start_users()
        end, events = time.monotonic() + self.seconds, self.world.plan.events
        faults, procedures = [n for n in events if n not in PROCEDURES], [n for n in events if n in PROCEDURES]
        lanes = [self.lane(f"faults {number}", faults, end) for number in range(FAULT_LANES)]
        lanes += [self.lane(f"administrator {number}", procedures, end) for number in range(ADMINISTRATORS)]
        lanes += [self.first_event(event, end) for event in self.world.plan.first_events]
        await asyncio.gather(asyncio.sleep(self.seconds), *lanes)

    async def calm(self) -> None:
        while pending := [task for task in self.world.tasks if not task.done()]:
            await asyncio.wait(pending)
        for task in self.world.tasks:
            task.result()

    async def end_clients(self) -> None:
        (self.world.directory / "stop").touch()
        for client in self.world.clients:
            for user in client.users:
                await user.ended()
        for client in self.world.clients:
            if not await client.end() or client.has_saved_data():
                self.reporters.add(client.name)

    async def inspect_all(self) -> None:
        world = self.world
        if world.mirror:
            begin = time.monotonic()
            await world.cluster.insist("mirror", "sync", world.admin.volume)
            await world.inspect(View.COPY, world.mirror.mount.volume, begin)
        await world.cluster.insist("health", world.cluster.address)
        await self.unmount(world.admin)
        await self.inspect_through_new_mount(View.FINAL)

    async def inspect_through_new_mount(self, view: View, *as_of: float) -> None:
        mount = await self.world.new_mount(view)
        await self.world.inspect(view, mount.volume, *as_of)
        await self.unmount(mount)

    async def unmount(self, mount: Mount) -> None:
        if not await mount.end():
            raise Failure(f"the mount {mount.name} does not end well: {mount.service.last_words()}")

    async def restore(self) -> None:
        """Follows "Restore the metadata" and "Added shards" of docs/guide/recovery.md."""
        world, cluster = self.world, self.world.cluster
        if not world.backup:
            return
        path, begin = world.backup
        files = [str(path), *[f"{path}.shard1"] * world.plan.has(Trait.SHARD)]
        restores: list[tuple[str, ...]] = [("meta", "restore", file) for file in files]
        for server in cluster.servers[len(cluster.voters) :]:
            await server.start()
        for server in cluster.voters:
            verbs = restores if server is cluster.voters[0] else [("cluster", "rejoin")]
            for verb in verbs:
                await cluster.insist(*verb, "--yes", "--config", server.config, on=server.machine)
            await server.start()
        for server in cluster.voters:
            await server.service.started()
        await self.inspect_through_new_mount(View.BACKUP, begin)

    async def check_servers(self) -> None:
        cluster = self.world.cluster
        statuses = await asyncio.gather(*(server.service.stop() for server in cluster.servers))
        for server, status in zip(cluster.servers, statuses):
            result = await cluster.command("fsck", "--config", server.config, on=server.machine)
            if status or result.status:
                raise Failure(f"{server.name} ends with {status}, and its fsck with {result.status}: {result.output}")

    async def step(self, what: str, work: Callable[[], Awaitable[None]], extra_s: float = 0) -> None:
        task = asyncio.ensure_future(work())
        task.set_name(what)
        await asyncio.wait([task], timeout=HANG_S + extra_s)
        if not task.done():
            stuck = sorted({other.get_name() for other in [task, *self.world.tasks] if not other.done()} - {what})
            raise Failure("; ".join([f"{what} does not end", *stuck]))
        task.result()

    async def run(self) -> list[str]:
        """Returns the lines that describe the violations."""
        outage_s = self.world.long_outage_s
        try:
            await self.step("the set-up", self.world.build)
            await self.step("the work", self.disturb, self.seconds)
            await self.step("an event", self.calm, outage_s)
            await self.step("the clients' work", self.end_clients)
            await self.step("the return to health", self.inspect_all)
            await self.step("the servers' stop", self.check_servers)
            await self.step("the restore", self.restore)
        except Failure as failure:
            self.world.violations.append(Violation(str(failure)))
        return self.describe(self.judge())

    def judge(self) -> list[Violation]:
        world = self.world
        calls = history.load(world.directory / "history")
        world.reached["calls"] = len(calls)
        world.reached.update(f"calls through {call.client}" for call in calls if call.view == View.LIVE)
        reports = {(call.client, call.path) for call in calls if call.error == "EIO"}
        reports |= {(name, "") for name in self.reporters}
        excuses = Excuses(world.periods, LEASE_S, reports, 1 if world.plan.has(Trait.SINGLE_SERVER) else 3)
        self.periods = excuses.periods
        nowsync = {client.name for client in world.clients if Trait.NOWSYNC in client.traits}
        hung_before = time.monotonic() - HANG_S / 2  # after a failed step, users are still at work
        found = [*world.violations, *Checker(calls, excuses, nowsync, hung_before).violations()]
        for name in sorted(self.reporters):
            has_lost_lock = any(client == name for client, _ in reports)
            if not has_lost_lock and not excuses.during(0, math.inf, history.Kind.LOSS, client=name):
                found.append(Violation(f"{name} has lost dirty data, or does not end well"))
        for service in world.services():
            found += [Violation(f"a program ends with {status}: {service.last_words()}") for status in service.crashes]
            if any(not excuses.during(when, when, *ALL_FAULTS) for when in service.failures):
                found.append(Violation(f"a program fails without a fault: {service.log}"))
        return found

    def describe_call(self, call: Call) -> str:
        value = f"{call.value.count(chr(10))} records" if call.op in (Op.READ_LOG, Op.LIST) else call.value
        notes = [call.detail, "durable" * call.durable, "locked" * bool(call.locked_at), "open" * call.was_open]
        text = " ".join([call.user, call.op, call.key, value, *(f"({note})" for note in notes if note)])
        return f"  {call.begin - self.start:8.3f} to {call.end - self.start:8.3f}  {text}"

    def describe_period(self, period: Period) -> str:
        return f"  {period.begin - self.start:8.3f} to {period.end - self.start:8.3f}  {period.kind}: {period.what}"

    def describe(self, violations: list[Violation]) -> list[str]:
        (self.world.directory / "events.log").write_text("\n".join(map(self.describe_period, self.periods)) + "\n")
        by_kind = collections.defaultdict(list)
        for violation in violations:
            by_kind[violation.what].append(violation)
        lines = []
        for what, same in by_kind.items():
            for violation in same[:SHOWN_OF_A_KIND]:
                lines += [what if len(same) == 1 else f"{what} (one of {len(same)})"]
                lines += map(self.describe_call, violation.calls)
        if lines:
            first = min((call.end for violation in violations for call in violation.calls[-1:]), default=math.inf)
            earlier = [period for period in self.periods if period.begin < first]
            lines += ["events:", *map(self.describe_period, earlier[-SHOWN_PERIODS:])]
        return lines
