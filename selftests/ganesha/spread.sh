#!/bin/bash
# An NFS client makes, uses, renames and removes jobs in a spread tree.
# lane: ci
# parallel: yes
# timeout: 900
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/cluster.sh"
. "$T_TOP/selftests/lib/volume_commands.sh"
. "$T_TOP/selftests/lib/spread.sh"
. "$T_TOP/selftests/lib/ganesha.sh"

cluster_real || skip_all "the FSAL needs a server"
ganesha_need
spread_begin 3
export NFS_SQUASH=none NFS_PATH=/scratch
ganesha_start gateway 20490
PYTHONPATH=$T_TOP/selftests/lib tap_from python3 -B "$T_TOP/selftests/ganesha/spread.py" "$GANESHA" "$CLUSTER_ADDR"
ganesha_stop gateway
commands_end
