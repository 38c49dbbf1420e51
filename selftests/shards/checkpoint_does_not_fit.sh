#!/bin/bash
# A new member of a shard is replaced if its node cannot store the leader's checkpoint after all.
# lane: long
# timeout: 300
# parallel: yes
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/cluster.sh"
. "$T_TOP/selftests/lib/servers.sh"
. "$T_TOP/selftests/lib/health.sh"
. "$T_TOP/selftests/lib/nodes.sh"
. "$T_TOP/selftests/lib/shards.sh"

resize() { mount -o "remount,$1" state4; }

mkdir state4
mount -t tmpfs -o size=300m,nr_inodes=1000 state state4 || skip_all "tmpfs cannot be mounted"
cleanup umount -l "$T_DIR/state4"
SERVER_SIZE=512M SERVER_LINES=$'lease_ms = 3000\ncheckpoint_bytes = 1M'
nodes_three "copies = 2"
nodes_add_storage 4
try "a shard is added" shard add --nodes 1,2,3
cluster_mount a
shards_volumes a 1
try "it gets 36 MB of metadata" python3 -c '
import os
for path in (f"a/v1/{i}" for i in range(600)):
    os.mkdir(path)
    os.setxattr(path, "user.large", bytes(60000))'
cluster_umount a

# Without a free inode the member cannot start, so its disk can shrink before the transfer.
resize "nr_inodes=$(df --output=iused state4 | tail -1 | xargs)"
try "a member's node is drained" node drain 3
try "node 4 gets the new member" wait_for 60 grep -q 'shard 1 has failed on this node' claudefsd4.log || exit
resize size=30m,nr_inodes=1000
try "the checkpoint does not fit" wait_for 60 grep -q "checkpoint does not fit" claudefsd4.log || exit
nodes_add_storage 5
try "the member moves on to a node with enough space" wait_for 120 shard_is_on 1 "1 2 5"
servers_stop
done_testing
