"""Runs one seed in the working directory, and prints a transcript that no layout should alter."""

import argparse
import os
import random
import sys

from steps import ROOT, WEIGHTS, Steps
from tree import Tree


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("seed", type=int)
    parser.add_argument("steps", type=int)
    options = parser.parse_args()
    os.umask(0o022)
    rng = random.Random(options.seed)
    tree = Tree(sys.stdout)
    steps = Steps(tree, rng)
    opening = [Steps.make_home] * 2 + [Steps.make_job] * 3 + [Steps.write] * 4
    for step in [*opening, Steps.switch_trash]:
        steps.take(step)
    for step in rng.choices(list(WEIGHTS), list(WEIGHTS.values()), k=options.steps):
        steps.take(step)
    tree.note_usage()
    tree.note_trash(ROOT, ".")
    tree.run(ROOT, "claudefs trash empty .")
    tree.settle()
    tree.note_usage()


if __name__ == "__main__":
    main()
