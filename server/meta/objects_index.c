// SPDX-License-Identifier: MIT
/*
 * objects_index.c - builds the object table of a state from before version 7.
 *
 * Older log entries never start the table, so replaying them gives the state that an old
 * checkpoint holds. The first newer entry starts it. CFS_LOG_INDEX records then scan the dead list
 * and the extents, each only up to where it ended when its scan began. Meanwhile every extent that
 * is written and every object that dies updates the table itself, so nothing escapes the scan by
 * moving behind its cursor or past its end.
 */
#include "server/meta/objects_i.h"

#define STEP_RECORDS 2048U

void cfs_ms_objects_begin(struct cfs_tx *t)
{
	struct cfs_state *st = &t->m->st;

	if (cfs_ms_objects_kept(t) || t->version < CFS_LOG_VERSION_OBJECTS)
		return;
	if (cfs_meta_objects_ready(t->m))
		st->objects.phase = CFS_OBJECTS_READY;
	else
		st->objects = (struct cfs_objects_state){ .phase = CFS_OBJECTS_SCAN_DEAD,
							  .end = st->next_dead };
}

/* Indexes one record: 0, ENOENT at the end of the scan, or -errno. */
static int index_dead(struct cfs_tx *t, struct cfs_objects_state *s)
{
	struct cfs_dead_rec rec;
	struct cfs_key k;
	MDB_val key, v;
	int rc;

	cfs_key_u64(&k, CFS_KEY_DEAD, s->next);
	rc = cfs_ms_db_seek(t, &k, 1, &key, &v);
	if (rc)
		return rc;
	if (key.mv_size != k.len || v.mv_size != sizeof(rec))
		return -EUCLEAN;
	s->next = cfs_key_get_u64(key.mv_data, 1) + 1;
	if (s->next > s->end)
		return ENOENT;
	memcpy(&rec, v.mv_data, sizeof(rec));
	return cfs_ms_object_set_dead(t, &rec.oid);
}

static int index_extent(struct cfs_tx *t, struct cfs_objects_state *s)
{
	struct cfs_ext e;
	struct cfs_key k;
	MDB_val key, v;
	int rc;

	cfs_key_u64x2(&k, CFS_KEY_EXTENT, s->next, s->next_off);
	rc = cfs_ms_db_seek(t, &k, 1, &key, &v);
	if (!rc)
		rc = cfs_ms_ext_decode(&key, &v, &e);
	if (rc)
		return rc;
	s->next = cfs_key_get_u64(key.mv_data, 1);
	s->next_off = e.off + 1;
	if (s->next >= s->end)
		return ENOENT;
	return e.flags & CFS_EXT_UNWRITTEN ? 0 : cfs_ms_object_set_live(t, &e.oid, e.obj_len);
}

static void next_phase(struct cfs_meta *m)
{
	struct cfs_objects_state *s = &m->st.objects;

	s->next = s->next_off = s->end = 0;
	if (s->phase == CFS_OBJECTS_SCAN_DEAD) {
		s->phase = CFS_OBJECTS_SCAN_EXTENTS;
		s->end = (uint64_t)m->shard << CFS_INO_SHARD_SHIFT | m->st.next_ino;
	} else {
		s->phase = CFS_OBJECTS_READY;
	}
}

int cfs_ms_op_index(struct cfs_tx *t, uint32_t len)
{
	struct cfs_objects_state *s = &t->m->st.objects;
	uint32_t left = cfs_min(STEP_RECORDS, t->m->entry_extents);

	if (len)
		return CFS_E_PROTO;
	for (; left && cfs_ms_objects_indexing(t); left--) {
		int rc = s->phase == CFS_OBJECTS_SCAN_DEAD ? index_dead(t, s) : index_extent(t, s);

		if (rc == ENOENT)
			next_phase(t->m);
		else if (rc)
			return rc;
	}
	return 0;
}
