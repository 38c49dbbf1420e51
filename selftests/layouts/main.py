"""Runs one seed in the working directory, and prints a transcript that no layout should alter."""

import argparse
import os
import random
import sys

from sites import Sites
from steps import ROOT, WEIGHTS, Steps
from tree import Tree


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("seed", type=int)
    parser.add_argument("steps", type=int)
    parser.add_argument("--switches", type=int, default=0, help="the number of promotions")
    parser.add_argument("--replica", help="the absolute path of the tree at the other site")
    options = parser.parse_args()
    os.umask(0o022)
    rng = random.Random(options.seed)
    tree = Tree(sys.stdout)
    steps = Steps(tree, rng)
    opening = [Steps.make_home] * 2 + [Steps.make_job] * 3 + [Steps.write] * 4
    for step in [*opening, Steps.switch_trash]:
        steps.take(step)
    sites = Sites(tree, options.seed, options.replica)
    chosen = rng.choices(list(WEIGHTS), list(WEIGHTS.values()), k=options.steps)
    switches = rng.sample(range(options.steps), options.switches)
    for number, step in enumerate(chosen):
        if number in switches:
            sites.switch()
            tree.note_changes()
            tree.note_usage()
        steps.take(step)
    tree.note_usage()
    tree.note_trash(ROOT, ".")
    tree.run(ROOT, "claudefs trash empty .")
    tree.settle()
    tree.note_usage()


if __name__ == "__main__":
    main()
