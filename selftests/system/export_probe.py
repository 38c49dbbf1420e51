"""export_probe.py PORT extend SIZE | PORT measure ROOT: the NFS client of exports.py, on the file named "file".

`extend` prints the root's handle. `measure` starts from that, and prints the size, or that the way is gone.
"""

import errno
import sys

from access_nfs import NfsAccess

from nfs41 import SIZE, hyper

port, verb, argument = sys.argv[1:]
nfs = NfsAccess(int(port), verb)
if verb == "extend":
    nfs.request(lambda: nfs.client.set(nfs.client.lookup("file"), SIZE, hyper(int(argument))))
    print(nfs.request(lambda: nfs.client.root()).hex())
else:
    try:
        print(nfs.request(lambda: nfs.client.get(nfs.client.child(bytes.fromhex(argument), "file"), SIZE)))
    except OSError as error:
        if error.errno not in (errno.ESTALE, errno.ENOENT):
            raise
        print(error.strerror)
