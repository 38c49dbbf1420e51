"""Usage: on_terminal.py COLUMNS COMMAND...

Runs the command with its output on a terminal of that width, and prints what it wrote. Exits with
the command's status, or with 1 if a line is wider than the terminal.
"""

import contextlib
import fcntl
import os
import struct
import subprocess
import sys
import termios
import unicodedata

columns = int(sys.argv[1])
master, slave = os.openpty()
fcntl.ioctl(slave, termios.TIOCSWINSZ, struct.pack("4H", 50, columns, 0, 0))
child = subprocess.Popen(sys.argv[2:], stdin=subprocess.DEVNULL, stdout=slave, stderr=slave)
os.close(slave)
output = b""
with contextlib.suppress(OSError):  # A terminal reports its end with EIO.
    while chunk := os.read(master, 65536):
        output += chunk
status = child.wait()
for line in output.decode().split("\r\n"):
    width = sum(2 if unicodedata.east_asian_width(c) in "WF" else 1 for c in line)
    if width > columns:
        sys.exit(f"{width} columns: {line}")
sys.stdout.buffer.write(output.replace(b"\r\n", b"\n"))
sys.exit(status)
