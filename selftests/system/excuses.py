"""What the contract allows after the faults of a seed (docs/reference/semantics.md, "Exceptions")."""

import math

from history import Call, Kind, Period, View

DIRTY_LEASES = 7  # of silence, until a client can lose its dirty files
SILENCE_MARGIN_LEASES = 1  # the last heartbeat may precede a fault by that much


def joined(periods: list[Period]) -> list[Period]:
    result: list[Period] = []
    for period in sorted(periods, key=lambda period: (period.client, period.begin)):
        if result and result[-1].client == period.client and period.begin <= result[-1].end:
            result[-1].end = max(result[-1].end, period.end)
        else:
            result.append(Period(**vars(period)))
    return result


class Excuses:
    def __init__(self, periods: list[Period], lease_s: float, reporters: set[str]) -> None:
        """The reporters are the clients that have told of a loss."""
        self.lease_s, self.reporters = lease_s, reporters
        self.periods = list(periods)
        for away in joined([period for period in periods if period.kind == Kind.AWAY]):
            begin = away.begin + (DIRTY_LEASES - SILENCE_MARGIN_LEASES) * lease_s
            if begin < away.end:
                self.periods.append(Period(Kind.LOSS, "long silence", begin, away.end, away.client))

    def during(self, begin: float, end: float, *kinds: Kind, client: str | None = None) -> list[Period]:
        return [
            period
            for period in self.periods
            if period.kind in kinds and client in (None, period.client) and period.overlaps(begin, end)
        ]

    def any_fault(self, begin: float, end: float) -> bool:
        return bool(self.during(begin, end, *(kind for kind in Kind if kind != Kind.COMMAND)))

    def may_lack(self, read: Call, write: Call) -> bool:
        """Whether the read need not see a write that has returned."""
        if write.durable:
            return False
        if read.view == View.BACKUP or (read.view == View.COPY and self.any_fault(read.begin, read.end)):
            return True
        kinds = [Kind.CRASH]
        if read.view != View.FINAL or write.client in self.reporters:
            kinds.append(Kind.LOSS)
        return bool(self.during(write.begin, read.end, *kinds, client=write.client))

    def may_be_late(self, write: Call) -> bool:
        """A client that has lost a lease stores its dirty data later, if the file is unchanged."""
        return not write.durable and bool(self.during(write.begin, math.inf, Kind.LOSS, client=write.client))

    def has_lost_state(self, call: Call) -> bool:
        """A loss can be reported at any later time."""
        return bool(self.during(0, call.end, Kind.LOSS, client=call.client))

    def may_see_old_pages(self, read: Call) -> bool:
        """Another thread of the mount may stall in the kernel with a locked page."""
        return not read.locked_at and bool(self.during(read.begin, read.end, Kind.STARVED, client=read.client))
