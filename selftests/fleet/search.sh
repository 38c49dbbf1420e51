#!/bin/bash
# The operations search: commands and faults together keep the rules, and a seed replays exactly.
# lane: gate,long
# needs: nothing
# timeout: 3600
# parallel: background
# shellcheck source=selftests/lib/tap.sh
. "$T_TOP/selftests/lib/tap.sh"

search() { tap_from "$T_PROGS/../fleet/fleet" --search "$@"; }
if in_gate; then
	# These have met a repair across an election, a reservation during a drain, a drain that
	# ends the tolerance of a rack, and a bad block whose object is in the bucket.
	for seed in 1101 853 1347 1779; do search --plain --start $seed; done
	# The last copy of an uncommitted object is corrupt; misreads keep a store from cleaning.
	# A rebuild is blocked among unevenly filled targets.
	for seed in 64 20327 20194; do search --plain --start $seed; done
	# A node gives up one slot of a group and takes another.
	search --start 36069
	# A node of a small rack is down, while coded data fills the large one.
	# A new leader has heard only of the fuller of two targets.
	for seed in 660017 661194; do search --plain --start $seed; done
	# A node moves to a rack of its own while added replicas are still empty.
	search --plain --start 661077
	# A shard is added on a drive that has just been replaced. A node is added and removed at once.
	search --start 720470
	# One of four voters is removed.
	search --start 800560
	# The journal drive fails in a server that has a replica of every group.
	search --start 802059
	# Groups move off a drive that has been replaced by an empty one.
	search --start 802424
	# This one has an encrypted bucket.
	search --start 1779
	search --start 16 --replay
else
	# A journal takes the last free segment. The space is written just after a node's return.
	for seed in 802039 803286; do search --start $seed; done
	search --start "$T_SEED" --seeds "$(long 1000 2000)"
	search --start "$T_SEED" --seeds 10 --replay
fi
done_testing
