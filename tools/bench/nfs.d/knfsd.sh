#!/bin/bash
# knfsd.sh: the kernel's NFS server in the test VM, whose clock counts instructions.
. "$T_TOP/tools/bench/harness/part.sh"

# With fast strings the clock would count every copied byte as an instruction.
export VM_CPU=max,la57=off,erms=off,fsrm=off,fzrm=off,fsrs=off,fsrc=off
utils=$(cd "$T_TOP" && realpath "${VM_CACHE:-build/dl/vm}/nfs")
boot_vm --icount --cpus 1 --mem 3G --disk "$T_DIR/scratch,size=16G" -- \
	tools/bench/nfs.d/knfsd_guest.sh "$utils" "$ROUNDS" "$MIB" "$COPY_MIB"
finish
