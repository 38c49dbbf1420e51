"""Combinations that trigger known faults. The search avoids them, except for those that --allow names.

An entry for a whole event has the name of that event. Remove an entry together with its fault.
"""

from traits import Trait

EXCLUSIONS: dict[str, tuple[Trait, ...]] = {
    # A gateway that starts before the servers runs without its export.
    "early-gateway": (Trait.GATEWAY_RESTART, Trait.FAILOVER),
    # A gateway refuses locks in snapshots.
    "gateway-lock-in-snapshot": (Trait.GATEWAY_LOCKS, Trait.SNAPSHOT_LOCKS),
}
