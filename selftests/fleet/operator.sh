#!/bin/bash
# The fleet simulator's operator makes mistakes with disks and state directories.
# lane: ci,long
# needs: nothing
# timeout: 900
# parallel: background
# shellcheck source=selftests/lib/tap.sh
. "$T_TOP/selftests/lib/tap.sh"

simulate() { tap_from "$T_PROGS/../fleet/fleet" --operator "$@"; }
if in_gate; then
	simulate --start 1 --seeds 7
else
	simulate --start "$T_SEED" --seeds "$(long 60 1000)"
	simulate --start "$T_SEED" --seeds 2 --replay
fi
done_testing
