# shellcheck shell=bash
# The layout search: the same seeds run on plain directories, on volumes of one shard and on a tree
# that is spread over four shards. Source it after tap.sh.
. "$T_TOP/selftests/lib/cluster.sh"
. "$T_TOP/selftests/lib/servers.sh"
. "$T_TOP/selftests/lib/health.sh"
. "$T_TOP/selftests/lib/nodes.sh"
. "$T_TOP/selftests/lib/shards.sh"
. "$T_TOP/selftests/lib/spread.sh"
. "$T_TOP/selftests/lib/wall_clock.sh"
. "$T_TOP/selftests/layouts/transcripts.sh"

layouts_begin() {
	[ "$(id -u)" = 0 ] || skip_all "needs root"
	wall_begin
	wall_step servers 0
	wall_with servers nodes_three ""
	cluster_mount a
	cd "$T_DIR" || exit
	layouts_admit_users
}

layouts_run() { # LAYOUT STEPS SEED...: writes the transcripts LAYOUT.SEED
	local seed
	for seed in "${@:3}"; do
		layouts_create "$1" "$seed"
		layouts_record "$1" "$seed" "$2"
	done
}

layouts_add_shards() {
	local id
	for id in 1 2 3; do try "shard $id is added" shards_add || exit; done
	spread_await_shards a 4
}

layouts_restart_a_server() {
	local server=$((RANDOM % 3 + 1))
	shards_kill $server
	sleep $((RANDOM % 4))
	wall_with servers server_start $server
	wait_for 60 servers_up
}

layouts_purge() { # SEED...: after 40 days without an access, no regular file is left
	local seed layout
	for seed; do
		for layout in plain volumes spread; do claudefs trash on "a/$layout.$seed" >/dev/null; done
	done
	wall_step servers 40
	for seed; do
		for layout in plain volumes spread; do
			TMPDIR=$T_DIR wall_with servers "$T_TOP/docs/examples/purge-scratch" \
				"$CLUSTER_ADDR" "/$layout.$seed" 30 2>&1 | sed 's/^/# /'
			echo "the purge ends with ${PIPESTATUS[0]}, and leaves: $(find "a/$layout.$seed" -type f)"
		done >>"purge.$seed"
		is "$(grep -v '^#' "purge.$seed" | uniq)" "the purge ends with 0, and leaves: " \
			"seed $seed: the purge takes every file"
	done
}

layouts_compare() { # SEED...
	local seed layout
	for seed; do
		for layout in volumes spread; do layouts_expect_plain "$layout" "$seed"; done
	done
}

layouts_end() {
	local server
	cluster_umount a
	servers_stop
	for server in 1 2 3; do try "fsck passes on server $server" server_fsck $server; done
	done_testing
}
