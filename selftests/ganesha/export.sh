#!/bin/bash
# An export follows its path: its root keeps its handle and file ID when the directory is moved to
# another shard, replaced or restored. A rename that the cluster refuses is an error.
# lane: gate
# timeout: 300
# parallel: yes
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/cluster.sh"
. "$T_TOP/selftests/lib/ganesha.sh"

cluster_real || skip_all "the FSAL needs a server"
ganesha_need
cluster_start
cluster_mount a
try "a second shard" claudefs shard add "$CLUSTER_ADDR"
mkdir a/top
try "a volume" claudefs volume create a/top/home --shard 0
export NFS_SQUASH=none NFS_PATH=/top/home
ganesha_start gateway 20490
PYTHONPATH=$T_TOP/selftests/lib tap_from python3 -B "$T_TOP/selftests/ganesha/export.py" "$GANESHA" "$CLUSTER_ADDR"
ganesha_stop gateway
cluster_end
done_testing
