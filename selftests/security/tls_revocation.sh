#!/bin/bash
# With a site's own CA: a revoked intermediate admits nobody, and a lapsed list stays in force.
# lane: ci
# parallel: yes
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/cluster.sh"
. "$T_TOP/selftests/lib/servers.sh"

ssl() { openssl "$@" >>openssl.log 2>&1 || { not_ok "openssl $1" "$(tail -n 3 openssl.log)"; exit 1; }; }
certify() { # NAME SUBJECT [ISSUER]: an authority, or with an OU the credentials in NAME/
	local usage=(-addext "keyUsage=keyCertSign,cRLSign")
	[[ $2 != */OU=* ]] || usage=(-addext basicConstraints=CA:false)
	ssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -keyout "$1.key" -subj "$2" \
		-days 365 "${usage[@]}" ${3:+-CA "$3.crt" -CAkey "$3.key"} -out "$1.crt"
	: >"$1.index"
	mkdir "$1"
	install -m 600 "$1.key" "$1/tls.key"
	cp "$1.crt" "$1/tls.crt"
}
authority() { # NAME OPTION...
	printf '[ca]\ndefault_ca = own\n[own]\ndatabase = %s.index\ndefault_md = sha256\n' "$1" >ca.conf
	ssl ca -config ca.conf -cert "$1.crt" -keyfile "$1.key" "${@:2}"
}
list() { # NAME FROM_DAYS TO_DAYS: prints its list
	authority "$1" -gencrl -out list.crl -crl_lastupdate "$(date -u -d "$2 days" +%Y%m%d%H%M%SZ)" \
		-crl_nextupdate "$(date -u -d "$3 days" +%Y%m%d%H%M%SZ)"
	cat list.crl
}
health() { claudefs health --tls "${1:-admin}" 127.0.0.1:9511 2>&1; }
health_says() { [[ $(health) =~ $1 ]]; }
restart() {
	servers_stop
	server_start 1
	try "the server starts" wait_for 30 health_says "health +healthy"
}

servers_begin
certify root /CN=root
certify middle /CN=middle root
certify lower /CN=lower middle
certify server /CN=server/OU=claudefs-server root
certify admin /CN=admin/OU=claudefs-admin root
certify gone /CN=gone/OU=claudefs-admin root
certify bare /CN=bare/OU=claudefs-admin middle
certify chained /CN=chained/OU=claudefs-admin middle
certify deep /CN=deep/OU=claudefs-admin lower
cat middle.crt >>chained/tls.crt
for name in server admin gone bare chained deep; do cat lower.crt middle.crt root.crt >$name/ca.crt; done

{ list root -9 -1 && list root 0 7 && list middle 0 7; } >server/ca.crl
SERVER_SIZE=256M server_make 1 "" "tls = $T_DIR/server"
try "a server starts with an old and a current list" wait_for 30 health_says "health +healthy"
lacks "and does not warn" revocation health
for name in bare chained deep; do like "$(health $name)" "health +healthy" "$name is admitted"; done

authority root -revoke middle.crt
authority root -revoke gone.crt
{ list root -6 1 && list middle 0 7; } >server/ca.crl
restart
for name in bare chained deep; do
	like "$(health $name)" "our certificate: it is revoked" "$name is refused with its intermediate"
done
try "health warns before a list lapses" wait_for 30 health_says "warning.*ca.crl lapses on"

list root -9 -1 >server/ca.crl
cp server/ca.crl admin/
restart
try "and after it" wait_for 30 health_says "warning.*ca.crl lapsed on"
like "$(health gone)" "our certificate: it is revoked" "a lapsed list still revokes"

cp -r server second
list middle 0 7 >second/ca.crl
SERVER_SIZE=256M server_make 2 "join = 127.0.0.1:9511" "tls = $T_DIR/second
role = storage"
try "a node with other lists joins" wait_for 30 claudefs node add --tls admin 127.0.0.1:9512 127.0.0.1:9511
second_refuses() { [[ $(claudefs status --tls gone 127.0.0.1:9512 2>&1) = *"it is revoked"* ]]; }
try "it gets the missing list" wait_for 30 second_refuses
lists_agree() { local report; report=$(health) && [[ $report =~ health\ +healthy && $report != *"revoke different"* ]]; }
try "and then revokes the same" wait_for 30 lists_agree

sed -i '/CN=gone/d' root.index
certify extra /CN=extra/OU=claudefs-admin root
authority root -revoke extra.crt
list root 0 7 >pruned.crl
publish() { claudefs cert publish --tls admin "$1" 127.0.0.1:9511 2>&1; }
like "$(publish pruned.crl)" "lacks a revocation" "a list that drops an entry is refused"
cat server/ca.crl pruned.crl >both.crl
try "unless its predecessor comes with it" publish both.crl
try "which stays in force" second_refuses

certify other /CN=root
list other -9 -1 >admin/ca.crl
like "$(health)" "ca.crl: a list is not signed by an authority" "its signature is still checked"
servers_stop
cluster_end
done_testing
