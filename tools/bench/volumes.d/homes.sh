#!/bin/bash
# homes.sh: a scheduled round, its expiry, listings and the server's memory, with HOMES homes of
# HOME_SNAPSHOTS snapshots each on one shard, beside a tenth as many homes.
. "$T_TOP/tools/bench/volumes.d/lib.sh"

declare -A result
cluster_start 16G
cluster_mount admin
cluster_mount other && favour other
mkdir admin/home admin/probe
claudefs volume auto admin/home || exit 1
anon_kib() { awk '$1 == "RssAnon:" { print $2 }' "/proc/$(cluster_pid server)/status"; }
state_kib() { du -sk state | cut -f1; }

for count in $((HOMES / 10)) "$HOMES"; do
	python3 "$T_TOP/tools/bench/volumes.d/homes.py" "$count" "$HOME_SNAPSHOTS" >values || exit 1
	while read -r key value; do result[$key.$count]=$value; done <values
	result[list.$count]=$(elapsed_us sh -c 'claudefs snapshot ls admin/home >/dev/null')
	result[own.$count]=$(elapsed_us sh -c 'claudefs snapshot ls admin/home/0 >/dev/null')
	result[anon.$count]=$(anon_kib) result[state.$count]=$(state_kib)
	for phase in round expiry; do
		row "$count homes: p99 of another client in the $phase, ${result[${phase}_p99.$count]} to ${result[idle_p99.$count]} us" \
			"${result[${phase}_p99.$count]}" "${result[idle_p99.$count]}" '<=' 2
	done
	rmdir admin/home/.snap/* && all_freed || exit 1
done

growth_row() { # TEXT KEY UNIT BOUND
	local small=${result[$2.$((HOMES / 10))]} large=${result[$2.$HOMES]}
	row "$1, with 10 times the homes: $large to $small $3" "$large" "$small" '<=' "$4"
}
growth_row "a scheduled round" round us 12
growth_row "its expiry" expiry us 12
growth_row "listing all snapshots" list us 12
growth_row "listing one home's" own us 2
growth_row "the server's heap" anon KiB 12
growth_row "its state" state KiB 12
finish
