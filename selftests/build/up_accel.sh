#!/bin/bash
# `make up ACCEL=1` on this machine's kernel: it mounts with the fast paths that exist, explains the
# others, and `make down` restores only what was changed. fast-paths/accel covers the modules.
# lane: ci
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/cluster.sh"
cluster_need

# The gate must not load modules into the host: it claims a kernel that has neither modules nor headers.
mkdir shim && printf '%s\n' '#!/bin/sh' 'echo 2.6-none' >shim/uname && chmod +x shim/uname
export UP=$T_DIR/up MNT=$T_DIR/mnt BIN=$T_BIN PORT=19512
up() { ACCEL=$1 PATH=$T_DIR/shim:$PATH setarch --uname-2.6 "$T_TOP/scripts/up.sh" 2>&1; }
down() { "$T_TOP/scripts/down.sh" 2>&1; }
cleanup down

is "$(up yes)" "up.sh: ACCEL=yes: must be 0 or 1" "a bad value is refused"
try "a plain mount" up 0
like "$(up 1)" "mounted without ACCEL=1: run make down first" "is not passed off as accelerated"
try "down" down

cycle() {
	local before out name
	before=$(cat $URING_PARAM 2>/dev/null)
	out=$(up 1)
	is "$? $(grep -cE '^fast path: +[a-z]+: (on|unavailable, .)' <<<"$out")" "0 3" \
		"each fast path is on, or has a reason" || diag "$out"
	[ ! -w $URING_PARAM ] || like "$out" "uring: on" "io_uring is on"
	for name in claudefs_fuse claudefs_gate; do
		[ -d /sys/module/$name ] || like "$out" "$name is not loaded: ." "$name has a reason"
	done
	try "the mount stores a file" dd if="$T_BIN/claudefs" of="$MNT/file" bs=1M conv=fsync
	try "and returns it" cmp "$T_BIN/claudefs" "$MNT/file"
	like "$(up 1)" "^already up: .*fast path:" "a second up reports again"
	try "down" down
	is "$(cat $URING_PARAM 2>/dev/null)" "$before" "fuse.enable_uring is ${before:-absent} as before"
	is "$(down)" "was not up" "a second down has nothing to restore"
}
if [ -w $URING_PARAM ]; then
	uring_with N cycle
	uring_with Y cycle
else
	cycle
fi
done_testing
