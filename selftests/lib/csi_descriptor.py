#!/usr/bin/python3
"""csi_descriptor.py KUBELET [OURS]: reads the protocol descriptors that a kubelet embeds.

It writes them as a descriptor set, or compares the set OURS with them and prints each difference.
"""

import re
import sys
import zlib
from collections.abc import Iterator
from pathlib import Path
from typing import Any

from google.protobuf import descriptor_pb2, descriptor_pool, timestamp_pb2, wrappers_pb2


def embedded(program: bytes) -> Iterator[bytes]:
    for module in descriptor_pb2, timestamp_pb2, wrappers_pb2:
        yield module.DESCRIPTOR.serialized_pb
    for gzip in re.finditer(rb"\x1f\x8b\x08\0\0\0\0\0\x02\xff", program):
        data = zlib.decompressobj(31).decompress(program[gzip.start() : gzip.start() + 65536])
        if b"\x12\x06csi.v1" in data[:100]:
            yield data
    package = program.index(b"\x12\x12pluginregistration")
    end = b"b\x06proto3"
    yield program[program.rindex(b"\n", 0, package) : program.index(end, package)] + end


def compare(ours: Any, theirs: Any, path: str) -> Iterator[str]:
    for field in ours.fields:
        where = f"{path}.{field.name}"
        other = theirs.fields_by_name.get(field.name)
        if any(getattr(field, k) != getattr(other, k, None) for k in ("number", "type", "label")):
            yield where
        elif field.message_type:
            yield from compare(field.message_type, other.message_type, where)
        elif field.enum_type:
            known = {(value.name, value.number) for value in other.enum_type.values}
            for value in field.enum_type.values:
                if (value.name, value.number) not in known:
                    yield f"{where}.{value.name}"


def methods(files: Any) -> dict[str, Any]:
    pool = descriptor_pool.DescriptorPool()
    found = {}
    for file in files.file:
        pool.Add(file)
        for service in pool.FindFileByName(file.name).services_by_name.values():
            found.update({method.full_name: method for method in service.methods})
    return found


def main() -> None:
    upstream = descriptor_pb2.FileDescriptorSet()
    for data in embedded(Path(sys.argv[1]).read_bytes()):
        upstream.file.add().ParseFromString(data)
    if len(sys.argv) == 2:
        sys.stdout.buffer.write(upstream.SerializeToString())
        return
    theirs = methods(upstream)
    ours = methods(descriptor_pb2.FileDescriptorSet.FromString(Path(sys.argv[2]).read_bytes()))
    for name, method in ours.items():
        for side in "input_type", "output_type":
            for where in compare(getattr(method, side), getattr(theirs[name], side), method.name):
                print(where, "differs")
    print(len(ours), "methods")


if __name__ == "__main__":
    main()
