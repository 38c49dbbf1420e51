#!/bin/bash
# Every program and test program compiles and links without a warning, with gcc and with clang.
# lane: gate
# parallel: yes
# timeout: 1800
# shellcheck source=selftests/lib/tap.sh
. "$T_TOP/selftests/lib/tap.sh"

cd "$T_TOP" || exit 1
unset MAKEFLAGS MFLAGS MAKELEVEL
try "gcc" make VARIANT=release CC=gcc everything
# Unlike those of gcc, the warnings of clang do not depend on the optimizer.
try "clang" make VARIANT=release CC=clang CFLAGS=-O0 O="${T_BIN%/release/bin}/clang-O0" everything
done_testing
