#!/bin/bash
# Clients that have the same mount point: the usual directory in the BPF file system shows the mount
# that is there now, the others keep their pins, and status and trace reach the right client. The gate
# runs the lazy unmount only. Needs BPF maps, but no iterators.
# lane: gate,long
# parallel: yes
# timeout: 200
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/cluster.sh"
. "$T_TOP/selftests/persist/lib.sh"
PATH=$PATH:/usr/sbin:/sbin
cluster_real || skip_all "there is no client"
[[ -z ${T_TIER-} && -z ${T_SHARD-} ]] || skip_all "this case chooses its own mounts"
command -v bpftool >/dev/null || skip_all "no bpftool"
[ -e "${B:-$T_TOP/build}/bpf/iter.bpf.o" ] || skip_all "built without BPF programs"
kernel_need bpf-maps

pids_in() { # DIRECTORY...
	local dir
	for dir; do
		bpftool map dump pinned "$dir/maps/sessions" 2>&1 | sed -n 's/.*"pid": \([1-9][0-9]*\).*/\1/p'
	done | xargs
}
shows() { [ "$(pids_in "${@:2}")" = "$1" ]; } # PID DIRECTORY...
pinned_at() { "$@" | sed -n 's|.*"maps": *"\([^"]*\)/maps".*|\1|p' | sed 's/\\\\/\\/g'; } # STATUS COMMAND...
status() { "$T_BIN/claudefs" status --json "$T_DIR/a"; }
detach() { # unmounts a lazily while descriptor 7 keeps it busy; its client is now called "old"
	exec 7<"$T_DIR/a"
	umount -l "$T_DIR/a"
	cluster_forget a
	mv "$T_DIR/a.pid" "$T_DIR/old.pid"
	rm -rf "$T_DIR/cache-old"
	mv "$T_DIR/cache-a" "$T_DIR/cache-old"
}
release() {
	exec 7<&-
	cluster_reap old 0
}

cluster_start
cluster_mount a
usual=$(pinned_at status)
if kernel_has bpf-iterators; then
	is "$(claudefs status "$T_DIR/a" | grep ^tables)" "tables    $usual" "status names the tables"
else
	like "$(claudefs status "$T_DIR/a")" "tables    none, only [^:]*/maps: the kernel does not take BPF iterators" \
		"status says why there are only maps"
	lacks "and asks root for no capability" CAP_BPF claudefs status "$T_DIR/a"
fi
detach
cluster_mount a 7<&-
is "$(pids_in "$usual")" "$(cluster_pid a)" "after a lazy unmount, the usual directory is the new client's"
is "$(pids_in "$usual"@*)" "$(cluster_pid old)" "the old client's is beside it"
is "$(pinned_at status)" "$usual" "status names the new one"
release
is "$(pids_in "$usual"*)" "$(cluster_pid a)" "the old client removes only its own"
if in_gate; then
	cluster_end
	done_testing
	exit
fi

# ---- the new mount ends first
detach
cluster_mount a 7<&-
cluster_kill9 a
cluster_mount a 7<&-
is "$(pids_in "$usual" "$usual"@*)" "$(cluster_pid a) $(cluster_pid old)" "a killed client's directory is replaced"
cluster_umount a
try "without a mount, the usual directory is gone" is_absent "$usual"
release

# ---- the same path in another mount namespace
mkfifo "$T_DIR/hold"
unshare --mount --propagation private cat "$T_DIR/hold" &
namespace=$!
exec 8>"$T_DIR/hold"
inside() { nsenter --mount --target "$namespace" "$@"; }
cluster_mount a 8>&-
nsenter --mount --target "$namespace" "$T_BIN/claudefs" mount -f -o "cachedir=$T_DIR/cache-inner" \
	"$CLUSTER_ADDR" "$T_DIR/a" >"$T_DIR/client-inner.log" 2>&1 8>&- &
inner=$!
echo "$inner" >"$T_DIR/inner.pid"
wait_for 30 grep -q ' is mounted at ' "$T_DIR/client-inner.log"
is "$(pids_in "$usual" "$usual"@*)" "$(cluster_pid a) $inner" "of two namespaces, the first keeps the usual directory"
is "$(pids_in "$(pinned_at status)")" "$(cluster_pid a)" "status finds the first namespace's client"
is "$(pids_in "$(pinned_at inside "$T_BIN/claudefs" status --json "$T_DIR/a")")" "$inner" "and the second's"
traced() {
	stat "$T_DIR/a/absent$RANDOM" 2>/dev/null
	grep -q '"name": *"absent' "$T_DIR/trace"
}
"$T_BIN/claudefs" trace --json "$T_DIR/a" >"$T_DIR/trace" 2>&1 8>&- &
tracer=$!
try "so does trace" wait_for 20 traced
stop_pid "$tracer"
detach
try "a lazy unmount leaves it to the other namespace" wait_for 20 shows "$inner" "$usual"
release
inside umount "$T_DIR/a"
cluster_reap inner 0
exec 8>&-
wait "$namespace"

# ---- persistent mounts
if kernel_has fuse-resend; then
	serves() { # NAME FORMER-PID DIRECTORY: a new daemon has the only directory that starts so
		local pid
		pid=$(daemon_pid "$1") && [ "$pid" != "$2" ] && shows "$pid" "$3"*
	}
	cluster_mount a persist
	try "upgrade" claudefs upgrade "$T_DIR/a"
	is "$(pids_in "$usual"*)" "$(daemon_pid a)" "after an upgrade, the new daemon has the directory"
	before=$(daemon_pid a)
	daemon_kill a
	try "and after a crash" wait_for 20 serves a "$before" "$usual"
	detach
	cluster_mount a 7<&-
	before=$(daemon_pid old)
	daemon_kill old
	try "the daemon of a detached mount is replaced beside the usual directory" \
		wait_for 20 serves old "$before" "$usual@"
	is "$(pids_in "$usual")" "$(cluster_pid a)" "which stays the new mount's"
	is "$(pinned_at status)" "$usual" "as does status"
	release
else
	skip "the kernel has no persistent mounts" "takeovers"
fi
cluster_end
done_testing
