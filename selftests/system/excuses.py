"""What the contract allows after the faults of a seed (docs/reference/semantics.md, "Exceptions")."""

import dataclasses

import tree
from history import Call, Kind, Op, Period, View

DIRTY_LEASES = 7  # of silence, until a client can lose its dirty files and locks
SILENCE_MARGIN_LEASES = 1  # a silence may begin that much before its fault, and end that much later
BRIEF_LEASES = 0.125  # an absence that is shorter costs no lock
FULL_DISK = "full system disk"
ALL_FAULTS = tuple(kind for kind in Kind if kind != Kind.COMMAND)


def joined(periods: list[Period]) -> list[Period]:
    result: list[Period] = []
    for period in sorted(periods, key=lambda period: (period.client, period.begin)):
        if result and result[-1].client == period.client and period.begin <= result[-1].end:
            result[-1].end = max(result[-1].end, period.end)
        else:
            result.append(Period(**vars(period)))
    return result


class Excuses:
    def __init__(self, periods: list[Period], lease_s: float, reports: set[tuple[str, str]], voters: int) -> None:
        """Each report of a loss has its client, and a path or an empty string for all."""
        self.lease_s, self.reports, self.voters = lease_s, reports, voters
        self.periods = list(periods)
        self.absences = joined([period for period in periods if period.kind == Kind.AWAY])
        for away in self.absences:
            begin = away.begin + (DIRTY_LEASES - SILENCE_MARGIN_LEASES) * lease_s
            if begin < away.end - away.lingers_s + SILENCE_MARGIN_LEASES * lease_s:
                self.periods.append(Period(Kind.LOSS, "long silence", begin, away.end, away.client))

    def during(self, begin: float, end: float, *kinds: Kind, client: str | None = None) -> list[Period]:
        return [
            period
            for period in self.periods
            if period.kind in kinds and client in (None, period.client) and period.overlaps(begin, end)
        ]

    def may_be_silent(self, client: str, begin: float, end: float) -> list[Period]:
        """The periods in which the leader may not hear the client."""
        absences = [
            away
            for away in self.absences
            if away.client == client and away.overlaps(begin, end)
            if away.end - away.lingers_s - away.begin > BRIEF_LEASES * self.lease_s
        ]
        return absences + self.during(begin, end, Kind.FAULT)

    def may_be_silent_for_long(self, client: str, begin: float, end: float) -> bool:
        periods = [dataclasses.replace(period, client=client) for period in self.may_be_silent(client, 0, end)]
        shortest_s = (DIRTY_LEASES - 2 * SILENCE_MARGIN_LEASES) * self.lease_s
        return any(
            period.overlaps(begin, end) and period.end - period.lingers_s - period.begin > shortest_s
            for period in joined(periods)
        )

    def may_lack_space(self, call: Call) -> bool:
        """Whether a quorum may need a voter whose system disk is full."""
        faults = self.during(call.begin, call.end, Kind.FAULT)
        return len(faults) > self.voters // 2 and any(fault.what.startswith(FULL_DISK) for fault in faults)

    def may_lack(self, read: Call, write: Call) -> bool:
        """Whether the read need not see a write that has returned."""
        if write.durable:
            return False
        if read.view == View.BACKUP:
            return True
        if read.view == View.COPY and self.may_be_silent(write.client, read.begin, read.end):
            return True
        kinds = [Kind.CRASH]
        if read.view != View.FINAL or self.reports & {(write.client, write.path), (write.client, "")}:
            kinds.append(Kind.LOSS)
        return bool(self.during(write.begin, read.end, *kinds, client=write.client))

    def losses_before(self, call: Call) -> list[Period]:
        """Those of the call's client since it has last started."""
        start = max((crash.begin for crash in self.during(0, call.begin, Kind.CRASH, client=call.client)), default=0)
        return self.during(start, call.end, Kind.LOSS, client=call.client)

    def age_of_pages(self, read: Call) -> float:
        """The read may return what the file had at this time.

        A starved thread may keep a page locked, and a client without leases may be unable to drop its pages.
        """
        if read.view != View.LIVE or read.locked_at or not (read.op == Op.READ_LOG or read.path in tree.SLOT_BYTES):
            return read.begin
        periods = self.during(read.begin, read.end, Kind.STARVED, client=read.client)
        if read.was_open:
            periods += self.may_be_silent(read.client, read.begin, read.end)
        return min([read.begin, *(period.begin for period in periods)])
