#!/bin/bash
# One server becomes one of three under a mount that knew only it, its files get second copies, and then a fourth one takes its place: it is
# removed while it leads, and killed in the middle. The mount goes on, and nothing is missing, also when one of the three is away.
# lane: long
# timeout: 600
# parallel: idle
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/cluster.sh"
. "$T_TOP/selftests/lib/servers.sh"

servers_begin
CLUSTER_ADDR=127.0.0.1:9511
make_server() { server_make "$1" "${2-}" "lease_ms = 2000"; } # SERVER [LINE of [cluster]]
member() { "$T_BIN/claudefs" member "$@" 2>&1; }
parts() { # SERVER: the parts of all servers, by their targets; "+": has all its copies
	member ls --json "127.0.0.1:951$1" | python3 -c "import json, sys
print(*sorted('%d:%s%s' % (m['target'], m['part'], '+' * m['filled']) for m in json.load(sys.stdin)))" 2>/dev/null
}
parts_are() { [ "$(parts "$1")" = "$2" ]; }
sums() { (cd "$T_DIR/$1" && find . -type f -print0 | sort -z | xargs -0 sha256sum); }

make_server 1
wait_for 30 cluster_listening
cluster_mount a
for i in 1 2 3 4 5 6; do head -c $((i * 700000)) /dev/urandom >"$T_DIR/a/$i"; done
for i in $(seq 30); do echo "$i" >"$T_DIR/a/small$i"; done
cluster_sync a
sums a >"$T_DIR/sums"

like "$(member add 2@127.0.0.1:9512 127.0.0.1:9511)" "start it with" "who has not been started cannot be added"
for i in 2 3; do
	make_server $i "join = 127.0.0.1:9511"
	try "server $i is added" wait_for 20 member add "$i@127.0.0.1:951$i" 127.0.0.1:9511
done
is "$(member add 3@127.0.0.1:9513 127.0.0.1:9512)" "" "the same again, asked of another one, changes nothing"
like "$(member remove 1 127.0.0.1:9511)" "add another first" "a voter cannot leave two"
is "$(member copies 2 127.0.0.1:9513)" "" "each object is to have two copies"
try "all have a vote, and their copies" wait_for 60 parts_are 2 "1:voter+ 2:voter+ 3:voter+"
like "$(member remove 1 127.0.0.1:9511)" "add another first" "two would not be enough"

"$T_BIN/claudefs" format --size 1G --cluster "$SERVERS_UUID" --target-id 2 "$T_DIR/clash.img" >/dev/null
"$T_BIN/claudefs" format --size 1G --cluster "$SERVERS_UUID" --target-id 0 "$T_DIR/first.img" >/dev/null
printf '[server]\nlisten = 127.0.0.1:9515\nstate_dir = %s/state5\n[cluster]\njoin = 127.0.0.1:9511\n[target.0]\npath = %s/first.img\n[target.1]\npath = %s/clash.img\n' \
	"$T_DIR" "$T_DIR" "$T_DIR" >"$T_DIR/5.conf"
SERVERS+=(5)
server_start 5
clashes() { member add 0@127.0.0.1:9515 127.0.0.1:9511 | grep -q 'target 2 .* has the id of another target'; }
try "a server whose second target has another's id is refused" wait_for 20 clashes
cluster_kill9 server5 137
unset 'SERVERS[-1]'

make_server 4 "join = 127.0.0.1:9511,127.0.0.1:9512"
try "a fourth one is added" wait_for 20 member add 4@127.0.0.1:9514 127.0.0.1:9512
is "$(member remove 1 127.0.0.1:9512)" "" "the first one is to go"
cluster_kill9 server1 137
try "... and is killed: the others go on" timeout "$(slow 60)" dd if=/dev/urandom "of=$T_DIR/a/new" bs=1M count=4 conv=fsync status=none
server_start 1
try "... it is let go when others have its copies" wait_for 90 parts_are 2 "2:voter+ 3:voter+ 4:voter+"
servers_stop 1
sums a | grep -v '/new$' >"$T_DIR/sums.now"
is "$(cat "$T_DIR/sums.now")" "$(cat "$T_DIR/sums")" "the mount that knew only it reads everything"

cluster_kill9 server3 137
wait_for 30 servers_led
if [ "$(servers_leader)" = 2 ]; then CLUSTER_ADDR=127.0.0.1:9514; else CLUSTER_ADDR=127.0.0.1:9512; fi
cluster_mount b
is "$(sums b)" "$(sums a)" "with another one away all is read by a new mount, which was given one address, and not the leader's"
cluster_umount a
cluster_umount b
servers_stop 2 4
cluster_end
done_testing
