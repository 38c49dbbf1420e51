#!/bin/bash
# A client that cannot connect names the server and the true reason: in the output of mount, cluster
# join and doctor, in its status and in its log. Routes and mocks in this namespace cause each failure.
# lane: ci
# parallel: yes
# timeout: 180
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/cluster.sh"
. "$T_TOP/selftests/lib/servers.sh"

[ "$T_ISOLATED" = net ] || skip_all "this needs a network namespace of its own"
T_TLS=''
unset CLAUDEFS_TLS
servers_begin
mkdir mnt site
attach() { claudefs mount -o "cachedir=$T_DIR/cache,log=$T_DIR/mount.log${2-}" "$1" mnt 2>&1; }
detach() { ! cluster_mounted "$T_DIR/mnt" || claudefs umount -f mnt; }
cleanup detach
says() { # ADDRESS REASON
	fails "mount: $2" "cannot reach $1: .*$2" attach "$1"
	fails "join: $2" "$1: .*$2" claudefs cluster join --config unused.conf "$1" unused.img
}

python3 -c 'import select, socket
answers = {socket.create_server(("127.0.0.1", port)): answer
           for port, answer in ((9517, b""), (9518, b"HTTP/1.0 400 Bad Request\r\n" * 9))}
silent = socket.create_server(("127.0.0.1", 9516))
open("listening", "w").close()
while True:
    for listener in select.select(list(answers), [], [])[0]:
        with listener.accept()[0] as peer:
            peer.recv(4096)
            peer.sendall(answers[listener])' &
cleanup stop_pid $!
wait_for 30 test -e listening
ip route add unreachable 192.0.2.2 && ip route add prohibit 192.0.2.3 && ip route add blackhole 192.0.2.4
echo 'hosts: files' >nsswitch && mount --bind nsswitch /etc/nsswitch.conf
cleanup umount /etc/nsswitch.conf

says no-such-host:9510 "unknown host name"
says 192.0.2.1:9510 "this machine has no route"
says 192.0.2.2:9510 "No route to host.*firewall"
says 192.0.2.3:9510 "prohibits the connection"
says 192.0.2.4:9510 "Network is unreachable"
says 127.0.0.1:9519 "Connection refused"
says 127.0.0.1:9518 "not the ClaudeFS protocol"
says 127.0.0.1:9517 "closed the connection"
says 127.0.0.1:9516 "accepts the connection, but"
fails "each server of a list has its own reason" "9519: Connection refused.*9518: its answer" \
	attach 127.0.0.1:9519,127.0.0.1:9518

# The server advertises an address to which the client has no route.
claudefs cluster init --config site/conf --listen 0.0.0.0:9511 --advertise 192.0.2.9:9511 \
	--state-dir state --size 256M 1.img >init.log
cp site/conf 1.conf && SERVERS+=(1) && server_start 1
try "the server starts" wait_for 30 claudefs health --config 1.conf || exit
token=$(claudefs cert token site/ca client c1)
fails "a token's join tells an unknown name from a firewall" "unknown host name$" \
	claudefs cluster join --token "$token" --tls tls no-such-host
reason="cannot reach 192.0.2.9:9511: Network is unreachable"
like "$(claudefs cluster join --token "$token" --tls tls 127.0.0.1:9511 2>&1)" "warning: $reason" \
	"cluster join names the advertised address"
like "$(attach 127.0.0.1:9511 ",nolocal_reads,tls=$T_DIR/tls")" "warning: $reason.*advertise" "so does mount"
head -c 2M /dev/urandom >data
dd if=data of=mnt/file bs=1M conv=fsync status=none &
writer=$!
like "$(claudefs status mnt)" "! $reason" "and status"
like "$(<mount.log)" "$reason" "and the log"
like "$(claudefs doctor --config 1.conf)" "problem +$reason.*verdict +not ready" "and doctor"
ip address add 192.0.2.9/32 dev lo
wait $writer
is $? 0 "a waiting write completes once there is a route"
lacks "status no longer complains" "cannot reach" claudefs status mnt
like "$(<mount.log)" "192.0.2.9:9511 answers again" "and the log says so"
try "unmount" claudefs umount mnt
servers_stop
done_testing
