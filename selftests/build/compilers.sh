#!/bin/bash
# Every source compiles without a warning, with gcc and with clang. The long lane also optimizes and
# links all of them with both.
# lane: gate,long
# parallel: background
# timeout: 10800
# shellcheck source=selftests/lib/tap.sh
. "$T_TOP/selftests/lib/tap.sh"

cd "$T_TOP" || exit 1
unset MAKEFLAGS MFLAGS MAKELEVEL
if in_gate; then
	try "gcc" make tests-build TEST_VARIANTS='gate asan'
	try "clang" make check-clang
else
	try "gcc and clang" make check-build
fi
done_testing
