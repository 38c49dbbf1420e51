"""What a seed does: its features, its events, and the combinations that it avoids."""

import collections
import dataclasses
import random
from collections.abc import Iterable

from exclusions import EXCLUSIONS
from traits import FEATURES, IMPOSSIBLE, PREREQUISITES, Trait

FEATURE_SHARE = 0.45
EVENT_SHARE = 0.4
SINGLE_SERVER_SHARE = 0.15


@dataclasses.dataclass(frozen=True)
class Wishes:
    """The features and events that the command line names."""

    included: frozenset[str]
    omitted: frozenset[str]
    only_included: bool
    allowed: frozenset[str]  # exclusions that are lifted


class Plan:
    def __init__(self, seed: int, wishes: Wishes, event_names: list[str]) -> None:
        self.exclusions = {name: traits for name, traits in EXCLUSIONS.items() if name not in wishes.allowed}
        self.features: list[Trait] = []
        choice = random.Random(f"plan {seed}")

        def is_chosen(name: str, share: float) -> bool:
            by_chance = choice.random() < share and not wishes.only_included
            return name not in wishes.omitted and (name in wishes.included or by_chance)

        candidates = choice.sample(FEATURES, len(FEATURES))
        candidates.sort(key=lambda feature: (feature not in wishes.included, feature in PREREQUISITES))
        for feature in candidates:
            share = SINGLE_SERVER_SHARE if feature == Trait.SINGLE_SERVER else FEATURE_SHARE
            needed = PREREQUISITES.get(feature)
            if is_chosen(feature, share) and (not needed or self.has(needed)) and self.admits([feature]):
                self.features.append(feature)
        self.events = [name for name in event_names if is_chosen(name, EVENT_SHARE) and name not in self.exclusions]

    def has(self, feature: Trait) -> bool:
        return feature in self.features

    def admits(self, traits: Iterable[Trait]) -> bool:
        """Whether these traits may hold at one time, together with the features."""
        present = collections.Counter([*self.features, *traits])
        forbidden = [*IMPOSSIBLE, *self.exclusions.values()]
        return not any(collections.Counter(combination) <= present for combination in forbidden)
