#!/bin/bash
# The newest system, as in Ubuntu 26.04: gcc 15, glibc 2.43 or later, and the newest clang for BPF.
# lane: portable
# timeout: 2400
# net: host
# needs: nothing
# shellcheck source=selftests/lib/tap.sh
. "$T_TOP/selftests/lib/tap.sh"
# shellcheck source=selftests/portable/matrix.sh
. "$T_TOP/selftests/portable/matrix.sh"

matrix_prepare 15 newest
try "the headers are those of glibc 2.43 or later" test "$(matrix_macro features.h __GLIBC_MINOR__)" -ge 43
matrix_once clang conda_create 'clang>=21'
clang=$(PATH=$matrix_dl/clang/bin:$PATH "$T_TOP/scripts/find-tool.sh" clang)
like "$clang" "^$matrix_dl/clang/" "the newest clang is found"
matrix_compile COMPLETE=1 BPF_CLANG="$clang"
done_testing
