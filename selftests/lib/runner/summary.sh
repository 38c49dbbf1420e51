# summary.sh: what run.sh prints while the cases run, and at the end. run.sh sets `work`, `root`,
# `lane`, `quiet` and `matching`.
# shellcheck shell=bash disable=SC2154
SKIP_REASONS_MAX=10

summary_begin() {
	[ "$quiet" ] || return 0
	. scripts/progress.sh
	progress_begin "running the test cases" ${#queue_commands[@]}
}

summary_case() { # REPORT-FILE VERDICT: in the process that ran the case
	if [ -z "$quiet" ]; then
		cat "$1"
	elif [ "$2" = FAIL ]; then
		progress_clear
		head -n 1 "$1"
	fi
}

summary_step() { [ -z "$quiet" ] || progress_step; }

summary_end() {
	local log=$root/${lane:-any}.log
	if [ "$quiet" ]; then
		progress_end
		cat "$work"/*.out >"$log" 2>/dev/null
		sed -nE 's/^ +(not ok|ok|1\.\.0).*# *(SKIP|TODO) *//p' "$log" | sort | uniq -c |
			sort -rn | sed -nE "1,${SKIP_REASONS_MAX}s/^ *([0-9]+) /skipped (\\1): /p"
		echo "the result and time of each case: ${log#"$PWD/"}"
	fi
	# Of a long output, often only the end is kept.
	if [[ $quiet || $matching -gt 20 ]] && grep -qs '^FAIL' "$work"/*.out; then
		echo "what failed:"
		grep -lZ '^FAIL' "$work"/*.out | xargs -0r head -qn 30
	fi
}
