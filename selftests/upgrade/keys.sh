#!/bin/bash
# Every JSON key and metric of the previous release still exists, on a server and on a mount.
# lane: long
# timeout: 1800
# parallel: yes
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/cluster.sh"
. "$T_TOP/selftests/lib/servers.sh"
. "$T_TOP/selftests/lib/health.sh"
UPGRADE_FROM=previous
. "$T_TOP/selftests/upgrade/lib.sh"
upgrade_begin
servers_begin
CLUSTER_ADDR=127.0.0.1:9511,127.0.0.1:9512,127.0.0.1:9513

# Tables by operation list only the operations that were used. The peers depend on the leader.
json_keys() { # LABEL ARGUMENT...: of claudefs
	"$T_BIN/claudefs" "${@:2}" --json | python3 -c 'import json, sys
def walk(path, value):
    print(path)
    if isinstance(value, dict):
        for key, item in value.items():
            is_table = path.endswith(("ops", "mount.fuse", "mount.requests", "server.peers"))
            walk(path + "." + ("*" if is_table else key), item)
    elif isinstance(value, list):
        for item in value:
            walk(path + "[]", item)
walk(sys.argv[1], json.load(sys.stdin))' "$1"
}

# A drive or a link is listed once its latency has been measured.
lists_latencies() { # SERVER
	[ "$(server_status "$1" 'all(s.get("health", {}).get("latency", {}).get(k) != [] for k in ("drives", "links"))')" = True ]
}

survey() { # FILE
	local i leader
	SERVERS=()
	for i in 1 2 3; do
		server_make $i 'members = 1@127.0.0.1:9511 2@127.0.0.1:9512 3@127.0.0.1:9513' "metrics_port = 961$i"
	done
	wait_for 60 servers_led && wait_for 30 servers_up || return
	leader=$(servers_leader)
	cluster_mount a
	health_write_files 2
	wait_for 60 lists_latencies "$leader" || not_ok "the $1 build lists its drives and links"
	{
		json_keys server status "127.0.0.1:951$leader"
		json_keys mount status "$T_DIR/a"
		json_keys fastpath fastpath "$T_DIR/a"
		health_metrics "$leader" | grep '^# TYPE'
	} | sort -u >"$1"
	cluster_umount a
	servers_stop
	rm -r state[123] [123].img
}

released survey old
survey new
for key in '^server.shard.inodes$' '^mount\.' '^fastpath' '^# TYPE claudefs_server_serving'; do
	try "the release has $key" grep -q "$key" old
done
is "$(comm -23 old new)" mount.remount_needed "only the key that the changelog names is missing in this build"
cluster_end
done_testing
