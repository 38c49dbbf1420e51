#!/bin/bash
# A command that is given several servers goes on to the next if one accepts, but never answers.
# lane: gate
# parallel: yes
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/cluster.sh"

cluster_start
python3 -c '
import signal, socket
listener = socket.create_server(("127.0.0.1", 0))
print(listener.getsockname()[1], flush=True)
signal.pause()' >port &
cleanup stop_pid $!
wait_for 30 test -s port || exit 1
try "status reaches the second server" "$T_BIN/claudefs" status "127.0.0.1:$(<port),$CLUSTER_ADDR"
cluster_end
done_testing
