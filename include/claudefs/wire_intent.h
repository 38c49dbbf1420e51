/* SPDX-License-Identifier: MIT */
/*
 * wire_intent.h - the messages of CFS_FEAT_DELEGATE (docs/internals/lease-protocol.md).
 *
 * A delegation is the exclusive lease on a directory. Its holder completes operations in that
 * directory by itself, and sends them later as intents, in order.
 */
#ifndef CLAUDEFS_WIRE_INTENT_H
#define CLAUDEFS_WIRE_INTENT_H

#include <claudefs/wire.h>

/* DELEGATE has a cfs_ino_req. EBUSY: another session uses the directory or a file in it. */
struct cfs_delegate_rep {
	cfs_le64 leader_epoch; /* the delegation ends with this leader */
};

/*
 * With CFS_FEAT_CREDITS, DELEGATE may have this body instead, and then also succeeds under a quota.
 * An intent that creates or removes an inode there uses one unit of a *credit* for the inode's owner
 * and group and the directory's scope. The leader holds an inode and CFS_CREDIT_BYTES for each unit.
 * No intent there may change an owner or group.
 */
#define CFS_CREDIT_SLOTS 16u /* credits of a session */
#define CFS_CREDIT_NONE 0xffffffffu
#define CFS_CREDIT_MAX 1024u /* units of one credit */
#define CFS_CREDIT_BYTES (64u << 10) /* the first allowance of a file that an intent creates */
#define CFS_DELEGATE_IF_NOWSYNC 1u /* EBUSY unless the directory has CFS_IF_NOWSYNC */
struct cfs_delegate_req {
	cfs_le64 dir;
	/*
	 * CFS_CREDIT_NONE asks for the delegation. A slot asks its holder's leader to replace that
	 * credit, all of whose intents must have been applied.
	 */
	cfs_le32 slot;
	cfs_le32 uid, gid;
	cfs_le32 flags; /* CFS_DELEGATE_* */
};
_Static_assert(sizeof(struct cfs_delegate_req) == 24, "cfs_delegate_req");

struct cfs_delegate_terms { /* the reply to that */
	struct cfs_delegate_rep head;
	cfs_le64 policy; /* CFS_V_LIMITED, CFS_V_TRASH */
	cfs_le64 scope; /* equal for directories under the same limits; 0 without CFS_V_LIMITED */
	cfs_le32 units; /* of the credit */
	cfs_le32 pad;
};
_Static_assert(sizeof(struct cfs_delegate_terms) == 32, "cfs_delegate_terms");

/* A cfs_trim_req for this inode ends all credits. The holder first sends its intents. */
#define CFS_CREDITS_INO UINT64_MAX

/* RESERVE has no body. It replaces the session's range of inode numbers. */
#define CFS_RESERVE_INODES 4096u
struct cfs_reserve_rep {
	cfs_le64 first, end;
	cfs_le64 gen; /* of the inodes that get these numbers */
};
_Static_assert(sizeof(struct cfs_reserve_rep) == 24, "cfs_reserve_rep");

/* INTENTS: one log record. ESTALE: a delegation is missing, and nothing was applied. */
#define CFS_INTENTS_MAX 256u
struct cfs_intents_req { /* followed by n intents */
	cfs_le32 n;
	cfs_le32 pad;
};

/*
 * Followed by the body of a MKNODE, UNLINK, RENAME or SETATTR request. A RENAME stays in `dir` and
 * has no flag but NOREPLACE. A SETATTR sets neither size nor flags. hint_ino must be exact.
 */
struct cfs_intent {
	cfs_le64 dir; /* the delegated directory */
	cfs_le64 ino; /* what is created, removed, moved or changed; new numbers must ascend */
	struct cfs_time time; /* the client's clock, used in place of the leader's */
	cfs_le32 opcode;
	cfs_le32 len; /* of the body */
};
_Static_assert(sizeof(struct cfs_intent) == 40, "cfs_intent");

struct cfs_intents_rep {
	cfs_le32 applied; /* the first so many intents */
	cfs_le32 status; /* why the next one failed; the rest were not tried */
};

/*
 * An inode's next ctime or mtime. Times grow strictly, so that every change is visible, unless the
 * old one is more than a second ahead. Server and delegation holder must compute the same.
 */
static inline struct cfs_time cfs_time_after(struct cfs_time old, struct cfs_time now)
{
	const int64_t sec = (int64_t)cfs_le64_to_cpu(old.sec);
	const uint32_t nsec = cfs_le32_to_cpu(old.nsec) + 1;

	if (cfs_time_cmp(&now, &old) > 0 || sec - 1 > (int64_t)cfs_le64_to_cpu(now.sec))
		return now;
	return (struct cfs_time){ .sec = cfs_cpu_to_le64((uint64_t)sec + nsec / 1000000000u),
				  .nsec = cfs_cpu_to_le32(nsec % 1000000000u) };
}

#endif
