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
full_size() { SIM_LIMITS='' search --start "$1"; }  # SEED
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
	full_size 31110449
	# A wrong bit hides an object from the backfill of a replaced drive.
	full_size 31120635
	# A node is down while fallocate has reserved most of the free space.
	full_size 31122273
	# The only copy of an uncommitted object is misread while a drain runs and replicas are added.
	full_size 31121612
	# A replaced drive has room for a new member, but not for its checkpoint too.
	full_size 31140132
	# A node is removed while its member replaces another one.
	full_size 31140969
	# A state is damaged while its last pages are free, and its file ends before them.
	full_size 31142073
	# The wrong bit is in the key of a file that a user then moves to the trash.
	full_size 31142363
	# ok-to-stop is asked for the new holder of a slot whose previous holder is down.
	full_size 518
	# A rebuild could complete only groups that have a full target.
	full_size 32001291
	# ok-to-stop is asked while a target verifies all its objects.
	full_size 32002265
	# Only the cleaner finds out that unreadable objects strand the space which statfs has called free.
	full_size 32010786
	# A late handover raises the term of a member that cannot win, and the old leader dies.
	full_size 32020906
	# A drain is asked for while a replaced drive is still empty.
	full_size 32030711
	# A member restarts with a new state, which is damaged before its first pass.
	full_size 32031065
	# ok-to-stop is asked while a new shard goes from one voter to two.
	full_size 32041033
	# The space that an outage withholds is underestimated, and trash expires.
	full_size 32050447
	# A drained target keeps its member until a node in a crowded rack has space for it.
	full_size 32062352
	# A shard is down while a group is counted whose new target is full.
	full_size 32062532
	# A drain is undone while a lost object keeps its group moving.
	full_size 33111266
	# A leader hands over to a server that has just died, and nodes restart afterwards.
	full_size 33111476
	# Two files expire for a shortage, and free three times their size.
	full_size 33202536
	# A deletion has missed a target that was cut off, and the trash waits for it in a shortage.
	full_size 34002712
	# A new leader has not yet heard of a server that has died.
	full_size 34002156
	# A drain comes before the leader has heard that the cluster was emptied.
	full_size 35001226
	# Deleted files resume an earlier command's moves, which lower the tolerance.
	full_size 35100616
	# A journal takes the segment that kept space from being short, just before an outage.
	full_size 33212718
	# A full target blocks a drain until the emptied trash has been deleted.
	full_size 33202950
	# A drain brings a shard's journal to the last target, whose cleaner then opens a segment.
	full_size 33302057
	# The map changes while the free space is written.
	full_size 33406129
	# Journals have shrunk some targets since their weights were taken, and another is removed.
	full_size 20244035
	# What finished moves have left on their sources does not expire the trash.
	full_size 20014000
	# A new weight is about to put every group on the node that ok-to-stop is asked about.
	full_size 20040029
	# The journals of a shard that gets a new member take space beside a blocked rebuild.
	full_size 20095003
	# Dead objects are deleted as soon as their holder returns, so that the trash can expire.
	full_size 20178012
	# Journals and writers take the space that the preview of a drain has left.
	full_size 20180012
	# A prober gives up a connection attempt in an outage, and proves the link soon afterwards.
	full_size 166392854
	# A scrub books a crawling drive just before the cluster is to come to rest.
	full_size 81923339
	# Groups are counted while a shard is down, and a drain goes on after its return.
	full_size 81923519
	search --basic --start 16 --replay
	# Added shards learn the tag of an encrypted bucket's data key, which a replay must repeat.
	search --start 516775613 --replay
	# A journal takes the last free segment. The space is written just after a node's return.
	for seed in 802039 803286; do regression $seed; done
	# The trash expires for the backfill of a replaced drive.
	search --start 210000036 --nodes 6
	# The tolerance falls with a node's failure, although the log takes no new map.
	search --start 210000415 --nodes 7
	search --start "$T_SEED" --seeds "$(long 1000 2000)"
	search --start "$T_SEED" --seeds 10 --replay
fi
done_testing
