#!/bin/bash
# `claudefs cluster init` and `join` set up servers that start, serve a mount and form a cluster.
# Bad input is refused in one line, and leaves nothing behind. setup_tls.sh covers the default, TLS.
# lane: long
# timeout: 180
# parallel: yes
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/cluster.sh"
. "$T_TOP/selftests/lib/servers.sh"

servers_begin
cd "$T_DIR" || exit 1
CLUSTER_ADDR=127.0.0.1:9511
setup() { # VERB SERVER ARG...
	local tls=()
	if [ "${T_TLS-}" ]; then tls=(--tls tls/server); elif [ "$1" = init ]; then tls=(--no-tls); fi
	claudefs cluster "$1" --listen "127.0.0.1:951$2" --config "$2.conf" --state-dir "state$2" \
		--size 1G "${tls[@]}" "${@:3}" 2>&1
}
start() { SERVERS+=("$1") && server_start "$1"; }
refused() { # MESSAGE ARG...
	like "$(setup init 1 "${@:2}")" "^claudefs cluster: .*$1" "refused: $1"
	is "$(find . -maxdepth 1 -name '1.*')" "" "... and no file is left"
}

truncate -s 1G blank.img used.img
echo data | dd of=used.img conv=notrunc status=none
refused "holds data" 1.img blank.img used.img
refused "given twice" 1.img ./1.img
refused "control characters" $'1.img\n[server]'
refused "both kinds of quotes" --state-dir "a\"b'c" 1.img
refused "--rack takes" --rack $'a\nb' 1.img
refused "an address is" --advertise 'a;b:1' 1.img
refused "3, 5 or 7" --members 127.0.0.1:9511,127.0.0.1:9512 1.img
refused "must include" --members 127.0.0.1:9512,127.0.0.1:9513,127.0.0.1:9514 1.img
refused "does not take --storage" --storage 1.img
refused "both a target and" --force 1.conf
refused "loopback address 127.0.0.1:9511, which 192.0.2.2:9510 cannot" --members 127.0.0.1:9511,192.0.2.2,192.0.2.3 1.img
like "$(claudefs cluster init --no-tls --listen 192.0.2.1 --config far.conf --size 256M far.img 2>&1)" \
	'warning: --listen 192.0.2.1:9510 is not an address of this machine' "another machine's address gives a warning"
like "$(unshare -m sh -c 'mount -t tmpfs dev /dev && claudefs format --size 256M /dev/nvme0n' 2>&1)" 'no such device' \
	"a mistyped device is not created"
loop=$(losetup -f --show used.img)
refused "in use by $loop" --force used.img
losetup -d "$loop"

like "$(setup init 1 '1 #"a".img' blank.img)" "blank.img: target 1 of" "init formats each target"
like "$(setup init 1 other.img)" "1.conf exists" "a configuration is not overwritten"
start 1
try "the server starts" wait_for 30 servers_led
cluster_mount a
head -c 3000000 /dev/urandom >data
try "and stores a file" dd if=data of=a/data bs=1M conv=fsync

like "$(setup join 2 --first-id 1 "$CLUSTER_ADDR" 2.img)" "an id is in use" "join refuses a used id"
out=$(setup join 2 "$CLUSTER_ADDR" 2.img)
like "$out" "2.img: target 16 of" "join chooses a free id"
like "$out" "claudefs node add .*127.0.0.1:9512 127.0.0.1:9511" "and prints the next command"
start 2
try "the server is admitted" wait_for 30 claudefs member add 16@127.0.0.1:9512 "$CLUSTER_ADDR"
try "the file is intact" cmp data a/data
try "a list of servers is tried in order" claudefs top --once "127.0.0.1:9519,$CLUSTER_ADDR"
like "$(claudefs node remove 99 "$CLUSTER_ADDR" 2>&1)" 'there is no node 99' "an unknown node is not removed"
echo 'hosts: files' >nsswitch
like "$(unshare -m sh -c 'mount --bind nsswitch /etc/nsswitch.conf && claudefs top --once no-such-host' 2>&1)" \
	'unknown host name' "an unknown name is called that"
while :; do echo x >>a/$'x\e[31m\nline' && sleep 0.02; done &
writer=$!
top_escapes() { claudefs top --once ./a | grep -F 'x\x1b[31m\x0aline'; }
try "top shows a file name as text" wait_for 30 top_escapes
stop_pid $writer
cluster_umount a
servers_stop

# The printed commands run as they are, each in a directory that stands for a machine.
SERVERS=()
mkdir m4 m5 m6
out=$(cd m4 && claudefs cluster init --listen 127.0.0.1:9514 --config conf --state-dir state \
	--size 1G --no-tls --members 127.0.0.1:9514,127.0.0.1:9515,127.0.0.1:9516 --copies 2 "it's.img")
for i in 4 5 6; do
	[ $i = 4 ] || try "the command for server $i" env -C m$i bash -c "$(grep -e "--listen 127.0.0.1:951$i" <<<"$out")"
	cp m$i/conf $i.conf
	if [ $i = 4 ]; then
		try "the first server's start returns" timeout "$(slow 60)" claudefsd --config 4.conf --daemon --pid-file "$T_DIR/early.pid" --log-file "$T_DIR/early.log"
		stop_pid "$(<early.pid)"
	fi
	start $i
done
try "three founders elect a leader" wait_for 60 servers_led
try "and know each other's targets" wait_for 30 servers_up
claudefs cluster join --storage --listen 127.0.0.1:9517 --config 7.conf --size 1G 127.0.0.1:9515 7.img >/dev/null
# The others follow in the order in which they entered the cluster map.
like "$(grep '^join' 7.conf)" '^join = 127.0.0.1:9515 127.0.0.1:(9514 127.0.0.1:9516|9516 127.0.0.1:9514)$' \
	"a new node is told of all metadata servers"
servers_stop
done_testing
