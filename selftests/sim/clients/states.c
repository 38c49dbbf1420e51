// SPDX-License-Identifier: MIT
/* states.c - see states.h. It also counts the states that only the inside of a client shows. */
#include "selftests/sim/clients/states.h"

#include "client/core/outcome.h"
#include "client/data/dirty/dirty.h"
#include "client/data/writeback/job_i.h"
#include "client/fs/ahead/prefetch.h"
#include "client/fs/intents.h"
#include "selftests/sim/clients/mount.h"
#include "selftests/sim/clients/task.h"

const char *const state_names[STATES] = {
	[SAW_CALL] = "requests",
	[SAW_CACHED_PAGE] = "reads of cached pages",
	[SAW_CACHED_ENTRY] = "lookups of cached entries",
	[SAW_BLOCKED_DROP] = "invalidations that met a locked page",
	[SAW_WRITE_THROUGH] = "writes without a lease",
	[SAW_RANGE_WRITE] = "writes under a range lease",
	[SAW_INTENT] = "nowsync operations",
	[SAW_SECOND_SHARD] = "mounts with two shards",
	[SAW_LOST_REPLY] = "lost replies",
	[SAW_RECLAIM] = "reclaims",
	[SAW_SILENCE] = "returns of silent sessions",
	[SAW_EVICTION] = "evictions",
	[SAW_RECOVERED_FILE] = "dirty files that outlived their lease",
	[SAW_LOST_FILE] = "dirty files that were given up",
	[SAW_MOVED_DIRTY_FILE] = "files that were moved without their data",
	[SAW_LOCK_WAIT] = "lock waits",
	[SAW_INTERRUPTED_LOCK] = "interrupted lock waits",
	[SAW_REVOKED_LOCK] = "revoked locks",
	[SAW_ORDERED_REMOVAL] = "removals that stored a closed file first",
	[SAW_KILLED_CALL] = "abandoned calls",
	[SAW_REMOTE_REMOVAL] = "temporary files removed by another process",
	[SAW_COMPLETE_SNAPSHOT] = "complete snapshots",
	[SAW_MARKED_SNAPSHOT] = "marked snapshots",
	[SAW_ACCESS] = "recorded accesses",
	[SAW_ENOSPC] = "calls on a full cluster",
	[SAW_EDQUOT] = "calls over a quota",
	[SAW_FULL_CACHE] = "writes to a full cache disk",
	[SAW_READ_AHEAD] = "mounts that used prefetched data",
	[SAW_ADMISSION] = "background writes to the cache disk",
	[SAW_SENDER] = "objects sent by another thread",
	[SAW_DRAFT] = "KiB copied without the inode's lock",
	[SAW_LONG_STALL] = "calls that outlasted 15 minutes without storage",
	[SAW_AIMED_FAULT] = "faults aimed at a message",
	[SAW_OVERTAKEN_LOOKUP] = "lookups overtaken by a change on another mount",
	[SAW_LATE_RENEWAL] = "heartbeats answered over a second late",
	[SAW_CUT_SLOW_LINK] = "slow links that were cut",
	[SAW_WATCH_IN_OUTAGE] = "polls answered during an outage",
	[SAW_WATCH_ACROSS_LEASE] = "polls that outlasted their lease",
	[SAW_LOOKUP_BESIDE_OUTAGE] = "lookups and creates beside a silent mount",
	[SAW_COUNTED_MUTATION] = "mutations found in the log",
	[SAW_DEPOSED_IN_DOUBT] = "leaders lost during a mutation",
	[SAW_CUT_IN_DOUBT] = "outages right after a mutation was left in doubt",
	[SAW_ADMIN_EVICTION] = "evictions by the administrator",
	[SAW_UNANSWERED_APPLIED] = "unanswered mutations applied before an eviction",
	[SAW_UNANSWERED_UNAPPLIED] = "unanswered mutations repeated after an eviction",
	[SAW_REFUSED_APPLIED] = "refused mutations applied before an eviction",
	[SAW_REFUSED_UNAPPLIED] = "refused mutations repeated after an eviction",
	[SAW_LEASE_LOST_DIRTY] = "leases lost with dirty data",
	[SAW_LEASE_LOST_IN_FLIGHT] = "leases lost during a write-back",
	[SAW_REVOKED_WRITE_BACK] = "write-backs refused after a revocation",
	[SAW_RETAINED_DATA] = "mounts that used retained data",
	[SAW_WRONG_MESSAGE] = "wrong bits in headers and bodies",
	[SAW_WRONG_READ_REPLY] = "wrong bits in data from a target",
	[SAW_WRONG_WRITE_REQUEST] = "wrong bits in data to a target",
	[SAW_MISREAD] = "wrong bits from a drive",
	[SAW_REFUSED_WRITE] = "objects refused by a target",
	[SAW_REFUSED_DESTAGE] = "staged objects refused by a target",
	[SAW_DAMAGED_CALL] = "calls failed by wrong bits or refused objects",
	[SAW_SYNC_CHECKED] = "syncs compared with the servers",
	[SAW_SYNC_STAGED] = "synced extents that were only staged",
	[SAW_SYNC_BEHIND_WRITE_BACK] = "syncs of new data during a write-back",
	[SAW_COPY] = "copies between files",
	[SAW_COPY_WITHIN] = "copies within a file",
	[SAW_COPY_OF_DIRTY] = "copies of dirty files",
	[SAW_PARTIAL_EXTENTS] = "replies with a part of the extents",
	[SAW_CACHED_STAT] = "stats of cached attributes",
	[SAW_LINK] = "changes of link counts",
	[SAW_RECALLED_ABSENCE] = "absent entries recalled before they were cached",
	[SAW_EVICTED_ENTRY] = "complete directories that lost an entry to other lookups",
	[SAW_REJECTED_RETRY] = "retries of lost results that met an ended session",
	[SAW_FAILED_RANGES] = "failed write-backs of several ranges",
	[SAW_PARTIAL_COMMIT] = "partial commits of growing files",
	[SAW_RECALLED_STAT] = "stats of grown files overtaken by a recall",
	[SAW_ORDERED_RIVALS] = "concurrent changes whose order a read has shown",
	[SAW_OUTDATED_WRITE_BACK] = "write-backs refused only for a newer version",
	[SAW_AUDITED_COMMIT] = "commits compared with the histories",
	[SAW_FINALIZED_OUTAGE] = "outages after a finalization",
	[SAW_INHERITED_LEASE] = "leases that outlasted a silence and a failover",
	[SAW_INHERITED_RANGES] = "range leases that outlasted a silence and a failover",
	[SAW_OUTDATED_MARK] = "marks disproved by another mount's claim",
	[SAW_READ_IN_GRACE] = "reads in a grace period",
	[SAW_INHERITED_LOCK] = "locks that a gateway's successor reclaimed",
	[SAW_REFUSED_RECLAIM] = "reclaims of lost locks",
	[SAW_REFUSED_WRITER] = "claims beside another writer",
	[SAW_REPLACED_WRITER] = "replaced writers",
	[SAW_FENCED_WRITER] = "writes of replaced writers",
	[SAW_VOLUME_INTENT] = "nowsync operations of default mounts",
	[SAW_SWITCH_WITH_PENDING] = "volumes made durable with operations pending",
	[SAW_SHARED_RECALL] = "changes that waited for the recalls of another",
	[SAW_SMALL_LISTING] = "small directories listed for a missed name",
	[SAW_RANGE_ALLOWANCE] = "range leases under a quota",
	[SAW_SPENT_ALLOWANCE] = "commits that spent the allowance of range leases",
	[SAW_RECALLED_ALLOWANCE] = "range leases recalled for their allowance",
	[SAW_PRESUMED_ALLOWANCE] = "range leases reclaimed under a quota",
	[SAW_REFUSED_RECORD] = "records of a shared file over its quota",
	[SAW_DEAD_BACKLOG] = "rounds of deletion that followed a full one",
	[SAW_HELD_BACK] = "requests that waited for a fair share",
	[SAW_PACK] = "packs of inline files",
	[SAW_COMPACTED_PACK] = "packs of the members of others",
	[SAW_PACKED_OBJECT] = "packs of files that had their own objects",
	[SAW_DISCARDED_PACK] = "packs that could not be stored",
	[SAW_DEPOSED_WHILE_PACKING] = "changes of the leader during a pack",
	[SAW_PACKED_READ] = "reads from a cached pack",
	[SAW_PACKED_SNAPSHOT_READ] = "reads of a snapshot from a cached pack",
	[SAW_WRONG_STATE] = "wrong bits in a member's state",
	[SAW_LATE_COMMIT] = "commits refused because a target may have lost their objects",
	[SAW_TIMEOUT] = "calls that timed out",
	[SAW_COMMIT_IN_DOUBT] = "write-backs whose COMMIT was left in doubt",
	[SAW_WITHDRAWN_OBJECT] = "objects that their writer deleted",
	[SAW_CLEAN_UNMOUNT] = "unmounts that stored everything",
	[SAW_LOSSY_UNMOUNT] = "unmounts after a loss",
	[SAW_RESTORED_CACHE] = "mounts that took a cache over",
	[SAW_DELETED_CACHE_FILE] = "deleted cache files",
	[SAW_SENDFILE] = "objects sent from a file",
	[SAW_CODED_EXTENT] = "coded extents compared with the histories",
	[SAW_STREAM_PART] = "commits beside the next objects of a stream",
	[SAW_CHECKED_LISTING] = "listings compared with the histories",
	[SAW_LOOKUP_BESIDE_INTENT] = "lookups sent beside pending nowsync operations",
	[SAW_TREE_CHANGE] = "changes of small trees",
	[SAW_TREE_HANDOVER] = "trees checked by another mount than their last writer",
	[SAW_SPLIT_LOCK] = "locks that were split",
	[SAW_DEADLOCK] = "deadlocks that were detected",
	[SAW_FOREIGN_REPLACEMENT] = "replacements by the file of another mount",
	[SAW_REFUSED_REPLACEMENT] = "replacements refused for unstored data",
	[SAW_SEEK] = "searches for data and holes",
	[SAW_FUSE_REQUEST] = "FUSE requests",
	[SAW_DISCARDED_REPLY] = "attributes that the kernel discarded",
	[SAW_RESIZING_REPLY] = "replies that changed the size",
	[SAW_ANNOUNCED_SIZE] = "sizes raised by notification",
	[SAW_SHORT_READ] = "READs that ended below the size",
	[SAW_ZEROED_WRITE] = "pages zeroed during their write",
	[SAW_REFUSED_PAGE_WRITE] = "writes refused after a race",
	[SAW_DIRECT_WRITE] = "direct writes",
	[SAW_DROP_AT_LOCKED_FOLIO] = "drops that met a locked folio",
	[SAW_LAUNDERED_FOLIO] = "drops that wrote a folio back",
	[SAW_LARGE_WRITEBACK] = "write-backs of large folios",
	[SAW_HELD_WRITEBACK] = "write-backs that the kernel held back",
	[SAW_INVALIDATED_DENTRY] = "invalidated dentries",
	[SAW_FORGOTTEN_INODE] = "inodes that the kernel forgot",
	[SAW_KEPT_LISTING] = "listings from the kernel's copy",
	[SAW_OWN_CALL] = "calls of a client on its own mount",
	[SAW_STARVED_THREAD] = "starved threads",
	[SAW_STALL_WITH_PAGE] = "stalls with a locked page",
	[SAW_EXACT_CELL] = "cells read without a race",
	[SAW_RACING_CELL] = "cells read during a race",
	[SAW_EXACT_LOG] = "logs read without a race",
};

void states_export(void)
{
	const char *path = getenv("T_STATES");
	FILE *out;

	if (!path)
		return;
	out = fopen(path, "a");
	if (!out) {
		perror(path);
		exit(EXIT_FAILURE);
	}
	for (enum state state = 0; state < STATES; state++) {
		if (!world.results->reached[state])
			continue;
		for (const char *c = state_names[state]; *c; c++)
			fputc(*c == ' ' ? '-' : *c, out);
		fprintf(out, " %" PRIu64 "\n", world.results->reached[state]);
	}
	CFS_ASSERT(!fclose(out));
}

WRAP(int, cfs_call_outcome, struct cfs_client *client, struct cfs_call *call, uint64_t session,
     const struct cfs_slot *slot, bool unanswered)
{
	const int status = __real_cfs_call_outcome(client, call, session, slot, unanswered);

	if (!status)
		reach(unanswered ? SAW_UNANSWERED_APPLIED : SAW_REFUSED_APPLIED);
	else if (status == CFS_E_UNAPPLIED)
		reach(unanswered ? SAW_UNANSWERED_UNAPPLIED : SAW_REFUSED_UNAPPLIED);
	return status;
}

WRAP(void, cfs_dirty_strand, struct cfs_data *data)
{
	if (cfs_dirty_flight(data)->n)
		reach(SAW_LEASE_LOST_IN_FLIGHT);
	else if (cfs_dirty_any(data))
		reach(SAW_LEASE_LOST_DIRTY);
	__real_cfs_dirty_strand(data);
}

WRAP(int, cfs_data_fsync_seen, struct cfs_data *data, uint32_t *seen)
{
	if (cfs_dirty_is_flushing(data) && cfs_dirty_any(data))
		reach(SAW_SYNC_BEHIND_WRITE_BACK);
	return __real_cfs_data_fsync_seen(data, seen);
}

WRAP(void, cfs_dirty_end_flush, struct cfs_data *data, int err, bool lost)
{
	if (!lost && cfs_dirty_flight(data)->n > 1)
		reach(SAW_FAILED_RANGES);
	__real_cfs_dirty_end_flush(data, err, lost);
}

WRAP(bool, cfs_dcache_put_name, struct cfs_dcache *cache, uint64_t dir, const char *name,
     size_t len, uint64_t ino, uint64_t since, uint64_t kernel_until)
{
	const struct cfs_breaks *breaks = &current->mount->client->breaks;
	const bool has_lease = !cfs_breaks_attr(breaks, since, 0, dir);

	if (!ino && has_lease && cfs_breaks_name(breaks, since, dir, name, len))
		reach(SAW_RECALLED_ABSENCE);
	return __real_cfs_dcache_put_name(cache, dir, name, len, ino, since, kernel_until);
}

WRAP(bool, cfs_prefetch_small_dir, struct cfs_client *client, uint64_t dir)
{
	const bool listed = __real_cfs_prefetch_small_dir(client, dir);

	if (listed)
		reach(SAW_SMALL_LISTING);
	return listed;
}

WRAP(void, cfs_data_job_end, struct cfs_data_job *job)
{
	if (job->n_ext && (job->ci.rc == -ETIMEDOUT || job->ci.rc == -ESHUTDOWN))
		reach(SAW_COMMIT_IN_DOUBT);
	__real_cfs_data_job_end(job);
}

WRAP(void, cfs_data_job_part_begin, struct cfs_data_job *job, uint32_t n_extents, uint64_t end)
{
	reach(SAW_STREAM_PART);
	__real_cfs_data_job_part_begin(job, n_extents, end);
}

WRAP(int, cfs_intents_order, struct cfs_client *client, const struct cfs_call *call)
{
	uint64_t pending, lost;

	cfs_intents_unstored(client, &pending, &lost);
	if (pending && call->opcode == CFS_OP_LOOKUP)
		reach(SAW_LOOKUP_BESIDE_INTENT);
	return __real_cfs_intents_order(client, call);
}
