#!/bin/bash
# gcc 13 and glibc 2.39, as in Ubuntu 24.04, and without the BPF programs.
# lane: portable
# timeout: 2400
# net: host
# needs: nothing
# shellcheck source=selftests/lib/tap.sh
. "$T_TOP/selftests/lib/tap.sh"
# shellcheck source=selftests/portable/matrix.sh
. "$T_TOP/selftests/portable/matrix.sh"

matrix_prepare 13 2.39
matrix_compile BPFTOOL=
done_testing
