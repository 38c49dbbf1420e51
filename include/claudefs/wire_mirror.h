/* SPDX-License-Identifier: MIT */
/*
 * wire_mirror.h - the QUERY and CONTROL requests of mirrors. docs/internals/mirror.md has the design.
 *
 * All need CFS_VOLUME_ADMIN. Their `ino` is the root of a volume, and all but the list and
 * CFS_MIRROR_ADD fail with ENOKEY unless that is an end of a mirror. wire_volume_args.h has the
 * arguments. The request's name carries any further bytes.
 */
#ifndef CLAUDEFS_WIRE_MIRROR_H
#define CLAUDEFS_WIRE_MIRROR_H

#include <claudefs/wire_volume.h>
#include <string.h>

#define CFS_MIRRORS_MAX 256u /* ends on one shard, besides the members of trees; EMLINK */
#define CFS_MIRROR_CONFIG_MAX 10240u /* bytes */
#define CFS_MIRROR_ERROR_MAX 1024u
#define CFS_MIRROR_WARNING "warning: " /* begins an error that stops no round */

static inline bool cfs_mirror_error_stops_rounds(const char *error)
{
	return *error && strncmp(error, CFS_MIRROR_WARNING, strlen(CFS_MIRROR_WARNING)) != 0;
}

/* ---- state ---- */

enum cfs_mirror_role {
	CFS_MIRROR_PRIMARY = 1,
	CFS_MIRROR_FROZEN, /* a primary that is read-only, because it is about to become the replica */
	CFS_MIRROR_REPLICA,
};

/* Of a replica. While it works, clients see the snapshot `shown` instead of the live tree. */
enum cfs_mirror_work {
	CFS_MIRROR_IDLE,
	CFS_MIRROR_RECEIVING,
	CFS_MIRROR_BROKEN, /* a page has failed halfway, so the round must be reverted */
	CFS_MIRROR_REVERTING,
};

/* What the administrator asks of the agents. A new role clears RESTART, PROMOTE and RESYNC. */
enum cfs_mirror_order {
	CFS_ORDER_PAUSE = 1,
	CFS_ORDER_RESTART = 2, /* give up the unfinished round */
	CFS_ORDER_PROMOTE = 4,
	CFS_ORDER_RESYNC = 8,
	/* Set by every restore and forced recovery, since the original may still serve the peer. */
	CFS_ORDER_RESTORED = 16,

	/* The rest is not ordered, but describes the end. See wire_mirror_tree.h. */
	CFS_ORDER_TOP = 32,
	CFS_ORDER_MEMBER = 64,
	CFS_ORDER_GUARDED =
		128, /* it belongs to the move of a replica, so it is read-only in any role */
	/* A member has moved, and so shares no point with its peer. Its next point or role clears this. */
	CFS_ORDER_MOVED = 256,
	CFS_ORDER_NESTING = 512, /* a member that has further members in its root, as a top does */
	/*
	 * From format level 6 on, a replica that is no member gets this with its promotion. The
	 * command clears it once it has applied the settings (wire_mirror_settings.h).
	 */
	CFS_ORDER_ADOPT = 1024,
};

#define CFS_ORDER_KINDS (CFS_ORDER_TOP | CFS_ORDER_MEMBER | CFS_ORDER_GUARDED | CFS_ORDER_NESTING)

/* Whether an end with these orders may have volumes in its root, which its rounds leave out. */
static inline bool cfs_mirror_nests(uint64_t orders)
{
	return orders & (CFS_ORDER_TOP | CFS_ORDER_NESTING);
}

enum cfs_diff_phase {
	CFS_DIFF_DETACH,
	CFS_DIFF_DELETE,
	CFS_DIFF_CONTENT,
	CFS_DIFF_ATTACH,
	CFS_DIFF_VERIFY,
	CFS_DIFF_END,
};

/* Zeros are the start. Only `phase` has a meaning outside the sending shard. */
struct cfs_diff_cursor {
	uint64_t phase; /* enum cfs_diff_phase */
	uint64_t ino, part, at;
};

/* A state of the volume, which a snapshot without a name keeps. */
struct cfs_mirror_point {
	uint64_t serial; /* the same at both ends: the primary's time in ns. 0: empty, or none */
	uint64_t epoch; /* of that snapshot, or 0 */
	uint64_t bytes, inodes;
};

struct cfs_mirror {
	uint64_t id; /* the same at both ends */
	uint64_t side; /* 0: it began as the primary; 1: as the replica */
	uint64_t self, peer; /* random names of the ends. The peer is 0 before the first contact */
	uint64_t role; /* enum cfs_mirror_role */
	uint64_t term; /* counts promotions */
	uint64_t seconds; /* between rounds */
	uint64_t orders; /* enum cfs_mirror_order */
	uint64_t syncs_asked, syncs_done;
	uint64_t agent; /* the session that has claimed it. In a reply 0 if that has ended */
	struct cfs_mirror_point base; /* the last complete round, or what a replica reverts to */
	struct cfs_mirror_point next; /* the round in progress */
	uint64_t final; /* its newest point was taken while it was frozen */
	uint64_t work; /* enum cfs_mirror_work */
	struct cfs_diff_cursor cursor; /* of that work */
	uint64_t shown; /* the epoch that clients see instead of the live tree, or 0 */
	uint64_t limbo; /* a replica's container for inodes without a name */
	uint64_t added_ns, contact_ns, round_ns; /* local times; the last two are 0 for never */
	uint64_t rounds;
	uint64_t link_bytes; /* sent and received */
	uint64_t round_bytes; /* of file data in the current or last round */
};

/*
 * CFS_QUERY_MIRRORS lists the ends on the shard of `ino`, which need not exist, as cfs_rows_rep. A
 * row has a cfs_mirror_info and the absolute path without its first slash.
 *
 * CFS_QUERY_MIRROR replies with this, as words; then the last error; then the configuration, which
 * only commands and agents interpret.
 */
struct cfs_mirror_rep {
	struct cfs_mirror mirror;
	uint64_t now_ns; /* base.serial, or added_ns if that is 0, plus the lag */
	uint64_t error_len, config_len;
};

/* CFS_QUERY_MIRROR_STATUS replies with this, as words. */
struct cfs_mirror_status {
	uint64_t data_ns; /* when the state that a replica shows was taken; 0: it has none */
	uint64_t held_bytes; /* by the end's own snapshots */
	uint64_t move; /* it is an end of a move that carries settings and junctions */
	uint64_t life; /* of its shard */
};

/* A part of a file. */
struct cfs_mirror_range {
	uint64_t id, off, len;
};

/*
 * CFS_QUERY_MIRROR_DAMAGE lists the extents of the volume's files whose objects are lost. It starts
 * at `from_ino` and `from_offset`, and takes these flags. The reply is a cfs_damage_rep as words,
 * without its unused items.
 */
enum cfs_damage_flag {
	CFS_DAMAGE_THOROUGH =
		1, /* also where the leader's search for damaged files has not been yet */
	CFS_DAMAGE_FILES = 2, /* one extent for each file, and unreachable ones too */
};

#define CFS_DAMAGE_ITEMS_MAX 256u
struct cfs_damage_rep {
	uint64_t ino, off; /* for the next request; 0: the end */
	uint64_t n;
	struct cfs_damage_item {
		struct cfs_mirror_range range;
		uint64_t ino; /* in the base, for CFS_QUERY_MIRROR_PATH */
	} items[CFS_DAMAGE_ITEMS_MAX];
};

/* What a file loses in a round, because an identity map lacks an ID. */
enum cfs_omission {
	CFS_OMIT_OWNER = 1, /* these two become CFS_OVERFLOW_ID, and the set-ID bits are cleared */
	CFS_OMIT_GROUP = 2, /* others then get no more than the group had */
	CFS_OMIT_ACL =
		4, /* entries; the remaining ones grant their subjects no more than those did */
	CFS_OMIT_CAPABILITY = 8,
	CFS_OMISSIONS = 15,
};

#define CFS_OVERFLOW_ID 65534u

/*
 * CFS_QUERY_MIRROR_INEXACT lists the files whose latest transfer, in either direction, has omitted
 * something. It takes `list.cursor`, and replies with this, as words, without its unused items.
 */
#define CFS_INEXACT_ITEMS_MAX 256u
struct cfs_inexact_rep {
	uint64_t cursor; /* for the next request; 0: the end */
	uint64_t n;
	struct cfs_inexact_item {
		uint64_t ino; /* in the base, for CFS_QUERY_MIRROR_PATH */
		uint64_t omissions; /* enum cfs_omission */
	} items[CFS_INEXACT_ITEMS_MAX];
};

/*
 * CFS_QUERY_MIRROR_RANGES takes up to CFS_DAMAGE_ITEMS_MAX ranges as words in the name, and the
 * serial of `base`, else ESTALE. It replies with a page that has their data in the base. In its
 * `to`, `ino` counts the finished ranges, and `at` the finished bytes of the next one. With
 * `takes_inline`, inline data comes as the name of a CFS_DIFF_REC_DATA whose extent has no object.
 */

/*
 * CFS_QUERY_MIRROR_WRITER replies with the le64 session and the name of a client that may have
 * unstored writes in the volume and no lease for them, or with nothing.
 */

/*
 * CFS_QUERY_MIRROR_PATH names the inode `source`, or else `ino`, of one of its snapshots. The reply
 * is a cfs_rows_rep without rows. If its cursor is 0, the absolute path follows, or nothing if
 * there is none.
 */

/* ---- changes: CFS_CONTROL_MIRROR with these verbs. EINVAL: not in this role or state ---- */

/*
 * The field `move` of a move's ADD of side 0, and of the FREEZE of a move or a planned promotion.
 * ETXTBSY: a passthrough writer has a file open. ENOLCK: a client has lost
 * its lease before it stored its writes.
 */
#define CFS_MIRROR_LOSSLESS 1u
#define CFS_MIRROR_MOVE_COPY 2u /* that of a move's ADD of side 1 */
/* From format level 5 on: */
#define CFS_MIRROR_TOP 3u /* ADD of side 0 makes the top of a tree */
#define CFS_MIRROR_GUARDED_COPY \
	4u /* as CFS_MIRROR_MOVE_COPY, for an original with CFS_ORDER_GUARDED */

enum cfs_mirror_verb {
	/*
	 * Makes the end `self` of the mirror `id`, with the name as its configuration. ENOTDIR: no
	 * volume's root, or `/`. EEXIST. EXDEV: it has a nested volume. ENOTEMPTY: a replica must
	 * start empty. EBUSY: it is being converted. The original of a move may be a member of a
	 * tree, which it then leaves.
	 */
	CFS_MIRROR_ADD,
	CFS_MIRROR_CONFIGURE, /* the name replaces the configuration unless it is empty */
	CFS_MIRROR_ORDER,
	/*
	 * Makes the caller the agent, and `peer` the peer unless that is 0. EBUSY: another session
	 * is the agent, and `preempt` is 0. EKEYREJECTED: it has another peer. EKEYREVOKED: it has
	 * CFS_ORDER_RESTORED. EPROTONOSUPPORT: it belongs to a tree, and `knows_trees` is 0.
	 */
	CFS_MIRROR_CLAIM,
	/*
	 * These three first undo a replica's unfinished round, in steps. Repeat them with the
	 * reply's `progress`, until that is CFS_UNDO_DONE; after EAGAIN, with 0. Each step can fail
	 * as a page does.
	 */
	CFS_MIRROR_REVERT,
	CFS_MIRROR_FORCE, /* then makes it the primary. ENODATA: it has no complete round */
	CFS_MIRROR_REMOVE, /* then makes it an ordinary, writable volume */
	/* A replica gives up its base, so that those three empty it. ENOTEMPTY: a member has snapshots. */
	CFS_MIRROR_DISCARD,

	/* The rest is for the agent; ESTALE for other sessions. */
	CFS_MIRROR_REPORT, /* updates the counters; the name becomes the last error */
	/*
	 * Replaces `next` by the present state. Only for an agent that knows that the replica can no
	 * longer complete the former one. EAGAIN: it is frozen, and a clone or removal is still running.
	 */
	CFS_MIRROR_SNAPSHOT,
	CFS_MIRROR_ADVANCE, /* the replica has `next`, with this serial; or, with 0, is empty */
	CFS_MIRROR_FREEZE, /* writes all clients' dirty data back first */
	CFS_MIRROR_THAW,
	CFS_MIRROR_HAND_OVER, /* frozen, with its final point as the base: a replica of the next term */
	CFS_MIRROR_TAKE_OVER, /* an idle replica with the base `serial`: the primary of `term` */
	/*
	 * With CFS_ORDER_RESYNC, and frozen or an idle replica: keeps the tree in a snapshot with
	 * the name, and becomes a replica of `term` that reverts to its point with this `serial`,
	 * or with 0 to nothing. From format level 3 on it then shows that tree until its next
	 * commit, and FORCE and REMOVE return to it. EAGAIN as for a snapshot. A member takes no
	 * snapshot if it has nothing to lose. If it is a replica, it needs neither order nor name.
	 * From format level 6 on, the former holds for a top too, and the latter for any replica.
	 */
	CFS_MIRROR_YIELD,
	/*
	 * Starts to receive, in `term`, the round from `base_serial` to `next_serial`, after which
	 * the volume has `bytes` and `inodes`. EDQUOT: they exceed a directory quota.
	 */
	CFS_MIRROR_BEGIN,
	/*
	 * Applies the page in the name, which has `data_bytes` of data. Its objects are the
	 * caller's, and in no other request. ESPIPE: it does not start at the cursor. ENOSPC,
	 * EDQUOT.
	 *
	 * A failure that concerns one inode has status 0. The reply then has `error` and `ino`.
	 * ENOTEMPTY: that directory must go, but has snapshots; the page can be repeated. So it can
	 * after ENOPKG: that file is packed, and the sender lacks CFS_DIFF_KNOWS_PACKS. Others,
	 * such as EBADMSG for a mismatch, break the round.
	 */
	CFS_MIRROR_RECEIVE,
	CFS_MIRROR_COMMIT, /* at CFS_DIFF_END: shows the new state to all clients at once */

	/*
	 * For a volume behind a junction, which need not be an end. A move has copied its junction
	 * into the directory `dir`, on a shard with this `life`. Format level 3.
	 */
	CFS_MIRROR_REANCHOR,
	/*
	 * For the agent, before a page with lost data: the commit will leave the replica's base in a
	 * named snapshot. EMLINK: the root has too many. EINVAL below format level 4.
	 */
	CFS_MIRROR_KEEP,
	/*
	 * For the primary's agent, before it sends a page: the name has a cfs_inexact_item, as words,
	 * for each of its inodes with omissions or CFS_DIFF_WAS_INEXACT. EINVAL below format level 5.
	 */
	CFS_MIRROR_NOTE,

	/* Trees, from format level 5 on. The first two are for the top's agent. */
	CFS_MIRROR_BRANCH, /* makes a new replica a top */
	CFS_MIRROR_PASSED, /* a pass over the members has ended */
	CFS_MIRROR_JOIN, /* makes the volume the member `id` of `tree`. It fails as ADD does */
	/*
	 * The `ino` of the last two need not exist. This one has all clients write back their data in
	 * the tree's volumes on that shard. ENOLCK: it has done so, except for a silent client.
	 */
	CFS_MIRROR_FLUSH,
	CFS_MIRROR_FORGET, /* deletes the record of a member's removal */

	/* From format level 6 on. These need no claim. */
	CFS_MIRROR_AGE, /* a pass is complete; see wire_mirror_tree.h */
	/* The name has cfs_offer, as words. Each replaces that of its directory, if that exists. */
	CFS_MIRROR_OFFER,
	CFS_MIRROR_ADOPTED, /* records that the present value of a setting is an adopted one */
	/*
	 * After ENOTEMPTY from a page: moves one snapshot of that directory to the replica's root.
	 * ENOENT: it has none. EMLINK: the root has too many.
	 */
	CFS_MIRROR_RESCUE,
	CFS_MIRROR_VERBS,
};

#define CFS_MIRROR_KEPT_PREFIX "before-damage-" /* of that name */
#define CFS_MIRROR_RESCUED_INFIX "@" /* between the names of a directory and of its snapshot */

enum cfs_undo_progress { CFS_UNDO_DONE, CFS_UNDO_MORE, CFS_UNDO_LAST };

/* ---- pages ---- */

#define CFS_PAGE_BYTES_MAX (192u << 10)
#define CFS_PAGE_RECORDS_MAX 512u
#define CFS_PAGE_DATA_MAX (8u << 20) /* the sum of its extents */

/* The IDs of the primary's site that its maps translate. Without ranges, those are all. */
#define CFS_MAPPED_RANGES_MAX 128u
struct cfs_diff_ids {
	struct cfs_mapped_ids {
		uint64_t n;
		struct cfs_mapped_range {
			uint64_t first, count;
		} ranges[CFS_MAPPED_RANGES_MAX];
	} users, groups;
};

/* Of any QUERY or CONTROL. */
static inline uint32_t cfs_volume_name_max(enum cfs_volume_action action)
{
	if (action == CFS_CONTROL_EXCHANGE)
		return 2 * CFS_NAME_MAX + 1;
	if (action == CFS_QUERY_MIRROR_RANGES)
		return CFS_DAMAGE_ITEMS_MAX * sizeof(struct cfs_mirror_range);
	if (action == CFS_QUERY_MIRROR_DIFF)
		return sizeof(struct cfs_diff_cursor) + sizeof(struct cfs_diff_ids);
	return action == CFS_CONTROL_MIRROR ? CFS_PAGE_BYTES_MAX : CFS_NAME_MAX;
}

/*
 * CFS_QUERY_MIRROR_DIFF takes a cursor as words in the name, and the serials of `base` and `next`,
 * else ESTALE. It replies with a page: this as words, and then records, perhaps none. Its extents
 * name the primary's objects.
 *
 * For a leader that knows CFS_QUERY_MIRROR_INEXACT, a cfs_diff_ids as words may follow the cursor. The
 * page then omits what has other IDs, and each of its inodes has CFS_DIFF_XATTRS.
 */
struct cfs_diff_page {
	struct cfs_diff_cursor from, to;
};

/* Both ends know an inode by the same id. */
#define CFS_MIRROR_ROOT_ID 1u
#define CFS_MIRROR_SIDE_SHIFT 63

enum cfs_diff_kind {
	CFS_DIFF_REC_DETACH = 1, /* the directory `id` loses the name of the inode `other` */
	CFS_DIFF_REC_DELETE,
	CFS_DIFF_REC_INODE, /* value: cfs_diff_inode, then inline data or a link's target */
	CFS_DIFF_REC_XATTR,
	CFS_DIFF_REC_DATA, /* value: cfs_extent */
	CFS_DIFF_REC_HOLE, /* the same, without an object */
	CFS_DIFF_REC_ATTACH, /* of a junction: `other` is its root, and the value that shard's le64 life */
	CFS_DIFF_REC_VERIFY, /* value: a le64 digest of what no identity map changes */
};

struct cfs_diff_rec { /* followed by the value, the name, and zeros up to a multiple of 8 bytes */
	cfs_le64 id;
	cfs_le64 other; /* except for names: the inode's number in the sender's snapshot */
	cfs_le32 value_len;
	cfs_le16 name_len;
	cfs_le16 kind; /* enum cfs_diff_kind */
};
_Static_assert(sizeof(struct cfs_diff_rec) == 24, "cfs_diff_rec");

static inline uint64_t cfs_diff_rec_size(const struct cfs_diff_rec *rec)
{
	return (sizeof(*rec) + (uint64_t)cfs_le32_to_cpu(rec->value_len) +
		cfs_le16_to_cpu(rec->name_len) + 7) &
	       ~(uint64_t)7;
}

enum cfs_diff_flag {
	CFS_DIFF_NEW = 1,
	CFS_DIFF_XATTRS = 2, /* those that follow replace all */
	CFS_DIFF_DATA = 4, /* it has changed, and any inline data is included */
	CFS_DIFF_IMMUTABLE = 8,
	CFS_DIFF_WAS_INEXACT = 16, /* the primary lists it */
	CFS_DIFF_KNOWS_PACKS = 32, /* the ranges replace all of a small file's old data */
};

#define CFS_DIFF_OMISSIONS_SHIFT 8 /* of an enum cfs_omission among those flags */

struct cfs_diff_inode {
	cfs_le64 size;
	struct cfs_time atime, mtime, ctime, btime;
	cfs_le32 mode, uid, gid, rdev;
	cfs_le32 flags; /* enum cfs_diff_flag */
	cfs_le32 settings; /* the inode's layout, pin, CFS_IF_AUTO_VOLUMES and depth */
};
_Static_assert(sizeof(struct cfs_diff_inode) == 96, "cfs_diff_inode");

#endif
