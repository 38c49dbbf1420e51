#!/bin/bash
# The benchmark harness rejects bad arguments, takes turns, computes medians and ratios, runs
# workloads as an ordinary user, reports a failed part and leaves nothing behind.
# lane: ci
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/tools/bench/harness/common.sh"
. "$T_TOP/tools/bench/harness/results.sh"

[[ $T_ISOLATED && -c /dev/fuse ]] || skip_all "needs namespaces and /dev/fuse"
run() { "$T_TOP/tools/bench/run.sh" "$@" 2>&1; }

for suite in "$T_TOP"/tools/bench/*.d; do
	name=$(basename "$suite" .d)
	like "$(run "$name" --help)" "^usage: make bench NAME=$name " "$name has a help text"
	while read -r part; do
		try "$name has its part $part" test -x "$suite/$part.sh"
	done < <(awk '/^(optional_)?part / { print $2 }' "$suite/suite.sh")
done
for arguments in absent 'mount absent' 'mount -x' '-n 0' '-n' 'kernel -s0.0' 'device 1 2'; do
	# shellcheck disable=SC2086 # several words
	output=$(run $arguments)
	like "$? $output" '^2 bench.*; see ' "usage error: $arguments"
done

is "$(ROUNDS=2 take_turns echo a b c | xargs)" "a b c b c a" "each round starts with another label"
printf '%s\n' 1e3 9 30 >a.key
echo 20 >b.key
table title a b absent 3>/dev/null
is "$(table_row text key 3>&1 | xargs)" "text 30 20 - 1.50 -" "a table has medians and ratios"
like "$(rate_row text op/s a.key b.key 2 3>&1)" '1.50 +>= 2 +not met$' "a missed target is shown"
is "$("${as_user[@]}" id -u) $("${as_user[@]}" pwd)" "65534 /" "workloads run as a user, in /"

mkdir state
output=$(run scale --quick -n 160 --dir state)
like "$? $output" '^0 .*objects +16\.00.*start after kill -9' "a quick run prints its results"
output=$(T_MOUNT_OPTS=ro run scale --quick --dir state)
like "$? $output" '^1 .*bench-scale: files failed' "a failed workload fails the run"
try "neither run leaves files behind" rmdir state
done_testing
