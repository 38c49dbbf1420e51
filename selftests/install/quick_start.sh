#!/bin/bash
# The README's three servers with TLS, set up by its commands, one for each machine. Root and an
# ordinary user mount them, naming a follower first, and both keep writing when the leader dies.
# lane: long
# parallel: yes
# timeout: 400
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/cluster.sh"
. "$T_TOP/selftests/lib/servers.sh"

[ "$T_ISOLATED" ] || skip_all "no mount namespace"
[ -u "$(command -v fusermount3)" ] || skip_all "fusermount3 is not set-uid"
T_TLS=''
unset CLAUDEFS_TLS
servers_begin
# A directory stands for each machine, and a port for its address.
readme() { # MACHINE [OPTION...]: runs its command
	local command
	command=$(sed -e ':a; /\\$/ { N; s/\\\n */ /; ba }' "$T_TOP/README.md" | sed -n "s/^    $1# //p" |
		sed 's/10\.0\.0\./127.0.0.1:951/g; s/100G/1G/; s|/srv/claudefs.img|img|; s|/mnt/data|mnt|')
	mkdir -p "$1" && env -C "$1" bash -c "${command:-false} --config $T_DIR/$1/conf ${*:2}"
}
detach() { ! cluster_mounted "$1" || umount -l "$1"; }

out=$(readme server1 --state-dir state 2>&1)
read -r TOKEN2 TOKEN3 TOKEN4 < <(grep -oP -e '--token \K\S+' <<<"$out" | xargs)
export TOKEN2 TOKEN3 TOKEN4
try "the first server prints three tokens" test "$TOKEN4" || { diag "$out"; exit 1; }
for i in 2 3; do
	try "server $i is set up" readme server$i --state-dir state --listen 127.0.0.1:951$i || exit
done
for i in 1 2 3; do
	pgrep -f "claudefsd --daemon --config $T_DIR/server$i/conf" >"server$i.pid" && SERVERS+=("$i")
done
mount -t tmpfs cache /var/cache || exit
try "the client is set up and mounts" readme client1 || exit
cleanup detach "$T_DIR/client1/mnt"
try "it stores a file" dd if=/dev/urandom of=client1/mnt/first bs=1M count=1 conv=fsync
like "$(findmnt -no FSTYPE client1/mnt)" claudefs "on ClaudeFS"
try "and unmounts" claudefs umount client1/mnt
try "the cluster becomes healthy" wait_for 60 claudefs health --config server3/conf || exit
export CLAUDEFS_TLS=$T_DIR/server1/admin
leader=$(servers_leader)
addresses=127.0.0.1:951$((leader % 3 + 1)),127.0.0.1:951$(((leader + 1) % 3 + 1)),127.0.0.1:951$leader

# The user may be unable to reach the checkout, and /dev/fuse may not have its usual mode.
mount -t tmpfs run /run || exit
install "$T_BIN/claudefs" /run
mknod -m 666 /run/fuse c 10 229 && mount --bind /run/fuse /dev/fuse
as() { # UID COMMAND...
	env -u CLAUDEFS_TLS -C "/run/$1" PATH=/run:/usr/bin XDG_RUNTIME_DIR="/run/$1" TMPDIR="/run/$1" \
		setpriv --reuid "$1" --regid "$1" --clear-groups "${@:2}"
}
users=(0 65534)
printf '%s\n' root:x:0:0::/:/bin/sh user:x:65534:65534::/:/bin/false >/run/passwd # for fusermount3
mount --bind /run/passwd /etc/passwd || exit
head -c 3M /dev/urandom >/run/data
for user in "${users[@]}"; do
	mkdir -p "/run/$user/mnt"
	claudefs cert issue server1/ca client "client$user" "/run/$user/tls" >/dev/null
	chown -R "$user" "/run/$user"
	try "user $user mounts" as "$user" claudefs mount -o "tls=/run/$user/tls,cachedir=/run/$user/cache" "$addresses" mnt || exit
	cleanup detach "/run/$user/mnt"
	[ "$user" != 0 ] || chmod 1777 /run/0/mnt
	try "user $user writes" as "$user" dd if=/run/data of="mnt/before$user" bs=1M conv=fsync
done

kill -KILL "$(<"server$leader.pid")"
for user in "${users[@]}"; do
	try "user $user writes after the leader has died" as "$user" dd if=/run/data of="mnt/after$user" bs=1M conv=fsync
done
for user in "${users[@]}"; do
	# shellcheck disable=SC2016 # the inner shell expands it
	try "user $user reads all four files" as "$user" bash -ec \
		'for f in mnt/{before,after}{0,65534}; do cmp /run/data "$f"; done'
done
for user in "${users[@]}"; do try "user $user unmounts" as "$user" claudefs umount mnt; done
servers_kill
cluster_end
done_testing
