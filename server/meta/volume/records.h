/* SPDX-License-Identifier: MIT */
/*
 * records.h - the keys of volumes, totals, snapshots, trash and jobs, since state version 10 (keys.h).
 *
 * Every value is one of the structures below as little-endian 64-bit words, and then a tail if noted.
 *
 * type         key                      value
 * VOLUMES      -                        cfs_volumes_state; absent: nothing is counted yet
 * DIRSUM       directory                cfs_dirsum, the directory's name
 * VOLUME       root                     cfs_volume; from `arrived_s` on, without trailing zero words
 * USAGE        volume, kind, uid or gid cfs_usage; absent if all zero
 * LIMITED      directory                nothing: its DIRSUM has a limit
 * SNAP         epoch                    cfs_snapshot, its name
 * VOLUME_SNAP  volume, epoch            nothing. Volume 0 has those that are being deleted
 * DIR_SNAP     directory, epoch         slot, name: the entries of `.snap`
 * VIEW         slot                     epoch
 * VIEW         slot, volume             epoch, if volumes share the slot. Since version 11
 * OLD          key, 0 (8 bits), epoch   one byte, 1 if the key existed in that snapshot; then its value
 * CHANGED      epoch, key               nothing: OLD the other way round
 * SNAP_REF     owner, seq, epoch        cfs_snap_ref: OLD extents of an object. With epoch 0, `count` is
 *                                       the epoch that holds the object, if only snapshots refer to it
 * SCHEDULE     directory, seconds       cfs_schedule; before version 11 only its first two words
 * TRASH        volume, id               cfs_trash_entry, its name
 * JOB          container                cfs_tree_job; the caller's groups as le32, or the name that failed
 * JOB_DIR      job, directory           cfs_job_dir: still to be scanned. Job 0 is the conversion
 * JOB_LINK     job, source inode        the inode of its clone
 *
 * Since version 11, besides those of cover.h:
 * OWNED        kind (8), uid, id        bytes of saved metadata for a snapshot, else 0. It may be stale
 * SETTINGS     directory                cfs_dir_settings, without an `own` of zero; absent if all zero
 */
#ifndef CFS_SERVER_META_VOLUME_RECORDS_H
#define CFS_SERVER_META_VOLUME_RECORDS_H

#include "server/meta/db/keys.h"

#include <claudefs/wire_volume.h>

/* Inode flags that never leave the server. */
#define CFS_IF_DEPTH_SHIFT 18 /* from level 5: the depth in a spread tree, and 0 elsewhere */
#define CFS_IF_DEPTH_MASK (CFS_AUTO_DEPTH_MAX << CFS_IF_DEPTH_SHIFT)
#define CFS_IF_EXPORTED (1u << 25) /* a directory that has its NFS mark; from level 5 */
#define CFS_IF_TRASHED (1u << 28) /* a trash entry keeps it when its last holder is gone */
#define CFS_IF_HIDDEN (1u << 29) /* only that entry keeps it: to all else it does not exist */
#define CFS_IF_CONTAINER (1u << 30) /* a directory without a name that holds a job's tree */
#define CFS_IF_PRIVATE (CFS_IF_TRASHED | CFS_IF_HIDDEN | CFS_IF_CONTAINER)

enum cfs_count_phase : uint32_t {
	CFS_COUNT_ABSENT,
	CFS_COUNT_ENTRIES,
	CFS_COUNT_INODES,
	CFS_COUNT_READY
};

struct cfs_volumes_state {
	uint64_t phase; /* enum cfs_count_phase */
	uint64_t next_ino, next_cookie; /* of the count */
	uint64_t last_id; /* of epochs and trash entries */
	uint64_t last_slot;
	uint64_t volumes, limits, schedules, jobs, clones;
	uint64_t snapshots, deleting; /* the first includes the second */
	uint64_t snapshot_bytes;
	uint64_t trash_volumes, trash_entries;
	uint64_t converting; /* the root of the volume being made, or 0 */
	uint64_t converted; /* inodes so far */
	uint64_t crossed; /* 1: a hard link crosses its boundary; 2: the conversion is being undone */
};
_Static_assert(sizeof(struct cfs_volumes_state) == 144, "cfs_volumes_state");

enum cfs_total {
	CFS_TOTAL_BYTES,
	CFS_TOTAL_FILES,
	CFS_TOTAL_DIRS,
	CFS_TOTAL_DETACHED_BYTES, /* what the first three become above a container */
	CFS_TOTAL_DETACHED_INODES,
	CFS_TOTAL_TRASH_BYTES,
	CFS_TOTAL_TRASH_ENTRIES,
	CFS_TOTAL_VOLUMES,
	CFS_TOTAL_SNAPSHOT_DIRS,
	CFS_TOTAL_IMMUTABLE, /* with the exported directories */
	CFS_TOTAL_OWNERS, /* the sum of cfs_ms_owner_hash() over the directories */
	CFS_TOTAL_JOBS, /* containers: even an empty one keeps the records above it */
	CFS_TOTALS,
};

/* Arithmetic is modulo 2^64, so a difference has the same type. */
struct cfs_totals {
	uint64_t v[CFS_TOTALS];
};

#define CFS_DIRSUM_GONE 1u /* the directory is; the record stays while anything is charged to it */
#define CFS_DIRSUM_CONTAINER 2u
#define CFS_DIRSUM_RESTORED \
	4u /* since version 14: it is gone, and has come back under a new number */
struct cfs_dirsum {
	uint64_t up; /* whose totals include these; 0: none */
	uint64_t volume;
	uint64_t flags; /* CFS_DIRSUM_* */
	uint64_t limit_bytes, limit_inodes;
	uint64_t snapshots, snap_change; /* of its `.snap` */
	union {
		uint64_t snap_time_ns;
		uint64_t removal; /* with CFS_DIRSUM_RESTORED: the one that had taken it */
	};
	struct cfs_totals total; /* of what is below it */
};
_Static_assert(sizeof(struct cfs_dirsum) == 160, "cfs_dirsum");

struct cfs_volume {
	uint64_t newest, frontier; /* of its newest snapshot that is not being deleted, or 0 */
	uint64_t snapshots;
	uint64_t owner_limits;
	uint64_t trash_on, trash_seconds, trash_entries;
	uint64_t arrived_s; /* since version 13: wall time at which it ceased to be a replica */
	uint64_t nowsync; /* since version 13: 1 if default mounts may use delegations */
};
_Static_assert(sizeof(struct cfs_volume) == 72, "cfs_volume");

enum cfs_limit_kind : uint32_t { CFS_LIMIT_DIR, CFS_LIMIT_USER, CFS_LIMIT_GROUP };

struct cfs_usage {
	uint64_t bytes, inodes;
	uint64_t limit_bytes, limit_inodes;
};

struct cfs_snap_ref {
	uint64_t count, len;
};

struct cfs_schedule {
	uint64_t keep, last_ns; /* the time is a label, once the rule has `due_ns` */
	uint64_t author; /* enum cfs_schedule_author */
	uint64_t uid; /* of a user */
	uint64_t ran_ns, due_ns; /* in elapsed time */
	uint64_t expiry_ns; /* the surplus snapshots are kept until then */
};
#define CFS_SCHEDULE_LEVEL_2_BYTES (2 * sizeof(uint64_t))

enum cfs_schedule_author : uint32_t { CFS_AUTHOR_UNKNOWN, CFS_AUTHOR_USER, CFS_AUTHOR_ADMIN };

/* What a user has of a shared table. The id is an epoch, a directory, a container or a root. */
enum cfs_owned_kind : uint32_t {
	CFS_OWNED_SNAPSHOT,
	CFS_OWNED_SCHEDULED_DIR,
	CFS_OWNED_JOB,
	CFS_OWNED_VOLUME
};

struct cfs_dir_settings {
	uint64_t policy; /* enum cfs_snap_policy */
	uint64_t default_bytes, default_inodes;
	uint64_t own; /* since version 14: enum cfs_setting, for those that it does not inherit */
};

static inline bool cfs_has_default_quota(const struct cfs_dir_settings *settings)
{
	return settings->default_bytes || settings->default_inodes;
}

struct cfs_trash_entry {
	uint64_t ino, dir;
	uint64_t time_ns;
	uint64_t uid, gid, mode;
	uint64_t bytes, size;
	uint64_t link; /* the file had other names */
};
_Static_assert(sizeof(struct cfs_trash_entry) == 72, "cfs_trash_entry");

#define CFS_JOB_REMOVING 0u
struct cfs_tree_job {
	uint64_t state; /* CFS_JOB_REMOVING, or an enum cfs_clone_state */
	uint64_t status;
	uint64_t to_trash; /* what it removes goes to the trash, if that is on */
	uint64_t epoch,
		own_epoch; /* the snapshot that it copies, and whether it took that itself */
	uint64_t uid, gid, privileged;
	uint64_t bytes, inodes, total_inodes;
	uint64_t from, to,
		offset; /* the file being copied; after a failure `to` is the directory */
	/* From level 3 on, a removal has its cfs_trash_info.removal in `offset`. */
};
_Static_assert(sizeof(struct cfs_tree_job) == 112, "cfs_tree_job");

struct cfs_job_dir {
	uint64_t to, cookie;
};

#endif
