#!/bin/bash
# doctor checks the server and updatedb, ends with a verdict, and writes a report without secrets.
# The server is one that `cluster init --start` runs, and stops as that command says.
# lane: gate
# parallel: yes
# timeout: 180
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/cluster.sh"
. "$T_TOP/selftests/lib/servers.sh"

[ "$T_ISOLATED" = net ] || skip_all "this needs namespaces of its own"
T_TLS=''
unset CLAUDEFS_TLS
servers_begin
mkdir layers site mnt
{ mount -t tmpfs layers layers && mkdir layers/{upper,work} &&
	mount -t overlay -o lowerdir=/etc,upperdir=layers/upper,workdir=layers/work overlay /etc; } ||
	skip_all "no overlay file system"
cleanup umount -l /etc layers
rm -rf /etc/claudefs
detach() { ! cluster_mounted "$T_DIR/mnt" || claudefs umount -f mnt; }

printf '%s\n' '# PRUNEFS="fuse.claudefs fuseblk.claudefs"' 'PRUNEFS="nfs fuse.claudefs"' >/etc/updatedb.conf
like "$(claudefs doctor)" "warning +updatedb .*fuseblk.claudefs.*PRUNEFS" "doctor says how to keep updatedb out"
echo 'PRUNEFS = "NFS FUSE.CLAUDEFS fuseblk.claudefs"' >/etc/updatedb.conf

mkdir -p /etc/ganesha/exports
printf '%s\n' '# NFSv4 { Server_Scope = old; }' '%dir "/etc/ganesha/exports"' >/etc/ganesha/ganesha.conf
echo 'EXPORT { FSAL { Name = VFS; } }' >/etc/ganesha/exports/a.conf
lacks "doctor leaves another gateway alone" "NFS clients" echo "$(claudefs doctor)"
echo 'EXPORT{FSAL{name="claudefs";}} NFSv4 { Graceless = True; }' >/etc/ganesha/exports/a.conf
like "$(claudefs doctor --json)" "Server_Scope = ..$HOSTNAME.*Graceless" "it names the settings that lose NFS locks"
sed -n '/^    NFS_CORE_PARAM/,/^$/p' "$T_TOP/docs/guide/nfs.md" >/etc/ganesha/ganesha.conf
lacks "and accepts the guide's configuration" "NFS clients" echo "$(claudefs doctor)"

doctor_on() { # TYPE OPTIONS: what doctor says with that file system at /var/cache
	# shellcheck disable=SC2016 # for the inner shell
	unshare -m sh -c 'mount -t "$0" -o "$1" none /var/cache && claudefs doctor --json' "$@"
}
if claudefs doctor | grep -q '^passthrough .* yes  '; then
	like "$(doctor_on overlay "lowerdir=$T_DIR/site:$T_DIR/mnt")" 'not with the default cache' \
		"doctor says that a cache directory on overlayfs prevents passthrough"
	lacks "and that one only" 'default cache' doctor_on tmpfs size=1M
fi

init() { claudefs cluster init --start --listen 127.0.0.1 --state-dir state --size 256M "$@"; }
init --config site/conf 1.img >printed
try "init starts a server with a PID file" test -s site/conf.pid || exit
server=$(<site/conf.pid)
cleanup stop_pid "$server"
cleanup detach
fails "a second server on that port is refused" "9510 is in use" init --config other.conf 2.img
mkdir /etc/claudefs && cp site/conf /etc/claudefs/claudefsd.conf
like "$(claudefsd --check-config --print --listen 127.0.0.2)" "listen = 127.0.0.2:9510.*1.img" \
	"claudefsd checks the default configuration, and --listen has a default port"
for section in '[target.1]' $' [ Target.1 ] # spare\r\npoll = off'; do
	{ cat site/conf && echo "$section"; } >empty.conf
	like "$(claudefsd --check-config --config empty.conf 2>&1)" 'warning: .target.1. has no path' \
		"a target section without a path gives a warning"
done
wait_for 30 claudefs health >/dev/null

# autofs lets only the automounter's process group touch a mount point that is being mounted.
group_of() { ps -o pgid= -p "$1" | xargs; }
connecting() { client=$(ss -Htnp dport = 9510 | grep -oP '"claudefs",pid=\K\d+'); }
suspend_pid "$server"
claudefs mount -o "cachedir=$T_DIR/cache" 127.0.0.1 mnt &
helper=$!
wait_for 30 connecting
is "$(group_of "$client")" "$(group_of $helper)" "a client mounts in its caller's process group"
kill -CONT "$server"
wait $helper
is "$(group_of "$client")" "$client" "and then leaves it"

token=$(claudefs cert token site/ca client c1)
printf '%s\n' "${token#*-}" "$(sed -n 2p site/ca/ca.key)" "$(sed -n 2p site/tls/tls.key)" hunter2 \
	AKIAEXAMPLEEXAMPLE00 $'\e' >secrets
echo '# the password is hunter2' >>/etc/claudefs/claudefsd.conf
sed -i "/^.server/a log_file = $T_DIR/site/conf.log" /etc/claudefs/claudefsd.conf
printf '%s\n' "join $token" "$(<site/ca/ca.key)" "GET https://me:hunter2@store/" "aws_secret_access_key = hunter2" \
	'"SessionToken": "hunter2"' "id AKIAEXAMPLEEXAMPLE00" $'last \e[31m line' >>site/conf.log
wait_for 30 claudefs health >/dev/null
install -m 644 /dev/null report
out=$(AWS_SECRET_ACCESS_KEY=hunter2 claudefs doctor --report report 2>stderr)
like "$out" "servers +127.0.0.1:9510.health +healthy" "doctor checks the server"
like "${out##*$'\n'}" "^verdict +ready" "and ends with a verdict"
lacks "updatedb needs no more advice" updatedb echo "$out"
for part in "$(claudefsd --version)" "listen = 127.0.0.1:9510" '"state": "healthy"' " election " \
	"serving on 127.0.0.1" "is mounted at" 'last \x1b[31m line'; do
	try "the report has: $part" grep -qF "$part" report
done
is "$(grep -cFf secrets report) $(stat -c %a report)" "0 600" "it has no secret, and is private"
fails "a report that cannot be written is an error" "cannot write /dev/full" claudefs doctor --report /dev/full

is_asked() { [ "$(grep -c ' /run/claudefs/' /proc/net/unix)" -gt "$sockets" ]; }
suspend_pid "$client"
sockets=$(grep -c ' /run/claudefs/' /proc/net/unix)
claudefs doctor >resumed &
doctor=$!
try "doctor waits for a stopped client" wait_for 10 is_asked
suspend_pid $doctor
kill -CONT "$client" $doctor
wait $doctor
lacks "an interrupted read does not blame the client" "does not answer" cat resumed

try "unmount" claudefs umount mnt
fails "an ordinary user is told how to get credentials" "Permission denied: run this as root" \
	setpriv --reuid 1001 --regid 1001 --clear-groups claudefs health

claudefs mount -f -o "cachedir=$T_DIR/cache,cache=none" 127.0.0.1 mnt 2>client.log &
client=$!
wait_for 30 claudefs status mnt >/dev/null
kill -KILL $client
wait $client
try "a killed client leaves a dead mount" wait_for 30 sh -c 'stat mnt 2>&1 | grep "not connected"'
like "$(claudefs doctor --json)" 'mnt has died: run umount -l.*"verdict": "problems"' \
	"doctor reports that"
fails "and so does a mount over it" "has died; run umount -l" claudefs mount 127.0.0.1 mnt
try "the advice works" umount -l mnt

bash -c "$(sed -n 's/^To stop it: //p' printed)"
try "the printed command stops the server" wait_for 30 is_absent site/conf.pid
like "$(claudefs doctor)" "problem +cannot reach 127.0.0.1:9510: Connection refused.*verdict +not ready" \
	"doctor then names it"
done_testing
