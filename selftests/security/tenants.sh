#!/bin/bash
# Restricted certificates under real mounts, on a metadata server and two storage nodes: two tenants
# with id-mapped mounts, a read-only client and a root-squashed one.
# lane: gate
# parallel: yes
# timeout: 300
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/cluster.sh"
. "$T_TOP/selftests/lib/servers.sh"
. "$T_TOP/selftests/lib/coded.sh"
cd "$T_DIR" || exit 1

refused() { # WHAT REGEX COMMAND...
	local out rc=0
	out=$("${@:3}" 2>&1) || rc=$?
	like "status $rc: $out" "^status [1-9][0-9]*: [^"$'\n'"]*$2[^"$'\n'"]*\$" "$1"
}
issue() { claudefs cert issue "${@:2}" tls client "$1" "tls/$1"; } # NAME RESTRICTION...
mount_as() { CLUSTER_ADDR=$CLUSTER_ADDR:${2-/} cluster_mount "$1" "tls=$T_DIR/tls/$1${3:+,$3}"; }
as() { setpriv --reuid "$1" --regid "$1" --clear-groups "${@:2}"; }

T_TLS=1
coded_begin 'erasure = on'
coded_grow 3
issue red --confine /tenants/red
issue blue --confine /tenants/blue/
issue reader --read-only
issue squashed --root-squash
like "$(claudefs cert ls tls)" "blue /tenants/blue"$'\n'".*reader read-only" "cert ls shows restrictions"
refused "a directory must be absolute" "one absolute path" issue x --confine tenants
refused "... and have no dots" "one absolute path" issue x --confine /a/../b
refused "only clients are restricted" "only a client" claudefs cert issue --read-only tls admin x tls/x
mkdir tls/typo
cp tls/ca.crt tls/typo
openssl req -x509 -nodes -newkey ed25519 -subj /CN=typo/OU=claudefs-client/OU=claudefs-readonly \
	-CA tls/ca.crt -CAkey tls/ca.key -keyout tls/typo/tls.key -out tls/typo/tls.crt 2>openssl.log
refused "a misspelt restriction voids a certificate" "unit that is not valid" \
	claudefs status --tls tls/typo "$CLUSTER_ADDR"

head -c 9M /dev/urandom >data
cluster_mount all
mkdir -p all/tenants/{red/coded,blue} all/home
claudefs layout set all/tenants/red/coded 2+1
cp data all/tenants/red/gift
cp data all/tenants/red/coded/gift
cp data all/tenants/blue/secret
cluster_sync all

# ---- tenants
mkdir no
refused "a tenant cannot mount the root" "mount SERVER:/tenants/red" \
	claudefs mount -o "tls=$T_DIR/tls/red" "$CLUSTER_ADDR" no
refused "... nor get there with dots" "Permission denied" \
	claudefs mount -o "tls=$T_DIR/tls/red" "$CLUSTER_ADDR:/tenants/red/../blue" no
mount_as red /tenants/red nowsync
mount_as blue /tenants/blue
try "it reads what another client put there" cmp data red/gift
try "... erasure-coded too" cmp data red/coded/gift
mkdir red.ids blue.ids
if "$T_PROGS/idmap" "$T_DIR/red" "$T_DIR/red.ids" 100000 65536; then
	"$T_PROGS/idmap" "$T_DIR/blue" "$T_DIR/blue.ids" 200000 65536
	cleanup eval '! mountpoint -q red.ids || umount -l red.ids blue.ids'
	try "each works through its id-mapped mount" \
		as 100000 sh -c 'mkdir -p red.ids/a/b && cp data red.ids/a/b/own && ln red.ids/a/b/own red.ids/link'
	try "... the second too" as 200000 cp data blue.ids/own
	is "$(stat -c %u red.ids/link blue.ids/own all/tenants/red/link all/tenants/blue/own | xargs)" \
		"100000 200000 0 0" "the stored ids are those inside the containers"
	fails "one's root has no rights in the other's mount" "too large|Permission denied" as 100000 touch blue.ids/intruder
	try "an unconfined client reads their data" cmp data all/tenants/red/link
	umount red.ids blue.ids
else
	skip "this kernel has no id-mapped FUSE mounts" "id-mapped mounts"
fi

exec 5>>red/log 6<red/gift
echo one >&5
ln all/tenants/red/gift all/home/backup
cluster_kill9 server1 137
server_start 1 5>&- 6<&-
try "after a restart of the server, an open file with a second name is readable" cmp data /dev/fd/6
echo two >&5
mv all/tenants/red/log all/home/log
echo three >&5
exec 5>&- 6<&-
is "$(xargs <all/home/log)" "one two three" "an open file that is moved away loses no write"
fails "... but has no name for the tenant" "No such file" stat red/log
mv all/tenants/blue/secret all/tenants/red/
try "a file that is moved in is readable" cmp data red/secret
cluster_umount red
cluster_umount blue

# ---- read-only
mount_as reader
try "a read-only client reads" cmp data reader/home/backup
refused "... and its mount is read-only" "Read-only file system" touch reader/new
mount -i -o remount,rw reader
refused "... also when it is remounted" "Read-only file system" mkdir reader/new
refused "... for data too" "Read-only file system" dd if=data of=reader/home/log conv=notrunc,fsync status=none
cluster_umount reader

# ---- root squash
install -d -o 1000 -g 1000 all/home/user
install -d -m 1777 all/tmp
install -m 600 data all/home/private
install -m 600 data all/home/shared
install -m 666 data all/tmp/roots
install -m 4777 data all/tmp/program
setfacl -m u:1000:r all/home/shared
mount_as squashed / nowsync
try "a squashed client's users work as usual" \
	as 1000 sh -c 'cd squashed/home/user && mkdir d && cp ../../../data d/f && chmod 600 d/f && mv d/f g && rmdir d'
try "... and others see that" cmp data all/home/user/g
try "root creates files where all may" cp data squashed/tmp/new
is "$(stat -c %u:%g all/tmp/new)" 65534:65534 "... which belong to nobody"
try "... and reads what all may read" cmp data squashed/home/backup
try "a user reads by an ACL" as 1000 cmp data squashed/home/shared
refused "root's private file is not readable" "Permission denied" cat squashed/home/private
refused "root's directory is not writable" "Permission denied" touch squashed/home/new
refused "root's file is not writable" "Permission denied" dd if=data of=squashed/home/log conv=notrunc,fsync status=none
refused "... nor removable from a sticky directory" "not permitted" rm squashed/tmp/roots
refused "no file can be given to root" "not permitted" chown 0 squashed/tmp/new
echo x >>squashed/tmp/program
sync squashed/tmp/program
is "$(stat -c %a all/tmp/program)" 777 "a write drops root's set-user-ID bit"
cluster_umount squashed
cluster_umount all
servers_stop
try "the state is consistent" server_fsck 1
cluster_end
done_testing
