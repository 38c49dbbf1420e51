#!/bin/bash
# The leader's state directory runs full under load. It names the cause and hands over, clients
# see no error, and it keeps running as a follower and catches up once space is freed.
# lane: ci
# parallel: yes
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/cluster.sh"
. "$T_TOP/selftests/lib/servers.sh"

applied() { server_status "$1" 's["raft"]["applied_index"]'; }
has_applied() { [ "$(applied "$1")" -ge "$2" ]; }

for i in 1 2 3; do
	mkdir "state$i"
	mount -t tmpfs -o size=160m state "state$i" || skip_all "tmpfs cannot be mounted"
	cleanup umount -l "$T_DIR/state$i"
done
servers_begin
SERVER_LINES='lease_ms = 4000' servers_three
cluster_mount a
full=$(servers_leader)
cat /dev/zero >"state$full/filler" 2>/dev/null

try "30 MB of metadata are stored without an error" python3 -c '
import os
for i in range(500):
    os.mkdir(f"a/{i}")
    os.setxattr(f"a/{i}", "user.large", bytes(60000))'
try "the log names the directory" grep -F "state directory $T_DIR/state$full is full" "claudefsd$full.log"
leader=$(servers_leader)
like "$leader" "^[^$full]\$" "another server leads"
index=$(applied "$leader")
try "the full server runs out of its reserve" wait_for 30 grep -q 'requests wait' "claudefsd$full.log"
try "and keeps running" cluster_alive "server$full"
reports_lag() { [ "$(server_status "$leader" 's["health"]["servers_lagging"]')" = 1 ]; }
try "the health report shows it lagging" wait_for 30 reports_lag
rm "state$full/filler"
try "it catches up once space is freed" wait_for 60 has_applied "$full" "$index"
try "and says so" wait_for 30 grep -q 'has free space again' "claudefsd$full.log"
cluster_umount a
servers_stop 1 2 3
cluster_end
done_testing
