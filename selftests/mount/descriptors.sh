#!/bin/bash
# Programs can write more files at once than their client has descriptors.
# lane: ci
# parallel: yes
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/cluster.sh"

FILES=400
cluster_start
(ulimit -n 256 && exec "$T_BIN/claudefs" mount -f -o "cachedir=$T_DIR/cache-a,writeback_delay=600" \
	"$CLUSTER_ADDR" "$(mkdir a && realpath a)") 2>client-a.log &
echo $! >a.pid
cluster_mounts+=(a)
wait_for 60 grep -q ' is mounted at ' client-a.log || exit 1
try "$FILES open files are written" python3 -c "
import os
for fd in [os.open(f'a/{i}', os.O_WRONLY | os.O_CREAT) for i in range($FILES)]:
    assert os.write(fd, b'x' * 140000) == 140000"
is "$(cat a/* | wc -c)" $((FILES * 140000)) "and read"
is "$(grep -c 'Too many open files' client-a.log)" 0 "the client never runs out"
cluster_end
done_testing
