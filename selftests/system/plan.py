"""What a seed does: its features, its events, and the combinations that it avoids."""

import collections
import dataclasses
import random
from collections.abc import Iterable

from exclusions import EXCLUSIONS
from traits import EVENT_TRAITS, FEATURES, IMPOSSIBLE, PREREQUISITES, Trait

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


def selectable(wishes: Wishes, event_names: list[str]) -> list[str]:
    """The features and events that a seed can have."""
    unwanted = wishes.omitted | (EXCLUSIONS.keys() - wishes.allowed)
    return [str(name) for name in [*FEATURES, *event_names] if not {name, PREREQUISITES.get(name)} & unwanted]


class Plan:
    """Each seed has one feature or event in turn, so that a run of enough seeds reaches them all."""

    def __init__(self, seed: int, wishes: Wishes, event_names: list[str]) -> None:
        self.exclusions = {name: traits for name, traits in EXCLUSIONS.items() if name not in wishes.allowed}
        self.features: list[Trait] = []
        self.first_events: list[str] = []  # they begin at once
        names, choice = selectable(wishes, event_names), random.Random(f"plan {seed}")
        for name in sorted(wishes.included & set(names)) + [names[seed % len(names)]] * (not wishes.only_included):
            self.require(name)
        shares = dict.fromkeys(FEATURES, FEATURE_SHARE) | {Trait.SINGLE_SERVER: SINGLE_SERVER_SHARE}
        for feature in sorted(choice.sample(FEATURES, len(FEATURES)), key=lambda feature: feature in PREREQUISITES):
            is_chosen = choice.random() < shares[feature] and not wishes.only_included
            if is_chosen and feature in names and self.has_prerequisite(feature):
                self.require(feature)
        self.events = list(self.first_events)
        for name in event_names:
            is_chosen = choice.random() < EVENT_SHARE and not wishes.only_included
            if is_chosen and name in names and name not in self.events and self.is_possible(name):
                self.events.append(name)

    def require(self, name: str) -> None:
        """Adds a feature or a first event with its prerequisite, unless that contradicts the plan."""
        if name in PREREQUISITES:
            self.require(PREREQUISITES[name])
        if name in [*self.features, *self.first_events] or not self.is_possible(name):
            return
        if name not in FEATURES:
            self.first_events.append(name)
        elif all(self.admits([Trait(name), EVENT_TRAITS[event]]) for event in EVENT_TRAITS.keys() & self.first_events):
            self.features.append(Trait(name))

    def has_prerequisite(self, name: str) -> bool:
        return name not in PREREQUISITES or self.has(PREREQUISITES[name])

    def is_possible(self, name: str) -> bool:
        trait = Trait(name) if name in FEATURES else EVENT_TRAITS.get(name)
        return self.has_prerequisite(name) and self.admits([trait] if trait else [])

    def has(self, feature: Trait) -> bool:
        return feature in self.features

    def admits(self, traits: Iterable[Trait]) -> bool:
        """Whether these traits may hold at one time, together with the features."""
        present = collections.Counter([*self.features, *traits])
        forbidden = [*IMPOSSIBLE, *self.exclusions.values()]
        return not any(collections.Counter(combination) <= present for combination in forbidden)
