/* SPDX-License-Identifier: MIT */
/* lockstate_i.h - the records of locks, which lockstate.c keeps and fence.c reads. */
#ifndef CFS_CLIENT_LOCKSTATE_I_H
#define CFS_CLIENT_LOCKSTATE_I_H

#include "client/fs/lock/lockstate.h"

#include "base/htable.h"
#include "client/cache/paths.h"
#include "client/data/rangeset.h"
#include "client/fs/op.h"

#define OWNER_COUNTERS 16384u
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

/* The state is read first: a new session raises the generation before it becomes live. */
static inline bool is_live_session(const struct cfs_mds *m, uint64_t session_gen)
{
	return cfs_mds_state(m) == CFS_SESS_LIVE &&
	       session_gen == __atomic_load_n(&m->session_gen, __ATOMIC_ACQUIRE);
}

static inline bool is_current(struct cfs_client *c, uint64_t ino, uint64_t session_gen)
{
	return is_live_session(cfs_mds_of(c, ino), session_gen);
}

/* All that I/O pays while no lock is revoked. A fence can reach into other shards. */
static inline bool none_revoked(struct cfs_client *c)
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

/* 0 if it is unknown, as with several links. @fh may be NULL. */
static inline uint64_t directory_of(struct cfs_client *c, uint64_t ino, const struct cfs_fh *fh)
{
	struct cfs_path_entry entry;

	if (ino == CFS_INO_ROOT)
		return ino;
	if (cfs_paths_get(cfs_dcache_paths(c->dcache), ino, &entry))
		return entry.has_other_names ? 0 : entry.parent;
	return fh && fh->i->ino == ino ? fh->parent : 0;
}

#endif
