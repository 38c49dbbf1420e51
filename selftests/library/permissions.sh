#!/bin/bash
# libclaudefs grants and refuses what the kernel does on a mount, for the same users, groups, modes
# and ACLs, and leaves the same attributes behind. The library runs under ASan and UBSan.
# lane: ci
# parallel: yes
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/cluster.sh"
. "$T_TOP/selftests/lib/library.sh"

cluster_real || skip_all "the library needs a server"
cluster_start
cluster_mount a
library_use_asan
mkdir tmp
export TMPDIR=$T_DIR/tmp
library_build permissions "$T_TOP"/selftests/library/{permissions,check}.c
tap_from ./permissions "$CLUSTER_ADDR" "$T_DIR/a"
cluster_end
done_testing
