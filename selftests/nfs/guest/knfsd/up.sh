# up.sh: a part of ../knfsd.sh. `make up NFS=1`, with the host's NFS server and with one of its own.
# shellcheck shell=bash

trial() { UP=$T_DIR/up MNT=$T_DIR/mnt BIN=$T_BIN PORT=9520 "$T_TOP/scripts/$1.sh" 2>&1; }
use_trial() { # WHAT
	local out
	out=$(NFS=1 trial up)
	like "$out" "nfs: +mount -t nfs .* # knfsd" "$1: make up prints a mount command"
	read -ra command <<<"$(sed -n 's/^nfs: *\(.*\) MOUNTPOINT.*/\1/p' <<<"$out")"
	try "$1: it works" "${command[@]}" trial
	echo "$1" >trial/f
	is "$(cat mnt/f)" "$1" "$1: ./mnt has the same files"
	like "$(trial up)" "^already up.*nfs: " "$1: a second make up changes nothing"
	umount trial
}

mkdir trial
use_trial "running server"
like "$(trial down)" ^down "make down"
try "leaves that server and its exports" ls p n

knfsd_stop
helpers=$(pidof rpc.mountd nfsdcld)
for pid in $helpers; do stop_pid "$pid"; done
NFS_PORT=2050 use_trial "own server"
is "$(ss -Hltn 'sport = :2050 or sport = :2049' | awk '{print $4}')" 127.0.0.1:2050 "it listens on loopback only"
like "$(trial down)" ^down "make down"
is "$(cat /proc/fs/nfsd/threads)$(pidof rpc.mountd nfsdcld)$(grep -l /up/ /etc/exports.d/* /proc/mounts)" 0 \
	"stops it, and leaves no helper, export or mount"
nfsdcld && rpc.mountd --no-nfs-version 3 && knfsd_start
