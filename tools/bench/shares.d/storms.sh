#!/bin/bash
# storms.sh: the p99 of one user's stats and changes, on an idle leader and during another's storm.
. "$T_TOP/tools/bench/shares.d/lib.sh"

measure() { # idle|KIND
	local probe pid
	for probe in stat remove; do
		if [ "$1" != idle ]; then
			rm -f storm.out
			storm "$1" $((LOAD_SECONDS + 2)) >storm.out &
			pid=$!
			wait_for 30 grep -qs ready storm.out || return
		fi
		quiet_p99 $probe >>"$1.$probe" || return
		[ "$1" = idle ] || wait "$pid" || return
	done
}

[ "$LOAD_SECONDS" -le 6 ] || die "LOAD_SECONDS is at most 6"
start_populated || exit 1
take_turns measure idle "${KINDS[@]}"
for kind in "${KINDS[@]}"; do
	for probe in stat remove; do
		busy=$(median "$kind.$probe") && idle=$(median "idle.$probe") || exit 1
		row "p99 of $probe during a storm of $kind: $busy to $idle us" "$busy" "$idle" '<=' 3
	done
done
finish
