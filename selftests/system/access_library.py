"""A user's calls through libclaudefs (include/claudefs/claudefs.h)."""

import ctypes
import errno
import os
import stat
import time
from ctypes import byref, c_char_p, c_int64, c_size_t, c_uint32, c_uint64, c_void_p
from typing import Any

from access import Lock

ROOT_INO = c_uint64(1)
NO_LOCAL_READS = 8
SET_MODE = 1
LOCK_WAIT = 1
CONNECT_PAUSE_S = 0.1
LOCK_TYPES = {Lock.NONE: 0, Lock.SHARED: 1, Lock.EXCLUSIVE: 2}


class Config(ctypes.Structure):
    _fields_ = (
        ("struct_size", c_uint32),
        ("timeout_ms", c_uint32),
        ("servers", c_char_p),
        ("tls_dir", c_char_p),
        ("name", c_char_p),
        ("cache_dir", c_char_p),
        ("sizes", c_uint64 * 5),
        ("transport", c_uint32),
        ("net_flags", c_uint32),
        ("flags", c_uint64),
        ("root", c_char_p),
        ("rest", c_void_p * 3),
    )


class Caller(ctypes.Structure):
    _fields_ = (("struct_size", c_uint32), ("uid", c_uint32), ("gid", c_uint32), ("rest", c_uint32 * 7))


class Attr(ctypes.Structure):
    _fields_ = (("ino", c_uint64), ("before", c_uint64 * 12), ("mode", c_uint32), ("rest", c_uint32 * 21))


class Changes(ctypes.Structure):
    _fields_ = (("struct_size", c_uint32), ("mask", c_uint32), ("mode", c_uint32), ("rest", c_uint32 * 13))


class Range(ctypes.Structure):
    _fields_ = (("owner", c_uint64), ("start", c_int64), ("length", c_int64), ("type", c_uint32), ("pid", c_uint32))


class LibraryAccess:
    def __init__(self, library: ctypes.CDLL, root: str, name: str, servers: str, cache: str, tls: str) -> None:
        self.library, self.fs = library, c_void_p()
        self.caller = byref(Caller(ctypes.sizeof(Caller), os.getuid(), os.getgid()))
        config = Config(ctypes.sizeof(Config), 0, servers.encode(), tls.encode() or None, name.encode(), cache.encode())
        config.net_flags, config.root = NO_LOCAL_READS, root.encode()
        self.call("set_log", 6, None)
        while not self.fs:
            try:
                self.call("connect", byref(config), None, c_size_t(0), byref(self.fs))
            except (TimeoutError, ConnectionError):  # while the cluster is down, mounting fails as well
                time.sleep(CONNECT_PAUSE_S)

    def call(self, name: str, *arguments: Any) -> int:
        result: int = getattr(self.library, f"claudefs_{name}")(*arguments)
        if result < 0:
            raise OSError(-result, f"claudefs_{name}: {os.strerror(-result)}")
        return result

    def attributes(self, path: str) -> Attr:
        attr = Attr()
        self.call("walk", self.fs, self.caller, ROOT_INO, path.encode(), 0, byref(attr))
        return attr

    def entry(self, path: str) -> tuple[c_uint64, bytes]:
        directory, name = os.path.split(path)
        return c_uint64(self.attributes(directory).ino), name.encode()

    def open(self, path: str, flags: int) -> c_void_p:
        file = c_void_p()
        if flags & os.O_CREAT:
            self.call("create", self.fs, self.caller, *self.entry(path), flags, 0o666, byref(file), byref(Attr()))
            return file
        ino = c_uint64(self.attributes(path).ino)
        try:
            self.call("open", self.fs, self.caller, ino, flags, byref(file))
        except FileNotFoundError as error:  # the name may have a new file by now
            raise OSError(errno.ESTALE, str(error)) from error
        return file

    def close(self, file: c_void_p) -> None:
        self.call("close", file)

    def read(self, file: c_void_p, offset: int, size: int) -> bytes:
        buffer = ctypes.create_string_buffer(size)
        return ctypes.string_at(buffer, self.call("read", file, self.caller, buffer, c_size_t(size), c_int64(offset)))

    def write(self, file: c_void_p, offset: int, data: bytes) -> None:
        while data:
            done = self.call("write", file, self.caller, data, c_size_t(len(data)), c_int64(offset))
            data, offset = data[done:], offset + done

    def fsync(self, file: c_void_p) -> None:
        self.call("fsync", file, self.caller)

    def lock(self, file: c_void_p, lock: Lock) -> None:
        self.call("setlk", file, self.caller, byref(Range(owner=1, type=LOCK_TYPES[lock])), LOCK_WAIT)

    def mode(self, path: str) -> int:
        return stat.S_IMODE(self.attributes(path).mode)

    def chmod(self, path: str, mode: int) -> None:
        changes = Changes(ctypes.sizeof(Changes), SET_MODE, mode)
        self.call("setattr", self.fs, self.caller, c_uint64(self.attributes(path).ino), byref(changes), byref(Attr()))

    def rename(self, old: str, new: str) -> None:
        self.call("rename", self.fs, self.caller, *self.entry(old), *self.entry(new), 0)

    def unlink(self, path: str) -> None:
        self.call("unlink", self.fs, self.caller, *self.entry(path))

    def end(self) -> None:
        self.call("disconnect", self.fs, None, c_size_t(0))
