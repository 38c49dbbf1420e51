#!/bin/bash
# A mount with softerr gives up waiting for a server; what it could not tell the server then it tells later: the space of a file without
# names that was closed meanwhile comes back. And fsync says that the time is over, not later than that.
# lane: long
# timeout: 200
# parallel: idle
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/cluster.sh"
cluster_real || skip_all "there is no server to stop"

inodes() { "$T_BIN/claudefs" status --json "$CLUSTER_ADDR" | grep -o '"inodes": *[0-9]*' | grep -o '[0-9]*$' | head -n 1; }
back() { [ "$(inodes)" = "$before" ]; }

cluster_start
cluster_mount a softerr,timeo=3
echo >"$T_DIR/a/warm"
before=$(inodes)
exec 5>"$T_DIR/a/f" 6>"$T_DIR/a/g"
head -c 300000 /dev/urandom >&5
rm "$T_DIR/a/f" "$T_DIR/a/g"
is "$(inodes)" $((before + 2)) "files without names stay while they are open"
server=$(cluster_pid server)
suspend_pid "$server"
like "$(python3 -c "import os
os.write(6, b'x' * 100000)
os.fsync(6)" 2>&1)" "TimeoutError" "fsync: the time is over"
exec 5>&- 6>&-
sleep 5
kill -CONT "$server"
wait_for 40 back && ok "their space comes back" || not_ok "their space comes back" "$(inodes) inodes, not $before"

# The second missed name makes the client list the directory first.
cluster_mount maker
mkdir "$T_DIR/maker/small" && touch "$T_DIR"/maker/small/{1,2}
cluster_umount maker
stat "$T_DIR"/a/small{/1,} >/dev/null
suspend_pid "$server"
like "$(timeout -s KILL $((3 + 5)) stat "$T_DIR/a/small/2" 2>&1)" "timed out" "so is that of a lookup"
kill -CONT "$server"
cluster_end
done_testing
