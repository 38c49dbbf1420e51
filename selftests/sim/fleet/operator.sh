#!/bin/bash
# The fleet simulator's operator makes mistakes with disks and state directories.
# lane: long
# needs: nothing
# timeout: 900
# parallel: background
. "$T_TOP/selftests/lib/tap.sh"

simulate() { tap_from "$T_PROGS/fleet" --operator "$@"; }
simulate --start "$T_SEED" --seeds "$(long 60 1000)"
simulate --start "$T_SEED" --seeds 2 --replay
done_testing
