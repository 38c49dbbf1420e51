#!/bin/bash
# Three plaintext servers migrate to TLS, one restart at a time, under verifying writers.
# Afterwards plaintext is refused, with the reason.
# lane: long
# timeout: 400
# parallel: yes
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/cluster.sh"
. "$T_TOP/selftests/lib/servers.sh"
. "$T_TOP/selftests/lib/failures/load.sh"

roll() { # STEP SED-SCRIPT ROUND: edits each server's configuration and restarts it
	local i
	for i in 1 2 3; do
		servers_stop $i
		sed -i "$2" $i.conf
		server_start $i
		try "$1: server $i is back" wait_for 90 servers_up
		load_advances "$3" "... and the writer goes on" 0
	done
}

T_TLS=''
servers_begin
servers_three
cluster_mount plain
load_start 1 plain
cluster_tls
unset CLAUDEFS_TLS

roll accept "/^listen/a tls = $T_DIR/tls/server\ntls_migration = accept" 1
export CLAUDEFS_TLS=$T_DIR/tls/admin
roll connect 's/= accept$/= connect/' 1

cluster_mount secure "tls=$T_DIR/tls/client"
load_start 2 secure
load_advances 2 "a mount with TLS works beside one without" 0
load_stop 1 0
cluster_umount plain
roll "TLS only" '/^tls_migration/d' 2
load_stop 2 0

like "$(env -u CLAUDEFS_TLS claudefs mount "$CLUSTER_ADDR" plain 2>&1 | tr '\n' '|')" \
	'^[^|]*speaks only TLS[^|]*\|$' "a plaintext mount is refused in one line"
cluster_mount fresh "tls=$T_DIR/tls/client"
load_check_all fresh
cluster_umount fresh
cluster_umount secure
servers_stop
cluster_end
done_testing
