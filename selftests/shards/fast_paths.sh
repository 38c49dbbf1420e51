#!/bin/bash
# BPF answers, gates and the kernel's NFS server in volumes on added shards.
# lane: vm
# timeout: 1200
# net: host
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/cluster.sh"
. "$T_TOP/selftests/lib/vm.sh"
vm_need 7 nfs
vm_kmod 7
vm_tap --cpus 1 --timeout 1000 --disk "$T_DIR/scratch,size=8G" -- "$T_TOP/selftests/shards/guest/shards.sh" \
	"$(readlink -f "${VM_CACHE:-$T_TOP/build/dl/vm}/nfs")" "${vm_module%/*}"
done_testing
