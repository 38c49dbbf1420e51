/* SPDX-License-Identifier: MIT */
/*
 * object_write.h - the requests that store one object, as replicas or as fragments. The caller sends
 * them. Any thread.
 */
#ifndef CFS_CLIENT_DATA_OBJECT_WRITE_H
#define CFS_CLIENT_DATA_OBJECT_WRITE_H

#include "client/data/data_i.h"

#define CFS_OBJECT_CALLS_MAX CFS_EC_WIDTH_MAX
CFS_LIMIT(CFS_OBJECT_CODED_BYTES, CFS_EC_MIN_BYTES, 1024);

static inline enum cfs_pool_id cfs_data_object_pool(enum cfs_pool_id layout, uint64_t len)
{
	return len >= CFS_OBJECT_CODED_BYTES ? layout : cfs_object_pool(layout, len);
}
_Static_assert(CFS_DATA_REPLICAS_MAX <= CFS_OBJECT_CALLS_MAX, "a call for each replica");

struct cfs_object_source {
	uint64_t ino;
	const unsigned char *data;
	uint32_t len;
	/* If its len is not 0, the object is sent from here. `data` is then needed only to encode it. */
	struct cfs_file_range file;
	enum cfs_pool_id pool; /* from cfs_object_pool() */
	unsigned char *scratch; /* cfs_object_scratch_len() bytes, if the pool is coded */
};

/* One attempt. It and the source stay in place until the calls have ended. */
struct cfs_object_write {
	struct cfs_oid oid;
	uint64_t map_epoch; /* not later than that of the map which chose the targets; never 0 */
	unsigned n_calls; /* 0: the map is not known */
	uint64_t bytes, bytes_in_place; /* of all calls; of those, sent from the file */
	struct cfs_stored_write {
		uint32_t target;
		struct cfs_obj_write_req req;
		struct iovec body[2];
		struct cfs_file_range file;
	} stored[CFS_OBJECT_CALLS_MAX];
	/* Of the object, or of each fragment in turn: parity adds at most half, plus rounding. */
	cfs_le32 crcs[CFS_OBJECT_CRCS * 3 / 2 + CFS_EC_WIDTH_MAX];
};

/* What rounding can add to the parity fragments and one padded data fragment. */
#define CFS_OBJECT_SCRATCH_EXTRA (4 * CFS_EC_ALIGN)

/* Space for those fragments, in any pool. */
static inline size_t cfs_object_scratch_len(uint32_t len)
{
	return (size_t)len + len / 32 + CFS_OBJECT_SCRATCH_EXTRA;
}

/* The most calls that an object of this pool takes, even if it falls back to replicas. */
unsigned cfs_object_calls_max(enum cfs_pool_id pool);

/**
 * cfs_object_write_prepare() - name the object, encode and checksum it, and fill in its calls.
 *
 * It is replicated if its pool has no writable group. For a replicated pool with a source file, the
 * caller has filled in w->crcs.
 * Return: w->n_calls, the entries used of @calls and @targets.
 */
unsigned cfs_object_write_prepare(struct cfs_client *c, struct cfs_object_write *w,
				  const struct cfs_object_source *src, struct cfs_call *calls,
				  uint32_t *targets);

/* False if the map now wants a replica or fragment on a target to which it was not sent. */
bool cfs_object_write_reached_all(struct cfs_client *c, const struct cfs_object_write *w);

/*
 * Deletes what a failed attempt has stored, in one round trip. @rc has the results of its calls.
 * Targets that have failed are left out, so that they do not delay the next attempt.
 */
void cfs_object_write_undo(struct cfs_client *c, const struct cfs_object_write *w, const int *rc);

/* Deletes an uncommitted object. What cannot be deleted now is garbage that the servers collect. */
void cfs_object_delete(struct cfs_client *c, const struct cfs_oid *oid);

#endif
