#!/bin/bash
# What a new administrator meets: the messages of cluster init and cert token, a joined client's
# credentials, the effective configuration, and keys that a reload cannot apply.
# lane: long
# parallel: yes
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/cluster.sh"
. "$T_TOP/selftests/lib/servers.sh"

[ "$T_ISOLATED" = net ] || skip_all "no network namespace"
T_TLS=''
unset CLAUDEFS_TLS
servers_begin
mkdir upper small site m
mount -t tmpfs upper upper && mkdir upper/{files,work} && mount -t tmpfs -o size=64M small small || exit
mount -t overlay -o "lowerdir=/etc,upperdir=$T_DIR/upper/files,workdir=$T_DIR/upper/work" overlay /etc ||
	skip_all "no overlay file system"
cleanup umount -l /etc small upper
rm -rf /etc/claudefs
ip address add 10.79.0.1/32 dev lo
cfs() { "$T_BIN/claudefs" "$@" 2>&1; }
detach() { ! cluster_mounted "$T_DIR/m" || umount -l m; }
cleanup detach

like "$(cfs cluster init --config small.conf --listen 127.0.0.1:9519 --state-dir state9 --size 1G small/img)" \
	'warning: .*small/img.* free' "init warns of a sparse store that exceeds the free space"
text=$(cfs cluster init --config site/conf --listen 10.79.0.1:9511 --state-dir state1 --size 256M 1.img)
like "$text" '[Bb]ack (it )?up' "init says to back up the CA"
lacks "... and does not warn of a store that fits" 'warning' echo "$text"
like "$(cfs cert token absent client c)" 'absent has no certificate authority: run this on' "cert token names the remedy"

cp site/conf 1.conf
claudefsd --config 1.conf --check-config --print >printed.conf
like "$(cat printed.conf)" 'advertise = 10.79.0.1:9511.*lease_ms = 10000.*\[target.0\]' "--print has the defaults"
is "$(claudefsd --config printed.conf --check-config --print)" "$(cat printed.conf)" "... and can be read back"
sed -n 's/^\*\([a-z0-9_]*\)\* = .*/\1/p' "$T_TOP/docs/man/claudefsd.conf.5.scd" | while read -r key; do
	grep -q "\"$key\"" "$T_TOP/server/config/config_list.c" || echo "$key"
done >unlisted
is "$(xargs <unlisted)" "" "... and knows every key of the manual"
SERVERS+=(1)
server_start 1
try "the server starts" wait_for 30 cfs health --config 1.conf
sed -i 's/^\[server\]/&\nlease_ms = 5000\nscrub_hours = 1\ndrive_rate = 8M/' 1.conf
kill -HUP "$(cluster_pid server1)"
try "a reload names a key that needs a restart" wait_for 30 grep -q 'scrub_hours.* restart' claudefsd1.log
is "$(grep -o '\[server\] [a-z_]*' claudefsd1.log | xargs)" "[server] lease_ms [server] scrub_hours" "... and only those"
try "a backup creates its directory" cfs meta backup --config 1.conf new/backup

mkdir /etc/claudefs && cp 1.conf /etc/claudefs/claudefsd.conf
try "a mount on a server uses the server's credentials" cfs mount -o "cachedir=$T_DIR/cache" 10.79.0.1:9511 m
cfs umount m
rm -r /etc/claudefs

python3 -c 'import socket
listener = socket.create_server(("127.0.0.1", 9518))
while True:
    with listener.accept()[0] as peer:
        peer.recv(4096)' &
cleanup stop_pid $!
closes() { [[ $(cfs health --config 1.conf 127.0.0.1:9518) = *handshake* ]]; }
try "a server that is going down fails the handshake" wait_for 30 closes
try "health goes on to the next one" cfs health --config 1.conf 127.0.0.1:9518,10.79.0.1:9511
try "and so do other commands" cfs node ls --config 1.conf 127.0.0.1:9518,10.79.0.1:9511
fails "if all fail, the error is that of the handshake" handshake cfs node ls --config 1.conf 127.0.0.1:9518,127.0.0.1:9517

try "a client joins" cfs cluster join --token "$(cfs cert token site/ca client c1)" 10.79.0.1:9511
is "$(</etc/claudefs/tls/servers)" 10.79.0.1:9511 "it lists the server once"
try "health ADDRESS uses its credentials" cfs health 10.79.0.1:9511
try "so does health alone" cfs health
chmod 755 . && cp "$T_BIN/claudefs" .
as_user() { setpriv --reuid 1001 --regid 1001 --clear-groups ./claudefs "$@" 2>&1; }
for command in health status 'node ls'; do
	# shellcheck disable=SC2086 # several words
	like "$(as_user $command)" "^claudefs [a-z]+: [^ ]+ Permission denied: run this as root$" \
		"$command tells a user to run it as root"
done
like "$(as_user health 10.79.0.1:9511)" "Permission denied" "so it does with an address"
try "and a plain mount" cfs mount -o "cachedir=$T_DIR/cache" 10.79.0.1:9511:/ m
try "and health MOUNT" cfs health "$T_DIR/m"
like "$(as_user health)" "asking the mount $T_DIR/m.health " "a user's health then asks that mount"
like "$(as_user status)" "mount +$T_DIR/m: live" "and so does status"
mkdir n && cfs mount -o "cachedir=$T_DIR/cache-n" 10.79.0.1:9511:/ n
like "$(cd n && setpriv --reuid 1001 --regid 1001 --clear-groups ../claudefs status)" \
	"^mount +$T_DIR/n: live" "the mount of the working directory comes first"
cfs umount n
like "$(cfs health "$T_DIR/site")" 'site: not on a ClaudeFS mount' "another directory is refused"
like "$(cfs events)" 'certificate of an admin' "a client may not read the history"
try "unmount" cfs umount m
mv /etc/claudefs/tls/servers servers
try "a client that an earlier release has joined works too" cfs health 10.79.0.1:9511
mv servers /etc/claudefs/tls/servers

servers_stop 1
sed -i '/^tls/d; s/^listen.*/listen = 0.0.0.0:9511\nadvertise = 10.79.0.1:9511/' 1.conf
server_start 1
try "the server returns without TLS" wait_for 30 cfs health --config 1.conf 127.0.0.1:9511
fails "health does not fall back to plaintext" 'TLS' cfs health 10.79.0.1:9511
fails "nor does mount" 'TLS' cfs mount -o "cachedir=$T_DIR/cache" 10.79.0.1:9511 m
like "$(cfs health 127.0.0.1:9511)" 'warning: not using TLS.*healthy' "another address works, with a warning"
servers_stop 1
cluster_end
done_testing
