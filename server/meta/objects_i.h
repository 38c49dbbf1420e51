/* SPDX-License-Identifier: MIT */
/* objects_i.h - the object table inside the state machine. Return values are as in meta_i.h. */
#ifndef CFS_SERVER_META_OBJECTS_I_H
#define CFS_SERVER_META_OBJECTS_I_H

#include "server/meta/meta_i.h"
#include "server/meta/objects.h"

static inline bool cfs_ms_objects_kept(const struct cfs_tx *t)
{
	return t->m->st.objects.phase != CFS_OBJECTS_ABSENT;
}

static inline bool cfs_ms_objects_indexing(const struct cfs_tx *t)
{
	return cfs_ms_objects_kept(t) && t->m->st.objects.phase != CFS_OBJECTS_READY;
}

/*
 * objects.c. The entry of a dead object has len 0. The functions that change an entry do nothing
 * while the state has no table.
 */
[[nodiscard]] int cfs_ms_object_decode(const MDB_val *key, const MDB_val *v,
				       struct cfs_tier_object *ret);
int cfs_ms_object_get(struct cfs_tx *t, const struct cfs_oid *oid, struct cfs_tier_object *ret);
int cfs_ms_object_set_live(struct cfs_tx *t, const struct cfs_oid *oid, uint32_t len);
int cfs_ms_object_set_dead(struct cfs_tx *t, const struct cfs_oid *oid);
/* Removes the entry if it is dead. */
int cfs_ms_object_deleted(struct cfs_tx *t, const struct cfs_oid *oid);
int cfs_ms_objects_load(struct cfs_tx *t);
int cfs_ms_objects_store(struct cfs_tx *t);

/* objects_index.c */
/* Before each entry: the first one of CFS_LOG_VERSION_OBJECTS starts the table. */
void cfs_ms_objects_begin(struct cfs_tx *t);
int cfs_ms_op_index(struct cfs_tx *t, uint32_t len);

#endif
