# labels.sh: a part of ../knfsd.sh. SELinux labels, with a policy that forbids only reading secret_t.
# A policy cannot be unloaded, so this part comes last.
# shellcheck shell=bash

label() { getfattr --only-values -n security.selinux "$1" | tr -d '\0'; }
cat >policy.conf <<-END
	class process
	class file
	sid kernel
	sid security
	sid unlabeled
	class process { transition dyntransition }
	class file { read }
	type any_t;
	type shared_t;
	type secret_t;
	allow any_t any_t:process *;
	allow any_t { any_t shared_t }:file read;
	role r;
	role r types any_t;
	user u roles r;
	sid kernel u:r:any_t
	sid security u:object_r:any_t
	sid unlabeled u:object_r:any_t
	fs_use_xattr fuseblk u:object_r:any_t;
	genfscon nfs4 / u:object_r:any_t
END
mount -t selinuxfs selinuxfs /sys/fs/selinux
try "a policy is compiled" checkpolicy -U allow -o policy policy.conf
try "and enforced" sh -c 'dd if=policy of=/sys/fs/selinux/load bs=1M && echo 1 >/sys/fs/selinux/enforce'

mkdir a/labels && echo text >a/labels/secret && setfattr -n security.selinux -v u:object_r:secret_t a/labels/secret
CLUSTER_ADDR=$CLUSTER_ADDR:/data/labels cluster_mount gl
try "a mount made under the policy is exported" nfs export --no-root-squash --security-label gl 127.0.0.1
nfs_mount gl l
is "$(label l/secret)" u:object_r:secret_t "NFS shows the label that a native mount has set"
like "$(cat l/secret 2>&1)" "Permission denied" "it is enforced"
echo text >l/shared
try "a label is set over NFS" setfattr -n security.selinux -v u:object_r:shared_t l/shared
is "$(label a/labels/shared) $(cat l/shared)" "u:object_r:shared_t text" "the native mount shows it"
python3 -c "open('/proc/thread-self/attr/fscreate', 'w').write('u:object_r:shared_t'); open('l/created', 'w')"
is "$(label a/labels/created)" u:object_r:shared_t "a file is created with a label"
umount l
nfs unexport gl
cluster_umount gl
