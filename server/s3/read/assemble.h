/* SPDX-License-Identifier: MIT */
/*
 * assemble.h - makes the result of a query from its object's blob. A data fragment is a range of
 * the object, padded with zeros; parity is computed from the same range of each data fragment.
 */
#ifndef CFS_SERVER_S3_READ_ASSEMBLE_H
#define CFS_SERVER_S3_READ_ASSEMBLE_H

#include "server/s3/read/chunks.h"

/* Sets the query's results for a replica or fragment of @stored_len bytes, and allocates `data`. */
int cfs_recall_make_result(struct cfs_recall_query *query, uint32_t stored_len);

/* Starts zeroed. The caller's memory until done(), which may be called at once. */
struct cfs_assembly {
	struct cfs_recall_query *query;
	enum cfs_read_order order;
	bool background;
	void (*done)(struct cfs_assembly *assembly, int err); /* @err: as for cfs_chunk_read */
	/* private */
	uint8_t *ranges; /* of all fragments, if parity is asked for */
	unsigned n_parts, pending;
	int err;
	struct cfs_assembly_part {
		struct cfs_assembly *assembly;
		struct cfs_chunk_read read;
	} parts[CFS_EC_WIDTH_MAX];
};
void cfs_assembly_start(struct cfs_assembly *assembly, struct cfs_chunks *chunks,
			const struct cfs_tier_object *object);
/* False if it is not under way. Otherwise done() will not be called. */
bool cfs_assembly_cancel(struct cfs_assembly *assembly);
void cfs_assembly_destroy(struct cfs_assembly *assembly);

#endif
