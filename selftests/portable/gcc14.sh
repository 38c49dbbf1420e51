#!/bin/bash
# gcc 14 and glibc 2.34, with mainline Linux 5.14's headers, which are older than those of Ubuntu 22.04.
# lane: portable
# timeout: 2400
# net: host
# needs: nothing
# shellcheck source=selftests/lib/tap.sh
. "$T_TOP/selftests/lib/tap.sh"
# shellcheck source=selftests/portable/matrix.sh
. "$T_TOP/selftests/portable/matrix.sh"

apt_mirror Debian >/dev/null || skip_all "needs Debian's archive"
matrix_prepare 14 2.34 7.76
matrix_mainline
matrix_compile COMPLETE=1
done_testing
