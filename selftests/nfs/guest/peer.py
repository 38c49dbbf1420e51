"""peer.py PORT PATH DIR FILE: another machine's NFS client, which takes a lock and falls silent.

It mounts PATH at DIR in namespaces of its own, through a relay to 127.0.0.1:PORT, and locks FILE. It
then stops the relay, and prints `locked`. The end of standard input ends it.
"""

import ctypes
import fcntl
import os
import select
import socket
import subprocess
import sys
import threading
from pathlib import Path

CLONE_NEWNS, CLONE_NEWUTS, CLONE_NEWNET = 0x20000, 0x4000000, 0x40000000
RESERVED_PORTS = range(600, 660)


def connect(port):
    for source in RESERVED_PORTS:
        try:
            return socket.create_connection(("127.0.0.1", port), source_address=("", source))
        except OSError:
            continue
    sys.exit("no reserved port is free")


def relay(listener, servers, silent):
    peers = {}
    while not silent.is_set():
        for stream in select.select([listener, *peers], [], [], 0.1)[0]:
            if stream is listener:
                client, server = listener.accept()[0], servers.pop()
                peers |= {client: server, server: client}
            elif stream in peers and (data := stream.recv(1 << 20)):
                peers[stream].sendall(data)
            elif stream in peers:
                del peers[peers.pop(stream)]


def main():
    port, path, directory, name = sys.argv[1:]
    servers = [connect(int(port)) for _ in range(3)]
    assert not ctypes.CDLL(None).unshare(CLONE_NEWNS | CLONE_NEWUTS | CLONE_NEWNET)
    socket.sethostname(f"peer{os.getpid()}")
    subprocess.run(["ip", "link", "set", "lo", "up"], check=True)
    silent = threading.Event()
    listener = socket.create_server(("127.0.0.1", 2049))
    thread = threading.Thread(target=relay, args=(listener, servers, silent))
    thread.start()
    try:
        subprocess.run(["mount", "-t", "nfs", "-o", "vers=4.2,soft,timeo=50,retrans=1",
                        f"127.0.0.1:{path}", directory], check=True)
        fcntl.lockf(os.open(Path(directory, name), os.O_RDWR), fcntl.LOCK_EX)
    finally:
        silent.set()
        thread.join()
    listener.close()
    print("locked", flush=True)
    sys.stdin.read()


main()
