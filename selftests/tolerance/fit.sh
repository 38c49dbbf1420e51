#!/bin/bash
# Changes that cannot fit are refused, and a rebuild that cannot fit leaves space for writers.
# lane: ci
# parallel: yes
# timeout: 240
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/tolerance/lib.sh"

racks_found a a a 'down_out_seconds = 2'
racks_fill 75
racks_offer 4 'role = storage'
racks_offer 5 'rack = b'
like "$(node add 127.0.0.1:9514)" "would not fit.*set rack" "a node without a rack is refused"
like "$(node add 127.0.0.1:9515)" "would not fit.*rack b" "so is a metadata server in a new rack"
for change in 'node drain 3' 'node drain --dry-run 3' 'target weight 3 1M' 'member copies 3'; do
	read -ra words <<<"$change"
	like "$(claudefs "${words[@]}" "$NODES_ADDR" 2>&1; echo "exit $?")" "would not fit.*exit 1" \
		"so is $change"
done

servers_stop 3
racks_expect "the rebuild stops" \
	'"recovery is blocked" in str(h["problems"]) and not h["recovery"]["dirty_groups"]'
try "writers still have space" racks_write a/more 10
rm -r a/fill75
racks_expect "it ends once the data fits" \
	'"has been rebuilt" in str(h["problems"]) and "blocked" not in str(h["problems"])'
server_start 3
health_expect healthy 0 1
racks_end
