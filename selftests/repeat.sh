#!/bin/bash
# repeat.sh [PATTERN] (`make test-repeat`): runs the gate's cases, or those of them that match, again
# and again, and lists each case that has ever failed. The last line has the totals of all rounds.
#   ROUNDS (10)  the number of rounds
#   COLD (0)     so many of them, the first, start with the machine's page cache dropped
#   BUSY (0)     so many of them, the last, run beside one busy loop for each processor
# $B/test-run-rounds/ROUND has the output of each round, and the logs of its failed cases.
set -uo pipefail
cd "$(dirname "$0")/.." || exit 1
export LC_ALL=C
ROUNDS=${ROUNDS:-10} COLD=${COLD:-0} BUSY=${BUSY:-0}
DROP_CACHES=/proc/sys/vm/drop_caches
pattern=${1-} results=${B:-build}/test-run-rounds
passed=0 failed=0 skipped=0 children=()
declare -A failed_rounds=() # by case

refuse() {
	echo "repeat.sh: $1" >&2
	exit 2
}

stop_children() {
	[ ${#children[@]} = 0 ] || kill "${children[@]}" 2>/dev/null
	wait
	children=()
}

# A plain sync would wait for the stopped clients of other test runs.
drop_caches() { sync -f . && echo 3 >$DROP_CACHES; }

start_busy_loops() { # they also end if this script is killed
	local i
	for ((i = $(nproc); i > 0; i--)); do
		while kill -0 $$; do :; done 2>/dev/null &
		children+=($!)
	done
}

run_round() { # ROUND
	local dir=$results/$1 title="round $1 of $ROUNDS" start=$SECONDS
	local totals='^([0-9]+) passed, ([0-9]+) failed, ([0-9]+) skipped$' status name
	mkdir -p "$dir" || exit 1
	if (($1 <= COLD)); then
		title+=", cold caches"
		drop_caches || exit 1
	fi
	if (($1 > ROUNDS - BUSY)); then
		title+=", busy loops"
		start_busy_loops
	fi
	echo "$title"
	T_FAILED_LOGS=$(realpath "$dir") selftests/run.sh --lane gate "$pattern" >"$dir/output" 2>&1 &
	children+=($!)
	wait $!
	status=$?
	unset 'children[-1]'
	stop_children

	[[ $(tail -n 1 "$dir/output") =~ $totals ]] || refuse "round $1 has no result: $(tail -n 1 "$dir/output")"
	echo "  ${BASH_REMATCH[0]} in $((SECONDS - start)) s"
	passed=$((passed + BASH_REMATCH[1])) failed=$((failed + BASH_REMATCH[2])) skipped=$((skipped + BASH_REMATCH[3]))
	((status == 0 || BASH_REMATCH[2] > 0)) || refuse "no case has passed: see $dir/output"
	while read -r _ name _; do
		echo "  FAIL $name: see $dir/$name"
		failed_rounds[$name]+=" $1"
	done < <(grep -a '^FAIL ' "$dir/output" | sort -u)
}

list_failures() {
	local name
	for name in "${!failed_rounds[@]}"; do
		echo "$name failed in these rounds:${failed_rounds[$name]}"
	done | sort
}

[[ $ROUNDS =~ ^[1-9][0-9]{0,3}$ ]] || refuse "ROUNDS must be a number from 1 to 9999"
for count in COLD BUSY; do
	if [[ ! ${!count} =~ ^(0|[1-9][0-9]{0,3})$ ]] || ((${!count} > ROUNDS)); then
		refuse "$count must be a number from 0 to ROUNDS ($ROUNDS)"
	fi
done
[[ $COLD = 0 || -w $DROP_CACHES ]] || refuse "COLD needs root, and a writable $DROP_CACHES"

trap stop_children EXIT
trap 'list_failures; exit 130' INT TERM HUP
rm -rf "$results"
for ((round = 1; round <= ROUNDS; round++)); do run_round $round; done
list_failures
echo "$passed passed, $failed failed, $skipped skipped"
[ $failed = 0 ]
