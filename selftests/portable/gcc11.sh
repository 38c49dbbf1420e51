#!/bin/bash
# The oldest system, as in RHEL 9: gcc 11, glibc 2.34, libcurl 7.76 and the headers of Linux 5.14.
# lane: portable
# timeout: 2400
# net: host
# needs: nothing
# shellcheck source=selftests/lib/tap.sh
. "$T_TOP/selftests/lib/tap.sh"
# shellcheck source=selftests/portable/matrix.sh
. "$T_TOP/selftests/portable/matrix.sh"

matrix_prepare 11 2.34 7.76
is "$(matrix_macro linux/version.h 'LINUX_VERSION_MAJOR LINUX_VERSION_PATCHLEVEL')" "5 14" "with Linux 5.14's headers"
matrix_compile COMPLETE=1
done_testing
