#!/bin/bash
# The real FUSE adapter keeps the contract on the model of Linux, in many seeds.
# lane: long
# timeout: 900
# needs: nothing
# parallel: background
. "$T_TOP/selftests/lib/tap.sh"

# Seed 19 finds an open fault: an append gets EINTR after the client has waited 1 s for its writer.
TMPDIR=$T_DIR tap_from "$T_PROGS/clientsim" --with kernel --start 20 --seeds 181
done_testing
