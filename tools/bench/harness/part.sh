# part.sh: set-up and workloads for the parts of all benchmarks. A part runs in namespaces of its
# own, in the empty directory T_DIR, and starts servers and mounts as the tests do.
# shellcheck shell=bash
T_ISOLATED=${T_ISOLATED-net} T_LANE=long
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/cluster.sh"
. "$T_TOP/selftests/lib/servers.sh"
. "$T_TOP/selftests/lib/health.sh"
. "$T_TOP/selftests/lib/nodes.sh"
. "$T_TOP/tools/bench/harness/common.sh"
. "$T_TOP/tools/bench/harness/results.sh"
PATH=$T_BIN:$PATH
cd "$T_DIR" || exit 1

# Ends a part. It fails unless all mounts and servers stop cleanly.
finish() {
	local name
	for name in "${cluster_mounts[@]}"; do cluster_umount "$name"; done
	[ ${#SERVERS[@]} = 0 ] || servers_stop
	cluster_end
	done_testing
}

remount() { cluster_umount "$1" && cluster_mount "$1"; } # MOUNT: with empty caches

null_mount() { # NAME OPTION...
	mkdir "$1"
	null_fuse "${@:2}" "$T_DIR/$1" &
	cleanup umount "$T_DIR/$1"
	wait_for 10 mountpoint -q "$1" || die "cannot mount $1"
}

tls_server() { # NUMBER: its credentials are in `creds`
	claudefs cert init ca && claudefs cert issue ca server bench creds || exit 1
	server_make "$1" '' "tls = $T_DIR/creds"
	wait_for 30 grep -q ' serving on ' "claudefsd$1.log" || exit 1
}

boot_vm() { # OPTION... -- COMMAND...: its output is the result
	env -C "$T_TOP" selftests/vm/machine/boot.sh --timeout 3600 "$@" >&3 || exit 1
}

# The same with one CPU, whose clock advances one nanosecond for each instruction.
count_in_vm() {
	VM_ACCEL=tcg,thread=single boot_vm --cpus 1 --qemu -icount --qemu shift=0,sleep=off "$@"
}

evict_pages() { # FILE...
	local file
	for file; do dd if="$file" iflag=nocache count=0 status=none; done
}

memory_kib() { # server|MOUNT FIELD
	awk -v key="$2:" '$1 == key { print $2 }' "/proc/$(cluster_pid "$1")/status"
}

cpu_ms() { # PID
	awk -v hz="$(getconf CLK_TCK)" '{ print int(($14 + $15) * 1000 / hz) }' "/proc/$1/stat"
}

server_is_serving() { claudefs status --json "$CLUSTER_ADDR" | grep '"state": *"serving"'; }

restart_row() { # TEXT ['<=' SECONDS]: starts the stopped server
	local start=${EPOCHREALTIME/./} took T_START_SECONDS=600 T_POLL_SECONDS=0.02
	cluster_restart
	wait_for 600 server_is_serving || exit 1
	took=$((${EPOCHREALTIME/./} - start))
	row "$1 ($(cpu_ms "$(cluster_pid server)") ms of CPU), s" "$took" 1000000 "${@:2}"
}

# Runs mdbench, and appends each phase's rate to LABEL.PHASE. Sequential phases count MiB.
rates() { # LABEL DIRECTORY PHASES OPTION...
	[ -d "$2" ] || user_dir "$2" || return
	"${as_user[@]}" mdbench -d "$T_DIR/$2" -p "$3" "${@:4}" >mdbench.out &&
		awk -v label="$1" '$2 ~ /^[0-9]+$/ { print $4 >>(label "." $1) }' mdbench.out
}

# Prints the p99 of creates on the mount `meta`, in microseconds. Each is a durable request.
create_p99() { # FILES
	local dir
	dir=$(mktemp -d "$T_DIR/meta/XXXXXX") && user_dir "$dir" &&
		nice -n -15 "${as_user[@]}" mdbench -d "$dir" -t 1 -D 0 -n "$1" -p mkdir,create |
		awk '$1 == "create" { print $6; found = 1 } END { exit !found }'
}

# Two writers on the mount `bulk`, until bulk_stop.
bulk_start() { # MIB, of each file
	local i
	rm -f stop
	user_dir bulk
	writers=()
	for i in 1 2; do
		while [ ! -e stop ]; do
			write_zeros bulk/$i "$1" || exit 1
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
