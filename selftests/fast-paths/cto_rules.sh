#!/bin/bash
# One example for each rule of cache=cto: only written bytes are stored, no stale page is cached, locks
# are coherence points, later changes of flags and modes count, times are those of the write, and
# closes cost no more than the file's size.
# lane: ci
# parallel: yes
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/cluster.sh"

cluster_real || skip_all "another file system"
kernel_need fuse-passthrough
[ ! -e /dev/claudefs_gate ] || skip_all "the module claudefs_gate takes precedence"
export PYTHONPATH=$T_TOP/selftests/lib PYTHONDONTWRITEBYTECODE=1

cluster_start
cluster_mount a cache=cto,pass_min=0,writeback_delay=3600
cluster_mount s
mkdir cache-small
mount -t tmpfs -o size=32M,mode=700 none cache-small
cleanup umount -l "$T_DIR/cache-small"
cluster_mount small cache=cto
tap_from python3 "$T_TOP/selftests/fast-paths/cto_rules.py"

cluster_mount c cache=cto,pass_min=0,writeback_delay=3600
echo stored >c/stored
sync c/stored
python3 - "$(<c.pid)" <<'END'
import os, sys
from passthrough import create, eventually, released
released("c")
fd = create("c/synced")
backing = f"cache-c/{os.fstat(fd).st_ino:016x}"
os.pwritev(fd, [b"acknowledged"], 0, os.RWF_DSYNC)
eventually(lambda: os.getxattr(backing, "user.claudefs.written"))
os.kill(int(sys.argv[1]), 9)
END
cluster_reap c 137
umount -l c
cluster_forget c
KEEP_CACHE=1 cluster_mount c cache=cto
is "$(cat cache-c/recovered/*/{path,ranges,data})" $'synced\n0 12\nacknowledged' \
	"what RWF_DSYNC has acknowledged outlives the client, and nothing else is kept"
cluster_end
done_testing
