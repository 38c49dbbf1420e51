#!/bin/bash
# When a cluster gains racks, its data, its shards and the votes of shard 0 move there.
# lane: long
# parallel: yes
# timeout: 240
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/tolerance/lib.sh"

racks_found a a b
try "a shard is added" claudefs shard add "$NODES_ADDR"
racks_expect "health names the shards that need a third rack" \
	'sum("in 3 racks" in line for line in h["warnings"]) == 2'
SERVER_SIZE=512M racks_offer 4 'rack = c'
is "$(node add 127.0.0.1:9514)" "" "a metadata server is added in a third rack"
racks_expect "everything survives a rack" 'h["tolerance"]["writes"]["racks"] and not h["warnings"]'
try "a volume is created on the shard" claudefs volume create --shard 1 a/volume
try "the cluster settles" wait_for 60 nodes_settled
servers_stop 1 2
try "the volume is writable without the first rack" racks_write a/volume/new 2
server_start 1
server_start 2
health_expect healthy 0 1

like "$(claudefs shard add --nodes 1,2,3 "$NODES_ADDR" 2>&1)" "warning: .*shard 2 keep a quorum with 0" \
	"chosen nodes in two racks cause a warning"
try "the cluster settles again" wait_for 60 nodes_settled
racks_expect "and are kept" 'h["tolerance"]["shards"]["2"]["writes"]["racks"] == 0'
racks_end
