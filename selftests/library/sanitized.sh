#!/bin/bash
# libclaudefs under ASan and UBSan: the API program beside a mount.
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
library_build api "$T_TOP"/selftests/library/{api,api_*,check}.c
tap_from ./api "$CLUSTER_ADDR" "$T_DIR/a"
cluster_end
done_testing
