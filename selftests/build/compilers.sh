#!/bin/bash
# Everything is optimized and linked without a warning, with gcc and with clang. In CI, the gate's own
# build shows the warnings of gcc, and lint those of clang.
# lane: long
# timeout: 3600
. "$T_TOP/selftests/lib/tap.sh"

cd "$T_TOP" || exit 1
unset MAKEFLAGS MFLAGS MAKELEVEL
try "gcc and clang" make check-build
done_testing
