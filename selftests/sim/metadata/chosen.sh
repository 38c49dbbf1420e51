#!/bin/bash
# The simulator's seeds that reach the most rare states; `make choose-seeds` selects them.
# lane: gate
# needs: nothing
# parallel: background
. "$T_TOP/selftests/lib/tap.sh"

tap_seeds sim/metadata
# A write overtakes a compaction, and a client reads that range afterwards.
tap_from "$T_PROGS/sim" --basic --seed 5
# The cluster is founded with the requirement of encryption.
tap_from "$T_PROGS/sim" --seed 12 --nodes 3 --ms 2000
done_testing
