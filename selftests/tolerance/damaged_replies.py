"""A proxy on loopback that damages the replies whose opcodes the file `damage` lists.

Usage: damaged_replies.py PORT SERVER_PORT
"""
import asyncio
import contextlib
import pathlib
import struct
import sys

OPCODE_AT, HEADER_BYTES = 6, 64


def damage(chunk):
    opcodes = pathlib.Path("damage").read_text().split()
    if len(chunk) < HEADER_BYTES or str(*struct.unpack_from("<H", chunk, OPCODE_AT)) not in opcodes:
        return chunk
    return chunk[:HEADER_BYTES - 1] + bytes([chunk[HEADER_BYTES - 1] ^ 1]) + chunk[HEADER_BYTES:]


async def forward(reader, writer, change):
    with contextlib.suppress(OSError), contextlib.closing(writer):
        while chunk := await reader.read(1 << 20):
            writer.write(change(chunk))
            await writer.drain()


async def serve(from_client, to_client):
    from_server, to_server = await asyncio.open_connection("127.0.0.1", sys.argv[2])
    await asyncio.gather(forward(from_client, to_server, bytes),
                         forward(from_server, to_client, damage))


async def main():
    await (await asyncio.start_server(serve, "127.0.0.1", sys.argv[1])).serve_forever()


asyncio.run(main())
