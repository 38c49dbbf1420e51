#!/bin/bash
# The real FUSE adapter keeps the contract on the model of Linux, and such a seed replays exactly.
# lane: gate
# needs: nothing
# parallel: background
. "$T_TOP/selftests/lib/tap.sh"

simulate() { TMPDIR=$T_DIR tap_from "$T_PROGS/clientsim" --with kernel "$@"; }

simulate --seed 1 --replay
done_testing
