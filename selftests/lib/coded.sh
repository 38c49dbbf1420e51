# coded.sh: a cluster of one metadata server (node 1) and storage nodes, for the cases about layouts.
# Source it after cluster.sh and servers.sh. Node N has target N and listens on port 9510 + N.
# shellcheck shell=bash

CLUSTER_ADDR=127.0.0.1:9511

coded_begin() { # CLUSTER-LINES [SERVER-LINES]: node 1
	servers_begin
	SERVER_SIZE=${SERVER_SIZE:-1G} server_make 1 "$1" $'lease_ms = 2000\n'"${2-}"
	wait_for 30 servers_led || cluster_problem "node 1 does not lead"
}

coded_grow() { # COUNT: storage nodes, until the cluster has so many
	local i first=$((${#SERVERS[@]} + 1))
	for ((i = first; i <= $1; i++)); do
		SERVERS+=("$i")
		SERVER_SIZE=${SERVER_SIZE:-1G} server_format "$i"
		cat >"$T_DIR/$i.conf" <<-END
			[server]
			listen = 127.0.0.1:$((9510 + i))
			state_dir = $T_DIR/state$i
			role = storage
			[cluster]
			join = $CLUSTER_ADDR
			[target.0]
			path = $T_DIR/$i.img
		END
		server_start "$i"
	done
	for ((i = first; i <= $1; i++)); do
		wait_for 30 claudefs node add "127.0.0.1:$((9510 + i))" "$CLUSTER_ADDR" ||
			cluster_problem "node $i was not added"
	done
	try "the cluster has $1 nodes" wait_for 90 coded_settled "$1"
}

coded_nodes() { # EXPRESSION: of the list of nodes `n`
	claudefs node ls --json "$CLUSTER_ADDR" |
		json_print n "$1"
}

coded_up() { # COUNT: so many targets are up in the map
	[ "$(cluster_status 's["map"]["targets"] - sum(t["state"] != "up" for t in s["targets"])')" = "$1" ]
}

coded_settled() { # COUNT: and no data is to be moved
	coded_up "$1" && [ "$(cluster_status 's["map"]["moves"]')" = 0 ]
}

coded_each() { # EXPRESSION: of the status `s` of each running node, a line for each
	local i
	for i in "${SERVERS[@]}"; do
		! cluster_alive "server$i" || claudefs status --json "127.0.0.1:$((9510 + i))"
	done | python3 -c "import json, sys
text = sys.stdin.read().strip()
while text:
    s, end = json.JSONDecoder().raw_decode(text)
    text = text[end:].strip()
    print($1)"
}

coded_sum() { # EXPRESSION: its sum over the running nodes
	coded_each "$1" | awk '{sum += $1} END {print sum}'
}
