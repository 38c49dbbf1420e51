/* SPDX-License-Identifier: MIT */
/* idmap.h - a one-to-one map between the user or group IDs of a mirror's two sides. Pure. */
#ifndef CFS_MIRROR_IDMAP_H
#define CFS_MIRROR_IDMAP_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#define CFS_IDMAP_RANGES_MAX 128u

struct cfs_idmap {
	unsigned n; /* 0: the identity */
	struct cfs_id_range {
		uint32_t first[2]; /* by side */
		uint32_t count;
	} ranges[CFS_IDMAP_RANGES_MAX];
};

/*
 * Parses at least one line of the form of /proc/PID/uid_map: an ID on side 0, an ID on side 1, and a
 * count. `#` starts a comment. Returns 0, or -EINVAL with the reason in @why.
 */
int cfs_idmap_parse(const char *text, size_t len, struct cfs_idmap *ret, char *why, size_t why_len);

/* No range is empty, includes the ID 2^32 - 1, or overlaps another on either side. */
bool cfs_idmap_is_valid(const struct cfs_idmap *map);

/* Whether @map translates every ID of @old as that does. Both must be valid. */
bool cfs_idmap_extends(const struct cfs_idmap *map, const struct cfs_idmap *old);

/* False, with @id unchanged, if it is not mapped. */
bool cfs_idmap_translate(const struct cfs_idmap *map, unsigned from_side, uint32_t *id);

#endif
