#!/bin/bash
# The index of an SQLite database in WAL mode admits the processes of one NFS client, or of one mount.
# lane: long
# parallel: yes
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/cluster.sh"
. "$T_TOP/selftests/lib/ganesha.sh"

cluster_real || skip_all "the FSAL needs a server"
ganesha_need
cluster_start
cluster_mount a
NFS_SQUASH=none ganesha_start gateway 20490
PYTHONPATH=$T_TOP/selftests/lib tap_from python3 -B "$T_TOP/selftests/ganesha/wal_index.py"
ganesha_stop gateway
cluster_end
done_testing
