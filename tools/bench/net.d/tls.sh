#!/bin/bash
# tls.sh: a mount of a server with TLS takes turns with a mount of one without. Reads use a new mount.
# shellcheck source=tools/bench/cluster.d/lib.sh
. "$T_TOP/tools/bench/cluster.d/lib.sh"

mount_kind() { # plain|tls
	if [ "$1" = plain ]; then
		CLUSTER_ADDR=127.0.0.1:9511 cluster_mount plain
	else
		CLUSTER_ADDR=127.0.0.1:9512 cluster_mount tls "tls=$T_DIR/creds"
	fi
}
measure() { # KIND OPTION...: appends each phase's rate to KIND.PHASE
	"$T_BIN/mdbench" -t 1 "${@:2}" >out &&
		awk -v kind="$1" '!/^#/ { print ($1 ~ /^seq/ ? $8 : $4) >>(kind "." $1) }' out
}
compare() { # PHASE UNIT BOUND
	row "$1 with TLS: $(median "tls.$1") $2, plaintext $(median "plain.$1")" \
		"$(median "tls.$1")" "$(median "plain.$1")" '>=' "$3"
}

SERVER_SIZE=4G
servers_begin
"$T_BIN/claudefs" cert init ca && "$T_BIN/claudefs" cert issue ca server bench creds || exit 1
server_make 1 ''
server_make 2 '' "tls = $T_DIR/creds"
for i in 1 2; do wait_for 30 grep -q ' serving on ' claudefsd$i.log || exit 1; done
for round in $(seq "$ROUNDS"); do
	for kind in plain tls; do
		mount_kind $kind
		measure $kind -d "$kind/small$round" -D 0 -n 2000 -p mkdir,create,unlink &&
			measure $kind -d "$kind/large" -L "${MIB:-512}" -p seqwrite || exit 1
		cluster_umount $kind
		mount_kind $kind
		measure $kind -d "$kind/large" -L "${MIB:-512}" -p seqread && rm -r "${kind:?}/large" || exit 1
		cluster_umount $kind
	done
done
compare create /s 0.9
compare unlink /s 0.9
compare seqwrite MiB/s 0.7
compare seqread MiB/s 0.7
servers_stop
done_testing
