# claudefs.sh: one ClaudeFS server with one target. The system claudefs:A+B mounts it with -o A,B.
# The system `snapshot` mounts a snapshot of the prepared files.
# shellcheck shell=bash disable=SC2154 # measure.sh sets the variables

claudefs_server=$address:9510

claudefs_options() { # SYSTEM
	[[ $1 != *:* ]] || tr + , <<<",${1#*:}"
}

# Succeeds and prints the reason if this build rejects the options of SYSTEM. Options are parsed
# before the mount point is examined, so nothing is mounted.
claudefs_refusal() { # SYSTEM
	local output
	output=$("$bin/claudefs" mount -o "rw$(claudefs_options "$1")" "$claudefs_server" \
		"$work/absent" 2>&1)
	grep -oE "(unknown )?option '.*" <<<"$output"
}

claudefs_responds() { "$bin/claudefs" status "$claudefs_server" >/dev/null 2>&1; }

claudefs_start() {
	mkdir "$state/server" "$state/caches" || return
	spread_subdirectories "$state/caches"
	run "$bin/claudefs" format --size "$(image_mib)M" "$state/data/target" || return
	start_daemon "$bin/claudefsd" --listen "$claudefs_server" --target "$state/data/target" \
		--state-dir "$state/server"
	wait_until 60 claudefs_responds
}

claudefs_mount() {
	local subdir=''
	[[ $1 != snapshot || -z ${round-} ]] || subdir=/.snap/prepared
	new_cache_dir && start_client "$bin/claudefs" mount -f "$claudefs_server${subdir:+:$subdir}" "$mnt" \
		-o "cachedir=$cache_dir$(claudefs_options "$1")" || return
	# The root is mounted first, and is replaced before the client reports success.
	[ -z "$subdir" ] || wait_until 60 grep -qF " $subdir $mnt " /proc/self/mountinfo
}
