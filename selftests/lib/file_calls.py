"""Every way to read or write a range through a descriptor, behind one signature each.

A writer is f(fd, off, data), and a reader f(fd, off, length) -> bytes. A reader returns None if
the file system refuses the call with EINVAL, which sendfile(2) and splice(2) allow.
"""
import ctypes
import errno
import mmap
import os
import platform
import struct
import tempfile

_libc = ctypes.CDLL(None, use_errno=True)
_AIO_CALLS = {"x86_64": (206, 209, 208), "ppc64le": (227, 230, 229)}
_IO_SETUP, _IO_SUBMIT, _IO_GETEVENTS = _AIO_CALLS.get(platform.machine(), (0, 2, 4))
_PIPE_BYTES = 32768
_context = ctypes.c_ulong(0)
libc_mmap = ctypes.CFUNCTYPE(ctypes.c_void_p, ctypes.c_void_p, ctypes.c_size_t, ctypes.c_int, ctypes.c_int,
                             ctypes.c_int, ctypes.c_long, use_errno=True)(("mmap", _libc))


def _syscall(*args):
    result = _libc.syscall(*(ctypes.c_long(a) if isinstance(a, int) else a for a in args))
    if result < 0:
        raise OSError(ctypes.get_errno(), os.strerror(ctypes.get_errno()))


def _aio(opcode, fd, buffer, off, meanwhile=lambda: None):
    if not _context.value:
        _syscall(_IO_SETUP, 1, ctypes.byref(_context))
    iocb = ctypes.create_string_buffer(struct.pack(
        "QIIHhIQQqQII", 0, 0, 0, opcode, 0, fd, ctypes.addressof(buffer), len(buffer), off, 0, 0, 0))
    event = ctypes.create_string_buffer(32)
    _syscall(_IO_SUBMIT, _context, 1, ctypes.byref(ctypes.c_void_p(ctypes.addressof(iocb))))
    meanwhile()
    _syscall(_IO_GETEVENTS, _context, 1, 1, event, 0)
    result = struct.unpack("QQqq", event)[2]
    if result < 0:
        raise OSError(-result, os.strerror(-result))
    return result


def write_pwrite(fd, off, data):
    assert os.pwrite(fd, data, off) == len(data)


def write_vector(fd, off, data):
    assert os.pwritev(fd, [data[:7], data[7:]], off) == len(data)


def write_aio_aligned(fd, off, data, meanwhile):
    buffer = (ctypes.c_char * len(data)).from_buffer(mmap.mmap(-1, len(data)))
    buffer[:] = data
    assert _aio(1, fd, buffer, off, meanwhile) == len(data)


def write_aio(fd, off, data):
    assert _aio(1, fd, ctypes.create_string_buffer(data, len(data)), off) == len(data)


def write_sendfile(fd, off, data):
    with tempfile.TemporaryFile(dir=".") as source:
        os.pwrite(source.fileno(), data, 0)
        os.lseek(fd, off, os.SEEK_SET)
        sent = 0
        while sent < len(data):
            sent += os.sendfile(fd, source.fileno(), sent, len(data) - sent)


def write_splice(fd, off, data):
    out, into = os.pipe()
    for at in range(0, len(data), _PIPE_BYTES):
        end = at + os.write(into, data[at:at + _PIPE_BYTES])
        while at < end:
            at += os.splice(out, fd, end - at, offset_dst=off + at)
    os.close(out)
    os.close(into)


def write_in_child(fd, off, data):
    """The child's exit closes its inherited descriptors."""
    pid = os.fork()
    if not pid:
        os._exit(os.pwrite(fd, data, off) != len(data))
    assert os.waitpid(pid, 0)[1] == 0


def read_pread(fd, off, length):
    return os.pread(fd, length, off)


def read_advised(fd, off, length):
    os.posix_fadvise(fd, 0, 0, os.POSIX_FADV_WILLNEED)
    return os.pread(fd, length, off)


def read_aio(fd, off, length):
    buffer = ctypes.create_string_buffer(length)
    got = _aio(0, fd, buffer, off)
    return buffer.raw[:got]


def read_mapped(fd, off, length):
    """The mmap module would close a duplicate of fd, which releases the process's POSIX locks."""
    size = os.fstat(fd).st_size
    if off >= size:
        return b""
    address = libc_mmap(None, size, mmap.PROT_READ, mmap.MAP_SHARED, fd, 0)
    if address == ctypes.c_void_p(-1).value:
        raise OSError(ctypes.get_errno(), "mmap")
    data = ctypes.string_at(address + off, min(length, size - off))
    _libc.munmap(ctypes.c_void_p(address), ctypes.c_size_t(size))
    return data


def _drain(move, off, length):
    out, into = os.pipe()
    data = bytearray()
    try:
        while len(data) < length:
            moved = move(into, off + len(data), min(_PIPE_BYTES, length - len(data)))
            if not moved:
                break
            data += os.read(out, moved)
    except OSError as error:
        if error.errno != errno.EINVAL:
            raise
        return None
    finally:
        os.close(out)
        os.close(into)
    return bytes(data)


def read_sendfile(fd, off, length):
    return _drain(lambda pipe, at, n: os.sendfile(pipe, fd, at, n), off, length)


def read_splice(fd, off, length):
    return _drain(lambda pipe, at, n: os.splice(fd, pipe, n, offset_src=at), off, length)


WRITERS = (write_pwrite, write_pwrite, write_vector, write_aio, write_sendfile, write_splice,
           write_in_child)
READERS = (read_pread, read_advised, read_aio, read_mapped, read_sendfile, read_splice)
