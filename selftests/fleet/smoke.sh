#!/bin/bash
# The fleet simulator: a small cluster under faults, and the directed tests.
# lane: gate
# needs: nothing
# parallel: background
# shellcheck source=selftests/lib/tap.sh
. "$T_TOP/selftests/lib/tap.sh"

tap_from "$T_PROGS/../fleet/fleet" --start 2 --seeds 1 --directed
tap_from "$T_PROGS/../fleet/fleet" --start 13 --seeds 1 # rot on a target that has just been filled
tap_from "$T_PROGS/../fleet/fleet" --s3 --start 3 --seeds 3
tap_from "$T_PROGS/../fleet/fleet" --split --start 4 --seeds 1
done_testing
