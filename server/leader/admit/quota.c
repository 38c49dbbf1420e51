// SPDX-License-Identifier: MIT
/*
 * quota.c - exact quotas, enforced at admission so that nothing accepted fails later.
 *
 *   room = limit - committed usage - holds
 *
 * A hold is room promised to a request that is in the log, or to the writer of a file: its allowance,
 * the part of its ceiling that is not committed yet. A shortage that only holds cause is never final.
 * The writers are asked to give back what they do not need, and the request is repeated.
 *
 * A credit is a hold for a session's future intents. It stays whole until it is replaced or ended,
 * so what those intents create counts twice meanwhile. Its holder may have removed files too, so no
 * shortage is final while a credit exists.
 *
 * The allowance of a session's range leases also stays whole, for as long as its COMMITs find other
 * room. A shortage recalls those leases, and none is granted while it lasts.
 *
 * If a quota spans shards, this shard's room ends with its part (slices.h). A request that lacks room
 * is repeated until that part has grown, or until the other shards are known to need the rest.
 */
#include "base/limit.h"
#include "base/test_assert.h"
#include "server/leader/admit/access.h"
#include "server/leader/admit/slices.h"
#include "server/meta/volume/inherit.h"

CFS_LIMIT(EXTRA_MIN, 64 * CFS_KIB, 1); /* an allowance doubles with the file, between these two */
#define EXTRA_MAX (64 * CFS_MIB)
#define EXTRA_DIVISOR 16u /* and takes at most this part of the room */
#define RANGE_MIN (16 * CFS_KIB) /* the least allowance of range leases */
#define RANGE_DIVISOR 4u /* which takes at most this part of the room */
CFS_LIMIT(TRIMS_MAX, 256u, 1); /* sent for one attempt */
#define SHORTAGE_NS (2 * CFS_NSEC_PER_SEC) /* without an attempt, a session's shortage is over */
#define SHORTAGE_SLOTS 256u /* Limits that share one only write through for each other. */
#define OVERDRAFT_MAX (2 * (int64_t)CFS_RESERVE_INODES) /* twice what a new leader can inherit */
#define AWAITS_SLICE EINPROGRESS /* a status of this file; no client sees it */

/* The holds on one limit. */
struct pool {
	struct cfs_hnode node;
	enum cfs_limit_kind kind;
	uint64_t volume, id;
	uint64_t bytes, inodes;
	struct cfs_list shares; /* those of credits first */
};

struct share {
	struct cfs_list link;
	struct pool *pool;
	struct shard_hold *hold;
};

struct shard_hold {
	struct shard_hold *next; /* of the same request */
	struct allowance *allowance; /* this or one of the next two, or else it is a request's */
	struct shard_sess *creditor;
	struct shard_sess *ranger; /* for its range leases on `ino` */
	uint64_t ino;
	uint64_t bytes, inodes;
	unsigned n_shares;
	struct share shares[];
};

struct allowance {
	struct cfs_hnode node;
	struct cfs_list link;
	struct shard_sess *sess;
	uint64_t ino, ceiling, alloc;
	struct shard_hold *hold; /* NULL if nothing is outstanding */
	uint64_t exact_ns; /* when the writer last needed all of it */
	uint64_t trim_tag; /* of the CB_ASK that is under way, or 0 */
	bool shrinking; /* `alloc` falls without a request */
};

struct shard_credits {
	struct shard_hold *holds[CFS_CREDIT_SLOTS];
};

struct shard_quota {
	struct cfs_htable pools, allowances;
	struct cfs_list all; /* allowances */
	struct cfs_limit *limits; /* of the account that was looked up last */
	unsigned n_limits, cap_limits;
	uint64_t barriers; /* passed so far; each may have added or lowered a limit */
	struct shard_shortage of_rollbacks; /* whose actions have no session */
	uint64_t short_until_ns[SHORTAGE_SLOTS]; /* by limit_hash(); a pool ends with its holds */
};

static uint64_t minus(uint64_t a, uint64_t b)
{
	return a > b ? a - b : 0;
}

/* ---- pools and holds ---- */

static bool load_limits(struct cfs_shard *s, const struct cfs_account *account)
{
	struct shard_quota *q = s->quota;
	int n = cfs_meta_limits(s->p.meta, account, q->limits, q->cap_limits);

	if (n > (int)q->cap_limits) {
		struct cfs_limit *more = reallocarray(q->limits, (size_t)n, sizeof(*more));

		if (!more)
			return false;
		q->limits = more;
		q->cap_limits = (unsigned)n;
		n = cfs_meta_limits(s->p.meta, account, q->limits, q->cap_limits);
	}
	q->n_limits = n > 0 ? (unsigned)n : 0;
	for (unsigned i = 0; i < q->n_limits; i++)
		slices_enforce(s, &q->limits[i]);
	return n >= 0;
}

static uint64_t limit_hash(const struct cfs_limit *limit)
{
	return cfs_hash_u64(cfs_hash_u64(limit->volume) + limit->id * 4 + limit->kind);
}

static struct pool *pool_find(const struct shard_quota *q, const struct cfs_limit *limit)
{
	const uint64_t hash = limit_hash(limit);
	struct pool *p;

	cfs_htable_for_key(p, &q->pools, hash, node)
		if (p->kind == limit->kind && p->volume == limit->volume && p->id == limit->id)
			return p;
	return NULL;
}

static struct pool *pool_get(struct shard_quota *q, const struct cfs_limit *limit)
{
	struct pool *p = pool_find(q, limit);

	if (p || !(p = malloc(sizeof(*p))))
		return p;
	*p = (struct pool){ .kind = limit->kind, .volume = limit->volume, .id = limit->id };
	cfs_list_init(&p->shares);
	cfs_htable_add(&q->pools, &p->node, limit_hash(limit));
	return p;
}

static void hold_resize(struct shard_hold *h, uint64_t bytes, uint64_t inodes)
{
	for (unsigned i = 0; i < h->n_shares; i++) {
		h->shares[i].pool->bytes += bytes - h->bytes;
		h->shares[i].pool->inodes += inodes - h->inodes;
	}
	h->bytes = bytes;
	h->inodes = inodes;
}

static void hold_free(struct shard_quota *q, struct shard_hold *h)
{
	if (!h)
		return;
	hold_resize(h, 0, 0);
	for (unsigned i = 0; i < h->n_shares; i++) {
		struct pool *p = h->shares[i].pool;

		cfs_list_del(&h->shares[i].link);
		if (cfs_list_empty(&p->shares)) {
			cfs_htable_del(&q->pools, &p->node);
			free(p);
		}
	}
	free(h);
}

/* On the limits that were loaded last. */
static struct shard_hold *hold_new(struct shard_quota *q, uint64_t bytes, uint64_t inodes)
{
	struct shard_hold *h = calloc(1, sizeof(*h) + q->n_limits * sizeof(h->shares[0]));

	while (h && h->n_shares < q->n_limits) {
		struct share *share = &h->shares[h->n_shares];

		share->hold = h;
		share->pool = pool_get(q, &q->limits[h->n_shares]);
		if (!share->pool) {
			hold_free(q, h);
			return NULL;
		}
		cfs_list_add_tail(&share->pool->shares, &share->link);
		h->n_shares++;
	}
	if (h)
		hold_resize(h, bytes, inodes);
	return h;
}

/* ---- allowances ---- */

static struct allowance *allowance_find(const struct shard_quota *q, uint64_t ino)
{
	return cfs_htable_find(&q->allowances, ino, struct allowance, node);
}

static void allowance_free(struct shard_quota *q, struct allowance *a)
{
	hold_free(q, a->hold);
	cfs_htable_del(&q->allowances, &a->node);
	cfs_list_del(&a->link);
	free(a);
}

static void lease_ended(struct cfs_leases *leases, uint64_t ino)
{
	struct shard_quota *q = cfs_container_of(leases, struct cfs_shard, leases)->quota;
	struct allowance *a = allowance_find(q, ino);

	if (a)
		allowance_free(q, a);
}

/* Brings the hold up to date with the ceiling, the file, and the limits above it. */
static bool allowance_update(struct cfs_shard *s, struct allowance *a)
{
	struct shard_quota *q = s->quota;
	struct shard_hold *hold = NULL;
	struct cfs_demand file;

	if (cfs_meta_account(s->p.meta, a->ino, &file)) {
		a->alloc = file.alloc;
		a->shrinking = cfs_meta_shrinks(s->p.meta, a->ino);
	} else {
		a->alloc = a->ceiling;
	}
	if (a->ceiling > a->alloc) {
		hold = load_limits(s, &file.account) ? hold_new(q, a->ceiling - a->alloc, 0) : NULL;
		if (!hold)
			return false;
		hold->allowance = a;
	}
	hold_free(q, a->hold);
	a->hold = hold;
	return true;
}

static bool allowance_raise(struct cfs_shard *s, struct shard_sess *sess, uint64_t ino,
			    uint64_t ceiling, bool exact)
{
	struct shard_quota *q = s->quota;
	struct allowance *a = allowance_find(q, ino);

	if (!a) {
		a = malloc(sizeof(*a));
		if (!a)
			return false;
		*a = (struct allowance){ .sess = sess, .ino = ino };
		cfs_htable_add(&q->allowances, &a->node, ino);
		cfs_list_add_tail(&q->all, &a->link);
	}
	a->exact_ns = exact && ceiling >= a->ceiling ? s->now_ns : 0;
	a->ceiling = cfs_max(a->ceiling, ceiling);
	return allowance_update(s, a);
}

void quota_drop_credits(struct cfs_shard *s, struct shard_sess *sess)
{
	for (unsigned i = 0; sess->credits && i < CFS_CREDIT_SLOTS; i++)
		hold_free(s->quota, sess->credits->holds[i]);
	free(sess->credits);
	sess->credits = NULL;
	sess->credits_trim_tag = 0;
	sess->credit_balance = cfs_min(sess->credit_balance, (int64_t)0);
}

void quota_trimmed(struct cfs_shard *s, const struct shard_brk *b, const struct cfs_ask_rep *rep)
{
	struct allowance *a = allowance_find(s->quota, b->ask_ino);

	if (b->tag == b->sess->credits_trim_tag)
		quota_drop_credits(s, b->sess);
	if (!a || a->trim_tag != b->tag)
		return;
	a->trim_tag = 0;
	a->exact_ns = b->sent_ns;
	a->ceiling = cfs_min(a->ceiling, rep->known ? cfs_le64_to_cpu(rep->alloc) : 0);
	(void)allowance_update(s, a);
}

/* ---- deciding ---- */

/*
 * Whether the pool's holds may yet shrink. Asks the writers that have not answered since @since_ns.
 * A silent one can lose its dirty data for that only before @wanted_until_ns.
 */
static bool relieve(struct cfs_shard *s, const struct pool *pool, uint64_t self, uint64_t since_ns,
		    uint64_t wanted_until_ns)
{
	unsigned pending = 0;
	struct cfs_list *pos;

	cfs_list_for_each(pos, &pool->shares) {
		const struct shard_hold *hold = cfs_list_entry(pos, struct share, link)->hold;
		struct allowance *a = hold->allowance;

		if (hold->ranger)
			range_recall_hold(s, hold->ranger, hold->ino, wanted_until_ns);
		if (a && (a->ino == self || (!a->trim_tag && a->exact_ns >= since_ns)))
			continue;
		if (a && !a->trim_tag)
			a->trim_tag = trim_send(s, a->sess, a->ino);
		if (a)
			trim_want(s, a->trim_tag, wanted_until_ns);
		if (++pending == TRIMS_MAX)
			break;
	}
	return pending;
}

/* Whether the pool has credits. Asks their holders to end them. */
static bool end_credits(struct cfs_shard *s, const struct pool *pool)
{
	unsigned n = 0;
	struct cfs_list *pos;

	cfs_list_for_each(pos, &pool->shares) {
		struct shard_sess *sess = cfs_list_entry(pos, struct share, link)->hold->creditor;

		if (!sess || n++ == TRIMS_MAX)
			break;
		if (!sess->credits_trim_tag)
			sess->credits_trim_tag = trim_send(s, sess, CFS_CREDITS_INO);
		trim_want(s, sess->credits_trim_tag, s->now_ns + SHORTAGE_NS);
	}
	return n;
}

static uint64_t *short_until_ns(struct shard_quota *q, const struct cfs_limit *limit)
{
	return &q->short_until_ns[limit_hash(limit) % SHORTAGE_SLOTS];
}

static struct shard_shortage *shortage_of(struct cfs_shard *s, struct shard_sess *sess)
{
	return sess ? &sess->shortage : &s->quota->of_rollbacks;
}

static uint32_t shortage(struct cfs_shard *s, struct shard_sess *sess,
			 const struct cfs_limit *limit, const struct cfs_demand *d,
			 bool lacks_bytes)
{
	const struct cfs_volumes_state *state = cfs_meta_volumes(s->p.meta);
	const struct pool *pool = pool_find(s->quota, limit);
	const struct cfs_usage *u = &limit->usage;
	struct shard_shortage *wait = shortage_of(s, sess);
	const bool only_held =
		lacks_bytes ? u->bytes <= u->limit_bytes && d->bytes <= u->limit_bytes - u->bytes :
			      u->inodes + d->inodes <= u->limit_inodes;
	/* A removal is about to give room back. A clone may keep it for as long as it is polled. */
	bool again = limit->changing && !d->verify && state->jobs > state->clones;

	if (wait->limit != limit_hash(limit) || s->now_ns - wait->last_ns > SHORTAGE_NS)
		*wait = (struct shard_shortage){ .limit = limit_hash(limit),
						 .since_ns = s->now_ns };
	wait->last_ns = s->now_ns;
	again |= pool && end_credits(s, pool);
	if (only_held && pool)
		again |= !lacks_bytes ||
			 relieve(s, pool, d->ino, wait->since_ns, s->now_ns + SHORTAGE_NS);
	if (again && only_held && lacks_bytes)
		*short_until_ns(s->quota, limit) = s->now_ns + SHORTAGE_NS;
	if (!again)
		wait->limit = 0;
	return again ? CFS_E_GRACE : EDQUOT;
}

static bool exceeds(uint64_t limit, uint64_t used, uint64_t more, bool verify)
{
	return limit && (verify ? used > limit : more > minus(limit, used));
}

/* Whether usage and holds fit under the loaded limits, as they must after each new promise. */
static bool promises_fit(const struct shard_quota *q, enum cfs_measure measure)
{
	for (const struct cfs_limit *limit = q->limits; limit < q->limits + q->n_limits; limit++) {
		const struct pool *pool = pool_find(q, limit);
		const struct cfs_usage *u = &limit->usage;

		if (pool && (measure == CFS_MEASURE_BYTES ?
				     exceeds(u->limit_bytes, u->bytes, pool->bytes, false) :
				     exceeds(u->limit_inodes, u->inodes, pool->inodes, false)))
			return false;
	}
	return true;
}

/* The same when other shards may have the room. With all that they can spare, it is a local matter. */
static uint32_t slice_shortage(struct cfs_shard *s, struct shard_sess *sess, uint64_t wait_key,
			       const struct cfs_limit *limit, const struct cfs_demand *d,
			       const bool lacks[CFS_MEASURES])
{
	const struct slice_waiter waiter = slices_wait(s, wait_key);
	const struct cfs_amount ceiling = slices_ceiling(s, limit->id, &waiter);
	struct cfs_amount need = quota_held(s, limit->id);
	struct cfs_limit bound = *limit;

	/* One is added on both sides, because a limit of 0 means none. */
	bound.usage = (struct cfs_usage){ .bytes = limit->here.v[CFS_MEASURE_BYTES] + 1,
					  .inodes = limit->here.v[CFS_MEASURE_INODES] + 1,
					  .limit_bytes = ceiling.v[CFS_MEASURE_BYTES] + 1,
					  .limit_inodes = ceiling.v[CFS_MEASURE_INODES] + 1 };
	cfs_amount_add(&need, &limit->here, 1);
	cfs_amount_add(&need, &(struct cfs_amount){ { d->bytes, d->inodes } }, 1);
	for (enum cfs_measure m = 0; m < CFS_MEASURES; m++) {
		if (!lacks[m])
			need.v[m] = 0;
		if (need.v[m] > ceiling.v[m])
			return shortage(s, sess, &bound, d, m == CFS_MEASURE_BYTES);
	}
	for (const struct cfs_limit *outer = limit + 1;
	     outer < s->quota->limits + s->quota->n_limits; outer++)
		slices_stop_keeping(s, outer);
	slices_obtain(s, limit->id, &need, &waiter);
	if (sess)
		sess->stalled_ns = s->now_ns; /* A recall may be waiting for this request. */
	return AWAITS_SLICE;
}

/*
 * Loads the demand's limits. @wait_key is the same for each attempt of one request.
 * *ret_room: the bytes that would be left under the tightest.
 */
static uint32_t decide(struct cfs_shard *s, struct shard_sess *sess, uint64_t wait_key,
		       const struct cfs_demand *d, uint64_t *ret_room)
{
	const struct shard_quota *q = s->quota;

	*ret_room = UINT64_MAX;
	if (!load_limits(s, &d->account))
		return CFS_E_GRACE;
	for (const struct cfs_limit *limit = q->limits; limit < q->limits + q->n_limits; limit++) {
		const struct pool *pool = pool_find(q, limit);
		const struct cfs_usage *u = &limit->usage;
		const uint64_t bytes = u->bytes + (pool ? pool->bytes : 0);
		const uint64_t inodes = u->inodes + (pool ? pool->inodes : 0);
		bool lacks[CFS_MEASURES] = {
			exceeds(u->limit_bytes, bytes, d->bytes, d->verify),
			exceeds(u->limit_inodes, inodes, d->inodes, d->verify),
		};

		for (enum cfs_measure m = 0; m < CFS_MEASURES; m++)
			lacks[m] &= limit->spans || !d->replaces[m];
		if (lacks[CFS_MEASURE_BYTES] || lacks[CFS_MEASURE_INODES])
			return limit->spans ? slice_shortage(s, sess, wait_key, limit, d, lacks) :
					      shortage(s, sess, limit, d, lacks[CFS_MEASURE_BYTES]);
		if (u->limit_bytes)
			*ret_room = cfs_min(*ret_room, minus(u->limit_bytes, bytes + d->bytes));
	}
	for (unsigned i = 0; i < q->n_limits; i++)
		if (shortage_of(s, sess)->limit == limit_hash(&q->limits[i]))
			shortage_of(s, sess)->limit = 0;
	return 0;
}

/* ---- leases ---- */

uint32_t quota_policy(struct cfs_shard *s, uint64_t ino)
{
	return barrier_covers(s, ino, true) ? CFS_V_LIMITED | CFS_V_TRASH :
					      cfs_meta_policy(s->p.meta, ino);
}

static struct cfs_lease *written_by(struct cfs_shard *s, const struct shard_sess *sess,
				    uint64_t ino)
{
	struct cfs_lease *l = cfs_lease_get(&s->leases, &sess->leases, ino);

	return l && l->mode == CFS_LEASE_EXCL && !l->obj->dir ? l : NULL;
}

uint32_t quota_lease_bits(struct cfs_shard *s, struct shard_sess *sess, uint64_t ino)
{
	struct cfs_lease *l = written_by(s, sess, ino);

	if (l && !l->told) {
		l->told = true;
		l->policy = (uint8_t)quota_policy(s, ino);
	}
	return l ? l->policy : 0;
}

/* ---- credits ---- */

void quota_intent_applied(struct cfs_shard *s, struct shard_sess *sess, uint64_t ino)
{
	struct cfs_lease *l = written_by(s, sess, ino);
	struct cfs_demand d;
	const bool limited = cfs_meta_has_limits(s->p.meta) &&
			     cfs_meta_account(s->p.meta, ino, &d) && load_limits(s, &d.account) &&
			     s->quota->n_limits;

	sess->credit_balance -= limited;
	if (!l)
		return;
	l->told = true;
	l->policy = cfs_meta_policy(s->p.meta, ino) & CFS_V_TRASH;
	if (limited && allowance_raise(s, sess, ino, CFS_CREDIT_BYTES, false))
		l->policy |= CFS_V_LIMITED;
}

bool quota_is_overdrawn(const struct shard_sess *sess)
{
	return sess->credit_balance < -OVERDRAFT_MAX;
}

uint64_t quota_scope(struct cfs_shard *s, uint64_t dir)
{
	const struct shard_quota *q = s->quota;
	uint64_t scope = cfs_hash_u64(q->barriers);
	struct cfs_demand d;

	if (!cfs_meta_account(s->p.meta, dir, &d) || !load_limits(s, &d.account))
		return 0;
	scope = cfs_hash_u64(scope ^ d.account.volume);
	for (unsigned i = 0; i < q->n_limits; i++)
		scope = cfs_hash_u64(scope ^ limit_hash(&q->limits[i]));
	return scope | 1;
}

static uint64_t credit_units(struct cfs_shard *s, const struct cfs_limit *limit)
{
	const struct pool *pool = pool_find(s->quota, limit);
	const struct cfs_usage *u = &limit->usage;
	const uint64_t bytes = minus(u->limit_bytes, u->bytes + (pool ? pool->bytes : 0));
	const uint64_t inodes = minus(u->limit_inodes, u->inodes + (pool ? pool->inodes : 0));
	const uint64_t by_bytes =
		u->limit_bytes ? bytes / EXTRA_DIVISOR / CFS_CREDIT_BYTES : CFS_CREDIT_MAX;

	/* Most of the room may be held for small files that were closed long ago. */
	if (pool && by_bytes < TRIMS_MAX && pool->bytes > bytes / 2)
		relieve(s, pool, 0, 1, 0);
	return cfs_min(by_bytes, u->limit_inodes ? inodes / EXTRA_DIVISOR : CFS_CREDIT_MAX);
}

uint32_t quota_credit(struct cfs_shard *s, struct shard_sess *sess,
		      const struct cfs_delegate_req *req, uint32_t *ret_units)
{
	struct shard_quota *q = s->quota;
	uint64_t units = CFS_CREDIT_MAX;
	struct shard_hold **slot, *hold;
	struct cfs_demand d;

	if (!sess->credits)
		sess->credits = calloc(1, sizeof(*sess->credits));
	if (!sess->credits || sess->credits_trim_tag ||
	    !cfs_meta_account(s->p.meta, cfs_le64_to_cpu(req->dir), &d))
		return EBUSY;
	slot = &sess->credits->holds[cfs_le32_to_cpu(req->slot)];
	hold_free(q, *slot);
	*slot = NULL;
	d.account.uid = cfs_le32_to_cpu(req->uid);
	d.account.gid = cfs_le32_to_cpu(req->gid);
	if (!load_limits(s, &d.account))
		return EBUSY;
	for (unsigned i = 0; i < q->n_limits; i++) {
		const uint64_t most = credit_units(s, &q->limits[i]);

		units = cfs_min(units, most);
	}
	hold = units ? hold_new(q, units * CFS_CREDIT_BYTES, units) : NULL;
	*ret_units = hold ? (uint32_t)units : 0;
	if (!hold)
		return 0;
	CFS_TEST_ASSERT(promises_fit(q, CFS_MEASURE_BYTES) && promises_fit(q, CFS_MEASURE_INODES));
	hold->creditor = sess;
	for (struct share *share = hold->shares; share < hold->shares + hold->n_shares; share++) {
		cfs_list_del(&share->link);
		cfs_list_add_head(&share->pool->shares, &share->link);
	}
	*slot = hold;
	sess->credit_balance = cfs_min(sess->credit_balance + (int64_t)units,
				       (int64_t)CFS_CREDIT_SLOTS * CFS_CREDIT_MAX);
	return 0;
}

/* ---- allowance requests ---- */

/*
 * A client repeats a request after CFS_E_GRACE for as long as it waits for a leader, but after EAGAIN
 * only for a while. One that would be evicted for holding up a recall is made to give up instead.
 */
static uint32_t await_slice(const struct shard_sess *sess, const struct cfs_lease *lease)
{
	return lease->breaking && !(sess->cb && sess->cb->answers) ? ESTALE : CFS_E_GRACE;
}

static uint32_t grant(struct cfs_shard *s, struct shard_sess *sess, uint64_t ino, uint64_t need,
		      uint64_t *ret_ceiling)
{
	const struct allowance *a = allowance_find(s->quota, ino);
	const bool changing = barrier_covers(s, ino, true);
	const uint64_t wait_key = cfs_hash_u64(cfs_hash_u64(sess->id) + ino);
	struct cfs_demand d;
	uint64_t room, extra;
	uint32_t status;

	if (!written_by(s, sess, ino) || !cfs_meta_account(s->p.meta, ino, &d))
		return ESTALE;
	if (a && a->trim_tag)
		return EAGAIN;
	d.bytes = minus(need, cfs_max(d.alloc, a ? a->ceiling : 0));
	status = decide(s, sess, wait_key, &d, &room);
	if (status == AWAITS_SLICE)
		return await_slice(sess, written_by(s, sess, ino));
	if (status == CFS_E_GRACE)
		return EAGAIN;
	slices_end_wait(s, wait_key);
	if (status)
		return status;
	extra = cfs_min(cfs_min(cfs_max(need, EXTRA_MIN), EXTRA_MAX), room / EXTRA_DIVISOR);
	extra = changing ? 0 : cfs_align_down(extra, CFS_ALLOC_BLOCK);
	*ret_ceiling = need + extra;
	if (!allowance_raise(s, sess, ino, *ret_ceiling, !extra))
		return EAGAIN;
	CFS_TEST_ASSERT(!d.bytes || promises_fit(s->quota, CFS_MEASURE_BYTES));
	return 0;
}

void quota_request(struct cfs_shard *s, struct shard_conn *c, const struct cfs_msg *msg)
{
	struct cfs_allowance_req req;
	uint32_t status = CFS_E_PROTO;
	uint64_t ceiling = 0;

	if (cfs_le32_to_cpu(msg->hdr.body_len) == sizeof(req)) {
		memcpy(&req, msg->body, sizeof(req));
		status = cfs_le64_to_cpu(req.need) > 2 * CFS_FILE_SIZE_MAX ?
				 EDQUOT :
				 grant(s, c->sess, cfs_le64_to_cpu(req.ino),
				       cfs_le64_to_cpu(req.need), &ceiling);
	}
	shard_reply_hdr(s, c, &msg->hdr, status,
			&(struct cfs_allowance_rep){ cfs_cpu_to_le64(ceiling) },
			status ? 0 : sizeof(struct cfs_allowance_rep));
}

/*
 * What can still be reclaimed under the loaded limits. The usage does not count, because it can grow
 * past a promise: through a clone, a hard link, or a limit that is lowered. Only a false claim is cut.
 */
static uint64_t claimable(const struct shard_quota *q)
{
	uint64_t room = UINT64_MAX;

	for (const struct cfs_limit *limit = q->limits; limit < q->limits + q->n_limits; limit++) {
		const struct pool *pool = pool_find(q, limit);
		const uint64_t most = cfs_max(limit->usage.limit_bytes, EXTRA_MAX);

		if (limit->usage.limit_bytes)
			room = cfs_min(room, minus(most, pool ? pool->bytes : 0));
	}
	return room;
}

void quota_reclaim(struct cfs_shard *s, struct shard_sess *sess, const struct cfs_lease_item *item)
{
	const uint64_t ino = cfs_le64_to_cpu(item->ino);
	const struct allowance *a = allowance_find(s->quota, ino);
	cfs_le64 blocks = 0;
	struct cfs_demand d;
	uint64_t have;

	memcpy(&blocks, item->pad, sizeof(item->pad));
	if (!(quota_lease_bits(s, sess, ino) & CFS_V_LIMITED) || !blocks ||
	    !cfs_meta_account(s->p.meta, ino, &d) || !load_limits(s, &d.account))
		return;
	have = cfs_max(d.alloc, a ? a->ceiling : 0);
	(void)allowance_raise(s, sess, ino,
			      have + cfs_min(minus(cfs_le64_to_cpu(blocks) * CFS_ALLOC_BLOCK, have),
					     claimable(s->quota)),
			      false);
}

/* ---- range leases ---- */

/* Loads the file's limits. Returns the bytes that neither usage nor holds take under the tightest. */
static uint64_t file_room(struct cfs_shard *s, uint64_t ino)
{
	const struct shard_quota *q = s->quota;
	uint64_t room = UINT64_MAX;
	struct cfs_demand d;

	if (!cfs_meta_account(s->p.meta, ino, &d) || !load_limits(s, &d.account))
		return 0;
	for (const struct cfs_limit *limit = q->limits; limit < q->limits + q->n_limits; limit++) {
		const struct pool *pool = pool_find(q, limit);
		const struct cfs_usage *u = &limit->usage;

		if (u->limit_bytes)
			room = cfs_min(room,
				       minus(u->limit_bytes, u->bytes + (pool ? pool->bytes : 0)));
	}
	return room;
}

static struct shard_hold *hold_of_ranges(const struct shard_sess *sess, uint64_t ino)
{
	struct shard_hold *const *hold = range_hold(sess, ino);

	return hold ? *hold : NULL;
}

static struct shard_hold *range_hold_new(struct cfs_shard *s, struct shard_sess *sess, uint64_t ino,
					 uint64_t bytes)
{
	struct shard_hold *hold = NULL;
	struct cfs_demand d;

	if (cfs_meta_account(s->p.meta, ino, &d) && load_limits(s, &d.account))
		hold = hold_new(s->quota, bytes, 0);
	if (hold) {
		hold->ranger = sess;
		hold->ino = ino;
	}
	return hold;
}

static struct shard_hold *presume_range_hold(struct cfs_shard *s, struct shard_sess *sess,
					     uint64_t ino)
{
	return cfs_meta_policy(s->p.meta, ino) & CFS_V_LIMITED ?
		       range_hold_new(s, sess, ino, CFS_RANGE_ALLOWANCE_MAX) :
		       NULL;
}

static void release_range_hold(struct cfs_shard *s, struct shard_hold *hold)
{
	hold_free(s->quota, hold);
}

/* Whether a request is being repeated until holds on one of the loaded limits are given back. */
static bool is_short(struct cfs_shard *s)
{
	for (unsigned i = 0; i < s->quota->n_limits; i++)
		if (s->now_ns < *short_until_ns(s->quota, &s->quota->limits[i]))
			return true;
	return false;
}

/* A presumed hold may exceed the limit, so it is offered again only while other room is left. */
uint64_t quota_range_offer(struct cfs_shard *s, const struct shard_sess *sess, uint64_t ino)
{
	const struct shard_hold *hold = hold_of_ranges(sess, ino);
	const uint64_t bytes =
		cfs_min(file_room(s, ino) / RANGE_DIVISOR, (uint64_t)CFS_RANGE_ALLOWANCE_MAX);

	return bytes < RANGE_MIN || is_short(s) ? 0 : cfs_max(bytes, hold ? hold->bytes : 0);
}

bool quota_range_hold(struct cfs_shard *s, struct shard_sess *sess, uint64_t ino, uint64_t bytes)
{
	struct shard_hold **slot = range_hold(sess, ino);
	struct shard_hold *hold = range_hold_new(s, sess, ino, bytes);

	if (!hold)
		return false;
	hold_free(s->quota, *slot);
	*slot = hold;
	CFS_TEST_ASSERT(promises_fit(s->quota, CFS_MEASURE_BYTES));
	return true;
}

bool quota_renews_ranges(const struct shard_op *op, uint64_t ino)
{
	return !op->commit.spent_ino && hold_of_ranges(op->sess, ino);
}

/* The allowance shrinks only once the COMMIT is applied, because it may have to be repeated. */
static void spend_range_hold(struct shard_op *op)
{
	struct shard_hold *hold = op->sess ? hold_of_ranges(op->sess, op->commit.spent_ino) : NULL;

	if (hold)
		hold_resize(hold, minus(hold->bytes, op->commit.spent_bytes), 0);
	op->commit.spent_bytes = 0;
}

/* ---- requests ---- */

/* On the limits that were loaded last. */
static uint32_t hold_for_request(struct cfs_shard *s, struct shard_op *op, uint64_t bytes,
				 uint64_t inodes)
{
	struct shard_hold *hold = hold_new(s->quota, bytes, inodes);

	if (!hold)
		return CFS_E_GRACE;
	hold->next = op->holds;
	op->holds = hold;
	return 0;
}

static uint64_t wait_key_of(const struct shard_op *op)
{
	if (!op->sess)
		return cfs_hash64(op->body, op->len, 0);
	return cfs_hash_u64(cfs_hash_u64(cfs_hash_u64(op->sess->id) + op->slot) +
			    cfs_le64_to_cpu(op->hdr.seq));
}

static uint32_t admit(struct cfs_shard *s, struct shard_op *op, const struct cfs_demand *d)
{
	uint64_t room;
	const uint32_t status = decide(s, op->sess, wait_key_of(op), d, &room);

	return status || !s->quota->n_limits ? status :
					       hold_for_request(s, op, d->bytes, d->inodes);
}

/* Whether the demand lacks other room, and the allowance of the session's range leases covers it. */
static bool needs_range_hold(struct cfs_shard *s, const struct shard_op *op,
			     const struct shard_commit *c, const struct cfs_demand *d)
{
	const uint64_t ino = cfs_le64_to_cpu(c->item.ino);
	const struct shard_hold *hold = hold_of_ranges(op->sess, ino);

	return hold && cfs_le32_to_cpu(c->item.flags) & CFS_CI_WRITEBACK && !op->commit.spent_ino &&
	       d->bytes <= hold->bytes && d->bytes > file_room(s, ino);
}

/* Items for one file are not added up, so only the first can use its allowance. */
static bool is_repeated(const struct shard_op *op, const struct shard_commit *item)
{
	struct shard_commit c;

	for (commit_first(&c, op); commit_next(&c) && c.at < item->at;)
		if (c.item.ino == item->item.ino)
			return true;
	return false;
}

static uint32_t admit_commit(struct cfs_shard *s, struct shard_op *op)
{
	struct shard_commit c;
	struct cfs_demand d;
	uint32_t status = 0;

	for (commit_first(&c, op); !status && commit_next(&c);) {
		const uint64_t ino = cfs_le64_to_cpu(c.item.ino);
		const struct cfs_lease *l = written_by(s, op->sess, ino);
		const struct allowance *a = l ? allowance_find(s->quota, ino) : NULL;

		/* The writer has not been told of any limit, and has accepted the data. */
		if ((l && l->told && !(l->policy & CFS_V_LIMITED)) ||
		    !cfs_meta_commit_demand(s->p.meta, &c.item, c.extents, &d))
			continue;
		if (a && !is_repeated(op, &c))
			d.bytes = minus(d.bytes, minus(a->ceiling, d.alloc));
		if (needs_range_hold(s, op, &c, &d)) {
			op->commit = (struct commit_state){ ino, d.bytes };
			status = hold_for_request(s, op, d.bytes, 0);
		} else if (d.bytes) {
			status = admit(s, op, &d);
		}
	}
	return status;
}

uint32_t quota_admit(struct cfs_shard *s, struct shard_op *op)
{
	struct cfs_demand d;
	uint32_t status = 0;

	if (!cfs_meta_has_limits(s->p.meta))
		return 0;
	if (op->opcode == CFS_OP_COMMIT)
		status = admit_commit(s, op);
	else if (cfs_meta_demand(s->p.meta, op->opcode, op->body, op->len, &d))
		status = admit(s, op, &d);
	if (status == AWAITS_SLICE || status == CFS_E_GRACE)
		return CFS_E_GRACE;
	slices_end_wait(s, wait_key_of(op));
	return status;
}

void quota_op_done(struct cfs_shard *s, struct shard_op *op)
{
	while (op->holds) {
		struct shard_hold *hold = op->holds;

		op->holds = hold->next;
		hold_free(s->quota, hold);
	}
}

void quota_applied(struct cfs_shard *s, struct shard_op *op)
{
	const bool changes_limits =
		op->barrier && (op->opcode == CFS_OP_CONTROL || op->opcode == CFS_LOG_ENROL ||
				op->opcode == CFS_LOG_INHERIT);
	struct shard_quota *q = s->quota;
	struct cfs_list *pos;

	if (op->opcode == CFS_OP_COMMIT && op->commit.spent_bytes)
		spend_range_hold(op);
	for (unsigned i = 0; q->allowances.n && i < op->n_keys; i++) {
		struct allowance *a = allowance_find(q, op->keys[i].key->ino);
		struct cfs_demand file;

		/* Growth by any other request has had its own hold, and leaves the writer's room. */
		if (a && op->opcode != CFS_OP_COMMIT && cfs_meta_account(s->p.meta, a->ino, &file))
			a->ceiling += minus(file.alloc, a->alloc);
		if (a)
			(void)allowance_update(s, a);
	}
	if (op->opcode != CFS_LOG_PURGE && !changes_limits)
		return;
	q->barriers += changes_limits;
	cfs_list_for_each(pos, &q->all) {
		struct allowance *a = cfs_list_entry(pos, struct allowance, link);

		if (op->opcode == CFS_LOG_PURGE ? a->shrinking : a->hold != NULL)
			(void)allowance_update(s, a);
	}
}

/* ---- for slices ---- */

static const struct pool *pool_of_dir(const struct cfs_shard *s, uint64_t dir)
{
	return pool_find(s->quota, &(struct cfs_limit){ .kind = CFS_LIMIT_DIR, .id = dir });
}

struct cfs_amount quota_held(const struct cfs_shard *s, uint64_t dir)
{
	const struct pool *pool = pool_of_dir(s, dir);

	return (struct cfs_amount){ { pool ? pool->bytes : 0, pool ? pool->inodes : 0 } };
}

bool quota_may_fall(const struct cfs_shard *s, const struct cfs_limit *limit)
{
	const struct cfs_volumes_state *state = cfs_meta_volumes(s->p.meta);
	const struct pool *pool = pool_find(s->quota, limit);

	return (limit->changing && state->jobs > state->clones) ||
	       (pool && cfs_list_first(&pool->shares, struct share, link)->hold->creditor);
}

bool quota_trim(struct cfs_shard *s, uint64_t dir, uint64_t since_ns, uint64_t *ret_bytes)
{
	const struct pool *pool = pool_of_dir(s, dir);
	const struct cfs_list *pos;

	*short_until_ns(s->quota, &(struct cfs_limit){ .kind = CFS_LIMIT_DIR, .id = dir }) =
		s->now_ns + SHORTAGE_NS;
	*ret_bytes = 0;
	if (!pool)
		return true;
	(void)end_credits(s, pool);
	(void)relieve(s, pool, 0, since_ns, s->now_ns + SHORTAGE_NS);
	cfs_list_for_each(pos, &pool->shares) {
		const struct shard_hold *hold = cfs_list_entry(pos, struct share, link)->hold;
		const struct allowance *a = hold->allowance;

		if (hold->creditor || hold->ranger ||
		    (a && (a->trim_tag || a->exact_ns < since_ns)))
			return false;
		*ret_bytes += a ? hold->bytes : 0;
	}
	return true;
}

int quota_init(struct cfs_shard *s)
{
	static const struct range_quota_ops range_ops = { presume_range_hold, release_range_hold };
	struct shard_quota *q = calloc(1, sizeof(*q));

	s->quota = q;
	if (!q)
		return -ENOMEM;
	cfs_list_init(&q->all);
	s->leases.exclusive_ended = lease_ended;
	s->range_quota = &range_ops;
	return 0;
}

void quota_free(struct cfs_shard *s)
{
	if (!s->quota)
		return;
	CFS_ASSERT(!s->quota->pools.n && !s->quota->allowances.n);
	cfs_htable_free(&s->quota->pools);
	cfs_htable_free(&s->quota->allowances);
	free(s->quota->limits);
	free(s->quota);
}
