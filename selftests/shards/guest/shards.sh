#!/bin/bash
# shards.sh UTILS MODULES: runs in the guest. Speaks TAP.
. "$T_TOP/selftests/lib/knfsd_guest.sh"
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/cluster.sh"
. "$T_TOP/selftests/lib/vm_bpf.sh"
. "$T_TOP/selftests/lib/shard_client.sh"

try "the modules load" insmod "$2/claudefs_fuse.ko" && insmod "$2/claudefs_gate.ko" || exit 1
LEASE_MS=20000 cluster_start
add_shards 2
cluster_mount w bpf=off,passthrough=off
volume_on 1 w/one
volume_on 2 w/one/two
mkdir w/one/two/dir
head -c 3M /dev/urandom >data
cp data w/one/two/large
touch w/one/f w/one/two/f w/one/two/dir/inside
cluster_umount w
cluster_mount w bpf=off,passthrough=off

cluster_mount a bpf=on
paths=(a/one a/one/f a/one/two a/one/two/f)
stat "${paths[@]}" >/dev/null
try "BPF answers across two junctions" wait_for 10 is_quiet a stat "${paths[@]}"
cold
is "$(stat -c %i "${paths[@]}" | xargs)" "$(stat -c %i "${paths[@]/#a/w}" | xargs)" "... with the daemon's inode numbers"
chmod 600 w/one/two/f
chmod 751 w/one/two
cold
is "$(stat -c %a a/one/two a/one/two/f | xargs)" "751 600" "recalls reach its maps"
pid=$(cluster_pid a)
is "$(cat /sys/fs/bpf/claudefs/*/sessions | grep -c " live $pid ")" 3 "the table has a row for each session"

try "a file on a shard is read" cmp data a/one/two/large
try "... and written" dd if=data of=a/one/copy bs=1M
is "$(mount_value a 'm["tiers"]["passthrough"]["gate_files"] > 0')" True "... through gates"
try "... coherently" cmp data w/one/copy

cluster_mount g
try "the root is exported" claudefs nfs export --no-root-squash g 127.0.0.1
try "the NFS server starts" knfsd_setup
cleanup umount -afl -t nfs4
try "... and is mounted" knfsd_mount "$T_DIR/g" n actimeo=0,lookupcache=none || exit 1
try "NFS: a file is copied between shards" cp n/one/two/large n/one/by-nfs
try "NFS: ... with the right content" cmp data w/one/by-nfs
exec 8<n/one/two/dir
knfsd_stop 8<&-
cluster_umount g 8<&-
cluster_mount g 8<&-
knfsd_start 8<&-
is "$(bounded ls "/proc/$$/fd/8/")" inside "NFS: a new gateway resolves a directory's handle, up through both junctions"
exec 8<&-
try "NFS: volumes are removed" rm -r n/one
try "unmounted" umount n
try "unexported" claudefs nfs unexport g
cluster_end
knfsd_stop
done_testing
