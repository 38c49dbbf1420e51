"""Small histories that the checker must reject or accept. It prints TAP."""

import math
import sys

import tree
from check import Checker
from cluster import LEASE_S
from excuses import FULL_DISK, Excuses
from history import Call, Kind, Op, Period, View
from plan import Plan, Wishes, selectable
from seed import EVENTS

SLOT, COUNTER, LOG, RESULT = "slots/page#0", "counters/0", "logs/0", "results/a-1"
SIZE = tree.SLOT_BYTES["slots/page"]


def call(op):
    def make(client, key, value, begin, end=None, **rest):
        return Call(client, client, op, key, value, begin, end or begin + 0.1, **rest)

    return make


read, write, create, append, read_log, listing, lock = map(
    call, (Op.READ, Op.WRITE, Op.CREATE, Op.APPEND, Op.READ_LOG, Op.LIST, Op.LOCK)
)


def period(kind, begin, end, client="", lingers_s=0):
    return Period(kind, "", begin, end + lingers_s, client, lingers_s)


def torn_read(second_half):
    data = tree.content("a1", SIZE)[: SIZE // 2] + second_half[SIZE // 2 :]
    return read("c", SLOT, tree.TORN, 30, torn_bytes=data.hex(), view=View.FINAL)


KILLED_WRITE = [write("a", SLOT, "a1", 1, math.inf), period(Kind.CRASH, 2, 3, "a")]
KILLED_APPEND = [append("a", LOG, "a-17", 1, math.inf), period(Kind.CRASH, 2, 3, "a"), append("b", LOG, "b-1", 4)]
OVERLAPPING = [write("a", SLOT, "a1", 1, 2), write("b", SLOT, "b1", 1.5, 2.5)]
DIRTY = [create("a", RESULT, tree.EMPTY, 1, durable=True), write("a", RESULT, tree.FULL, 2)]
EVICTION = period(Kind.LOSS, 3, 15, "a")
LOST = read("c", RESULT, tree.EMPTY, 30, view=View.FINAL)
STARVED = [period(Kind.STARVED, 5, 9, "b"), read("b", SLOT, tree.INITIAL, 7)]
TAKEN_LOCK = [
    lock("a", COUNTER, "exclusive", 1, 1.5),
    lock("b", COUNTER, "exclusive", 2, 8),
    read("b", COUNTER, tree.INITIAL, 9, locked_at=8),
]
FENCED = write("a", COUNTER, "a1", 11, locked_at=1.5, error="EIO")
SILENCE = period(Kind.AWAY, 2, 10, "a", lingers_s=12)
LONG_FAULT = period(Kind.FAULT, 2, 30)
CRASH = period(Kind.CRASH, 5, 6, "a")
REMOVAL = write("a", tree.NAMES[0], tree.ABSENT, 3, orders=True)
FULL = Period(Kind.FAULT, FULL_DISK, 1, 5)
NO_SPACE = write("a", SLOT, "a1", 2, error="ENOSPC")

# Each example has a part of the expected violation, or nothing if the contract allows it.
EXAMPLES = {
    "a stale read": ("does not see", write("a", SLOT, "a1", 1), read("b", SLOT, tree.INITIAL, 2)),
    "a killed write in part": ("", *KILLED_WRITE, torn_read(tree.content(tree.INITIAL, SIZE))),
    "other bytes after a killed write": ("no call has written", *KILLED_WRITE, torn_read(bytes(SIZE))),
    "a killed append in part": ("", *KILLED_APPEND, read_log("c", LOG, "a-\0\0b-1\n", 30)),
    "other bytes after a killed append": ("no call has appended", *KILLED_APPEND, read_log("c", LOG, "xy\nb-1\n", 30)),
    "either of two overlapping writes": ("", *OVERLAPPING, read("a", SLOT, "a1", 3), read("b", SLOT, "a1", 4)),
    "mounts that disagree": ("replaced", *OVERLAPPING, read("a", SLOT, "a1", 3), read("b", SLOT, "b1", 4)),
    "appends in two orders": (
        "disagree",
        *(append(client, LOG, client, 1) for client in "ab"),
        read_log("a", LOG, "a\nb\n", 2),
        read_log("b", LOG, "b\na\n", 3),
    ),
    "a listing without a new file": ("lacks a file", *DIRTY, listing("b", tree.RESULTS, "", 3)),
    "a listing with a name twice": ("twice", *DIRTY, listing("b", tree.RESULTS, "a-1\na-1\n", 3)),
    "a reported loss": ("", *DIRTY, EVICTION, write("a", RESULT, tree.FULL, 20, error="EIO"), LOST),
    "a report for another file": ("without a report", *DIRTY, EVICTION, read("a", SLOT, "", 4, error="EIO"), LOST),
    "an error on a file that is new since an eviction": ("fails", EVICTION, create("a", RESULT, "", 20, error="EIO")),
    "an evicted client's data over a later write": (
        "without a report",
        write("a", SLOT, "a1", 1),
        EVICTION,
        write("b", SLOT, "b1", 6, durable=True),
        read("c", SLOT, "a1", 30, view=View.FINAL),
    ),
    "a stale read after a short silence": ("does not see", *DIRTY, SILENCE, read("b", RESULT, tree.EMPTY, 30)),
    "a starved mount's old page": ("", write("a", SLOT, "a1", 6), *STARVED),
    "a page that was old before the starvation": ("does not see", write("a", SLOT, "a1", 1), *STARVED),
    "a fenced write": ("", *TAKEN_LOCK, LONG_FAULT, FENCED),
    "a lock that is lost to a short silence": ("fails", *TAKEN_LOCK, SILENCE, FENCED),
    "a closed file that is lost in a crash": ("", *DIRTY, CRASH, LOST),
    "the same after a removal": ("without a report", *DIRTY, REMOVAL, CRASH, LOST),
    "a fenced write that takes effect": ("passed on", *TAKEN_LOCK, LONG_FAULT, FENCED, read("c", COUNTER, "a1", 30)),
    "a lock that is lost to a storage outage": ("fails", *TAKEN_LOCK, period(Kind.SIDE_FAULT, 2, 10), FENCED),
    "no space with one full voter": ("fails", FULL, NO_SPACE),
    "no space with a full voter in the quorum": ("", FULL, period(Kind.FAULT, 1, 5), NO_SPACE),
    "two holders of a lock": ("beside", *TAKEN_LOCK, write("a", COUNTER, "a1", 11, locked_at=1.5)),
}


def results():
    for name, (expected, *items) in EXAMPLES.items():
        calls = sorted((item for item in items if isinstance(item, Call)), key=lambda item: item.begin)
        reports = {(item.client, item.path) for item in calls if item.error == "EIO"}
        excuses = Excuses([item for item in items if isinstance(item, Period)], LEASE_S, reports, voters=3)
        found = [violation.what for violation in Checker(calls, excuses, set(), hung_before=0).violations()]
        is_right = any(expected in what for what in found) if expected else not found
        yield is_right, f"{name} is {'rejected' if expected else 'accepted'}: {found}"
    wishes = Wishes(frozenset(), frozenset(), only_included=False, allowed=frozenset())
    names = selectable(wishes, list(EVENTS))
    plans = [Plan(seed, wishes, list(EVENTS)) for seed in range(len(names))]
    missed = [name for name, plan in zip(names, plans) if name not in [*plan.features, *plan.first_events]]
    yield not missed, f"consecutive seeds have each feature and event in turn: {missed}"


if __name__ == "__main__":
    verdicts = list(results())
    for number, (passed, what) in enumerate(verdicts, 1):
        print(f"{'ok' if passed else 'not ok'} {number} - {what}")
    print(f"1..{len(verdicts)}")
    sys.exit(not all(passed for passed, _ in verdicts))
