#!/bin/bash
# A join token gives one machine the certificate that it was made for. Wrong tokens get one clear
# line, a failed join can be repeated, and a peer without a certificate can do nothing else.
# lane: long
# parallel: yes
# timeout: 120
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/cluster.sh"
. "$T_TOP/selftests/lib/servers.sh"

T_TLS=''
unset CLAUDEFS_TLS
servers_begin
server=127.0.0.1:9511
token() { claudefs cert token --config m1/conf "$@" | tee -a tokens; }
join() { claudefs cluster join --token "$1" --tls "$2" $server "${@:3}" 2>&1; }
refused() { # WHAT PATTERN TOKEN
	local out
	out=$(join "$3" refused)
	like "$? $(wc -l <<<"$out") $out" "^[12] 1 claudefs cluster: .*$2" "$1 is refused in one line"
	fails "and leaves nothing behind" "No such file" stat refused
}
guest() { "$T_PROGS/guest" $server "$(token client probe)"; }
set_up() { # NUMBER TOKEN ARG...
	claudefs cluster join --token "$2" --config "m$1/conf" --listen "127.0.0.1:951$1" --start \
		--state-dir "m$1/state" $server "${@:3}" 2>&1
}
adopt() { pgrep -f "claudefsd --daemon --config m$1/conf" >"server$1.pid" && SERVERS+=("$1"); }

mkdir m1 m2 m3
claudefs cluster init --config m1/conf --listen $server --state-dir m1/state --size 256M m1/img >init.out
cp m1/conf 1.conf && SERVERS+=(1) && server_start 1
try "the first server starts" wait_for 30 claudefs health --config m1/conf || exit
claudefs cert init other
foreign=$(claudefs cert token other client stranger)
refused "a token while the server has none" "has no valid token" "$foreign"
short=$(token --seconds 1 client late)
expired() { [[ $(claudefs cluster join --token "$short" --tls late 127.0.0.1:9519 2>&1) = *expired* ]]; }
wait_for 10 expired
refused "an expired token" "has expired" "$short"

red=$(token --read-only --confine /red client red)
refused "another cluster's token" "for another cluster" "$foreign"
refused "a mistyped token" "mistyped" "${red:0:20}$(tr 0-9a-f 1-9a-f0 <<<"${red:20:1}")${red:21}"
refused "half a token" "mistyped" "${red:0:40}"
refused "a token with another role" "mistyped" "server-${red#client-}"
like "$(set_up 2 "$red" --size 256M m2/img)" "for the role client" "a client's token sets up no server"
like "$(join - red <<<"$red")" "client red .*$server:/red" "a token is read from standard input"
like "$(openssl x509 -noout -subject -in red/tls.crt)" "CN ?= ?red, .*claudefs-client.*read-only.*dir:/red" \
	"the certificate has the token's role and restrictions"
try "OpenSSL accepts it" openssl verify -x509_strict -CAfile m1/ca/ca.crt red/tls.crt
is "$(stat -c %a red/tls.key) $(cd red && echo *)" "600 ca.crl ca.crt servers tls.crt tls.key" "the key is private"
fails "and stays on its machine" "" grep -rqF "$(sed -n 2p red/tls.key)" m1/ca m1/state
refused "a used token" "already been used" "$red"
gone=$(token admin gone)
like "$(join "$gone" red)" "red has credentials" "existing credentials are kept"
try "revoke cancels a token" claudefs cert revoke --config m1/conf gone
refused "a revoked token" "unknown: it has expired or was revoked" "$gone"
is "$(guest)" "answered 0, large refused, idle closed" "a guest gets nothing but a certificate"

second=$(token server server2)
like "$(set_up 2 "$second" --storage m2/absent)" "m2/absent" "a join fails after its token was redeemed"
like "$(set_up 3 "$second" --size 256M m3/img)" "already been used" "no other machine can use that token"
like "$(set_up 2 "$second" --storage --size 256M m2/img)" "Added 127.0.0.1:9512" "the same machine can repeat it"
adopt 2
third=$(token server server3)
like "$(set_up 3 "$third" --state-dir m3/absent/state --size 256M m3/img)" "did not start" "a start fails"
mkdir m3/absent
like "$(set_up 3 "$third" --state-dir m3/absent/state --size 256M m3/img)" \
	"already set up.*Added 127.0.0.1:9513" "and is repeated"
adopt 3
is "$(claudefs node ls --config m2/conf | awk 'NR > 1 { print $1, $3 == "storage" }' | xargs)" \
	"0 0 16 1 32 0" "both are members, one as a storage node"
is "$(claudefs cert ls --config m1/conf | awk '$3 == "valid" { print $4 }' | xargs)" \
	"127.0.0.1_9511 admin red server2 server3" "each token has given one certificate"

if [ "$T_ISOLATED" ] && [ -d /sys/module/fuse/parameters ] && mkdir etc etc.work &&
	mount -t overlay -o lowerdir=/etc,upperdir=etc,workdir=etc.work overlay /etc; then
	mount -t tmpfs tmpfs /sys/module/fuse/parameters
	mkdir -p /etc/{modprobe,tmpfiles}.d
	uring=/sys/module/fuse/parameters/enable_uring
	echo N >$uring
	answer() { script -qec "claudefs cluster join --token $(token client "$1") --tls $1 $server" /dev/null <<<"$1"; }
	like "$(join "$(token client batch)" batch </dev/null)" "tee $uring" "a join names the switch for io_uring"
	like "$(answer no) $(<$uring)" "Enable FUSE over io_uring.* N$" "at a terminal it asks first"
	like "$(answer yes) $(<$uring)" " Y$" "and enables it"
	is "$(cat /etc/{modprobe,tmpfiles}.d/claudefs-uring.conf | grep -c enable_uring)" 2 "also for later boots"
	umount -l /etc /sys/module/fuse/parameters
fi

python3 -c 'import sys; [print(t.split("-")[1][8:40]) for t in sys.stdin]' <tokens >secrets
try "the server logs who has joined" grep -q "redeemed a token for the client certificate red" claudefsd1.log
fails "no log and no file of the CA has a secret" "" grep -rqFf secrets claudefsd1.log m{2,3}/conf.log m1/ca
for i in 3 2; do stop_pid "$(<server$i.pid)"; done
servers_stop 1
cluster_end
done_testing
