# lib.sh: what the parts of the benchmark `kernel` share.
# shellcheck shell=bash
. "$T_TOP/tools/bench/harness/part.sh"

not_measured() { # REASON
	echo "$(basename "$0" .sh) is not measured: $1" >&3
	skip_all "$1"
}

start_server() {
	[ -z "${REALTIME-}" ] || chrt -f -p 1 $$ || exit 1
	cluster_start 8G
}

# Each mount has its own directory, because mounts take a shared one's lease from each other.
sample() { # MOUNT
	user_dir "$1/$1" && "${as_user[@]}" "${workload[@]}" "$T_DIR/$1/$1" >>"$1.rate"
}

compare() { # TEXT OPERATION THREADS MOUNT BASELINE-MOUNT [LOWER-BOUND]; ON_CPU pins the callers
	local workload=(opbench "$2" "$3" "$DURATION")
	rm -f ./*.rate
	(
		[ -z "${ON_CPU-}" ] || taskset -pc "$ON_CPU" $BASHPID || exit
		take_turns sample "$4" "$5"
	) || exit 1
	rate_row "$1" op/s "$4.rate" "$5.rate" "${6-}"
}
