#!/bin/bash
# Nodes that join at once get different IDs, and no ID is chosen twice. A removed machine that boots
# again displaces nobody. A node that has lost its system disk returns with its targets.
# lane: long
# timeout: 300
# parallel: yes
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/cluster.sh"
. "$T_TOP/selftests/lib/servers.sh"
. "$T_TOP/selftests/lib/health.sh"
. "$T_TOP/selftests/lib/nodes.sh"

join() { # SERVER ARG...
	claudefs cluster join ${T_TLS:+--tls "$T_DIR/tls/server"} --listen "127.0.0.1:951$1" --config "$1.conf" \
		--state-dir "state$1" "$NODES_ADDR" "${@:2}" >"join$1.log" 2>&1
}
join_storage() { join "$1" --storage --size 256M "${@:2}" "$1.img"; } # SERVER [OPTION]...
id_of() { grep -oP 'img: target \K\d+' "join$1.log"; } # SERVER
start() { SERVERS+=("$1") && server_start "$1"; }
add() { wait_for 30 node add "127.0.0.1:951$1"; }
has_left() { [[ $(node_field "$1" placement) =~ ^(waiting)?$ ]]; } # ID
is_at() { [ "$(node ls --json | json_print j "[(n['address'][-1], n['up']) for n in j if n['id'] == $1 and n['placement'] != 'waiting']")" = "[('$2', $3)]" ]; } # ID SERVER UP
waits_at() { node ls | grep "waiting.*:951$1"; } # SERVER
restart_voters() { servers_stop 1 2 3 && for i in 1 2 3; do server_start "$i"; done && wait_for 60 servers_led; }
new_disk() { claudefs target add --config 4.conf --size 256M "$1" | grep -oP '^target \K\d+(?= is in use)'; }

SERVER_SIZE=256M SERVER_LINES="lease_ms = 3000"
nodes_three "copies = 2"
commands=()
for i in 4 5 6; do
	join_storage $i &
	commands+=($!)
done
wait "${commands[@]}"
is "$(for i in 4 5 6; do id_of $i; done | sort -n | xargs)" "16 32 48" "three joins at once get different IDs"
for i in 4 5 6; do start $i; done
for i in 4 5 6; do try "node $i is added" add $i || exit; done
cluster_mount a
health_write_files 20
nodes_sums a >sums
cluster_umount a

diag "IDs that have left the map"
first=$(id_of 4) gone=$(id_of 6)
is "$(new_disk 4b.img)" $((first + 1)) "a new disk gets the next ID of its node"
try "it is replaced" claudefs target replace --config 4.conf --size 256M $((first + 1)) 4c.img
try "and so is its successor" target remove $((first + 2))
is_removed() { target ls | grep "^$1 .*removed"; }
try "which becomes empty" wait_for 60 is_removed $((first + 2))
servers_stop 4
sed -i '/^\[target\.[1-9]/,$d' 4.conf
server_start 4
is_unlisted() { ! target ls | grep "^$1 "; }
try "and leaves the map" wait_for 60 is_unlisted $((first + 2))
join_storage 7
is "$(id_of 7)" 64 "a node gets IDs, and never starts"
try "a node is removed" node remove "$gone"
try "and leaves" wait_for 120 has_left "$gone"
servers_stop 6
try "the metadata servers restart" restart_voters
is "$(new_disk 4d.img)" $((first + 3)) "a new disk gets no ID that its node has had"
rm 7.conf 7.img
join_storage 7
is "$(id_of 7)" 80 "a new node gets no ID that was given out"

diag "a removed machine"
rm 7.conf 7.img
try "the administrator reuses the removed node's ID" join_storage 7 --first-id "$gone"
start 7
try "its successor is added" add 7
try "the cluster settles" wait_for 120 nodes_settled
servers_stop 7
server_start 6
try "the removed machine boots while its successor is down, and waits" wait_for 30 waits_at 6
try "the node stays at its address" is_at "$gone" 7 False
servers_stop 6
claudefs format --size 256M --cluster "$SERVERS_UUID" --target-id "$gone" 8.img >/dev/null
sed -e 's/^listen = .*/listen = 127.0.0.1:9518/' -e 's/7\.img/8.img/' -e 's/state7/state8/' 7.conf >8.conf
start 8
try "a new machine with a blank disk of that ID takes its place" wait_for 30 is_at "$gone" 8 True
try "the cluster settles" wait_for 120 nodes_settled
replacements() { cat claudefsd[123].log | grep -c 'has been replaced'; }
before=$(replacements)
sed -i '/^listen/a advertise = 127.0.0.1:9518' 6.conf
server_start 6
try "the removed machine boots, and advertises its successor's address" wait_for 30 server_status 6 1
sleep 3 # for several of its reports
is "$(replacements)" "$before" "its disk does not count as the node's"
servers_stop 6

join 9 --storage 7.img
like "$(<join9.log)" "7.img holds ClaudeFS target $gone" "a replaced disk is not taken for the node's"

diag "reinstalled nodes"
servers_stop 3 4
rm -r 3.conf state3 4.conf state4
truncate -s 256M blank.img
join 4 4.img blank.img
like "$(<join4.log)" "4.img is a target of node $first, and blank.img is not" "a blank disk is not mixed in"
join 4 4.img 3.img
like "$(<join4.log)" "give the targets of one node" "nor is another node's"
try "a storage node joins with its targets" join 4 4.img 4d.img
try "and a metadata server" join 3 3.img
for i in 3 4; do server_start $i; done
try "the cluster settles" wait_for 120 nodes_settled
for i in 3 4; do is "$(server_status $i 's["refilled_objects"]')" 0 "node $i has fetched no data"; done
nodes_verify "nothing is lost"
servers_stop 1 2 3 4 5 8
done_testing
