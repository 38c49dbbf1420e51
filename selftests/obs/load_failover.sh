#!/bin/bash
# top --cluster keeps working, and counting, after a client's takeover and a leader's death.
# lane: long
# parallel: yes
# timeout: 600
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/cluster.sh"
. "$T_TOP/selftests/lib/servers.sh"
. "$T_TOP/selftests/persist/lib.sh"

top() { "$T_BIN/claudefs" top --cluster --once --interval 0.1 "$@"; }
reaches() { # COUNTER NUMBER OPTION...
	[ "$(top --json "${@:3}" | jq "[.users[] | select(.uid == $UID).$1] | add >= $2")" = true ]
}
creates_show() { mktemp -p a && reaches creates 1 "$@"; }

kernel_need fuse-resend
SERVER_SIZE=512M
servers_begin
servers_three
cluster_mount a persist
wait_for 20 daemon_answers a
try "a mount names its cluster" top "$T_DIR/a"
exec {log}>a/log
try "the client is replaced" "$T_BIN/claudefs" upgrade "$T_DIR/a"
head -c 4M /dev/zero >&"$log"
exec {log}>&-
cluster_sync a
try "writes to a file that stayed open count" wait_for 20 reaches written_bytes $((4 << 20)) "$CLUSTER_ADDR"

leader=$(servers_leader)
kill -KILL "$(cluster_pid "server$leader")"
cluster_reap "server$leader" 137
try "top works on the dead leader's machine" wait_for 30 creates_show --config "$leader.conf"
cluster_umount a
done_testing
