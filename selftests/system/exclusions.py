"""Combinations that trigger known faults. The search avoids them, except for those that --allow names.

An entry for a whole event has the name of that event. Remove an entry together with its fault.
"""

from traits import Trait

EXCLUSIONS: dict[str, tuple[Trait, ...]] = {}
