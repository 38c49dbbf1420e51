# lib.sh: what the parts of cluster_targets.sh share. They start servers as the tests do.
# shellcheck shell=bash
T_ISOLATED=${T_ISOLATED-net} T_LANE=long
# shellcheck source=selftests/lib/tap.sh
. "$T_TOP/selftests/lib/tap.sh"
# shellcheck source=selftests/lib/cluster.sh
. "$T_TOP/selftests/lib/cluster.sh"
# shellcheck source=selftests/lib/servers.sh
. "$T_TOP/selftests/lib/servers.sh"
# shellcheck source=selftests/lib/health.sh
. "$T_TOP/selftests/lib/health.sh"
# shellcheck source=selftests/lib/nodes.sh
. "$T_TOP/selftests/lib/nodes.sh"
cd "$T_DIR" || exit 1

row() { # TEXT NUMERATOR DENOMINATOR '<='|'>=' BOUND
	awk -v text="$1" -v a="$2" -v b="$3" -v op="$4" -v bound="$5" 'BEGIN {
		r = a / b
		printf "%-72s %6.2f  %s %-4s %s\n", text, r, op, bound,
			(op == "<=" ? r <= bound : r >= bound) ? "met" : "not met"
	}' >&3
}

median() { sort -n "$1" | awk '{ v[NR] = $1 } END { printf "%.0f\n", v[int((NR + 1) / 2)] }'; } # FILE

# Prints the p99 of creates on the mount `meta`, in microseconds. Each is a durable request.
create_p99() { # FILES
	local dir
	dir=$(mktemp -d meta/XXXXXX) &&
		nice -n -15 "$T_BIN/mdbench" -d "$dir" -t 1 -D 0 -n "$1" -p mkdir,create |
		awk '$1 == "create" { print $6; found = 1 } END { exit !found }'
}

# Two writers on the mount `bulk`, until bulk_stop.
bulk_start() { # MIB, of each file
	local i
	rm -f stop
	writers=()
	for i in 1 2; do
		while [ ! -e stop ]; do
			dd if=/dev/zero of=bulk/$i bs=1M count="$1" conv=fsync status=none || exit 1
		done &
		writers+=($!)
	done
	sleep 1
}

bulk_stop() {
	local pid
	touch stop
	for pid in "${writers[@]}"; do wait "$pid" || return; done
}

# The measured client must not wait for a CPU itself.
favour() { # MOUNT
	local task
	for task in "/proc/$(cluster_pid "$1")"/task/*; do renice -n -15 -p "${task##*/}" >/dev/null; done
}
