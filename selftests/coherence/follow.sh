#!/bin/bash
# A reader that follows a log sees all of it, and does not take the lease for every few lines.
# lane: long
# parallel: yes
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/cluster.sh"

cluster_real || skip_all "another file system"
export PYTHONPATH=$T_TOP/selftests/lib PYTHONDONTWRITEBYTECODE=1
LINES_WRITTEN=20000

cluster_start
cluster_mount w
cluster_mount r
: >w/log
tail -s 0.01 -c +1 -f r/log >seen &
follower=$!
cleanup stop_pid $follower 1
echo 0 >>w/log
wait_for 30 test -s seen
recalls=$(python3 -c "
import os
from passthrough import status
fd = os.open('w/log', os.O_WRONLY | os.O_APPEND)
for i in range(1, $LINES_WRITTEN):
    os.write(fd, b'%d\n' % i)
print({op.lower(): n for op, n in status('w')['requests'].items()}['open'])")
diag "$recalls hand-overs"
try "the writer keeps its lease for 100 lines on average" test "$recalls" -le $((LINES_WRITTEN / 100))
seq 0 $((LINES_WRITTEN - 1)) >expected
try "the reader sees every line" wait_for 30 cmp -s expected seen
stop_pid $follower 1
cluster_end
done_testing
