#!/bin/bash
# compiler.sh: prints "gcc" or "clang" for the compiler CC. If that is too old, it prints what to install.
# shellcheck disable=SC2086 # CC is a list of words
read -r clang gcc < <(echo __clang_major__ __GNUC__ | $CC -E -P -xc - 2>/dev/null | grep .)
if [[ $clang =~ ^[0-9]+$ ]] && ((clang >= 22)); then
	echo clang
elif [[ $clang = __clang_major__ ]] && ((gcc >= 16)); then
	echo gcc
elif [[ $CC = *clang* ]]; then
	echo "$CC is not clang 22 or later: install clang-22, and run make CC=clang-22"
else
	echo "$CC is not GCC 16 or later: install gcc-16 and export GCC=gcc-16, or export GCC=\$(scripts/conda-gcc.sh)"
fi
