#!/bin/bash
# The real FUSE adapter keeps the contract on the model of Linux, in many seeds.
# lane: long
# timeout: 900
# needs: nothing
# parallel: background
. "$T_TOP/selftests/lib/tap.sh"

TMPDIR=$T_DIR tap_from "$T_PROGS/clientsim" --with kernel --seeds 200
done_testing
