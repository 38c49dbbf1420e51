#!/bin/bash
# The simulator with seeds that follow from this run's seed, in each of its modes.
# lane: long
# timeout: 1500
# parallel: background
. "$T_TOP/selftests/lib/tap.sh"

simulate() { tap_from "$T_PROGS/sim" --start "$T_SEED" --seeds "$@"; }
simulate "$(long 60 600)"
simulate "$(long 20 200)" --nodes 3
simulate "$(long 24 240)" --nodes 3 --snapshots
simulate "$(long 6 60)" --full
simulate "$(long 4 40)" --powercut --ms 2000
simulate "$(long 200 1000)" --volumes --ms 3000
simulate "$(long 20 200)" --volumes --nodes 3 --ms 3000
simulate "$(long 6 60)" --volumes --powercut --ms 2000
simulate "$(long 6 60)" --volumes --full --ms 3000
done_testing
