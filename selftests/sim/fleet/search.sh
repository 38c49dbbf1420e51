#!/bin/bash
# The operations search: commands and faults together keep the rules, and a seed replays exactly.
# The gate runs the seeds that `make choose-seeds` has selected.
# lane: gate,long
# needs: nothing
# timeout: 3600
# parallel: background
. "$T_TOP/selftests/lib/tap.sh"

search() { tap_from "$T_PROGS/fleet" --search "$@"; }
regression() { search --basic --start "$1"; } # SEED
if in_gate; then
	tap_seeds sim/fleet/search
	search --start 2 --replay
else
	# A node gives up one slot of a group and takes another.
	regression 36069
	# A shard is added on a drive that has just been replaced. A node is added and removed at once.
	regression 720470
	# One of four voters is removed.
	regression 800560
	# The journal drive fails in a server that has a replica of every group.
	regression 802059
	# Groups move off a drive that has been replaced by an empty one.
	regression 802424
	# This one has an encrypted bucket.
	regression 1779
	# ok-to-stop is asked while a member leaves its shard without a replacement.
	search --start 31110449
	# A wrong bit hides an object from the backfill of a replaced drive.
	search --start 31120635
	# A node is down while fallocate has reserved most of the free space.
	search --start 31122273
	# The only copy of an uncommitted object is misread while a drain runs and replicas are added.
	search --start 31121612
	# A replaced drive has room for a new member, but not for its checkpoint too.
	search --start 31140132
	# A node is removed while its member replaces another one.
	search --start 31140969
	# A state is damaged while its last pages are free, and its file ends before them.
	search --start 31142073
	# The wrong bit is in the key of a file that a user then moves to the trash.
	search --start 31142363
	# ok-to-stop is asked for the new holder of a slot whose previous holder is down.
	search --start 518
	# A rebuild could complete only groups that have a full target.
	search --start 32001291
	# ok-to-stop is asked while a target verifies all its objects.
	search --start 32002265
	# Only the cleaner finds out that unreadable objects strand the space which statfs has called free.
	search --start 32010786
	# A late handover raises the term of a member that cannot win, and the old leader dies.
	search --start 32020906
	# A drain is asked for while a replaced drive is still empty.
	search --start 32030711
	# A member restarts with a new state, which is damaged before its first pass.
	search --start 32031065
	# ok-to-stop is asked while a new shard goes from one voter to two.
	search --start 32041033
	# The space that an outage withholds is underestimated, and trash expires.
	search --start 32050447
	# A drained target keeps its member until a node in a crowded rack has space for it.
	search --start 32062352
	# A shard is down while a group is counted whose new target is full.
	search --start 32062532
	# A drain is undone while a lost object keeps its group moving.
	search --start 33111266
	# A leader hands over to a server that has just died, and nodes restart afterwards.
	search --start 33111476
	# Two files expire for a shortage, and free three times their size.
	search --start 33202536
	# A deletion has missed a target that was cut off, and the trash waits for it in a shortage.
	search --start 34002712
	# A new leader has not yet heard of a server that has died.
	search --start 34002156
	# A drain comes before the leader has heard that the cluster was emptied.
	search --start 35001226
	# Deleted files resume an earlier command's moves, which lower the tolerance.
	search --start 35100616
	# A journal takes the segment that kept space from being short, just before an outage.
	search --start 33212718
	# A full target blocks a drain until the emptied trash has been deleted.
	search --start 33202950
	# A drain brings a shard's journal to the last target, whose cleaner then opens a segment.
	search --start 33302057
	# The map changes while the free space is written.
	search --start 33406129
	# Journals have shrunk some targets since their weights were taken, and another is removed.
	search --start 20244035
	# What finished moves have left on their sources does not expire the trash.
	search --start 20014000
	# A new weight is about to put every group on the node that ok-to-stop is asked about.
	search --start 20040029
	# The journals of a shard that gets a new member take space beside a blocked rebuild.
	search --start 20095003
	# Dead objects are deleted as soon as their holder returns, so that the trash can expire.
	search --start 20178012
	# Journals and writers take the space that the preview of a drain has left.
	search --start 20180012
	# A prober gives up a connection attempt in an outage, and proves the link soon afterwards.
	search --start 166392854
	# A scrub books a crawling drive just before the cluster is to come to rest.
	search --start 81923339
	# Groups are counted while a shard is down, and a drain goes on after its return.
	search --start 81923519
	search --basic --start 16 --replay
	# Added shards learn the tag of an encrypted bucket's data key, which a replay must repeat.
	search --start 516775613 --replay
	# A journal takes the last free segment. The space is written just after a node's return.
	for seed in 802039 803286; do regression $seed; done
	search --start "$T_SEED" --seeds "$(long 1000 2000)"
	search --start "$T_SEED" --seeds 10 --replay
fi
done_testing
