// SPDX-License-Identifier: MIT
/* proxy_locks.c - see proxy_locks.h. */
#include "server/meta/locks/proxy_locks.h"

#include "server/meta/locks/lock_table.h"
#include "server/meta/standing.h"

/* Advances @at to the file's next proxy lock. With @same_session, it stays in that of @at. */
static int next_proxy(struct cfs_tx *t, uint64_t ino, bool same_session, struct cfs_lock *at)
{
	const unsigned prefix = same_session ? CFS_KEY_LOCK_SESSION_LEN : CFS_KEY_LOCK_SPACE_LEN;
	struct cfs_key k;
	MDB_val key, v;
	int rc;

	do {
		cfs_key_lock(&k, ino, CFS_LOCK_POSIX, at->session, at->owner,
			     at->kind ? at->start + 1 : 0);
		rc = cfs_ms_db_seek(t, &k, prefix, &key, &v);
		if (!rc)
			rc = cfs_ms_lock_decode(&key, &v, at);
	} while (!rc && !cfs_pid_is_proxy(at->pid));
	return rc;
}

static int move_file(struct cfs_tx *t, uint64_t ino, uint64_t keeper, bool *moved)
{
	struct cfs_lock lock = { .session = t->session };
	int rc;

	while (!(rc = next_proxy(t, ino, true, &lock))) {
		struct cfs_lock kept = lock;

		kept.session = keeper;
		*moved = true;
		rc = cfs_ms_lock_del(t, ino, CFS_LOCK_POSIX, &lock) ?:
			     cfs_ms_lock_put(t, ino, CFS_LOCK_POSIX, &kept);
		if (rc)
			return rc;
	}
	if (rc != ENOENT)
		return rc;
	return cfs_ms_lock_index(t, ino, t->session) ?: cfs_ms_lock_index(t, ino, keeper);
}

int cfs_ms_proxy_move(struct cfs_tx *t, uint64_t keeper)
{
	bool moved = false;
	MDB_val v;
	int rc = 0;

	for (uint64_t ino = 0; !rc; ino++)
		rc = cfs_ms_next_pair(t, CFS_KEY_LOCKED, t->session, &ino, &v) ?:
			     move_file(t, ino, keeper, &moved);
	return rc == ENOENT && moved ? 0 : rc;
}

static void loss_key(struct cfs_key *k, uint32_t pid)
{
	cfs_key_u64(k, CFS_KEY_LOCK_LOSS, pid % CFS_PROXY_LOSS_CLASSES);
}

int cfs_ms_proxy_note_losses(struct cfs_tx *t, uint64_t session, uint64_t ino)
{
	struct cfs_lock lock = { .session = session };
	struct cfs_key k;
	int rc = t->version >= CFS_LOG_VERSION_LEVEL_5 ? 0 : ENOENT;

	while (!rc && !(rc = next_proxy(t, ino, true, &lock))) {
		loss_key(&k, lock.pid);
		rc = cfs_ms_db_put(t, &k, "", 0);
	}
	return rc == ENOENT ? 0 : rc;
}

/* Who has a lock that is being reclaimed, from the worst source to the best. */
enum source { SOURCE_NONE, SOURCE_LIVING, SOURCE_KEEPER, SOURCE_REQUESTER };

struct cover {
	enum source source;
	struct cfs_lock span; /* adjacent locks of one owner */
};

static int classify(struct cfs_tx *t, const struct cfs_lock *want, struct cover *cover)
{
	struct cfs_standing_rec rec;
	const int rc = cfs_ms_standing_get(t, cover->span.session, &rec);

	if (cover->span.session == want->session)
		cover->source = cover->span.owner == want->owner ? SOURCE_REQUESTER : SOURCE_NONE;
	else if (cfs_le32_to_cpu(rec.standing) == CFS_STANDING_KEEPER)
		cover->source = SOURCE_KEEPER;
	else
		cover->source = SOURCE_LIVING;
	return rc;
}

/* The owners of one client can share read locks, and each must find its own. */
static bool is_better(const struct cover *a, const struct cover *b)
{
	if (a->source != b->source)
		return a->source > b->source;
	return a->span.end - a->span.start < b->span.end - b->span.start;
}

static bool continues(const struct cfs_lock *span, const struct cfs_lock *lock)
{
	return span->kind && span->session == lock->session && span->owner == lock->owner &&
	       span->end + 1 == lock->start;
}

/* Finds the best owner with the tag of @want whose locks allow all that @want does. */
static int find_cover(struct cfs_tx *t, uint64_t ino, const struct cfs_lock *want,
		      struct cover *ret_best)
{
	struct cover best = { .source = SOURCE_NONE }, run = best;
	struct cfs_lock lock = { .session = 0 };
	int rc;

	while (!(rc = next_proxy(t, ino, false, &lock))) {
		if (lock.pid != want->pid ||
		    (lock.kind != CFS_LOCK_WRITE && lock.kind != want->kind))
			continue;
		if (continues(&run.span, &lock))
			run.span.end = lock.end;
		else
			run.span = lock;
		if (run.span.start > want->start || run.span.end < want->end)
			continue;
		rc = classify(t, want, &run);
		if (rc)
			return rc;
		if (is_better(&run, &best))
			best = run;
	}
	*ret_best = best;
	return rc == ENOENT ? 0 : rc;
}

static int inherit(struct cfs_tx *t, uint64_t ino, const struct cfs_lock *from,
		   struct cfs_lock *want)
{
	struct cfs_lock taken = *want;

	taken.session = from->session;
	taken.owner = from->owner;
	taken.kind = CFS_LOCK_UNLOCK;
	return cfs_ms_lock_set(t, ino, CFS_LOCK_POSIX, &taken) ?:
		       cfs_ms_lock_set(t, ino, CFS_LOCK_POSIX, want);
}

int cfs_ms_proxy_reclaim(struct cfs_tx *t, const struct cfs_lock_req *req)
{
	const uint64_t ino = cfs_le64_to_cpu(req->ino);
	struct cfs_lock want = cfs_ms_lock_of(t->session, req);
	struct cover cover;
	struct cfs_key k;
	MDB_val v;
	int rc = find_cover(t, ino, &want, &cover);

	if (rc)
		return rc;
	switch (cover.source) {
	case SOURCE_REQUESTER:
		return ENOENT;
	case SOURCE_KEEPER:
		if (t->m->st.locks + 2 > 3 * CFS_META_LOCKS_MAX)
			return ENOLCK;
		return inherit(t, ino, &cover.span, &want);
	case SOURCE_LIVING:
		return EAGAIN;
	case SOURCE_NONE:
		break;
	}
	/* Without a loss, the predecessor was one that leaves no locks behind. */
	loss_key(&k, want.pid);
	return cfs_ms_db_get(t, &k, &v) ?: ENOLCK;
}
