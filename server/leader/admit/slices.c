// SPDX-License-Identifier: MIT
/* slices.c - see slices.h. */
#include "server/leader/admit/slices_i.h"

#include "base/limit.h"
#include "server/meta/scrub.h"
#include "server/meta/shards.h"

/* Further requests wait for a place. Each quota whose usage is being read keeps one. */
CFS_LIMIT(WAITERS_MAX, 65536u, 16);
#define WAITER_LIFE_NS (2 * CFS_NSEC_PER_SEC) /* after its last attempt */
#define VIEW_DUE_NS CFS_NSEC_PER_SEC
#define VIEW_STALE_NS (2 * CFS_NSEC_PER_SEC)
#define VIEW_WAIT_NS (500 * CFS_NSEC_PER_MSEC) /* A client gives STATFS one second. */

static bool is_home(const struct cfs_shard *s, uint64_t dir)
{
	return cfs_shard_of(dir) == s->p.shard;
}

/* ---- waiters ---- */

struct waiter {
	struct cfs_hnode node;
	struct cfs_list link;
	struct slice_waiter start;
	uint64_t attempt_ns;
};

static void waiter_free(struct shard_slices *slices, struct waiter *w)
{
	cfs_htable_del(&slices->waiters, &w->node);
	cfs_list_del(&w->link);
	free(w);
}

static void expire_waiters(struct shard_slices *slices, uint64_t now_ns)
{
	struct cfs_list *pos, *next;

	cfs_list_for_each_safe(pos, next, &slices->waiters_by_attempt) {
		struct waiter *w = cfs_list_entry(pos, struct waiter, link);

		if (now_ns - w->attempt_ns < WAITER_LIFE_NS)
			break;
		waiter_free(slices, w);
	}
}

struct slice_waiter slices_wait(struct cfs_shard *s, uint64_t key)
{
	struct shard_slices *slices = s->slices;
	struct waiter *w = cfs_htable_find(&slices->waiters, key, struct waiter, node);

	if (w) {
		cfs_list_del(&w->link);
	} else {
		const struct slice_waiter start = { slices_new_ticket(s), s->now_ns };

		w = slices->waiters.n < WAITERS_MAX ? malloc(sizeof(*w)) : NULL;
		if (!w)
			return start;
		w->start = start;
		cfs_htable_add(&slices->waiters, &w->node, key);
	}
	w->attempt_ns = s->now_ns;
	cfs_list_add_tail(&slices->waiters_by_attempt, &w->link);
	return w->start;
}

void slices_end_wait(struct cfs_shard *s, uint64_t key)
{
	struct waiter *w = s->slices && s->slices->waiters.n ?
				   cfs_htable_find(&s->slices->waiters, key, struct waiter, node) :
				   NULL;

	if (w)
		waiter_free(s->slices, w);
}

/* ---- this shard's part ---- */

struct cfs_amount slices_claimed(struct cfs_shard *s, const struct cfs_limit *limit)
{
	struct cfs_amount claimed = quota_held(s, limit->id);

	cfs_amount_add(&claimed, &limit->here, 1);
	return claimed;
}

struct cfs_amount slices_floor(struct cfs_shard *s, const struct cfs_limit *limit,
			       uint64_t trim_since_ns)
{
	struct cfs_amount floor = limit->here;
	uint64_t granted_bytes;

	if (trim_since_ns && quota_trim(s, limit->id, trim_since_ns, &granted_bytes))
		floor.v[CFS_MEASURE_BYTES] += granted_bytes;
	return quota_may_fall(s, limit) ? (struct cfs_amount){ { 0 } } : floor;
}

/* ---- admission ---- */

void slices_enforce(struct cfs_shard *s, struct cfs_limit *limit)
{
	limit->spans &= s->slices != NULL;
	if (!s->slices || limit->kind != CFS_LIMIT_DIR)
		return;
	if (limit->borrowed)
		borrower_enforce(s, limit);
	else
		lender_enforce(s, limit);
}

struct cfs_amount slices_ceiling(struct cfs_shard *s, uint64_t dir,
				 const struct slice_waiter *waiter)
{
	return is_home(s, dir) ? lender_ceiling(s, dir, waiter->ticket) :
				 borrower_ceiling(s, dir, waiter->ticket);
}

void slices_obtain(struct cfs_shard *s, uint64_t dir, const struct cfs_amount *need,
		   const struct slice_waiter *waiter)
{
	if (s->grace)
		return;
	if (is_home(s, dir))
		lender_obtain(s, dir, need, waiter->ticket);
	else
		borrower_obtain(s, dir, need, waiter->ticket);
}

void slices_stop_keeping(struct cfs_shard *s, const struct cfs_limit *limit)
{
	if (limit->kind == CFS_LIMIT_DIR && limit->borrowed)
		borrower_stop_keeping(s, limit->id);
}

/* ---- usage ---- */

bool slices_view_is_due(const struct cfs_shard *s, uint64_t known_ns)
{
	return !known_ns || s->now_ns - known_ns > VIEW_DUE_NS;
}

bool slices_view_is_awaited(const struct cfs_shard *s, uint64_t known_ns, uint64_t since_ns)
{
	return (!known_ns || s->now_ns - known_ns > VIEW_STALE_NS) &&
	       s->now_ns - since_ns < VIEW_WAIT_NS;
}

/* All readers share one waiter, so a shard that is down delays only the first of them. */
bool slices_refresh(struct cfs_shard *s, const struct cfs_limit *limit)
{
	const uint64_t key = cfs_hash_u64(limit->id);
	struct slice_waiter waiter;

	if (!s->slices || s->grace || !limit->spans)
		return false;
	waiter = slices_wait(s, key);
	return limit->borrowed ? borrower_refresh(s, limit->id, &waiter) :
				 lender_refresh(s, limit->id, &waiter);
}

/* ---- messages and records ---- */

void slices_send(struct cfs_shard *s, const struct cfs_junction_msg *msg, const void *words,
		 uint32_t size)
{
	uint8_t body[CFS_JUNCTION_HEAD_BYTES + sizeof(struct cfs_slice_report)];
	struct cfs_junction_msg head = *msg;

	CFS_ASSERT(CFS_JUNCTION_HEAD_BYTES + size <= sizeof(body) && msg->shard != s->p.shard);
	head.shard = s->p.shard;
	head.life = cfs_meta_shard_life(s->p.meta);
	head.floor = cfs_meta_applied(s->p.meta);
	head.tail_len = 0;
	cfs_words_convert(body + cfs_junction_encode(&head, body), words, size);
	if (s->p.send && !cfs_meta_is_damaged(s->p.meta)) /* as in peer_send() */
		s->p.send(s->p.arg, (uint32_t)msg->shard, body, CFS_JUNCTION_HEAD_BYTES + size);
}

static bool take_words(const struct cfs_junction_msg *msg, void *ret, size_t size)
{
	if (msg->tail_len == size)
		cfs_words_convert(ret, msg->tail, size);
	return msg->tail_len == size;
}

void slices_receive(struct cfs_shard *s, const struct cfs_junction_msg *msg)
{
	const uint64_t home = cfs_shard_of(msg->root);
	struct cfs_slice_report report;
	struct cfs_slice_grant grant;

	if (s->grace || msg->shard == s->p.shard || !msg->root || msg->root & CFS_INO_VIEW_MASK)
		return;
	if (msg->kind == CFS_JUNCTION_REPORT && home == s->p.shard &&
	    take_words(msg, &report, sizeof(report)))
		lender_receive(s, msg, &report);
	else if (msg->kind == CFS_JUNCTION_GRANT && home == msg->shard &&
		 take_words(msg, &grant, sizeof(grant)))
		borrower_receive_grant(s, msg, &grant);
	else if (msg->kind == CFS_JUNCTION_RECALL && home == msg->shard)
		borrower_receive_recall(s, msg);
}

bool slices_log(struct cfs_shard *s, const struct cfs_slice_change *change)
{
	uint8_t body[sizeof(*change)];
	struct shard_op *op;

	cfs_words_convert(body, change, sizeof(body));
	op = record_new(s, CFS_LOG_SLICE, body, sizeof(body));
	if (!op)
		return false;
	op->status = EAGAIN; /* unless it is applied */
	request_schedule(s, op);
	return true;
}

void slices_record_done(struct cfs_shard *s, const struct shard_op *op)
{
	struct cfs_slice_change change;

	cfs_words_convert(&change, op->body, sizeof(change));
	if (change.step == CFS_SLICE_LEND || change.step == CFS_SLICE_SETTLE)
		lender_record_done(s, &change, !op->status);
	else if (change.step != CFS_SLICE_TRUST)
		borrower_record_done(s, &change);
}

/* ---- leadership ---- */

void slices_tick(struct cfs_shard *s)
{
	expire_waiters(s->slices, s->now_ns);
	if (s->grace)
		return;
	lenders_tick(s);
	borrowers_tick(s);
}

int slices_start(struct cfs_shard *s, uint64_t first_ticket)
{
	int rc;

	s->slices = calloc(1, sizeof(*s->slices));
	if (!s->slices)
		return -ENOMEM;
	cfs_list_init(&s->slices->waiters_by_attempt);
	cfs_list_init(&s->slices->lender_turns);
	cfs_list_init(&s->slices->borrower_turns);
	s->slices->last_ticket = first_ticket / 2; /* so that tickets never wrap */
	for (uint64_t dir = 0; !(rc = cfs_meta_next_span(s->p.meta, &dir)); dir++)
		if (!(is_home(s, dir) ? lender_load(s, dir) : borrower_load(s, dir)))
			return -ENOMEM;
	return rc < 0 ? rc : 0;
}

void slices_stop(struct cfs_shard *s)
{
	if (!s->slices)
		return;
	lenders_free(s);
	borrowers_free(s);
	expire_waiters(s->slices, UINT64_MAX);
	cfs_htable_free(&s->slices->waiters);
	free(s->slices);
	s->slices = NULL;
}
