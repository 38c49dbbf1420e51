# shellcheck shell=bash
# lib.sh: for the cases about access times. Source it after cluster.sh.

# MOUNT KEY: a value of the `atime` object in the mount's status.
atime_state() { "$T_BIN/claudefs" status --json "$T_DIR/$1" | jq -r ".atime.$2"; }
atime_knows_time() { [ "$(atime_state "$1" now)" -ge "${2:-1}" ]; } # MOUNT [AT-LEAST]

atime_mount() { # NAME [OPTIONS]: also waits for the first heartbeat
	cluster_mount "$@"
	wait_for 30 atime_knows_time "$1" || not_ok "$1 learns the leader's time"
}

# MOUNT: a sync sends no accesses while the mount's lease has lapsed.
atime_report() { wait_for 60 atime_sync "$1" || not_ok "$1 reports its accesses"; }
atime_sync() { "$T_BIN/claudefs" sync "$T_DIR/$1" && [ "$(atime_state "$1" queued)" = 0 ]; }

make_old() { # FILE...
	local file
	for file; do echo data >"$file"; done
	touch -d '90 days ago' "$@"
}

# DIR: the names of the files that were accessed today.
accessed() { find "$1" -type f -atime -1 -printf '%P\n' | sort | xargs; }

read_noatime() { dd if="$1" of=/dev/null iflag=noatime status=none; }
