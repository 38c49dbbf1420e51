"""Judges a history by the consistency contract. Each violation names the calls that contradict each other."""

import collections
import itertools
import math
import re
from collections.abc import Iterator

import tree
from access import Lock
from excuses import Excuses
from history import Call, Kind, Op, View, Violation

CHANGES = (Op.WRITE, Op.CREATE, Op.APPEND)
ERRORS_OF_A_CRASH = ("", "ECONNABORTED", "ECONNRESET", "EIO", "ENOTCONN")
HELD_UP_LEASES = 4  # a client that is away delays other files by one lease time


def overlap(first: Call, second: Call) -> bool:
    return first.begin < second.end and second.begin < first.end


def settled_at(write: Call) -> float:
    """After this time the write cannot replace another one any more."""
    return write.end if write.succeeded else math.inf


def is_unique(call: Call) -> bool:
    """Only one write has the call's value."""
    return call.value not in (tree.ABSENT, tree.EMPTY, tree.PARTIAL, tree.TORN) and call.key not in tree.MODES


class Checker:
    def __init__(self, calls: list[Call], excuses: Excuses, nowsync_clients: set[str], hung_before: float) -> None:
        self.hung_before = hung_before
        self.calls, self.excuses, self.nowsync_clients = calls, excuses, nowsync_clients
        self.by_path: dict[str, list[Call]] = collections.defaultdict(list)
        self.removals: dict[str, list[Call]] = collections.defaultdict(list)
        for call in calls:
            self.by_path[call.path].append(call)
            if call.orders:
                self.removals[call.user].append(call)
        # The reads of each value. One by another client proves that the value was stored.
        self.seen: dict[tuple[str, str], list[Call]] = collections.defaultdict(list)
        for call in calls:
            if call.op == Op.READ and call.succeeded and call.view == View.LIVE:
                self.seen[call.key, call.value].append(call)
        self.last_log_reads: dict[str, tuple[Call, list[str]]] = {}

    def violations(self) -> Iterator[Violation]:
        for call in self.calls:
            if not call.succeeded:
                yield from self.check_failure(call)
            elif call.op == Op.READ:
                yield from self.check_read(call)
            elif call.op == Op.READ_LOG:
                yield from self.check_log(call)
            elif call.op == Op.LIST:
                yield from self.check_listing(call)
            elif call.op == Op.CREATE:
                yield from self.check_progress(call)
        for path in tree.COUNTERS:
            yield from self.check_exclusion(path)
            yield from self.check_fence(path)

    def changes(self, path: str) -> list[Call]:
        return [call for call in self.by_path[path] if call.op in CHANGES]

    def reads(self, path: str) -> list[Call]:
        return [call for call in self.by_path[path] if call.op == Op.READ and call.succeeded]

    def must_see(self, read: Call, write: Call) -> bool:
        if not write.succeeded or write.end >= read.begin:
            return False
        begin = self.excuses.age_of_pages(read)
        witnesses = self.seen[write.key, write.value] if is_unique(write) else []
        was_stored = any(other.client != write.client and other.end < begin for other in witnesses)
        was_stored |= read.view != View.BACKUP and self.was_ordered(write, begin)
        return write.end < begin and (was_stored or not self.excuses.may_lack(read, write))

    def was_ordered(self, write: Call, before: float) -> bool:
        """Whether a removal by its user has stored this closed file."""
        if write.value != tree.FULL:
            return False
        removal = next((call for call in self.removals[write.user] if write.end < call.begin), None)
        if not removal or removal.end >= before or self.excuses.may_lack_space(removal):
            return False
        return not self.excuses.during(write.begin, removal.end, Kind.LOSS, Kind.CRASH, client=write.client)

    def check_read(self, read: Call) -> Iterator[Violation]:
        initial = Call("", "", Op.WRITE, read.key, tree.initial_value(read.key), 0, 0, durable=True)
        changes = [write for write in self.changes(read.path) if write.begin < read.end]
        writes = [initial, *(write for write in changes if write.key == read.key)]
        latest = next(write for write in reversed(writes) if self.must_see(read, write))
        possible = [write for write in writes if settled_at(write) >= latest.begin]
        if read.value in (write.value for write in possible):
            yield from self.check_agreement(read, writes)
            return
        if read.value == tree.PARTIAL and writes[-1].value == tree.FULL and latest is not writes[-1]:
            return
        if read.torn_bytes and self.may_be_mixed(read, changes, possible):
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
        races = read.view == View.LIVE and any(overlap(read, write) for write in changes)
        tokens = [write.value for write in possible]
        return tree.is_mix_of(bytes.fromhex(read.torn_bytes), tree.SLOT_BYTES[read.path], tokens, with_zeros=races)

    def check_agreement(self, read: Call, writes: list[Call]) -> Iterator[Violation]:
        """Once a read has shown the order of two overlapping writes, later reads keep it."""
        by_value = {write.value: write for write in writes if is_unique(write)}
        others = [
            other
            for other in self.reads(read.path)
            if other.key == read.key and other.view == View.LIVE and other.value != read.value
            if other.value in by_value and other.end < self.excuses.age_of_pages(read)
        ]
        if others and read.value in by_value:
            old, new = by_value[read.value], by_value[others[-1].value]
            if self.must_see(others[-1], old) and self.must_see(read, new):
                yield Violation("a read returns a write that had been replaced", [old, new, others[-1], read])

    def check_log(self, read: Call) -> Iterator[Violation]:
        appends = {call.value: call for call in self.changes(read.path) if call.begin < read.end}
        unsure = {token for token, call in appends.items() if not self.must_see(read, call)}
        pieces = re.split(r"[\0\n]", read.value)
        records = [piece for piece in pieces if piece in appends and f"{piece}\n" in read.value]
        if not self.has_only_appends(read.value, set(appends), unsure):
            yield Violation("a log has bytes that no call has appended", [read])
        for token, count in collections.Counter(records).items():
            if count > 1:
                yield Violation("an append has taken effect twice", [appends[token], read])
        for token in appends.keys() - unsure - set(records):
            if f"{token}\n" not in read.value:
                yield Violation("a log lacks an append that had returned", [appends[token], read])
        for first, second in itertools.pairwise(appends[token] for token in records):
            if settled_at(second) < first.begin:
                yield Violation("a log has its appends in the wrong order", [second, first, read])
        previous, others = self.last_log_reads.get(read.path, (read, records))
        common = set(records) & set(others)
        if [token for token in records if token in common] != [token for token in others if token in common]:
            yield Violation("two reads of a log disagree on the order of its appends", [previous, read])
        self.last_log_reads[read.path] = read, records

    @staticmethod
    def has_only_appends(log: str, tokens: set[str], unsure: set[str]) -> bool:
        """An append that the read need not see may have left a part of its bytes, or zeros."""
        *lines, rest = log.split("\n")
        remains = [line for line in lines if line not in tokens] + [rest] * bool(rest)
        if not unsure:
            return not remains
        for line in remains:
            whole = max((token for token in tokens if line.endswith(token)), key=len, default="")
            if not all(any(part in token for token in unsure) for part in line.removesuffix(whole).split("\0")):
                return False
        return True

    def check_listing(self, listing: Call) -> Iterator[Violation]:
        """No result is ever removed."""
        paths = collections.Counter(f"{listing.key}/{name}" for name in listing.value.splitlines())
        creates = {call.key: call for call in self.calls if call.op == Op.CREATE and call.begin < listing.end}
        for path, count in paths.items():
            if count > 1 or path not in creates:
                yield Violation("a listing has a name twice, or one that nobody has created", [listing])
        for path in creates.keys() - paths.keys():
            if self.must_see(listing, creates[path]):
                yield Violation("a listing lacks a file whose creation had returned", [creates[path], listing])

    def locks_of(self, *calls: Call) -> list[Call]:
        grants = [call.locked_at for call in calls]
        return [call for call in self.by_path[calls[0].path] if call.op == Op.LOCK and call.end in grants]

    def check_exclusion(self, path: str) -> Iterator[Violation]:
        """A call that succeeds shows that its lock was held from the grant until the call began."""
        calls = [call for call in [*self.changes(path), *self.reads(path)] if call.succeeded and call.locked_at]
        for write in (call for call in calls if call.op == Op.WRITE):
            for other in calls:
                if other.user != write.user and other.locked_at < write.begin and write.locked_at < other.begin:
                    what = "a user holds a lock beside another's exclusive one"
                    yield Violation(what, [*self.locks_of(write, other), write, other])

    def check_fence(self, path: str) -> Iterator[Violation]:
        """A write under a lock never takes effect after the next holder has read the file."""
        reads = self.reads(path)
        for write in self.changes(path):
            later = (read for read in reads if read.locked_at > write.locked_at and read.value != write.value)
            if missed := next(later, None):
                for read in reads:
                    if read.value == write.value and read.begin > missed.end:
                        yield Violation("a write takes effect after its lock has passed on", [write, missed, read])

    def check_progress(self, create: Call) -> Iterator[Violation]:
        if create.end - create.begin < HELD_UP_LEASES * self.excuses.lease_s:
            return
        periods = self.excuses.during(create.begin, create.end, *Kind)
        absent = {period.client for period in periods}
        if len(absent) == 1 and not absent & {"", create.client, *self.nowsync_clients}:
            yield Violation("one client that is away holds up a file that it has never used", [create])

    def check_failure(self, call: Call) -> Iterator[Violation]:
        crashes = self.excuses.during(call.locked_at or call.begin, call.end, Kind.CRASH, client=call.client)
        if crashes and call.error in ERRORS_OF_A_CRASH:
            return
        if call.end == math.inf and call.begin < self.hung_before:
            yield Violation("a call does not end", [call])
        elif call.error and not self.may_fail(call):
            yield Violation(f"a call fails with {call.error}", [call])

    def may_fail(self, call: Call) -> bool:
        if call.error in ("EIO", "ESTALE", "ENOENT") and self.may_report_loss(call):
            return True
        if call.error == "ESTALE" and call.key in tree.NAMES:
            return any(other is not call and overlap(call, other) for other in self.changes(call.key))
        if call.error == "ENOSPC" and call.op not in (Op.READ, Op.READ_LOG, Op.LIST):
            return self.excuses.may_lack_space(call)
        if call.error != "EIO":
            return False
        lacks_bucket = call.op != Op.CREATE and self.excuses.during(call.begin, call.end, Kind.NO_BUCKET)
        return bool(lacks_bucket) or self.may_have_lost_lock(call)

    def may_report_loss(self, call: Call) -> bool:
        """A loss can be reported at any later time, but only for a file that was in use before its end."""
        end = max((loss.end for loss in self.excuses.losses_before(call)), default=0)
        uses = [other for other in self.by_path[call.path] if other.op not in (Op.READ, Op.READ_LOG, Op.LIST)]
        was_used = any(other.client == call.client and other.begin < end for other in [call, *uses])
        return was_used or bool(end and not call.path)

    def may_have_lost_lock(self, call: Call) -> bool:
        """Only a conflicting request takes a lock from a client that is silent for as long as its dirty files last."""
        since = call.locked_at or call.begin
        if not (call.locked_at or call.op == Op.LOCK):
            return False
        own = next((lock.value for lock in self.locks_of(call)), call.value)
        contested = any(
            other.op == Op.LOCK and other.client != call.client and Lock.EXCLUSIVE in (other.value, own)
            for other in self.by_path[call.path]
            if other.begin < call.end and since < other.end
        )
        return contested and self.excuses.may_be_silent_for_long(call.client, since, call.end)
