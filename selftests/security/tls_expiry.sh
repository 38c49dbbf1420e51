#!/bin/bash
# A mount with renewed credentials works without an error while its old certificate and the
# server's expire. Clients that are refused are told why: mounts, commands and libclaudefs.
# lane: long
# timeout: 180
# parallel: yes
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/cluster.sh"

cluster_real || skip_all "this needs a real server"
short_lived() { # ROLE END: `cert issue` counts in days, so OpenSSL signs the same subject again
	openssl x509 -x509toreq -in "tls/$1/tls.crt" -signkey "tls/$1/tls.key" -out request &&
		openssl ca -batch -notext -preserveDN -config ca.conf -cert tls/ca.crt -keyfile tls/ca.key \
			-enddate "$(date -u -d "@$2" +%y%m%d%H%M%SZ)" -in request -out "tls/$1/tls.crt"
}
warnings() { cluster_status '*sorted(w.split(" expire")[0] + ";" for w in s["health"]["warnings"])'; }
warns() { [ "$(warnings)" = "$1" ]; }
connect() { # CREDENTIALS: through libclaudefs
	python3 - "$T_BIN/../lib/libclaudefs.so" "$CLUSTER_ADDR" "$1" <<-'END'
		import ctypes as c, errno, sys
		class Config(c.Structure):
		    _fields_ = [("size", c.c_uint32), ("timeout", c.c_uint32), ("servers", c.c_char_p),
		                ("tls", c.c_char_p), ("defaults", c.c_uint64 * 8)]
		config = Config(c.sizeof(Config), 0, sys.argv[2].encode(), sys.argv[3].encode() or None)
		error, fs = c.create_string_buffer(512), c.c_void_p()
		rc = c.CDLL(sys.argv[1]).claudefs_connect(c.byref(config), error, c.c_size_t(512), c.byref(fs))
		print(errno.errorcode.get(-rc), error.value.decode())
	END
}
told() { # WHAT CREDENTIALS ERRNO REASON
	local line=$'[^\n]*'
	like "$(CLAUDEFS_TLS=$2 claudefs status 2>&1)" "^$line$4$line$" "$1: a command"
	like "$(claudefs mount ${2:+-o "tls=$T_DIR/$2"} "$CLUSTER_ADDR" no 2>&1)" "^$line$4$line$" "$1: a mount"
	like "$(connect "$2")" "^$3 $line$4$line$" "$1: the library"
}

T_TLS=1 LEASE_MS=2000
cluster_need
mkdir no
: >index
printf '%s\n' '[ca]' 'default_ca = own' '[own]' 'database = index' 'new_certs_dir = .' \
	'rand_serial = yes' 'serial = serial' 'default_md = default' 'policy = any' 'x509_extensions = leaf' \
	'[any]' 'commonName = supplied' 'organizationalUnitName = supplied' \
	'[leaf]' 'basicConstraints = CA:false' >ca.conf
end=$((EPOCHSECONDS + $(slow 15)))
try "the client gets a short-lived certificate" short_lived client "$end"
try "and so does the server" short_lived server $((end + 2))
cp -r tls/client expired
cluster_start
cluster_mount a softerr,timeo=30
head -c 3M /dev/urandom >data
exec 7>a/held
try "the mount stores a file" dd if=data of=a/first bs=1M conv=fsync
try "health warns of both certificates" \
	wait_for 10 warns "the certificate of client client; the certificate of server $CLUSTER_ADDR;"

claudefs cert issue tls client client tls/client
claudefs cert issue tls server server tls/server
kill -HUP "$(cluster_pid server)"
try "renewing them ends the warnings" wait_for 20 warns ""
ended() { grep -q '(client): its certificate has expired' claudefsd.log; }
rounds=0
while ((EPOCHSECONDS < end + 5)) || { ! ended && ((EPOCHSECONDS < end + 60)); }; do
	rounds=$((rounds + 1))
	{ dd if=data of=a/new bs=1M conv=fsync status=none && mv a/new a/file && echo $rounds >&7; } 2>>errors ||
		echo "round $rounds failed" >>errors
	sleep 0.1
done
exec 7>&-
try "the server has ended the connections of the old certificate" ended
is "$(cat errors)" "" "no call has failed"
is "$(CLUSTER_ADDR=./a cluster_status 's["sessions_lost"]')" 0 "the session has survived"
cluster_mount b
try "another mount reads the data" cmp data b/file
is "$(cat b/held)" "$(seq $rounds)" "and all that went to the file that stayed open"

claudefs cert init other
claudefs cert issue other client stranger stranger
claudefs cert issue --confine /tenant tls client tenant tenant
told "plaintext" "" ENOKEY "speaks only TLS"
told "another CA" stranger EBADE "no sound certificate of an authority in ca.crt"
cat tls/ca.crt >>stranger/ca.crt
told "a CA that only the server lacks" stranger EKEYREJECTED "no authority in its ca.crt"
claudefs cert issue tls client revoked revoked
cp tls/ca.crl older.crl
claudefs cert revoke tls revoked
cp tls/ca.crl tls/server/
kill -HUP "$(cluster_pid server)"
is_refused() { ! claudefs status --tls revoked; }
wait_for 20 is_refused
told "revoked" revoked EKEYREJECTED "our certificate: it is revoked"
health_says() { [[ $(claudefs health) =~ $1 ]]; }
for mistake in "cp older.crl" rm "truncate -s 60"; do
	$mistake tls/server/ca.crl
	kill -HUP "$(cluster_pid server)"
	try "$mistake ca.crl: health reports the failed reload" \
		wait_for 10 health_says "degraded.*credentials were not reloaded.*ca.crl"
	try "the certificate stays revoked" is_refused
	cp tls/ca.crl tls/server/
	kill -HUP "$(cluster_pid server)"
	try "the current list ends the report" wait_for 10 health_says "health +healthy"
done
told "expired" expired EKEYEXPIRED "tls.crt: its certificate has expired"
like "$(claudefs status --tls tenant 2>&1)" "confined to a directory.*status MOUNTPOINT" "confined: status"
like "$(claudefs node ls --tls tenant 2>&1)" "confined to a directory" "confined: node ls"
cluster_end
done_testing
