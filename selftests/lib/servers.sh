# shellcheck shell=bash
# servers.sh - several real servers on this machine as one cluster, for cases that source cluster.sh before. Server N listens on port 951N, has
# one target (N.img, of SERVER_SIZE) and its configuration in N.conf, with SERVER_LINES in [server]; all end with the case.
SERVERS_UUID=$(cat /proc/sys/kernel/random/uuid)
newest_level() { grep -oP 'CFS_LEVEL_MAX = CFS_LEVEL_\K\d+' "$T_TOP/server/meta/level.h"; }
SERVERS=()

servers_begin() { # skips the case where there can be none
	cluster_real || skip_all "this needs real servers"
	cluster_need
	cleanup cluster_cleanup
	cleanup servers_kill
	[ "$T_ISOLATED" != net ] || ip link set lo up
}
servers_kill() {
	local i pid
	for i in "${SERVERS[@]}"; do ! pid=$(cluster_pid "server$i") || stop_pid "$pid"; done
}
server_format() { # SERVER
	"$T_BIN/claudefs" format --size "${SERVER_SIZE:-2G}" --cluster "$SERVERS_UUID" --target-id "$1" "$T_DIR/$1.img" >"$T_DIR/format.log" 2>&1 ||
		{ not_ok "format" "$(cat "$T_DIR/format.log")"; exit 1; }
}
server_start() { # SERVER [CONFIGURATION, without .conf]
	"$T_BIN/claudefsd" --config "$T_DIR/${2:-$1}.conf" ${T_TLS:+--tls "$T_DIR/tls/server"} >>"$T_DIR/claudefsd$1.log" 2>&1 </dev/null &
	echo $! >"$T_DIR/server$1.pid"
}
server_make() { # SERVER CLUSTER-LINES [SERVER-LINES]: format, configure, start
	SERVERS+=("$1")
	server_format "$1"
	printf '[server]\nlisten = 127.0.0.1:951%s\nstate_dir = %s\n%s\n[cluster]\n%s\n[target.0]\npath = %s\n' "$1" "$T_DIR/state$1" "${3-${SERVER_LINES-}}" "$2" \
		"$T_DIR/$1.img" >"$T_DIR/$1.conf"
	server_start "$1"
}
server_status() { # SERVER EXPRESSION: of its status document `s`
	CLUSTER_ADDR=127.0.0.1:951$1 cluster_status "$2" 2>/dev/null
}
servers_leader() {
	local i
	for i in "${SERVERS[@]}"; do [ "$(server_status "$i" 's["shard"]["leader"]')" != True ] || echo "$i"; done
}
servers_led() { [ "$(servers_leader)" ]; }
servers_up() { # by the map of who leads, which may not have noticed a restart yet
	local i
	[ "$(server_status "$(servers_leader)" 'len([m for m in s["members"] if m["here"]]), len([t for t in s["targets"] if t["state"] != "up"])')" = "${#SERVERS[@]} 0" ] || return
	for i in "${SERVERS[@]}"; do [ "$(server_status "$i" 1)" ] || return; done
}
servers_three() { # three that begin together, with two copies of each object
	local i
	for i in 1 2 3; do server_make $i "members = 1@127.0.0.1:9511 2@127.0.0.1:9512 3@127.0.0.1:9513
copies = 2"; done
	# shellcheck disable=SC2034 # cluster.sh's
	CLUSTER_ADDR=127.0.0.1:9511,127.0.0.1:9512,127.0.0.1:9513
	try "three servers find each other" wait_for 60 servers_led
	try "... and know each other's targets" wait_for 30 servers_up
}
servers_stop() { # [SERVER...], all: they end well
	local i
	[ $# != 0 ] || set -- "${SERVERS[@]}"
	for i; do
		kill -TERM "$(cluster_pid "server$i")"
		cluster_reap "server$i" 0
	done
}
server_fsck() { "$T_BIN/claudefs" fsck --config "$T_DIR/$1.conf"; }	# SERVER
