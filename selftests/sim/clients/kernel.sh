#!/bin/bash
# The real FUSE adapter keeps the contract on the model of Linux, and such a seed replays exactly.
# lane: gate
# needs: nothing
# parallel: background
. "$T_TOP/selftests/lib/tap.sh"

simulate() { TMPDIR=$T_DIR tap_from "$T_PROGS/clientsim" --with kernel "$@"; }

simulate --seed 1 --replay
simulate --seed 196                     # the size changes while a file has only direct descriptors
simulate --seed 209                     # the reply to a chmod lowers the size before an append
simulate --seed 268                     # Linux 5.14 keeps the pages of a direct write
simulate --seed 2 --only --with appends # a later write overtakes the size in a reply
simulate --seed 8 --only --with locks   # sendfile follows a lock of the whole file
done_testing
