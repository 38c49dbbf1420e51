"""Judges a history by the consistency contract. Each violation names the calls that contradict each other."""

import collections
import itertools
import math
from collections.abc import Iterator

import tree
from access import Lock
from excuses import Excuses
from history import Call, Kind, Op, View, Violation

CHANGES = (Op.WRITE, Op.CREATE, Op.APPEND)
HELD_UP_LEASES = 4  # a client that is away delays other files by one lease time


def overlap(first: Call, second: Call) -> bool:
    return first.begin < second.end and second.begin < first.end


class Checker:
    def __init__(self, calls: list[Call], excuses: Excuses, nowsync_clients: set[str], hung_before: float) -> None:
        self.hung_before = hung_before
        self.calls, self.excuses, self.nowsync_clients = calls, excuses, nowsync_clients
        self.by_path: dict[str, list[Call]] = collections.defaultdict(list)
        for call in calls:
            self.by_path[call.path].append(call)
        # The reads of each value. One by another client proves that the value was stored.
        self.seen: dict[tuple[str, str], list[Call]] = collections.defaultdict(list)
        for call in calls:
            if call.op == Op.READ and call.succeeded and call.view == View.LIVE:
                self.seen[call.key, call.value].append(call)

    def violations(self) -> Iterator[Violation]:
        for call in self.calls:
            if not call.succeeded:
                yield from self.check_failure(call)
            elif call.op == Op.READ:
                yield from self.check_read(call)
            elif call.op == Op.READ_LOG:
                yield from self.check_log(call)
            elif call.op == Op.CREATE:
                yield from self.check_progress(call)
        for path in tree.COUNTERS:
            yield from self.check_exclusion(path)

    def changes(self, path: str) -> list[Call]:
        return [call for call in self.by_path[path] if call.op in CHANGES]

    def settled_at(self, write: Call) -> float:
        """After this time the write cannot take effect any more."""
        return write.end if write.succeeded and not self.excuses.may_be_late(write) else math.inf

    def must_see(self, read: Call, write: Call) -> bool:
        if not write.succeeded or write.end >= read.begin:
            return False
        is_unique = write.value not in (tree.ABSENT, tree.EMPTY) and write.key not in tree.MODES
        witnesses = self.seen[write.key, write.value] if is_unique else []
        was_stored = any(other.client != write.client and other.end < read.begin for other in witnesses)
        return was_stored or not self.excuses.may_lack(read, write)

    def check_read(self, read: Call) -> Iterator[Violation]:
        initial = Call("", "", Op.WRITE, read.key, tree.initial_value(read.key), 0, 0, durable=True)
        changes = [write for write in self.changes(read.path) if write.begin < read.end]
        writes = [initial, *(write for write in changes if write.key == read.key)]
        latest = max((write for write in writes if self.must_see(read, write)), key=lambda write: write.begin)
        possible = [write for write in writes if self.settled_at(write) >= latest.begin]
        if read.value in (write.value for write in possible):
            return
        if read.value == tree.PARTIAL and writes[-1].value == tree.FULL and latest is not writes[-1]:
            return
        if read.path in tree.SLOT_BYTES and self.may_be_mixed(read, changes, possible):
            return
        sources = [write for write in writes if write.value == read.value and write is not initial]
        shown = [*sources[-1:], *([] if latest is initial else [latest]), read]
        if read.value == tree.TORN:
            yield Violation("a read returns bytes that no call has written", shown)
        elif read.view in (View.FINAL, View.BACKUP):
            yield Violation("a write is lost without a report", shown)
        else:
            yield Violation("a read does not see a call that had returned", shown)

    def may_be_mixed(self, read: Call, changes: list[Call], possible: list[Call]) -> bool:
        """A slot can span several requests, and shares its pages with its neighbours."""
        if read.view == View.LIVE and self.excuses.may_see_old_pages(read):
            return True
        if read.value != tree.TORN:
            return False
        return len(possible) > 1 or (read.view == View.LIVE and any(overlap(read, write) for write in changes))

    def check_log(self, read: Call) -> Iterator[Violation]:
        appends = {call.value: call for call in self.changes(read.path) if call.begin < read.end}
        unsure = [call for call in appends.values() if not self.must_see(read, call)]
        if read.view == View.LIVE and self.excuses.may_see_old_pages(read):
            return
        *lines, rest = read.value.split("\n")
        records = [line for line in lines if line in appends]
        if not unsure and (rest or records != lines):
            yield Violation("a log has bytes that no call has appended", [read])
        for token, count in collections.Counter(records).items():
            if count > 1:
                yield Violation("an append has taken effect twice", [appends[token], read])
        for token in appends.keys() - records:
            if appends[token] not in unsure and f"{token}\n" not in read.value:
                yield Violation("a log lacks an append that had returned", [appends[token], read])
        for first, second in itertools.pairwise(appends[token] for token in records):
            if self.settled_at(second) < first.begin:
                yield Violation("a log has its appends in the wrong order", [second, first, read])

    def check_exclusion(self, path: str) -> Iterator[Violation]:
        """A write that succeeds shows that its lock was held from the grant until the write began."""
        writes = sorted((call for call in self.changes(path) if call.succeeded), key=lambda call: call.locked_at)
        for first, second in itertools.pairwise(writes):
            if second.locked_at < first.begin:
                grants = first.locked_at, second.locked_at
                locks = [call for call in self.by_path[path] if call.op == Op.LOCK and call.end in grants]
                yield Violation("two users hold one exclusive lock", [*locks, first, second])

    def check_progress(self, create: Call) -> Iterator[Violation]:
        if create.end - create.begin < HELD_UP_LEASES * self.excuses.lease_s:
            return
        periods = self.excuses.during(create.begin, create.end, *Kind)
        absent = {period.client for period in periods}
        if len(absent) == 1 and not absent & {"", create.client, *self.nowsync_clients}:
            yield Violation("one client that is away holds up a file that it has never used", [create])

    def check_failure(self, call: Call) -> Iterator[Violation]:
        if self.excuses.during(call.locked_at or call.begin, call.end, Kind.CRASH, client=call.client):
            return
        if call.end == math.inf and call.begin < self.hung_before:
            yield Violation("a call does not end", [call])
        elif call.error and not self.may_fail(call):
            yield Violation(f"a call fails with {call.error}", [call])

    def may_fail(self, call: Call) -> bool:
        if call.error in ("EIO", "ESTALE", "ENOENT") and self.excuses.has_lost_state(call):
            return True
        if call.error == "ESTALE" and call.key in tree.NAMES:
            return any(other is not call and overlap(call, other) for other in self.changes(call.key))
        if call.error == "EIO" and self.excuses.during(call.begin, call.end, Kind.NO_BUCKET):
            return True
        return call.error == "EIO" and self.may_have_lost_lock(call)

    def may_have_lost_lock(self, call: Call) -> bool:
        """Only a conflicting request takes a lock from a client that is silent."""
        since = call.locked_at or call.begin
        if not (call.locked_at or call.op == Op.LOCK):
            return False
        contested = any(
            other.op == Op.LOCK and other.value == Lock.EXCLUSIVE and other.client != call.client
            for other in self.by_path[call.path]
            if other.begin < call.end and since < other.end
        )
        silent = self.excuses.during(since, call.end, Kind.AWAY, client=call.client)
        return contested and bool(silent or self.excuses.during(since, call.end, Kind.FAULT))
