#!/bin/bash
# `make up NFS=ganesha` starts a gateway, which libnfs uses, and `make down` stops it.
# nfs/knfsd tests the kernel's server.
# lane: long
# timeout: 900
# net: host
# Only the build needs the host's network.
if [ "${1-}" != isolated ] && [ "$T_ISOLATED" ]; then
	make -s -C "$T_TOP" VARIANT=release fsal >&2 && exec unshare --net "$0" isolated
	exit
fi
[ -z "$T_ISOLATED" ] || ip link set lo up
. "$T_TOP/selftests/lib/tap.sh"

export UP=$T_DIR/up MNT=$T_DIR/mnt BIN=$T_BIN
up() { "$T_TOP/scripts/up.sh" 2>&1; }
down() { "$T_TOP/scripts/down.sh" 2>&1; }
cleanup down

like "$(NFS=yes up)" "must be 0, 1, knfsd or ganesha" "a wrong value is refused"
if grep -qw nfsd /proc/filesystems || modprobe -nq nfsd 2>/dev/null; then kind=ganesha; else kind=1; fi
like "$(NFS=$kind TLS=1 up)" "mounted at.*nfs: +mount -t nfs .*127.0.0.1:/ .*# ganesha" "NFS=$kind prints the mount command"
echo text >mnt/f
is "$(nfs-cat 'nfs://127.0.0.1//f?version=4')" text "an NFS client reads the file system"
like "$(NFS=1 up)" "^already up.*nfs: " "a second call changes nothing"
like "$(NFS=0 up)" "run make down first" "the gateway cannot be changed while it runs"
like "$(down)" "^down" "all stop"
is "$(pgrep -cf "$UP/")" 0 "no process is left"
lacks "the next start has no gateway" nfs: up
done_testing
