"""versions.py PORT: the checks of protocol.sh that run with each minor version of NFSv4. Speaks TAP."""
import itertools
import os
import stat
import subprocess
import sys
from collections.abc import Callable, Iterable
from enum import IntEnum
from pathlib import Path

import nfs40
import nfs41
from nfs41 import ANONYMOUS, Client, Reply, hyper, opaque, words
from passthrough import check, done

READ, WRITE, BOTH = 1, 2, 3
SIZE, ACL, MODE = 4, 12, 33
# acl, archive, hidden, mimetype, system, time_backup and time_create, each with a valid value.
OPTIONAL_WRITABLE = {ACL: words(0), 14: words(0), 25: words(0), 32: words(0), 46: words(0),
                     49: bytes(12), 50: bytes(12)}
LINUX_READDIR = [1, 3, 4, 8, 11, 19, 20, 33, 35, 36, 37, 41, 45, 47, 52, 53, 55]


class Op(IntEnum):
    ACCESS = 3
    CLOSE = 4
    CREATE = 6
    GETATTR = 9
    LINK = 11
    LOCK = 12
    NVERIFY = 17
    OPEN = 18
    OPEN_CONFIRM = 20
    OPEN_DOWNGRADE = 21
    PUTFH = 22
    READDIR = 26
    READLINK = 27
    RENAME = 29
    SAVEFH = 32
    SETATTR = 34
    VERIFY = 37
    READ_PLUS = 68


def status(call: Callable[..., object], *arguments: object) -> int:
    try:
        call(*arguments)
    except nfs41.Refused as refusal:
        return refusal.args[0]
    return 0


def bitmap(bits: Iterable[int]) -> bytes:
    mask = sum(1 << bit for bit in bits)
    return words(2, mask & 0xffffffff, mask >> 32)


def attribute(bit: int, value: bytes) -> bytes:
    return bitmap([bit]) + opaque(value)


class Place:
    """A new directory with a file, seen through a new NFS client and through the native mount."""

    def __init__(self, minor: int, name: str) -> None:
        port = int(sys.argv[1])
        self.path = Path("a", f"{name}{minor}")
        self.path.mkdir()
        (self.path / "file").write_text("text")
        self.client = Client(port, minor) if minor else nfs40.Client(port)
        self.handle = self.client.lookup(self.path.name)
        self.file = self.child("file")

    def child(self, name: str) -> bytes:
        return self.client.child(self.handle, name)

    def check(self, got: object, wanted: object, what: str) -> None:
        check(got, wanted, f"4.{self.client.minor}: {what}")


class Owner:
    """An open-owner."""

    def __init__(self, place: Place) -> None:
        self.place, self.client = place, place.client
        self.name, self.seqids, self.stateid = os.urandom(8), itertools.count(), b""

    def open(self, access: int, deny: int, create: bytes = b"", name: bytes = b"file") -> None:
        how = words(1, 0) + create if create else words(0)
        reply = self.client.on(self.place.handle, words(Op.OPEN, next(self.seqids), access, deny) +
                               self.client.id + opaque(self.name) + how + words(0) + opaque(name))
        self.stateid = reply.take(16)
        reply.take(20)
        if reply.word() & 2:
            self.update(Op.OPEN_CONFIRM)

    def update(self, op: Op, *arguments: int) -> None:
        request = words(op) + self.stateid + words(next(self.seqids), *arguments)
        self.stateid = self.client.on(self.place.file, request).take(16)

    def lock(self) -> bytes:
        """Takes a read lock on the first byte, and returns its stateid."""
        request = (words(Op.LOCK, 1, 0) + hyper(0) + hyper(1) + words(1, next(self.seqids)) + self.stateid +
                   words(0) + self.client.id + opaque(self.name))
        return self.client.on(self.place.file, request).take(16)

    def close(self) -> None:
        if self.stateid:
            self.client.on(self.place.file, words(Op.CLOSE, next(self.seqids)) + self.stateid)
        self.stateid = b""


def unsupported_attributes(place: Place) -> None:
    client = place.client
    (place.path / "link").symlink_to("file")
    for kind in stat.S_IFIFO, stat.S_IFSOCK, stat.S_IFCHR, stat.S_IFBLK:
        os.mknod(place.path / str(kind), kind)
    names = set(os.listdir(place.path))
    objects = [place.handle, *map(place.child, names)]
    reply = client.on(place.file, words(Op.GETATTR) + bitmap([0]))
    reply.take(4 * reply.word() + 8)
    supported = reply.word() | reply.word() << 32
    missing = [bit for bit in range(56) if not supported >> bit & 1]
    place.check(set(OPTIONAL_WRITABLE) - set(missing), set(), "acl and the other optional attributes are not offered")
    writable = [attribute(*item) for item in OPTIONAL_WRITABLE.items()]
    readable = [attribute(bit, OPTIONAL_WRITABLE.get(bit, bytes(8))) for bit in missing]
    for op, arguments, handles, attributes in ((Op.SETATTR, ANONYMOUS, objects, writable),
                                               (Op.VERIFY, b"", objects, readable),
                                               (Op.NVERIFY, b"", objects, readable),
                                               (Op.CREATE, words(2) + opaque(b"new"), [place.handle], writable)):
        results = {status(client.on, handle, words(op) + arguments + one) for handle in handles for one in attributes}
        place.check(results, {nfs41.ATTRNOTSUPP}, f"{op.name} with an unsupported attribute gives ATTRNOTSUPP")
    results = {status(Owner(place).open, BOTH, 0, one, name) for one in writable for name in (b"new", b"file")}
    place.check((results, set(os.listdir(place.path))), ({nfs41.ATTRNOTSUPP}, names), "so does OPEN, to no effect")


def share_conflicts(place: Place) -> None:
    shares = list(itertools.product((READ, WRITE, BOTH), (0, READ, WRITE, BOTH)))
    for same in True, False:
        wrong = []
        for held, requested in itertools.product(shares, shares):
            first = Owner(place)
            second = first if same else Owner(place)
            first.open(*held)
            conflict = held[0] & requested[1] or held[1] & requested[0]
            if (got := status(second.open, *requested)) != (nfs41.SHARE_DENIED if conflict else 0):
                wrong.append((held, requested, got))
            first.close()
            second.close()
        place.check(wrong, [], f"all pairs of share reservations, by {'one owner' if same else 'two owners'}")


def share_changes(place: Place) -> None:
    owner = Owner(place)
    owner.open(READ, 0)
    owner.open(WRITE, WRITE)
    place.check([status(Owner(place).open, *share) for share in ((WRITE, 0), (READ, READ))],
                [nfs41.SHARE_DENIED] * 2, "an upgrade adds to the reservation")
    place.check(status(place.client.write, place.file, b"n", nfs41.FILE_SYNC, 0, owner.stateid), 0,
                "its owner still writes")
    place.check((status(Owner(place).open, READ, 0, attribute(SIZE, hyper(0))), (place.path / "file").read_text()),
                (nfs41.SHARE_DENIED, "next"), "an OPEN for reading cannot truncate the file")
    owner.update(Op.OPEN_DOWNGRADE, WRITE, WRITE)
    place.check([status(Owner(place).open, *share) for share in ((WRITE, 0), (READ, READ))],
                [nfs41.SHARE_DENIED, 0], "a downgrade releases only what it omits")


def downgraded_writes(place: Place) -> None:
    client, owner = place.client, Owner(place)
    owner.open(READ, 0)
    owner.open(WRITE, WRITE)
    lock = owner.lock()
    place.check(status(client.write, place.file, b"n", nfs41.FILE_SYNC, 0, lock), 0, "a lock has its open's access")
    owner.update(Op.OPEN_DOWNGRADE, READ, 0)
    Owner(place).open(READ, WRITE)
    results = []
    for stateid in owner.stateid, lock:
        results += [status(client.write, place.file, b"X", nfs41.FILE_SYNC, 0, stateid),
                    status(client.on, place.file, words(Op.SETATTR) + stateid + attribute(SIZE, hyper(0)))]
    place.check((all(results), (place.path / "file").read_text()), (True, "next"),
                "a downgraded open cannot write or truncate against another's reservation")


def posix_acls(place: Place) -> None:
    client = place.client

    def rights(uid: int) -> list[int]:
        client.uid = uid
        reply = client.on(place.file, words(Op.ACCESS, 5))  # READ and MODIFY
        reply.word()
        return [reply.word(), status(client.read, place.file), status(client.write, place.file, b"t"),
                status(client.on, place.file, words(Op.SETATTR) + ANONYMOUS + attribute(SIZE, hyper(4)))]

    subprocess.run(["setfacl", "-m", "u:1001:rw,u:1002:-,o::r", place.path / "file"], check=True)
    place.check(rights(1001), [5, 0, 0, 0], "a POSIX ACL grants more than the mode")
    place.check(rights(1002), [0] + [nfs41.ACCESS] * 3, "and less")
    subprocess.run(["setfacl", "-b", place.path / "file"], check=True)
    place.check(rights(1001), [1, 0] + [nfs41.ACCESS] * 2, "until it is removed")
    subprocess.run(["setfacl", "-m", "u:1001:rwx,o::-", place.path], check=True)
    client.mkdir(place.handle, "own")
    place.check(listing(place), {"file", "own"}, "a directory's ACL allows creating and listing")


def listing(place: Place) -> set[str]:
    reply = place.client.on(place.handle, words(Op.READDIR) + bytes(16) + words(4096, 8192) + bitmap(LINUX_READDIR))
    reply.take(8)
    names = set()
    while reply.word():
        reply.take(8)
        names.add(reply.opaque().decode())
        reply.take(4 * reply.word())
        reply.opaque()
    return names


def namespace(place: Place) -> None:
    client, mode = place.client, attribute(MODE, words(0o600))
    client.on(place.handle, words(Op.CREATE, 5) + opaque(b"target") + opaque(b"symlink") + mode)
    client.on(place.handle, words(Op.CREATE, 7) + opaque(b"fifo") + mode)
    for source, request in ((place.file, words(Op.LINK) + opaque(b"link")),
                            (place.handle, words(Op.RENAME) + opaque(b"link") + opaque(b"moved"))):
        client.call(words(Op.PUTFH) + opaque(source), words(Op.SAVEFH), words(Op.PUTFH) + opaque(place.handle), request)
    client.remove(place.handle, "file")
    place.check([listing(place), set(os.listdir(place.path))], [{"symlink", "fifo", "moved"}] * 2,
                "CREATE, LINK, RENAME, REMOVE and READDIR")
    place.check(client.on(place.child("symlink"), words(Op.READLINK)).opaque(), b"target", "READLINK")


def content(place: Place) -> None:
    client, data = place.client, os.urandom(300001)

    def read_plus(offset: int) -> bytes:
        reply: Reply = client.on(place.file, words(Op.READ_PLUS) + ANONYMOUS + hyper(offset) + words(4096))
        reply.take(20)
        return reply.opaque()

    client.fragment_bytes = 65536
    count, _ = client.write(place.file, data)
    place.check((count, client.fetch(place.file, 0, 1 << 20).opaque()), (len(data), data),
                "a WRITE in several RPC fragments is read back")
    if client.minor == 2:
        place.check([read_plus(offset) for offset in (len(data), len(data) - 5, 0)], [b"", data[-5:], data[:4096]],
                    "READ_PLUS at, near and far from the end")


for part in unsupported_attributes, share_conflicts, share_changes, downgraded_writes, posix_acls, namespace, content:
    for version in range(3):
        part(Place(version, part.__name__))
done()
