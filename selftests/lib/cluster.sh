# cluster.sh: a server and mounts for one test case. Source it after tap.sh.
# shellcheck shell=bash
#
#   cluster_start [SIZE]        formats a sparse store (4G) and starts claudefsd; returns when it listens. T_TARGETS
#                               names devices to be used instead (WHAT THEY HOLD IS LOST)
#   cluster_mount NAME [OPTS]   mounts at $T_DIR/NAME, with a cache directory of its own
#   cluster_umount NAME         unmounts, and expects the client to end with status 0
#   cluster_sync NAME           fsync of every file of a mount; works on every kernel and with the released client
#   cluster_status EXPRESSION   prints a Python expression over the server's status document `s`
#   cluster_stop                stops claudefsd, and expects status 0 (unmount first)
#   cluster_restart             starts claudefsd on the store that is there (after a stop or a kill)
#   cluster_kill9 server|NAME   SIGKILL to claudefsd or to the client of a mount
#   cluster_pid server|NAME     prints the process id
#   cluster_rss server|NAME     prints VmRSS in KiB; 0 with T_FS
#   cluster_fsck                claudefs fsck of the stopped server's store
#   cluster_flip IMAGE TEXT     flips a bit of the text in a store
#   cluster_end                 unmounts and stops all, and prints a result: everybody ended well and no
#                               assertion failed. Call it before done_testing.
#
# T_FS=DIR: nothing is started, and every "mount" is a bind mount of one directory below DIR. That proves the
# tests, not the product. `cluster_real || skip ...` where a test makes no sense there.
# T_TIER=plain|uring|passthrough|bpf|all: every mount answers in this tier and no other (all: in each of them); where the machine
# has not got it, the case is skipped with the reason. Unset: each mount takes what there is.
# T_MOUNT_OPTS is appended to the options of every mount. T_START_SECONDS (30): how long a server or mount may take to come up.
# T_TLS=1: servers, mounts and commands speak TLS, with credentials in $T_DIR/tls.
# T_SHARD=1: the first mount adds a shard with the volume /sharded, and all mounts and gateways show that directory.
# KEEP_CACHE=1: a mount finds the cache files of the previous one. Otherwise it reads from the server.
# MOUNT_NETNS=PID: the client runs in the network namespace of that process.
# MOUNT_DENY=CALL: that system call fails in the client (programs/deny.c).
# LEASE_MS: how long the server's leases last, if not as usual.
# Process ids are in $T_DIR/NAME.pid, logs in $T_DIR/{claudefsd,client-NAME}.log.

. "$T_TOP/selftests/lib/uring.sh"
. "$T_TOP/selftests/lib/kernel.sh"

CLUSTER_ADDR=127.0.0.1:9510
cluster_mounts=() cluster_problems=()
shopt -s extglob

cluster_real() { [ -z "${T_FS-}" ]; }
cluster_problem() {
	cluster_problems+=("$*")
	diag "cluster: $*"
}
cluster_listening() { (exec 3<>"/dev/tcp/${CLUSTER_ADDR%:*}/${CLUSTER_ADDR#*:}") 2>/dev/null; }
cluster_mounted() { awk -v m="$1" '$5 == m {found = 1} END {exit !found}' /proc/self/mountinfo; }
cluster_pid() { cat "$T_DIR/$1.pid" 2>/dev/null; }
cluster_alive() {
	local pid
	pid=$(cluster_pid "$1") && ! tap_gone "$pid"
}
cluster_rss() {
	local pid
	if cluster_real && pid=$(cluster_pid "$1"); then awk '/^VmRSS/ {print $2}' "/proc/$pid/status"; else echo 0; fi
}
cluster_need() { # of this machine and checkout
	cluster_real || return 0
	[ -w /dev/fuse ] || skip_all "no /dev/fuse"
	cluster_tier_need
	[ -z "${T_TLS-}" ] || [ -d "$T_DIR/tls" ] || cluster_tls || { not_ok "credentials are made"; exit 1; }
}
cluster_tls() {
	local role
	"$T_BIN/claudefs" cert init "$T_DIR/tls" || return
	for role in server admin client; do "$T_BIN/claudefs" cert issue "$T_DIR/tls" $role $role "$T_DIR/tls/$role" || return; done
	export CLAUDEFS_TLS=$T_DIR/tls/admin
}

# ---- T_TIER ------------------------------------------------------------------------------------------------
cluster_tier_has() { [ "${T_TIER-}" = "$1" ] || [ "${T_TIER-}" = all ]; }
cluster_tier_opts() { # the mount options of T_TIER, followed by a comma
	local tier
	[ "${T_TIER-}" ] || return 0
	for tier in uring passthrough bpf; do
		printf '%s=%s,' $tier "$(cluster_tier_has $tier && echo on || echo off)"
	done
}
cluster_tier_need() { # skips the case where this machine has not got T_TIER
	local tier
	case ${T_TIER-} in '' | plain) return ;; uring | passthrough | bpf | all) ;; *) not_ok "T_TIER=$T_TIER names a tier"; exit 1 ;; esac
	! cluster_tier_has uring || uring_need
	for tier in passthrough bpf; do
		cluster_tier_has $tier || continue
		kernel_allows $tier || skip_all "the kernel does not allow the $tier fast path"
	done
}

cluster_start() {
	local target
	cluster_need
	cleanup cluster_cleanup
	if ! cluster_real; then
		cluster_base=$(mktemp -d "$T_FS/cluster.XXXXXX") && chmod 755 "$cluster_base" || exit 1
		return
	fi
	[ "$T_ISOLATED" != net ] || ip link set lo up
	! cluster_listening || { not_ok "port 9510 is free"; exit 1; }
	mkdir -p "$T_DIR/state"
	printf '[server]\nlisten = %s\nstate_dir = %s\n' "$CLUSTER_ADDR" "$T_DIR/state" >"$T_DIR/claudefsd.conf"
	[ -z "${LEASE_MS-}" ] || echo "lease_ms = $LEASE_MS" >>"$T_DIR/claudefsd.conf"
	if [ -z "${T_TARGETS-}" ]; then
		cluster_format "$T_DIR/store.img" --size "${1-4G}"
	else
		for target in $T_TARGETS; do cluster_format "$target" --force; done
	fi
	cluster_restart
}
cluster_format() { # PATH OPTION...: one more target of the server
	local path=$1 n cluster=()
	shift
	n=$(grep -c '^\[target' "$T_DIR/claudefsd.conf")
	[ "$n" = 0 ] || cluster=(--cluster "$cluster_uuid" --target-id "$n")
	if ! "$T_BIN/claudefs" format "$@" "${cluster[@]}" "$path" >"$T_DIR/format.log" 2>&1; then
		not_ok "format" "$(cat "$T_DIR/format.log")"
		exit 1
	fi
	cluster_uuid=$(sed -n 's/.* of cluster \([0-9a-f-]*\).*/\1/p' "$T_DIR/format.log")
	printf '\n[target.%s]\npath = %s\n' "$n" "$path" >>"$T_DIR/claudefsd.conf"
}

cluster_restart() {
	local pid start
	cluster_real || return 0
	start=$(stat -c %s "$T_DIR/claudefsd.log" 2>/dev/null || echo 0)
	"$T_BIN/claudefsd" --config "$T_DIR/claudefsd.conf" ${T_TLS:+--tls "$T_DIR/tls/server"} >>"$T_DIR/claudefsd.log" 2>&1 </dev/null &
	pid=$!
	echo "$pid" >"$T_DIR/server.pid"
	if ! wait_for "${T_START_SECONDS:-30}" cluster_up "$pid" "$start" || tap_gone "$pid"; then
		not_ok "claudefsd starts" "$(tail -n 5 "$T_DIR/claudefsd.log")"
		exit 1
	fi
}
# A connection proves nothing: a killed server's ring, and with it its listening socket, outlives the process a little.
cluster_up() { # PID START: this process said so in its log, from byte START on
	tap_gone "$1" || tail -c "+$(($2 + 1))" "$T_DIR/claudefsd.log" | grep -q ' serving on '
}

# Several servers stand for several machines, so their disks are not the client's to read. Released builds lack the option.
cluster_read_opts() { [ -z "${SERVERS[*]-}" ] || ! grep -qF nolocal_reads "$T_BIN/claudefs" || echo nolocal_reads,; }

cluster_shard() {
	[ ! -d "$T_DIR/whole" ] || return 0
	T_SHARD='' cluster_mount whole
	"$T_BIN/claudefs" shard add "${CLUSTER_ADDR%%,*}" >/dev/null &&
		"$T_BIN/claudefs" volume create --shard 1 "$T_DIR/whole/sharded" >/dev/null &&
		chmod --reference "$T_DIR/whole" "$T_DIR/whole/sharded" || { not_ok "a volume is made on shard 1"; exit 1; }
	cluster_umount whole
	export NFS_PATH=/sharded
}

cluster_mount() { # NAME [OPTS]
	[ -z "${T_SHARD-}" ] || cluster_shard
	# the kernel's switch must be on while a mount asks for rings
	if cluster_real && cluster_tier_has uring; then uring_with Y cluster_mount_here "$@"; else cluster_mount_here "$@"; fi
}
cluster_mount_unobserved() { # NAME [OPTS]: a client in its own PID namespace, which cannot examine callers
	mkdir -p "$T_DIR/$1"
	: >"$T_DIR/client-$1.log" # An earlier mount's line must not end the wait.
	unshare --pid --fork --kill-child "$T_BIN/claudefs" mount -f -o "cachedir=$T_DIR/cache-$1${2:+,$2}" \
		"$CLUSTER_ADDR" "$T_DIR/$1" >"$T_DIR/client-$1.log" 2>&1 &
	echo $! >"$T_DIR/$1.pid"
	cluster_mounts+=("$1")
	try "the client starts" wait_for 30 grep -q ' is mounted at ' "$T_DIR/client-$1.log"
}
cluster_mount_here() {
	local name=$1 pid dir=$T_DIR/$1 log=$T_DIR/client-$1.log start opts
	mkdir -p "$dir" "$T_DIR/cache-$name"
	if ! cluster_real; then
		mount --bind "$cluster_base" "$dir" || exit 1
		cluster_mounts+=("$name")
		return 0
	fi
	[ "${KEEP_CACHE-}" ] || find "$T_DIR/cache-$name" -maxdepth 1 -type f -delete
	opts="$(cluster_tier_opts)$(cluster_read_opts)cachedir=$T_DIR/cache-$name,cachesize=1G${T_TLS:+,tls=$T_DIR/tls/client}${2:+,$2}${T_MOUNT_OPTS:+,$T_MOUNT_OPTS}"
	start=$(stat -c %s "$log" 2>/dev/null || echo 0)
	${MOUNT_NETNS:+nsenter -n -t "$MOUNT_NETNS"} ${MOUNT_DENY:+"$T_PROGS/deny" "$MOUNT_DENY" 1} \
		"$T_BIN/claudefs" mount -f -o "$opts" "$CLUSTER_ADDR${T_SHARD:+:/sharded}" "$dir" >>"$log" 2>&1 </dev/null &
	pid=$!
	echo "$pid" >"$T_DIR/$name.pid"
	cluster_mounts+=("$name")
	if ! wait_for "${T_START_SECONDS:-30}" cluster_mount_done "$log" "$start" "$pid" || ! cluster_mounted "$dir"; then
		not_ok "mount $name" "$(tail -n 5 "$log")"
		exit 1
	fi
	if ! timeout "$(slow 30)" stat "$dir" >/dev/null; then
		not_ok "mount $name answers" "$(tail -n 5 "$log")"
		exit 1
	fi
}
cluster_mount_done() { # LOG START PID: it said that all is up, the control socket too, from byte START on
	tap_gone "$3" || tail -c "+$(($2 + 1))" "$1" | grep -q ' is mounted at '
}

cluster_reap() { # NAME WANTED: collects the exit status of NAME's process, after it was told to end
	local name=$1 pid rc=0
	pid=$(cluster_pid "$name") || return 0
	if ! wait_for 60 tap_gone "$pid"; then
		cluster_problem "$name (pid $pid) did not end within 60 s"
		kill -KILL "$pid" 2>/dev/null
	fi
	wait "$pid" 2>/dev/null || rc=$?
	rm -f "$T_DIR/$name.pid"
	[ "$rc" = "$2" ] || cluster_problem "$name ended with status $rc, not $2"
}

cluster_forget() { # NAME is not mounted any more
	local i
	for i in "${!cluster_mounts[@]}"; do
		[ "${cluster_mounts[i]}" != "$1" ] || unset "cluster_mounts[$i]"
	done
}

cluster_umount() { # NAME
	local out
	if ! { [ "${CLUSTER_RELEASE_S-}" ] && wait_for "$CLUSTER_RELEASE_S" umount "$T_DIR/$1"; } &&
		! out=$(umount "$T_DIR/$1" 2>&1); then
		cluster_problem "$out"
		umount -l "$T_DIR/$1" 2>/dev/null
	fi
	cluster_forget "$1"
	! cluster_real || cluster_reap "$1" 0
}

cluster_sync() { # NAME
	find "$T_DIR/$1" -type f -exec sync {} + || cluster_problem "fsync failed on mount $1"
}

cluster_session() { # NAME: the ID of that mount's session
	"$T_BIN/claudefs" client ls --json "$CLUSTER_ADDR" |
		python3 -c 'import json, sys; print(max(c["id"] for c in json.load(sys.stdin) if c["name"].endswith(sys.argv[1])))' "/$1"
}
cluster_evict() { "$T_BIN/claudefs" client evict "$(cluster_session "$1")" "$CLUSTER_ADDR"; } # NAME

cluster_status() { # EXPRESSION
	"$T_BIN/claudefs" status --json "$CLUSTER_ADDR" | json_print s "$1"
}

cluster_stop() {
	local pid
	cluster_real || return 0
	pid=$(cluster_pid server) || return 0
	kill -TERM "$pid"
	cluster_reap server 0
}

cluster_kill9() { # server|NAME
	local pid
	cluster_real || return 0
	pid=$(cluster_pid "$1") || { cluster_problem "no process of $1 to kill"; return 1; }
	kill -KILL "$pid" || cluster_problem "$1 (pid $pid) had ended already"
	cluster_reap "$1" 137
	if [[ $1 != server* ]]; then
		umount -l "$T_DIR/$1"
		cluster_forget "$1"
	fi
}

# What killed clients left in the BPF file system: the next mount on this machine would remove it, but there may be none.
cluster_unpin() {
	[ -d /sys/fs/bpf/claudefs ] || return 0
	flock /sys/fs/bpf/claudefs bash -c 'for d in /sys/fs/bpf/claudefs/"$T_PIN_PREFIX"*/; do
		[ ! -d "$d" ] || flock -n "$d" rm -rf "$d"; done'
	return 0
}

cluster_flip() { # IMAGE TEXT: one bit of the only place in a stopped server's store where it stands
	python3 - "$1" "$2" <<-'END'
		import mmap, os, re, sys
		with open(sys.argv[1], "r+b") as f, mmap.mmap(f.fileno(), 0) as m:
		    m.madvise(mmap.MADV_RANDOM)  # pages read ahead would count as data
		    text, places, end = re.compile(re.escape(sys.argv[2].encode())), [], 0
		    while True:  # most of a store is holes
		        try:
		            start = os.lseek(f.fileno(), end, os.SEEK_DATA)
		        except OSError:
		            break
		        end = os.lseek(f.fileno(), start, os.SEEK_HOLE)
		        places += [match.start() for match in text.finditer(m, start, end)]
		    if len(places) != 1:
		        sys.exit("not in one place")
		    m[places[0]] ^= 1
	END
}

cluster_fsck() { "$T_BIN/claudefs" fsck --config "$T_DIR/claudefsd.conf"; }

cluster_end() {
	local name text
	for name in "${cluster_mounts[@]}"; do cluster_umount "$name"; done
	cluster_stop
	text=$(grep -sh 'assertion failed' "$T_DIR/claudefsd.log" "$T_DIR"/client-*.log | head -n 3)
	[ -z "$text" ] || cluster_problem "$text"
	if [ ${#cluster_problems[@]} = 0 ]; then
		ok "server and clients ended well"
	else
		not_ok "server and clients ended well" "$(printf '%s\n' "${cluster_problems[@]}")"
	fi
}

cluster_cleanup() { # whatever is left when a case ends half way
	local name pid
	for name in "${cluster_mounts[@]}"; do
		pid=$(cluster_pid "$name") && kill -KILL "$pid" 2>/dev/null # its mount then fails instead of waiting
		umount -cfl "$T_DIR/$name" 2>/dev/null
	done
	pid=$(cluster_pid server) && stop_pid "$pid"
	cluster_unpin
	[ -z "${cluster_base-}" ] || rm -rf "$cluster_base"
	return 0
}
