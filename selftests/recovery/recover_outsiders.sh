#!/bin/bash
# A restore knows nothing of nodes that joined after the backup. Their data is not called lost, and
# their target ids are not given to others. A leader's clock has been a year ahead before.
# lane: long
# timeout: 600
# parallel: yes
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/cluster.sh"
. "$T_TOP/selftests/lib/servers.sh"
. "$T_TOP/selftests/lib/health.sh"
. "$T_TOP/selftests/lib/nodes.sh"
. "$T_TOP/selftests/lib/mistakes.sh"
. "$T_TOP/selftests/lib/recover.sh"
servers_begin
CLUSTER_ADDR=127.0.0.1:9511,127.0.0.1:9512,127.0.0.1:9513

cat >ahead.c <<'EOF'
#include <sys/syscall.h>
#include <time.h>
#include <unistd.h>
int clock_gettime(clockid_t clock, struct timespec *time)
{
	const int rc = (int)syscall(SYS_clock_gettime, clock, time);

	time->tv_sec += clock == CLOCK_REALTIME && !rc ? 365 * 86400 : 0;
	return rc;
}
EOF
cc -shared -fPIC -o ahead.so ahead.c || skip_all "this needs a C compiler"
start_ahead() {
	LD_PRELOAD=$T_DIR/ahead.so ASAN_OPTIONS=${ASAN_OPTIONS-}:verify_asan_link_order=0 start "$@"
}
is_empty() { [ "$(server_status "$1" 's["targets"][1].get("objects")')" = 0 ]; }
is_drained() { node_is "$1" drained; }
lost() { cfs meta lost 127.0.0.1:9511; }

for i in 1 2 3; do
	two_disks $i 'members = 1@127.0.0.1:9511 2@127.0.0.1:9512 3@127.0.0.1:9513'$'\ncopies = 2'
done
two_disks 4 "join = $NODES_ADDR" 'role = storage'
two_disks 5 "join = $NODES_ADDR"
start 1 2 3
settled "the cluster is healthy"
write_files old
try "a backup is taken" cfs meta backup image 127.0.0.1:9511
start 4 5
for i in 4 5; do try "node $i is added" wait_for 60 node add 127.0.0.1:951$i; done
settled "they get their share"
for i in 1 2; do node drain $i; done
for i in 1 2; do try "node $i is drained" wait_for 120 is_drained $i; done
for i in 1 2; do try "... and empty" wait_for 120 is_empty $i; done
servers_stop

start_ahead 1 2 3
wait_for 60 servers_led
sleep 2 # marks advance twice a second
servers_stop 1 2 3
start 1 2 3
try "the servers run with the right time again" wait_for 60 servers_led
servers_stop 1 2 3

disk_format 1.img 1
like "$(cfs meta restore --config 1.conf --yes image)" "ahead of this machine's clock.*Done" \
	"the jump does not prevent a restore"
start_alone 1
for i in 2 3; do try "server $i rejoins" cfs cluster rejoin --config $i.conf --yes; done
start 2 3
try "there are three voters" wait_for 120 voters_are 1 3
like "$(lost || true)" "start all of them before you delete" "meta lost warns of unknown nodes"
like "$(cfs cluster join --storage --listen 127.0.0.1:9516 --config 6.conf --state-dir "$T_DIR/state6" \
	--size 256M 127.0.0.1:9511 "$T_DIR/6.img")" "target [0-9]{5} of" "a new node gets ids far from theirs"

try "the unknown metadata server rejoins" cfs cluster rejoin --config 5.conf --yes
start 4 5
for i in 4 5; do try "health names node $i" wait_for 60 says 1 "claudefs node add 127.0.0.1:951$i"; done
try "it calls no data lost" wait_for 60 says 1 '^health +unavailable'
lost >listing || true
like "$(cat listing)" "9514 has data.*unreachable: /" "nor does meta lost"
fails "... for any file" "" grep '^lost:' listing
declines "is not a member" "the restore cannot be accepted" cluster accept --yes 127.0.0.1:9511
for i in 4 5; do try "node $i is added again" node add 127.0.0.1:951$i; done
try "no file is lost" wait_for 120 lost
try "the restore is accepted" cfs cluster accept --yes 127.0.0.1:9511
settled "the cluster is healthy again"
nodes_verify "all files are intact"
servers_stop
done_testing
