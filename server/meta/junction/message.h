/* SPDX-License-Identifier: MIT */
/*
 * message.h - the messages between shards, and the log records of junctions. Both begin with a
 * cfs_junction_msg as little-endian words. docs/internals/shards.md specifies the protocol.
 */
#ifndef CFS_SERVER_META_JUNCTION_MESSAGE_H
#define CFS_SERVER_META_JUNCTION_MESSAGE_H

#include <claudefs/types.h>
#include <stdbool.h>

#define CFS_LOG_ANCHOR 0x1013u /* a parent's request, on the child */
#define CFS_LOG_JUNCTION 0x1014u /* the parent's own record */
#define CFS_LOG_DECIDE 0x1015u /* a client's request that commits an intent; it uses the slot */

enum cfs_junction_kind : uint32_t {
	/* From the parent; logged as CFS_LOG_ANCHOR. */
	CFS_JUNCTION_CREATE =
		1, /* tail: cfs_root_seed; `value` bytes and `request` inodes limit it */
	/*
	 * `value`: seconds that the volume's trash may outlive it. `request`: enum cfs_seal_term.
	 * In `dir`, the reply and the decision have the root's uid plus one, and perhaps
	 * CFS_SEAL_LEAVES_TRASH.
	 */
	CFS_JUNCTION_SEAL,
	CFS_JUNCTION_ADOPT, /* the reply has the stored `dir`, and the path as its tail */
	CFS_JUNCTION_ABORT,
	CFS_JUNCTION_RELEASE,
	/*
	 * To `dir`; tail: the path. `value`: it is in transit. `request`: the id of that transit,
	 * if the junction itself is being renamed.
	 */
	CFS_JUNCTION_MOVE,
	CFS_JUNCTION_DISOWN, /* hands the root to shard 0 */
	CFS_JUNCTION_REPLY, /* to `request`, with the status in `value` */

	/* Not logged. `id` pairs the verdicts with their audit. */
	CFS_JUNCTION_AUDIT_JUNCTIONS = 16, /* tail: cfs_audit_item[] */
	CFS_JUNCTION_AUDIT_ANCHORS,
	CFS_JUNCTION_VERDICTS, /* the same items; `value` identifies the sender's leadership */

	/* Not logged, and for any life of the receiver. `id` is an epoch: see cover/cover.h. */
	CFS_JUNCTION_COVER =
		24, /* `value`: seconds; tail: `request` bytes of name, then the path */
	CFS_JUNCTION_UNCOVER,
	CFS_JUNCTION_COVERED, /* answers `request`; `value`: the result */

	/* CFS_LOG_JUNCTION */
	CFS_JUNCTION_BEGIN =
		32, /* an intent for `request`, numbered from `floor`; reply: le64 id */
	CFS_JUNCTION_END,
	CFS_JUNCTION_ATTACH, /* in `dir`; tail: the name. Without `root` it makes a directory */
	CFS_JUNCTION_MARK, /* `value`: whether the junction to `root` dangles */
	/*
	 * The directory `root` enters the phase `request` (transit.h), with the extent `value`, if
	 * its record has this `id`. Without `root`, it only raises the intent horizon to `floor`.
	 */
	CFS_JUNCTION_TRANSIT = 80,

	/* CFS_LOG_DECIDE. `request`: the opcode; `value`: the plan's digest; tail: the body */
	CFS_JUNCTION_DECIDE = 48,

	/* enrol.h. The last three are for any life of the receiver. */
	CFS_JUNCTION_ENROL = 64,
	CFS_JUNCTION_ENROLLED,
	CFS_JUNCTION_REPORT,
	CFS_JUNCTION_GRANT,
	CFS_JUNCTION_RECALL,

	/* leader/volume/inquiry.h. They are for any life of the receiver. */
	CFS_JUNCTION_QUESTION = 72,
	CFS_JUNCTION_ANSWER,
	CFS_JUNCTION_TRIM,
};

struct cfs_junction_msg {
	uint64_t kind; /* enum cfs_junction_kind */
	uint64_t shard, life; /* the other shard, as the reader sees it */
	uint64_t to_life; /* of a message's receiver */
	uint64_t id; /* of the intent */
	uint64_t floor; /* cfs_peer_shard.floor; in a reply, its ceiling */
	uint64_t root, dir;
	uint64_t request, value;
	/* Not encoded as words. */
	const uint8_t *tail;
	uint32_t tail_len;
};
#define CFS_JUNCTION_HEAD_BYTES 80u

#define CFS_SEED_POLICY_SHIFT 30
struct cfs_root_seed { /* followed by the path, the quotas as le64, and the default ACL */
	cfs_le32 mode, uid, gid;
	cfs_le32 flags; /* of the inode; from CFS_SEED_POLICY_SHIFT on, an enum cfs_snap_policy */
	cfs_le64 trash_seconds;
	cfs_le16 trash_on;
	cfs_le16 n_quotas; /* above the junction; level 5 */
	cfs_le32 path_len;
};
_Static_assert(sizeof(struct cfs_root_seed) == 32, "cfs_root_seed");

enum cfs_audit_verdict : uint64_t {
	CFS_AUDIT_PENDING,
	CFS_AUDIT_PRESENT,
	CFS_AUDIT_MISSING,
	CFS_AUDIT_DECIDED, /* of an undecided heritage: the root knows its own settings, but is pending */
};

struct cfs_audit_item {
	cfs_le64 root;
	cfs_le64 place; /* a digest of the directory and the path */
	cfs_le64 intent, seal; /* of an anchor */
	cfs_le64 verdict; /* enum cfs_audit_verdict */
};
_Static_assert(sizeof(struct cfs_audit_item) == 40, "cfs_audit_item");

/* Return: the length, which is CFS_JUNCTION_HEAD_BYTES plus that of the tail. */
uint32_t cfs_junction_encode(const struct cfs_junction_msg *msg, void *out);
/* The tail is borrowed from @body. False if it is malformed. */
[[nodiscard]] bool cfs_junction_decode(const void *body, uint32_t len,
				       struct cfs_junction_msg *ret);

#endif
