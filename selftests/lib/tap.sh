# tap.sh: what test scripts source: `. "$T_TOP/selftests/lib/tap.sh"`. Speaks TAP, cleans up at the end.
# shellcheck shell=bash
#
#   plan N                        how many tests follow; without it, done_testing at the end prints the plan
#   ok "what"; not_ok "what"      one result; further arguments to not_ok are printed as diagnosis
#   skip "reason" ["what"]        one result; skip_all "reason" skips the whole script and exits
#   is GOT WANTED "what"          compares strings. Two empty ones are equal only if WANTED is a literal or a parameter
#   like GOT REGEX "what"         matches an extended regular expression; never an empty string
#                                 Both fail if GOT is "$(COMMAND)", and COMMAND is missing or crashes, or prints nothing and
#                                 fails. Only grep may end with 1, for no match.
#   try "what" COMMAND...         passes if COMMAND exits 0; its output is shown only when it does not
#   fails "what" ERROR COMMAND... passes if COMMAND exits with 1..123 and its output matches the regular expression ERROR.
#                                 With an empty ERROR, it must exit with 1 and print nothing, as a false predicate does
#   lacks "what" REGEX COMMAND... passes if COMMAND exits 0, and no line of its output matches
#   number COMMAND...             prints the output of COMMAND, and fails the case unless that is a number. For use in
#                                 arithmetic, which takes an empty value for 0
#   is_absent PATH                true only for ENOENT, unlike `test ! -e`, which a dead mount satisfies
#   cleanup COMMAND...            runs COMMAND at exit, last registered first, whatever happens
#   wait_for SECONDS COMMAND...   repeats COMMAND until it succeeds; 1 when time is up: T_SLOW (1) times SECONDS
#   slow N                        prints N times T_SLOW: a limit of time, on this machine
#   seeds N...                    prints these, in the long lane or with T_LONG=1 also one that follows from T_SEED; or T_SEEDS if that is set: for who repeats what failed
#   long USUAL LONG               prints USUAL, or with T_LONG=1 LONG: how much of something is done
#   in_gate                       true in the gate, where a case of several lanes runs its short form
#   by_lane GATE FULL             prints GATE in the gate, otherwise FULL
#   by_kernel FULL GATE OLDEST    prints FULL, or in the gate GATE, or there with CLAUDEFS_TEST_KERNEL OLDEST
#   tap_from COMMAND...           the TAP results of COMMAND become ours; fails unless it exits 0 and meets its plan
#   tap_seeds FOLDER              tap_from for each line of selftests/FOLDER/gate.seeds, which choose_seeds.py writes
#   stop_pid PID [SECONDS]        TERM, wait, then KILL (returns 1 if it came to that)
#   suspend_pid PID...            STOP, and waits until it has taken effect: kill(2) returns while other threads still run
#   json_print NAME EXPRESSION    prints a Python expression over the JSON document on standard input, which is called NAME
#   diag TEXT...                  a comment in the output
# A script that dies half way fails: its plan is not met, or its exit status is not 0.
set -u
: "${T_DIR:?run this through selftests/run.sh}"
: "${T_SEED:=1}" "${T_LANE:=}"
RANDOM=$T_SEED # bash reseeds in every subshell, background commands included: draw numbers outside of them
tap_count=0 tap_planned='' tap_failed=0 tap_done='' tap_cleanups=() tap_pid=$BASHPID

diag() { printf '%s\n' "$*" | sed 's/^/# /'; }
plan() { tap_planned=$1; echo "1..$1"; }
ok() { tap_count=$((tap_count + 1)); echo "ok $tap_count - $1"; }
not_ok() {
	tap_count=$((tap_count + 1)) tap_failed=$((tap_failed + 1))
	echo "not ok $tap_count - $1"
	shift
	[ $# = 0 ] || diag "$*"
	return 1
}
skip() { tap_count=$((tap_count + 1)); echo "ok $tap_count - ${2-} # SKIP $1"; }
skip_all() { tap_done=1; echo "1..0 # SKIP $1"; exit 0; }
# Bash runs the command in `is "$(COMMAND)" ...` before the call, and only $? and the caller's source tell of it.
tap_call_text() { # of the call of is or like, with its continuation lines
	awk -v at="${BASH_LINENO[2]}" '{ text = text $0 } NR >= at && !/\\$/ { print text; exit } !/\\$/ { text = "" }' \
		"${BASH_SOURCE[3]}" 2>/dev/null | tr -d '\t\\'
}
tap_vacuous() { # STATUS GOT: sets tap_why if an assertion would pass without having checked anything
	local call runs='(^|[ ;(])(is|like) "\$\([^(]' compares='(^|[ ;(])is "\$.*" "\$(\(.*\)|\{?[a-zA-Z_]\w*\}?)" '
	[ -z "$2" ] || (($1 == 126 || $1 == 127 || $1 == 134 || $1 == 139)) || return 1
	call=$(tap_call_text)
	if [[ $call =~ $runs ]] && { (($1 > 1)) || [[ $1 = 1 && $call != *grep* ]]; }; then
		tap_why="its command ended with status $1"
	elif [ -z "$2" ] && [[ $call =~ $compares && $call != *'" "" '* && $call != *"\" '' "* ]]; then
		tap_why="both values are empty"
	else
		return 1
	fi
}
is() {
	local status=$? tap_why
	if [ "$1" = "$2" ] && tap_vacuous "$status" "$1"; then
		not_ok "$3" "$tap_why"
	elif [ "$1" = "$2" ]; then ok "$3"; else not_ok "$3" "got:    $1"$'\n'"wanted: $2"; fi
}
like() {
	local status=$? tap_why="the value is empty"
	if [ -z "$1" ] || tap_vacuous "$status" "$1"; then
		not_ok "$3" "$tap_why; got: $1"$'\n'"matches: $2"
	elif [[ $1 =~ $2 ]]; then ok "$3"; else not_ok "$3" "got:     $1"$'\n'"matches: $2"; fi
}
try() {
	local what=$1 out rc
	shift
	out=$("$@" 2>&1) && rc=0 || rc=$?
	if [ "$rc" = 0 ]; then ok "$what"; else not_ok "$what" "exit $rc: $*"$'\n'"$out"; fi
}
fails() {
	local what=$1 error=$2 out rc
	shift 2
	out=$("$@" 2>&1) && rc=0 || rc=$?
	if [[ -z $error && $rc$out = 1 ]] || [[ $error && $rc -ge 1 && $rc -le 123 && $out =~ $error ]]; then
		ok "$what"
	else
		not_ok "$what" "exit $rc: $*"$'\n'"$out"$'\n'"wanted: ${error:-status 1 and no output}"
	fi
}
lacks() {
	local what=$1 regex=$2 out rc
	shift 2
	out=$("$@" 2>&1) && rc=0 || rc=$?
	if [ "$rc" != 0 ]; then not_ok "$what" "exit $rc: $*"$'\n'"$out"; return; fi
	out=$(grep -aE -- "$regex" <<<"$out") && rc=0 || rc=$?
	if [ "$rc" = 1 ]; then ok "$what"; else not_ok "$what" "$*"$'\n'"$out"; fi
}
number() {
	local tap_value
	if tap_value=$("$@") && [[ $tap_value =~ ^\ *-?[0-9]+$ ]]; then
		echo "$tap_value"
	else # this is a subshell, so tap_exit reports it
		echo "not a number: '$tap_value' from $*" >>"$T_DIR/not-numbers"
		return 1
	fi
}
json_print() { python3 -IS "$T_TOP/selftests/lib/tap/json_print.py" "$@"; }
is_absent() { [[ $(stat -- "$1" 2>&1 >/dev/null) = *"No such file or directory" ]]; }
done_testing() { [ "$tap_planned" ] || plan "$tap_count"; tap_done=1; }
slow() { echo $(($1 * ${T_SLOW:-1})); }
seeds() {
	if [ "$T_LANE" = long ] || [ "${T_LONG:-0}" != 0 ]; then set -- "$@" $((T_SEED + $1 + 100)); fi
	echo "${T_SEEDS-$*}"
}
in_gate() { [ "$T_LANE" = gate ] && [ "${T_LONG:-0}" = 0 ]; }
by_lane() { if in_gate; then echo "$1"; else echo "$2"; fi; }
by_kernel() { if ! in_gate; then echo "$1"; elif [ -z "${CLAUDEFS_TEST_KERNEL-}" ]; then echo "$2"; else echo "$3"; fi; }
long() { if [ "${T_LONG:-0}" != 0 ]; then echo "$2"; else echo "$1"; fi; }
cleanup() { tap_cleanups+=("$(printf '%q ' "$@")"); }
wait_for() { # the pause grows from 50 to 500 ms, so that a long wait leaves the processors to other cases
	local end=$((SECONDS + $1 * ${T_SLOW:-1})) tap_pause_ms=50 tap_pause
	shift
	until "$@" >/dev/null 2>&1; do
		[ "$SECONDS" -lt "$end" ] || return 1
		printf -v tap_pause 0.%03d "$tap_pause_ms"
		sleep "${T_POLL_SECONDS:-$tap_pause}"
		tap_pause_ms=$((tap_pause_ms < 450 ? tap_pause_ms * 11 / 10 : 500))
	done
}
stop_pid() {
	kill -TERM "$1" 2>/dev/null || return 0
	if wait_for "${2-10}" tap_gone "$1"; then return 0; fi
	kill -KILL "$1" 2>/dev/null
	wait_for 5 tap_gone "$1"
	return 1
}
# It starts no process: that would wait for a stopped client when it closes the caller's open files.
suspend_pid() {
	local pid deadline=$((SECONDS + 10 * ${T_SLOW:-1}))
	kill -STOP "$@" || return
	for pid; do
		until tap_suspended "$pid"; do [ $SECONDS -lt $deadline ] || return; done
	done
}
# Once one thread has stopped, none returns to user space. The others may be in an uninterruptible call.
tap_suspended() {
	local file line status=1
	for file in /proc/"$1"/task/*/stat; do
		read -r line 2>/dev/null <"$file" || continue
		case ${line##*) } in
		R*) return 1 ;;
		[Tt]*) status=0 ;;
		esac
	done
	return $status
}
tap_gone() { # PID
	local line
	[ -e "/proc/$1" ] || return 0
	{ read -r line <"/proc/$1/stat"; } 2>/dev/null && [[ ${line##*) } = Z* ]]
}
tap_from() { # several plans add up: a guest that restarts prints one for each boot
	local line last='' bad=$tap_failed seen=0 planned=''
	while IFS= read -r line; do
		last=$line
		if [[ $line =~ ^1\.\.0\ *#\ *SKIP\ *(.*) ]]; then
			skip "${BASH_REMATCH[1]}" "${1##*/}"
			planned=$((planned + 1)) seen=$((seen + 1))
		elif [[ $line =~ ^1\.\.([0-9]+) ]]; then
			planned=$((planned + BASH_REMATCH[1]))
		elif [[ $line =~ ^(not\ )?ok\ [0-9]*(.*) ]]; then
			tap_count=$((tap_count + 1)) seen=$((seen + 1))
			[ -z "${BASH_REMATCH[1]}" ] || tap_failed=$((tap_failed + 1))
			echo "${BASH_REMATCH[1]}ok $tap_count${BASH_REMATCH[2]}"
		else
			echo "# ${line#\# }"
		fi
	done < <("$@" 2>&1; echo "# exit $?")
	if [ "$tap_failed" != "$bad" ]; then
		return 1
	elif [ "$last" != "# exit 0" ]; then
		not_ok "${1##*/} ended well" "$last"
	elif [ "$planned" != "$seen" ] || [ "$seen" = 0 ]; then
		not_ok "${1##*/} ran all its tests" "planned ${planned:-nothing}, reported $seen"
	fi
}
tap_seeds() {
	local file=$T_TOP/selftests/$1/gate.seeds before=$tap_count words
	while read -ra words; do
		[[ ${words[0]-#} != '#'* ]] || continue
		TMPDIR=$T_DIR tap_from "$T_PROGS/../${words[0]}" "${words[@]:1}" </dev/null || diag "to repeat: ${words[*]}"
	done <"$file"
	[ "$tap_count" != "$before" ] || not_ok "$file names a run"
}
tap_exit() {
	local rc=$? i
	trap - EXIT
	# A background command that gets a signal before its exec still has the script's traps.
	[ "$BASHPID" = "$tap_pid" ] || exit "$rc"
	for ((i = ${#tap_cleanups[@]} - 1; i >= 0; i--)); do
		eval "${tap_cleanups[i]}" >"$T_DIR/cleanup.log" 2>&1 || diag "cleanup failed: ${tap_cleanups[i]}: $(tail -n 1 "$T_DIR/cleanup.log")"
	done
	if [ -z "$tap_done" ] && [ -z "$tap_planned" ]; then diag "ended without done_testing"; [ "$rc" != 0 ] || rc=1; fi
	if [ -s "$T_DIR/not-numbers" ]; then diag "$(<"$T_DIR/not-numbers")"; rc=1; fi
	[ "$rc" != 0 ] || [ "$tap_failed" = 0 ] || rc=1
	exit "$rc"
}
trap tap_exit EXIT
trap 'exit 143' TERM INT HUP
