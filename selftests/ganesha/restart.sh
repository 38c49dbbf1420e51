#!/bin/bash
# An NFS client's lock stays held while its gateway is stopped or killed, and the successor inherits
# it. A reclaim fails once the administrator has released the lock.
# lane: gate
# timeout: 300
# parallel: idle
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/cluster.sh"
. "$T_TOP/selftests/lib/ganesha.sh"

cluster_real || skip_all "the FSAL needs a server"
ganesha_need
LEASE_MS=2000
cluster_start
cluster_mount a
export NFS_SQUASH=none
ganesha_start gateway 20490
PYTHONPATH=$T_TOP/selftests/lib:$T_TOP/selftests/system \
	tap_from python3 -B "$T_TOP/selftests/ganesha/restart.py" "$GANESHA" "$CLUSTER_ADDR"
ganesha_stop gateway
cluster_end
done_testing
