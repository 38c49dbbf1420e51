#!/bin/bash
# The drive search: the samples that `make choose-seeds` has selected and one broad sample in the
# gate, and a dense sample of one seed in the long lane.
# lane: gate,long
# needs: nothing
# parallel: background
# timeout: 3600
. "$T_TOP/selftests/lib/tap.sh"

if in_gate; then
	tap_seeds drives
	tap_from "$T_PROGS/../drives/search" 1 900
	try "writes that wait for the first flush fail when it does" \
		"$T_PROGS/../drives/search" 120000079 case 58464
	try "a block that dies during a start costs no other object of its pack" \
		"$T_PROGS/../drives/search" 310000143 case 419855
	try "a write does not wait for room that cannot be measured" \
		"$T_PROGS/../drives/search" 930000204 case 29568
else
	tap_from "$T_PROGS/../drives/search" "$T_SEED" 4
fi
done_testing
