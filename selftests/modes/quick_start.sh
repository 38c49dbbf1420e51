#!/bin/bash
# The README's three servers with TLS, set up by the commands that `cluster init` prints. Root and an
# ordinary user mount them, naming a follower first, and both keep writing when the leader dies.
# lane: long
# parallel: yes
# timeout: 400
# shellcheck source=selftests/lib/tap.sh
. "$T_TOP/selftests/lib/tap.sh"
# shellcheck source=selftests/lib/cluster.sh
. "$T_TOP/selftests/lib/cluster.sh"
# shellcheck source=selftests/lib/servers.sh
. "$T_TOP/selftests/lib/servers.sh"

[ "$T_ISOLATED" ] || skip_all "no mount namespace"
[ -u "$(command -v fusermount3)" ] || skip_all "fusermount3 is not set-uid"
T_TLS=''
unset CLAUDEFS_TLS
servers_begin
printed() { grep -e "^  claudefs $1" <<<"$out"; }

mkdir m1 m2 m3 # each stands for a machine
out=$(env -C m1 claudefs cluster init --listen 127.0.0.1:9511 --config conf --state-dir state \
	--size 1G --members 127.0.0.1:9511,127.0.0.1:9512,127.0.0.1:9513 img 2>&1)
try "credentials are issued" bash -ec "$(printed 'cert issue')" || exit
for i in 2 3; do
	try "server $i is set up" env -C m$i bash -c "$(printed "cluster init.*--listen 127.0.0.1:951$i")" || exit
done
for i in 1 2 3; do cp "m$i/conf" "$i.conf" && SERVERS+=("$i") && server_start "$i"; done
try "the cluster becomes healthy" wait_for 60 bash -c "$(printed health)" || exit
export CLAUDEFS_TLS=$T_DIR/m1/admin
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
detach() { ! cluster_mounted "$1" || umount -l "$1"; }
users=(0 65534)
printf '%s\n' root:x:0:0::/:/bin/sh user:x:65534:65534::/:/bin/false >/run/passwd # for fusermount3
mount --bind /run/passwd /etc/passwd || exit
head -c 3M /dev/urandom >/run/data
for user in "${users[@]}"; do
	mkdir -p "/run/$user/mnt"
	claudefs cert issue m1/ca client "client$user" "/run/$user/tls" >/dev/null
	chown -R "$user" "/run/$user"
	try "user $user mounts" as "$user" claudefs mount -o "tls=/run/$user/tls,cachedir=/run/$user/cache" "$addresses" mnt || exit
	cleanup detach "/run/$user/mnt"
	[ "$user" != 0 ] || chmod 1777 /run/0/mnt
	try "user $user writes" as "$user" dd if=/run/data of="mnt/before$user" bs=1M conv=fsync
done

cluster_kill9 "server$leader"
for user in "${users[@]}"; do
	try "user $user writes after the leader has died" as "$user" dd if=/run/data of="mnt/after$user" bs=1M conv=fsync
done
for user in "${users[@]}"; do
	# shellcheck disable=SC2016 # the inner shell expands it
	try "user $user reads all four files" as "$user" bash -ec \
		'for f in mnt/{before,after}{0,65534}; do cmp /run/data "$f"; done'
done
for user in "${users[@]}"; do try "user $user unmounts" as "$user" claudefs umount mnt; done
servers_stop $((leader % 3 + 1)) $(((leader + 1) % 3 + 1))
cluster_end
done_testing
