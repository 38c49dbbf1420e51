#!/usr/bin/python3
"""csi_descriptor.py KUBELET [OURS]: reads the protocol descriptors that a kubelet embeds.

If they are older than CSI 1.13, it adds that version's NodeGetVolumeHealth.
It writes them as a descriptor set, or compares the set OURS with them and prints each difference.
"""

import re
import sys
import zlib
from collections.abc import Iterator
from pathlib import Path
from typing import Any

from google.protobuf import descriptor_pb2, descriptor_pool, timestamp_pb2, wrappers_pb2

# As in csi.proto of github.com/container-storage-interface/spec: the name, number and type of each field.
HEALTH_MESSAGES = {
    "NodeGetVolumeHealthRequest": [
        ("volume_id", 1, "string"),
        ("volume_publish_path", 2, "string"),
        ("staging_target_path", 3, "string"),
    ],
    "NodeGetVolumeHealthResponse": [("volume_health", 1, "VolumeHealth")],
    "VolumeHealth": [("volume_id", 1, "string"), ("health_statuses", 2, "repeated VolumeHealthEntry")],
    "VolumeHealthEntry": [("status", 1, "VolumeHealthErrorType"), ("reason", 2, "string"), ("message", 3, "string")],
}
HEALTH_ERRORS = "UNKNOWN_VOLUME_HEALTH_TYPE", "DEGRADED", "INACCESSIBLE", "DATA_LOSS"


def named(items: Any, name: str) -> Any:
    return next((item for item in items if item.name == name), None)


def add_health(file: Any) -> None:
    node = named(file.service, "Node")
    if not node or named(node.method, "NodeGetVolumeHealth"):
        return
    call = ".csi.v1.NodeGetVolumeHealth"
    node.method.add(name="NodeGetVolumeHealth", input_type=f"{call}Request", output_type=f"{call}Response")
    rpc = named(named(file.message_type, "NodeServiceCapability").nested_type, "RPC")
    rpc.enum_type[0].value.add(name="GET_VOLUME_HEALTH", number=7)
    values = [{"name": name, "number": number} for number, name in enumerate(HEALTH_ERRORS)]
    file.enum_type.add(name="VolumeHealthErrorType", value=values)
    for message_name, fields in HEALTH_MESSAGES.items():
        message = file.message_type.add(name=message_name)
        for name, number, declaration in fields:
            label, _, kind = declaration.rpartition(" ")
            field = message.field.add(name=name, number=number, label=f"LABEL_{label or 'optional'}".upper())
            field.json_name = re.sub("_(.)", lambda match: match[1].upper(), name)
            if kind == "string":
                field.type = field.TYPE_STRING
            else:
                field.type = field.TYPE_MESSAGE if kind in HEALTH_MESSAGES else field.TYPE_ENUM
                field.type_name = f".csi.v1.{kind}"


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
        add_health(upstream.file[-1])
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
