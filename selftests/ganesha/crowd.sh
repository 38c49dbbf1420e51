#!/bin/bash
# More NFS clients than the gateway has threads wait for the files of a silent mount. Others are
# served meanwhile, and the waiting ones afterwards.
# lane: gate
# timeout: 300
# parallel: idle
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/cluster.sh"
. "$T_TOP/selftests/lib/ganesha.sh"

cluster_real || skip_all "the FSAL needs a server"
ganesha_need
cluster_start
cluster_mount a
cluster_mount silent writeback_delay=3600
NFS_SQUASH=none ganesha_start gateway 20490
PYTHONPATH=$T_TOP/selftests/lib tap_from python3 -B "$T_TOP/selftests/ganesha/crowd.py" "$(cluster_pid silent)"
kill -CONT "$(cluster_pid silent)"
ganesha_stop gateway
cluster_end
done_testing
