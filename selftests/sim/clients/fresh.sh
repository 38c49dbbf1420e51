#!/bin/bash
# The client simulator with sanitizers, and with seeds that follow from this run's seed.
# lane: long
# variant: asan
# timeout: 1500
# needs: nothing
# parallel: background
. "$T_TOP/selftests/lib/tap.sh"

simulate() { TMPDIR=$T_DIR tap_from "$T_PROGS/clientsim" "$@"; }

simulate --start "$T_SEED" --seeds "$(long 100 2000)"
done_testing
