#!/bin/bash
# Real clients keep the contract under faults, and a seed replays exactly.
# lane: long
# timeout: 900
# needs: nothing
# parallel: background
. "$T_TOP/selftests/lib/tap.sh"

simulate() { TMPDIR=$T_DIR tap_from "$T_PROGS/clientsim" "$@"; }

simulate --seeds 20 --replay
simulate --start 21 --seeds 500
done_testing
