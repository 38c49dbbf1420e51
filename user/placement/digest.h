/* SPDX-License-Identifier: MIT */
/*
 * digest.h - the digest of the objects that a target stores for one placement group.
 *
 * It is an invertible Bloom lookup table: each object is added by XOR to one cell in each of four
 * rows. The XOR of two holders' digests therefore has only the objects that one of them lacks, and
 * a few dozen of those can be read out of it. That matters on a busy cluster, where writes in
 * flight, failed writes and missed deletions make nearly all groups differ by a few objects.
 */
#ifndef CFS_PLACEMENT_DIGEST_H
#define CFS_PLACEMENT_DIGEST_H

#include "placement/map.h"

#define CFS_DIGEST_ROWS 4u
#define CFS_DIGEST_ROW_CELLS 32u
#define CFS_DIGEST_CELLS (CFS_DIGEST_ROWS * CFS_DIGEST_ROW_CELLS)
#define CFS_DIGESTS_MAX 4096u /* of one target, in 12 MiB */

struct cfs_digest {
	cfs_le64 objects;
	struct cfs_digest_cell {
		struct cfs_oid oid; /* as in extents */
		cfs_le64 tail; /* the stored length in 23 bits, and above it a hash of all this */
	} cells[CFS_DIGEST_CELLS];
};
_Static_assert(sizeof(struct cfs_digest) == 3080, "cfs_digest");

/*
 * OBJ_DIGEST, for servers, from format level 5 on. The reply is a struct cfs_digest. EAGAIN: as for
 * OBJ_PROBE, or the digests are being built. ENODATA: the target has none that it can vouch for.
 */
struct cfs_obj_digest_req {
	cfs_le32 target, pg, slot, pad;
};
_Static_assert(sizeof(struct cfs_obj_digest_req) == 16, "cfs_obj_digest_req");

struct cfs_digest_entry {
	struct cfs_oid oid; /* as in extents */
	uint32_t len; /* as stored */
};

/* Adds the object if @present, and otherwise removes it. */
void cfs_digest_change(struct cfs_digest *digest, const struct cfs_digest_entry *entry,
		       bool present);
/*
 * Finds the objects that only one of two digests has. Both may be untrusted.
 * Return: how many, or -E2BIG if they are too many to tell, which is likely above 80.
 */
int cfs_digest_difference(const struct cfs_digest *a, const struct cfs_digest *b,
			  struct cfs_digest_entry ret[CFS_DIGEST_CELLS]);

/* ---- the digests of one target ---- */

struct cfs_digests;

/* For the groups of @map. NULL if out of memory. */
struct cfs_digests *cfs_digests_new(const struct cfs_map *map);
/* Accepts NULL. */
void cfs_digests_free(struct cfs_digests *digests);
/* False once @map has split its groups further. */
bool cfs_digests_fit(const struct cfs_digests *digests, const struct cfs_map *map);
/* A replica or fragment has been stored, if @present, or deleted. */
void cfs_digests_change(struct cfs_digests *digests, const struct cfs_oid *stored, uint32_t len,
			bool present);
/* Of a group of the map. Return: 0, or -ENODATA if it has not fitted into memory. */
int cfs_digests_get(const struct cfs_digests *digests, uint32_t pg, uint32_t slot,
		    struct cfs_digest *ret);

#endif
