"""tcp_rate.py ADDRESS MIB PREFIX...: prints the MiB/s of one TCP stream from ADDRESS.

The receiver is started with the command PREFIX, which enters its network namespace.
"""

import socket
import subprocess
import sys
import time

MIB = 1 << 20


def receive(address: str, port: int) -> None:
    buffer, total, start = bytearray(MIB), 0, time.monotonic()
    with socket.create_connection((address, port)) as stream:
        while count := stream.recv_into(buffer):
            total += count
    print(round(total / MIB / (time.monotonic() - start)))


def send(address: str, mib: int, prefix: list[str]) -> int:
    with socket.create_server((address, 0)) as listener:
        port = str(listener.getsockname()[1])
        with subprocess.Popen([*prefix, sys.executable, __file__, "-r", address, port]) as receiver:
            block = bytes(MIB)
            with listener.accept()[0] as stream:
                for _ in range(mib):
                    stream.sendall(block)
            return receiver.wait()


if sys.argv[1] == "-r":
    receive(sys.argv[2], int(sys.argv[3]))
else:
    sys.exit(send(sys.argv[1], int(sys.argv[2]), sys.argv[3:]))
