#!/bin/bash
# One `cert revoke` reaches every node, also one that is down or joins later, survives restarts and
# ends the client's session. Nodes refuse a list of another CA, and one that loses a revocation.
# lane: long
# parallel: yes
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/cluster.sh"
. "$T_TOP/selftests/lib/servers.sh"

[ "$T_ISOLATED" ] || skip_all "no mount namespace"
T_TLS='' SERVER_SIZE=256M
servers_begin
export CLAUDEFS_TLS=$T_DIR/admin
first=127.0.0.1:9511
refuses() { [[ $(claudefs status --tls "$2" "127.0.0.1:951$1" 2>&1) = *"our certificate: it is revoked"* ]]; }
states() { awk '$2 ~ /^127/ { print $1 ":" $3 }' <<<"$out" | xargs; }
clients() { claudefs client ls --json $first | python3 -c 'import json, sys; print(*sorted(c["certificate"] for c in json.load(sys.stdin)))'; }
sessions_are() { [ "$(claudefs client ls $first | tail -n +2 | wc -l)" = "$1" ]; }
node() { server_make "$1" "$2" "tls = $T_DIR/tls$1"$'\n'"${3-}"; }

claudefs cert init ca
for i in 1 2 3 4 5; do claudefs cert issue ca server "server$i" "tls$i"; done
for name in admin spare; do claudefs cert issue ca admin $name $name; done
for name in red blue green; do claudefs cert issue ca client $name $name; done
cp -a ca backup
mount -o bind,ro tls4 tls4
for i in 1 2 3; do node $i "members = 1@$first 2@127.0.0.1:9512 3@127.0.0.1:9513"; done
node 4 "join = $first" "role = storage"
try "a storage node with read-only credentials joins" wait_for 60 claudefs node add 127.0.0.1:9514 $first || exit
for name in red blue; do
	mkdir "mnt-$name"
	try "$name mounts" claudefs mount -o "tls=$T_DIR/$name,cachedir=$T_DIR/cache-$name,softerr" \
		$first,127.0.0.1:9512 "mnt-$name" || exit
done
try "red writes" dd if=/dev/urandom of=mnt-red/file bs=1M count=1 conv=fsync
is "$(clients)" "blue red" "client ls has the certificate names as JSON"
like "$(claudefs client ls $first)" " certificate .* red " "and as text"

servers_stop 3
out=$(claudefs cert revoke ca red $first)
is "$? $(states)" "0 1:stored 2:stored 3:pending 4:stored" "revoke says which nodes have the list"
for i in 1 2 4; do try "node $i refuses red" refuses $i red; done
try "its session ends" wait_for 60 sessions_are 1
try "by eviction" grep -q "mnt-red.*was evicted" claudefsd{1,2}.log
is "$(clients)" blue "the other client keeps its own"
try "and goes on" cp mnt-blue/file mnt-blue/copy
claudefs umount -f mnt-red
try "blue unmounts" claudefs umount mnt-blue
server_start 3
try "the server that was down catches up" wait_for 30 refuses 3 red
node 5 "join = $first" "role = storage"
try "so does a new node with an older ca.crl" wait_for 30 refuses 5 red

servers_stop
cp backup/ca.crl tls1/
for i in 1 3 4 5; do
	server_start $i
	wait_for 30 claudefs status 127.0.0.1:951$i >/dev/null
	try "node $i still refuses red after a restart, alone" refuses $i red
	servers_stop $i
done
for i in 1 2 3 4 5; do server_start $i; done
try "the cluster is healthy again" wait_for 60 claudefs health $first

claudefs cert revoke backup green 2>/dev/null
like "$(claudefs cert publish backup/ca.crl $first 2>&1; echo "exit $?")" \
	"refused +the list lacks a revocation.*4 of 4 nodes refused.*exit 1" "an old backup's list is refused"
try "and changes nothing" claudefs status --tls green $first
claudefs cert issue ca client late late
try "a certificate that the backup lacks is revoked" claudefs cert revoke ca late $first
like "$(claudefs cert revoke backup green $first 2>&1; echo "exit $?")" \
	"lacked 2 of the cluster's revocations.*exit 0" "the restored CA catches up, and revokes"
for name in red late green; do try "$name is refused" refuses 2 $name; done
like "$(claudefs cert ls backup)" "revoked +red" "it knows the later revocations"
like "$(claudefs cert publish ca $first 2>&1)" "lacked 1 of" "publishing alone catches up too"
claudefs cert init other
like "$(claudefs cert publish other $first 2>&1)" "refused +the list is not signed" "so is another CA's list"
sed '3s/./!/' ca/ca.crl >broken.crl
like "$(claudefs cert publish broken.crl $first 2>&1)" "refused +not 1 to 64" "and a damaged one"
like "$(claudefs cert publish ca/ca.key $first 2>&1)" "not a file of revocation lists" "a key is never sent"
like "$(claudefs cert publish --tls blue ca $first 2>&1)" "refused +that takes the cert" "a client may not publish"
try "an older list does no harm" claudefs cert publish blue/ca.crl $first
try "red stays revoked" refuses 2 red

like "$(claudefs cert revoke ca blue 2>&1)" "no server knows of this yet" "without a cluster, revoke says what to do"
cp ca/ca.crl tls5/
kill -HUP "$(cluster_pid server5)"
for i in 1 2 3 4; do try "a list installed on one node reaches node $i" wait_for 30 refuses $i blue; done
try "an admin can revoke the credentials in use" claudefs cert revoke --tls spare ca spare $first
out=$(claudefs cert revoke ca server4 $first)
is "$? $(states)" "0 1:stored 2:stored 3:stored 4:revoked" "a node can be revoked"

servers_stop 5 # first, since it may still be storing the last list
mount -o bind,ro tls5 tls5
rm -rf state5 && touch state5
server_start 5
try "a node that can store no list joins" wait_for 60 claudefs node add 127.0.0.1:9515 $first
claudefs cert issue ca client gold gold
like "$(claudefs cert revoke ca gold $first 2>&1)" "9515 +refused +in force until a restart only" "revoke reports that"
try "the node enforces the list all the same" refuses 5 gold
degraded() { [[ $(claudefs health $first) = *"cannot store the cluster's revocation list"* ]]; }
try "and health reports it" wait_for 30 degraded
servers_stop
cluster_end
done_testing
