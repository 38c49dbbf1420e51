#!/bin/bash
# `make up NODES=3 S3=1 TLS=1` keeps a source tree and a large file through one mistake of each class.
# lane: long
# timeout: 1500
# net: host
# Only the installation needs the host's network.
if [ "${1-}" != isolated ] && [ "$T_ISOLATED" ]; then
	"$T_TOP/scripts/s3-server.sh" install && exec unshare --net "$0" isolated
	exit
fi
[ -z "$T_ISOLATED" ] || ip link set lo up
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/fill.sh"

export UP=$T_DIR/up MNT=$T_DIR/mnt BIN=$T_BIN CLAUDEFS_TLS=$T_DIR/up/tls/admin
third=127.0.0.1:9512
servers=127.0.0.1:9510,127.0.0.1:9511,$third
uuid=$(</proc/sys/kernel/random/uuid)

up() { S3=1 NODES=3 TLS=1 "$T_TOP/scripts/up.sh" 2>&1; }
down() { "$T_TOP/scripts/down.sh" 2>&1; }
format() { claudefs format --size 512M --force --yes --cluster "$uuid" --target-id "$1" "up/node$1/store.img"; }
stop() { stop_pid "$(<"up/node$1/claudefsd.pid")" 120; }
start() { claudefsd --config "up/node$1/claudefsd.conf" --daemon; }
says() { claudefs health $third | grep -Eq "$1"; }
intact() { # WHAT: reads through a mount with an empty cache
	try "the cluster is healthy" wait_for 180 claudefs health $third
	rm -rf cache
	claudefs mount $servers fresh -o "cachedir=$T_DIR/cache,tls=$UP/tls/client"
	try "$1" diff -r --no-dereference original fresh/kept
	claudefs umount fresh
}
cleanup down

mkdir -p original fresh up/node{1,2,3}
cp -a "$T_TOP"/{server,client,docs} original
echo "3 $uuid 9510" >up/cluster # smaller disks than its own, to fill them
for i in 1 2 3; do format $i >format.log; done
like "$(up)" "mounted at.*tls: .*s3: +bucket" "three servers start with TLS and S3"
cp -a original mnt/kept
stop 3
cp --sparse=always up/node3/store.img old.img
start 3
head -c 128M /dev/urandom >original/large
try "the files are stored" dd if=original/large of=mnt/kept/large bs=1M conv=fsync

diag "an old disk, and then a replaced one"
stop 3
cp --sparse=always old.img up/node3/store.img
start 3
try "another server may stop" wait_for 180 claudefs node ok-to-stop 2 $third
stop 2
format 2 >format.log
start 2
intact "nothing is lost to the disks"

diag "a disk that is wiped while in use"
dd if=/dev/zero of=up/node1/store.img bs=1M count=64 conv=notrunc,fsync status=none
try "health reports it" wait_for 60 says '^health +degraded'
fails "no other server may stop" "replica|quorum|too few nodes|being recovered" claudefs node ok-to-stop 2 $third
stop 1 2>/dev/null
format 1 >format.log
start 1
intact "nothing is lost to the wiped disk"

diag "full metadata"
mkdir mnt/fill
fill_until_enospc mnt/fill xattr
fill_empty mnt/fill
intact "nothing is lost to full disks"

diag "a server with an outdated key"
try "the files are evicted" claudefs s3 evict mnt/kept
stop 3
sed 's/^aws_secret_access_key.*/&x/' up/s3/credentials >outdated
chmod 600 outdated
sed -i "s|^credentials_file.*|credentials_file = $T_DIR/outdated|" up/node3/claudefsd.conf
start 3
try "health reports it" wait_for 90 says 'secret key is wrong'
claudefs mount $servers fresh -o "cachedir=$T_DIR/cache-key,tls=$UP/tls/client"
try "the files are readable meanwhile" diff -r --no-dereference original fresh/kept
claudefs umount fresh
cat up/s3/credentials >outdated
intact "nothing is lost to the key"

diag "stolen credentials"
claudefs cert issue up/tls/ca admin thief thief >cert.log
try "they work" claudefs health --tls thief $third
claudefs cert revoke up/tls/ca thief >>cert.log
for i in 1 2 3; do
	cp up/tls/ca/ca.crl "up/tls/server$i"
	kill -HUP "$(<"up/node$i/claudefsd.pid")"
done
is_refused() { claudefs health --tls thief $third 2>&1 | grep -q revoked; }
try "until they are revoked" wait_for 60 is_refused
intact "nothing is lost to the revocation"
like "$(down)" "^down" "all stop"
done_testing
