#!/bin/bash
# alone.sh: one user's storms beside earlier programs. The rounds alternate, each on a new server.
. "$T_TOP/tools/bench/shares.d/lib.sh"

measure() { # base|now
	local programs=$T_BIN kind
	[ "$1" = now ] || programs=$BASE_BIN
	T_BIN=$programs start_populated || return
	for kind in "${KINDS[@]}"; do
		storm "$kind" "$LOAD_SECONDS" | awk 'NF == 2 { print $1 }' >>"$1.$kind" || return
	done
	cluster_stop
}

take_turns measure base now
for kind in "${KINDS[@]}"; do
	rate_row "a lone user, $kind" op/s "now.$kind" "base.$kind" 0.95
done
finish
