#!/bin/bash
# `claudefs nfs` with stand-ins for exportfs and the kernel: refusals, the files that it writes, and
# the calls that it makes. nfs/knfsd tests the real ones.
# lane: gate
# parallel: yes
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/cluster.sh"
cluster_real || skip_all "only ClaudeFS is exported"
[ "$T_ISOLATED" ] || skip_all "no mount namespace, in which /etc could be replaced"

nfs() { PATH=$T_DIR/bin "$T_BIN/claudefs" nfs "$@"; }
refused() { # WHAT STATUS REGEX ARGUMENT...: one line, and no change
	local before out status=0
	before=$(grep -r . /etc/exports.d /etc/sysctl.d leases /var/lib/nfs/etab 2>&1)
	out=$(nfs "${@:4}" 2>&1) || status=$?
	[ "$(grep -r . /etc/exports.d /etc/sysctl.d leases /var/lib/nfs/etab 2>&1)" = "$before" ] || out+=$'\nchanged'
	like "$status $(wc -l <<<"$out") $out" "^$2 1 claudefs nfs: .*$3" "$1"
}
field() { python3 -c "import json, sys; print(*(e['$1'] for e in json.load(sys.stdin)['exports']))"; }

cluster_start
cluster_mount a
cluster_mount b
mkdir bin a/sub
echo 1 >leases
: >filesystems
mkdir etc && cp -a /etc/{alternatives,ld.so.cache} etc
mount --bind etc /etc && mount -t tmpfs none /var/lib && mount -t tmpfs none /proc/fs &&
	mount --bind leases /proc/sys/fs/leases-enable && mount --bind filesystems /proc/filesystems || exit 1
mkdir /etc/exports.d /etc/sysctl.d /var/lib/nfs /proc/fs/nfsd
touch /proc/fs/nfsd/unlock_filesystem
echo 8 >/proc/fs/nfsd/threads
echo '/other host(ro)' | tee /etc/exports.d/other.exports >/var/lib/nfs/etab

refused "a kernel without nfsd" 1 CONFIG_NFSD export a host
printf 'nodev\tnfsd\n' >filesystems
refused "a host without exportfs" 1 nfs-kernel-server export a host
cat >bin/exportfs <<-'END'
	#!/bin/bash
	operand=${*: -1} PATH=/usr/bin:/bin
	entry="/${operand#*:/} ${operand%%:/*}"
	[ "$1" != -h ] || exit 1
	printf '%s\n' "$*" >>"$T_DIR/calls"
	[[ $operand != unknown:* || $1 = -u ]] || { echo "exportfs: Failed to resolve unknown"; exit 1; }
	others=$(grep -vxF "$entry" /var/lib/nfs/etab)
	if [ "$1" = -u ]; then echo "$others"; else printf '%s\n' "$others" "$entry"; fi >/var/lib/nfs/etab
END
chmod +x bin/exportfs

refused "no clients" 2 "name the clients" export a
for client in '' 'h(rw)' 'a b' $'a\n/ *' 10.0.0.0/33 10.0.0.0/ 10.1 '10.0.*' h:/etc -o @ '#' gss/krb5 "$(printf %0256dx 0)"; do
	refused "the client ${client@Q}" 2 "not a host" export -- a "$client"
done
refused "too many clients" 2 "more than 64" export a host{0..64}
refused "a missing directory" 1 "No such file" export absent host
mkdir 'x\040y'
refused "a path that nfs-utils would misread" 1 backslash export 'x\040y' host
refused "another file system" 1 "not a ClaudeFS mount point" export /etc host
refused "a directory inside a mount" 1 "not a ClaudeFS mount point" export a/sub host
for option in cache=cto cache=none nowsync local_lock=posix; do
	cluster_mount c $option
	refused "a mount with $option" 1 "mounted with ${option%=posix}" export c host
	cluster_umount c
done
refused "a client that exportfs rejects" 1 "Failed to resolve" export a host unknown
refused "unexport of something else" 1 "not exported" unexport a

: >calls
fsid=$(python3 -c "import hashlib, uuid
print(uuid.UUID(bytes=hashlib.sha256(uuid.UUID('$cluster_uuid').bytes + (1).to_bytes(8, 'little')).digest()[:16]))")
options=rw,root_squash,sync,no_subtree_check,mountpoint,fsid=$fsid
is "$(nfs export --json a host fd00::/64 host | field fsid)" "$fsid" "the fsid follows from the cluster and the directory"
is "$(grep -v '^#' "/etc/exports.d/claudefs-$fsid.exports" | cut -d' ' -f2-)" "-$options host fd00::/64" "the exports file"
is "$(cat calls)" "-i -o $options host:$T_DIR/a"$'\n'"-i -o $options [fd00::]/64:$T_DIR/a" "the calls of exportfs"
is "$(cat leases; grep -hv '^#' /etc/sysctl.d/*)" $'0\nfs.leases-enable = 0' "delegations are off, also after a reboot"
is "$(nfs ls --json | field problem)" None "ls finds no problem"
like "$(python3 -IS "$T_TOP/selftests/obs/on_terminal.py" 80 claudefs nfs ls)" 'fsid=[-0-9a-f]{36}' \
	"a terminal shows the fsid in one piece"
refused "the same directory at a second place" 1 "exported as" export b host
refused "a failed change keeps the export" 1 "Failed to resolve" export a host fd00::/64 new unknown
: >calls
nfs export --read-only --no-root-squash a host >/dev/null
is "$(cut -d, -f1,2 calls)" "-u [fd00::]/64:$T_DIR/a"$'\n-i -o ro,no_root_squash' "a change does not interrupt the clients that stay"

odd=$'x "y" #\n*(rw)'
mkdir "$odd" && mount --bind b/sub "$odd"
nfs export "$odd" host >/dev/null
is "$(grep -hF /x /etc/exports.d/claudefs-* | sed 's/ .*//; s,.*/,,')" 'x\040\042y\042\040\043\012\052\050rw\051' \
	"a path is escaped"
like "$(nfs ls --json | field dir)" $'/x "y" #\n\\*' "and read back"
try "unexport" nfs unexport "$odd"
is "$(cat leases)" 0 "delegations stay off while an export remains"
umount "$odd"

move() { claudefs volume move --yes b/volume --shard "$1"; }
claudefs shard add "$CLUSTER_ADDR" >/dev/null
claudefs volume create --shard 0 b/volume >/dev/null
mkdir -p b/volume/{a/b,c/d,e} bound
for dir in volume volume/c/d; do
	mount --bind "a/$dir" bound && nfs export bound host >/dev/null
	fails "the export of /$dir stops a move" "b/$dir: its NFS export .*:$T_DIR/bound would become stale" move 1
	[ $dir = volume ] || cp -a b/volume/c/d b/volume/copy
	nfs unexport bound && umount bound
done
try "unexport allows it, whatever was copied meanwhile" move 1
mount --bind a/volume/e bound && nfs export bound host >/dev/null && umount bound && nfs unexport bound
attribute=$(move 0 2>&1 | grep -o 'trusted[^ ]*')
try "the refusal names the mark of an export that is gone" setfattr -x "$attribute" b/volume/e
try "without which the volume moves" move 0
mount --bind -o ro a/volume bound
like "$(nfs export bound host 2>&1)" "warning: volume move and rmdir will not refuse" "an export that cannot be marked warns"
is "$(nfs unexport bound 2>&1)" "" "its unexport does not"
umount bound

mkdir -p b/tree/{other,shared/sub} b/empty && echo text >b/tree/shared/sub/file
setfattr -n user.note -v old b/tree/shared
claudefs trash on b >/dev/null
claudefs snapshot create b/tree plain >/dev/null
mount --bind a/tree/shared bound && nfs export bound host >/dev/null
claudefs snapshot create b/tree exported >/dev/null
setfattr -n user.note -v new b/tree/shared
try "an exported directory is rolled back" claudefs snapshot restore b/tree plain --force
is "$(getfattr --only-values -n user.note bound)" old "with its attributes"
fails "rm leaves it" "shared': Device or resource busy" rm -r b/tree/shared
try "so a restore" claudefs trash restore b/tree/shared/sub --since 1h
is "$(cat bound/sub/file)" text "fills the export again"
rm -r bound/sub
fails "no rename replaces it" "busy" mv -T b/empty b/tree/shared
cluster_mount c nowsync
touch c/tree/{1..100} && stat c/tree/shared >/dev/null
fails "a nowsync mount does not remove it" "busy" rmdir c/tree/shared
cluster_umount c
rmdir b/tree/.snap/before-restore-*
mkdir -p b/upper/.snap/s b/outer && mv b/tree/shared b/upper
fails "nor does a rollback to before it was there" "shared" claudefs snapshot restore b/upper s --force
mv b/upper/shared b/outer
fails "nor the removal of a tree above it" "exported over NFS" claudefs rm -r b/outer
mv b/outer/shared b/tree
nfs unexport bound && umount bound
try "after unexport, a rollback to the time of the export" claudefs snapshot restore b/tree exported --force
try "leaves it removable" claudefs rm -r b/tree/shared
mkdir b/kept && mount --bind a/kept bound && nfs export bound host >/dev/null && umount bound && nfs unexport bound

cluster_kill9 a
is "$(nfs ls --json | field problem)" "not a ClaudeFS mount point" "ls reports a mount that is gone"
try "which can be unexported" nfs unexport a
is "$(cat leases; find /etc/exports.d /etc/sysctl.d -type f)" $'1\n/etc/exports.d/other.exports' \
	"the last unexport undoes every change"
is "$(nfs export --json b host | field fsid)" "$fsid" "another mount has the same fsid"
sed -i s/sync/async/ /etc/exports.d/claudefs-*
refused "a file that was edited is not overwritten" 1 "changed by hand" export b host
cluster_end
try "fsck accepts the mark that has stayed" claudefs fsck --config claudefsd.conf
done_testing
