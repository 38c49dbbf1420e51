// SPDX-License-Identifier: MIT
/* space.c - see space.h. Runs on the replica's thread. */
#include "server/member/space.h"

#include "server/member/replica_i.h"
#include "server/member/notes.h"
#include "server/raft/raft_space.h"
#include "server/meta/file.h"
#include "server/meta/scrub.h"
#include "server/store/journals.h"
#include "server/member/directory.h"

#include <inttypes.h>
#include <string.h>

#define SAMPLE_NS (100 * CFS_NSEC_PER_MSEC)
#define SAMPLE_BYTES (256ULL << 10) /* so much growth is sampled at once */
#define IDLE_NS CFS_NSEC_PER_SEC
#define SHRINK_PAUSE_NS (2 * CFS_NSEC_PER_SEC)
#define SHRINK_FILE_PAUSE_NS (5 * CFS_NSEC_PER_SEC) /* a workload may want the pages again */
#define SHRINK_RETRY_NS (30 * CFS_NSEC_PER_SEC) /* after a failure */
/* A turn has this long for so many bytes: eight times what the copy's steps of 10 ms take. */
#define SHRINK_TURN_NS (2 * CFS_NSEC_PER_SEC)
#define SHRINK_TURN_BYTES (25ULL * CFS_SHRINK_STEP_BYTES)
/* Beyond the used pages, an image may have this part of the state's limit, within these bounds. */
#define FREE_PAGES_PART 32U
#define FREE_PAGES_MIN_BYTES CFS_MIB
#define FREE_PAGES_MAX_BYTES (32 * CFS_MIB)
/* Each chunk has a header block, and each checkpoint an index. */
#define HEADER_PART 48U
#define INDEX_BYTES (4ULL * CFS_CKPT_CHUNK_MIN)
/* The next checkpoint may be larger than the state is now, by this part. */
#define SLACK_PART 8U
/* File data leaves this part of the state's size free, so that it does not stop the metadata. */
#define GROWTH_PART 4U
#define NOTICE_PART 64U
#define IDLE_JOURNAL_PART 64U /* of the target */

static uint64_t minus(uint64_t a, uint64_t b)
{
	return a > b ? a - b : 0;
}

/* For the current checkpoint and the next, or for the next two. They may share no chunk. */
static uint64_t reservation(uint64_t last_bytes, uint64_t used_bytes)
{
	const uint64_t both =
		cfs_max(last_bytes, used_bytes) + used_bytes + used_bytes / SLACK_PART;

	return both + both / HEADER_PART + INDEX_BYTES;
}

/* The inverse: the largest state whose reservation is at most @bytes. */
static uint64_t state_limit(uint64_t last_bytes, uint64_t bytes)
{
	const uint64_t both = minus(bytes, INDEX_BYTES) / (HEADER_PART + 1) * HEADER_PART;

	return cfs_min(both / (2 * SLACK_PART + 1), minus(both, last_bytes) / (SLACK_PART + 1)) *
	       SLACK_PART;
}

/* A checkpoint starts while the journal has as much space left as it has used since the last. */
static void set_interval(struct cfs_replica *r, const struct cfs_store_meta_space *store,
			 uint64_t free_bytes)
{
	const uint64_t used = r->space.used_bytes;
	const uint64_t spare =
		cfs_min(store->journal_free_bytes, cfs_max(free_bytes, used / SLACK_PART));
	struct cfs_ckpt_pace pace;

	cfs_ckpt_pace(used, r->host->p.checkpoint_bytes, &pace);
	cfs_raft_log_checkpoint_every(r->raft, pace.log_bytes, pace.log_entries,
				      cfs_min(pace.journal_bytes,
					      cfs_max(spare, store->segment_bytes)));
}

static unsigned find_voters(const struct cfs_replica *r,
			    struct cfs_raft_peer ret[CFS_RAFT_SERVERS_MAX])
{
	uint64_t index;
	const unsigned members = cfs_raft_log_members(r->raft, ret, &index);
	unsigned voters = 0;

	for (unsigned i = 0; i < members; i++)
		if (ret[i].role == CFS_RAFT_VOTER)
			ret[voters++] = ret[i];
	return voters;
}

/* Whether a majority of the voters is up, and has applied more than this node's journal has. */
static bool is_dispensable(const struct cfs_replica *r)
{
	struct cfs_raft_peer voters[CFS_RAFT_SERVERS_MAX];
	const unsigned count = find_voters(r, voters);
	unsigned ahead = 0;

	for (unsigned i = 0; r->hooks->is_ahead && i < count; i++)
		ahead +=
			strcmp(voters[i].address, r->host->advertise) != 0 &&
			r->hooks->is_ahead(r->arg, voters[i].address, cfs_raft_log_stored(r->raft));
	return ahead > count / 2;
}

/* A voter that is down must be able to catch up, so the size of its target in the map stands in. */
static uint64_t assumed_limit(const struct cfs_replica *r)
{
	struct cfs_raft_peer voters[CFS_RAFT_SERVERS_MAX];
	const unsigned count = r->raft_leads && r->host->map ? find_voters(r, voters) : 0;
	uint64_t limit = UINT64_MAX;

	for (unsigned i = 0; i < count; i++) {
		const struct cfs_target *t =
			r->id ? cfs_directory_target(r->host->directory, r->id, voters[i].id) :
				cfs_map_target(r->host->map, (uint32_t)voters[i].id - 1);

		if (t && t->weight && !t->fixed_weight &&
		    !cfs_raft_log_knows_limit(r->raft, voters[i].id))
			limit = cfs_min(limit, state_limit(0, t->weight * CFS_MIB));
	}
	return limit;
}

uint64_t cfs_replica_space_limit(const struct cfs_replica *r)
{
	return cfs_min(cfs_raft_log_state_limit(r->raft), r->space.assumed_bytes);
}

static bool is_exhausted(const struct cfs_replica *r, const struct cfs_store_stat *stat)
{
	const struct cfs_target *t =
		r->host->map ? cfs_map_target(r->host->map, r->journal_target.id) : NULL;
	const struct cfs_replica_space *sp = &r->space;

	/* Where it shares the target with file data, writers run out of that space first. */
	if (t && t->state == CFS_TARGET_IN && stat->free_bytes <= stat->total_bytes / NOTICE_PART &&
	    reservation(0, sp->used_bytes) > stat->total_bytes / 2)
		return true;
	/* Writers are refused a little earlier, since requests in progress count for them. */
	return cfs_shard_state_is_full(sp->needed_bytes + sp->needed_bytes / NOTICE_PART,
				       sp->limit_bytes);
}

struct sample {
	const struct cfs_replica *r;
	uint64_t others_bytes; /* that other shards reserve */
	uint64_t journal_bytes;
	struct cfs_store_meta_space *store;
	struct cfs_store_stat *stat;
};

/* These two run on the store's thread. */
static void reserve(void *arg)
{
	struct sample *s = arg;
	const struct cfs_replica *r = s->r;

	s->others_bytes = cfs_journal_keep(r->journal, r->space.reserved_bytes,
					   r->space.used_bytes / GROWTH_PART);
	*s->store = cfs_store_meta_space(r->journal_target.store);
	cfs_store_stat(r->journal_target.store, s->stat);
	if (s->stat->free_bytes < s->store->journal_bytes)
		cfs_journal_trim(r->journal);
}

static void trim(void *arg)
{
	struct sample *s = arg;

	cfs_journal_trim(s->r->journal);
	s->journal_bytes = cfs_journal_bytes(s->r->journal);
}

void cfs_replica_space_update(struct cfs_replica *r)
{
	struct cfs_replica_space *sp = &r->space;
	struct cfs_store_meta_space store;
	struct cfs_ckpt_manifest last;
	struct cfs_store_stat stat;
	struct sample sample = { .r = r, .store = &store, .stat = &stat };

	sp->sampled_ns = cfs_clock_boot_ns(r->host->p.clock);
	sp->used_bytes = cfs_meta_size(r->meta).used_bytes;
	sp->last_bytes = cfs_replica_manifest(r, &last) ? 0 : cfs_le64_to_cpu(last.total);
	sp->reserved_bytes = reservation(sp->last_bytes, sp->used_bytes);
	cfs_remote_run(&r->journal_target.remote, reserve, &sample);
	sp->room_bytes = minus(store.room_max_bytes, sample.others_bytes);
	sp->limit_bytes = state_limit(sp->last_bytes, sp->room_bytes);
	sp->scarce = stat.free_bytes < store.journal_bytes + sp->last_bytes;
	sp->needed_bytes = cfs_max(sp->used_bytes, sp->unfetched_bytes);
	sp->exhausted = is_exhausted(r, &stat);
	cfs_raft_log_set_state_limit(r->raft, sp->limit_bytes);
	if (sp->outgrown && is_dispensable(r))
		cfs_raft_log_set_starved(r->raft);
	sp->assumed_bytes = assumed_limit(r);
	sp->journal_is_large =
		minus(store.journal_bytes, store.journals * store.segment_bytes) >
		cfs_max(stat.total_bytes / IDLE_JOURNAL_PART, sp->used_bytes / SLACK_PART);
	set_interval(r, &store, stat.free_bytes);
}

bool cfs_replica_space_takes(struct cfs_replica *r, uint64_t bytes)
{
	cfs_replica_space_update(r);
	/* Without a quorum nothing can be deleted, so a voter that it needs tries in any case. */
	return state_limit(bytes, r->space.room_bytes) >=
		       cfs_min(bytes, (uint64_t)FREE_PAGES_MIN_BYTES) ||
	       !is_dispensable(r);
}

/* Whether an image of @bytes has more free pages than the voters should store. */
static bool is_bloated(const struct cfs_replica *r, uint64_t bytes)
{
	const uint64_t used = cfs_meta_size(r->meta).used_bytes;
	const uint64_t limit = cfs_replica_space_limit(r);

	if (bytes <= used + used / SLACK_PART / 2 + FREE_PAGES_MIN_BYTES)
		return false;
	return r->space.scarce || bytes > limit / 4 * 3 ||
	       bytes > 2 * used + cfs_min(FREE_PAGES_MAX_BYTES, limit / FREE_PAGES_PART);
}

bool cfs_replica_space_wants_compact(const struct cfs_replica *r)
{
	return cfs_clock_boot_ns(r->host->p.clock) >= r->space.plain_until_ns &&
	       is_bloated(r, cfs_meta_size(r->meta).file_bytes);
}

static bool checkpoint_would_help(struct cfs_replica *r, bool idle)
{
	const struct cfs_replica_space *sp = &r->space;

	if (cfs_raft_log_owes_checkpoint(r->raft) && sp->used_bytes < cfs_replica_space_limit(r))
		return true;
	if (idle && sp->journal_is_large) {
		struct sample sample = { .r = r };

		cfs_remote_run(&r->journal_target.remote, trim, &sample);
		if (sample.journal_bytes)
			return true;
	}
	return cfs_clock_boot_ns(r->host->p.clock) >= sp->plain_until_ns &&
	       is_bloated(r, sp->last_bytes);
}

/*
 * The members serve while they shrink, but a majority should not share its disks with a copy. So
 * they take turns by the wall clock, and begin in the first half of theirs. Returns 0 outside that.
 */
static uint64_t due_shrink_turn(const struct cfs_replica *r)
{
	struct cfs_clock *clock = r->host->p.clock;
	/* A power of two, so that members with slightly different sizes agree. */
	const uint64_t turn_ns = SHRINK_TURN_NS
				 << (63 - __builtin_clzll(
						  2 * r->space.used_bytes / SHRINK_TURN_BYTES | 1));
	const uint64_t wall_ns = clock->ops->real_ns(clock), turn = wall_ns / turn_ns;
	struct cfs_raft_peer members[CFS_RAFT_SERVERS_MAX];
	uint64_t index;
	unsigned count;

	if (r->host->phase != CFS_HOST_SERVING ||
	    cfs_clock_boot_ns(clock) < r->space.shrink_file_ns || turn == r->space.shrink_turn ||
	    wall_ns % turn_ns >= turn_ns / 2)
		return 0;
	count = cfs_raft_log_members(r->raft, members, &index);
	return count && !strcmp(members[turn % count].address, r->host->advertise) ? turn : 0;
}

void cfs_replica_space_poll(struct cfs_replica *r)
{
	const uint64_t now = cfs_clock_boot_ns(r->host->p.clock);
	struct cfs_replica_space *sp = &r->space;

	if (now < sp->sampled_ns + (r->id && sp->applied == cfs_meta_applied(r->meta) ?
					    IDLE_NS :
					    SAMPLE_NS) &&
	    cfs_meta_size(r->meta).used_bytes < sp->used_bytes + SAMPLE_BYTES)
		return;
	cfs_replica_space_update(r);
	if (sp->applied != cfs_meta_applied(r->meta))
		sp->applied_ns = now;
	sp->applied = cfs_meta_applied(r->meta);
	if (!cfs_meta_can_shrink(r->meta))
		sp->shrink_file_ns = now + SHRINK_FILE_PAUSE_NS;
	else if (due_shrink_turn(r) && !cfs_timer_armed(&r->settle))
		cfs_timer_set(r->host->p.clock, &r->settle, now);
	if (cfs_ckpt_busy(r->ckpt) || !checkpoint_would_help(r, now >= sp->applied_ns + IDLE_NS)) {
		sp->shrink_ns = now + SHRINK_PAUSE_NS;
	} else if (now >= sp->shrink_ns) {
		sp->shrink_ns = now + SHRINK_PAUSE_NS;
		cfs_raft_log_checkpoint(r->raft);
	}
}

bool cfs_replica_space_returning(const struct cfs_replica *r)
{
	return r->space.scarce && (cfs_ckpt_busy(r->ckpt) || is_bloated(r, r->space.last_bytes));
}

bool cfs_replica_space_shrink_file(struct cfs_replica *r)
{
	struct cfs_replica_space *sp = &r->space;
	int rc = 0;

	if (!sp->is_shrinking) {
		const uint64_t turn = cfs_meta_can_shrink(r->meta) ? due_shrink_turn(r) : 0;

		if (!turn)
			return false;
		sp->shrink_turn = turn;
		rc = cfs_meta_shrink_begin(r->meta);
	}
	rc = rc ?: cfs_meta_shrink_step(r->meta, r->host->p.clock);
	sp->is_shrinking = rc == -EAGAIN;
	if (!rc || rc == -EUCLEAN) /* A pass compares the new file with the digest. */
		cfs_meta_suspect(r->meta);
	if (!rc) {
		cfs_info("the state of shard %" PRIu32 " has shrunk to %" PRIu64 " MiB", r->id,
			 (uint64_t)(cfs_meta_size(r->meta).file_bytes / CFS_MIB));
	} else if (rc != -EAGAIN && rc != -EBUSY && rc != -ECANCELED) {
		cfs_warn("the state in %s does not shrink: %s", r->host->state_dir, strerror(-rc));
		sp->shrink_file_ns = cfs_clock_boot_ns(r->host->p.clock) + SHRINK_RETRY_NS;
	}
	return sp->is_shrinking;
}

void cfs_replica_space_notes(const struct cfs_replica *r, struct cfs_notes *notes)
{
	const struct cfs_replica_space *sp = &r->space;

	if (!r->shard)
		return;
	if (r->state_full)
		cfs_notes_add(notes, CFS_NOTE_DEGRADED,
			      "the state directory is full: free space in %s", r->host->state_dir);
	if (sp->exhausted)
		cfs_notes_add(notes, CFS_NOTE_DEGRADED,
			      "journal target %" PRIu32 " is full with %" PRIu64
			      " MiB of metadata: delete files, or replace it with a larger disk",
			      r->journal_target.id, (uint64_t)(sp->needed_bytes / CFS_MIB));
}
