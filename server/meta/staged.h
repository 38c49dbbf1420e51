/* SPDX-License-Identifier: MIT */
/*
 * staged.h - small objects that arrived inside a COMMIT (CFS_CI_STAGE).
 *
 * The log makes them durable, and the state holds them until CFS_LOG_DESTAGED says that all their
 * targets have them. Extents and the list of dead objects treat them like any other object.
 */
#ifndef CFS_SERVER_META_STAGED_H
#define CFS_SERVER_META_STAGED_H

#include "server/meta/meta.h"

/* Objects; one above CFS_STAGE_MAX counts as two. Further ones fail with EMSGSIZE. */
#define CFS_META_STAGED_MAX 1024u

struct cfs_staged {
	struct cfs_oid oid;
	const uint8_t *data; /* borrowed until the next call on the state */
	uint32_t len;
};

/* O(1) */
uint32_t cfs_meta_staged_count(const struct cfs_meta *m);
/* 0, -ENOENT or -errno */
int cfs_meta_staged_get(struct cfs_meta *m, const struct cfs_oid *oid, struct cfs_staged *ret);
/* The first one after @oid, in the order of owner and sequence number. 0, -ENOENT or -errno */
int cfs_meta_staged_after(struct cfs_meta *m, const struct cfs_oid *oid, struct cfs_staged *ret);

static inline bool cfs_meta_is_staged(struct cfs_meta *m, const struct cfs_oid *oid)
{
	struct cfs_staged staged;

	return !cfs_meta_staged_get(m, oid, &staged);
}

#endif
