#!/bin/bash
# Seeds of the operations search that once failed with --plain. sim/fleet/search has the others.
# lane: long
# needs: nothing
# timeout: 900
# parallel: background
. "$T_TOP/selftests/lib/tap.sh"

search() { tap_from "$T_PROGS/fleet" --search --basic --plain --start "$1"; } # SEED
# These have met a repair across an election, a reservation during a drain, a drain that
# ends the tolerance of a rack, and a bad block whose object is in the bucket.
for seed in 1101 853 1347 1779; do search $seed; done
# The last copy of an uncommitted object is corrupt; misreads keep a store from cleaning.
# A rebuild is blocked among unevenly filled targets.
for seed in 64 20327 20194; do search $seed; done
# A node of a small rack is down, while coded data fills the large one.
# A new leader has heard only of the fuller of two targets.
for seed in 660017 661194; do search $seed; done
# A node moves to a rack of its own while added replicas are still empty.
search 661077
done_testing
