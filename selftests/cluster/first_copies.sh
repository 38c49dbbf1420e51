#!/bin/bash
# If hand-written configurations disagree, the first member's replica count holds, whoever leads.
# health warns if a drain leaves no spare node. Repeated backups do not fill the event history.
# lane: long
# parallel: yes
# timeout: 180
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/cluster.sh"
. "$T_TOP/selftests/lib/servers.sh"

servers_begin
members="members = 1@127.0.0.1:9511 2@127.0.0.1:9512 3@127.0.0.1:9513"
admin() { claudefs "$@" 127.0.0.1:9511; }
for round in {1..20}; do
	for i in 2 3 1; do server_make $i "$members"$'\n'"copies = $((i == 1 ? 2 : 3))"; done
	try "cluster $round forms" wait_for 60 admin health || exit
	[ "$(servers_leader)" = 1 ] || break
	servers_stop
	SERVERS=()
	rm -r ./*.img state?
done
is "$(server_status 1 's["map"]["replicas"]')" 2 "another leader uses the first member's count"
like "$(cat claudefsd?.log)" "copies = 3 of 127.0.0.1:9512 is ignored" "and logs the difference"

lacks "three nodes have a spare one" "writes fail" admin health
admin target drain 3
warns() { [[ $(admin health) = *"only two nodes take new data"* ]]; }
try "after a drain, health warns" wait_for 30 warns

for _ in {1..5}; do admin meta backup backup >/dev/null; done
# There are two if midnight has passed meanwhile.
like "$(claudefs events "127.0.0.1:951$(servers_leader)" | grep -c 'meta backup')" '^[12]$' \
	"backups are recorded once a day"
servers_stop
done_testing
