# pair.sh - one pair of pairs.sh, which runs it as `bash pair.sh MODE CONDITION`.
# The client has a synced file and an open, dirty one when the condition strikes. Afterwards it
# finishes the second and writes a third, and it and a new mount must read all three.
# shellcheck shell=bash
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/cluster.sh"
. "$T_TOP/selftests/lib/servers.sh"
. "$T_TOP/selftests/lib/s3.sh"
. "$T_TOP/selftests/lib/tier.sh"
. "$T_TOP/selftests/lib/ganesha.sh"

mode=$1 condition=$2 pair="$1, $2"
agent=(python3 -B "$T_TOP/selftests/system/agent.py")
export PYTHONPATH=$T_TOP/selftests/lib
cd "$T_DIR" || exit 1

# ---- modes
start_client() {
	local target=(mount a)
	case $mode in
	strict) cluster_mount a ;;
	cto) cluster_mount a cache=cto ;;
	nowsync | persist) cluster_mount a "$mode" ;;
	library) target=(library "${T_BIN%/bin}/lib/libclaudefs.so.1" "$CLUSTER_ADDR" cache-library) ;;
	nfs)
		NFS_SQUASH=none ganesha_start gateway 20490
		target=(nfs 20490)
		;;
	esac
	mkfifo commands answers
	"${agent[@]}" "${target[@]}" <commands >answers &
	agent_pid=$!
	cleanup stop_pid "$agent_pid"
	exec {commands}>commands {answers}<answers
}
stop_client() {
	exec {commands}>&-
	wait "$agent_pid"
	is $? 0 "$pair: the client ends"
	[ "$mode" != nfs ] || "$GANESHA" stop "$T_DIR/gateway"
}
ask() { # COMMAND...: prints the answer to the first that fails, or "ok"
	local command answer
	for command; do
		echo "$command" >&"$commands"
		read -r -t "$(slow 180)" -u "$answers" answer || answer="no answer to $command"
		[ "$answer" = ok ] || break
	done
	echo "$answer"
}
ask_mount() { # MOUNT COMMAND...: the same through another mount
	printf '%s\n' "${@:2}" | "${agent[@]}" mount "$1" | sort -u
}

# ---- conditions: prepare_* runs before the client starts, strike_* while it has dirty data
kill_leader() {
	wait_for 60 servers_led
	killed=$(servers_leader)
	cluster_kill9 "server$killed"
}
strike_failover() { kill_leader; }

strike_tls() {
	like "$(env -u CLAUDEFS_TLS claudefs status 127.0.0.1:9511 2>&1)" "speaks only TLS" "$pair: plaintext is refused"
}

prepare_erasure() {
	try "$pair: erasure coding is enabled" claudefs cluster enable erasure 127.0.0.1:9511
	try "$pair: the root is coded" wait_for 60 claudefs layout set other 2+1
}
strike_erasure() { is "$(claudefs layout get other/before)" 2+1 "$pair: the file is coded"; }
finish_erasure() { kill_leader; }

strike_s3() {
	try "$pair: the synced file is evicted to S3" tier evict other/before
	is "$(tier_where 's["evicted_bytes"] // M' other/before)" 6 "$pair: all of it"
}
finish_s3() { try "$pair: so are the others" tier evict other; }

strike_full() {
	local answer finished step
	touch other/filler
	for step in 64M 4M 256K; do
		while fallocate -o "$(stat -c %s other/filler)" -l $step other/filler 2>/dev/null; do :; done
	done
	answer=$(ask "create excess" "write excess 300") finished=$(ask "finish excess")
	like "$answer $finished" '^(ENOSPC (ok|ENOSPC)|ok ENOSPC)$' "$pair: a write or its fsync reports ENOSPC"
	rm other/filler other/excess
	try "$pair: space returns" wait_for 120 fallocate -l 64M other/filler
	rm other/filler
}

strike_eviction() {
	local pid session
	pid=$(cluster_pid a)
	is "$(ask "create shared" "finish shared")" ok "$pair: the client holds a lease"
	suspend_pid "$pid"
	rm other/shared
	is "$(ask_mount other "create shared" "write shared 1" "finish shared")" ok "$pair: another mount replaces that file"
	session=$(sed -n 's/.* session \([0-9]*\) .* is silent$/\1/p' "claudefsd$(servers_leader).log")
	try "$pair: the silent client is evicted" claudefs client evict "$session" "$CLUSTER_ADDR"
	kill -CONT "$pid"
	is "$(ask "verify shared 1")" ok "$pair: it reads the new file"
}
hook() { if declare -F "$1_$condition" >/dev/null; then "$1_$condition"; fi; }

[ "$condition" != tls ] || export T_TLS=1
SERVER_SIZE=512M SERVER_LINES="lease_ms = $(slow 4000)"
servers_begin
[ "$condition" != s3 ] || s3_start fake
servers_three
if [ "$condition" = s3 ]; then
	servers_stop 1 2 3
	for i in 1 2 3; do tier_configure "$i.conf" && server_start $i; done
	wait_for 60 servers_up
fi
cluster_mount other
hook prepare
start_client

is "$(ask "create before" "write before 6" "finish before" "create during" "write during 3")" ok "$pair: it writes"
hook strike
is "$(ask "write during 3" "finish during" "create after" "write after 6" "finish after")" ok "$pair: it goes on"
hook finish
everything=("verify before 6" "verify during 6" "verify after 6")
is "$(ask "${everything[@]}")" ok "$pair: it reads everything back"
cluster_mount fresh
is "$(ask_mount fresh "${everything[@]}")" ok "$pair: so does a new mount"
if [ "$mode" = cto ] && kernel_has fuse-passthrough; then
	like "$(claudefs status "$T_DIR/a")" 'opens +[1-9][0-9]* passthrough' "$pair: files were passed through"
fi

cluster_umount fresh
stop_client
for name in "${cluster_mounts[@]}"; do cluster_umount "$name"; done
for i in 1 2 3; do [ "$i" = "${killed-}" ] || servers_stop $i; done
cluster_end
done_testing
