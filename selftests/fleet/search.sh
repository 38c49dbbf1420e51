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
	# A node gives up one slot of a group and takes another.
	search --start 36069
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
