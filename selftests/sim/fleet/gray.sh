#!/bin/bash
# The fleet simulator with parts that half work: drives, links and clocks.
# lane: gate,long
# needs: nothing
# timeout: 900
# parallel: background
. "$T_TOP/selftests/lib/tap.sh"

simulate() { tap_from "$T_PROGS/fleet" --gray "$@"; }
if in_gate; then
	simulate --start 1 --seeds 2
else
	simulate --start 1 --seeds 8
	simulate --start 166392605 --nodes 50 # The leader has the slow port.
	simulate --start "$T_SEED" --seeds "$(long 60 1000)"
	simulate --start "$T_SEED" --seeds 2 --replay
	simulate --start "$T_SEED" --seeds 2 --nodes 50
fi
done_testing
