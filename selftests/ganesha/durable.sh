#!/bin/bash
# Every change that a gateway has confirmed survives its death, except an unstable WRITE.
# lane: gate
# timeout: 300
# parallel: yes
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/cluster.sh"
. "$T_TOP/selftests/lib/ganesha.sh"

cluster_real || skip_all "the FSAL needs a server"
ganesha_need
LEASE_MS=3000
cluster_start
cluster_mount a
NFS_SQUASH=none ganesha_start gateway 20490
PYTHONPATH=$T_TOP/selftests/lib tap_from python3 -B "$T_TOP/selftests/ganesha/durable.py"
cluster_end
done_testing
