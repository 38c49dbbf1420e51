#!/bin/bash
# Among many sessions, a mount fetches a TLS ticket from each metadata server. Its later connections
# resume, also to a new leader.
# lane: ci
# parallel: idle
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/cluster.sh"
. "$T_TOP/selftests/lib/servers.sh"
. "$T_TOP/selftests/lib/crowd.sh"

handshakes() { mount_counter a "$1_handshakes"; } # full|resumed
has_tickets() { [ "$(handshakes full)" -ge 3 ]; }
write_file() { dd if=/dev/zero of="a/$1" bs=1M count=1 conv=fsync status=none; }

cd "$T_DIR" || exit 1
T_TLS=1
servers_begin
SERVER_LINES="lease_ms = 60000" servers_three
cluster_mount maker
try "100 sessions start" crowd_start maker 100 1
cluster_umount maker
cluster_mount a
try "an idle mount contacts all three servers" wait_for 60 has_tickets
try "it writes" write_file before
full=$(handshakes full) resumed=$(handshakes resumed)

leader=$(servers_leader)
cluster_kill9 "server$leader"
try "the mount goes on after the leader's death" mkdir a/after
like "$(crowd_result)" '^[0-9]+ 0 0$' "so do the sessions"
is "$(server_status "$(servers_leader)" 's["tls"]["resumed_handshakes"] > 100')" True \
	"they have resumed at the new leader"
is "$(handshakes full)" "$full" "the mount has needed no full handshake"
try "it has resumed" test "$(handshakes resumed)" -gt "$resumed"
crowd_stop
cluster_end
done_testing
