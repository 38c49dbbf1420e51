#!/bin/bash
# Nodes are shown by host name, in natural order, and commands accept a name or an address for an ID.
# lane: ci
# parallel: yes
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/cluster.sh"
. "$T_TOP/selftests/lib/servers.sh"

[ "$T_ISOLATED" = net ] || skip_all "this needs a network namespace of its own"
unshare --uts true || skip_all "this needs UTS namespaces"
SERVER_SIZE=256M
hosts=([1]=store10 store2.example.org store9 twin twin)

start() { # SERVER
	# shellcheck disable=SC2016 # the inner shell expands them
	unshare --uts sh -c 'hostname "$0" && exec "$@"' "${hosts[$1]}" \
		"$T_BIN/claudefsd" --config "$1.conf" >>"claudefsd$1.log" 2>&1 </dev/null &
	echo $! >"server$1.pid"
}
make_server() { # SERVER ROLE CLUSTER-LINES
	SERVERS+=("$1")
	server_format "$1"
	ip address add "10.79.0.$1/32" dev lo
	printf '[server]\nlisten = %s\nstate_dir = %s\nrole = %s\n[cluster]\n%s\n[target.0]\npath = %s\n' \
		"10.79.0.$1:951$1" "$T_DIR/state$1" "$2" "$3" "$T_DIR/$1.img" >"$1.conf"
	start "$1"
}
cfs() { "$T_BIN/claudefs" "$@" 10.79.0.1:9511 2>&1; }
column() { cfs "$1" ls | awk -v n="$2" 'NR > 1 { print $n }' | xargs; } # VERB NUMBER
column_is() { [ "$(column "$1" "$2")" = "$3" ]; }
health_has() { [[ $(cfs health) = *"$1"* ]]; }

servers_begin
for i in 1 2 3; do
	make_server $i metadata $'members = 1@10.79.0.1:9511 2@10.79.0.2:9512 3@10.79.0.3:9513\ncopies = 2'
done
for i in 4 5; do make_server $i storage 'join = 10.79.0.1:9511 10.79.0.2:9512 10.79.0.3:9513'; done
names='store2.example.org store9 store10 twin:9514 twin:9515'
try "node ls has the names in natural order, with ports on a shared host" wait_for 60 column_is node 2 "$names"
is "$(cfs node add twin:9514)" "" "a waiting node is added by name"
is "$(cfs node add 10.79.0.5)" "" "... and by an address without its port"
is "$(column target 2)" "$names" "target ls has the same names"
like "$(cfs shard ls)" ' store[^ ]+ .* store2.example.org store9 store10$' "so has shard ls"
is "$(cfs node ls --json | python3 -c 'import json, sys
n = next(n for n in json.load(sys.stdin) if n["id"] == 3)
print(n["address"], n["name"])')" "10.79.0.3:9513 store9" "JSON has the address and the name"

for operand in store2 STORE2.example.org 10.79.0.2 10.79.0.2:9512 2; do
	cfs node maintenance "$operand" on
	like "$(column node 14)" '^2[-0-9]+T[:0-9]+Z - - - -$' "$operand is node 2"
	cfs node maintenance 2 off
done
printf '10.79.0.3 alias.example.net\n10.79.0.77 stranger.example.net\n' >hosts
echo 'hosts: files' >nsswitch.conf
mount --bind hosts /etc/hosts && mount --bind nsswitch.conf /etc/nsswitch.conf || exit
cleanup umount /etc/hosts /etc/nsswitch.conf
for operand in store9.example.org alias.example.net alias.example.net:9513; do
	cfs node maintenance "$operand" on
	like "$(column node 14)" '^- 2[-0-9]+T[:0-9]+Z - - -$' "$operand is node 3"
	cfs node maintenance 3 off
done
like "$(cfs node drain twin)" "'twin' matches 2 nodes" "an ambiguous name is refused"
for operand in store store1 10.79.0 10.79.2 '' store2.example.net stranger.example.net alias.example.net:9512; do
	like "$(cfs node drain "$operand")" "there is no node '$operand'" "'$operand' is no node"
done
is "$(cfs target weight "store9:$T_DIR/3.img" 100M)" "" "a target is named by node and device"
is "$(cfs target weight store10 200M)" "" "... or by its node alone"
like "$(column target 5)" '^[0-9.]+ 100(\.0)? 200(\.0)? ' "... and those targets change"
like "$(cfs target drain store9:/absent)" "matches 0 targets" "an unknown device is refused"
is "$(cfs node drain twin:9515)" "" "a node is drained by name"
like "$(column node 6)" ' in drain[a-z]+$' "... and no other"
is "$(cfs node add twin:9515)" "" "its drain is ended by name"
is "$(column node 6)" "in in in in in" "... and it is in again"

servers_stop 1 2 3 4 5
start 1
start 2
try "health names a server that has been down since before the leader started" \
	wait_for 60 health_has "server store9 is down"
like "$(cfs health)" 'target 4 of twin:9514 is down' "... and the node of a target"
servers_stop 1 2
cluster_end
done_testing
