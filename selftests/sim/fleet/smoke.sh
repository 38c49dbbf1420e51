#!/bin/bash
# The fleet simulator: a small cluster under faults, and the directed tests. The gate has those of
# the scrub.
# lane: gate,long
# needs: nothing
# parallel: background
. "$T_TOP/selftests/lib/tap.sh"

if in_gate; then
	tap_from "$T_PROGS/fleet" --start 2 --scrub
else
	tap_from "$T_PROGS/fleet" --start 2 --seeds 1 --directed
fi
done_testing
