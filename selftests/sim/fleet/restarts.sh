#!/bin/bash
# The fleet simulator: a restart lists only the groups in which the server has missed a change, and
# after a power cut a rebuild does not wait for the count.
# lane: long
# needs: nothing
# parallel: background
. "$T_TOP/selftests/lib/tap.sh"

tap_from "$T_PROGS/fleet" --restarts
done_testing
