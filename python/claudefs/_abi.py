"""The part of claudefs.h that the package uses. Calls release the GIL."""

import ctypes
import os
from ctypes import POINTER, Structure, c_char, c_char_p, c_int, c_int64, c_size_t, c_uint, c_uint32, c_uint64, c_void_p
from pathlib import Path

SONAME = "libclaudefs.so.1"
ROOT_INO = 1
PATH_MAX = 4096
CONNECT_READ_ONLY, CONNECT_SHORT_LEASE, CONNECT_DIRECT_READS = 1, 2, 4
NET_NO_LOCAL_READS = 8
WALK_NOFOLLOW = 1
READDIR_ATTRS = 1
RENAME_NOREPLACE = 1
SET_MODE, SET_UID, SET_GID, SET_SIZE, SET_ATIME_NOW, SET_MTIME_NOW = 1, 1 << 1, 1 << 2, 1 << 3, 1 << 6, 1 << 7
QUOTA_DIRECTORY, QUOTA_USER, QUOTA_GROUP = 0, 1, 2
QUOTA_KEEP = 2**64 - 1


class Time(Structure):
    _fields_ = (("sec", c_int64), ("nsec", c_uint32), ("reserved", c_uint32))


class Attr(Structure):
    _fields_ = (
        ("ino", c_uint64),
        ("generation", c_uint64),
        ("change", c_uint64),
        ("size", c_uint64),
        ("blocks", c_uint64),
        ("atime", Time),
        ("mtime", Time),
        ("ctime", Time),
        ("btime", Time),
        ("mode", c_uint32),
        ("nlink", c_uint32),
        ("uid", c_uint32),
        ("gid", c_uint32),
        ("rdev_major", c_uint32),
        ("rdev_minor", c_uint32),
        ("flags", c_uint32),
        ("io_size", c_uint32),
        ("reserved", c_uint64 * 7),
    )


class Identity(Structure):
    _fields_ = (("uid", c_uint32), ("gid", c_uint32), ("in_user_namespace", c_uint32), ("reserved", c_uint32 * 5))


class Caller(Structure):
    _fields_ = (
        ("struct_size", c_uint32),
        ("uid", c_uint32),
        ("gid", c_uint32),
        ("umask", c_uint32),
        ("pid", c_uint32),
        ("n_groups", c_uint32),
        ("groups", POINTER(c_uint32)),
        ("cancel", c_void_p),
    )


class Config(Structure):
    _fields_ = (
        ("struct_size", c_uint32),
        ("timeout_ms", c_uint32),
        ("servers", c_char_p),
        ("tls_dir", c_char_p),
        ("name", c_char_p),
        ("cache_dir", c_char_p),
        ("cache_bytes", c_uint64),
        ("dirty_bytes", c_uint64),
        ("cache_entries", c_uint64),
        ("writeback_ms", c_uint32),
        ("disconnect_ms", c_uint32),
        ("upcalls", c_void_p),
        ("transport", c_uint32),
        ("net_flags", c_uint32),
        ("flags", c_uint64),
        ("root", c_char_p),
        ("cancel", c_void_p),
        ("root_caller", POINTER(Caller)),
        ("job", c_char_p),
    )


class Changes(Structure):
    _fields_ = (
        ("struct_size", c_uint32),
        ("mask", c_uint32),
        ("mode", c_uint32),
        ("uid", c_uint32),
        ("gid", c_uint32),
        ("reserved", c_uint32),
        ("size", c_int64),
        ("atime", Time),
        ("mtime", Time),
    )


class Dirent(Structure):
    _fields_ = (
        ("ino", c_uint64),
        ("cookie", c_uint64),
        ("type", c_uint32),
        ("reserved", c_uint32),
        ("attr", Attr),
        ("name", c_char * 256),
    )


class Io(Structure):
    _fields_ = (
        ("opcode", c_uint32),
        ("flags", c_uint32),
        ("file", c_void_p),
        ("buf", c_void_p),
        ("size", c_size_t),
        ("offset", c_int64),
        ("user", c_size_t),
        ("result", c_int64),
        ("reserved", c_uint64 * 2),
    )


class WholeFile(Structure):
    _fields_ = (
        ("path", c_char_p),
        ("buf", c_char_p),
        ("size", c_size_t),
        ("result", c_int64),
        ("file_size", c_uint64),
        ("reserved", c_uint64 * 2),
    )


class Totals(Structure):
    _fields_ = (
        ("bytes", c_uint64),
        ("files", c_uint64),
        ("directories", c_uint64),
        ("pending_bytes", c_uint64),
        ("pending_inodes", c_uint64),
        ("trash_bytes", c_uint64),
        ("trash_entries", c_uint64),
        ("reserved", c_uint64 * 9),
    )


class Quota(Structure):
    _fields_ = (
        ("bytes", c_uint64),
        ("inodes", c_uint64),
        ("limit_bytes", c_uint64),
        ("limit_inodes", c_uint64),
        ("reserved", c_uint64 * 4),
    )


def _load() -> ctypes.CDLL:
    bundled = Path(__file__).with_name("lib") / SONAME
    try:
        return ctypes.CDLL(os.environ.get("CLAUDEFS_LIBRARY") or (str(bundled) if bundled.exists() else SONAME))
    except OSError as error:
        raise ImportError(f"cannot load libclaudefs: {error}; install that library, or set CLAUDEFS_LIBRARY") from None


lib = _load()

_CALL = (c_void_p, POINTER(Caller))
_ENTRY = (c_uint64, c_char_p)
_RET_ATTR, _RET_OBJECT = POINTER(Attr), POINTER(c_void_p)
_PROTOTYPES: dict[str, tuple[type | None, ...]] = {  # the result, then the parameters
    "connect": (c_int, POINTER(Config), c_char_p, c_size_t, _RET_OBJECT),
    "disconnect": (c_int, c_void_p, c_char_p, c_size_t),
    "get_identity": (c_int, POINTER(Identity)),
    "cancel_create": (c_int, _RET_OBJECT),
    "cancel_request": (None, c_void_p),
    "cancel_destroy": (None, c_void_p),
    "walk": (c_int, *_CALL, *_ENTRY, c_uint, _RET_ATTR),
    "getattr": (c_int, *_CALL, c_uint64, _RET_ATTR),
    "setattr": (c_int, *_CALL, c_uint64, POINTER(Changes), _RET_ATTR),
    "access": (c_int, *_CALL, c_uint64, c_int),
    "readlink": (c_int, *_CALL, c_uint64, c_char_p, c_size_t),
    "getxattr": (c_int, *_CALL, c_uint64, c_char_p, c_char_p, c_size_t),
    "setxattr": (c_int, *_CALL, c_uint64, c_char_p, c_char_p, c_size_t, c_uint),
    "removexattr": (c_int, *_CALL, c_uint64, c_char_p),
    "mkdir": (c_int, *_CALL, *_ENTRY, c_uint32, _RET_ATTR),
    "symlink": (c_int, *_CALL, *_ENTRY, c_char_p, _RET_ATTR),
    "unlink": (c_int, *_CALL, *_ENTRY),
    "rmdir": (c_int, *_CALL, *_ENTRY),
    "remove_tree": (c_int, *_CALL, *_ENTRY),
    "rename": (c_int, *_CALL, *_ENTRY, *_ENTRY, c_uint),
    "opendir": (c_int, *_CALL, c_uint64, _RET_OBJECT),
    "readdir": (c_int, *_CALL, c_uint64, c_uint, POINTER(Dirent), c_uint),
    "closedir": (c_int, c_void_p),
    "open": (c_int, *_CALL, c_uint64, c_int, _RET_OBJECT),
    "create": (c_int, *_CALL, *_ENTRY, c_int, c_uint32, _RET_OBJECT, _RET_ATTR),
    "close": (c_int, c_void_p),
    "fsetattr": (c_int, *_CALL, POINTER(Changes), _RET_ATTR),
    "read": (c_int64, *_CALL, c_void_p, c_size_t, c_int64),
    "write_next": (c_int, *_CALL, c_void_p, c_size_t, POINTER(c_int64), POINTER(c_size_t)),
    "fsync": (c_int, *_CALL),
    "copy_range": (c_int64, *_CALL, c_int64, c_void_p, c_int64, c_uint64),
    "queue_create": (c_int, *_CALL, c_uint, _RET_OBJECT),
    "queue_destroy": (None, c_void_p),
    "queue_submit": (c_int, c_void_p, POINTER(c_void_p), c_uint),
    "queue_reap": (c_int, c_void_p, POINTER(c_void_p), c_uint, c_uint, c_int),
    "read_files": (c_int, c_void_p, c_uint64, POINTER(WholeFile), c_uint),
    "get_totals": (c_int, *_CALL, c_uint64, POINTER(Totals)),
    "get_quota": (c_int, *_CALL, c_uint64, c_int, c_uint32, POINTER(Quota)),
    "set_quota": (c_int, *_CALL, c_uint64, c_int, c_uint32, c_uint64, c_uint64),
    "clone": (c_int, *_CALL, c_uint64, *_ENTRY),
}
for _name, _types in _PROTOTYPES.items():
    _function = getattr(lib, f"claudefs_{_name}")
    _function.restype, *_function.argtypes = _types


def os_error(code: int, path: str | None) -> OSError:
    """Return the OSError subclass for a positive errno."""
    return OSError(code, os.strerror(code), path)


def check(result: int, path: str | None) -> int:
    """Return the result of a call, or raise its error."""
    if result < 0:
        raise os_error(-result, path)
    return result


def encode(text: str) -> bytes:
    """Convert to a C string, which ctypes would cut at a null byte."""
    if "\0" in text:
        raise ValueError(f"embedded null byte in {text!r}")
    return os.fsencode(text)


def in_range(name: str, value: int, lowest: int = 0, highest: int = 2**63 - 1) -> int:
    """Check an integer argument, which ctypes would wrap around."""
    if not hasattr(value, "__index__"):
        raise TypeError(f"{name} must be an integer, not {value!r}")
    if not lowest <= value <= highest:
        raise ValueError(f"{name} must be from {lowest} to {highest}, not {value}")
    return int(value)
