#!/bin/bash
# `claudefs cluster init` sets up TLS by default, and the commands that it prints work as they are.
# `health` warns of certificates that expire, the same from every server.
# lane: gate
# timeout: 180
# parallel: yes
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/cluster.sh"
. "$T_TOP/selftests/lib/servers.sh"
. "$T_TOP/selftests/lib/health.sh"

T_TLS=''
unset CLAUDEFS_TLS
servers_begin
cd "$T_DIR" || exit 1
init() { # DIRECTORY ARG...: a directory stands for a machine
	env -C "$1" claudefs cluster init --listen 127.0.0.1:9511 --config conf --state-dir state \
		--size 1G "${@:2}" 2>&1
}
printed() { grep -e "^  claudefs $1" <<<"$out"; }
start() { cp "m$1/conf" "$1.conf" && SERVERS+=("$1") && server_start "$1"; }
warnings() { health_value "$1" '"\n".join(h["warnings"])'; }
warns() { [[ $(warnings "$1") =~ $2 ]]; }

mkdir m1 m2 m3 m4 bad mnt
like "$(init bad --tls x --no-tls img)" "exclude each other" "--tls and --no-tls are refused together"
like "$(init bad --cluster "$SERVERS_UUID" --members 127.0.0.1:9511,127.0.0.1:9512,127.0.0.1:9513 img)" \
	"--cluster needs --tls" "a further founder does not create a second authority"
mkdir bad/tls
like "$(init bad img)" "bad/tls exists" "existing credentials are not overwritten"
like "$(init bad --force img)" "bad/tls exists" "not even with --force"
is "$(ls bad)" tls "and nothing is left behind"
rmdir bad/tls
init bad img >/dev/null && cp bad/ca/ca.key first.key
like "$(init bad --force img)" "Wrote conf" "--force sets a server up again"
try "and keeps the authority" cmp first.key bad/ca/ca.key

out=$(init m1 --members 127.0.0.1:9511,127.0.0.1:9512,127.0.0.1:9513 img)
diag "$out"
start 1
wait_for 30 claudefs status --config 1.conf >/dev/null
for i in 2 3; do
	try "the command for server $i" env -C m$i bash -c "$(printed "cluster join.*--listen 127.0.0.1:951$i")"
done
start 2
waits() { [[ $(claudefs health --config 1.conf 127.0.0.1:9511) = *"new cluster"*"start 127.0.0.1:9513"* ]]; }
try "health names the server that a new cluster waits for" wait_for 20 waits
start 3
try "the printed health check passes" wait_for 60 env -C m1 bash -c "$(printed health)"
like "$(claudefs status 127.0.0.1:9512 2>&1)" "speaks only TLS" "plaintext is refused"
join=$(printed 'cluster join --token client')
out=$(bash -c "${join% /mnt/data} --tls client")
try "the client's credentials mount" claudefs mount -o "tls=$T_DIR/client,cachedir=$T_DIR/cache" 127.0.0.1:9511 mnt
try "and stores a file" dd if=/dev/urandom of=mnt/file bs=1M count=3 conv=fsync
try "it unmounts" claudefs umount mnt

claudefs cert issue m1/ca server server4 m1/server4
out=$(env -C m4 claudefs cluster join --listen 127.0.0.1:9514 --tls "$T_DIR/m1/server4" --storage \
	--size 1G --config conf --state-dir state 127.0.0.1:9511 img)
start 4
try "the node add that join prints works" wait_for 60 bash -c "$(printed 'node add')"

export CLAUDEFS_TLS=$T_DIR/m1/admin
health_expect healthy 0 1
is "$(warnings 1)" "" "new certificates cause no warning"
claudefs cert issue --days 29 m1/ca server server4 m1/server4
kill -HUP "$(cluster_pid server4)"
for i in 1 2 3 4; do
	try "server $i warns of the storage node's certificate" \
		wait_for 30 warns $i "^the certificate of server 127.0.0.1:9514 expires on [-0-9: ]*UTC$"
done
like "$(health 2)" "warning   the certificate of server" "so does the text"
health_expect healthy 0 2
claudefs cert init --days 5 old-ca
claudefs cert issue --days 31 m1/ca server server4 m1/server4
cat old-ca/ca.crt >>m1/server4/ca.crt
kill -HUP "$(cluster_pid server4)"
try "a renewal ends that warning, and an expiring CA has its own" \
	wait_for 30 warns 3 "^a CA certificate of server 127.0.0.1:9514 expires on [-0-9: ]*UTC$"
servers_stop 4
sed -i '/^listen/a tls_migration = connect' 4.conf
server_start 4
try "a migrating node has a warning" wait_for 30 warns 2 "plaintext is accepted: .* including 127.0.0.1:9514"
servers_stop
done_testing
