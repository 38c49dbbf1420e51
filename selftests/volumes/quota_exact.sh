#!/bin/bash
# Quotas are exact for strict, nowsync and cto mounts at once, also across a crash of the server.
# lane: long
# parallel: yes
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/cluster.sh"

cluster_real || skip_all "this needs a real server"
cluster_start 1G
cluster_mount a writeback_delay=3600
cluster_mount n nowsync,writeback_delay=3600
cluster_mount c cache=cto
cluster_mount r
mkfifo restart restarted
PYTHONPATH=$T_TOP/selftests/lib python3 -B "$T_TOP/selftests/volumes/quota_exact.py" >checks 2>&1 3>restart &
checks=$!
while read -r; do
	cluster_kill9 server
	cluster_restart
	echo >restarted
done <restart
wait $checks
is $? 0 "the checks end"
tap_from cat checks
for m in a n c r; do cluster_umount $m; done
cluster_stop
try "the totals are right" cluster_fsck
cluster_end
done_testing
