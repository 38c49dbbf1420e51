/* SPDX-License-Identifier: MIT */
/*
 * garbage.c - which of some stored objects belongs to nothing: what a client wrote and never committed before its
 * session ended.
 *
 * An object is named by the session that wrote it, and only that session ever brings it into a file. So once the
 * session has ended, an object that no extent refers to in one consistent view of the state never will be: extents are copied
 * from extents. The same holds for what a leader wrote itself, once there is another mover (relocate.c). Objects on the DEAD list are waited for by readers, and deleted from there.
 *
 * Any thread: cfs_meta_used_make() has a read transaction of its own, and holds map_lock so that the map does not move meanwhile.
 */
#include "server/meta/meta_i.h"

#include "base/hash.h"

#include <stdlib.h>
#include <string.h>

uint64_t cfs_meta_sessions_ended(struct cfs_meta *m)
{
	return m->st.next_session - m->st.sessions;
}

bool cfs_meta_may_commit(struct cfs_meta *m, const struct cfs_oid *oid)
{
	uint64_t owner = cfs_le64_to_cpu(oid->owner);

	/* a session that this replica has not heard of may live, too */
	return owner != CFS_OID_OWNER_META &&
	       (owner >= m->st.next_session || owner == cfs_meta_mover(m) || cfs_meta_session_exists(m, owner));
}

/*
 * Which objects files have is kept as a Bloom filter: some bits for each, in one cache line. It
 * takes two bytes an object, and one look at every extent, however many objects are asked about
 * then. An object that has its bits by chance is taken for used.
 */
#define LINE_BITS	512u
#define BITS		6u		/* of an object: one of a thousand has them by chance */
#define LINES_MIN	1024u		/* so few objects, so few mistakes */

struct cfs_meta_used {
	uint64_t seed, next_session;
	uint64_t mover;			/* cfs_ms_mover_get(), or 0 */
	uint64_t *sessions;		/* that were open, in order */
	uint64_t n_sessions, n_lines;
	uint64_t (*lines)[LINE_BITS / 64];
};

static uint64_t *line_of(const struct cfs_meta_used *u, const struct cfs_oid *oid,
			 uint64_t *ret_bits)
{
	uint64_t h = cfs_hash64(oid, sizeof(*oid), u->seed);

	*ret_bits = cfs_hash_u64(h);	/* 9 for each of them */
	return u->lines[h % u->n_lines];
}

static void mark(struct cfs_meta_used *u, const void *oid)
{
	struct cfs_oid o;
	uint64_t *line, bits;

	memcpy(&o, oid, sizeof(o));
	line = line_of(u, &o, &bits);
	for (unsigned i = 0; i < BITS; i++, bits /= LINE_BITS)
		line[bits % LINE_BITS / 64] |= 1ull << bits % 64;
}

static bool marked(const struct cfs_meta_used *u, const struct cfs_oid *oid)
{
	uint64_t bits;
	const uint64_t *line = line_of(u, oid, &bits);

	for (unsigned i = 0; i < BITS; i++, bits /= LINE_BITS)
		if (!(line[bits % LINE_BITS / 64] & 1ull << bits % 64))
			return false;
	return true;
}

/* the object that each record of a type names, at `off` in records of `len` bytes */
static int mark_all(struct cfs_meta_used *u, struct cfs_tx *t, enum cfs_key_type type, size_t off,
		    size_t len)
{
	MDB_val key, v;
	struct cfs_key k;
	int rc;

	cfs_key_init(&k, type);
	for (rc = cfs_ms_db_seek(t, &k, 1, &key, &v); !rc; rc = cfs_ms_db_next(t, &k, 1, &key, &v)) {
		if (v.mv_size != len)
			return -EUCLEAN;
		mark(u, (const uint8_t *)v.mv_data + off);
	}
	return rc == ENOENT ? 0 : rc;
}

static int note_sessions(struct cfs_meta_used *u, struct cfs_tx *t, uint64_t max)
{
	MDB_val key, v;
	struct cfs_key k;
	int rc;

	cfs_key_init(&k, CFS_KEY_SESSION);
	for (rc = cfs_ms_db_seek(t, &k, 1, &key, &v); !rc; rc = cfs_ms_db_next(t, &k, 1, &key, &v)) {
		if (key.mv_size != 9 || u->n_sessions == max)
			return -EUCLEAN;
		u->sessions[u->n_sessions++] = cfs_key_get_u64(key.mv_data, 1);
	}
	return rc == ENOENT ? 0 : rc;
}

static int fill(struct cfs_meta_used *u, struct cfs_tx *t)
{
	struct cfs_state_rec st;
	uint64_t sessions, objects;
	struct cfs_key k;
	int rc;

	cfs_key_init(&k, CFS_KEY_STATE);
	rc = cfs_ms_db_get_fixed(t, &k, &st, sizeof(st));
	if (rc)
		return rc;
	u->next_session = cfs_le64_to_cpu(st.next_session);
	sessions = cfs_le64_to_cpu(st.sessions);
	objects = cfs_le64_to_cpu(st.extents) + cfs_le64_to_cpu(st.dead_objects);	/* at most */
	u->n_lines = cfs_max(objects / (LINE_BITS / 16) + 1, (uint64_t)LINES_MIN);
	u->sessions = calloc(sessions + 1, sizeof(*u->sessions));
	u->lines = calloc(u->n_lines, sizeof(*u->lines));
	if (!u->sessions || !u->lines)
		return -ENOMEM;
	rc = cfs_ms_mover_get(t, &u->mover);
	if (!rc || rc == ENOENT)
		rc = note_sessions(u, t, sessions);
	if (!rc)
		rc = mark_all(u, t, CFS_KEY_EXTENT, offsetof(struct cfs_ext_rec, oid),
			      sizeof(struct cfs_ext_rec));
	if (!rc)
		rc = mark_all(u, t, CFS_KEY_DEAD, offsetof(struct cfs_dead_rec, oid),
			      sizeof(struct cfs_dead_rec));
	return rc;
}

int cfs_meta_used_make(struct cfs_meta *m, uint64_t seed, struct cfs_meta_used **ret_used)
{
	struct cfs_meta_used *u = calloc(1, sizeof(*u));
	struct cfs_tx t = { .m = m };
	int rc;

	if (!u)
		return -ENOMEM;
	u->seed = seed;
	pthread_mutex_lock(&m->map_lock);
	rc = cfs_ms_db_err(mdb_txn_begin(m->env, NULL, MDB_RDONLY, &t.txn));
	if (!rc)
		rc = cfs_ms_db_err(mdb_cursor_open(t.txn, m->dbi, &t.cur));
	if (!rc)
		rc = fill(u, &t);
	if (t.cur)
		mdb_cursor_close(t.cur);
	if (t.txn)
		mdb_txn_abort(t.txn);
	pthread_mutex_unlock(&m->map_lock);
	if (rc) {
		cfs_meta_used_free(u);
		return rc > 0 ? -EUCLEAN : rc;
	}
	*ret_used = u;
	return 0;
}

static int session_cmp(const void *pa, const void *pb)
{
	uint64_t a = *(const uint64_t *)pa, b = *(const uint64_t *)pb;

	return (a > b) - (a < b);
}

bool cfs_meta_used_garbage(const struct cfs_meta_used *u, const struct cfs_oid *oid)
{
	uint64_t owner = cfs_le64_to_cpu(oid->owner);

	/* a session that this replica has not heard of may live, too */
	return owner != CFS_OID_OWNER_META && owner != u->mover && owner < u->next_session &&
	       !bsearch(&owner, u->sessions, u->n_sessions, sizeof(owner), session_cmp) &&
	       !marked(u, oid);
}

void cfs_meta_used_free(struct cfs_meta_used *u)
{
	if (!u)
		return;
	free(u->sessions);
	free(u->lines);
	free(u);
}
