#!/bin/bash
# The simulator's seeds that reach the most rare states; `make choose-seeds` selects them.
# lane: gate
# needs: nothing
# parallel: background
# shellcheck source=selftests/lib/tap.sh
. "$T_TOP/selftests/lib/tap.sh"

tap_seeds sim/metadata
# A write overtakes a compaction, and a client reads that range afterwards.
tap_from "$T_PROGS/sim" --basic --seed 5
done_testing
