// SPDX-License-Identifier: MIT
/* shards.c - see shards.h. With USE_MANY_EXTENTS, it also lowers the servers' limits of extents. */
#include "selftests/sim/clients/shards.h"

#include "base/hash.h"
#include "selftests/sim/clients/once.h"
#include "selftests/sim/clients/programs.h"
#include "selftests/sim/clients/wrong_state.h"
#include "server/leader/serve/serve.h"

#define SHARDS_MAX 2u
#define DRIFT_NS (5 * MS) /* of two clocks within a lease time */
#define FEW_EXTENTS_MAX 16u

static struct shard {
	struct cfs_shard *leader; /* the last one that was elected; it may have been deposed */
	struct cfs_shard *newest; /* a member that has applied `applied_index` */
	uint64_t applied_index;
} shards[SHARDS_MAX];

static struct shard *shard_of(const struct cfs_shard *member)
{
	CFS_ASSERT(member->p.shard < SHARDS_MAX);
	return &shards[member->p.shard];
}

WRAP(void, cfs_shard_become_leader, struct cfs_shard *member, uint64_t epoch, uint64_t prior_epoch)
{
	shard_of(member)->leader = member;
	__real_cfs_shard_become_leader(member, epoch, prior_epoch);
}

WRAP(int, cfs_shard_apply, struct cfs_shard *member, uint64_t index, const void *entry, size_t size)
{
	const int err = __real_cfs_shard_apply(member, index, entry, size);
	struct shard *shard = shard_of(member);
	const bool is_first = !err && index > shard->applied_index;

	if (!err && index >= shard->applied_index) {
		shard->newest = member;
		shard->applied_index = index;
	}
	if (is_first && !wrong_state_is(member->p.meta)) {
		once_check_entry(member->p.meta, entry, size);
		check_tight_quota();
	} else if (is_first) {
		handover_miss_entry();
	}
	return err;
}

WRAP(void, cfs_shard_destroy, struct cfs_shard *member)
{
	for (struct shard *shard = shards; shard < shards + SHARDS_MAX; shard++) {
		if (shard->leader == member)
			shard->leader = NULL;
		if (shard->newest == member)
			shard->newest = NULL;
	}
	if (member)
		wrong_state_forget(member->p.meta);
	__real_cfs_shard_destroy(member);
}

struct cfs_meta *shards_newest_state(uint32_t shard)
{
	const struct cfs_shard *member = shards[shard].newest;

	return member && !wrong_state_is(member->p.meta) ? member->p.meta : NULL;
}

struct cfs_meta *shards_any_state(void)
{
	const struct shard *shard = &shards[uses(USE_SHARDS) ? pick(SHARDS_MAX) : 0];
	const struct cfs_shard *member = one_in(4) ? shard->newest : shard->leader;

	return member ? member->p.meta : NULL;
}

static void report_finding(void *arg, const char *finding)
{
	(void)arg;
	fail("the state is inconsistent: %s", finding);
}

void shards_check_states(void)
{
	for (uint32_t shard = 0; shard < SHARDS_MAX; shard++) {
		struct cfs_meta *state = shards_newest_state(shard);

		if (state && cfs_meta_check(state, false, report_finding, NULL))
			fail("the state of shard %u cannot be checked", shard);
	}
}

/* ---- sessions ---- */

static struct cfs_shard *ready_leader(uint32_t shard)
{
	struct cfs_shard *leader = shards[shard].leader;

	return leader && cfs_shard_knows_sessions(leader) ? leader : NULL;
}

static uint64_t time_left_ns(struct cfs_clock *clock, uint64_t deadline_ns)
{
	return deadline_ns - cfs_min(deadline_ns, cfs_clock_boot_ns(clock));
}

static void check_deadline(const struct mount *mount, const struct cfs_mds *mds)
{
	struct cfs_shard *leader = ready_leader(mds->shard);
	const struct shard_sess *session = leader ? sess_find(leader, cfs_mds_session(mds)) : NULL;
	uint64_t used_ns, granted_ns;

	if (!session || cfs_mds_state(mds) != CFS_SESS_LIVE || mds->leader_epoch != leader->epoch)
		return;
	used_ns = time_left_ns(mount->clock, mds->deadline_ns);
	granted_ns = time_left_ns(leader->p.clock, session->deadline_ns);
	if (used_ns > granted_ns + DRIFT_NS)
		fail("the lease of shard %u ends in %.3f s here, but in %.3f s on the leader",
		     mds->shard, in_seconds(used_ns), in_seconds(granted_ns));
}

void shards_check_lease(const struct mount *mount)
{
	if (!mount->ready)
		return;
	for (struct cfs_mds *mds = mount->client->mds; mds; mds = cfs_mds_next(mds))
		check_deadline(mount, mds);
}

void shards_check_file_lease(const struct mount *mount, uint64_t ino, enum cfs_lease_mode mode,
			     bool is_dirty)
{
	const struct cfs_mds *mds = cfs_mds_of(mount->client, ino);
	struct cfs_shard *leader = ready_leader(mds->shard);
	struct shard_sess *session = leader ? sess_find(leader, cfs_mds_session(mds)) : NULL;
	const struct cfs_lease *lease;

	if (!session || leader->grace || !cfs_mds_live(mds) || mds->leader_epoch != leader->epoch ||
	    mode == CFS_LEASE_NONE)
		return;
	lease = cfs_lease_get(&leader->leases, &session->leases, ino);
	if (!lease || lease->mode < mode)
		fail("has a lease on inode %" PRIu64 " that the leader does not know", ino);
	if (lease->clean && is_dirty)
		fail("has dirty data of inode %" PRIu64 ", which the leader calls clean", ino);
}

bool shards_evict(const struct mount *mount)
{
	struct cfs_shard *leader = ready_leader(0);

	return leader && cfs_shard_evict(leader, cfs_mds_session(mount->client->mds));
}

/* Whether a file of the COMMIT has changed since its data was cached, and has no writer now. */
static bool is_outdated(struct cfs_shard *leader, const struct shard_op *op)
{
	struct shard_commit commit;

	for (commit_first(&commit, op); commit_next(&commit);) {
		const uint64_t ino = cfs_le64_to_cpu(commit.item.ino);
		const struct cfs_lease_obj *leases = cfs_lease_obj(&leader->leases, ino);
		struct cfs_attr attr;

		if (!(cfs_le32_to_cpu(commit.item.flags) & CFS_CI_WRITEBACK) ||
		    (leases && leases->excl) || cfs_meta_getattr(leader->p.meta, ino, &attr))
			continue;
		if (cfs_data_version(cfs_le64_to_cpu(attr.change)) !=
		    cfs_data_version(cfs_le64_to_cpu(commit.writeback.change)))
			return true;
	}
	return false;
}

WRAP(bool, commit_is_stale, struct cfs_shard *leader, const struct shard_op *op)
{
	const bool stale = __real_commit_is_stale(leader, op);

	if (stale)
		reach(SAW_REVOKED_WRITE_BACK);
	if (stale && is_outdated(leader, op))
		reach(SAW_OUTDATED_WRITE_BACK);
	return stale;
}

WRAP(bool, commit_is_late, const struct cfs_shard *leader, const struct shard_op *op)
{
	const bool late = __real_commit_is_late(leader, op);

	if (late)
		reach(SAW_LATE_COMMIT);
	return late;
}

/* ---- dirty marks ---- */

bool shards_have_marks(const struct mount *mount)
{
	if (!mount->ready)
		return false;
	for (struct cfs_mds *mds = mount->client->mds; mds; mds = cfs_mds_next(mds)) {
		struct cfs_meta *state = shards_newest_state(mds->shard);

		if (!state || !cfs_meta_marks_are_complete(state, cfs_mds_session(mds)))
			return false;
	}
	reach(SAW_FINALIZED_OUTAGE);
	return true;
}

WRAP(void, inherit_claimed, struct cfs_shard *leader, struct shard_sess *sess, uint64_t ino,
     enum cfs_lease_mode mode, bool ranges)
{
	const int64_t n_inherited = sess->n_inherited;

	__real_inherit_claimed(leader, sess, ino, mode, ranges);
	if (sess->n_inherited < n_inherited && silence_is_on(&sess->silence))
		reach(ranges ? SAW_INHERITED_RANGES : SAW_INHERITED_LEASE);
}

WRAP(void, inherit_disprove, struct cfs_shard *leader, const struct shard_sess *sess, uint64_t ino)
{
	const int64_t n_inherited = leader->marks.n_inherited;

	__real_inherit_disprove(leader, sess, ino);
	if (leader->marks.n_inherited < n_inherited)
		reach(SAW_OUTDATED_MARK);
}

WRAP(bool, read_at_once, struct cfs_shard *leader, struct shard_conn *conn,
     const struct cfs_msg *msg)
{
	if (leader->grace)
		reach(SAW_READ_IN_GRACE);
	return __real_read_at_once(leader, conn, msg);
}

/* ---- extents ---- */

static uint32_t few_extents(void)
{
	return 2 + cfs_hash_u64(world.seed) % (FEW_EXTENTS_MAX - 1);
}

WRAP(int, cfs_meta_open, const struct cfs_meta_params *params, struct cfs_meta **ret_meta,
     char *why, size_t why_size)
{
	struct cfs_meta_params lowered = *params;

	if (uses(USE_MANY_EXTENTS))
		lowered.entry_extents = few_extents();
	return __real_cfs_meta_open(&lowered, ret_meta, why, why_size);
}

WRAP(uint32_t, cfs_meta_read, struct cfs_meta *meta, uint16_t opcode, uint64_t session,
     const void *body, uint32_t size, void *reply, uint32_t *ret_size)
{
	union {
		struct cfs_open_req open;
		struct cfs_extents_req extents;
	} request;
	cfs_le32 *limit =
		opcode == CFS_OP_OPEN ? &request.open.max_extents : &request.extents.max_extents;
	struct cfs_open_rep head;
	uint32_t status;

	if (!uses(USE_MANY_EXTENTS) || (opcode != CFS_OP_OPEN && opcode != CFS_OP_EXTENTS))
		return __real_cfs_meta_read(meta, opcode, session, body, size, reply, ret_size);
	CFS_ASSERT(size <= sizeof(request));
	memcpy(&request, body, size);
	*limit = cfs_cpu_to_le32(cfs_min(cfs_le32_to_cpu(*limit), few_extents()));
	status = __real_cfs_meta_read(meta, opcode, session, &request, size, reply, ret_size);
	if (status)
		return status;
	memcpy(&head, reply, sizeof(head));
	if (session && cfs_le64_to_cpu(head.extents_end) < cfs_le64_to_cpu(head.attr.size))
		reach(SAW_PARTIAL_EXTENTS);
	return 0;
}
