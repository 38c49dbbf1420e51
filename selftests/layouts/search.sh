#!/bin/bash
# New seeds of the layout search. For every second seed, servers crash under the spread tree, which
# fails the shards that they lead. T_SEARCH replaces the seeds with others, such as '7 12'.
# lane: long
# timeout: 3600
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/layouts/lib.sh"
STEPS=150

read -ra seeds <<<"${T_SEARCH:-$(seq -s ' ' "$T_SEED" $((T_SEED + $(long 9 39))))}"
layouts_begin
layouts_run plain $STEPS "${seeds[@]}"
layouts_run volumes $STEPS "${seeds[@]}"
layouts_add_shards
for seed in "${seeds[@]}"; do
	layouts_run spread $STEPS "$seed" >"result.$seed" &
	users=$!
	while ((seed % 2)) && sleep 3 && kill -0 $users 2>/dev/null; do layouts_restart_a_server; done
	wait $users
	is "$(<"result.$seed")" "" "seed $seed ends on the spread tree"
done
layouts_compare "${seeds[@]}"
layouts_purge "${seeds[@]}"
layouts_end
