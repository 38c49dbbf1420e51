/* SPDX-License-Identifier: MIT */
/*
 * trash.h - the records that the trash has since state version 11, and what the leader asks about
 * it. Values are little-endian words, as in records.h. The TRASH record itself is unchanged.
 *
 * type           key           value
 * TRASH_STATE    -             cfs_trash_state; absent: zeros
 * TRASH_INFO     uid, id       cfs_trash_info of the entry; an older one gets it in the background
 * TRASH_USAGE    uid, scope    cfs_trash_usage. Scope 0 has all entries of the owner
 * TRASH_EXCESS   uid, scope    nothing: that usage is above its bound
 * TRASH_LOSS     directory     cfs_trash_loss; it ends with the directory's inode
 * TRASH_OPEN     ino           cfs_trash_ref: the entry of a file that is still open, and may grow
 * TRASH_REMOVED  root          cfs_trash_removed: of a removed volume that still has entries
 * TRASH_MOVING   host, root    nothing: those entries are moving to the volume `host`
 */
#ifndef CFS_SERVER_META_VOLUME_TRASH_H
#define CFS_SERVER_META_VOLUME_TRASH_H

#include "server/meta/volume/volume.h"

#define CFS_TRASH_QUOTA_FACTOR 2u /* a user's trash is bounded by this multiple of the quota */
#define CFS_TRASH_SCOPES_MAX 8u /* the innermost quotas that bound an entry */
#define CFS_TRASH_NOTICE_NS (86400 * CFS_NSEC_PER_SEC) /* early expiry is reported this long */

/* With a sealed root's owner, this tells the junction's shard of cfs_meta_trash_outlives(). */
constexpr uint64_t CFS_SEAL_LEAVES_TRASH = 1ull << 63;

/* How a directory takes the trash of a volume that is removed from it. From level 6. */
enum cfs_seal_term {
	CFS_SEAL_TRASH_OFF = 1, /* the removed directory itself gets no entry */
	CFS_SEAL_ONLY_HEIRS = 2, /* not if the volume has a setting of its own */
};

enum cfs_trash_cause { CFS_TRASH_SPACE, CFS_TRASH_QUOTA, CFS_TRASH_CAUSES };

struct cfs_trash_state {
	uint64_t indexed; /* 1: every entry has its TRASH_INFO */
	uint64_t next_volume, next_id; /* until then, the position of the scan */
	struct cfs_trash_early {
		uint64_t entries, bytes; /* since the last pause of CFS_TRASH_NOTICE_NS */
		uint64_t elapsed_ns, uid; /* of the last one */
	} early[CFS_TRASH_CAUSES];
};
_Static_assert(sizeof(struct cfs_trash_state) == 88, "cfs_trash_state");

enum cfs_trash_flag {
	CFS_TRASH_REPLACED = 1, /* by a rename */
	CFS_TRASH_SHARED = 2, /* every member of its directory's group could have removed it */
	CFS_TRASH_AUTOMATIC = 4, /* the root of an automatic volume, or the junction to one */
	CFS_TRASH_POINTER = 8, /* see wire_trash.h; from level 6 */
	CFS_TRASH_TRANSIENT = 16, /* likewise */
};

struct cfs_trash_info {
	uint64_t volume; /* whose list has the entry */
	uint64_t elapsed_ns, index; /* of the deletion; time 0 if that was before level 3 */
	uint64_t removal; /* see wire_trash.h */
	uint64_t flags; /* enum cfs_trash_flag */
	uint64_t dir_uid, dir_gid; /* at the deletion, or CFS_NO_OWNER */
	uint64_t root; /* of a junction's volume */
	uint64_t scope; /* a hash of the innermost quota, or 0. Before level 6, of all its quotas */
	uint64_t data_bytes, state_bytes; /* what it keeps on the targets, and as metadata */
	uint64_t outer[CFS_TRASH_SCOPES_MAX - 1]; /* the other quotas' scopes; zeros are not stored */
};
static_assert(offsetof(struct cfs_trash_info, outer) == 88);

struct cfs_trash_usage {
	uint64_t entries, data_bytes, state_bytes;
	uint64_t max_entries, max_bytes; /* 0: none */
	uint64_t first_id; /* the scope has no entry before it */
};
_Static_assert(sizeof(struct cfs_trash_usage) == 48, "cfs_trash_usage");

struct cfs_trash_loss {
	uint64_t index, removal;
};

struct cfs_trash_ref {
	uint64_t uid, id;
};

/* For an anchored root it is written with the seal, and means nothing while the volume exists. */
struct cfs_trash_removed {
	uint64_t seconds; /* of retention */
	uint64_t host; /* 0: none on this shard */
	uint64_t entry; /* that keeps an anchored root */
};

/* ---- for the leader, from level 3 on. Errors count as "none" ---- */

struct cfs_trash_state cfs_meta_trash_state(struct cfs_meta *m);
/* Whether a sealed root will leave entries behind. */
bool cfs_meta_trash_outlives(struct cfs_meta *m, uint64_t root);
/* Whether CFS_STEP_TRASH_UPKEEP has work. */
bool cfs_meta_trash_needs_upkeep(struct cfs_meta *m);
/* The first owner at or after *uid that has entries. */
bool cfs_meta_next_trash_owner(struct cfs_meta *m, uint64_t *uid, struct cfs_trash_usage *ret);
/* The elapsed time of his oldest entry. With @frees_data, false if his oldest data is in S3. */
bool cfs_meta_oldest_trash(struct cfs_meta *m, uint64_t uid, bool frees_data, uint64_t *ret_ns);

#endif
