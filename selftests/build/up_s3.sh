#!/bin/bash
# `make up S3=1` tiers to a local radosgw, with one server or three and TLS, and keeps its data.
# lane: long
# timeout: 900
# net: host
# Only the installation needs the host's network.
if [ "${1-}" != isolated ] && [ "$T_ISOLATED" ]; then
	"$T_TOP/scripts/s3-server.sh" install && exec unshare --net "$0" isolated
	exit
fi
[ -z "$T_ISOLATED" ] || ip link set lo up
. "$T_TOP/selftests/lib/tap.sh"

export UP=$T_DIR/one MNT=$T_DIR/mnt BIN=$T_BIN
up() { "$T_TOP/scripts/up.sh" 2>&1; }
down() { "$T_TOP/scripts/down.sh" 2>&1; }
off_flash() { claudefs s3 status mnt | grep -q '9.0 MiB only in S3'; }
survives() { # what is up
	try "a file is stored" dd if=data of=mnt/data conv=fsync bs=1M
	try "and evicted" claudefs s3 evict mnt/data
	try "from flash" wait_for 30 off_flash
	like "$(up)" "^already up.*s3: +bucket" "a second call changes nothing"
	like "$(down)" "^down" "all stop"
	is "$(pgrep -cf "$UP/")" 0 "no process is left"
	like "$(S3=0 up)" "is for S3=1" "S3 cannot be turned off"
	like "$(up)" "^mounted at.*s3: +bucket" "it starts again without S3=1"
	try "with the file" cmp data mnt/data
	like "$(down)" "^down" "and stops"
}
cleanup down
head -c 9M /dev/urandom >data

like "$(up)" "^mounted at" "one server starts without S3"
like "$(S3=1 up)" "run make down first" "S3 cannot be added while it runs"
like "$(down)" "^down" "it stops"
like "$(S3=1 up)" "mounted at.*s3: +bucket" "and starts with S3"
survives

UP=$T_DIR/three
export CLAUDEFS_TLS=$UP/tls/admin
like "$(S3=1 NODES=3 TLS=1 up)" "mounted at.*tls: .*s3: +bucket" "three servers start with TLS and S3"
survives
done_testing
