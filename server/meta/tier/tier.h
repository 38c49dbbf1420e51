/* SPDX-License-Identifier: MIT */
/*
 * tier.h - the S3 tier's part of the replicated state: which objects are on flash, which are in a
 * blob, and what is due next. docs/guide/s3.md describes the tier.
 *
 * An object keeps its id wherever it is, so extents, and with them clients, never see it move.
 *
 *   commit -> LOCAL -> CACHED -> EVICTING -> EVICTED
 *                        ^-----------------------'
 *
 * Every change is a CFS_LOG_TIER record. Items that no longer apply are ignored.
 */
#ifndef CFS_SERVER_META_TIER_H
#define CFS_SERVER_META_TIER_H

#include "server/meta/meta.h"

enum cfs_residence : uint32_t {
	CFS_UNTRACKED, /* on flash; the tier is off, or has not adopted the object yet */
	CFS_LOCAL, /* only on flash */
	CFS_CACHED, /* on flash and in a blob */
	CFS_EVICTING, /* in a blob; its flash copies are on the dead list */
	CFS_EVICTED, /* only in a blob */
	CFS_RESIDENCES
};

/* An object is in at most one. Each is ordered by ticket. */
enum cfs_tier_queue : uint32_t {
	CFS_QUEUE_NONE,
	CFS_QUEUE_LOCAL,
	CFS_QUEUE_LEAVING, /* LOCAL, and to be evicted as soon as it is uploaded */
	CFS_QUEUE_HELD, /* LOCAL and in no file, but a recovery point waits for its upload */
	CFS_QUEUE_CACHED, /* and not pinned */
	CFS_QUEUE_PROMOTE, /* EVICTED, but hot or pinned */
	CFS_QUEUES
};

enum cfs_blob_list : uint32_t {
	CFS_BLOBS_FULL, /* not listed */
	CFS_BLOBS_SPARSE, /* at most half is live */
	CFS_BLOBS_DAMAGED, /* missing or corrupt, with live objects */
	CFS_BLOBS_DEAD,
	CFS_BLOB_LISTS
};

struct cfs_tier_object {
	struct cfs_oid oid;
	uint32_t len;
	enum cfs_residence residence;
	enum cfs_tier_queue queue;
	uint32_t pins; /* extents of pinned files that refer to it */
	uint64_t ticket;
	uint64_t blob; /* 0: none */
	union {
		uint32_t offset; /* in the blob */
		uint32_t misread; /* of a LOCAL object: 0, or a mark as below */
	};
	uint64_t life; /* of its shard, if that has located it for another */
};

/* The mark of an object that uploads fail to read. Format level 4. */
#define CFS_MISREAD_CORRUPT (1u << 31) /* or else it is unreachable */
#define CFS_MISREAD_SINCE_S (CFS_MISREAD_CORRUPT - 1) /* the elapsed time of the first failure */

static inline bool cfs_is_evicted(enum cfs_residence residence)
{
	return residence == CFS_EVICTING || residence == CFS_EVICTED;
}

struct cfs_blob {
	uint64_t id;
	uint32_t size; /* in the bucket */
	uint32_t payload, live; /* bytes of its objects: at first, and now */
	enum cfs_blob_list list;
	uint64_t since_index, since_ms; /* when it entered that list; a moment (elapsed.h) */
};

/* The ids of blobs and recovery points: the leader's epoch, then its own counter. */
#define CFS_TIER_EPOCH_SHIFT 32

struct cfs_recovery_point {
	uint64_t id; /* 0: none */
	uint64_t index, time_ms; /* of its image of the state */
};
#define CFS_RECOVERY_POINTS 2u

struct cfs_tier_usage {
	uint64_t objects, bytes;
};

/* Stored as le64 fields in this order. Times are milliseconds since 1970. */
struct cfs_s3_state {
	uint64_t epoch; /* 0: the tier is off */
	uint64_t next_ticket;
	uint64_t hold; /* LOCAL objects with lower tickets must be uploaded, even if they die */
	uint64_t changed_index; /* of the last entry that changed a file or moved an object */
	uint64_t adopting, adopt_owner, adopt_seq; /* the scan of objects that predate the tier */
	uint64_t min_groups; /* after a restore: of the replicated pool that object ids name */
	struct cfs_tier_usage residences[CFS_RESIDENCES], queues[CFS_QUEUES], pinned;
	uint64_t blobs[CFS_BLOB_LISTS], blob_bytes;
	struct cfs_recovery_point points[CFS_RECOVERY_POINTS]; /* newest first */
	uint64_t audited_blob; /* the audit continues after this id; stored only if it is not 0 */
};
_Static_assert(sizeof(struct cfs_s3_state) == 352, "cfs_tier_state");

/* ---- the body of CFS_LOG_TIER: a header and its items ---- */

enum cfs_tier_action : uint32_t {
	CFS_TIER_LEAD = 1, /* starts a new epoch; the first one turns the tier on */
	CFS_TIER_ADOPT, /* one step of the scan */
	CFS_TIER_BLOB, /* `id`, size `value`; cfs_tier_placed[]. EPERM: not of this epoch, or known */
	CFS_TIER_TOUCH, /* cfs_oid[]: to the end of their queues */
	CFS_TIER_DEMOTE, /* cfs_oid[]: off flash, now or once they are uploaded */
	CFS_TIER_WANT, /* cfs_oid[]: to be promoted */
	CFS_TIER_PROMOTED, /* cfs_oid[]: their targets have them again */
	CFS_TIER_PIN, /* cfs_tier_range[] */
	CFS_TIER_UNPIN, /* cfs_tier_range[] */
	CFS_TIER_HOLD, /* sets `hold` to `value` */
	CFS_TIER_RELEASE, /* one step of letting HELD objects die that are held no more */
	CFS_TIER_POINT, /* `id`, index `value`, `time_ms`: a new recovery point; ends the hold */
	CFS_TIER_DAMAGED, /* le64[]: these blobs are missing or corrupt */
	CFS_TIER_DELETED, /* le64[]: these dead blobs have left the bucket */
	CFS_TIER_LOST, /* cfs_oid[]: their flash copies are incomplete, and go even if pinned */
	CFS_TIER_AUDITED, /* sets `audited_blob` to `id`; since log version 10 */
	CFS_TIER_OMIT, /* cfs_oid[]: the open recovery point goes on without them; since version 11 */
	CFS_TIER_MISREAD, /* cfs_oid[]: sets their `misread` to `value`; since version 11 */
	CFS_TIER_DATA_KEY, /* one cfs_envelope (encryption.h); since version 12 */
};

struct cfs_tier_log {
	cfs_le32 action;
	cfs_le32 age_ms; /* of a recovery point's image; since log version 10 */
	cfs_le64 id, value, time_ms;
};
_Static_assert(sizeof(struct cfs_tier_log) == 32, "cfs_tier_log");

struct cfs_tier_placed {
	struct cfs_oid oid;
	cfs_le32 offset, pad;
};
_Static_assert(sizeof(struct cfs_tier_placed) == 24, "cfs_tier_placed");

/* The inode, and its extents from `off` on as far as CFS_TIER_STEP allows for the whole record. */
struct cfs_tier_range {
	cfs_le64 ino, off;
};

#define CFS_TIER_STEP 512u /* objects or extents that a record changes, except for BLOB */
#define CFS_BLOB_OBJECTS_MAX 8192u

/* ---- queries. Those that list return a count or -errno. ---- */

/* O(1); valid while the state is open. */
const struct cfs_s3_state *cfs_meta_tier(const struct cfs_meta *m);
/* 0, -ENOENT if the object is dead or unknown, or -errno */
int cfs_meta_tier_object(struct cfs_meta *m, const struct cfs_oid *oid,
			 struct cfs_tier_object *ret);

struct cfs_tier_queued {
	struct cfs_tier_object object;
	uint64_t since_ms; /* a moment (elapsed.h) */
};
int cfs_meta_tier_queue(struct cfs_meta *m, enum cfs_tier_queue queue, uint64_t from_ticket,
			struct cfs_tier_queued *ret, unsigned max);

struct cfs_tier_extent {
	uint64_t off;
	uint32_t len;
	bool pinned;
	struct cfs_tier_object object; /* len 0: the extent is unwritten */
};
/* Those that end after @off. -ENOENT: no such inode. */
int cfs_meta_tier_extents(struct cfs_meta *m, uint64_t ino, uint64_t off,
			  struct cfs_tier_extent *ret, unsigned max);
/* The same as pins see them: of a live file or directory, whichever state a replica shows. */
int cfs_meta_tier_pins(struct cfs_meta *m, uint64_t ino, uint64_t off, struct cfs_tier_extent *ret,
		       unsigned max, bool *ret_pinned);

/* A pass over the trash entries with ids from `first_id` on. The other members start as 0. */
struct cfs_trash_cursor {
	uint64_t first_id, volume, id, off;
	bool done;
};
/* The items of the next CFS_TIER_UNPIN record for deleted files; perhaps none. Advances @c. */
int cfs_meta_trash_pins(struct cfs_meta *m, struct cfs_trash_cursor *c,
			struct cfs_tier_range ret[CFS_TIER_STEP]);

/* 0, -ENOENT or -errno */
int cfs_meta_blob(struct cfs_meta *m, uint64_t id, struct cfs_blob *ret);
/* The one with the highest id: 0, -ENOENT or -errno */
int cfs_meta_newest_blob(struct cfs_meta *m, struct cfs_blob *ret);
int cfs_meta_blobs(struct cfs_meta *m, uint64_t from_id, struct cfs_blob *ret, unsigned max);
int cfs_meta_blobs_in(struct cfs_meta *m, enum cfs_blob_list list, uint64_t from_id,
		      struct cfs_blob *ret, unsigned max);
/* Whether its only copy is in a damaged blob. */
bool cfs_meta_extent_is_lost(struct cfs_meta *m, const struct cfs_extent *extent);
/* The live objects of a blob, by offset. */
int cfs_meta_blob_objects(struct cfs_meta *m, uint64_t id, uint32_t from_offset,
			  struct cfs_tier_object *ret, unsigned max);

#endif
