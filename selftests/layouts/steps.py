"""What users and an administrator do. No step meets a difference that the guide to shards lists."""

import os

from tree import describe, wait_until

ROOT = 0
USERS = (1001, 1002, 1003)
SIZES = (0, 100, 20_000, 100_000)


class Skipped(Exception):
    """The tree has nothing that the step could work on."""


class Steps:
    def __init__(self, tree, rng):
        self.tree = tree
        self.rng = rng
        self.removed = []

    def pick(self, choices):
        if not choices:
            raise Skipped
        return self.rng.choice(choices)

    def home(self):
        return self.pick(self.tree.paths("d", 1, 1))

    def job(self):
        return self.pick(self.tree.paths("d", 2, 2))

    def home_or_job(self):
        return self.pick(self.tree.paths("d", 1, 2))

    def any_directory(self):
        return self.pick([".", *self.tree.paths("d", 1)])

    def file(self):
        return self.pick(self.tree.paths("-", 2))

    def name_in(self, directory, letter):
        return f"{directory}/{letter}{self.rng.randrange(4)}"

    def as_user(self, path, command):
        """Mostly the owner of the path runs it."""
        uid = self.rng.choice([self.tree.owner(path)] * 8 + [ROOT, self.rng.choice(USERS)])
        return self.tree.run(uid, command)

    def make_home(self):
        uid = self.rng.choice(USERS)
        name = f"h{self.rng.randrange(3)}"
        if self.rng.randrange(2):
            self.tree.run(uid, f"mkdir {name}")
        else:
            self.tree.run(ROOT, f"mkdir {name} && chown {uid}:{uid} {name}")

    def make_job(self):
        home = self.home()
        self.as_user(home, f"mkdir {self.name_in(home, 'j')}")

    def make_directory(self):
        parent = self.pick(self.tree.paths("d", 2, 3))
        self.as_user(parent, f"mkdir {self.name_in(parent, 'd')}")

    def write(self):
        parent = self.pick(self.tree.paths("d", 1) + self.tree.paths("d", 2))
        source = f"yes {self.rng.randrange(1000)} | head -c {self.rng.choice(SIZES)}"
        name = self.name_in(parent, "f")
        self.as_user(parent, f"{source} | dd of={name} conv=fsync status=none")

    def probe_quota(self):
        """How much of a refused write is stored depends on timing, so none of it stays."""
        parent = self.home_or_job()
        name = self.name_in(parent, "f")
        write = f"dd if=/dev/zero of={name} bs=1M count=2 conv=fsync status=none"
        self.as_user(parent, f"{write}; status=$?; truncate -cs 0 {name}; exit $status")

    def link_or_rename(self):
        path = self.file()
        job = "/".join(os.path.dirname(path).split("/")[:2])
        below = [other for other in self.tree.paths("d", 3) if os.path.dirname(other) == job]
        target = self.name_in(self.rng.choice([job, *(below if "/" in job else [])]), "f")
        command = self.rng.choice(["ln -T", "ln -sT", "mv -T"])
        self.as_user(path, f"{command} {path} {target}")

    def unlink(self):
        path = self.file()
        if self.as_user(path, f"rm -f {path}"):
            self.removed.append(path)

    def rename_job(self):
        job = self.job()
        self.as_user(job, f"mv -T {job} {self.name_in(os.path.dirname(job), 'j')}")

    def remove_tree(self):
        """Across shards a removal is not atomic, so only root, who cannot fail, uses the command."""
        path = self.pick(self.tree.paths("d", 1) + self.tree.paths("d", 2))
        if self.rng.randrange(3):
            self.as_user(path, f"rm -rf {path}")
        else:
            self.tree.run(ROOT, f"claudefs rm -r {path}")
        self.removed.append(path)

    def change_owner(self):
        uid = self.rng.choice([ROOT, *USERS])
        self.tree.run(ROOT, f"chown {uid}:{uid} {self.home_or_job()}")

    def change_mode(self):
        path = self.home_or_job()
        self.as_user(path, f"chmod {self.rng.choice(['755', '777', '1777', '2775'])} {path}")

    def try_immutable(self):
        job = self.job()
        self.tree.run(ROOT, f"chattr +i {job}")
        for command in (f"mv -T {job} {job}x", f"rmdir {job}", f"touch {job}/new"):
            self.tree.run(ROOT, command)
        self.tree.run(ROOT, f"chattr -i {job}")

    def set_time(self):
        path = self.home_or_job()
        if self.as_user(path, f"touch -d @{self.rng.randrange(10**9)} {path}"):
            self.tree.note(f"  {path} has the time {os.stat(path).st_mtime}")

    def set_quota(self):
        target = "--default ." if self.rng.randrange(2) else self.home()
        self.tree.run(ROOT, f"claudefs quota set {target} --bytes {self.pick(['1M', '8M'])}")

    def switch_trash(self):
        self.tree.run(ROOT, f"claudefs trash {self.pick(['on --keep 7d', 'on', 'off'])} .")

    def restore(self):
        path = self.pick(self.removed[-4:] + [self.any_directory()])
        self.tree.run(ROOT, f"claudefs trash restore {path}")

    def empty_trash(self):
        self.tree.run(self.pick([ROOT, *USERS]), f"claudefs trash empty {self.any_directory()}")

    def look(self):
        self.tree.note_usage()
        self.tree.note_trash(self.pick([ROOT, ROOT, *USERS]), self.any_directory())

    def clone(self):
        job, home = self.job(), self.home()
        self.as_user(home, f"claudefs clone {job} {self.name_in(home, 'j')}")

    def jobs_at(self, path):
        return [job for job in self.tree.paths("d", 2, 2) if f"{job}/".startswith(f"{path}/")]

    def snapshot(self):
        """A volume with snapshots cannot be removed, so the snapshot lasts for one step."""
        path = self.pick([".", self.home_or_job()])
        jobs = self.tree.paths("d", 2, 2) if path == "." else self.jobs_at(path)
        self.tree.run(ROOT, f"claudefs snapshot create {path} then")
        for _ in range(4):
            self.take(self.rng.choice([Steps.write, Steps.unlink, Steps.link_or_rename]))
        for job in jobs:
            for copy in self.tree.copies(job):
                self.tree.note(f"  {job} was {sorted(describe(copy).items())}")
        self.remove_snapshots(path)

    def schedule(self):
        home = self.home()
        self.tree.run(ROOT, f"claudefs snapshot schedule {home} --every 1s --keep 9")
        for path in [home, *self.jobs_at(home)]:
            wait_until(lambda path=path: self.tree.copies(path), f"a snapshot of {path}")
        self.tree.run(ROOT, f"claudefs snapshot schedule {home} --every 1s --keep 0")
        self.remove_snapshots(home)

    def remove_snapshots(self, path):
        self.tree.run(ROOT, f"cd {path}/.snap && rmdir *")
        wait_until(lambda: not self.tree.ask("snapshot", "ls", ".")["snapshots"], "a deletion")

    def take(self, step):
        try:
            step(self)
        except Skipped:
            return
        self.tree.settle()
        self.tree.note_changes()


WEIGHTS = {
    Steps.make_home: 3,
    Steps.make_job: 8,
    Steps.make_directory: 3,
    Steps.write: 16,
    Steps.probe_quota: 2,
    Steps.link_or_rename: 4,
    Steps.unlink: 4,
    Steps.rename_job: 3,
    Steps.remove_tree: 4,
    Steps.change_owner: 2,
    Steps.change_mode: 2,
    Steps.try_immutable: 1,
    Steps.set_time: 1,
    Steps.set_quota: 2,
    Steps.switch_trash: 2,
    Steps.restore: 4,
    Steps.empty_trash: 1,
    Steps.look: 4,
    Steps.clone: 2,
    Steps.snapshot: 1,
    Steps.schedule: 0.3,
}
