"""The notification socket of a mock service manager, as in sd_notify(3)."""

import asyncio
import socket

WATCHDOG_US = 200_000  # only the rate of the pats follows from it: this manager kills nothing
MESSAGE_BYTES = 4096


class Manager:
    def __init__(self, name: str) -> None:
        path = f"/run/notify-{name}"  # each seed has its own /run
        self.env = {"NOTIFY_SOCKET": path, "WATCHDOG_USEC": str(WATCHDOG_US)}
        self.pats = 0
        self.statuses: list[str] = []
        self.socket = socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM)
        self.socket.bind(path)
        asyncio.get_running_loop().add_reader(self.socket, self.receive)

    def receive(self) -> None:
        name, _, value = self.socket.recv(MESSAGE_BYTES).decode(errors="replace").partition("=")
        self.pats += name == "WATCHDOG"
        if name == "STATUS":
            self.statuses.append(value)
