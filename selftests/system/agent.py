"""agent.py mount DIR | library LIBRARY SERVERS CACHE | nfs PORT

One client of pairs.sh. Reads commands from standard input, and answers each with "ok" or an error's
name. A file's content follows from its name, so any agent can verify what another has written.

    create NAME         and keep it open
    write NAME MIB      so much more
    finish NAME         fsync and close
    verify NAME MIB     it has exactly that content
"""
import ctypes
import errno
import os
import random
import sys

import nfs41

MIB = 1 << 20


class Mount:
    def __init__(self, top):
        self.top = top

    def create(self, name):
        return os.open(f"{self.top}/{name}", os.O_WRONLY | os.O_CREAT | os.O_EXCL, 0o666)

    def write(self, file, data, off):
        return os.pwrite(file, data, off)

    def finish(self, file):
        try:
            os.fsync(file)
        finally:
            os.close(file)

    def read(self, name, off):
        with open(f"{self.top}/{name}", "rb") as f:
            return os.pread(f.fileno(), MIB, off)


class Config(ctypes.Structure):
    _fields_ = [("struct_size", ctypes.c_uint32), ("timeout_ms", ctypes.c_uint32),
                ("servers", ctypes.c_char_p), ("tls_dir", ctypes.c_char_p),
                ("name", ctypes.c_char_p), ("cache_dir", ctypes.c_char_p),
                ("rest", ctypes.c_uint64 * 6)]


class Caller(ctypes.Structure):
    _fields_ = [("struct_size", ctypes.c_uint32), ("root", ctypes.c_uint32 * 9)]


class Library:
    ROOT = ctypes.c_uint64(1)

    def __init__(self, path, servers, cache):
        self.lib, self.fs = ctypes.CDLL(path), ctypes.c_void_p()
        self.caller = ctypes.byref(Caller(ctypes.sizeof(Caller)))
        self.attr = (ctypes.c_uint64 * 32)()
        config = Config(ctypes.sizeof(Config), 0, servers.encode(), None, None,
                        cache.encode())
        self.call("connect", ctypes.byref(config), None, ctypes.c_size_t(0), ctypes.byref(self.fs))
        if os.environ.get("T_SHARD"):
            self.call("lookup", self.fs, self.caller, self.ROOT, b"sharded", self.attr)
            self.ROOT = ctypes.c_uint64(self.attr[0])

    def call(self, name, *args):
        result = getattr(self.lib, f"claudefs_{name}")(*args)
        if result < 0:
            raise OSError(-result, name)
        return result

    def open(self, flags):
        file = ctypes.c_void_p()
        self.call("open", self.fs, self.caller, ctypes.c_uint64(self.attr[0]), flags,
                  ctypes.byref(file))
        return file

    def create(self, name):
        self.call("mknod", self.fs, self.caller, self.ROOT, name.encode(), 0o100666, 0, 0, self.attr)
        return self.open(os.O_WRONLY)

    def write(self, file, data, off):
        return self.call("write", file, self.caller, data, ctypes.c_size_t(len(data)),
                         ctypes.c_int64(off), 0)

    def finish(self, file):
        try:
            self.call("fsync", file, self.caller)
        finally:
            self.call("close", file)

    def read(self, name, off):
        self.call("lookup", self.fs, self.caller, self.ROOT, name.encode(), self.attr)
        file, buffer = self.open(os.O_RDONLY), ctypes.create_string_buffer(MIB)
        got = self.call("read", file, self.caller, buffer, ctypes.c_size_t(MIB), ctypes.c_int64(off))
        self.call("close", file)
        return buffer.raw[:got]

    def disconnect(self):
        self.call("disconnect", self.fs, None, ctypes.c_size_t(0))


class Nfs:
    """Resends unstable writes if the verifier changes, as a client must."""

    def __init__(self, port):
        self.client = nfs41.Client(int(port))

    def create(self, name):
        self.client.create(name)
        return self.client.lookup(name), []

    def write(self, file, data, off):
        count, verifier = self.client.write(file[0], data, offset=off)
        file[1].append((data[:count], off, verifier))
        return count

    def finish(self, file):
        current = self.client.commit(file[0])
        for data, off, verifier in file[1]:
            if verifier != current:
                self.client.write(file[0], data, nfs41.FILE_SYNC, off)

    def read(self, name, off):
        return self.client.fetch(self.client.lookup(name), off, MIB).opaque()


def content(name, index):
    return random.Random(f"{name} {index}").randbytes(MIB)


def execute(verb, name, mib=0):
    if verb == "create":
        files[name] = [client.create(name), 0]
    elif verb == "write":
        for _ in range(int(mib)):
            file, index = files[name]
            data, done = content(name, index), 0
            while done < MIB:
                done += client.write(file, data[done:], index * MIB + done)
            files[name][1] += 1
    elif verb == "finish":
        client.finish(files.pop(name)[0])
    else:
        for index in range(int(mib) + 1):
            if client.read(name, index * MIB) != (content(name, index) if index < int(mib) else b""):
                return f"wrong content in MiB {index}"
    return "ok"


client, files = {"mount": Mount, "library": Library, "nfs": Nfs}[sys.argv[1]](*sys.argv[2:]), {}
for line in sys.stdin:
    try:
        answer = execute(*line.split())
    except OSError as error:
        answer = errno.errorcode.get(error.errno, repr(error))
    except nfs41.Refused as error:  # the low statuses are errno values
        answer = errno.errorcode.get(error.args[0], f"NFS status {error.args[0]}")
    print(answer, flush=True)
if isinstance(client, Library):
    client.disconnect()
