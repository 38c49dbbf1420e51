#!/usr/bin/env python3
# SPDX-License-Identifier: MIT
"""seeds.py TARGET DIR: what a fuzz target begins with, made of the golden vectors; nothing for a target whose formats have none.

Inputs that once failed are added from regressions/TARGET/*.hex. Each target's first comment tells what its inputs look like.
"""
import pathlib
import re
import struct
import sys

GOLDEN = pathlib.Path(__file__).parent.parent / "golden"

def wire(name):
    return bytes.fromhex((GOLDEN / f"wire-{name}.hex").read_text())

def frame(body, payload=b""):
    """the golden header, for this body; the target makes the checksums right"""
    header = wire("header")
    return header[:8] + struct.pack("<II", len(body), len(payload)) + header[16:] + body + payload

def fuzz_wire():
    bodies = [wire(f.stem[5:]) for f in sorted(GOLDEN.glob("wire-*.hex")) if f.stem != "wire-header"]
    for body in bodies:
        yield b"\x01" + frame(body)
    yield b"\x0d" + b"".join(map(frame, bodies))  # in pieces of 9 bytes
    yield b"\x03" + frame(bodies[0], bytes(range(256)) * 16) + frame(b"")

def fuzz_log():
    """one mutation each, by its place in the target's table: MKNODE, COMMIT, MOVER and RELOCATE (of what the file has); then all"""
    move = struct.pack("<QBB22x", 1, 0, 1)
    steps = [struct.pack("<BBH", 2, op, len(body)) + body
             for op, body in ((1, wire("mknode-req")), (6, wire("through-req")), (17, b""), (18, move))]
    yield from steps
    yield b"".join(steps)
    yield from staged_steps()
    yield b"".join(struct.pack("<BBH", 2, 32, len(body)) + body for body in (b"x", b"", b""))  # REQUIRE_ENCRYPTION

def staged_steps():
    """MKNODE and a COMMIT with CFS_CI_STAGE; then the same and DESTAGED"""
    mknode = struct.pack("<Q16x6I", 1, 0o100644, 0, 0, 1, 0, 0) + b"f"
    item = struct.pack("<QQ16x4I", 2, 0, 128, 4, 1, 0) + b"data"
    commit = struct.pack("<II", 1, 0) + item + struct.pack("<QIIQQII", 0, 4, 0, 1000, 0, 4, 0)
    steps = [struct.pack("<BBH", 2, op, len(body)) + body
             for op, body in ((1, mknode), (6, commit), (22, struct.pack("<QQ", 1, 0)))]
    yield b"".join(steps[:2])
    yield b"".join(steps)

def fuzz_access():
    """for each client: every kind of request that it may not make, alone; then many after a RECLAIM"""
    root, inside, out, out_file, in_file = range(1, 6)
    steps = [
        (32, struct.pack("<QII", out, 1, 0) + b"f"),  # LOOKUP
        (33, struct.pack("<Q", out_file)),  # GETATTR
        (34, struct.pack("<QQII", out, 0, 4096, 0)),  # READDIR
        (36, struct.pack("<QI4x", out_file, 6) + b"user.x"),  # GETXATTR
        (37, struct.pack("<Q", out_file)),  # LISTXATTR
        *((39, struct.pack("<QIIQI4x", out_file, want, 1, 0, 8)) for want in (1, 2)),  # OPEN
        (40, struct.pack("<QQI4x", out_file, 0, 8)),  # EXTENTS
        (41, struct.pack("<QQI4x", out_file, 0, 3)),  # SEEK
        *((64, struct.pack("<Q56x4I", ino, 0o777, 0, 0, valid))  # SETATTR of mode and of size
          for ino, valid in ((out_file, 1), (out_file, 8), (in_file, 1))),
        *((65, struct.pack("<Q16x6I", parent, mode, 0, 0, 1, 0, 0) + b"n")  # MKNODE
          for parent, mode in ((root, 0o100644), (out, 0o100644), (inside, 0o60644), (inside, 0o100644))),
        *((66, struct.pack("<QQI4x", ino, parent, 1) + b"l")  # LINK
          for ino, parent in ((out_file, inside), (in_file, out))),
        (67, struct.pack("<QQI4x", out, 0, 1) + b"f"),  # UNLINK
        *((68, struct.pack("<QQQ3I4x", old, new, 0, 1, 1, 0) + names)  # RENAME
          for old, new, names in ((out, inside, b"fr"), (inside, out, b"gr"))),
        (69, struct.pack("<Q4I", out_file, 6, 1, 0, 0) + b"user.yv"),  # SETXATTR
        (70, struct.pack("<IIQQ16x4I", 1, 0, out_file, 1, 1, 1, 0, 0) + b"x"),  # COMMIT
        (71, struct.pack("<QQQII", out_file, 0, 4, 3, 0)),  # FALLOCATE
        *((72, struct.pack("<5Q8x", src, 0, dst, 0, 6))  # COPY
          for src, dst in ((out_file, in_file), (in_file, out_file))),
        (73, struct.pack("<4QI4B", out_file, 1, 0, 9, 1, 1, 2, 0, 0)),  # LOCK
    ]
    requests = [bytes((op, len(body))) + body for op, body in steps]
    reclaim = b"\0\0" + bytes((11, 24)) + struct.pack("<IIQBB6x", 1, 1, out_file, 2, 1)  # from a new leader
    for client in (b"\0", b"\1", b"\2"):
        yield from (client + request for request in requests)
        yield client + reclaim + b"".join(requests[:20])

def fuzz_s3_reply():
    entries = b"".join(b"<Contents><Key>%s</Key><Size>64</Size></Contents>" % key
                       for key in (b"p/b2", b"p%2Fb3", b"p/b4%20", b"p/b5", b"p/b6"))
    for rest in (b"<EncodingType>url</EncodingType>", b"<NextContinuationToken>t</NextContinuationToken>"):
        yield b"<ListBucketResult><IsTruncated>true</IsTruncated>" + entries + rest + b"</ListBucketResult>"
    yield b'<?xml version="1.0"?><Error><Code>SlowDown</Code><Region>eu-west-1</Region></Error>'
    yield b"bytes 5-9/10"
    yield b'{"Version":1,"AccessKeyId":"A","SecretAccessKey":"S","Token":"T","Expiration":"2030-01-01T00:00:00.5Z"}'
    yield (b"<AssumeRoleWithWebIdentityResponse><AccessKeyId>A</AccessKeyId>"
           b"<SecretAccessKey>S</SecretAccessKey></AssumeRoleWithWebIdentityResponse>")

def fuzz_s3_format():
    yield from (bytes.fromhex(path.read_text()) for path in GOLDEN.glob("s3-*.hex"))
    yield b"state/0000000200000003-00000011"

def fuzz_subject():
    yield b"Physics\nclaudefs-client\nclaudefs-read-only\nclaudefs-root-squash\nclaudefs-dir:/a/b"
    yield b"claudefs-client\nclaudefs-read-only\0"
    yield b"claudefs-server\nclaudefs-dir:/a/../b"

def fuzz_disk():
    """the superblock at its place; then each structure over some other one's, with right checksums"""
    blocks = re.split(r"^\[.*\]\n", next(GOLDEN.glob("disk_v*.txt")).read_text(), flags=re.M)[1:]
    for which, block in enumerate(blocks):
        lines = [(int(at, 16), bytes.fromhex(data)) for at, data in re.findall(r"^([0-9a-f]{4}) ([0-9a-f]+)$", block, re.M)]
        if which == 0:
            image = bytearray(4096)
            for at, data in lines:
                image[at:at + len(data)] = data
            yield b"\0" + bytes(image)
        yield b"\x02" + b"".join(struct.pack("<BHB", which, at + half, 16) + data[half:half + 16]
                                 for at, data in lines for half in range(0, len(data), 16) if len(data) == 32)

def fuzz_map():
    """the golden map, a valid one of each version, and a node's report"""
    yield wire("map-rep")
    targets = b"".join(struct.pack("<II56s", i, 1, b"host%d:9510" % i) for i in (1, 2))
    yield struct.pack("<QIIII", 1, 2, 2, 2, 1) + targets + struct.pack("<4I", 1, 2, 2, 1)
    head = struct.pack("<Q16I", 1, 0, 2, 1, 1, 2, 2, 1, 4, 1, 1, 0, 0, 0, 0, 0, 0)
    nodes = b"".join(struct.pack("<II56s24s", i, 1, b"host%d:9510" % i, b"r") for i in (0, 1))
    targets = b"".join(struct.pack("<QIIHBBI", 9, i, 100, i, 0, 1, 0) for i in (0, 1))
    yield head + nodes + targets + struct.pack("<HB3H", 0, 1, 0, 0, 1)
    yield struct.pack("<QII56s24sII5Q", 1, 1, 1, b"host:9510", b"r", 3, 1, 9, 8, 7, 0, 0)

def fuzz_shards():
    """an empty table, an empty report, and no change to the valid messages"""
    yield struct.pack("<3Q", 1, 1, 0)
    yield struct.pack("<2Q", 1, 0)
    yield bytes(3)

def fuzz_record():
    """data, a key update, an alert, and bytes that were never sealed"""
    yield b"\x03" + b"\x17\x05hello" + b"\x16\x05\x18\0\0\x01\x01" + b"\x17\x02ok" + b"\x15\x02\x02\x2a"
    yield b"\xff" + b"\0\x16" + b"\x17\x03\x03\0\x11" + bytes(17)

def fuzz_mirror_agent():
    """a map, a split message with a keepalive and a close, and a parcel"""
    def record(kind, value, name=b""):
        body = struct.pack("<QQIHH", 2, 2, len(value), len(name), kind) + value + name
        return body + bytes(-len(body) % 8)
    yield b"0 100 10 # comment\n10 0 5\n"
    frames = ((7, 1, b"ab"), (1, 0, b""), (7, 0, b"c"), (2, 0, b"two\nlines"))
    yield b"".join(struct.pack("<IHH", len(body), kind, more) + body for kind, more, body in frames)
    page = bytes(64) + record(3, bytes(96)) + record(4, bytes(20), b"security.capability")
    page += record(4, struct.pack("<IHHIHHI", 2, 2, 4, 1, 2, 4, 10), b"system.posix_acl_access")
    page += record(5, struct.pack("<QIIQQII", 0, 4, 0, 7, 7, 4, 0))
    yield struct.pack("<3Q", len(page), 0, 0) + page + b"data"

def fuzz_mirror_tree():
    """each task, a visit, an answer to a survey, and lists of volumes for either primary"""
    def message(kind, *words, text=b""):
        body = struct.pack(f"<{len(words)}Q", *words) + text
        return struct.pack("<IHH", len(body), kind, 0) + body
    yield b"\0\0" + b"".join(message(13, kind, 2, 2, 1, 0, 0, 0, 0, text=b"name") for kind in range(10))
    config = message(4, text=b'{"secret": "' + b"00" * 32 + b'"}')
    state = message(5, 1, 0, 2, 1, 1, 0, 0, 64, *[0] * 29)
    yield b"\1\0" + config + message(15, 11, 1, 4, 1) + state + message(15, 15, 5, 0, 0)
    yield b"\2\0" + message(14, 0, 1) + message(8, text=b"\x28\xb5\x2f\xfd\x60\x30\0\x83\x09\0\0")
    for source in b"\0", b"\1":
        yield b"\3" + source + bytes(4) + b"\0\0e\0" + b"\x39\0b\0" + b"\2\0\0\0" + b"\x2d\0a\xff"

def fuzz_rdma():
    """a FIRST frame in each mode, the other frames, and an offer"""
    def region(size):
        return struct.pack("<QII", 4096, size, 7)
    for mode in range(5):
        regions = region(4 if mode in (1, 2) else 0) + region(9000 if mode == 2 else 0)
        yield struct.pack("<BBHI", 1, mode, 3, 0) + regions + frame(b"body", b"data")[:72 if mode == 0 else 68]
    for kind, rest in ((2, b"more"), (3, b""), (4, b""), (5, region(9000)), (6, b"")):
        yield struct.pack("<BBHI", kind, 0, 1, 0) + rest
    yield struct.pack("<16sII", b"\1", 40000, 0)

def fuzz_csi():
    """requests with good and bad mount options, alone and on an HTTP/2 connection"""
    def field(number, value):
        return bytes([number << 3 | 2, len(value)]) + value
    def http(kind, flags, stream, body):
        return struct.pack(">IBBI", len(body), kind, flags, stream)[1:] + body
    path = b"/csi.v1.Node/NodeStageVolume"
    for option in b"cachesize=1G", b'context="a:b:s0:c1,c2"', b"ro,log=/x", b'context="a",suid', b"dev", b"ro\0":
        capability = field(2, field(2, option) + field(3, b"7")) + field(3, b"\x08\x05")
        stage = field(1, b"static-a") + field(3, b"/a/b") + field(4, capability)
        yield b"\0" + stage
        yield (b"\xffPRI * HTTP/2.0\r\n\r\nSM\r\n\r\n" + http(4, 0, 0, b"")
               + http(1, 4, 1, bytes([0x83, 4, len(path)]) + path)
               + http(0, 1, 1, struct.pack(">BI", 0, len(stage)) + stage))
    yield b"\1" + field(1, b"name") + field(4, field(1, b"layout") + field(2, b"4+2"))

def fuzz_events():
    """one event; then the same again, and one that comes before it"""
    event = bytes.fromhex((GOLDEN / "event-v1.hex").read_text())
    yield event
    yield event + event + event[:8] + bytes(8) + event[16:]

def raft_wire():
    """the golden vector of a vote stands in its unit test, as C: numbers and characters"""
    test = (GOLDEN.parent / "unit/server/raft/test_raft_wire.c").read_text()
    items = re.search(r"golden\[\] = \{(.*?)\}", test, re.S)[1].replace("\n", " ").split(",")
    body = bytes(ord(i.strip()[1]) if "'" in i else int(i) for i in items if i.strip())
    yield struct.pack("<H", len(body)) + body

if __name__ == "__main__":
    target, directory = sys.argv[1:]
    for i, seed in enumerate(globals().get(target, tuple)()):
        (pathlib.Path(directory) / f"golden-{i}").write_bytes(seed)
    for regression in (pathlib.Path(__file__).parent / "regressions" / target).glob("*.hex"):
        (pathlib.Path(directory) / regression.stem).write_bytes(bytes.fromhex(regression.read_text()))
