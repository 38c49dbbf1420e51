#!/bin/bash
# A rolling upgrade from the previous release, back, and forward again, with TLS, erasure coding and
# S3, under verifying writers of both builds. At each mix, the builds have applied one log to equal
# states. The longest stall of each writer is printed.
# lane: long
# timeout: 1500
# parallel: yes
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/cluster.sh"
. "$T_TOP/selftests/lib/servers.sh"
. "$T_TOP/selftests/lib/health.sh"
. "$T_TOP/selftests/lib/nodes.sh"
. "$T_TOP/selftests/lib/s3.sh"
. "$T_TOP/selftests/lib/tier.sh"
UPGRADE_FROM=previous
. "$T_TOP/selftests/upgrade/lib.sh"
upgrade_begin
export T_TLS=1
released servers_begin
s3_start fake
CLUSTER_ADDR=127.0.0.1:9511,127.0.0.1:9512,127.0.0.1:9513

as() { if [ "$1" = old ]; then released "${@:2}"; else "${@:2}"; fi; } # old|new COMMAND...
column() { python3 -c 'import json, sys; print(*sorted(r[sys.argv[1]] for r in json.load(sys.stdin)))' "$1"; }
versions_are() { [ "$("$1" ls --json | column version)" = "$2" ]; } # node|client VERSIONS
client() { claudefs client "$@" "$NODES_ADDR"; }

# The copies are comparable once all servers are at one index.
digests_at_one_index() {
	local i
	for i in 1 2 3; do
		rm -rf copy && mkdir copy && cp --sparse=always "state$i/shard0/data.mdb" copy &&
			"$T_PROGS/state_digest" copy "$SERVERS_UUID"
	done >digests
	[ "$(cut -d' ' -f1 digests | uniq -c | awk '{print $1}')" = 3 ]
}
compare_states() { # WHAT
	local pids
	read -ra pids <<<"${load_pids[$round]}"
	suspend_pid "${pids[@]}"
	try "$1: the servers reach one index" wait_for 120 digests_at_one_index
	is "$(sort -u digests | wc -l)" 1 "$1: their states are equal" || diag "$(cat digests)"
	kill -CONT "${pids[@]}"
}

roll() { # old|new ROUND
	local leader i order=(4)
	round=$2
	leader=$(servers_leader)
	for i in 1 2 3; do [ "$i" = "$leader" ] || order+=("$i"); done
	load_start "$round" old new
	for i in "${order[@]}" "$leader"; do
		try "$round: node $i may stop" wait_for 120 node ok-to-stop "$i"
		servers_stop "$i"
		as "$1" server_start "$i"
		LOAD_OPS=40 load_advances "$round" "the writers go on after node $i" 0 1
		tier_write "new/$round.large$i" 3
		try "$round: a file is evicted" wait_for 60 tier evict "new/$round.large$i"
		rm -f "old/$round.large${order[0]}"
	done
	load_stop "$round" 0 0
}

for i in 1 2 3; do
	SERVER_SIZE=1G released server_make $i "members = 1@127.0.0.1:9511 2@127.0.0.1:9512 3@127.0.0.1:9513
$(tier_section)"
done
SERVER_SIZE=1G released nodes_add_storage 4
try "erasure coding is enabled" wait_for 60 released claudefs cluster enable erasure "$NODES_ADDR"
released cluster_mount old
cluster_mount new
try "new files are coded" wait_for 60 claudefs layout set new 2+1
try "the release stores every kind of file" populate old/data
cluster_sync old

try "ok-to-stop accepts these clients" wait_for 120 node ok-to-stop 4
fails "finalize names an older voter" "node .* runs an older release" claudefs cluster finalize "$NODES_ADDR"
roll new forward
version=$(claudefs --version | cut -d' ' -f2)
try "node ls shows the versions" wait_for 30 versions_are node "$version $version $version $version"
try "so does client ls" wait_for 30 versions_are client "$release_name $version"
health_expect healthy 0 1 # it may have been the last to restart
like "$(health 1)" "run 'claudefs cluster finalize'" "health mentions the pending finalize"
roll old back

# One server replays the whole log with the current build; the others have applied it with the release.
round=replay
load_start replay old new
servers_stop 1
rm -r state1/shard0
server_start 1
LOAD_OPS=40 load_advances replay "the writers go on" 0 1
compare_states "one current server"
load_stop replay 0 0

roll new again
round=reverse
load_start reverse old new
servers_stop 2
rm -r state2/shard0
released server_start 2
LOAD_OPS=40 load_advances reverse "the writers go on" 0 1
compare_states "one released server"
try "node ls shows the mix" wait_for 30 versions_are node "$release_name $version $version $version"
servers_stop 2
server_start 2
try "the cluster is finalized" wait_for 120 claudefs cluster finalize "$NODES_ADDR"
LOAD_OPS=40 load_advances reverse "the writers go on after that" 0 1
load_stop reverse 0 0

cluster_mount fresh
load_check_all fresh
for file in fresh/*.large*; do try "$file is intact" tier_verify "$file" 3; done
try "the cluster is healthy" wait_for 120 nodes_settled
for mount in old new fresh; do cluster_umount $mount; done
servers_stop
cluster_end
done_testing
