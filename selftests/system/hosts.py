"""What an event can switch off: a machine with its programs."""

import contextlib
import signal
from pathlib import Path

from machines import Machine, Service, send, until

FUSE_CONNECTIONS = Path("/sys/fs/fuse/connections")


def abort_mounts(directory: Path) -> None:
    """Ends their FUSE connections, as a reboot would. A killed daemon can otherwise wait for itself."""
    for line in Path("/proc/self/mountinfo").read_text().splitlines():
        _, _, device, _, point, *_ = line.split()
        if " - fuse" in line and Path(point).is_relative_to(directory):
            major, minor = map(int, device.split(":"))
            with contextlib.suppress(OSError):
                (FUSE_CONNECTIONS / str(major << 20 | minor) / "abort").write_text("1")


class Host:
    def __init__(self, machine: Machine, directory: Path) -> None:
        self.machine, self.name = machine, machine.name
        self.directory = directory / machine.name
        self.directory.mkdir()
        self.services: list[Service] = []

    def add_service(self, name: str, command: list[object], ready: str = "") -> Service:
        self.services.append(Service(self.machine, self.directory / f"{name}.log", command, ready))
        return self.services[-1]

    def pids(self) -> list[int]:
        return self.machine.pids()

    async def start(self) -> None:
        for service in self.services:
            await service.start()

    async def kill(self) -> None:
        def all_are_dead() -> bool:
            pids = self.pids()
            send(pids, signal.SIGKILL)
            abort_mounts(self.directory)
            return not pids and all(service.has_ended() for service in self.services)

        for service in self.services:
            service.is_wanted = False
        await until(all_are_dead)

    def forget_boot(self) -> None:
        """Changes what a killed program would find after a reboot."""
