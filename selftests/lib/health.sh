# shellcheck shell=bash
# health.sh - helpers for the cases of `claudefs health`. Source it after servers.sh.

health() { "$T_BIN/claudefs" health "127.0.0.1:951$1" "${@:2}"; } # SERVER [OPTION]
health_value() { # SERVER EXPRESSION: of its report `h`
	health "$1" --json | json_print h "$2"
}
health_is() { # SERVER STATE EXIT-STATUS
	local text status=0
	text=$(health "$1") || status=$?
	[[ $status = "$3" && $text = "health    $2"* && $text != *"not finished counting"* ]]
}
health_expect() { # STATE EXIT-STATUS SERVER...
	local i
	for i in "${@:3}"; do
		if wait_for 60 health_is "$i" "$1" "$2"; then
			ok "server $i reports $1 and exits $2"
		else
			not_ok "server $i reports $1 and exits $2" "$(health "$i")"
		fi
	done
}
health_metrics() { # SERVER
	curl -qfsS --noproxy '*' "http://127.0.0.1:961$1/metrics"
}
health_cluster() { # three servers with two copies and metrics
	local i members='1@127.0.0.1:9511 2@127.0.0.1:9512 3@127.0.0.1:9513'
	servers_begin
	for i in 1 2 3; do
		server_make "$i" "members = $members"$'\ncopies = 2' \
			"metrics_port = 961$i"$'\nlease_ms = 4000'
	done
	# shellcheck disable=SC2034 # cluster.sh reads it
	CLUSTER_ADDR=127.0.0.1:9511,127.0.0.1:9512,127.0.0.1:9513
	health_expect healthy 0 1 2 3
}
health_write_files() { # COUNT: files of one object each, in the mount a
	python3 -c 'import os, sys
for i in range(int(sys.argv[1])):
    with open(f"a/file{i}", "wb") as f:
        f.write(os.urandom(300000))' "$1"
	cluster_sync a
}
health_replace_disk() { # SERVER, which is stopped
	rm -r "$T_DIR/$1.img" "$T_DIR/state$1"
	server_format "$1"
	server_start "$1"
}
