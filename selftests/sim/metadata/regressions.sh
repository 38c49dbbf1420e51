#!/bin/bash
# Simulator seeds that once failed. With --basic, the optional faults do not alter their events.
# lane: long
# needs: nothing
# parallel: background
. "$T_TOP/selftests/lib/tap.sh"

# fsck must not take a torn, unacknowledged object in a zone for corruption.
tap_from "$T_PROGS/sim" --basic --nodes 3 --snapshots --start 1049 --seeds 1
# A staged object stays readable after a power cut has torn its destage.
tap_from "$T_PROGS/sim" --basic --volumes --ms 3000 --start 639886550 --seeds 1
# A seed replays although a fetched checkpoint has heap addresses in its pages.
tap_from "$T_PROGS/sim" --basic --volumes --nodes 3 --ms 3000 --start 777812639 --seeds 1
# A group has moved before the administrator has seen the new node.
tap_from "$T_PROGS/sim" --nodes 3 --start 132869533 --seeds 1
# A new holder is asked for an object before it has the map that names it.
tap_from "$T_PROGS/sim" --nodes 3 --start 469842125 --seeds 1
# A torn destage is not reported as damage while the staged object cannot be looked up.
tap_from "$T_PROGS/sim" --nodes 3 --snapshots --start 469842125 --seeds 1
done_testing
