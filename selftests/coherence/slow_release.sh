#!/bin/bash
# The lock of a closed file refuses no other descriptor, however long its release takes. Here the
# release waits for a stopped reader, because cache=cto publishes a file before it unlocks it.
# lane: ci
# parallel: idle
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/cluster.sh"
cluster_real || skip_all "there is no client to stop"
kernel_need fuse-passthrough
[ ! -e /dev/claudefs_gate ] || skip_all "the module claudefs_gate takes precedence"

LEASE_MS=60000 cluster_start
cluster_mount a cache=cto,pass_min=0
cluster_mount b
try "flock(LOCK_NB) waits for the release" python3 - "$(cluster_pid b)" <<-'END'
	import fcntl, os, signal, sys, threading
	reader = int(sys.argv[1])
	written = os.open("a/file", os.O_WRONLY | os.O_CREAT)
	locked = os.open("a/file", os.O_RDONLY)
	fcntl.flock(locked, fcntl.LOCK_EX)
	os.read(os.open("b/file", os.O_RDONLY), 1)
	os.kill(reader, signal.SIGSTOP)
	threading.Timer(2, os.kill, (reader, signal.SIGCONT)).start()
	os.write(written, b"data")
	os.close(locked)
	fcntl.flock(written, fcntl.LOCK_EX | fcntl.LOCK_NB)
END
cluster_end
done_testing
