// SPDX-License-Identifier: MIT
/*
 * lockstate.c - see lockstate.h. A record carries the generation of its session, so the loss of a
 * session revokes all its locks at once, including a grant that has yet to be recorded.
 */
#include "client/fs/lock/lockstate_i.h"

#include "base/hash.h"
#include "client/fs/login.h"
#include "client/core/persist.h"
#include "client/fs/parts.h"

#include <stdlib.h>

#define GEN_REVOKED 0u /* sessions count from 1 */
#define GEN_INHERITED 1u

static uint32_t *owner_counter(struct cfs_lockstate *s, uint64_t owner)
{
	return &s->by_owner[cfs_hash_u64(owner) % OWNER_COUNTERS];
}

static void account(struct cfs_lockstate *s, const struct holder *h, int delta)
{
	struct census *census = &s->shards[cfs_shard_of(h->ino)];
	uint64_t common = GEN_NO_HOLDERS;

	if (h->session_gen > census->newest_gen) {
		census->newest_gen = h->session_gen;
		census->n_newest = 0;
	}
	if (h->session_gen == census->newest_gen)
		census->n_newest += delta;
	census->n_holders += delta;
	__atomic_or_fetch(&s->used_shards, 1ull << cfs_shard_of(h->ino), __ATOMIC_RELEASE);
	if (census->n_holders)
		common = census->n_newest == census->n_holders ? census->newest_gen : GEN_REVOKED;
	__atomic_store_n(&census->common_gen, common, __ATOMIC_RELEASE);
	__atomic_add_fetch(owner_counter(s, h->owner), delta, __ATOMIC_RELAXED);
}

/* There is room for one holder of each open file, so the one with the widest fence comes first. */
static unsigned fence_width(const struct holder *h)
{
	if (h->space == CFS_LOCK_FLOCK)
		return h->write_ranges.n ? 3 : 0;
	return h->write_ranges.n ? 2 : h->pid != 0;
}

static void save_process(struct cfs_client *c, uint64_t ino, uint64_t fh_id)
{
	const struct holder *h, *best = NULL;
	struct cfs_pst_annex annex = { .dir = 0 };

	cfs_htable_for_key(h, &cfs_inodes_lockstate(c)->by_ino, ino, node)
		if (h->fh_id == fh_id && fence_width(h) > (best ? fence_width(best) : 0))
			best = h;
	if (best && best->space == CFS_LOCK_FLOCK)
		annex = (struct cfs_pst_annex){ .dir = best->dir, .pid = best->login, .flocks = 1 };
	else if (best)
		annex = (struct cfs_pst_annex){ .dir = best->dir,
						.pid = (uint32_t)best->pid,
						.writes = best->write_ranges.n != 0,
						.owner = (uint32_t)best->owner };
	cfs_persist_annex_put(c->persist, fh_id, annex);
}

/* Summarises the holders of an open file for the daemon that takes over. */
static void save(struct cfs_client *c, uint64_t ino, uint64_t fh_id)
{
	struct cfs_pst_fh *record;
	uint8_t spaces = 0;
	uint32_t session;
	const struct holder *h;

	if (!c->persist)
		return;
	session = (uint32_t)cfs_client_session(c, ino);
	save_process(c, ino, fh_id);
	cfs_htable_for_key(h, &cfs_inodes_lockstate(c)->by_ino, ino, node) {
		if (h->fh_id != fh_id)
			continue;
		spaces |= h->space;
		if (!is_current(c, ino, h->session_gen))
			session = 0;
	}
	record = &c->persist->fhs[cfs_fhtab_place(fh_id)];
	if (spaces)
		__atomic_store_n(&record->lock_session, session, __ATOMIC_RELEASE);
	__atomic_store_n(&record->lock_spaces, spaces, __ATOMIC_RELEASE);
}

/* Like a range set, this aborts without memory: an unrecorded lock could not be fenced. */
static struct holder *holder_add(struct cfs_lockstate *s, const struct holder *init)
{
	struct holder *h = malloc(sizeof(*h));

	CFS_ASSERT(h != NULL);
	*h = *init;
	cfs_htable_add(&s->by_ino, &h->node, h->ino);
	account(s, h, 1);
	return h;
}

static void holder_remove(struct cfs_lockstate *s, struct holder *h)
{
	cfs_htable_del(&s->by_ino, &h->node);
	account(s, h, -1);
	cfs_rangeset_clear(&h->ranges);
	cfs_rangeset_clear(&h->write_ranges);
	free(h);
}

/* An open file has one flock(2) owner, whose id is not known after a takeover. */
static bool same_owner(const struct holder *h, uint64_t fh_id, const struct cfs_lock_req *lock)
{
	if (h->ino != cfs_le64_to_cpu(lock->ino) || h->space != lock->space)
		return false;
	return h->owner == cfs_le64_to_cpu(lock->owner) ||
	       (h->space == CFS_LOCK_FLOCK && h->fh_id == fh_id);
}

static struct holder *find_holder(struct cfs_lockstate *s, uint64_t fh_id,
				  const struct cfs_lock_req *lock)
{
	struct holder *h;

	cfs_htable_for_key(h, &s->by_ino, cfs_le64_to_cpu(lock->ino), node)
		if (h->fh_id == fh_id && same_owner(h, fh_id, lock))
			return h;
	return NULL;
}

/* The counters are read without the lock, so they must not pass through "no holder". */
static void holder_revoke(struct cfs_client *c, struct holder *h)
{
	const struct holder before = *h;

	h->session_gen = GEN_REVOKED;
	account(cfs_inodes_lockstate(c), h, 1);
	account(cfs_inodes_lockstate(c), &before, -1);
	save(c, h->ino, h->fh_id);
}

void cfs_lockstate_granted(struct cfs_client *c, uint64_t fh_id, const struct cfs_lock_req *lock,
			   uint64_t session_gen, uint32_t lock_losses)
{
	const uint64_t start = cfs_le64_to_cpu(lock->start), end = cfs_le64_to_cpu(lock->end) + 1;
	struct cfs_lockstate *s = cfs_inodes_lockstate(c);
	const struct holder init = {
		.ino = cfs_le64_to_cpu(lock->ino),
		.fh_id = fh_id,
		.owner = cfs_le64_to_cpu(lock->owner),
		.session_gen = session_gen,
		.pid = lock->space == CFS_LOCK_POSIX ? (pid_t)cfs_le32_to_cpu(lock->pid) : 0,
		.space = lock->space,
	};
	struct holder *h;

	pthread_mutex_lock(&s->lock);
	h = find_holder(s, fh_id, lock);
	/* A revoked holder stays revoked: upgrading a lost read lock must not allow the write. */
	if (!h)
		h = holder_add(s, &init);
	if (!h->pid) /* an inherited holder may lack it */
		h->pid = init.pid;
	cfs_rangeset_add(&h->ranges, start, end);
	if (lock_losses != cfs_mds_lock_losses(cfs_mds_of(c, h->ino)))
		holder_revoke(c, h);
	if (lock->kind == CFS_LOCK_WRITE) {
		if (h->space == CFS_LOCK_FLOCK && !h->write_ranges.n)
			h->login = cfs_login_of(cfs_le32_to_cpu(lock->pid));
		cfs_rangeset_add(&h->write_ranges, start, end);
		if (!h->dir)
			h->dir = directory_of(c, h->ino, cfs_fhtab_get(c->fs->fhtab, fh_id));
	} else if (is_current(c, h->ino, h->session_gen)) {
		cfs_rangeset_del(&h->write_ranges, start, end);
	}
	save(c, init.ino, fh_id);
	pthread_mutex_unlock(&s->lock);
}

void cfs_lockstate_revoke(struct cfs_client *c, uint64_t ino)
{
	struct cfs_lockstate *s = cfs_inodes_lockstate(c);
	struct holder *h;

	pthread_mutex_lock(&s->lock);
	cfs_htable_for_key(h, &s->by_ino, ino, node)
		holder_revoke(c, h);
	pthread_mutex_unlock(&s->lock);
}

void cfs_lockstate_unlocked(struct cfs_client *c, uint64_t fh_id, const struct cfs_lock_req *unlock)
{
	struct cfs_lockstate *s = cfs_inodes_lockstate(c);
	uint64_t ino = cfs_le64_to_cpu(unlock->ino);
	const uint64_t start = cfs_le64_to_cpu(unlock->start),
		       end = cfs_le64_to_cpu(unlock->end) + 1;
	struct holder *h;

	pthread_mutex_lock(&s->lock);
	cfs_htable_for_key(h, &s->by_ino, ino, node) {
		uint64_t holder_fh_id = h->fh_id;

		if (same_owner(h, fh_id, unlock)) {
			cfs_rangeset_del(&h->ranges, start, end);
			cfs_rangeset_del(&h->write_ranges, start, end);
			save(c, ino, holder_fh_id);
		}
		if (!h->ranges.n) {
			holder_remove(s, h);
			save(c, ino, holder_fh_id);
		}
	}
	pthread_mutex_unlock(&s->lock);
}

void cfs_lockstate_closed(struct cfs_client *c, const struct cfs_fh *fh)
{
	struct cfs_lockstate *s = cfs_inodes_lockstate(c);
	struct holder *h;

	if (__atomic_load_n(&s->shards[cfs_shard_of(fh->i->ino)].common_gen, __ATOMIC_ACQUIRE) ==
	    GEN_NO_HOLDERS)
		return;
	pthread_mutex_lock(&s->lock);
	cfs_htable_for_key(h, &s->by_ino, fh->i->ino, node)
		if (h->fh_id == fh->id)
			holder_remove(s, h);
	pthread_mutex_unlock(&s->lock);
}

bool cfs_lockstate_overlaps(struct cfs_client *c, uint64_t fh_id, const struct cfs_lock_req *lock)
{
	struct cfs_lockstate *s = cfs_inodes_lockstate(c);
	struct cfs_range held;
	const struct holder *h;

	pthread_mutex_lock(&s->lock);
	cfs_htable_for_key(h, &s->by_ino, cfs_le64_to_cpu(lock->ino), node)
		if (same_owner(h, fh_id, lock) &&
		    cfs_rangeset_next(&h->ranges, cfs_le64_to_cpu(lock->start), &held) &&
		    held.off <= cfs_le64_to_cpu(lock->end))
			break;
	pthread_mutex_unlock(&s->lock);
	return h != NULL;
}

bool cfs_lockstate_is_held(struct cfs_client *c, uint64_t ino, uint64_t byte)
{
	struct cfs_lockstate *s = cfs_inodes_lockstate(c);
	const struct holder *h;

	pthread_mutex_lock(&s->lock);
	cfs_htable_for_key(h, &s->by_ino, ino, node)
		if (h->space == CFS_LOCK_POSIX && is_current(c, ino, h->session_gen) &&
		    cfs_rangeset_covers(&h->ranges, byte, byte + 1))
			break;
	pthread_mutex_unlock(&s->lock);
	return h != NULL;
}

bool cfs_lockstate_may_hold(struct cfs_client *c, uint64_t owner)
{
	return __atomic_load_n(owner_counter(cfs_inodes_lockstate(c), owner), __ATOMIC_RELAXED);
}

static bool is_downgrade(const struct holder *h, const struct cfs_lock_req *lock)
{
	return lock->kind == CFS_LOCK_READ &&
	       cfs_rangeset_covers(&h->write_ranges, cfs_le64_to_cpu(lock->start),
				   cfs_le64_to_cpu(lock->end) + 1);
}

enum cfs_lock_verdict cfs_lockstate_judge(struct cfs_client *c, uint64_t fh_id,
					  const struct cfs_lock_req *lock)
{
	struct cfs_lockstate *s = cfs_inodes_lockstate(c);
	const uint64_t ino = cfs_le64_to_cpu(lock->ino);
	enum cfs_lock_verdict verdict = CFS_LOCK_PROCEEDS;
	const struct holder *h;

	if (lock->kind == CFS_LOCK_UNLOCK || none_revoked(c))
		return verdict;
	pthread_mutex_lock(&s->lock);
	h = find_holder(s, fh_id, lock);
	if (h && !is_current(c, ino, h->session_gen))
		verdict = is_downgrade(h, lock) ? CFS_LOCK_IS_MOOT : CFS_LOCK_IS_REFUSED;
	pthread_mutex_unlock(&s->lock);
	return verdict;
}

/* ---- life cycle ---- */

/* Ranges are not saved, so an inherited lock covers the whole file. */
static void restore_holder(struct cfs_client *c, uint64_t fh_id, enum cfs_lock_space space,
			   uint64_t owner)
{
	struct holder init = { .fh_id = fh_id, .owner = owner, .space = space };
	const struct cfs_pst_fh *record;
	struct cfs_pst_annex annex;

	if (!fh_id || !cfs_fhtab_get(c->fs->fhtab, fh_id))
		return;
	record = &c->persist->fhs[cfs_fhtab_place(fh_id)];
	if (!(record->lock_spaces & space))
		return;
	init.ino = record->ino;
	if (record->lock_session &&
	    record->lock_session ==
		    (uint32_t)cfs_persist_saved(c->persist, cfs_shard_of(init.ino)).session)
		init.session_gen = GEN_INHERITED;
	cfs_rangeset_add(&init.ranges, 0, (uint64_t)INT64_MAX + 1);
	annex = cfs_persist_annex(c->persist, fh_id);
	if (space == CFS_LOCK_FLOCK && annex.flocks) {
		init.login = annex.pid;
		init.dir = annex.dir;
		cfs_rangeset_add_set(&init.write_ranges, &init.ranges);
	} else if (space == CFS_LOCK_POSIX && !annex.flocks && annex.owner == (uint32_t)owner) {
		init.pid = (pid_t)annex.pid;
		init.dir = annex.dir;
		if (annex.writes)
			cfs_rangeset_add_set(&init.write_ranges, &init.ranges);
	}
	holder_add(cfs_inodes_lockstate(c), &init);
}

void cfs_lockstate_restore(struct cfs_client *c)
{
	const struct cfs_persist *p = c->persist;

	CFS_ASSERT(c->mds[0].session_gen + 1 == GEN_INHERITED);
	for (uint32_t i = 0; i < p->head->fhs_top; i++)
		restore_holder(c, cfs_persist_fh_id(p, i), CFS_LOCK_FLOCK, 0);
	for (uint32_t i = 0; i < CFS_PST_OWNERS; i++)
		restore_holder(c, p->owners[i].fh, CFS_LOCK_POSIX, p->owners[i].owner);
}

int cfs_lockstate_create(struct cfs_lockstate **ret_s)
{
	struct cfs_lockstate *s = calloc(1, sizeof(*s));

	if (!s)
		return -ENOMEM;
	pthread_mutex_init(&s->lock, NULL);
	for (uint32_t shard = 0; shard < CFS_SHARDS_MAX; shard++)
		s->shards[shard].common_gen = GEN_NO_HOLDERS;
	*ret_s = s;
	return 0;
}

void cfs_lockstate_destroy(struct cfs_lockstate *s)
{
	struct holder *h;

	if (!s)
		return;
	cfs_htable_for_each(h, &s->by_ino, node)
		holder_remove(s, h);
	cfs_htable_free(&s->by_ino);
	pthread_mutex_destroy(&s->lock);
	free(s);
}
