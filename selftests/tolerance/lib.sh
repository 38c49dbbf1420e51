# shellcheck shell=bash
# lib.sh - small clusters in racks, and their fill level. Source it after tap.sh.
. "$T_TOP/selftests/lib/cluster.sh"
. "$T_TOP/selftests/lib/servers.sh"
. "$T_TOP/selftests/lib/health.sh"
. "$T_TOP/selftests/lib/nodes.sh"

SERVER_SIZE=256M

racks_found() { # RACK RACK RACK [CLUSTER-LINES]: three metadata servers, and the mount a
	local i members='members = 1@127.0.0.1:9511 2@127.0.0.1:9512 3@127.0.0.1:9513'
	servers_begin
	for i in 1 2 3; do
		server_make "$i" "$members"$'\n'"${4-}" \
			"rack = ${!i}"$'\n'"metrics_port = 961$i"$'\n'"${SERVER_LINES-}"
	done
	CLUSTER_ADDR=127.0.0.1:9511,127.0.0.1:9512,127.0.0.1:9513
	health_expect healthy 0 1 2 3
	cluster_mount a
}
racks_offer() { # SERVER SERVER-LINE...: it waits to be added
	server_make "$1" "join = $NODES_ADDR" "$(printf '%s\n' "${@:2}")"
	try "node $1 asks to join" wait_for 30 node_is "$1" waiting
}
racks_end() {
	cluster_umount a
	servers_stop "${SERVERS[@]}"
	done_testing
}

racks_holds() { [ "$(health_value 1 "bool($1)" 2>&1)" = True ]; }
racks_expect() { # WHAT EXPRESSION: becomes true of the health report `h`
	try "$1" wait_for 40 racks_holds "$2" || {
		diag "$(health 1)"
		exit 1
	}
}

racks_df() { df -m --output="$1" a | tail -n 1; } # size|used|avail
racks_write() { # DIRECTORY MIB: as synced files of 1 MiB
	mkdir "$1" && head -c "$2M" /dev/zero | split -b 1M -a 3 - "$1/" && claudefs sync "$1"
}
racks_is_filled() { ((100 * $(racks_df used) >= ($1 - 2) * $(racks_df size))); } # PERCENT
racks_fill() { # PERCENT
	try "data is written" racks_write "a/fill$1" $(($(racks_df size) * $1 / 100 - $(racks_df used)))
	try "the cluster is $1 % full" wait_for 20 racks_is_filled "$1"
}
