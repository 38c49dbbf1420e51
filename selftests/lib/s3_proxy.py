#!/usr/bin/env python3
# SPDX-License-Identifier: MIT
"""s3_proxy.py DIR [UPSTREAM_PORT]: a fault-injecting proxy for an S3 server on 127.0.0.1.

Without an upstream it serves s3_store.py from DIR. It writes "PROXY_PORT DIRECT_PORT" to DIR/ports
and reuses those ports if DIR/ports.old has them. The direct port has no faults and no log.
Bodies are buffered whole. Each request appends "VERB KEY [FAULT...]" to DIR/requests on arrival,
and "begin ID VERB KEY" and later "end ID VERB KEY BYTES" to DIR/transfers.
In a test's own network namespace, S3_LISTEN can name another address to listen on.
POST /_fault adds a fault and POST /_clear removes all; s3.sh describes them.
"""
import base64
import dataclasses
import email.utils
import functools
import http.client
import http.server
import itertools
import os
import pathlib
import re
import select
import socketserver
import sys
import threading
import time
import urllib.parse
from collections.abc import Callable

from s3_store import Reply, Request, Store, document, element, error

Backend = Callable[[Request], Reply]
KINDS = {"slowdown", "error", "error200", "redirect", "skew", "outage", "hang", "hold", "latency",
         "corrupt_upload", "ignore_range", "lost", "hang_reply", "truncate", "broken_xml",
         "wrong_range", "short_pages", "ignore_condition", "trickle", "archived", "throttle",
         "bandwidth", "shared_bandwidth", "no_batch", "key_error"}
LIMITS = {"bandwidth", "shared_bandwidth"}
PIECE_BYTES = 1 << 18
HOP_HEADERS = {"connection", "content-length", "transfer-encoding", "expect"}


@dataclasses.dataclass
class Fault:
    kind: str
    verb: str = ".*"
    key: str = ""
    unless: str = ""
    skip: int = 0
    count: int = -1
    ms: int = 30
    keys: int = 2
    seconds: int = 3600
    status: int = 500
    code: str = "InternalError"
    region: str = "eu-west-1"
    rate: int = 100
    kib: int = 8192
    free_at: float = 0.0
    cleared: threading.Event = dataclasses.field(default_factory=threading.Event)

    @classmethod
    def parse(cls, text: str) -> "Fault":
        kind, *settings = text.splitlines()
        if kind not in KINDS:
            raise ValueError(f"unknown fault {kind}")
        fault = cls(kind)
        for setting in settings:
            name, value = setting.split("=", 1)
            setattr(fault, name, type(getattr(fault, name))(value))
        re.compile(fault.verb), re.compile(fault.key)
        return fault

    def matches(self, request: Request) -> bool:
        return bool(self.unless not in request.headers and re.fullmatch(self.verb, request.verb)
                    and (request.is_batch or self.kind not in ("no_batch", "key_error"))
                    and any(re.search(self.key, key) for key in request.keys))

    def admits(self) -> bool:
        """A token bucket that holds the requests of one second."""
        now = time.monotonic()
        free_at = max(self.free_at, now) + 1 / self.rate
        if free_at > now + 1:
            return False
        self.free_at = free_at
        return True

    def strikes(self, request: Request) -> bool:
        if not self.count or self.kind in LIMITS or not self.matches(request):
            return False
        if self.kind == "throttle" and self.admits():
            return False
        if self.skip:
            self.skip -= 1
            return False
        self.count -= 1
        return True


class Injector:
    def __init__(self, directory: pathlib.Path) -> None:
        self.requests = (directory / "requests").open("ab", buffering=0)
        self.transfers = (directory / "transfers").open("ab", buffering=0)
        self.ids = itertools.count()
        self.lock = threading.Lock()
        self.faults: list[Fault] = []

    def control(self, request: Request) -> Reply:
        with self.lock:
            if request.path == "/_clear":
                while self.faults:
                    self.faults.pop().cleared.set()
                return Reply(200)
            try:
                self.faults.append(Fault.parse(request.body.decode()))
            except (ValueError, AttributeError, TypeError, re.error) as problem:
                return Reply(400, f"{problem}\n".encode())
            return Reply(200)

    def faults_for(self, request: Request) -> dict[str, Fault]:
        with self.lock:
            faults = {f.kind: f for f in self.faults if f.strikes(request)}
            notes = ["batched"] * request.is_batch + list(faults)
            self.requests.write("".join(
                " ".join([request.verb, urllib.parse.quote(key), *notes]) + "\n"
                for key in request.keys).encode())
        return faults

    def limits_for(self, request: Request) -> list[Fault]:
        with self.lock:
            return [f for f in self.faults if f.kind in LIMITS and f.matches(request)]

    def begin_transfer(self, request: Request) -> str:
        transfer = f"{next(self.ids)} {request.verb} {urllib.parse.quote(request.keys[0]) or '-'}"
        self.transfers.write(f"begin {transfer}\n".encode())
        return transfer

    def delay(self, limits: list[Fault], size: int) -> float:
        """The seconds that so many bytes take under the limits."""
        with self.lock:
            until = now = time.monotonic()
            for limit in (f for f in limits if not f.cleared.is_set()):
                start = max(now, limit.free_at) if limit.kind == "shared_bandwidth" else now
                limit.free_at = start + size / limit.kib / 1024
                until = max(until, limit.free_at)
        return until - now


def forward(port: int, request: Request) -> Reply:
    upstream = http.client.HTTPConnection("127.0.0.1", port, timeout=600)
    try:
        upstream.request(request.method, request.target, request.body or None,
                         {k: v for k, v in request.headers.items() if k.lower() not in HOP_HEADERS})
        response = upstream.getresponse()
        dropped = HOP_HEADERS - {"content-length"} if request.method == "HEAD" else HOP_HEADERS
        return Reply(response.status, response.read(),
                     {k: v for k, v in response.getheaders() if k.lower() not in dropped})
    finally:
        upstream.close()


def substitute(faults: dict[str, Fault]) -> Reply | None:
    """The reply of a fault that keeps the request from the store."""
    if "slowdown" in faults or "throttle" in faults:
        return error(503, "SlowDown")
    if "no_batch" in faults:
        return error(501, "NotImplemented")
    if "error200" in faults:
        return error(200, "InternalError")
    if fault := faults.get("error"):
        return error(fault.status, fault.code) if fault.code else Reply(fault.status)
    if fault := faults.get("redirect"):
        reply = error(301, "PermanentRedirect")
        reply.headers = {"Location": "/redirected/key", "x-amz-bucket-region": fault.region}
        return reply
    if fault := faults.get("skew"):
        reply = error(403, "RequestTimeTooSkewed")
        reply.headers["Date"] = email.utils.formatdate(time.time() + fault.seconds, usegmt=True)
        return reply
    return None


def shorten_page(body: bytes, limit: int, is_minio: bool) -> bytes:
    """Edits the reply, because max-keys is signed."""
    entries = re.findall(r"<Contents>.*?</Contents>", body.decode(), re.DOTALL)
    if len(entries) <= limit:
        return body
    last_key = urllib.parse.unquote_plus(entries[limit - 1].split("<Key>")[1].split("</Key>")[0])
    token = base64.b64encode(last_key.encode()).decode() if is_minio else last_key
    encoding = element("EncodingType", "url") if b"<EncodingType>" in body else ""
    return document("ListBucketResult", element("IsTruncated", "true") + encoding +
                    element("NextContinuationToken", token) + "".join(entries[:limit]))


def refuse_keys(body: bytes, fault: Fault) -> bytes:
    def edit(entry: re.Match[str]) -> str:
        if not re.search(fault.key, entry[1]):
            return entry[0]
        return f"<Error>{element('Key', entry[1])}{element('Code', fault.code)}</Error>"

    return re.sub(r"<Deleted>.*?<Key>(.*?)</Key>.*?</Deleted>", edit, body.decode()).encode()


def damage(request: Request, reply: Reply, faults: dict[str, Fault]) -> None:
    if fault := faults.get("key_error"):
        reply.body = refuse_keys(reply.body, fault)
    if request.verb == "LIST" and "short_pages" in faults:
        reply.body = shorten_page(reply.body, faults["short_pages"].keys,
                                  reply.headers.get("Server") == "MinIO")
    if request.verb == "LIST" and "broken_xml" in faults:
        reply.body = reply.body[:-10]
    if request.verb == "LIST" and "archived" in faults:
        reply.body = reply.body.replace(b"</Contents>",
                                        b"<StorageClass>GLACIER</StorageClass></Contents>")
    if reply.status == 206 and "wrong_range" in faults:
        first, last, size = map(int, re.findall(r"\d+", reply.headers["Content-Range"]))
        reply.headers["Content-Range"] = f"bytes {first + 1}-{last + 1}/{size + 1}"
        reply.body = bytes(len(reply.body))


class Server(socketserver.ThreadingTCPServer):
    allow_reuse_address = daemon_threads = True
    request_queue_size = 512

    def __init__(self, port: int, backend: Backend, injector: Injector | None) -> None:
        super().__init__((os.environ.get("S3_LISTEN", "127.0.0.1"), port), Handler)
        self.backend, self.injector = backend, injector


class Handler(http.server.BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"
    disable_nagle_algorithm = True
    server: Server
    limits: list[Fault]
    transfer = ""  # the current one, until its end is logged

    def handle(self) -> None:
        try:
            super().handle()
        except (ConnectionError, http.client.HTTPException):
            pass  # the client or the upstream went away
        finally:
            self.end_transfer(0)

    def end_transfer(self, size: int) -> None:
        if self.transfer and self.server.injector:
            self.server.injector.transfers.write(f"end {self.transfer} {size}\n".encode())
        self.transfer = ""

    def pace(self, size: int) -> None:
        if self.limits and self.server.injector:
            time.sleep(self.server.injector.delay(self.limits, size))

    def piece_bytes(self, length: int) -> int:
        return min((min(f.kib * 64, PIECE_BYTES) for f in self.limits), default=length or 1)

    def receive(self, length: int) -> bytes:
        pieces, step = [], self.piece_bytes(length)
        for at in range(0, length, step):
            pieces.append(self.rfile.read(min(step, length - at)))
            self.pace(len(pieces[-1]))
        return b"".join(pieces)

    def hang(self, fault: Fault) -> None:
        closed = select.poll()
        closed.register(self.connection, select.POLLRDHUP)
        while not fault.cleared.is_set() and not closed.poll(20):
            pass

    def exchange(self, request: Request, faults: dict[str, Fault]) -> Reply | None:
        """Returns None to close the connection without a reply."""
        if fault := faults.get("latency"):
            time.sleep(fault.ms / 1000)
        if fault := faults.get("hold"):
            fault.cleared.wait()
        if fault := faults.get("hang"):
            self.hang(fault)
        if "hang" in faults or "outage" in faults:
            return None
        if reply := substitute(faults):
            return reply
        if "corrupt_upload" in faults and request.body:
            request.body = request.body[:-1] + bytes([request.body[-1] ^ 1])
        if "ignore_range" in faults:
            del request.headers["range"]
        reply = self.server.backend(request)
        if "ignore_condition" in faults and reply.status == 412:
            reply = Reply(200, headers={"ETag": '"0"'})
        if fault := faults.get("hang_reply"):
            self.hang(fault)
        if "hang_reply" in faults or "lost" in faults:
            return None
        damage(request, reply, faults)
        return reply

    def send(self, reply: Reply, faults: dict[str, Fault], moved: int) -> None:
        """The transfer's end is logged before the client can see it."""
        length = len(reply.body) or int("truncate" in faults)
        body = memoryview(reply.body)[:length // 2 if "truncate" in faults else length]
        self.send_response_only(reply.status)
        for header in {"Date": self.date_time_string(), **reply.headers}.items():
            self.send_header(*header)
        if self.command != "HEAD" or "content-length" not in map(str.lower, reply.headers):
            self.send_header("Content-Length", str(length))
        if not body:
            self.end_transfer(moved)
        self.end_headers()
        trickle = faults.get("trickle")
        while body:
            slow = trickle and not trickle.cleared.wait(0.5)
            piece = body[:1000 if slow else self.piece_bytes(length)]
            body = body[len(piece):]
            self.pace(len(piece))
            if not body:
                self.end_transfer(moved)
            self.wfile.write(piece)

    def serve(self) -> None:
        length = int(self.headers.get("content-length", 0))
        request = Request(self.command, self.path, self.headers, b"")
        injector = self.server.injector
        self.limits = []
        if injector and request.path in ("/_fault", "/_clear"):
            request.body = self.receive(length)
            self.send(injector.control(request), {}, 0)
            return
        if request.is_batch:  # its body has the keys
            request.body = self.receive(length)
        if injector:
            self.limits = injector.limits_for(request)
            self.transfer = injector.begin_transfer(request)
        if not request.is_batch:
            request.body = self.receive(length)
        if len(request.body) < length:
            self.close_connection = True
            return
        faults = injector.faults_for(request) if injector else {}
        if reply := self.exchange(request, faults):
            moved = {"PUT": length, "GET": len(reply.body)}.get(request.verb, 0)
            self.send(reply, faults, moved if reply.status < 300 else 0)
        self.close_connection |= not reply or "truncate" in faults

    do_GET = do_PUT = do_POST = do_DELETE = do_HEAD = serve


def main(directory: pathlib.Path, upstream_port: int) -> None:
    old = directory / "ports.old"
    ports = [int(port) for port in old.read_text().split()] if old.exists() else [0, 0]
    backend = functools.partial(forward, upstream_port) if upstream_port else Store(directory)
    proxy = Server(ports[0], backend, Injector(directory))
    direct_port = upstream_port
    if not upstream_port:
        direct = Server(ports[1], backend, None)
        direct_port = direct.server_address[1]
        threading.Thread(target=direct.serve_forever, daemon=True).start()
    (directory / "ports").write_text(f"{proxy.server_address[1]} {direct_port}\n")
    proxy.serve_forever()


if __name__ == "__main__":
    if len(sys.argv) not in (2, 3):
        sys.exit(__doc__)
    main(pathlib.Path(sys.argv[1]), int(sys.argv[2]) if len(sys.argv) == 3 else 0)
