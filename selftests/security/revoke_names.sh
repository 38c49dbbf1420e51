#!/bin/bash
# `cert revoke` takes the names of `node ls`, and refuses a name that is one server's host name and
# another server's certificate.
# lane: ci
# parallel: yes
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/cluster.sh"
. "$T_TOP/selftests/lib/servers.sh"

[ "$T_ISOLATED" = net ] || skip_all "this needs a network namespace of its own"
unshare --uts true || skip_all "this needs UTS namespaces"
T_TLS='' SERVER_SIZE=256M
export CLAUDEFS_TLS=$T_DIR/admin
first=10.79.0.1:9510
certificates=([1]=10.79.0.1 store3 store2 10.79.0.4 store6)

make_server() { # SERVER ROLE CLUSTER-LINES
	SERVERS+=("$1")
	server_format "$1"
	claudefs cert issue ca server "${certificates[$1]}" "tls$1"
	ip address add "10.79.0.$1/32" dev lo
	printf '[server]\nlisten = %s\nstate_dir = %s\nrole = %s\ntls = %s\n[cluster]\n%s\n[target.0]\npath = %s\n' \
		"10.79.0.$1:9510" "$T_DIR/state$1" "$2" "$T_DIR/tls$1" "$3" "$T_DIR/$1.img" >"$1.conf"
	# shellcheck disable=SC2016 # the inner shell expands them
	unshare --uts sh -c 'hostname "$0" && exec "$@"' "store$1" \
		"$T_BIN/claudefsd" --config "$1.conf" >>"claudefsd$1.log" 2>&1 </dev/null &
	echo $! >"server$1.pid"
}
revoke() { claudefs cert revoke "${@:2}" ca "$1" $first 2>&1; } # NAME [OPTION]
revoked() { claudefs cert ls ca | awk '$3 == "revoked" { print $4 }' | xargs; }
nodes_are() { [ "$(claudefs node ls $first | awk 'NR > 1 { print $2 ":" $5 }' | xargs)" = "$1" ]; }

servers_begin
claudefs cert init ca
claudefs cert issue ca admin admin admin
claudefs cert issue ca server store5 unused
for i in 1 2 3; do make_server $i metadata "members = 1@$first 2@10.79.0.2:9510 3@10.79.0.3:9510"; done
for i in 4 5; do make_server $i storage "join = $first"; done
for i in 4 5; do try "node $i is added" wait_for 60 claudefs node add 10.79.0.$i $first || exit; done
try "all have their names" wait_for 60 nodes_are "store1:up store2:up store3:up store4:up store5:up"

like "$(revoke store3)" "store3 uses the certificate store2, and not store3" "crossed names are refused"
like "$(revoke store6)" "store6 is in use on store5" "so is a certificate on a host that is called like another"
like "$(revoke stranger)" "no certificate has that name" "and an unknown name"
claudefs cert token ca server store4 >/dev/null 2>&1
like "$(revoke store4)" "cancelled, but a node has that name too" "a token does not hide a node"
claudefs cert issue ca client store1 client
like "$(revoke store1)" "is a client or an admin, and a node too" "nor does a client"
is "$(revoked)" "" "nothing is revoked"

servers_stop 4 5
try "two nodes are down" wait_for 30 nodes_are "store1:up store2:up store3:up store4:down store5:down"
like "$(revoke store5)" "do not answer, and either may have" "a doubtful name is refused"
said=$(revoke store4)
like "$? $said" "^1 .*may have the newer certificate store6" "a newer certificate that it may have is reported"
like "$said" "^1 of 10.79.0.4 revoked" "a certificate that is named by address is found"
like "$(revoke store5 --force)" "^1 of store5 revoked" "--force takes the name of a certificate"
like "$(revoke 3)" "^1 of store2 revoked" "an ID means the certificate that the node uses"
try "that node is shut out" wait_for 60 nodes_are "store1:up store2:up store3:down store4:down store5:down"
done_testing
