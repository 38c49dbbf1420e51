#!/bin/bash
# The fleet simulator with corruption on a new target, with an S3 tier, and with --split.
# lane: long
# needs: nothing
# parallel: background
. "$T_TOP/selftests/lib/tap.sh"

tap_from "$T_PROGS/fleet" --start 13 --seeds 1
tap_from "$T_PROGS/fleet" --s3 --start 3 --seeds 3
tap_from "$T_PROGS/fleet" --split --start 4 --seeds 1
done_testing
