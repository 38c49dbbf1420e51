#!/bin/bash
# health, status and the metrics say what the cluster survives, and commands warn before they
# lower that. A dry run changes nothing.
# lane: ci
# parallel: yes
# timeout: 240
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/tolerance/lib.sh"

racks_found a b c 'erasure = on'
all='1 drive, 1 node or 1 rack'
like "$(health 2)" "2 replicas.*survives  writes: $all; data: $all" "health gives the tolerance"
like "$(claudefs status "$NODES_ADDR")" "survives  writes: $all" "so does status"
like "$(health_metrics 1)" 'tolerance_shard\{[^}]*shard="0",of="writes",domain="racks"\} 1' \
	"so do the metrics"
lacks "nothing is weaker than the rest" warning health 1

epoch=$(server_status "$(servers_leader)" 's["map"]["epoch"]')
like "$(node drain --dry-run 3)" "With the change.*writes: 0 drives.*warning: writes will survive 0" \
	"a dry run shows the result"
for change in 'target drain 3' 'target weight 3 100M' 'member copies 3' 'shard add' \
	"target add --config 1.conf --size 1G $T_DIR/new.img"; do
	read -ra words <<<"$change"
	like "$(claudefs "${words[@]}" --dry-run "$NODES_ADDR" 2>&1)" "nothing has changed" \
		"${words[*]:0:2} has a dry run"
done
is "$(server_status "$(servers_leader)" 's["map"]["epoch"]')" "$epoch" "the map is unchanged"
fails "a dry run refuses another server's disk" "belongs to node 2" \
	claudefs target replace --dry-run --config 1.conf --size 1G 2 "$T_DIR/new.img"
fails "and the journal of a running server" "has the journal" \
	claudefs target replace --dry-run --config 1.conf --size 1G 1 "$T_DIR/new.img"
fails "and a disk that is too small" "needs at least" \
	claudefs target add --dry-run --config 1.conf --size 1M "$T_DIR/new.img"
fails "and one that cannot be created" "cannot create" \
	claudefs target add --dry-run --config 1.conf --size 1G "$T_DIR/absent/new.img"
try "and no disk was created" is_absent new.img

like "$(target drain 3; echo "exit $?")" "0 failed nodes instead of 1.*exit 0" \
	"a drain that ends the tolerance warns and proceeds"
racks_expect "health warns too, and stays healthy" \
	'h["state"] == "healthy" and h["warnings"] and h["tolerance"]["writes"]["nodes"] == 0'
is "$(target add 3)" "" "its end needs no warning"

nodes_add_storage 4 'rack = a'
nodes_add_storage 5 'rack = b'
nodes_add_storage 6 'rack = a'
try "the new nodes get their groups" wait_for 60 nodes_settled
mkdir a/coded
like "$(claudefs layout set --dry-run a/coded 4+2 2>&1)" "2 nodes or 0 racks" "a layout has a dry run"
is "$(claudefs layout get a/coded)" replicated "which does not set it"
like "$(claudefs layout set a/coded 4+2 2>&1)" "fewer failed racks" "layout set warns about racks"
racks_expect "so does health" '"4+2 files survive 0 failed racks" in str(h["warnings"])'
servers_stop 6
racks_expect "a node that is down counts" \
	'[part["data"]["nodes"] for part in h["tolerance"]["layouts"].values()] == [0, 1]'
server_start 6
health_expect healthy 0 1
racks_end
