"""The client of nfs41.py for NFSv4.0 (RFC 7530), which has no sessions."""
import os

import nfs41
from nfs41 import Reply, opaque, words

SETCLIENTID, SETCLIENTID_CONFIRM = 35, 36


class Client(nfs41.Client):
    def __init__(self, port: int) -> None:
        super().__init__(port, minor=0)

    def register(self) -> None:
        no_callback = words(0) + opaque(b"tcp") + opaque(b"127.0.0.1.0.0") + words(0)
        reply = self.compound(words(SETCLIENTID) + bytes(8) + opaque(os.urandom(8)) + no_callback)
        self.id = reply.take(8)
        self.compound(words(SETCLIENTID_CONFIRM) + self.id + reply.take(8))

    def call(self, *operations: bytes, payload: bytes = b"") -> Reply:
        return self.compound(*operations, payload=payload)
