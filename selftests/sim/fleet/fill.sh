#!/bin/bash
# The fleet simulator fills clusters and empties them again.
# lane: long
# needs: nothing
# timeout: 900
# parallel: background
. "$T_TOP/selftests/lib/tap.sh"

fill() { tap_from "$T_PROGS/fleet" --fill "$@"; }
fill --start 1 # a voter that the quorum needs has little room for a checkpoint
fill --start 2 # drained journal targets
fill --start 10 # a voter that the state has outgrown
fill --start 159912120 # a checkpoint falls due just as a fetched one is installed
fill --start 210000440 --small # a checkpoint that would leave a voter no room for the next
fill --start 910000888 --small # a checkpoint must not fill the last segment of the cleaner
fill --start "$T_SEED" --seeds "$(long 40 400)"
done_testing
