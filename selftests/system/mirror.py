"""A second site that keeps a replica of the users' volume."""

import asyncio
from pathlib import Path

from clients import Mount
from cluster import RETRY_S, Cluster
from hosts import Host

PORT = 9530
INTERVAL = "5s"
ID_MAP = "0 0 10000\n"  # the users keep their IDs


class Mirror:
    def __init__(self, primary: Cluster) -> None:
        self.primary = primary
        self.site = Cluster("remote", primary.directory, primary.network, primary.console)
        self.agents: list[Host] = []
        self.volumes: set[Path] = set()

    async def add_agent(self, cluster: Cluster) -> Host:
        agent = Host(await cluster.network.add(f"{cluster.name}-agent"), cluster.directory)
        tls = await cluster.credentials("client", agent.name)
        options = ["--listen", f"{agent.machine.address}:{PORT}", *(["--tls", tls] if tls else [])]
        agent.add_service("agent", ["claudefs-mirror", *options, cluster.address])
        await agent.start()
        self.agents.append(agent)
        return agent

    async def start(self, source: Mount, maps_ids: bool) -> None:
        await self.site.found(voters=1, storage_nodes=0)
        await self.add_agent(self.primary)
        self.receiver = await self.add_agent(self.site)
        self.mount = Mount(await self.site.network.add("replica"), self.site, 0, [])
        await self.mount.prepare()
        await self.mount.start()
        id_map = self.mount.directory / "ids"
        id_map.write_text(ID_MAP)
        await self.add(source.volume, *(["--uid-map", id_map, "--gid-map", id_map] if maps_ids else []))

    async def add(self, volume: Path, *options: object) -> Path:
        """Returns the path of the replica."""
        replica, token = self.mount.point / volume.name, self.mount.directory / f"{volume.name}.token"
        add = "mirror", "add", replica, "--replica", "--address", self.receiver.machine.address
        token.write_text(await self.site.insist(*add))
        self.volumes.add(volume)
        await self.primary.insist("mirror", "add", volume, "--to", token, "--interval", INTERVAL, *options)
        return replica

    async def remove(self, volume: Path) -> None:
        await self.site.insist("mirror", "remove", self.mount.point / volume.name)
        await self.primary.insist("mirror", "remove", "--force", volume)
        self.volumes.remove(volume)

    async def resume(self) -> None:
        """A forced recovery of the primary site has disconnected its ends."""
        for volume in sorted(self.volumes):
            while volume in self.volumes and (await self.primary.command("mirror", "resume", "--force", volume)).status:
                await asyncio.sleep(RETRY_S)
