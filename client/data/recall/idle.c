// SPDX-License-Identifier: MIT
/* idle.c - returns the leases of closed files: unused ones, wanted ones, and any excess. */
#include "client/cache/open_table.h"
#include "client/data/objects/local.h"
#include "client/data/recall/recall.h"
#include "client/data/writeback/detach.h"

CFS_LIMIT(EXCL_IDLE_MS, 60000u, 1000);
#define ASKED_IDLE_MS 1000u
CFS_LIMIT(SCAN_ASKS, 4u, 1); /* questions about idle files that suggest a scan */
#define CROWDED_IDLE_MS 1000u /* files that are used again at once stay, however many there are */
#define UNCROWD_MS 300u /* between two passes over all files */
CFS_LIMIT(SAMPLE, 1024u, 1); /* files whose age stands for that of all */
CFS_LIMIT(IDLE_LOOKS, 65536u, 8); /* files that one heartbeat looks at */

static bool is_in_use(const struct cfs_data *d)
{
	return d->n_open || cfs_lease_is_recalled(d) || cfs_acquire_is_opening(d) ||
	       cfs_attrs_is_truncating(d) || cfs_dirty_is_stranded(d);
}

/* Any lease goes after @idle_ms. An exclusive one hides the attributes, and is lowered sooner. */
static bool is_idle(struct cfs_data *d, uint32_t idle_ms, unsigned *ret_to)
{
	const struct cfs_idle_search *q = &d->g->recall[cfs_shard_of(d->ino)];
	const uint64_t now_ms = cfs_data_now_ms(), unused_ms = now_ms - d->used_ms;
	const bool wanted =
		d->recall.asked || now_ms < __atomic_load_n(&q->scanned_ms, __ATOMIC_RELAXED);

	if (is_in_use(d) || cfs_content_is_busy(d) || cfs_acquire_is_unleased(d) ||
	    cfs_pages_have_writers(d) || cfs_dirty_batched(d))
		return false;
	*ret_to = cfs_acquire_has_claim(d) || unused_ms >= idle_ms ? CFS_LEASE_NONE :
								     CFS_LEASE_SHARED;
	if (*ret_to == CFS_LEASE_NONE)
		return cfs_acquire_has_claim(d) || cfs_lease_mode(d) != CFS_LEASE_NONE;
	return cfs_lease_mode(d) == CFS_LEASE_EXCL &&
	       unused_ms >= (wanted ? ASKED_IDLE_MS : EXCL_IDLE_MS);
}

/* Also drops what only keeps an unused inode in the table. */
static bool inspect(struct cfs_data *d, uint32_t idle_ms)
{
	const uint64_t overflow = 2 * cfs_max(d->g->p.inodes, CFS_DATA_INODES_DEFAULT);
	uint64_t unused_ms;
	unsigned to;

	CFS_DATA_LOCKED(d);
	if (cfs_open_table_was_used(cfs_data_opens(d->g), d->ino))
		cfs_data_use(d);
	unused_ms = cfs_data_now_ms() - d->used_ms;
	if (!d->n_open && unused_ms >= cfs_min(idle_ms, EXCL_IDLE_MS))
		cfs_dirty_forget_loss(d, cfs_data_inodes(d->g) > overflow);
	if (!d->n_open && unused_ms >= idle_ms && cfs_data_is_crowded(d->g))
		cfs_pages_drop_kept(d);
	return is_idle(d, idle_ms, &to);
}

/* True: the lease is lowered as *@ret says, and the caller owns the recall. */
static bool lower_if_idle(struct cfs_data *d, uint32_t idle_ms, struct cfs_lease_item *ret)
{
	unsigned to;

	CFS_DATA_LOCKED(d);
	if (!is_idle(d, idle_ms, &to) || cfs_dirty_any(d) ||
	    !cfs_open_table_withdraw_closed(cfs_data_opens(d->g), d->ino))
		return false;
	cfs_recall_begin(d);
	if (to == CFS_LEASE_NONE && !cfs_data_is_crowded(d->g))
		cfs_recall_retire(d);
	else
		cfs_recall_lower(d, to);
	*ret = (struct cfs_lease_item){ .ino = cfs_cpu_to_le64(d->ino), .mode = (uint8_t)to };
	return true;
}

/*
 * After a failure the server believes in a lease that is gone, and its recall is answered at once.
 * cfs_call() voids the grants that may have preceded the request.
 */
static void send_return(struct cfs_data_ctx *g, struct cfs_lease_item *items, unsigned n)
{
	struct cfs_lease_list list = { .n = cfs_cpu_to_le32(n) };
	struct iovec iov[2] = { { &list, sizeof(list) }, { items, n * sizeof(items[0]) } };
	struct cfs_call call = { .opcode = CFS_OP_LEASE_RETURN, .body = iov, .n_body = 2 };

	if (n)
		cfs_call(g->c, &call);
}

/* Consumes the references. */
static void give_back(struct cfs_data_ctx *g, struct cfs_data **v, unsigned n, uint32_t idle_ms)
{
	struct cfs_lease_item items[CFS_RECALL_BATCH];
	unsigned lowered = 0;

	cfs_writeback_many(g, v, n);
	for (unsigned i = 0; i < n; i++) {
		if (lower_if_idle(v[i], idle_ms, &items[lowered]))
			v[lowered++] = v[i];
		else
			cfs_data_put(v[i]);
	}
	send_return(g, items, lowered);
	for (unsigned i = 0; i < lowered; i++) {
		cfs_data_lock(v[i]);
		cfs_acquire_claim_ended(v[i]);
		cfs_recall_end(v[i]);
		cfs_data_unlock_put(&v[i]);
	}
}

enum cfs_shed cfs_data_shed(struct cfs_client *c, uint64_t ino)
{
	CFS_DATA_FIND_LOCKED(d, c, ino);
	const enum cfs_shed done = d && d->was_closed ? CFS_SHED_CLOSED : CFS_SHED_DONE;

	if (!d)
		return done;
	if (is_in_use(d) || !cfs_open_table_withdraw_closed(cfs_data_opens(d->g), ino))
		return CFS_SHED_IN_USE;
	cfs_recall_begin(d);
	cfs_recall_retire(d);
	cfs_recall_end(d);
	return done;
}

bool cfs_data_ask(struct cfs_data *d, struct cfs_attr *attr)
{
	cfs_data_lock(d);
	d->recall.asked = cfs_lease_mode(d) == CFS_LEASE_EXCL;
	cfs_data_unlock(d);
	return cfs_data_attr(d, attr);
}

/* Covers @count hash shards, starting with @first. */
static void give_back_idle(struct cfs_data_ctx *g, uint32_t mds, uint32_t idle_ms, unsigned first,
			   unsigned count)
{
	struct cfs_data_walk walk = {
		.g = g, .shard = first, .end_shard = first + count, .only_mds = 1ULL << mds
	};
	struct cfs_data *v[CFS_RECALL_BATCH];
	unsigned n = 0, got;

	while ((got = cfs_data_walk(&walk, v + n, CFS_RECALL_BATCH - n))) {
		for (unsigned i = n, end = n + got; i < end; i++) {
			if (inspect(v[i], idle_ms))
				v[n++] = v[i];
			else
				cfs_data_put(v[i]);
		}
		if (n > CFS_RECALL_BATCH / 2) { /* a walk needs space for a whole bucket */
			give_back(g, v, n, idle_ms);
			n = 0;
		}
	}
	give_back(g, v, n, idle_ms);
}

static void continue_idle(struct cfs_data_ctx *g, uint32_t mds, uint32_t idle_ms)
{
	const uint64_t per_shard = cfs_data_inodes(g) / CFS_DATA_SHARDS + 1;
	const unsigned count = (unsigned)cfs_min(IDLE_LOOKS / per_shard + 1, CFS_DATA_SHARDS);
	const unsigned first =
		__atomic_fetch_add(&g->recall[mds].idle_shard, count, __ATOMIC_RELAXED);

	give_back_idle(g, mds, idle_ms, first % CFS_DATA_SHARDS, count);
}

void cfs_data_answered(struct cfs_data *d)
{
	struct cfs_idle_search *q = &d->g->recall[cfs_shard_of(d->ino)];
	unsigned to;
	bool idle;

	cfs_data_lock(d);
	idle = is_idle(d, UINT32_MAX, &to);
	cfs_data_unlock(d);
	if (!idle || __atomic_add_fetch(&q->idle_asks, 1, __ATOMIC_RELAXED) % SCAN_ASKS ||
	    __atomic_exchange_n(&q->yielding, true, __ATOMIC_ACQUIRE))
		return;
	__atomic_store_n(&q->scanned_ms, cfs_data_now_ms() + ASKED_IDLE_MS, __ATOMIC_RELAXED);
	continue_idle(d->g, cfs_shard_of(d->ino), UINT32_MAX);
	__atomic_store_n(&q->yielding, false, __ATOMIC_RELEASE);
}

void cfs_data_idle(struct cfs_client *c, uint32_t mds, uint32_t idle_ms)
{
	struct cfs_data_ctx *g = cfs_data_ctx_of(c);

	if (!g)
		return;
	/* A shard that is only read needs flushers too, once they have leases to shed. */
	cfs_dirty_ensure_flushers(g, mds, cfs_data_inodes(g) > g->p.inodes / 2);
	continue_idle(g, mds, idle_ms);
	cfs_local_idle(g->local);
	cfs_slabs_idle(g->store.slabs);
	cfs_writeback_trim(g);
}

static int youngest_last(const void *a, const void *b)
{
	uint32_t x = *(const uint32_t *)a, y = *(const uint32_t *)b;

	return x > y ? -1 : x < y;
}

struct sample {
	uint32_t n, age_ms[SAMPLE_FULL];
};

static bool add_age(struct cfs_data *d, void *arg)
{
	struct sample *s = arg;

	s->age_ms[s->n++] = d->n_open ? 0 : (uint32_t)(cfs_data_now_ms() - d->used_ms);
	return s->n < SAMPLE;
}

/* Estimates for how long the oldest @part of @whole files have been unused. */
static uint32_t age_of_oldest(struct cfs_data_ctx *g, uint64_t part, uint64_t whole)
{
	struct sample s = { .n = 0 };

	cfs_data_for_each((struct cfs_data_walk){ .g = g }, add_age, &s);
	qsort(s.age_ms, s.n, sizeof(s.age_ms[0]), youngest_last);
	return s.n ? s.age_ms[cfs_min(part * s.n / whole, s.n - 1ull)] : UINT32_MAX;
}

void cfs_recall_excess(struct cfs_data_ctx *g, uint32_t mds)
{
	uint64_t *next_ms = &g->recall[mds].uncrowd_ms;
	uint64_t due_ms = __atomic_load_n(next_ms, __ATOMIC_RELAXED);
	const uint64_t n = cfs_data_inodes(g);
	uint32_t age_ms;

	if (n <= g->p.inodes || cfs_data_now_ms() < due_ms ||
	    !__sync_bool_compare_and_swap(next_ms, due_ms, UINT64_MAX))
		return;
	age_ms = age_of_oldest(g, n - g->p.inodes / 8 * 7, n);
	give_back_idle(g, mds, cfs_max(age_ms, CROWDED_IDLE_MS), 0, CFS_DATA_SHARDS);
	__atomic_store_n(next_ms, cfs_data_now_ms() + UNCROWD_MS, __ATOMIC_RELAXED);
}
