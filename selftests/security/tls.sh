#!/bin/bash
# TLS as an administrator meets it: nothing of a file is to be seen on the wire; who has no certificate, or the wrong one, is told so and gets
# nothing; certificates are renewed and revoked under running mounts; those of another authority's making, and OpenSSL as a peer, will do.
# lane: gate
# parallel: yes
# variant: asan
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/cluster.sh"

cluster_real || skip_all "this needs a real server"
refused() { # WHAT REGEX COMMAND...: it fails, with one line
	local out rc=0
	out=$("${@:3}" 2>&1) || rc=$?
	like "status $rc, $(wc -l <<<"$out") line: $out" "^status (1|2|32), 1 line: .*$2" "$1"
}
logged() { try "$1" wait_for 20 grep -qE "$2" "${3-claudefsd.log}"; }
reloads() { grep -c ' credentials' claudefsd.log; }
reloaded() { [ "$(reloads)" -gt "$1" ]; }
reload() {
	local before
	before=$(reloads)
	kill -HUP "$(cluster_pid server)"
	wait_for 20 reloaded "$before" || not_ok "the server reads its credentials"
}
overheard() { # NAME: a file is written on that mount; which of its name and its contents were on the wire
	python3 - "$1" <<-'END'
		import os, socket, sys
		s = socket.socket(socket.AF_PACKET, socket.SOCK_RAW, socket.htons(0x800))
		s.bind(("lo", 0))
		with open(sys.argv[1] + "/secret-name", "wb", 0) as f:
		    f.write(b"secret-contents" * 1000)
		    os.fsync(f.fileno())
		s.setblocking(False)
		seen = b""
		try:
		    while True:
		        seen += s.recv(1 << 17)
		except BlockingIOError:
		    print(len(seen) > 15000, *[w for w in ("name", "contents") if b"secret-" + w.encode() in seen])
	END
}
expiry() { # PORT
	(exec 3<>"/dev/tcp/127.0.0.1/$1" && printf 'GET /metrics HTTP/1.0\r\n\r\n' >&3 && cat <&3) |
		awk '/^claudefs_certificate_expiry_timestamp_seconds/ {printf "%.0f", $NF}'
}
not_after() { date +%s -d "$(openssl x509 -noout -enddate -in "$1/tls.crt" | cut -d= -f2)"; }
s_client() { timeout "$(slow 20)" openssl s_client -connect "$CLUSTER_ADDR" -CAfile ca/ca.crt -verify_return_error -ign_eof "$@" </dev/null 2>&1; }

# ---- the authority
try "an authority is made" claudefs cert init ca
refused "... and not written over" "ca.key: this key is there already" claudefs cert init ca
for who in server:s1 admin:root client:node1 client:node2; do claudefs cert issue ca "${who%:*}" "${who#*:}" "${who#*:}" & done
wait
is "$(claudefs cert ls ca | awk 'NR > 1 {print $4, $1, $3}' | sort | xargs)" "node1 client valid node2 client valid root admin valid s1 server valid" \
	"four are issued at once, and all are listed"
is "$(stat -c %a ca ca/ca.key s1 s1/tls.key | xargs)" "700 600 700 600" "keys are their owner's"
try "OpenSSL finds them right" openssl verify -x509_strict -crl_check -CAfile ca/ca.crt -CRLfile ca/ca.crl s1/tls.crt node1/tls.crt
refused "a role that there is not" "must be server, admin or client" claudefs cert issue ca king x x
refused "a name that would be more" "must be 1 to 64" claudefs cert issue ca client x,OU=claudefs-server x
refused "a name that nobody has" "no certificate has that name" claudefs cert revoke ca node3
refused "a server with a client's certificate" "node1/tls.crt: .*role" claudefsd --target x --tls node1 --check-config

# ---- a server without, and then with
mkdir no
T_TLS='' LEASE_MS=3000
cluster_start
cluster_mount clear
is "$(overheard clear)" "True name contents" "without TLS everything can be read on the wire"
refused "who wants TLS does not do without" "no part in a TLS handshake" claudefs mount -o "tls=$T_DIR/node1" "$CLUSTER_ADDR" no
cluster_umount clear
cluster_stop
sed -i "/^listen/a tls = $T_DIR/s1\nmetrics_port = 9601" claudefsd.conf
cluster_restart
cluster_mount a "tls=$T_DIR/node1,metrics=9602"
cluster_mount b "tls=$T_DIR/node2,softerr,timeo=5"
is "$(overheard a)" "True" "with it nothing can"
head -c 20M /dev/urandom | tee large >a/large
try "one mount reads what the other one wrote" cmp large b/large
like "$(claudefs status --tls node1)" "tls +as server s1, until 2" "status tells of the server's certificate"
like "$(claudefs status ./a)" "tls +as client node1, until 2" "... and of a mount's"
like "$(claudefs health ./a 2>&1)" "full report needs --tls.*health +healthy" "health asks a mount whose credentials it lacks"
is "$(expiry 9601) $(expiry 9602)" "$(not_after s1) $(not_after node1)" "metrics tell when they expire"
try "top finds credentials by CLAUDEFS_TLS" env CLAUDEFS_TLS=node1 claudefs top --once --interval 0.1 "$CLUSTER_ADDR"

# ---- who gets nothing
refused "no mount without a certificate" "speaks only TLS" claudefs mount "$CLUSTER_ADDR" no
refused "... and no status" "speaks only TLS" claudefs status
refused "no mount over its own credentials" "would hide" claudefs mount -o "tls=$T_DIR/node1" "$CLUSTER_ADDR" node1
like "$(s_client)" "alert certificate required" "OpenSSL without a certificate is sent away"
like "$(s_client -tls1_2 -cert node1/tls.crt -key node1/tls.key)" "Cipher is .NONE" "... and with TLS 1.2"
refused "a client does not change the members" "certificate of an admin" claudefs member --tls node1 add 2@127.0.0.1:9512
refused "... an admin is heard" "start it with" claudefs member --tls root add 2@127.0.0.1:9512
is "$(for who in node1 root s1; do "$T_PROGS/rawclient" "$CLUSTER_ADDR" peer $who; done | xargs)" "Permission denied Permission denied Success" \
	"only a server is taken for one"
x509() { openssl req -x509 -nodes -days 2 -subj "$1" -keyout "$2.key" -out "$2.crt" "${@:3}" 2>>openssl.log; } # SUBJECT FILE OPTION...
x509 /CN=forged/OU=claudefs-server forged -newkey ed25519 -CA node1/tls.crt -CAkey node1/tls.key
like "$(s_client -cert forged.crt -key forged.key -cert_chain node1/tls.crt)" "alert unknown ca" "a client cannot issue certificates"
logged "... and the log names who tried" '\(forged\): it has no sound certificate'

# ---- of another authority, with one in between
mkdir guest
x509 /CN=top top -newkey rsa:2048
x509 /CN=between between -newkey rsa:2048 -CA top.crt -CAkey top.key
x509 /O=Example/OU=Physics/OU=claudefs-client/CN=guest guest/tls -newkey ec -pkeyopt ec_paramgen_curve:P-256 -CA between.crt -CAkey between.key
cat between.crt >>guest/tls.crt
cat top.crt ca/ca.crt >guest/ca.crt
refused "another authority's client is refused" "does not accept our certificate: no authority" claudefs status --tls guest
cat top.crt >>s1/ca.crt
reload
try "... until the server trusts that, too" claudefs status --tls guest

# ---- renewed and revoked
echo torn >s1/tls.crt
reload
try "credentials that are wrong leave the old ones in place" claudefs status --tls node1
claudefs cert issue --days 9 ca server s1 s1
reload
like "$(claudefs status --tls node1)" "! its certificate has less than 30 days" "new ones are taken; status warns before they expire"
try "a mount's are revoked" claudefs cert revoke ca node2
cp ca/ca.crl s1/
reload
logged "the server ends its connections" '\(node2\): its certificate is revoked'
logged "... and the mount's log says why it waits" "does not accept our certificate: it is revoked" client-b.log
fails "it changes nothing any more" "Input/output error|Key was rejected|timed out" mkdir b/revoked
try "the other one goes on" mkdir a/revoked
claudefs cert issue ca client node2 node2
try "with new credentials it goes on, too" wait_for 30 rmdir b/revoked
cluster_end
done_testing
