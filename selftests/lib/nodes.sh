# shellcheck shell=bash
# nodes.sh - clusters with storage nodes. Source it after servers.sh and health.sh.

NODES_ADDR=127.0.0.1:9511

node() { "$T_BIN/claudefs" node "$@" "$NODES_ADDR" 2>&1; }
target() { "$T_BIN/claudefs" target "$@" "$NODES_ADDR" 2>&1; }
node_field() { # ID KEY: nothing if the node is not listed
	node ls --json | python3 -c 'import json, sys
print(*(n.get(sys.argv[2]) for n in json.load(sys.stdin) if n["id"] == int(sys.argv[1])))' "$1" "$2"
}
node_is() { local placement; placement=$(node_field "$1" placement) && [ "$placement" = "$2" ]; } # ID PLACEMENT
objects_on() { server_status "$1" 's["targets"][0].get("objects")'; }

nodes_three() { # CLUSTER-LINES: three metadata servers
	local i
	servers_begin
	for i in 1 2 3; do
		server_make "$i" "members = 1@127.0.0.1:9511 2@127.0.0.1:9512 3@127.0.0.1:9513"$'\n'"$1"
	done
	# shellcheck disable=SC2034 # cluster.sh reads it
	CLUSTER_ADDR=127.0.0.1:9511,127.0.0.1:9512,127.0.0.1:9513
	health_expect healthy 0 1
}
nodes_add_storage() { # SERVER [SERVER-LINES]
	server_make "$1" "join = $NODES_ADDR" "role = storage"$'\n'"${2-}"
	try "storage node $1 asks to join" wait_for 30 node_is "$1" waiting
	try "storage node $1 is added" node add "127.0.0.1:951$1"
}
nodes_separate() { # CLUSTER-LINES STORAGE-NODE...: three metadata servers that hold no file data
	local i
	nodes_three "$1"
	for i in "${@:2}"; do nodes_add_storage "$i" "${SERVER_LINES-}"; done
	for i in 1 2 3; do try "target $i is drained" target drain $i; done
	try "the cluster settles" wait_for 120 nodes_settled
}
nodes_pair() { # one metadata server, and storage node 2 with all file data
	servers_begin
	server_make 1 ""
	try "the metadata server starts" wait_for 30 servers_led
	nodes_add_storage 2
	try "it holds no file data" target drain 1
	try "the cluster settles" wait_for 60 nodes_settled
}
nodes_settled() { # healthy, and nothing moves, twice in a row
	local _
	for _ in 1 2; do
		[ "$(health_value "${NODES_ADDR: -1}" 'h["state"], h["recovery"]["dirty_groups"]' 2>&1)" = "healthy 0" ] || return
		sleep 1.2 # the leader plans once a second
	done
}
nodes_sums() { (cd "$T_DIR/$1" && find . -type f -print0 | sort -z | xargs -0 sha256sum); } # MOUNT
nodes_verify() { # WHAT: a new mount reads what $T_DIR/sums lists
	cluster_mount fresh
	try "$1" sh -c "cd '$T_DIR/fresh' && sha256sum --quiet -c ../sums"
	cluster_umount fresh
}
