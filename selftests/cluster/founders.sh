#!/bin/bash
# Further founders take the members and the replica count from the first, and refuse conflicts. A
# corrected command is not ignored. --journal keeps data off its disk. One token enrols two clients.
# lane: ci
# parallel: yes
# timeout: 180
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/cluster.sh"
. "$T_TOP/selftests/lib/servers.sh"
. "$T_TOP/selftests/lib/page.sh"

T_TLS=''
unset CLAUDEFS_TLS
servers_begin
one=127.0.0.1:9511 two=127.0.0.1:9512 three=127.0.0.1:9513
setup() { # SERVER VERB ARG...
	claudefs cluster "$2" --config "m$1/conf" --state-dir "m$1/state" --size 256M "${@:3}" "m$1/data" 2>&1
}
second() { setup 2 init --token "${tokens[0]}" --listen $two "$@"; }
third() { setup 3 join --token "${tokens[1]}" "$@" $one; }
start() { cp "m$1/conf" "$1.conf" && SERVERS+=("$1") && server_start "$1"; }
admin() { claudefs "$@" --config m1/conf 2>&1; }
founding() { grep -E '^(members|copies)' "m$1/conf"; }
placements() { admin target ls | awk 'NR > 1 { print $1, $4 }' | sort -n | xargs; }

mkdir m1 m2 m3 m4
fails "a journal needs a data disk beside it" "needs a TARGET" \
	claudefs cluster init --config m1/conf --listen $one --journal m1/journal
setup 1 init --listen $one --members $one,$two,$three --copies 3 --journal m1/journal >printed
like "$(<printed)" "join --token [^ ]+ --listen $two .*--journal m1/journal $one m1/data" "init prints join commands"
mapfile -t tokens < <(grep -oP -e '--token \K\S+' printed)
sed -i '/^.server/a metrics_port = 9521' m1/conf
start 1
try "the first server waits for the others" wait_for 30 admin status || exit

like "$(setup 4 init --listen $two --members $one,$two,$three)" "warning: $one already runs a server" \
	"a founder that forgets its token is warned"
fails "another replica count is refused" "copies 2 conflicts with the 3" second --members $one,$two,$three --copies 2
fails "so are other members" "members conflicts .*$three" second --members $one,$two,127.0.0.1:9514
fails "join does not guess between two local members" "choose one with --listen" third
try "members in another order are accepted" second --members $two,$three,$one
is "$(founding 2)" "$(founding 1)" "and get the first server's order and replica count"
start 2
wait_for 30 claudefs status --config m2/conf >/dev/null

fails "another machine's address is refused" "not an address of this machine" \
	third --start --listen 192.0.2.1 --advertise $three
try "before anything is written" is_absent m3/conf
fails "a start fails" "did not start" third --start --state-dir m3/absent/state
fails "the corrected command names the difference" "differs in --state-dir: --force" third --start
try "a founder needs only the address, a token and its disk" third --force
is "$(founding 3)" "$(founding 1)" "and learns the rest"
fails "a repeated join says what --force would destroy" "m3/conf exists.*erases all data" third
start 3
try "the cluster forms" wait_for 60 admin health || exit
is "$(placements)" "0 journal 1 in 16 in 32 in" "the journal's disk takes no data"
fails "target add does not undo that" "holds only the journal" admin target add 0
try "node add succeeds" admin node add 0
is "$(placements)" "0 journal 1 in 16 in 32 in" "and leaves it alone too"

enrol() { claudefs cluster join --token "$token" --tls "$1" $one "${@:2}" 2>&1; }
fails "servers cannot share a token" "only clients" admin cert token --uses 2 server s
token=$(admin cert token --uses 2 client gpu)
fails "a client fails after it has enrolled" "absent/mnt" enrol c1 absent/mnt
like "$(enrol c1)" "client gpu-1 " "it keeps its name when it repeats that"
like "$(enrol c2)" "client gpu-2 " "the next client has a name of its own"
fails "a third is refused" "as many machines as it allows" enrol c3
try "one client is revoked" admin cert revoke gpu-1
fails "and is refused" "revoked" claudefs status --tls c1 $one
token=$(admin cert token --uses 5 client gpu)
like "$(enrol c3)" "client gpu-3 " "a later token reuses no name"
try "that token is cancelled" admin cert revoke gpu
fails "and enrols nobody else" "was revoked" enrol c4
try "the other clients stay" claudefs status --tls c2 $one

mkdir mnt
claudefs mount -o "tls=$T_DIR/c2,cachedir=$T_DIR/cache" $one mnt
claudefs volume create mnt/private-name
claudefs umount mnt
recorded() { admin events | grep private-name; }
try "the history names a user's directory" wait_for 30 recorded
lacks "the status page does not" private-name curl -sf http://127.0.0.1:9521/status.json

draws() { page 9521 >drawn && grep -q bytes_per_second status.json; }
if command -v node >/dev/null; then
	try "the status page has each node's throughput" wait_for 30 draws
	like "$(grep ^replicas drawn)" "file data: 3" "the replica count"
	like "$(grep ^events drawn)" "gpu-3.*gpu-2" "and the events, the newest first"
else
	skip "no node" "the status page"
fi
servers_stop 1
names_journal() { [[ $(claudefs health --config m2/conf) =~ target\ 0\ of\ [^\ ]+\ is\ down$'\n' ]]; }
try "a journal's disk that is down is not called drained" wait_for 60 names_journal
servers_stop 2 3
done_testing
