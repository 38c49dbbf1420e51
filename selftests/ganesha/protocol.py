"""protocol.py: the checks of protocol.sh, in its directory. Speaks TAP."""
import errno
import fcntl
import os
import signal
import subprocess
import sys
from pathlib import Path

import nfs41
from nfs41 import Client, status
from passthrough import check, done, eventually

PORT = {"mds": 20490, "ds1": 20491, "ds2": 20492}
DS_DROPS_WRITE_STATUS = "V4." in subprocess.check_output(["ganesha.nfsd", "-v"], text=True)


def send(gateway, number):
    os.kill(int(Path(gateway, "pid").read_text()), number)


def restart(gateway):
    """Kills it. What it had not written back is lost."""
    send(gateway, signal.SIGKILL)
    for arguments in ["stop", gateway], ["start", gateway, sys.argv[2], str(PORT[gateway])]:
        subprocess.run([sys.argv[1], *arguments], check=True, stdout=subprocess.DEVNULL)
    return Client(PORT[gateway])


def native(name, text, mode=0o666):
    with open(Path("a", name), "w") as file:
        file.write(text)
        file.flush()
        os.fchmod(file.fileno(), mode)
        os.fsync(file.fileno())
    return mds.lookup(name)


def content(name):
    return Path("a", name).read_text()


def exclusive_create():
    def create(client: Client, jiffies: int) -> None:
        how = nfs41.words(1, 3) + jiffies.to_bytes(4, sys.byteorder) + bytes(4) + nfs41.words(0, 0, 0)
        client.on(client.root(), nfs41.words(18, 0, 3, 0) + client.id + nfs41.opaque(b"owner") + how + nfs41.opaque(b"pid"))

    create(mds, 7)
    content("pid")
    for client in mds, Client(PORT["mds"]):
        check(status(create, client, 7), 0, "an exclusive create is repeated after another client has read the file")
        check({status(create, client, other) for other in (8, 7 + 10**9)}, {errno.EEXIST}, "but not with another verifier")


def handles():
    handle = native("handle", "text")
    check(Client(PORT["ds2"]).read(handle), b"text", "a handle works on another gateway")
    os.rename("a/handle", "a/renamed")
    other = restart("ds2")
    check(other.read(handle), b"text", "and after a rename and a restart")
    check(status(mds.read, handle[:21] + b"\xff" * 8 + handle[29:]), nfs41.STALE,
         "one with another generation is stale")
    check(other.links(handle), 1, "it has a link")
    os.unlink("a/renamed")
    check(status(mds.read, handle), nfs41.STALE, "a deleted file is stale")
    # The inode remains, without a link, until the killed gateway's session has been closed.
    try:
        links = other.links(handle)
    except nfs41.Refused as refusal:
        links = 0 if refusal.args[0] == nfs41.STALE else refusal
    check(links, 0, "another gateway shows no link at once")
    check(eventually(lambda: status(other.change, handle) == nfs41.STALE), True, "and then no attributes")

    handle = native("held", "text")
    other.read(handle)  # under its lease, the gateway may cache the attributes
    with open("a/held"):
        os.unlink("a/held")
        check(other.links(handle), 0, "a deleted file that is open elsewhere has attributes")
    check(eventually(lambda: status(other.change, handle) == nfs41.STALE), True, "until it is closed")


def coherence():
    handle = native("changing", "0")
    changes = [mds.change(handle)]
    with open("a/changing", "r+b", buffering=0) as file:
        for digit in b"123":
            os.pwrite(file.fileno(), bytes([digit]), 0)
            changes.append(mds.change(handle))
    for digit in b"45":
        mds.write(handle, bytes([digit]))
        changes.append(mds.change(handle))
    check(len(set(changes)), 6, "each cached write alters the change attribute")
    mds.commit(handle)
    check(mds.change(handle), Client(PORT["ds1"]).change(handle), "gateways agree on it")
    os.mkdir("a/moved")
    os.mkdir("a/target")
    moved = mds.lookup("moved")
    mds.parent(moved)
    os.rename("a/moved", "a/target/moved")
    check(eventually(lambda: mds.parent(moved) == mds.lookup("target")), True, "a moved directory has its new parent")
    line = f"invalidated inode {os.stat('a/changing').st_ino}:"
    check(eventually(lambda: line in Path("mds/ganesha.log").read_text()), True, "a recall becomes an upcall")


def opens():
    handle = native("shared", "text", 0o644)
    mds.uid = 1001
    mds.open(handle, 1)
    check(status(mds.open, handle, 3), nfs41.ACCESS, "upgrading an open needs write permission")
    taken = native("taken", "text", 0o600)
    os.chown("a/taken", 1001, 1001)
    mds.change(taken)
    os.chown("a/taken", 1002, 1002)
    check(status(mds.write, taken, b"x"), nfs41.ACCESS, "a former owner cannot write without an open")
    mds.uid = 0
    mds.open(handle, 1, 2, b"denier")
    check(status(mds.open, handle, 2, 0, b"writer"), nfs41.SHARE_DENIED, "a share reservation denies an open")
    check(status(mds.write, handle, b"x"), nfs41.LOCKED, "and a write without one")


def verifiers():
    handle = native("verified", "old")
    gateway = Client(PORT["ds1"])
    _, verifier = gateway.write(handle, b"new")
    check(gateway.commit(handle), verifier, "a COMMIT confirms the verifier of the WRITE")
    gateway = restart("ds1")
    check(content("verified"), "new", "the data survives the gateway")
    check(gateway.commit(handle) != verifier, True, "a restart changes the verifier")
    gateway.write(handle, b"NEW", nfs41.FILE_SYNC)
    gateway = restart("ds1")
    check(content("verified"), "NEW", "a stable write survives it too")
    _, verifier = gateway.write(handle, b"lost")
    send("ds1", signal.SIGSTOP)
    native("verified", "native")
    send("ds1", signal.SIGCONT)
    check(gateway.commit(handle) != verifier, True, "an eviction that loses data changes the verifier")
    _, verifier = gateway.write(handle, b"resent")
    check((gateway.commit(handle), content("verified")), (verifier, "resent"), "the repeated write is committed")


def data_server():
    handle = native("layout", "text", 0o640)
    os.chown("a/layout", 1001, 3000)
    port, ds_handle = mds.layout(handle)
    server = Client(port)
    server.uid = 1002
    check(status(server.read, ds_handle), nfs41.ACCESS, "a data server checks read permission")
    server.groups = [3000]
    check(server.read(ds_handle), b"text", "with supplementary groups")
    if DS_DROPS_WRITE_STATUS:
        check((server.write(ds_handle, b"evil")[0], content("layout")), (0, "text"), "and write permission")
    else:
        check((status(server.write, ds_handle, b"evil"), content("layout")), (nfs41.ACCESS, "text"),
              "and write permission")
    server.uid, server.groups = 0, []
    check(status(server.read, ds_handle), nfs41.ACCESS, "it squashes root")
    server.uid = 1001
    _, verifier = server.write(ds_handle, b"mine")
    check((server.commit(ds_handle), content("layout")), (verifier, "mine"), "the owner writes and commits")
    server.fragment_bytes = 4096
    count, _ = server.write(ds_handle, b"f" * 10000)
    check(content("layout"), "f" * count, "a WRITE in several RPC fragments stores what its reply counts")
    if not DS_DROPS_WRITE_STATUS:
        check([status(server.write, ds_handle, b"x", how, 2**63) for how in (nfs41.FILE_SYNC, nfs41.UNSTABLE)],
              [nfs41.FBIG] * 2, "a failed write reports its error")
        return
    check(server.write(ds_handle, b"x", nfs41.FILE_SYNC, 2**63)[0], 0, "a failed stable write has no count")
    check(server.write(ds_handle, b"x", nfs41.UNSTABLE, 2**63)[1] != verifier, True,
         "a failed unstable write has a verifier that no COMMIT confirms")
    check(status(server.commit, ds_handle), nfs41.IO, "and the client is sent to the metadata server")


def lock_conflict():
    handle = native("locked", "")
    with open("a/locked", "w") as file:
        fcntl.lockf(file, fcntl.LOCK_EX)
        check(status(mds.test_lock, handle), nfs41.DENIED, "a native lock is seen")
    check(eventually(lambda: status(mds.test_lock, handle) == 0), True, "until it is released")


def snapshots():
    live = native("kept", "old!")
    mds.write(live, b"1")
    snapdir = mds.lookup(".snap")
    mds.mkdir(snapdir, "s")
    mds.write(live, b"2")
    kept = mds.child(mds.child(snapdir, "s"), "kept")
    check([mds.read(kept), content(".snap/s/kept")], [b"1ld!", "1ld!"], "a snapshot has the gateway's unstable writes")
    check(status(mds.write, kept, b"x"), nfs41.ROFS, "it is read-only")
    mds.remove(snapdir, "s")
    check(eventually(lambda: status(Client(PORT["ds1"]).read, kept) == nfs41.STALE), True, "its handles end with it")


def quotas():
    os.mkdir("a/limited")
    subprocess.run(["claudefs", "quota", "set", "a/limited", "--bytes", "8K"], check=True, stdout=subprocess.DEVNULL)
    Path("a/limited/file").touch(0o666)
    directory = mds.lookup("limited")
    file = mds.child(directory, "file")
    check(mds.space_total(directory), 8192, "a limited directory shows its quota as its size")
    mds.write(file, bytes(8192))
    check(status(mds.write, file, b"x", nfs41.UNSTABLE, 8192), nfs41.DQUOT, "a write beyond it is refused")


def layouts():
    files = [native(f"spread{i}", "") for i in range(32)]

    def ports():
        return [mds.layout(handle)[0] for handle in files]

    check(eventually(lambda: set(ports()) == {PORT["ds1"], PORT["ds2"]}), True, "layouts name both data servers")
    before = ports()
    send("ds1", signal.SIGSTOP)
    check(eventually(lambda: set(ports()) == {PORT["ds2"]}), True, "a server that hangs gets none")
    send("ds2", signal.SIGSTOP)
    check(eventually(lambda: status(mds.layout, files[0]) == nfs41.LAYOUTUNAVAILABLE), True, "without any, there are none")
    send("ds1", signal.SIGCONT)
    send("ds2", signal.SIGCONT)
    check(eventually(lambda: status(ports) == 0 and ports() == before), True, "files return to their servers")


mds = Client(PORT["mds"])
for part in layouts, data_server, opens, exclusive_create, lock_conflict, coherence, snapshots, quotas, handles, verifiers:
    part()
done()
