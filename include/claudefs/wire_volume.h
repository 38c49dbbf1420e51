/* SPDX-License-Identifier: MIT */
/*
 * wire_volume.h - the messages of CFS_FEAT_VOLUMES: volumes, totals, quotas, snapshots, clones and
 * trash. docs/internals/volumes.md specifies the protocol.
 *
 * QUERY and CONTROL fail with EOPNOTSUPP below format level 2, and with EINPROGRESS while the leader
 * is still counting the files of an upgraded cluster.
 */
#ifndef CLAUDEFS_WIRE_VOLUME_H
#define CLAUDEFS_WIRE_VOLUME_H

#include <claudefs/wire.h>
#include <claudefs/wire_volume_args.h>
#include <claudefs/wire_volume_results.h>
#include <stdbool.h>
#include <string.h>

#define CFS_VOLUMES_MAX 1000000u /* EMLINK, as for all of these */
/* Snapshots include those being deleted, one for each running clone, and the points of mirrors. */
#define CFS_SNAPSHOTS_MAX 4093u /* slots; of a shard below format level 3, and then of a volume */
#define CFS_SHARD_SNAPSHOTS_MAX 1000000u /* from format level 3 on */
#define CFS_DIR_SNAPSHOTS_MAX 1024u
#define CFS_DIR_SCHEDULES_MAX 4u
#define CFS_SCHEDULES_MAX 4096u /* below format level 3 */
#define CFS_SHARD_SCHEDULES_MAX 65536u
#define CFS_OWNER_LIMITS_MAX 16384u /* user and group limits of one volume */
#define CFS_CLONES_MAX 64u /* at a time */
#define CFS_JOBS_MAX 65536u /* clones and unfinished removals */

/* The shares of those tables that one user can have on a shard. */
#define CFS_USER_SNAPSHOTS_MAX 1024u
#define CFS_USER_SCHEDULED_DIRS_MAX 256u
#define CFS_USER_CLONES_MAX 32u
#define CFS_USER_JOBS_MAX 1024u
#define CFS_USER_VOLUMES_MAX 1024u

/*
 * In a directory of depth N, each new subdirectory is a volume of depth N - 1. A directory that was
 * given a depth above 1, or has inherited its depth, is part of a *spread tree*.
 */
#define CFS_AUTO_DEPTH_MAX 7u

/* Of a volume that is on another shard than its directory (wire_shard.h); ENAMETOOLONG. */
#define CFS_JUNCTION_PATH_MAX 1024u /* bytes of its absolute path */
#define CFS_JUNCTION_DEPTH_MAX 64u /* its ancestors on the directory's shard */

/* ---- snapshots ---- */

/*
 * An inode of a snapshot has the number of the original, with the snapshot's slot in bits 46 to 51
 * and 58 to 63. It is read-only: mutations and exclusive opens fail with EROFS, and LOCK with ENOENT.
 * Slots are reused, so a number identifies an inode only together with its generation.
 *
 * CFS_SLOT_SNAPDIR makes the number of a directory's `.snap`, which lists its snapshots. MKNODE of a
 * directory there takes one, and UNLINK deletes one. Its mode is 01777, and the client allows both
 * only to the owner of the real directory. It tells which of the following asks, in `pad` of
 * cfs_mknode_req and `pad[0]` of cfs_unlink_req. Older clients leave those 0.
 */
enum cfs_snap_caller { CFS_SNAP_BY_UNKNOWN, CFS_SNAP_BY_OWNER, CFS_SNAP_BY_ROOT };

/* Who else than an administrator may take snapshots. A directory inherits it from those above. */
enum cfs_snap_policy {
	CFS_SNAP_POLICY_INHERIT, /* at the top, it stands for the next one */
	CFS_SNAP_POLICY_OWNERS, /* the directory's owner */
	CFS_SNAP_POLICY_VOLUME_OWNERS, /* if that user also owns the root of its volume */
	CFS_SNAP_POLICY_ADMIN, /* nobody */
};

#define CFS_SNAPDIR_NAME ".snap"
#define CFS_INO_VIEW_SHIFT 46
#define CFS_INO_VIEW_MASK (63ull << CFS_INO_VIEW_SHIFT | 63ull << 58)
enum { CFS_SLOT_LIVE, CFS_SLOT_SNAPDIR, CFS_SLOT_FIRST };

static inline uint32_t cfs_ino_slot(uint64_t ino)
{
	return (uint32_t)((ino >> CFS_INO_VIEW_SHIFT & 63) | ino >> 58 << 6);
}

static inline uint64_t cfs_ino_live(uint64_t ino)
{
	return ino & ~CFS_INO_VIEW_MASK;
}

static inline uint64_t cfs_ino_in_slot(uint64_t ino, uint64_t slot)
{
	return cfs_ino_live(ino) | (slot & 63) << CFS_INO_VIEW_SHIFT | slot >> 6 << 58;
}

/* Whether it is a `.snap`, or below one. */
static inline bool cfs_ino_is_view(uint64_t ino)
{
	const uint32_t slot = cfs_ino_slot(ino);

	return slot != CFS_SLOT_LIVE && slot < CFS_SLOT_FIRST + CFS_SNAPSHOTS_MAX;
}

static inline bool cfs_is_snapdir_name(const char *name, size_t len)
{
	return len == sizeof(CFS_SNAPDIR_NAME) - 1 && !memcmp(name, CFS_SNAPDIR_NAME, len);
}

/* In cfs_lookup_req.flags: unless the directory has an entry `.snap`, that name finds its snapshots. */
#define CFS_LOOKUP_SNAPDIR 2u

/* ---- quotas and trash, for writers ---- */

/*
 * In `valid` of the replies to OPEN, EXTENTS and MKNODE, if the session holds the file's exclusive
 * lease. They hold until that lease ends, because whatever would set them recalls it first.
 */
#define CFS_V_LIMITED 32u /* a quota applies: dirty data needs an allowance */
#define CFS_V_TRASH 64u /* write dirty data back before removing the file */
#define CFS_V_CREDITED (1u << 31) /* never sent: an intent made the file, with a first allowance */

/*
 * No directory under a quota is delegated. To a CFS_HELLO_VOLUMES client, a le64 with CFS_V_TRASH or 0
 * follows cfs_delegate_rep. It also holds for all that is created under the delegation.
 *
 * ALLOWANCE asks for a ceiling on the file's `alloc`, dirty data included. A COMMIT that stays below
 * it is never refused by a quota. Others can fail as a whole with EDQUOT. The ceiling ends with the
 * exclusive lease. The reply is immediate, also during a recall. Its status is 0; EDQUOT; EAGAIN: ask
 * again in 20 ms; or ESTALE: the session lacks the exclusive lease.
 *
 * In RECLAIM, `pad` of an exclusive cfs_lease_item is the ceiling that the client needs, as a
 * little-endian count of CFS_ALLOC_BLOCK. The client forgets any higher one.
 */
struct cfs_allowance_req {
	cfs_le64 ino;
	cfs_le64 need; /* bytes */
};
struct cfs_allowance_rep {
	cfs_le64 ceiling; /* at least `need`; UINT64_MAX: no quota applies */
};

/*
 * A CB_ASK with this body takes back the unused part of a ceiling. The client lowers it to what it
 * needs, answers with that as `alloc`, and ignores the replies to ALLOWANCE requests that it sent
 * before. `known` 0 means that it needs nothing.
 */
struct cfs_trim_req {
	cfs_le64 ino;
	cfs_le64 pad;
};

/* STATFS may have a cfs_ino_req. The reply then shows the tightest directory limit above that inode. */

/* ---- nowsync volumes ---- */

/*
 * In cfs_attr.flags of a live directory whose volume has the setting. It is not stored, and no lease
 * covers it, so it only tells a default mount that CFS_DELEGATE_IF_NOWSYNC is worth a request.
 */
#define CFS_IF_NOWSYNC (1u << 17)

/* ---- QUERY and CONTROL ---- */

/* Copies a structure of 64-bit words between host order and little-endian order, either way. */
static inline void cfs_words_convert(void *to, const void *from, size_t size)
{
	for (size_t at = 0; at < size; at += sizeof(uint64_t)) {
		uint64_t word;

		memcpy(&word, (const uint8_t *)from + at, sizeof(word));
		word = cfs_cpu_to_le64(word);
		memcpy((uint8_t *)to + at, &word, sizeof(word));
	}
}

/* Converts arguments between host order and little-endian order, either way. */
static inline union cfs_volume_args cfs_volume_args_convert(union cfs_volume_args args)
{
	cfs_words_convert(&args, &args, sizeof(args));
	return args;
}

/* wire_volume_args.h has the arguments of each action, and wire_volume_results.h its results. */
enum cfs_volume_action {
	/* QUERY. The lists have what is at or below `ino`, where the caller may search. */
	CFS_QUERY_TOTALS = 1, /* reply: cfs_totals_rep. `ino` may be in a snapshot */
	CFS_QUERY_VOLUMES,
	CFS_QUERY_LIMITS, /* of directories */
	CFS_QUERY_USERS, /* usage and limits in the volume of `ino`; the caller's unless privileged */
	CFS_QUERY_GROUPS,
	CFS_QUERY_SNAPSHOTS,
	CFS_QUERY_SCHEDULES,
	CFS_QUERY_TRASH, /* oldest first, without nested volumes; the caller's unless privileged */
	CFS_QUERY_CLONE, /* one row for the job, which is cancelled after 60 s without a query */
	CFS_QUERY_JUNCTIONS, /* where the other lists and the totals continue on other shards */
	CFS_QUERY_MIRRORS, /* for these four see wire_mirror.h */
	CFS_QUERY_MIRROR,
	CFS_QUERY_MIRROR_DIFF,
	CFS_QUERY_MIRROR_PATH,
	CFS_QUERY_TRASH_TREE = 20, /* for these four see wire_trash.h */
	CFS_QUERY_TRASH_LOSS,
	CFS_QUERY_REMOVED_TRASH,
	CFS_QUERY_REMOVED_LOSS,
	CFS_QUERY_SETTINGS = 16, /* of directories */
	CFS_QUERY_PACKED =
		48, /* the directories that have CFS_CONTROL_PACK; rows as for SETTINGS */
	CFS_QUERY_MIRROR_STATUS = 24, /* for these four see wire_mirror.h */
	CFS_QUERY_MIRROR_DAMAGE,
	CFS_QUERY_MIRROR_RANGES,
	CFS_QUERY_MIRROR_WRITER,
	CFS_QUERY_ROLLBACK = 28, /* wire_rollback.h */
	CFS_QUERY_MIRROR_INEXACT = 32, /* wire_mirror.h */
	CFS_QUERY_MIRROR_MEMBERS, /* wire_mirror_tree.h */
	CFS_QUERY_MIRROR_SETTINGS, /* wire_mirror_settings.h */
	CFS_QUERY_SUBVOLUMES = 40, /* the volumes and junctions that are entries of `ino` */

	/*
	 * CONTROL; reply: cfs_control_rep. From format level 6 on, TRASH, NOWSYNC, PACK and
	 * LIMIT_DEFAULT return once all directories below have inherited the setting. They fail with
	 * EINPROGRESS while the shard still examines those after an upgrade.
	 */
	/* These need CFS_VOLUME_ADMIN: */
	/*
	 * Makes `ino` a volume, in the background: see CFS_TOTALS_CONVERTING. If a hard link crosses the
	 * boundary, that ends without a volume. EEXIST: it is one. EBUSY: another conversion is running.
	 * ETXTBSY: the enclosing volume has snapshots, and `ino` is not both newer and empty.
	 * rmdir removes a volume that has neither snapshots nor trash. An automatic one may have trash.
	 */
	CFS_CONTROL_VOLUME = 64,
	/* One that adds or lowers a limit, or keeps both, returns once all shards enforce them. */
	CFS_CONTROL_LIMIT_DIR,
	CFS_CONTROL_LIMIT_USER, /* in the volume whose root is `ino`, else EINVAL */
	CFS_CONTROL_LIMIT_GROUP,
	CFS_CONTROL_TRASH, /* of the volume whose root is `ino` */
	/*
	 * Makes the volume `name` in `ino`. ENXIO: no such shard. ESHUTDOWN: it is draining.
	 * EHOSTDOWN: it is down. EXDEV: a directory limit applies, and the format level is
	 * below 5; LIMIT_DIR then fails likewise above a junction. EBUSY: the directory has
	 * changed meanwhile. From level 6 on, `for_clone` allows it to whoever could use mkdir there.
	 */
	CFS_CONTROL_NEW_VOLUME,
	CFS_CONTROL_AUTO_VOLUMES, /* sets or clears CFS_IF_AUTO_VOLUMES of `ino` */
	CFS_CONTROL_MIRROR, /* wire_mirror.h */
	/*
	 * The name is "A/B". These volumes in `ino`, which must have the given roots (else ESTALE),
	 * trade names. Only the ends of a move may contain junctions.
	 */
	CFS_CONTROL_EXCHANGE,
	/*
	 * Sets CFS_IF_AUTO_VOLUMES of `ino` with a depth from 2 to CFS_AUTO_DEPTH_MAX, which
	 * CFS_CONTROL_AUTO_VOLUMES resets. EINVAL also below format level 5.
	 */
	CFS_CONTROL_AUTO_DEPTH = 75,
	/* These two need format level 3. */
	CFS_CONTROL_SNAPSHOT_POLICY = 76,
	CFS_CONTROL_LIMIT_DEFAULT, /* as LIMIT_DIR, for each subdirectory of `ino` */
	/*
	 * Of the volume whose root is `ino`. EINVAL: it is none, or the format level is below 5.
	 * EBUSY: a conversion concerns it. Turning it off recalls all delegations in the volume.
	 */
	CFS_CONTROL_NOWSYNC,

	/*
	 * For the owner of `ino`: sets or ends the rule for periodic snapshots with one interval.
	 * EPERM also if an administrator has set that rule, or if the policy forbids snapshots.
	 */
	CFS_CONTROL_SCHEDULE = 80,
	/*
	 * Removes the entry `name` of `ino` with all below it. The tree must hold no snapshot (ENOTEMPTY),
	 * no other volume (EBUSY) and nothing immutable (EPERM). EACCES also if the caller is not privileged
	 * and does not own all its directories with u+rwx: it then has to remove the files one by one.
	 * A volume's root is refused with ENOTEMPTY while its trash is on or not empty.
	 * EREMOTE: it is a junction; remove the entries of its volume, and then use rmdir.
	 */
	CFS_CONTROL_REMOVE,
	/*
	 * Starts a copy of `source`, which may be in a snapshot, for the directory `ino`; the reply has the
	 * job. EXDEV: the tree has a nested volume. EBUSY: its volume is being converted.
	 */
	CFS_CONTROL_CLONE,
	/*
	 * Links the CFS_CLONE_COPIED job as `name` in the same `ino`. From format level 6 on,
	 * `in_place` instead makes `ino` the copy. The reply then has the job until all its entries
	 * have moved there, and the request is repeated.
	 */
	CFS_CONTROL_CLONE_FINISH,
	CFS_CONTROL_CLONE_CANCEL,
	/*
	 * Restores `entry`, listed for the directory `source`, as `name` in `ino`. A directory
	 * comes back empty. EBUSY: the file is still open. ESTALE: the other names of this
	 * CFS_ROW_LINK are gone. From format level 3 on, `keep_entry` keeps a file's entry, as a
	 * link to the restored file.
	 */
	CFS_CONTROL_UNDELETE,
	/*
	 * Deletes for good what CFS_QUERY_TRASH would list from `cursor` on, or only `entry`. The
	 * reply has the next cursor, or 0 at the end.
	 */
	CFS_CONTROL_TRASH_DROP,
	CFS_CONTROL_TRASH_INHERIT = 96, /* for these three see wire_trash.h */
	CFS_CONTROL_REMOVED_TRASH_DROP,
	CFS_CONTROL_REMOVED_TRASH,
	/*
	 * Needs CFS_VOLUME_ADMIN. Has the small files below `ino` packed (wire_pack.h). EINVAL below
	 * format level 5. EALREADY: it cannot be turned off, because a directory above has the
	 * setting.
	 */
	CFS_CONTROL_PACK = 112,
	CFS_CONTROL_ROLLBACK = 88, /* for these two see wire_rollback.h */
	CFS_CONTROL_ROLLBACK_END,
};

#define CFS_LIMIT_KEEP UINT64_MAX
#define CFS_VOLUME_ANY_SHARD UINT64_MAX
#define CFS_VOLUME_GROUPS_MAX 1024u
#define CFS_VOLUME_PRIVILEGED 1u /* file permissions do not apply; root squash clears it */
#define CFS_VOLUME_ADMIN 2u /* any restriction of the client's certificate clears it */
/* A query that must wait for a check of the state gets EINPROGRESS instead of CFS_E_GRACE. */
#define CFS_VOLUME_POLLS 4u

struct cfs_volume_req { /* followed by n_groups le32, then the name */
	cfs_le64 ino; /* a directory */
	cfs_le64 source; /* a second inode, or 0; mounts and leaders check the access to it */
	union cfs_volume_args args;
	cfs_le32 action; /* enum cfs_volume_action */
	cfs_le32 flags; /* CFS_VOLUME_* */
	cfs_le32 uid, gid; /* of the caller */
	cfs_le32 n_groups, name_len;
};
_Static_assert(sizeof(struct cfs_volume_req) == 88, "cfs_volume_req");

/* What a directory can inherit, from format level 6 on. A request that sets one makes it its own. */
enum cfs_setting {
	CFS_SETTING_TRASH = 1,
	CFS_SETTING_NOWSYNC = 2,
	CFS_SETTING_PACK = 4,
	CFS_SETTING_BYTES = 8, /* the limits, from the parent's default quota */
	CFS_SETTING_INODES = 16,
	CFS_SETTINGS = 31,
};

#define CFS_TOTALS_VOLUME 1u /* it is the root of a volume */
#define CFS_TOTALS_CONVERTING 2u
#define CFS_TOTALS_TRASH_ON 4u
#define CFS_TOTALS_AUTO_VOLUMES 8u
#define CFS_TOTALS_COVERS 256u /* its snapshots are also taken of the volumes below it */
#define CFS_TOTALS_POLICY_SHIFT 9 /* two bits: the enum cfs_snap_policy that applies */
#define CFS_TOTALS_NOWSYNC 2048u /* of its volume */
#define CFS_TOTALS_NO_SNAPSHOTS 4096u /* at or below it on its shard; older servers do not say */
#define CFS_TOTALS_MAY_HAVE_REMOVED 16384u /* the trash below it may have a CFS_ROW_JUNCTION */
#define CFS_TOTALS_CLONES_VOLUMES 8192u /* it takes a CFS_CONTROL_NEW_VOLUME with `for_clone` */
#define CFS_INHERITED_SHIFT 27 /* of enum cfs_setting, in these flags and in those of rows */
#define CFS_TOTALS_SPREAD (1u << 23) /* it makes volumes as part of a spread tree */
#define CFS_DEPTH_SHIFT 24 /* of the depth, in these flags and in those of a volume's row */

/* For the totals of a directory, and its rows in the lists of limits and settings. */
static inline bool cfs_is_inherited(uint64_t flags, enum cfs_setting setting)
{
	return flags >> CFS_INHERITED_SHIFT & setting;
}

/* 0 if the directory makes no volumes. */
static inline uint32_t cfs_reported_depth(uint64_t flags)
{
	return flags >> CFS_DEPTH_SHIFT & CFS_AUTO_DEPTH_MAX;
}

struct cfs_totals_rep { /* of what is below the directory, nested volumes included */
	cfs_le64 bytes, files, dirs;
	cfs_le64 detached_bytes,
		detached_inodes; /* being removed or cloned; limits count them too */
	cfs_le64 trash_bytes, trash_entries;
	cfs_le64 volumes;
	cfs_le64 limit_bytes, limit_inodes; /* its own */
	cfs_le64 volume; /* the inode number of its volume's root */
	cfs_le64 trash_seconds; /* of that volume */
	cfs_le64 converted; /* inodes so far */
	cfs_le64 flags; /* CFS_TOTALS_* */
	cfs_le64 junctions; /* each counts as an empty volume in the other fields */
};
_Static_assert(sizeof(struct cfs_totals_rep) == 120, "cfs_totals_rep");

#define CFS_ROWS_BYTES_MAX 12288u /* of a whole reply */
#define CFS_ROW_PATH_MAX 4096u
struct cfs_rows_rep { /* followed by n rows, perhaps none although the list goes on */
	cfs_le64 cursor; /* for the next request; 0: the end */
	cfs_le32 n;
	cfs_le32 pad;
};

enum cfs_clone_state { CFS_CLONE_COPYING = 1, CFS_CLONE_COPIED, CFS_CLONE_FAILED };

#define CFS_ROW_TRUNCATED 1u /* the start of the path is missing */
#define CFS_ROW_LINK 2u /* a trash entry for a name that was not its file's last one */
#define CFS_ROW_INCOMPLETE 4u /* a snapshot or clone that may lack writes of a stalled client */
#define CFS_ROW_PROTECTED 256u /* an administrator's snapshot or schedule */
#define CFS_ROW_PARTIAL 512u /* a snapshot that could not be taken of some volume below */
#define CFS_ROW_NOWSYNC 1024u /* a volume with that setting */
#define CFS_ROW_INNER (1u << 23) /* a volume or junction that is in a nested volume */
struct cfs_volume_row { /* followed by the path, the name, and zeros up to a multiple of 8 bytes */
	union cfs_row_info info;
	cfs_le32 uid, gid;
	union {
		cfs_le32 mode;
		cfs_le32 clone_state; /* enum cfs_clone_state */
	};
	cfs_le32 status;
	cfs_le32 flags; /* CFS_ROW_* */
	cfs_le16 path_len; /* of its directory, relative to the request's; 0: that one itself */
	cfs_le16 name_len;
};
_Static_assert(sizeof(struct cfs_volume_row) == 96, "cfs_volume_row");

#endif
