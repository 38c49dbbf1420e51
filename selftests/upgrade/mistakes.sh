#!/bin/bash
# An upgrade from a release below format level 5 that goes wrong. ok-to-stop advises against it.
# Nothing is migrated while an older server runs, so that release can take over again. Afterwards
# its servers, clients and commands are refused, and health names them and what is left to do.
# lane: long
# upgrade: 0.4
# timeout: 900
# parallel: yes
# shellcheck source=selftests/lib/tap.sh
. "$T_TOP/selftests/lib/tap.sh"
# shellcheck source=selftests/lib/cluster.sh
. "$T_TOP/selftests/lib/cluster.sh"
# shellcheck source=selftests/lib/servers.sh
. "$T_TOP/selftests/lib/servers.sh"
# shellcheck source=selftests/lib/health.sh
. "$T_TOP/selftests/lib/health.sh"
# shellcheck source=selftests/lib/nodes.sh
. "$T_TOP/selftests/lib/nodes.sh"
: "${UPGRADE_FROM:=0.2}"
# shellcheck source=selftests/upgrade/lib.sh
. "$T_TOP/selftests/upgrade/lib.sh"
upgrade_begin

says() { [[ $(health 1) =~ $1 ]]; } # REGEX
lacks() { says '^health' && ! says "$1"; }
leads() { [ "$(servers_leader)" = "$1" ]; }
replace() { servers_stop "$1" && "${@:2}" server_start "$1"; } # SERVER [released]

SERVER_SIZE=256M SERVER_LINES='lease_ms = 3000'
released nodes_three 'copies = 2'
released nodes_add_storage 4
try "the release adds a shard" released cfs shard add "$NODES_ADDR"
released cluster_mount old
try "and a volume on it" wait_for 60 released cfs volume create --shard 1 old/sharded
head -c 300000 /dev/urandom >old/sharded/file
install -d -o 1001 old/home
head -c 300000 /dev/urandom >old/home/file
try "the release schedules snapshots" released cfs snapshot schedule old/home --every 1d --keep 3
nodes_sums old >sums
cluster_umount old
fails "ok-to-stop refuses a rolling upgrade" "needs format level 5" node ok-to-stop 4
fails "finalize does not advise one" "needs format level 5" cfs cluster finalize "$NODES_ADDR"

servers_stop 1 2 3
for i in 1 2 3; do server_start $i; done
try "an older storage node holds up the migration" \
	wait_for 60 says "not migrated while server .*9514 runs an older release"
try "the leader logs its name" wait_for 30 grep -q "not migrated while node 4" claudefsd{1,2,3}.log
replace 3 released
try "an older voter gets the leadership" wait_for 60 leads 3
for i in 1 2; do replace $i released; done
released nodes_verify "the release serves everything again"

servers_stop
server_start 1
server_start 2
try "two servers migrate without the others" wait_for 60 level_is 1 5
released server_start 4
try "an older storage node is refused" wait_for 60 says '9514 is refused: .*upgrade it'
kill "$(cluster_pid server4)" 2>/dev/null
wait "$(cluster_pid server4)"
for i in 3 4; do server_start $i; done
try "the other servers follow" wait_for 60 level_is 3 5
nodes_verify "everything is there"

fails "an older client is refused" "another protocol version" \
	released cfs mount -o "cachedir=$T_DIR/refused" "$NODES_ADDR" old
fails "so is an older command" "[Pp]rotocol" released cfs node ls "$NODES_ADDR"
refusal="client of release $UPGRADE_FROM on 127.0.0.1"
is "$(grep -c "$refusal is refused" claudefsd1.log)" 1 "the server logs that once"
try "health names the client" wait_for 30 says "refused a $refusal"

try "health asks to repeat the NFS exports" wait_for 30 says "repeat 'claudefs nfs export'"
cluster_mount new
if ((release_level < 3)); then
	try "and to set the schedule again" wait_for 30 says "migrated schedule of /home .* set it again"
	try "which works" cfs snapshot schedule new/home --every 1d --keep 3
fi
try "no schedule is left to set" wait_for 30 lacks "migrated schedule"
try "the cluster is finalized" wait_for 60 cfs cluster finalize "$NODES_ADDR"
try "which ends the reminder" wait_for 30 lacks "nfs export"
cluster_umount new
servers_stop
cluster_end
done_testing
