# durable.sh: a part of ../knfsd.sh. What the server has confirmed survives the death of its mount.
# shellcheck shell=bash

mkdir -m 1777 a/durable
CLUSTER_ADDR=$CLUSTER_ADDR:/data/durable cluster_mount gd writeback_delay=3600
nfs export --no-root-squash gd 127.0.0.1 && nfs_mount gd d
for name in extended reserved punched; do echo stored >d/$name; done
echo unstable >gd/dated # an NFS client would commit its own writes first
try "an NFS client changes files" sh -ec 'truncate -s 5000 d/extended; fallocate -l 5000 d/reserved
	fallocate -p -l 2 d/punched; touch -m -d @1234 d/dated; cp d/extended d/copied'
umount d
nfs unexport gd
cluster_kill9 gd
is "$(stat -c %s a/durable/{extended,reserved,copied} | xargs)" "5000 5000 5000" "SETATTR, ALLOCATE and COPY are durable"
is "$(tr '\0' . <a/durable/punched)" ..ored "so is DEALLOCATE"
is "$(stat -c %Y a/durable/dated)" 1234 "and the mtime of a file with dirty data"
