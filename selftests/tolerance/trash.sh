#!/bin/bash
# An outage expires no trash, on any shard. Data that fills the cluster does.
# lane: long
# parallel: yes
# timeout: 240
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/tolerance/lib.sh"

racks_found a b c
try "a shard is added" claudefs shard add "$NODES_ADDR"
for shard in 0 1; do
	try "shard $shard gets a volume" claudefs volume create --shard $shard a/v$shard
	try "with a trash" claudefs trash on a/v$shard
	try "and files" racks_write a/v$shard/old 5
done
try "the cluster settles" wait_for 60 nodes_settled
racks_fill 78
rm a/v?/old/*
servers_stop 3
racks_expect "a server is down" 'h["targets_down"]'
is_short() { ((100 * $(racks_df avail) < 9 * $(racks_df size))); }
for i in {1..20}; do
	! is_short || break
	racks_write "a/more$i" 2
	sleep 1 # df follows the targets' reports
done
try "space is short" is_short
sleep 5 # many passes over the trash
server_start 3
health_expect healthy 0 1
racks_expect "the trash is complete" 'h["volumes"]["trash_entries"] == 10'
try "data fills the cluster" racks_write a/last $(($(racks_df avail) - $(racks_df size) / 20))
racks_expect "the trash expires" 'h["volumes"]["trash_entries"] < 10'
racks_end
