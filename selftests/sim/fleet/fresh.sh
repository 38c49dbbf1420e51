#!/bin/bash
# The fleet simulator with seeds that follow from this run's seed, and its costs by cluster size.
# lane: long
# timeout: 900
# parallel: background
. "$T_TOP/selftests/lib/tap.sh"

simulate() { tap_from "$T_PROGS/fleet" --start "$T_SEED" "$@"; }
simulate --seeds "$(long 30 150)"
simulate --seeds 2 --replay
simulate --seeds "$(long 1 5)" --nodes 50
simulate --s3 --seeds "$(long 60 300)"
simulate --s3 --seeds 2 --replay
simulate --split --seeds "$(long 10 60)"
simulate --split --seeds 1 --replay
simulate --directed --costs
done_testing
