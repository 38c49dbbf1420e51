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

/*
 * Objects of CFS_STAGE_MAX; further ones fail with EMSGSIZE. A larger one counts as two, and from
 * format level 4 on one of up to a quarter of that size counts as a quarter.
 */
#define CFS_META_STAGED_MAX 1024u
#define CFS_META_STAGED_SMALL_MAX (4 * CFS_META_STAGED_MAX)

/* Where a COMMIT with one extent put its staged object. It is only in memory, and may be outdated. */
struct cfs_staged_hint {
	struct cfs_oid oid;
	uint64_t ino, off;
	uint32_t len;
};

struct cfs_staged {
	struct cfs_oid oid;
	const uint8_t *data; /* borrowed until the next call on the state */
	uint32_t len;
};

/* Returns the count of hints since the last call. The caller frees *@ret_hints. */
uint32_t cfs_meta_staged_take_hints(struct cfs_meta *m, struct cfs_staged_hint **ret_hints);
/* Whether a quarter of the limit is in use. */
bool cfs_meta_staged_is_filling(const struct cfs_meta *m);
/* O(1) */
uint32_t cfs_meta_staged_count(const struct cfs_meta *m);
/* 0, -ENOENT, -EUCLEAN if its checksum is wrong, or another -errno */
int cfs_meta_staged_get(struct cfs_meta *m, const struct cfs_oid *oid, struct cfs_staged *ret);
/* The first one after @oid, in the order of owner and sequence number. 0, -ENOENT or -errno */
int cfs_meta_staged_after(struct cfs_meta *m, const struct cfs_oid *oid, struct cfs_staged *ret);
bool cfs_meta_is_staged(struct cfs_meta *m, const struct cfs_oid *oid);

#endif
