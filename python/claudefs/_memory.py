"""Addresses of Python buffers, so that the library reads and writes them in place."""

from collections.abc import Callable
from ctypes import PYFUNCTYPE, Structure, byref, c_int, c_ssize_t, c_void_p, py_object, pythonapi


class _PyBuffer(Structure):
    """At least as large as Py_buffer, which is part of CPython's stable ABI."""

    _fields_ = (("buf", c_void_p), ("rest", c_void_p * 10))


_get_buffer = PYFUNCTYPE(c_int, py_object, c_void_p, c_int)(("PyObject_GetBuffer", pythonapi))
_release_buffer = PYFUNCTYPE(None, c_void_p)(("PyBuffer_Release", pythonapi))
_new_bytes: Callable[[None, int], bytes] = PYFUNCTYPE(py_object, c_void_p, c_ssize_t)(
    ("PyBytes_FromStringAndSize", pythonapi)
)


def address_of(view: memoryview) -> int:
    """Return the address of contiguous memory. It is valid as long as the view."""
    buffer = _PyBuffer()
    _get_buffer(view, byref(buffer), 0)
    address: int = buffer.buf or 0
    _release_buffer(byref(buffer))
    return address


def blank_bytes(size: int) -> bytes:
    """Return uninitialised bytes, which the caller must fill before it shares them."""
    return _new_bytes(None, size)
