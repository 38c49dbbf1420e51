#!/bin/bash
# `claudefs nfs export` with the kernel's NFS server and client: NFS 4.2, programs, POSIX, failures.
# T_PARTS="handles deaths" runs only those parts of guest/knfsd.sh.
# lane: vm
# timeout: 2700
# parallel: yes
# net: host
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/cluster.sh"
. "$T_TOP/selftests/lib/vm.sh"
vm_need 7 nfs
vm_kmod 7
# The part `deaths` kills a client during a COMMIT. FUSE ends that with ECONNABORTED or ENOTCONN,
# which knfsd reports as EIO after one warning.
vm_tap_steady --expect 'non-standard errno: -10[37]|WARNING: .*nfsd/vfs.c.* (nfsd_commit|nfserrno)' \
	--timeout 2400 --append lsm=selinux --disk "$T_DIR/scratch,size=8G" -- \
	"$T_TOP/selftests/nfs/guest/knfsd.sh" "$(readlink -f "${VM_CACHE:-$T_TOP/build/dl/vm}/nfs")" \
	"${vm_module%/*}/claudefs_nfsd.ko"
done_testing
