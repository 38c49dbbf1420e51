// SPDX-License-Identifier: MIT
/*
 * lockstate.c - see lockstate.h. A record carries the generation of its session, so the loss of a
 * session revokes all its locks at once, including a grant that has yet to be recorded.
 */
#include "client/fs/lock/lockstate.h"

#include "base/hash.h"
#include "base/htable.h"
#include "base/log.h"
#include "base/proc.h"
#include "client/cache/paths.h"
#include "client/fs/login.h"
#include "client/core/persist.h"
#include "client/data/rangeset.h"
#include "client/fs/op.h"
#include "client/fs/parts.h"

#include <claudefs/wire_volume.h>
#include <inttypes.h>
#include <signal.h>
#include <stdlib.h>

#define OWNER_COUNTERS 16384u
#define AWAITED_MAX 8u /* closed files with a lost lock that one call waits for */
#define GEN_REVOKED 0u /* sessions count from 1 */
#define GEN_INHERITED 1u
#define GEN_NO_HOLDERS UINT64_MAX

/* The locks that one owner took through one open file. */
struct holder {
	struct cfs_hnode node;
	uint64_t ino, fh_id, owner;
	uint64_t session_gen;
	pid_t pid; /* fcntl(2) locks: the process; 0 if unknown */
	uint32_t login; /* an exclusive flock(2) lock: the session that took it */
	enum cfs_lock_space space;
	bool logged;
	struct cfs_rangeset ranges;
	struct cfs_rangeset write_ranges; /* those of its write locks */
	uint64_t dir; /* of the file, once it has such a lock; 0 if unknown */
};

/* The holders on one shard. */
struct census {
	uint64_t common_gen; /* atomic: of all holders; GEN_REVOKED if they differ */
	uint64_t newest_gen;
	size_t n_holders, n_newest;
};

struct cfs_lockstate {
	pthread_mutex_t lock;
	struct census shards[CFS_SHARDS_MAX];
	uint64_t used_shards; /* atomic: a bit for each shard that has ever had a holder */
	struct cfs_htable by_ino;
	uint32_t by_owner[OWNER_COUNTERS]; /* atomic: number of holders */
};

static uint32_t *owner_counter(struct cfs_lockstate *s, uint64_t owner)
{
	return &s->by_owner[cfs_hash_u64(owner) % OWNER_COUNTERS];
}

/* The state is read first: a new session raises the generation before it becomes live. */
static bool is_live_session(const struct cfs_mds *m, uint64_t session_gen)
{
	return cfs_mds_state(m) == CFS_SESS_LIVE &&
	       session_gen == __atomic_load_n(&m->session_gen, __ATOMIC_ACQUIRE);
}

static bool is_current(struct cfs_client *c, uint64_t ino, uint64_t session_gen)
{
	return is_live_session(cfs_mds_of(c, ino), session_gen);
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

/* 0 if it is unknown, as with several links. @fh may be NULL. */
static uint64_t directory_of(struct cfs_client *c, uint64_t ino, const struct cfs_fh *fh)
{
	struct cfs_path_entry entry;

	if (ino == CFS_INO_ROOT)
		return ino;
	if (cfs_paths_get(cfs_dcache_paths(c->dcache), ino, &entry))
		return entry.has_other_names ? 0 : entry.parent;
	return fh && fh->i->ino == ino ? fh->parent : 0;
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

/* ---- fencing ---- */

/* All that I/O pays while no lock is revoked. A fence can reach into other shards. */
static bool none_revoked(struct cfs_client *c)
{
	const struct cfs_lockstate *s = cfs_inodes_lockstate(c);

	for (uint64_t left = __atomic_load_n(&s->used_shards, __ATOMIC_ACQUIRE); left;
	     left &= left - 1) {
		const int shard = __builtin_ctzll(left);
		const uint64_t gen =
			__atomic_load_n(&s->shards[shard].common_gen, __ATOMIC_ACQUIRE);

		if (gen != GEN_NO_HOLDERS && !is_live_session(&c->mds[shard], gen))
			return false;
	}
	return true;
}

/* Buffered reads and writes name a thread but no lock owner. Signal 0 only tests the ids. */
static bool is_thread_of(pid_t tid, pid_t pid)
{
	return tid > 0 && pid > 0 && (!tgkill(pid, tid, 0) || errno == EPERM);
}

static const struct cfs_fh *latest_file(const struct cfs_thread *t)
{
	return t->n_fhs ? t->fhs[t->n_fhs - 1] : NULL;
}

/* The write-back of a mapping has no caller, so it counts as a call of the file's opener. */
static uint32_t caller_of(const struct cfs_thread *t)
{
	if (!t->writes_pages)
		return t->pid;
	return latest_file(t) ? latest_file(t)->opener_tid : 0;
}

/*
 * Whether the lock fences this thread's caller beyond the open file that took it. The holder of an
 * flock(2) lock often leaves the work to its children. Callers outside the PID namespace cannot be
 * told apart, but the write-back of a mapping is none of them.
 */
static bool covers_caller(const struct holder *h, const struct cfs_thread *t)
{
	const uint32_t tid = caller_of(t);

	if (t->writes_pages && !tid)
		return false;
	if (h->space == CFS_LOCK_FLOCK)
		return h->write_ranges.n && h->login == cfs_login_of(tid);
	return h->pid ? is_thread_of((pid_t)tid, h->pid) : h->write_ranges.n && !tid;
}

static bool find_revoked(struct cfs_client *c, uint64_t ino, uint64_t fh_id)
{
	struct cfs_lockstate *s = cfs_inodes_lockstate(c);
	const struct cfs_thread *t = cfs_thread_self(c);
	struct holder *h, *of_file = NULL, *of_process = NULL, *found;
	bool has_valid_lock = false, first = false;

	pthread_mutex_lock(&s->lock);
	cfs_htable_for_key(h, &s->by_ino, ino, node) {
		if (of_file)
			break;
		if (is_current(c, ino, h->session_gen))
			has_valid_lock |= h->fh_id == fh_id;
		else if (h->fh_id == fh_id || !t->serves)
			of_file = h;
		else if (!of_process && covers_caller(h, t))
			of_process = h;
	}
	/* A process may recover by opening and locking the file again. */
	found = of_file || has_valid_lock ? of_file : of_process;
	if (found) {
		first = !found->logged;
		found->logged = true;
	}
	pthread_mutex_unlock(&s->lock);
	if (first)
		cfs_warn(
			"inode %" PRIu64
			": a lock was revoked: its holder gets EIO until it unlocks or closes the file",
			ino);
	return found != NULL;
}

bool cfs_lockstate_revoked(struct cfs_client *c, const struct cfs_fh *fh)
{
	return !none_revoked(c) && find_revoked(c, fh->i->ino, fh->id);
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

void cfs_lockstate_await_release(struct cfs_client *c)
{
	struct cfs_lockstate *s = cfs_inodes_lockstate(c);
	uint64_t locked[AWAITED_MAX];
	const struct holder *h;
	unsigned n = 0;

	if (cfs_likely(none_revoked(c)))
		return;
	pthread_mutex_lock(&s->lock);
	cfs_htable_for_each(h, &s->by_ino, node)
		if (n < AWAITED_MAX && !is_current(c, h->ino, h->session_gen) &&
		    covers_caller(h, cfs_thread_self(c)))
			locked[n++] = h->ino;
	pthread_mutex_unlock(&s->lock);
	while (n)
		cfs_inode_await_releases(c, locked[--n]);
}

/* A kernel thread, which has no address space, serves the many clients of a gateway. */
static bool is_user_process(pid_t tid)
{
	char size[32];

	return cfs_proc_status((uint32_t)tid, "VmSize:", size, sizeof(size));
}

/* What a request changes. */
struct change {
	uint64_t dir; /* 0 if it is unknown */
	uint64_t ino; /* if not 0: this inode, which is in @dir */
	const struct iovec
		*tree; /* if set: all below this entry of @dir, or below any if it is empty */
};

static bool reaches(struct cfs_paths *paths, const struct change *change, uint64_t top)
{
	const struct iovec *tree = change->tree;

	return top == change->ino || cfs_paths_may_contain(paths, top, change->dir) ||
	       (tree &&
		cfs_paths_may_lead_to(paths, change->dir, tree->iov_base, tree->iov_len, top));
}

/* The locked file may have been moved since. */
static bool protects(struct cfs_client *c, const struct holder *h, const struct change *change)
{
	struct cfs_paths *paths = cfs_dcache_paths(c->dcache);
	const uint64_t present = directory_of(c, h->ino, NULL);

	return reaches(paths, change, h->dir) || (present && reaches(paths, change, present));
}

/* True if the caller has lost a write lock on another file, in the directory of @change or above. */
static bool is_barred(struct cfs_client *c, struct change change)
{
	struct cfs_lockstate *s = cfs_inodes_lockstate(c);
	const struct cfs_thread *t;
	const struct holder *h;

	if (none_revoked(c))
		return false;
	t = cfs_thread_self(c);
	if (!t->serves)
		return false;
	pthread_mutex_lock(&s->lock);
	cfs_htable_for_each(h, &s->by_ino, node)
		if (h->write_ranges.n && h->ino != change.ino &&
		    !is_current(c, h->ino, h->session_gen) && covers_caller(h, t) &&
		    protects(c, h, &change))
			break;
	pthread_mutex_unlock(&s->lock);
	return h && (!caller_of(t) || is_user_process((pid_t)caller_of(t)));
}

static bool is_barred_from(struct cfs_client *c, uint64_t dir, const struct iovec *tree)
{
	return is_barred(c, (struct change){ .dir = dir, .tree = tree });
}

static bool is_beside_lost_lock(struct cfs_client *c, uint64_t ino)
{
	return !none_revoked(c) &&
	       is_barred(c, (struct change){
				    .dir = directory_of(c, ino, latest_file(cfs_thread_self(c))),
				    .ino = ino });
}

bool cfs_lockstate_fenced(struct cfs_client *c, uint64_t ino)
{
	const struct cfs_thread *t = cfs_thread_self(c);

	for (unsigned i = 0; i < t->n_fhs; i++)
		if (cfs_lockstate_revoked(c, t->fhs[i]))
			return true;
	if (!t->n_fhs && !none_revoked(c) && find_revoked(c, ino, 0))
		return true;
	return is_beside_lost_lock(c, ino);
}

#define FIELD(type, member) cfs_get_le64((const char *)fixed + offsetof(struct type, member))

bool cfs_lockstate_forbids(struct cfs_client *c, uint16_t opcode, const void *fixed,
			   const struct iovec *names)
{
	switch (opcode) {
	case CFS_OP_MKNODE:
		return is_barred_from(c, FIELD(cfs_mknode_req, dir), NULL);
	case CFS_OP_LINK:
		return is_barred_from(c, FIELD(cfs_link_req, dir), NULL);
	case CFS_OP_UNLINK:
		return is_barred_from(c, FIELD(cfs_unlink_req, dir), NULL);
	case CFS_OP_RENAME:
		return is_barred_from(c, FIELD(cfs_rename_req, old_dir), &names[0]) ||
		       is_barred_from(c, FIELD(cfs_rename_req, new_dir), &names[1]);
	case CFS_OP_CONTROL:
		return is_barred_from(c, FIELD(cfs_volume_req, ino), &(struct iovec){});
	case CFS_OP_SETATTR:
	case CFS_OP_SETXATTR:
		return is_beside_lost_lock(c, cfs_get_le64(fixed));
	case CFS_OP_FALLOCATE:
		return cfs_lockstate_fenced(c, FIELD(cfs_fallocate_req, ino));
	case CFS_OP_COPY:
		return cfs_lockstate_fenced(c, FIELD(cfs_copy_req, dst));
	default:
		return false;
	}
}

bool cfs_lockstate_any_revoked(struct cfs_client *c)
{
	struct cfs_lockstate *s = cfs_inodes_lockstate(c);
	const struct cfs_thread *t = cfs_thread_self(c);
	const struct holder *h;

	pthread_mutex_lock(&s->lock);
	cfs_htable_for_each(h, &s->by_ino, node)
		if (!is_current(c, h->ino, h->session_gen) &&
		    (!t->serves || is_thread_of((pid_t)t->pid, h->pid)))
			break;
	pthread_mutex_unlock(&s->lock);
	return h != NULL;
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
