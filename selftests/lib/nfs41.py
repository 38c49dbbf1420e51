"""A minimal NFSv4.2 client (RFC 8881), for exact requests and for hosts whose kernel has none."""
import itertools
import os
import socket
import struct

UNSTABLE, FILE_SYNC = 0, 2
IO, ACCESS, STALE, DENIED, LOCKED, SHARE_DENIED, LAYOUTUNAVAILABLE = 5, 13, 70, 10010, 10012, 10015, 10059
FBIG, ROFS, DQUOT, ATTRNOTSUPP = 27, 30, 69, 10032
NOENT, DELAY, FILE_OPEN = 2, 10008, 10046
SIZE, FILEID, MODE, TIME_MODIFY, TIME_MODIFY_SET = 4, 20, 33, 53, 54
ANONYMOUS = bytes(16)
XIDS = itertools.count(1)  # without sessions, a repeated one gets a cached reply


class Refused(Exception):
    """args[0] is the NFS status."""


def words(*values):
    return struct.pack(f">{len(values)}I", *values)


def hyper(value):
    return struct.pack(">Q", value)


def opaque(data):
    return words(len(data)) + data + bytes(-len(data) % 4)


def bitmap(bit):
    return words(2, 1 << bit & 0xffffffff, 1 << bit >> 32)


def status(call, *arguments):
    try:
        call(*arguments)
        return 0
    except Refused as refusal:
        return refusal.args[0]


class Reply:
    def __init__(self, data):
        self.data, self.at = data, 0

    def take(self, size):
        self.at += size + -size % 4
        return bytes(self.data[self.at - size - -size % 4:][:size])

    def word(self):
        return int.from_bytes(self.take(4), "big")

    def opaque(self):
        return self.take(self.word())

    def result(self):
        """Skips the number and the status of the next operation."""
        self.take(8)
        return self


class Client:
    def __init__(self, port, minor=2, name=None, reclaiming=False):
        self.stream = socket.create_connection(("127.0.0.1", port))
        self.stream.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        self.buffer = memoryview(bytearray(2 << 20))
        self.uid, self.groups, self.sequence = 0, [], 0
        self.minor, self.fragment_bytes = minor, 0
        self.owner_id, self.has_state = name or os.urandom(8), reclaiming
        self.register()

    def register(self):
        reply = self.compound(words(42) + bytes(8) + opaque(self.owner_id) + words(0, 0, 0))
        self.id, sequence = reply.take(8), reply.take(4)
        channel = words(0, 2 << 20, 2 << 20, 4096, 16, 1, 0)
        self.session = self.compound(words(43) + self.id + sequence + words(0) + 2 * channel + words(0, 1, 0)).take(16)
        if not self.has_state:
            self.reclaim_complete()

    def reclaim_complete(self):
        self.call(words(58, 0))

    def receive(self, into):
        while into:
            size = self.stream.recv_into(into)
            if not size:
                raise ConnectionResetError("the server has closed the connection")
            into = into[size:]

    def compound(self, *operations, payload=b""):
        """Returns the reply at the first result, valid until the next call. payload ends the request."""
        user = words(0, 0, self.uid, self.uid, len(self.groups), *self.groups)
        call = words(next(XIDS), 0, 2, 100003, 4, 1, 1) + opaque(user) + words(0, 0, 0, self.minor, len(operations))
        call += b"".join(operations)
        while 0 < self.fragment_bytes < len(payload):
            fragment, call, payload = call + payload[:self.fragment_bytes], b"", payload[self.fragment_bytes:]
            self.stream.sendall(words(len(fragment)) + fragment)
        self.stream.sendall(words(1 << 31 | len(call) + len(payload)) + call, socket.MSG_MORE if payload else 0)
        self.stream.sendall(payload)
        end, last, mark = 0, False, bytearray(4)
        while not last:
            self.receive(memoryview(mark))
            last, size = divmod(int.from_bytes(mark, "big"), 1 << 31)
            self.receive(self.buffer[end:end + size])
            end += size
        reply = Reply(self.buffer[24:end])
        if status := reply.word():
            raise Refused(status)
        reply.take(8)
        return reply.result()

    def call(self, *operations, payload=b""):
        self.sequence += 1
        reply = self.compound(words(53) + self.session + words(self.sequence, 0, 0, 0), *operations, payload=payload)
        reply.take(36)
        return reply.result()

    def on(self, handle, operation, payload=b""):
        return self.call(words(22) + opaque(handle), operation, payload=payload).result()

    def lookup(self, name):
        return self.call(words(24), words(15) + opaque(name.encode()), words(10)).result().result().opaque()

    def root(self):
        return self.call(words(24), words(10)).result().opaque()

    def get(self, handle, bit):
        """Returns the attribute as a number."""
        reply = self.on(handle, words(9) + bitmap(bit))
        reply.take(4 * reply.word())
        return int.from_bytes(reply.opaque(), "big")

    def set(self, handle, bit, value, stateid=ANONYMOUS):
        self.on(handle, words(34) + stateid + bitmap(bit) + opaque(value))

    def rename(self, handle, old, new):
        self.call(words(22) + opaque(handle), words(32), words(29) + opaque(old.encode()) + opaque(new.encode()))

    def child(self, handle, name):
        return self.call(words(22) + opaque(handle), words(15) + opaque(name.encode()), words(10)).result().result().opaque()

    def mkdir(self, handle, name):
        self.on(handle, words(6, 2) + opaque(name.encode()) + words(0, 0))

    def remove(self, handle, name):
        self.on(handle, words(28) + opaque(name.encode()))

    def space_total(self, handle):
        reply = self.on(handle, words(9, 2, 0, 1 << 44 - 32))
        reply.take(4 * reply.word())
        return int.from_bytes(reply.opaque(), "big")

    def parent(self, handle):
        return self.call(words(22) + opaque(handle), words(16), words(10)).result().result().opaque()

    def change(self, handle):
        reply = self.on(handle, words(9, 1, 1 << 3))
        reply.take(4 * reply.word())
        return reply.opaque()

    def links(self, handle):
        reply = self.on(handle, words(9, 2, 0, 1 << 3))
        reply.take(4 * reply.word())
        return int.from_bytes(reply.opaque(), "big")

    def open(self, handle, access, deny=0, owner=b"owner"):
        """Returns the stateid. access and deny: 1 for reading, 2 for writing."""
        return self.on(handle, words(18, 0, access, deny) + self.id + opaque(owner) + words(0, 4)).take(16)

    def create(self, name):
        self.call(words(24), words(18, 0, 3, 0) + self.id + opaque(b"owner") + words(1, 0, 0, 0, 0) + opaque(name.encode()))

    def fetch(self, handle, offset, size, stateid=ANONYMOUS):
        """Returns the reply at the data."""
        reply = self.on(handle, words(25) + stateid + hyper(offset) + words(size))
        reply.word()
        return reply

    def read(self, handle):
        return self.fetch(handle, 0, 4096).opaque()

    def write(self, handle, data, stability=UNSTABLE, offset=0, stateid=ANONYMOUS):
        """Returns the count and the verifier."""
        operation = words(38) + stateid + hyper(offset) + words(stability, len(data))
        reply = self.on(handle, operation, data + bytes(-len(data) % 4))
        count, _ = reply.word(), reply.word()
        return count, reply.take(8)

    def commit(self, handle):
        return self.on(handle, words(5) + hyper(0) + words(0)).take(8)

    def test_lock(self, handle):
        self.on(handle, words(13, 2) + hyper(0) + hyper(1) + self.id + opaque(b"locker"))

    def layout(self, handle):
        """Returns the data server's port and its handle of the file."""
        whole_file = hyper(0) + hyper(2**64 - 1) + hyper(1)
        reply = self.on(handle, words(50, 0, 1, 2) + whole_file + self.open(handle, 3) + words(4096))
        reply.take(48)
        body = Reply(reply.opaque())
        device = body.take(16)
        body.take(20)
        reply = self.call(words(47) + device + words(1, 4096, 0))
        reply.take(24)
        reply.opaque()
        high, low = reply.opaque().split(b".")[-2:]
        return int(high) << 8 | int(low), body.opaque()
