# snapshot_mount.sh: mounts of a snapshot. Source it after cluster.sh.
# shellcheck shell=bash

snapshot_mount() { # NAME PATH [OPTS]
	local source=$CLUSTER_ADDR:${T_SHARD:+/sharded}$2
	T_SHARD='' CLUSTER_ADDR=$source cluster_mount "$1" "${3-}"
}

mount_status() { # NAME EXPRESSION: over its status document `s`
	"$T_BIN/claudefs" status --json "$T_DIR/$1" | json_print s "$2"
}

# The server is on this machine, so only a kernel with the fix of the reclaim deadlock will do.
need_declined_opens() { # NAME
	local why
	why=$(mount_status "$1" "s['snapshot'].get('why', '')")
	[[ $why != *"may deadlock"* && $why != option* ]] || skip_all "opens go to the client: $why"
}

# Prints the FUSE requests that a command causes, as "OPCODE=COUNT ...", or "none".
requests_of() { # NAME COMMAND...
	local counts="{k.upper(): v for k, v in s['fuse'].items() if 'FORGET' not in k.upper()}" before
	before=$(mount_status "$1" "$counts") && "${@:2}" >/dev/null || return
	mount_status "$1" "' '.join('%s=%d' % (k, n) for k, v in sorted($counts.items())
		if (n := v - $before.get(k, 0))) or 'none'"
}

# The host may reclaim the kernel's caches at any time, so these two warm them and try up to five times.
warm_requests_of() { # NAME COMMAND...: the same, but repeated while data or names are fetched
	local requests
	for _ in 1 2 3 4 5; do
		"${@:2}" >/dev/null && requests=$(requests_of "$@") || return
		[[ $requests =~ READ|LOOKUP ]] || break
	done
	echo "$requests"
}
runs_while_stopped() { # NAME PAUSE-SECONDS COMMAND...: the command must have a timeout
	local pid status
	pid=$(cluster_pid "$1")
	for _ in 1 2 3 4 5; do
		"${@:3}" >/dev/null && suspend_pid "$pid" || return
		sleep "$2"
		"${@:3}" >/dev/null
		status=$?
		kill -CONT "$pid"
		[ $status != 0 ] || break
	done
	return $status
}

pressure_fill() { # MOUNT FILES: makes the snapshot /d/.snap/s
	mkdir "$1/d" && python3 "$T_TOP/selftests/volumes/mount_pressure.py" write "$1/d" "$2" && mkdir "$1/d/.snap/s"
}
# Reads that snapshot twice, in one memory cgroup with the client.
pressure_read() { # NAME FILES CGROUP
	cluster_pid "$1" >"$3/cgroup.procs"
	# shellcheck disable=SC2016 # the inner shell expands them
	try "every file is read under memory pressure" timeout "$(slow 200)" sh -c 'echo $$ >"$0/cgroup.procs" && exec "$@"' "$3" \
		python3 "$T_TOP/selftests/volumes/mount_pressure.py" read "$T_DIR/$1" "$2"
	is "$(mount_status "$1" "any('FORGET' in k.upper() for k in s['fuse'])")" True "reclaim has evicted inodes"
}
