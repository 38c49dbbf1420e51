#!/bin/bash
# rdma.sh: the RDMA transport beside ib_write_bw, on soft-RoCE. The VM's clock counts instructions,
# so the ratios do not depend on the host's load.
. "$T_TOP/tools/bench/harness/part.sh"

((RDMA_MIB >= 10)) || die "RDMA_MIB must be at least 10"
boot_vm --cpus 1 --icount -- tools/bench/net.d/rdma_guest.sh "$RDMA_MIB"
finish
