#!/bin/bash
# A state that is older than the checkpoint is replaced in a directory that cannot hold both.
# lane: long
# parallel: yes
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/cluster.sh"

write_xattrs() { # 30 MB
	python3 -c '
import os, sys
for i in range(500):
    os.makedirs(f"a/{i}", exist_ok=True)
    os.setxattr(f"a/{i}", "user.large", sys.argv[1].encode() * 60000)' "$1"
}
count_xattrs() {
	python3 -c '
import os, sys
print(sum(os.getxattr(f"a/{i}", "user.large") == sys.argv[1].encode() * 60000 for i in range(500)))' "$1"
}

cluster_real || skip_all "this would fill a real file system"
mkdir state
mount -t tmpfs -o size=200m state state || skip_all "tmpfs cannot be mounted"
cleanup umount -l "$T_DIR/state"
cluster_start 512M
cluster_mount a
write_xattrs a
cluster_umount a
cluster_stop
cp -a state/shard0 old

cluster_restart
cluster_mount a
for letter in b c d e; do write_xattrs $letter; done
cluster_umount a
cluster_stop
rm -r state/shard0
cp -a old state/shard0
fallocate -l $(($(df --output=avail -m state | tail -n 1) - 20))M state/filler

cluster_restart
try "the state comes from the checkpoint" grep -F 'restoring shard 0' claudefsd.log
cluster_mount a
is "$(count_xattrs e)" 500 "it has the newest values"
cluster_umount a
cluster_end
done_testing
