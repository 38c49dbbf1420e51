#!/bin/bash
# Real clients keep the contract in the seeds that were chosen for their rare states.
# lane: gate
# needs: nothing
# parallel: background
. "$T_TOP/selftests/lib/tap.sh"

tap_seeds sim/clients
TMPDIR=$T_DIR tap_from "$T_PROGS/clientsim" --seed 46 --with short-outages --replay
done_testing
