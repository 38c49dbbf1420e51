"""The kinds of client, each with its machine and its users."""

import asyncio
import itertools
import os
import shutil
import signal
import sys
from pathlib import Path

import tree
from cluster import RETRY_S, Cluster
from hosts import Host
from machines import Failure, Machine, Service, must, run
from traits import Trait

TOP = Path(__file__).parents[2]
USER = [sys.executable, "-BS", Path(__file__).with_name("user.py")]
NFS_PORT = 20490
NFS_LEASE_S = 90  # longer than any stall of a gateway


class Client(Host):
    uids: tuple[int, ...] = tree.UIDS

    def __init__(self, machine: Machine, cluster: Cluster, seed: int, traits: list[Trait]) -> None:
        super().__init__(machine, cluster.directory)
        self.cluster, self.seed, self.traits = cluster, seed, traits
        self.cache = self.directory / "cache"
        self.cache.mkdir()
        self.users: list[Service] = []
        self.user_numbers = itertools.count()
        self.tls = ""

    async def prepare(self) -> None:
        self.tls = await self.cluster.credentials("client", self.name)

    def access(self) -> list[object]:
        """The options of user.py that select this client."""
        raise NotImplementedError

    async def start_users(self) -> None:
        for uid in self.uids:
            name = f"{self.name}.{next(self.user_numbers)}"
            command = [*USER, "work", self.cluster.directory, name, self.name, *self.access(), "--uid", uid]
            command += ["--seed", self.seed, "--traits", *self.traits]
            self.users.append(Service(self.machine, self.directory / "users.log", command))
            self.users[-1].restarts = False
            await self.users[-1].start()

    def user_pids(self) -> list[int]:
        return [pid for user in self.users for pid in user.pids()]

    def daemon_pids(self) -> list[int]:
        return [pid for pid in self.machine.pids() if pid not in self.user_pids()]

    async def kill(self) -> None:
        for user in self.users:
            user.is_wanted = False
        await super().kill()

    async def restart(self) -> None:
        await self.start()
        await self.start_users()

    async def end(self) -> bool:
        """After its users have ended. False if it reports a loss."""
        return True

    def has_saved_data(self) -> bool:
        return any(self.cache.glob("**/recovered/*"))


class Mount(Client):
    def __init__(self, machine: Machine, cluster: Cluster, seed: int, traits: list[Trait], *options: str) -> None:
        super().__init__(machine, cluster, seed, traits)
        self.point = self.directory / "mnt"
        self.point.mkdir()
        self.volume, self.source = self.point / tree.VOLUME, cluster.address
        self.options = [f"cachedir={self.cache}", "cachesize=64M", "nolocal_reads", *options]
        self.options += [trait for trait in traits if trait in (Trait.PERSIST, Trait.NOWSYNC)]
        if cluster.has_nowsync_volume and Trait.NOWSYNC in traits:
            self.options.remove(Trait.NOWSYNC)
        elif cluster.has_nowsync_volume and Trait.PERSIST not in traits:
            self.options.insert(0, "wsync")

    async def prepare(self) -> None:
        await super().prepare()
        options = ",".join([*self.options, *([f"tls={self.tls}"] if self.tls else [])])
        command: list[object] = ["claudefs", "mount", "-f", "-o", options, self.source, self.point]
        self.service = self.add_service("client", command, " is mounted at ")

    def access(self) -> list[object]:
        return ["--mount", self.volume]

    async def start(self) -> None:
        await super().start()
        await self.service.started()
        self.service.restarts = False

    async def kill(self) -> None:
        await super().kill()
        await run("umount", "--lazy", "--internal-only", "--no-canonicalize", self.point)
        self.service.restarts = True  # mounting fails while the cluster is down

    async def end(self) -> bool:
        self.service.is_wanted = False
        if (await self.cluster.command("umount", self.point, on=self.machine)).status:
            await self.kill()
            return False
        return not await self.service.ended()


class Library(Client):
    """The user's own process is the client."""

    uids = tree.UIDS[:1]

    async def prepare(self) -> None:
        await super().prepare()
        await must("chown", "-R", self.uids[0], self.cache, *([self.tls] if self.tls else []))

    def access(self) -> list[object]:
        library = Path(os.environ["T_BIN"]).with_name("lib") / "libclaudefs.so.1"
        return ["--library", library, self.cluster.address, self.cache, self.tls]

    def daemon_pids(self) -> list[int]:
        return self.user_pids()


class Gateway(Client):
    """Its users stand for other machines, and outlive it. They reach it on its loopback interface."""

    exported, port = tree.VOLUME, NFS_PORT  # the port is part of the name by which a successor is known

    async def prepare(self) -> None:
        await super().prepare()
        plugins = Path(os.environ["T_BIN"]).with_name("lib") / "ganesha"
        env = {"NFS_PLUGINS": str(plugins), "NFS_TLS": self.tls, "NFS_GRACE_S": str(NFS_LEASE_S)}
        env["NFS_PATH"] = f"/{self.exported}"
        shutil.rmtree(self.cache)
        await must(TOP / "scripts/nfs-ganesha.sh", "configure", self.directory, self.cluster.address, self.port, env=env)
        files = "-f", self.directory / "ganesha.conf", "-p", self.directory / "ganesha.pid"
        self.service = self.add_service("ganesha", ["ganesha.nfsd", "-F", "-L", "STDOUT", *files])
        self.service.final_statuses = []  # as in deploy/systemd/nfs-ganesha.conf
        self.service.env["DBUS_SYSTEM_BUS_ADDRESS"] = f"unix:path={self.directory}/no-bus"
        self.service.env["LD_PRELOAD"] = str(plugins / "bind_address.so")

    def access(self) -> list[object]:
        return ["--nfs", self.port]

    def pids(self) -> list[int]:
        return self.daemon_pids()

    async def kill(self) -> None:
        await Host.kill(self)

    async def restart(self) -> None:
        await self.start()

    async def end(self) -> bool:
        return not await self.service.stop()


class Pod(Client):
    """A node of Kubernetes, to which the CSI driver gives the users' volume as a static one."""

    VOLUME_ID = f"volume_id: 'static-{tree.VOLUME}'"
    CAPABILITY = "volume_capability { mount {} access_mode { mode: MULTI_NODE_MULTI_WRITER } }"

    async def prepare(self) -> None:
        self.tls = await self.cluster.credentials("client", self.name, "--read-only", "--confine", "/kubernetes/index")
        self.sockets, self.volume, self.stage = Path("/run/csi"), self.directory / "pod", self.directory / "stage"
        self.sockets.mkdir()
        self.stage.mkdir()
        common = ["--servers", self.cluster.address, "--period", 2]
        controller = ["--endpoint", self.sockets / "controller", "--run-dir", self.sockets / "keys", *common]
        controller += ["--static", f"{tree.VOLUME}=/{tree.VOLUME}", *(["--ca", self.cluster.ca] if self.tls else [])]
        node = ["--endpoint", self.sockets / "node", "--node-id", self.name, "--cache-dir", self.cache, *common]
        node += ["--tls", self.tls] if self.tls else []
        for role, options in ("controller", controller), ("mounter", []), ("node", node):
            self.add_service(role, ["claudefs-csi", role, *options], "serving on")

    def access(self) -> list[object]:
        return ["--mount", self.volume]

    async def call(self, verb: str, fields: str) -> None:
        """Repeats a call of the node service until it succeeds, as the kubelet does."""
        method = f"Node{verb}Volume"
        message, request = self.directory / "message", self.directory / "request"
        protoc = f"protoc -I '{TOP}/tools/csi' -I /usr/include csi.proto --encode csi.v1.{verb}Request"
        await must("sh", "-c", f"{protoc} >'{message}'", stdin=f"{self.VOLUME_ID} {fields}".encode())
        request.write_bytes(message.stat().st_size.to_bytes(5, "big") + message.read_bytes())
        curl = ["curl", "-qsS", "--noproxy", "*", "--http2-prior-knowledge", "--unix-socket", self.sockets / "node"]
        curl += ["-D", "-", "-o", os.devnull, "-H", "content-type: application/grpc", "-H", "te: trailers"]
        curl += ["--data-binary", f"@{request}", f"http://localhost/csi.v1.Node/{method}"]
        while "grpc-status: 0" not in (reply := (await run(*curl)).output):
            if task := asyncio.current_task():
                task.set_name(f"{method}: {' '.join(reply.split())}")
            await asyncio.sleep(RETRY_S)

    async def start(self) -> None:
        await super().start()
        staging = f"staging_target_path: '{self.stage}' {self.CAPABILITY}"
        await self.call("Stage", staging)
        await self.call("Publish", f"{staging} target_path: '{self.volume}'")

    async def end(self) -> bool:
        await self.call("Unpublish", f"target_path: '{self.volume}'")
        await self.call("Unstage", f"staging_target_path: '{self.stage}'")
        for service in reversed(self.services):
            if await service.stop(signal.SIGTERM):
                raise Failure(f"the CSI driver does not end well: {service.last_words()}")
        return True
