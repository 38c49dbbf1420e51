/* SPDX-License-Identifier: MIT */
/* tier_i.h - the S3 tier inside the state machine. Return values are as in meta_i.h. */
#ifndef CFS_SERVER_META_TIER_I_H
#define CFS_SERVER_META_TIER_I_H

#include "server/meta/objects_i.h"

static inline bool cfs_ms_tier_on(const struct cfs_tx *t)
{
	return t->m->st.tier.epoch;
}

/* A moment (elapsed.h). */
static inline uint64_t cfs_ms_now_ms(const struct cfs_tx *t)
{
	return cfs_moment((cfs_ms_elapsed_ns(t) + CFS_NSEC_PER_MSEC - 1) / CFS_NSEC_PER_MSEC,
			  (uint64_t)t->now.sec * 1000 + t->now.nsec / CFS_NSEC_PER_MSEC);
}

/* tier_object.c */
int cfs_ms_tier_load(struct cfs_tx *t);
int cfs_ms_tier_store(struct cfs_tx *t);
/* Adds an object to the counters (@sign 1), or removes it (-1). */
void cfs_ms_tier_count(struct cfs_s3_state *state, const struct cfs_tier_object *o, int sign);
/* A live object, which it adopts if it is untracked. ENOENT: dead or unknown. */
int cfs_ms_tier_get(struct cfs_tx *t, const struct cfs_oid *oid, struct cfs_tier_object *ret);
/* Writes @o in place of @old, with its queue entry, its blob and the counters. */
int cfs_ms_tier_update(struct cfs_tx *t, const struct cfs_tier_object *old,
		       const struct cfs_tier_object *o);
/* Gives a tracked object @residence, and a new ticket in the queue that goes with it. */
int cfs_ms_tier_move(struct cfs_tx *t, const struct cfs_tier_object *old,
		     enum cfs_residence residence);
/* Makes an untracked object LOCAL. */
int cfs_ms_tier_adopt(struct cfs_tx *t, struct cfs_tier_object *o);
/* Removes all traces but the entry in the object table. */
int cfs_ms_tier_forget(struct cfs_tx *t, const struct cfs_tier_object *o);
int cfs_ms_tier_pin(struct cfs_tx *t, const struct cfs_oid *oid, int delta);
/* The last reference is gone. *ret_held: the object must stay for a recovery point. */
int cfs_ms_tier_hold(struct cfs_tx *t, const struct cfs_oid *oid, bool *ret_held);
/* The flash copies of an evicted object are gone. */
int cfs_ms_tier_evicted(struct cfs_tx *t, const struct cfs_oid *oid);

/* tier_blob.c */
[[nodiscard]] int cfs_ms_blob_decode(const MDB_val *key, const MDB_val *v, struct cfs_blob *ret);
int cfs_ms_blob_get(struct cfs_tx *t, uint64_t id, struct cfs_blob *ret);
/* An empty blob, which objects then join. cfs_ms_blob_filled() must follow. */
int cfs_ms_blob_create(struct cfs_tx *t, uint64_t id, uint32_t size);
int cfs_ms_blob_filled(struct cfs_tx *t, uint64_t id, uint32_t skipped_bytes);
int cfs_ms_blob_join(struct cfs_tx *t, const struct cfs_tier_object *o);
int cfs_ms_blob_leave(struct cfs_tx *t, const struct cfs_tier_object *o);
int cfs_ms_blob_damaged(struct cfs_tx *t, uint64_t id);
int cfs_ms_blob_deleted(struct cfs_tx *t, uint64_t id);

/* op_tier.c */
int cfs_ms_op_tier(struct cfs_tx *t, const uint8_t *body, uint32_t len);

#endif
