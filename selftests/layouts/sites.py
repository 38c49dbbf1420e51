"""Moves a tree between the two sites of its mirror, as the guide to mirrors describes."""

import glob
import os
import random

from steps import ROOT

# The snapshots that a forced promotion and a resync leave to the administrator.
LEFT_BEHIND = ("before-promotion-*", "diverged-*")


class Sites:
    """Without the path of a replica, only the steps that every layout shares are taken."""

    def __init__(self, tree, seed, replica):
        self.tree = tree
        self.rng = random.Random(seed)
        self.primary = os.getcwd()
        self.other = replica
        self.has_diverged = False

    def mirror(self, action, top):
        self.tree.note(f"# claudefs mirror {action} {top}")
        self.tree.ask("mirror", *action.split(), top)

    def delete_snapshots(self, top):
        for name in LEFT_BEHIND:
            for level in (".", "*", "*/*"):
                for path in glob.glob(f"{top}/{level}/.snap/{name}"):
                    os.rmdir(path)

    def diverge(self):
        """What the lost site did last must vanish with the resync."""
        paths = self.tree.paths("-", 2) + self.tree.paths("d", 2, 2)
        for path in self.rng.sample(paths, min(len(paths), 3)):
            command = self.rng.choice(["rm -rf {}", "chmod 700 {}", "mv -T {0} {0}x"])
            self.tree.note(f"# at the lost site: {command.format(path)}")
            self.tree.call(ROOT, command.format(path))
        self.tree.call(ROOT, "claudefs trash empty .")

    def switch(self):
        """A promoted site lacks the trash entries, so no layout keeps them."""
        self.tree.run(ROOT, "claudefs trash empty .")
        self.tree.settle()
        if not self.other:
            return
        if self.has_diverged:
            self.mirror("resync", self.other)
            self.delete_snapshots(self.other)
        self.has_diverged = bool(self.rng.randrange(2))
        if self.has_diverged:
            self.mirror("sync", self.primary)
            self.mirror("promote --force", self.other)
            self.delete_snapshots(self.other)
            self.diverge()
        else:
            self.mirror("promote", self.other)
        self.primary, self.other = self.other, self.primary
        os.chdir(self.primary)
