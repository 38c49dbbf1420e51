#!/bin/bash
# The fleet simulator's operator makes mistakes with the bucket.
# lane: long
# needs: nothing
# timeout: 900
# parallel: background
. "$T_TOP/selftests/lib/tap.sh"

simulate() { tap_from "$T_PROGS/fleet" --s3 --operator "$@"; }
# These begin with an old clone, a wipe and a misplaced encryption key.
simulate --start 3
simulate --start 14
simulate --start 20 --replay
# An election follows after a full bucket has cost the newest point its deleted files.
simulate --start 852033033 --nodes 4
# A server reports the path of its missing key file.
simulate --start 873946133 --replay
simulate --start "$T_SEED" --seeds "$(long 35 300)"
simulate --start "$T_SEED" --seeds 2 --replay
done_testing
