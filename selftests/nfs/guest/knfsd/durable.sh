# durable.sh: a part of ../knfsd.sh. What the server has confirmed survives the death of its mount.
# shellcheck shell=bash

mkdir -m 1777 a/durable
CLUSTER_ADDR=$CLUSTER_ADDR:/data/durable cluster_mount gd writeback_delay=3600
nfs export --no-root-squash gd 127.0.0.1 && nfs_mount gd d
for name in extended reserved punched; do echo stored >d/$name; done

commit() { dd if=/dev/zero of=d/committed bs=1M count=2 conv=fsync status=none; }
commit
echo dirty >gd/lost
suspend_pid "$(cluster_pid gd)"
cluster_evict gd
echo other >a/durable/lost
kill -CONT "$(cluster_pid gd)"
fails "a program on the gateway is told of lost data" "Input/output" sync gd/lost
errors=$(knfsd_errors d COMMIT)
try "an NFS client commits" commit
try "after a change of the write verifier" test "$(knfsd_errors d COMMIT)" -gt "$errors"

echo unstable >gd/dated # an NFS client would commit its own writes first
try "an NFS client changes files" sh -ec 'truncate -s 5000 d/extended; fallocate -l 5000 d/reserved
	fallocate -p -l 2 d/punched; touch -m -d @1234 d/dated; cp d/extended d/copied'
umount d
nfs unexport gd
cluster_kill9 gd
is "$(stat -c %s a/durable/{extended,reserved,copied} | xargs)" "5000 5000 5000" "SETATTR, ALLOCATE and COPY are durable"
is "$(tr '\0' . <a/durable/punched)" ..ored "so is DEALLOCATE"
is "$(stat -c %Y a/durable/dated)" 1234 "and the mtime of a file with dirty data"

# An export outlives its mount, whose successor can have other options.
early_ops() { claudefs status --json gd | jq .nowsync.operations; }
CLUSTER_ADDR=$CLUSTER_ADDR:/data/durable cluster_mount gd nowsync
exportfs -i -o rw,no_subtree_check,no_root_squash,fsid=77 "127.0.0.1:$T_DIR/gd" && nfs_mount gd d
# shellcheck disable=SC2016 # that shell expands it
try "an NFS client changes entries on a nowsync mount" sh -ec 'mkdir d/dir; cd d/dir
	for i in $(seq 20); do touch $i; chmod 600 $i; mv $i $i.new; ln -s $i $i.link; mkdir $i.dir; rm $i.new; done'
is "$(early_ops)" 0 "each change is logged before its reply"
mkdir gd/local && touch gd/local/{1..100}
try "unlike those of a local program" test "$(early_ops)" -gt 0
umount d
exportfs -u "127.0.0.1:$T_DIR/gd"
cluster_umount gd
