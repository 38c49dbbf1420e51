#!/bin/bash
# zero-init.sh: prints the option with which an initializer clears a whole union and all padding, if
# CC has it. Older compilers did that by themselves, and gcc 15 and later leave the stack's bytes.
option=-fzero-init-padding-bits=all
# shellcheck disable=SC2086 # CC is a list of words
if ${CC:-gcc} $option -Werror -fsyntax-only -xc /dev/null 2>/dev/null; then echo $option; fi
