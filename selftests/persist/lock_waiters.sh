#!/bin/bash
# More lock waiters than fit at the server outlive an upgrade, a killed daemon and a killed server.
# lane: long
# parallel: yes
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/cluster.sh"
. "$T_TOP/selftests/persist/lib.sh"
cluster_real || skip_all "there is no client to replace"
kernel_need fuse-resend

taken_over() { [ "$(grep -c 'taken over:' client-a.log)" -ge "$1" ]; }

cluster_start
cluster_mount a persist
cluster_mount b
PYTHONPATH=$T_TOP/selftests/lib python3 -B "$T_TOP/selftests/coherence/lock_waiters.py" a b 400 restarts >waiters.tap 2>&1 &
waiters=$!
cleanup stop_pid $waiters 1
try "400 processes wait" wait_for 60 test -e waiting
try "the daemon is upgraded" claudefs upgrade "$T_DIR/a"
try "and takes over" wait_for 60 taken_over 1
daemon_kill a
try "so does the next one, after a kill" wait_for 60 taken_over 2
cluster_kill9 server
cluster_restart
touch restarted
wait $waiters
tap_from cat waiters.tap
cluster_end
done_testing
