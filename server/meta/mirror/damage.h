/* SPDX-License-Identifier: MIT */
/*
 * damage.h - what a leader knows of lost objects, for CFS_QUERY_MIRROR_DAMAGE. It is neither stored
 * nor replicated, and only reads use it.
 */
#ifndef CFS_SERVER_META_MIRROR_DAMAGE_H
#define CFS_SERVER_META_MIRROR_DAMAGE_H

#include "server/meta/mirror/mirror.h"

/* The inode numbers between which each end has damaged files, so that a query scans no others. */
struct cfs_damage_spans {
	unsigned n;
	struct cfs_damage_span {
		uint64_t root, first, last;
	} of[CFS_MIRRORS_MAX];
};

/* Adds a damaged file, which may be in a snapshot, if its volume is an end. */
void cfs_damage_spans_add(struct cfs_damage_spans *spans, struct cfs_meta *m, uint64_t ino);

struct cfs_damage_source {
	/* Whether the object is lost or, with @or_unreachable, on targets that are down. */
	bool (*is_damaged)(const struct cfs_damage_source *source, const struct cfs_oid *oid,
			   bool or_unreachable);
	struct cfs_damage_spans spans;
	bool outdated; /* the damage has changed since the spans were found */
};

/* @m borrows @source until the next call. It may be NULL. */
void cfs_meta_set_damage(struct cfs_meta *m, const struct cfs_damage_source *source);

#endif
