/* SPDX-License-Identifier: MIT */
/* range_read.h - one OBJ_READ of a replica or fragment, and the check of its reply. Any thread. */
#ifndef CFS_CLIENT_DATA_RANGE_READ_H
#define CFS_CLIENT_DATA_RANGE_READ_H

#include "client/data/data_i.h"
#include "client/data/objects/data_fetch.h"

struct cfs_stored_range {
	struct cfs_oid oid;
	uint32_t stored_len; /* of the whole replica or fragment */
	uint32_t off, len;
	struct cfs_file_pos pos; /* see cfs_range_file_pos() */
	bool unmasked; /* as in struct cfs_data_fetch */
};

/* The buffers of one call. */
struct cfs_range_read {
	struct cfs_stored_range range;
	uint32_t target;
	struct {
		struct cfs_obj_read_req req;
		struct cfs_obj_read_opts opts; /* sent only if it has a flag */
		struct cfs_file_pos pos;
	} req;
	struct iovec body;
	struct {
		struct cfs_obj_read_rep rep;
		cfs_le32 crcs[CFS_OBJECT_CRCS + 1];
	} rep;
};

/* Whether it begins or ends inside a checksum block. */
static inline bool cfs_range_is_partial(struct cfs_stored_range range)
{
	const uint32_t end = range.off + range.len;

	return range.off % CFS_CRC_BLOCK || (end % CFS_CRC_BLOCK && end != range.stored_len);
}

/* For CFS_OBJ_READ_FILE: with TLS it entitles the client, with S3 it guides read-ahead. Or zero. */
struct cfs_file_pos cfs_range_file_pos(const struct cfs_data_ctx *g, uint64_t ino,
				       const struct cfs_data_fetch *f);

/*
 * data_fetch.c: the targets to ask for a replica, at most CFS_DATA_REPLICAS_MAX. Those on this machine
 * come first, and those that are down or have just not answered last. Returns their number.
 */
unsigned cfs_data_sources(struct cfs_data_ctx *g, const struct cfs_stored_range *range,
			  uint32_t *ret_targets);

struct cfs_call cfs_range_read_call(struct cfs_range_read *rd, struct cfs_stored_range range,
				    uint32_t target, void *dst);

/* Verifies and counts the reply to a call that succeeded. Makes no request. */
bool cfs_range_read_accept(struct cfs_data_ctx *g, const struct cfs_range_read *rd,
			   const struct cfs_call *call);

/**
 * cfs_range_read_finish() - verify and count the reply, or log the failure.
 * @rc: the result of @call
 *
 * After a mismatch it has the server verify the range. A target that did not answer is avoided
 * from now on.
 * Return: @rc, or CFS_E_CORRUPT if the reply is wrong.
 */
int cfs_range_read_finish(struct cfs_data_ctx *g, uint64_t ino, struct cfs_range_read *rd,
			  const struct cfs_call *call, int rc);

/**
 * cfs_coded_read() - fetch the range blk_off, blk_len of each object into `bounce`, or else `dst`.
 * @n: at most CFS_DATA_FETCH_MAX
 *
 * Sets each `rc`, as cfs_data_fetch() does, or to -EHOSTUNREACH if a holder is out of reach.
 * Allocates at most the fragments of one object.
 */
void cfs_coded_read(struct cfs_data_ctx *g, uint64_t ino, struct cfs_data_fetch *const *fetches,
		    unsigned n);

#endif
