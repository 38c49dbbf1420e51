"""One layout's tree: runs commands in it, and writes what users see to a transcript."""

import hashlib
import json
import os
import shlex
import stat
import subprocess
import time

SETTLE_SECONDS = 60
COMMAND_SECONDS = 120
SIZE_KEYS = ("kind", "bytes", "files", "directories", "inodes", "limit_bytes", "limit_inodes")
TRASH_KEYS = ("trash_bytes", "trash_entries")


def wait_until(condition, what):
    deadline = time.monotonic() + SETTLE_SECONDS
    while not condition():
        if time.monotonic() > deadline:
            raise TimeoutError(what)
        time.sleep(0.05)


def describe(top):
    """Maps each path below top to all that a program can tell about it, apart from its times."""
    entries = {}
    for directory, subdirectories, files in os.walk(top):
        for name in subdirectories + files:
            path = os.path.join(directory, name)
            st = os.lstat(path)
            text = f"{stat.filemode(st.st_mode)} {st.st_uid}:{st.st_gid} {st.st_nlink}"
            if stat.S_ISREG(st.st_mode):
                with open(path, "rb") as file:
                    text += f" {st.st_size} {hashlib.sha256(file.read()).hexdigest()[:8]}"
            entries[os.path.relpath(path, top)] = text
    return entries


class Tree:
    """The working directory. Paths are HOME, HOME/JOB, and what is below."""

    def __init__(self, transcript):
        self.transcript = transcript
        self.entries = {}
        self.once_removed = set()

    def note(self, text):
        print(text, file=self.transcript, flush=True)

    def call(self, uid, command):
        return subprocess.run(
            ["sh", "-c", command],
            user=uid,
            group=uid,
            extra_groups=[],
            capture_output=True,
            text=True,
            timeout=COMMAND_SECONDS,
            check=False,
        )

    def run(self, uid, command):
        """Messages are comments, which the comparison omits."""
        result = self.call(uid, command)
        self.note(f"{uid}$ {command}: {'fails' if result.returncode else 'succeeds'}")
        for line in (result.stdout + result.stderr).splitlines():
            self.note(f"# {line}")
        return not result.returncode

    def ask(self, *words, uid=0):
        result = self.call(uid, shlex.join(["claudefs", *words, "--json"]))
        if result.returncode:
            raise RuntimeError(f"{shlex.join(words)}: {result.stderr}")
        return json.loads(result.stdout)

    def paths(self, kind, least_depth, most_depth=9):
        """Kind is the first letter of a mode, as ls prints it."""
        return sorted(
            path
            for path, text in self.entries.items()
            if text[0] == kind and least_depth <= path.count("/") + 1 <= most_depth
        )

    def owner(self, path):
        return int(self.entries[path].split()[1].split(":")[0])

    def settle(self):
        wait_until(lambda: not self.ask("du", ".")["usage"][0]["pending_inodes"], "a removal")

    def note_changes(self):
        before, self.entries = self.entries, describe(".")
        self.once_removed |= before.keys() - self.entries.keys()
        for path in sorted(before | self.entries):
            if before.get(path) != self.entries.get(path):
                self.note(f"  {path} {self.entries.get(path, 'is gone')}")

    def note_row(self, command, row):
        """The trash of a removed directory may count for its parent, or for its successor."""
        path = os.path.normpath(row["path"])
        has_own_trash = "/" not in path and path not in self.once_removed
        keys = SIZE_KEYS + TRASH_KEYS if has_own_trash else SIZE_KEYS
        self.note(f"  {command} {path} {[(key, row[key]) for key in keys if key in row]}")

    def note_usage(self):
        for row in self.ask("du", ".", *self.paths("d", 1, 2))["usage"]:
            self.note_row("du", row)
        quotas = [row for row in self.ask("quota", "ls", ".")["quotas"] if "id" not in row]
        for row in sorted(quotas, key=lambda row: (row["path"], row["kind"])):
            self.note_row("quota", row)

    def note_trash(self, uid, path):
        rows = self.ask("trash", "ls", path, uid=uid)["entries"]
        for row in sorted((row["path"], row["type"], row["uid"], row["bytes"]) for row in rows):
            self.note(f"  trash of {uid} in {path}: {row}")

    def copies(self, directory):
        """The paths of a directory in the snapshots that have it."""
        listed = self.ask("snapshot", "ls", directory)
        own = [row for row in listed["snapshots"] if row["directory"] == directory]
        return [row["path"] for row in own + listed["containing"]]
