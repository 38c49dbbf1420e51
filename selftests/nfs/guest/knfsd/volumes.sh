# volumes.sh: a part of ../knfsd.sh. Snapshots and quotas through the kernel's NFS server.
# shellcheck shell=bash

mkdir p/kept && echo before >p/kept/file
try "an NFS client takes a snapshot" mkdir p/kept/.snap/s
echo after >p/kept/file
exportfs -f && echo 3 >/proc/sys/vm/drop_caches
is "$(cat {a,p,n}/kept/.snap/s/file p/kept/file | xargs)" "before before before after" "all clients read it"
try "it can be locked for reading" flock -s p/kept/.snap/s/file true
like "$(touch p/kept/.snap/s/new 2>&1)" "Read-only" "it is read-only"
like "$(rmdir n/kept/.snap/s 2>&1)" "not permitted" "squashed root cannot delete it"
try "its owner can" rmdir p/kept/.snap/s
mkdir a/home && chown 1000 a/home && mkdir a/home/.snap/roots
as_owner() { setpriv --reuid 1000 --regid 1000 --clear-groups "$@"; }
like "$(as_owner rmdir p/home/.snap/roots 2>&1)" "not permitted" "a user cannot delete root's snapshot"
chown 0 a/home
like "$(as_owner rmdir p/home/.snap/roots 2>&1)" "not permitted" "nor once root owns the directory"
rmdir a/home/.snap/roots

claudefs quota set a/kept --bytes 1M
like "$(dd if=/dev/zero of=p/kept/large bs=64K count=32 conv=fsync status=none 2>&1)" "quota exceeded" "a quota refuses NFS writes"
is "$(df --output=size p/kept | xargs)" "1K-blocks 1024" "and df shows it"
sync -f p 2>/dev/null # the NFS client still has the refused pages, and would spin on them at shutdown
