#!/bin/bash
# The fleet simulator: a small cluster under faults, and the directed tests.
# lane: gate
# needs: nothing
# parallel: background
# shellcheck source=selftests/lib/tap.sh
. "$T_TOP/selftests/lib/tap.sh"

tap_from "$T_PROGS/../fleet/fleet" --start 2 --seeds 1 --directed
done_testing
