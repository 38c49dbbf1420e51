// SPDX-License-Identifier: MIT
/*
 * leader_check.c - checks the rules of docs/internals against the whole memory of each shard's leader.
 *
 * The linker puts it at the end of each event, and before each log record (scripts/mk/sim.mk). Unlike
 * an assertion in the product, it may assume that clients keep to the protocol.
 */
#include <inttypes.h>
#include <stdio.h>

#include "base/hash.h"
#include "base/test_assert.h"
#include "server/leader/admit/slices_i.h"
#include "server/leader/pipeline.h"
#include "server/leader/serve/serve.h"
#include "server/meta/meta_i.h"
#include "server/meta/scrub.h"

/* The checks that read the state, or walk all tables, run at one event in so many. */
constexpr unsigned THOROUGH_EVERY = 8;

// NOLINTBEGIN(bugprone-macro-parentheses): a type and a declared name
#define for_each_item(type, item, list, member)                                                  \
	for (type *item = cfs_list_entry((list)->next, type, member); &(item)->member != (list); \
	     (item) = cfs_list_entry((item)->member.next, type, member))
// NOLINTEND(bugprone-macro-parentheses)
#define for_each_sess(sess, s) for_each_item(struct shard_sess, sess, &(s)->sess_list, link)
#define for_each_lease(l, sess) \
	for_each_item(struct cfs_lease, l, &(sess)->leases.leases, owner_link)

/* A damaged state may say anything, and its member is about to stop. */
#define RULE(s, id, holds, text)                                   \
	do {                                                       \
		if (!(holds) && !cfs_meta_is_damaged((s)->p.meta)) \
			broken((s), (id), (text), __LINE__);       \
	} while (0)

[[noreturn]] static void broken(const struct cfs_shard *s, uint64_t id, const char *rule, int line)
{
	char text[256];

	snprintf(text, sizeof(text), "%s (shard %u, number %" PRIu64 ")", rule, s->p.shard, id);
	cfs_assert_fail(text, __FILE__, line, "leader_check");
}

static struct shard_sess *holder_of(const struct cfs_lease *l)
{
	return cfs_container_of(l->owner, struct shard_sess, leases);
}

/* The highest mode that any session but @except holds. */
static enum cfs_lease_mode others_mode(struct cfs_shard *s, const struct shard_sess *except,
				       uint64_t ino)
{
	enum cfs_lease_mode mode = CFS_LEASE_NONE;

	for_each_sess(sess, s) {
		const struct cfs_lease *l = cfs_lease_get(&s->leases, &sess->leases, ino);

		if (l && sess != except && l->mode > mode)
			mode = l->mode;
	}
	return mode;
}

/* ---- marks ---- */

static void check_marked(struct cfs_shard *s, struct shard_sess *sess, uint64_t ino,
			 enum cfs_mark_kind kind)
{
	const struct shard_mark *m = mark_find(s, sess, ino);

	RULE(s, ino, m && m->kind == kind && mark_is_applied(s, sess, ino, kind),
	     "whatever may be dirty has a mark that is applied, and is not being cleared");
}

static bool check_ranges(struct cfs_shard *s, struct shard_sess *sess, uint64_t ino)
{
	if (sess->marks_complete)
		check_marked(s, sess, ino, CFS_MARK_RANGES);
	RULE(s, ino, s->marks.n_inherited || !others_mode(s, nullptr, ino),
	     "a file with range leases has no data lease");
	return true;
}

static void check_stored_marks(struct cfs_shard *s, const struct shard_sess *sess)
{
	enum cfs_mark_kind kind;

	for (uint64_t ino = 1; !cfs_meta_next_mark(s->p.meta, sess->id, &ino, &kind); ino++) {
		const struct shard_mark *m = mark_find(s, sess, ino);

		RULE(s, ino, m && m->kind == kind, "the leader knows each stored mark");
		for_each_sess(other, s) {
			const struct shard_mark *rival = mark_find(s, other, ino);

			RULE(s, ino,
			     !rival || other == sess ||
				     (kind == CFS_MARK_RANGES && rival->kind == kind),
			     "no two marks exclude each other");
		}
	}
}

/* ---- leases ---- */

static void check_writer(struct cfs_shard *s, const struct cfs_lease *l)
{
	const uint64_t ino = l->obj->ino;
	struct cfs_demand file;

	if (!cfs_meta_account(s->p.meta, ino, &file))
		return;
	RULE(s, ino,
	     !l->told || l->policy & CFS_V_LIMITED ||
		     !cfs_meta_limits(s->p.meta, &file.account, nullptr, 0),
	     "a writer knows of each quota");
	RULE(s, ino, !cfs_ino_is_view(ino) && !cfs_meta_is_read_only(s->p.meta, ino),
	     "nobody writes a snapshot, a replica or a frozen volume");
}

static void check_lease(struct cfs_shard *s, struct cfs_lease *l)
{
	const uint64_t ino = l->obj->ino;
	const bool exclusive = l->mode == CFS_LEASE_EXCL;

	RULE(s, ino, exclusive == (l->obj->excl == l), "the table knows the exclusive holder");
	RULE(s, ino, !l->clean || (exclusive && !l->obj->dir), "only a written file is clean");
	if (exclusive) {
		RULE(s, ino, !others_mode(s, holder_of(l), ino), "an exclusive lease is alone");
		RULE(s, ino, !cfs_list_empty(&l->obj->kind_link), "barriers find each writer");
	}
	if (lease_may_be_dirty(l) && holder_of(l)->marks_complete)
		check_marked(s, holder_of(l), ino, CFS_MARK_LEASE);
	if (exclusive && !l->obj->dir)
		check_writer(s, l);
}

/* Recalls and grants take shortcuts by these counts. */
static void check_counts(struct cfs_shard *s)
{
	uint64_t delegations = 0, absent = 0, absent_marked = 0, flushes = 0;
	int64_t inherited = 0;

	for_each_sess(sess, s) {
		absent += !sess->reclaimed;
		absent_marked += !sess->reclaimed && sess->marks_complete;
		for_each_lease(l, sess)
			delegations += l->obj->dir && l->mode == CFS_LEASE_EXCL;
		for_each_item(struct shard_brk, b, &sess->brks, sess_link)
			flushes += b->data;
		for_each_item(struct shard_mark, m, &sess->marks, sess_link)
			inherited += m->inherited;
	}
	RULE(s, delegations, delegations == s->leases.delegations, "delegations are counted");
	RULE(s, absent, absent == s->n_absent && absent_marked == s->n_absent_marked,
	     "absent sessions are counted");
	RULE(s, flushes, flushes == s->data_breaks, "recalls of data are counted");
	RULE(s, 0, inherited == s->marks.n_inherited, "inherited marks are counted");
}

static void check_grace(struct cfs_shard *s)
{
	const uint64_t start_ns = s->grace_limit_ns - SHARD_GRACE_LIVES * s->lease_ns;

	RULE(s, s->n_absent, s->grace || !s->n_absent || s->now_ns > start_ns + s->lease_ns,
	     "the grace period outlasts the leases of absent sessions");
}

/* ---- requests that wait ---- */

static void check_wait(struct cfs_shard *s, struct shard_op *op)
{
	uint32_t recalls = 0;

	for_each_item(struct shard_brk, b, &op->brks, op_link)
		recalls++;
	RULE(s, op->opcode, op->wait != WAIT_NONE, "no request is left running");
	RULE(s, op->opcode, recalls == op->pending, "a request counts its unanswered recalls");
	RULE(s, op->opcode, op->wait != WAIT_RECALL || recalls, "the last answer ends a wait");
	RULE(s, op->opcode, op->wait != WAIT_MARK || s->marks.applied < s->marks.logged,
	     "an applied mark ends a wait");
}

/* Other users wait for these, and a cancellation may be answered at any time. */
static void check_fair_queues(struct cfs_shard *s, const struct shard_sess *sess)
{
	static const uint16_t urgent[] = { CFS_OP_COMMIT, CFS_OP_INTENTS,   CFS_OP_RELEASE,
					   CFS_OP_LOCK,	  CFS_OP_HEARTBEAT, CFS_OP_RECLAIM };

	for (size_t i = 0; i < CFS_ARRAY_SIZE(urgent); i++)
		RULE(s, urgent[i], !fair_holds_back(sess, urgent[i]),
		     "write-back, locks and renewals never wait for a fair share");
}

/* ---- loans ---- */

/* A loan counts from the moment that it is in the log, and until a smaller one is applied. */
static struct cfs_amount lent_of(struct cfs_shard *s, uint64_t dir)
{
	struct cfs_amount charges[CFS_SHARDS_MAX] = {}, sum = {};
	struct cfs_loan loan;

	for (uint64_t shard = 0; !cfs_meta_next_loan(s->p.meta, dir, &shard, &loan); shard++)
		charges[shard] = loan.charge;
	for_each_item(struct shard_op, op, &s->own_ops, sess_link) {
		struct cfs_slice_change change;

		if (op->opcode != CFS_LOG_SLICE)
			continue;
		cfs_words_convert(&change, op->body, sizeof(change));
		if (change.dir != dir || change.step != CFS_SLICE_LEND)
			continue;
		for (enum cfs_measure m = 0; m < CFS_MEASURES; m++)
			charges[change.shard].v[m] =
				cfs_max(charges[change.shard].v[m], change.loan.charge.v[m]);
	}
	for (unsigned shard = 0; shard < CFS_SHARDS_MAX; shard++)
		cfs_amount_add(&sum, &charges[shard], 1);
	return sum;
}

static void check_loans(struct cfs_shard *s)
{
	for (uint64_t dir = 0; !cfs_meta_next_span(s->p.meta, &dir); dir++) {
		struct cfs_amount promised;
		struct cfs_quota_span span;
		struct cfs_limit limit;

		if (cfs_shard_of(dir) != s->p.shard ||
		    cfs_meta_quota(s->p.meta, dir, &limit, &span))
			continue;
		promised = lent_of(s, dir);
		cfs_amount_add(&promised, &limit.here, 1);
		slices_enforce(s, &limit);
		RULE(s, dir,
		     promised.v[CFS_MEASURE_BYTES] <= limit.usage.bytes &&
			     promised.v[CFS_MEASURE_INODES] <= limit.usage.inodes,
		     "a quota's home counts all that it has lent");
	}
}

/* ---- the end of an event ---- */

static void check_tables(struct cfs_shard *s)
{
	check_counts(s);
	for_each_sess(sess, s) {
		for_each_lease(l, sess)
			check_lease(s, l);
		range_files_of(s, sess, check_ranges);
		if (s->marks.applied == s->marks.logged && sess->marks_complete)
			check_stored_marks(s, sess);
		for_each_item(struct shard_op, op, &sess->ops, sess_link)
			check_wait(s, op);
		check_fair_queues(s, sess);
	}
	if (s->slices && s->slices->lenders.n)
		check_loans(s);
}

static void check_event(struct cfs_shard *s)
{
	check_grace(s);
	RULE(s, s->dead_from, s->dead_from <= s->p.meta->scrub.confirmed_dead,
	     "an object is deleted only after a pass has confirmed its death");
	if (cfs_hash_u64(s->now_ns + s->st.requests + s->st.batches) % THOROUGH_EVERY == 0)
		check_tables(s);
}

/* ---- a record that enters the log ---- */

static bool holds_key(const struct shard_op *op, const struct cfs_fp_key *key)
{
	for (uint32_t i = 0; i < op->n_keys; i++)
		if (op->keys[i].key->ino == key->ino &&
		    op->keys[i].key->name_hash == key->name_hash)
			return true;
	return false;
}

static void check_change(struct cfs_shard *s, const struct shard_op *op,
			 const struct cfs_footprint *fp)
{
	RULE(s, op->opcode, !s->grace || !fp->n_breaks, "nothing changes in the grace period");
	for (const struct cfs_fp_key *key = fp->keys; key < fp->keys + fp->n_keys; key++) {
		RULE(s, key->ino, holds_key(op, key),
		     "a request has the keys of all that it changes");
		RULE(s, key->ino, key->name_hash || !delegate_is_foreign(s, op->sess, key->ino),
		     "nothing changes under another session's delegation");
	}
	for (const struct cfs_fp_break *b = fp->breaks; b < fp->breaks + fp->n_breaks; b++) {
		if (!(b->flags & CFS_BRK_DATA))
			continue;
		RULE(s, b->ino, others_mode(s, op->sess, b->ino) <= b->to_mode,
		     "no lease contradicts a change of data");
		RULE(s, b->ino, op->opcode == CFS_OP_COMMIT || !range_is_held(s, b->ino),
		     "no range lease contradicts a change of data");
	}
	RULE(s, fp->victim, op->victim == fp->victim, "a removal has asked about its real victim");
}

/* A snapshot leaves out nested volumes. */
static void check_cut(struct cfs_shard *s, uint64_t top)
{
	struct cfs_meta *m = s->p.meta;

	for_each_sess(sess, s) {
		for_each_lease(l, sess) {
			const uint64_t ino = l->obj->ino;

			if (!lease_may_be_dirty(l) && !range_is_held_by(sess, ino))
				continue;
			RULE(s, ino,
			     !cfs_meta_is_below(m, ino, top, true) ||
				     cfs_meta_volume_of(m, ino) != cfs_meta_volume_of(m, top),
			     "a complete snapshot leaves no writer in its tree");
		}
	}
}

/* The request may have waited since it was planned, so its footprint is computed again. */
static void check_record(struct cfs_shard *s, const struct shard_op *op)
{
	static struct cfs_footprint fp;

	if (!(route_of(op->opcode)->stages & IN(PLAN)) || op->decision ||
	    cfs_meta_footprint(s->p.meta, op->opcode, op->body, op->len, &fp))
		return;
	if (fp.barrier && fp.barrier_kind == CFS_BARRIER_CUT && !op->n_holders)
		check_cut(s, fp.barrier);
	if (!op->barrier)
		check_change(s, op, &fp);
}

typeof(batch_kick) __real_batch_kick, __wrap_batch_kick;
typeof(batch_join) __real_batch_join, __wrap_batch_join;

bool __wrap_batch_kick(struct cfs_shard *s)
{
	if (cfs_test_asserts && s->ready)
		check_event(s);
	return __real_batch_kick(s);
}

enum verdict __wrap_batch_join(struct cfs_shard *s, struct shard_op *op)
{
	if (cfs_test_asserts)
		check_record(s, op);
	return __real_batch_join(s, op);
}
