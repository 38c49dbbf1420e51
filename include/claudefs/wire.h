/* SPDX-License-Identifier: MIT */
/*
 * wire.h - the ClaudeFS wire protocol, version 1.
 *
 * One message is a 64-byte header, a body, and a payload. The body is one fixed
 * little-endian structure per opcode, followed by the variable parts (names, lists) whose
 * lengths stand in the structure, in the order in which the structure names them, without
 * padding unless said. The payload is bulk file data and nothing else; it is covered by the
 * crc32c values of 64 KiB blocks that travel in the body, never by the header. Requests
 * and replies have the same header; a reply repeats opcode, tag, session, slot and seq, has
 * CFS_MSG_REPLY set and carries `status`: 0, a Linux errno, or a CFS_E_ code. A reply with
 * a status other than 0 has an empty body unless its opcode says otherwise.
 *
 * A connection begins with HELLO, which settles version, features, cluster and role:
 *  - WORKER connections belong to a session and carry its requests, several at a time,
 *    answered in any order; the tag tells which.
 *  - the CALLBACK connection of a session carries heartbeats and lease returns from the
 *    client, and BREAK and ASK requests from the server, which the client answers.
 *  - ADMIN connections ask for status; PEER connections carry Raft.
 * Where servers have credentials all of this is inside TLS 1.3, from the first byte on, and a
 * request is subject to the role and the restrictions of its sender's certificate (docs/guide/security.md).
 *
 * Exactly once. Every mutating request carries (session, slot, seq). A slot has at most one
 * request outstanding; seq grows by one with each new request of the slot, starting from
 * 1. The reply of each slot's latest request is replicated state: the same (session, slot,
 * seq) again is answered from it, whoever leads by then. A smaller seq, or one that
 * skips, is CFS_E_BADSEQ. Requests that do not mutate have slot CFS_SLOT_NONE.
 *
 * Leases. See docs/internals/lease-protocol.md. Replies carry CFS_V_ bits that say what the client may keep,
 * until its session's deadline: the instant before it sent its last answered heartbeat, plus
 * lease_ms of the HELLO reply.
 *
 * Nobody trusts a frame: magic, version, lengths against the negotiated limits and both
 * checksums are verified before a body is looked at, and every decoder checks every
 * length inside (user/rpc/codec.h).
 */
#ifndef CLAUDEFS_WIRE_H
#define CLAUDEFS_WIRE_H

#include <claudefs/types.h>
#include <claudefs/wire_listing.h>
#include <claudefs/wire_range.h>

#define CFS_WIRE_MAGIC		0x31534643u	/* "CFS1" */
#define CFS_WIRE_VERSION	1u
#define CFS_BODY_MAX		(256u << 10)	/* bytes of one body */
#define CFS_PAYLOAD_MAX		CFS_OBJECT_MAX	/* bytes of one payload */
#define CFS_SLOTS_MAX		1024u		/* slots of one session */
#define CFS_SLOT_NONE		0xffffffffu
#define CFS_CREDITS_DEFAULT	64u		/* requests in flight on one connection */
#define CFS_DEFAULT_PORT	9510

struct cfs_msg_hdr {
	cfs_le32 magic;
	uint8_t  version;
	uint8_t  flags;		/* CFS_MSG_* */
	cfs_le16 opcode;	/* enum cfs_opcode */
	cfs_le32 body_len;	/* bytes, <= CFS_BODY_MAX */
	cfs_le32 payload_len;	/* bytes, <= CFS_PAYLOAD_MAX */
	cfs_le64 tag;		/* chosen by the requester, repeated in the reply */
	cfs_le64 session;	/* 0: none */
	cfs_le32 slot;		/* CFS_SLOT_NONE: not a mutating request */
	cfs_le32 status;	/* replies: 0, errno or CFS_E_* */
	cfs_le64 seq;
	cfs_le64 map_epoch;	/* of the cluster map that the sender acts on */
	cfs_le32 body_crc;	/* crc32c of the body; 0 bytes have crc 0 */
	cfs_le32 hdr_crc;	/* crc32c of the 60 bytes before */
};
_Static_assert(sizeof(struct cfs_msg_hdr) == 64, "cfs_msg_hdr");
#define CFS_MSG_REPLY	1u

/* status codes beyond errno (errno values are below 512) */
enum cfs_status {
	CFS_E_BADSESSION = 512,	/* the session is unknown, closed or fenced: leases are lost */
	CFS_E_NOTLEADER  = 513,	/* ask another node */
	CFS_E_GRACE      = 514,	/* a new leader waits for sessions to come back, or too much is in
				 * progress: repeat the request as it was after 50 ms */
	CFS_E_BADSEQ     = 515,	/* slot sequence is neither the last one nor the next */
	CFS_E_VERSION    = 516,	/* no common protocol version */
	CFS_E_CLUSTER    = 517,	/* this is another cluster */
	CFS_E_CORRUPT    = 518,	/* stored bytes do not match their checksum */
	CFS_E_NOOBJECT   = 519,	/* the target has no such object */
	CFS_E_MAPEPOCH   = 520,	/* the sender's cluster map is too old */
	CFS_E_PROTO      = 521,	/* malformed request */
	CFS_E_LEASED     = 522,	/* LOCK: the session has the lock lease of this file, and decides by itself */
	CFS_E_UNAPPLIED  = 523,	/* wire_outcome.h */
};

enum cfs_opcode {
	CFS_OP_HELLO = 1,
	/* admin */
	CFS_OP_STATUS = 2,	/* ADMIN; reply body: JSON text */
	CFS_OP_MAP = 3,		/* reply: struct cfs_map_rep, or see wire_map.h */
	CFS_OP_MEMBER = 4,	/* ADMIN; reply body: text, also where the status is not 0 */
	CFS_OP_S3 = 5,		/* ADMIN; wire_s3.h */
	/* sessions */
	CFS_OP_SESSION_OPEN = 8,	/* logged */
	CFS_OP_SESSION_CLOSE = 9,	/* logged */
	CFS_OP_HEARTBEAT = 10,
	CFS_OP_RECLAIM = 11,
	CFS_OP_LEASE_RETURN = 12,
	/* server to client, on the CALLBACK connection */
	CFS_OP_CB_BREAK = 16,
	CFS_OP_CB_ASK = 17,
	/* reading metadata */
	CFS_OP_LOOKUP = 32,
	CFS_OP_GETATTR = 33,
	CFS_OP_READDIR = 34,
	CFS_OP_READLINK = 35,
	CFS_OP_GETXATTR = 36,
	CFS_OP_LISTXATTR = 37,
	CFS_OP_STATFS = 38,
	CFS_OP_OPEN = 39,
	CFS_OP_EXTENTS = 40,
	CFS_OP_SEEK = 41,
	CFS_OP_GETLK = 42,
	CFS_OP_DELEGATE = 43,	/* wire_intent.h */
	CFS_OP_QUERY = 44,	/* these two: wire_volume.h */
	CFS_OP_ALLOWANCE = 45,
	CFS_OP_RANGE = 46,	/* wire_range.h */
	CFS_OP_OUTCOME = 47,	/* wire_outcome.h */
	/* mutating: slot and seq required */
	CFS_OP_SETATTR = 64,
	CFS_OP_MKNODE = 65,	/* create, mknod, mkdir, symlink, O_TMPFILE */
	CFS_OP_LINK = 66,
	CFS_OP_UNLINK = 67,	/* unlink and rmdir */
	CFS_OP_RENAME = 68,
	CFS_OP_SETXATTR = 69,	/* set and remove */
	CFS_OP_COMMIT = 70,	/* data, size and times of many files */
	CFS_OP_FALLOCATE = 71,
	CFS_OP_COPY = 72,	/* share extents */
	CFS_OP_LOCK = 73,	/* lock and unlock, flock and POSIX */
	CFS_OP_RELEASE = 74,	/* open-but-unlinked files no longer held */
	CFS_OP_RESERVE = 75,	/* wire_intent.h */
	CFS_OP_INTENTS = 76,
	CFS_OP_CONTROL = 77,	/* wire_volume.h */
	CFS_OP_WRITER = 78,	/* wire_writer.h */
	/* objects, addressed to a target */
	CFS_OP_OBJ_WRITE = 96,
	CFS_OP_OBJ_READ = 97,
	CFS_OP_OBJ_DELETE = 98,
	CFS_OP_OBJ_LIST = 99,
	CFS_OP_OBJ_PROBE = 100,	/* these two: wire_map.h */
	CFS_OP_OBJ_PULL = 101,
	CFS_OP_OBJ_HEAT = 102,	/* wire_s3.h */
	CFS_OP_OBJ_LOCATE = 103,	/* wire_local.h */
	CFS_OP_OBJ_DIGEST = 104,	/* user/placement/digest.h */
	/* between nodes */
	CFS_OP_RAFT = 112,	/* body: one encoded raft message */
	CFS_OP_TARGETS = 113,	/* body: struct cfs_targets_msg */
	CFS_OP_HEALTH_REPORT = 115,	/* reply: JSON text, or CFS_E_NOTLEADER */
	CFS_OP_NODE_REPORT = 116,	/* wire_map.h */
	CFS_OP_ACCESS = 117,	/* wire_access.h */
	/* 120 and 121 belong to the transport: wire_rdma.h */
};
#define cfs_op_mutates(op) ((op) == CFS_OP_SESSION_OPEN || (op) == CFS_OP_SESSION_CLOSE || \
			    ((op) >= CFS_OP_SETATTR && (op) <= CFS_OP_WRITER))

/* ---- HELLO ------------------------------------------------------------------ */
enum cfs_role { CFS_ROLE_WORKER = 1, CFS_ROLE_CALLBACK = 2, CFS_ROLE_ADMIN = 3, CFS_ROLE_PEER = 4 };

#define CFS_FEAT_THROUGH	1ull	/* CFS_OPEN_THROUGH, CFS_V_CONTENDED, CFS_CI_PATCH, CFS_CR_CONTENDED */
#define CFS_FEAT_LOCK_LEASE	2ull	/* CFS_LF_*, CFS_LOCK_RETURN, CFS_E_LEASED, CFS_BRK_LOCKS */
#define CFS_FEAT_WRITEBACK	4ull	/* space grants, CFS_CI_WRITEBACK, CFS_CI_COVERED, cfs_data_version() */
#define CFS_FEAT_EXACT_READ	8ull	/* struct cfs_obj_read_opts */
#define CFS_FEAT_IMMUTABLE	16ull	/* CFS_SA_IMMUTABLE, CFS_SA_MUTABLE */
#define CFS_FEAT_DELEGATE	32ull	/* wire_intent.h, CFS_BRK_DELEGATION */
#define CFS_FEAT_STAGE		64ull	/* CFS_CI_STAGE */
#define CFS_FEAT_POOLS		128ull	/* wire_map.h, CFS_SA_LAYOUT */
#define CFS_FEAT_RDMA		256ull	/* wire_rdma.h; added by the transport, so not in CFS_FEAT_ALL */
#define CFS_FEAT_S3		512ull	/* send CFS_OBJ_READ_FILE, for read-ahead; only with a bucket, so not in CFS_FEAT_ALL */
#define CFS_FEAT_UNCHECKED_READ	1024ull	/* CFS_OBJ_READ_UNCHECKED */
#define CFS_FEAT_VOLUMES	2048ull	/* wire_volume.h */
#define CFS_FEAT_CREDITS	(1ull << 23)	/* struct cfs_delegate_req */
#define CFS_FEAT_ALL		(CFS_FEAT_THROUGH | CFS_FEAT_LOCK_LEASE | CFS_FEAT_WRITEBACK | \
				 CFS_FEAT_EXACT_READ | CFS_FEAT_IMMUTABLE | CFS_FEAT_DELEGATE | CFS_FEAT_CREDITS | \
				 CFS_FEAT_STAGE | CFS_FEAT_POOLS | CFS_FEAT_UNCHECKED_READ | \
				 CFS_FEAT_VOLUMES | CFS_FEAT_READDIR_LEASES | CFS_FEAT_RANGES)

struct cfs_hello_req {
	cfs_le32 version_min, version_max;
	cfs_le64 features;	/* CFS_FEAT_* that the other end must know, else CFS_E_PROTO */
	uint8_t  cluster[16];	/* uuid, all zero: any */
	cfs_le32 role;
	cfs_le32 flags;		/* CFS_HELLO_*; unknown ones are ignored */
};
/*
 * A WORKER or PEER connection that carries only OBJ_* requests, and nothing before HELLO's reply.
 * The server may move it to a data reactor.
 */
#define CFS_HELLO_DATA		1u
#define CFS_HELLO_VOLUMES	2u	/* the client follows wire_volume.h, and takes EDQUOT for a refusal */
#define CFS_HELLO_COLLECTS	4u	/* its kernel can write files without a lease: it needs CFS_BRK_COLLECT */
/*
 * Heartbeats on this connection renew leases for CFS_SHORT_LEASE_MS at most. A client may stop setting
 * the flag during a session, but must not start to.
 */
#define CFS_HELLO_SHORT_LEASE	8u
#define CFS_SHORT_LEASE_MS	1000u
/* The client answers each recall that arrives on this connection, or closes it. Its heartbeats show that it is at work. */
#define CFS_HELLO_ANSWERS	128u
#define CFS_HELLO_VERSION_SHIFT	16	/* the upper half of `flags` is the client's version: major << 8 | minor */
_Static_assert(sizeof(struct cfs_hello_req) == 40, "cfs_hello_req");

/* status may be CFS_E_BADSESSION (the header's session is not known), with this body */
struct cfs_hello_rep {
	cfs_le32 version;
	cfs_le32 lease_ms;
	cfs_le64 features;	/* CFS_FEAT_* that may be used */
	uint8_t  cluster[16];
	cfs_le64 leader_epoch;	/* changes when leases were lost with a leader: RECLAIM then. 0: it does not lead */
	cfs_le32 body_max, payload_max;
	cfs_le32 credits;
	cfs_le32 boot;		/* CRC32C of its kernel's boot ID; 0: unknown */
};
_Static_assert(sizeof(struct cfs_hello_rep) == 56, "cfs_hello_rep");

/* ---- cluster map ------------------------------------------------------------- */
struct cfs_map_rep {		/* followed by targets[], then pg table: replicas le32 target ids per PG */
	cfs_le64 epoch;
	cfs_le32 n_targets;
	cfs_le32 n_pgs;
	cfs_le32 replicas;
	cfs_le32 shards;
};
_Static_assert(sizeof(struct cfs_map_rep) == 24, "cfs_map_rep");
struct cfs_map_target {
	cfs_le32 id;
	cfs_le32 state;		/* CFS_TARGET_* */
	char addr[56];		/* host:port, NUL-terminated */
};
#define CFS_TARGET_UP		1u
#define CFS_TARGET_LEAVING	2u	/* in no group any more, but the only one to have some copies until others have made them anew */
_Static_assert(sizeof(struct cfs_map_target) == 64, "cfs_map_target");

/*
 * TARGETS, from each member of a Raft group to each other, every second and without an answer: its part in the group.
 * The list of targets and `filled` are unused; see NODE_REPORT. A server that is no member, because its disk is new, says so, too, and hears
 * from those it tells what they know of it.
 */
struct cfs_targets_msg {	/* followed by n targets, then by n_members */
	cfs_le64 member;	/* as in Raft's configuration */
	cfs_le64 term;		/* Raft's, that it is in */
	cfs_le32 flags;		/* CFS_TARGETS_* */
	cfs_le32 n;		/* <= CFS_MEMBER_TARGETS_MAX; 0: it is not in the group yet */
	cfs_le64 list;		/* where in its log the newest list of members stands; 0: it has none */
	cfs_le64 filled;	/* epoch of its cluster map, if it has all the copies that this wants of it; else 0 */
	uint8_t  voters;	/* in that list */
	uint8_t  role, yours;	/* the sender's and the receiver's part in it: 0 none, 1 learner, 2 voter */
	uint8_t  n_members;	/* <= CFS_MEMBERS_LISTED_MAX; to one that is in no list: who is */
	uint8_t  empty_voters;	/* other than the receiver, that have lost their logs; 0 unless all voters are up */
	uint8_t  pad[3];
	char addr[56];		/* where the sender answers, NUL-terminated */
};
_Static_assert(sizeof(struct cfs_targets_msg) == 104, "cfs_targets_msg");
#define CFS_TARGETS_USED	1u	/* its log has commands, of which the first is the map: all members had been there then */
#define CFS_TARGETS_WAITS	2u	/* its log is empty, and it waits to be made a member */
struct cfs_target_info {
	cfs_le32 id;
	cfs_le32 state;		/* 0: its device is not there; 1 up */
	cfs_le64 total_bytes, free_bytes;
};
_Static_assert(sizeof(struct cfs_target_info) == 24, "cfs_target_info");
#define CFS_MEMBER_TARGETS_MAX	16u
struct cfs_member_info {
	cfs_le64 id;
	char addr[56];		/* NUL-terminated */
};
_Static_assert(sizeof(struct cfs_member_info) == 64, "cfs_member_info");
#define CFS_MEMBERS_LISTED_MAX	15u

/* MEMBER, to the leader, again until it is so: status EAGAIN: not yet; CFS_E_NOTLEADER: the body is the leader's address, if known; other errno: why not */
struct cfs_member_req {
	cfs_le64 member;	/* the id of a node or target, plus one. ADD: 0 for whichever node is at `addr` */
	cfs_le32 action;	/* enum cfs_member_action */
	cfs_le32 value;		/* COPIES: of each object; TARGET_WEIGHT: MiB, 0 for its size; the removals: 1 forces */
	char addr[56];		/* ADD: where it answers, NUL-terminated; empty ends a drain */
};
_Static_assert(sizeof(struct cfs_member_req) == 72, "cfs_member_req");
enum cfs_member_action {
	CFS_MEMBER_ADD = 1,
	CFS_MEMBER_REMOVE = 2,
	CFS_MEMBER_COPIES = 3,
	CFS_MEMBER_DRAIN = 4,
	CFS_MEMBER_OK_TO_STOP = 5,
	CFS_MEMBER_LIST = 6,		/* reply: JSON text, as for TARGET_LIST */
	CFS_MEMBER_TARGET_ADD = 7,
	CFS_MEMBER_TARGET_REMOVE = 8,
	CFS_MEMBER_TARGET_DRAIN = 9,
	CFS_MEMBER_TARGET_WEIGHT = 10,
	CFS_MEMBER_TARGET_LIST = 11,	/* value 1: a page from index `member` on, as {"rows": [], "more": bool} */
	CFS_MEMBER_ENABLE_ERASURE = 12,
	CFS_MEMBER_CLIENT_LIST = 13,	/* member: the first session id to list; reply: JSON text */
	CFS_MEMBER_CLIENT_EVICT = 14,	/* member: the session id; value 1: EAGAIN until it is closed */
	CFS_MEMBER_FINALIZE = 15,	/* raises the format level to the leader's highest */
	CFS_MEMBER_MAINTENANCE = 16,	/* value: for how many seconds; 0 ends it */
	CFS_MEMBER_TARGET_RESERVE = 17,	/* an id for a new disk of the node; reply: {"id": N} */
	CFS_MEMBER_TARGET_REPLACEABLE = 18,	/* may an empty disk take its place? value 1: even if data is lost */
	CFS_MEMBER_TARGET_RELOAD = 19,	/* to any node: follow your configuration file; reply: JSON text */
};

/* ---- sessions ---------------------------------------------------------------- */
struct cfs_session_open_req {	/* followed by name (host, mount point; for people) */
	uint8_t  nonce[16];	/* random; the same nonce again gives the same session */
	cfs_le32 slots;		/* wanted, <= CFS_SLOTS_MAX */
	cfs_le32 name_len;	/* <= CFS_NAME_MAX */
};
_Static_assert(sizeof(struct cfs_session_open_req) == 24, "cfs_session_open_req");
struct cfs_session_open_rep {
	cfs_le64 session;
	cfs_le32 slots;
	cfs_le32 flags;		/* wire_writer.h */
};
/* SESSION_CLOSE: header only. Drops locks, orphans and leases of the session. */

/* HEARTBEAT: header only; reply struct. Renews every lease of the session at once. */
struct cfs_heartbeat_rep {
	cfs_le64 leader_epoch;
	cfs_le64 map_epoch;
};

/*
 * Space grants. A HEARTBEAT may have a cfs_grant_req as its body; a cfs_grant_rep then follows the
 * reply. The leader keeps used + unused + more bytes free for the session until its next report.
 */
struct cfs_grant_req {
	cfs_le64 used;		/* covers dirty data */
	cfs_le64 unused;
	cfs_le64 need;		/* writers wait until this much is unused */
};
_Static_assert(sizeof(struct cfs_grant_req) == 24, "cfs_grant_req");
enum cfs_grant_verdict {
	CFS_GRANT_OK = 0,	/* `need` is met */
	CFS_GRANT_LATER = 1,	/* space may become free: ask again */
	CFS_GRANT_FULL = 2,
};
struct cfs_grant_rep {
	cfs_le64 more;
	cfs_le64 share;		/* the client returns what is unused beyond this */
	cfs_le32 verdict;
	cfs_le32 sessions;	/* of the shard, for client/core/crowd.h; 0 from older servers */
};
_Static_assert(sizeof(struct cfs_grant_rep) == 24, "cfs_grant_rep");

enum cfs_lease_mode { CFS_LEASE_NONE = 0, CFS_LEASE_SHARED = 1, CFS_LEASE_EXCL = 2 };

/*
 * RECLAIM (what a client holds, told to a new leader) and LEASE_RETURN (what it has dropped).
 * Reply of RECLAIM: the same list with the modes that were granted. LEASE_RETURN may come on
 * any connection of the session; the mode is what the client still keeps.
 */
struct cfs_lease_list {		/* followed by n items */
	cfs_le32 n;		/* <= CFS_LEASE_LIST_MAX */
	cfs_le32 flags;		/* RECLAIM: CFS_RECLAIM_LAST on the last message */
};
#define CFS_RECLAIM_LAST	1u
#define CFS_RECLAIM_GRANT	2u	/* in the request, the le64 used part of the space grant follows the items */
#define CFS_LEASE_LIST_MAX	4096u
struct cfs_lease_item {
	cfs_le64 ino;
	uint8_t  mode;		/* enum cfs_lease_mode */
	uint8_t  open;		/* 1: the client has the file open */
	uint8_t  pad[6];
};
_Static_assert(sizeof(struct cfs_lease_item) == 16, "cfs_lease_item");

/* ---- callbacks (server to client) -------------------------------------------- */
struct cfs_break_req {		/* followed by n items, each followed by its name */
	cfs_le32 n;		/* <= CFS_BREAK_MAX */
	cfs_le32 pad;
};
#define CFS_BREAK_MAX		8u
struct cfs_break_item {
	cfs_le64 dir;		/* the directory that NAME, DIRATTR and DIR speak of */
	cfs_le64 ino;		/* the inode that ATTR and DATA speak of */
	cfs_le32 flags;		/* CFS_BRK_* */
	uint8_t  to_mode;	/* with DATA: what the client may keep */
	uint8_t  may_decline;	/* with DATA: CFS_BRKR_DECLINED is allowed. Older clients ignore it */
	cfs_le16 name_len;
};
_Static_assert(sizeof(struct cfs_break_item) == 24, "cfs_break_item");
#define CFS_BRK_NAME	1u	/* forget the entry (dir, name), present or absent */
#define CFS_BRK_DIRATTR	2u	/* forget the attributes of dir */
#define CFS_BRK_ATTR	4u	/* forget attributes, ACLs and xattrs of ino */
#define CFS_BRK_DATA	8u	/* flush, then keep no more than to_mode on ino */
#define CFS_BRK_DIR	16u	/* the lease on dir ends: forget every name and attribute under it */
#define CFS_BRK_UNLINK	32u	/* ino loses its last link: say in the answer whether it is open */
#define CFS_BRK_LOCKS	64u	/* tell the locks on ino and return its lock lease, then answer */
#define CFS_BRK_DELEGATION 128u	/* send all intents, keep only the shared lease on dir, then answer */
#define CFS_BRK_COLLECT	256u	/* if the kernel has written ino, hold its exclusive lease, so that a recall stores it all */
#define CFS_BRK_WRITERS	512u	/* with DATA: admit no new passthrough writer of ino without the exclusive lease */
#define CFS_BRK_DRAIN	1024u	/* with DATA: first write most of it back while writes go on. Older clients ignore it */
#define CFS_BRK_SHED	2048u	/* with DATA or DIR: only the lease table needs it, so CFS_BRKR_KEPT is allowed */
struct cfs_break_rep {		/* followed by n bytes: CFS_BRKR_* per item */
	cfs_le32 n;
	cfs_le32 pad;
};
#define CFS_BRKR_OPEN	1u	/* the client has ino open and wants it kept */
#define CFS_BRKR_UNSTORED 2u	/* DATA: it has accepted writes to ino that it could not store */
#define CFS_BRKR_NO_WRITER 4u	/* WRITERS: none has it open. Older clients tell only CFS_BRKR_OPEN */
#define CFS_BRKR_KEPT	8u	/* SHED: the file is in use, so the shared lease stays */
#define CFS_BRKR_DECLINED 16u	/* the lease stays, because stores through a mapping must be written back first */

/* ASK: "you hold ino exclusively: what are its size and times now?" */
struct cfs_ask_req {
	cfs_le64 ino;
};
struct cfs_ask_rep {
	cfs_le64 size;
	cfs_le64 alloc;
	struct cfs_time mtime, ctime;
	cfs_le32 known;		/* 0: nothing newer than the server has */
	cfs_le32 pad;
};
_Static_assert(sizeof(struct cfs_ask_rep) == 56, "cfs_ask_rep");

/* ---- what many bodies share ---------------------------------------------------- */
struct cfs_cred {
	cfs_le32 uid, gid;
	cfs_le32 umask;
	cfs_le32 pid;
};
_Static_assert(sizeof(struct cfs_cred) == 16, "cfs_cred");

/* what the client may keep of a reply */
#define CFS_V_ENTRY	1u	/* the name, present or absent: it holds the directory's lease */
#define CFS_V_ATTR	2u	/* the attributes, ACLs and xattrs */
#define CFS_V_DIRATTR	4u	/* MKNODE, LINK, UNLINK: `dirattr` too */
#define CFS_V_CONTENDED	8u	/* OPEN with CFS_OPEN_THROUGH: nothing was granted, write through */
#define CFS_V_GONE	16u	/* UNLINK, RENAME: no session keeps the inode that lost its last name */

/* reply of LOOKUP (also with status ENOENT: then attr.ino is 0; ESTALE: there is no such directory) */
struct cfs_entry_rep {		/* followed by inline data (regular files) or the symlink target */
	struct cfs_attr attr;
	cfs_le32 valid;		/* CFS_V_* */
	cfs_le32 lease;		/* enum cfs_lease_mode held on attr.ino from now on */
	cfs_le32 inline_len;	/* bytes that follow */
	cfs_le32 pad;
};
_Static_assert(sizeof(struct cfs_entry_rep) == 160, "cfs_entry_rep");

/* reply of MKNODE and LINK: the kernel will ask for the changed directory next, so it comes along */
struct cfs_make_rep {
	struct cfs_entry_rep entry;	/* inline_len 0 */
	struct cfs_attr dirattr;	/* of the directory that got the name; ino 0: none did (O_TMPFILE) */
};
_Static_assert(sizeof(struct cfs_make_rep) == 304, "cfs_make_rep");

/* reply of GETATTR, SETATTR, FALLOCATE */
struct cfs_attr_rep {
	struct cfs_attr attr;
	cfs_le32 valid;
	cfs_le32 lease;
};
_Static_assert(sizeof(struct cfs_attr_rep) == 152, "cfs_attr_rep");

/* GETATTR, READLINK (reply body: the target), LISTXATTR */
struct cfs_ino_req {
	cfs_le64 ino;
};

/* ---- reading metadata ------------------------------------------------------------- */
struct cfs_lookup_req {		/* followed by name; "." and ".." are names for NFS: allowed */
	cfs_le64 dir;
	cfs_le32 name_len;
	cfs_le32 flags;		/* CFS_LOOKUP_* */
};
#define CFS_LOOKUP_DATA	1u	/* also take a SHARED lease on a small file and send its inline data */

struct cfs_readdir_req {
	cfs_le64 dir;
	cfs_le64 cookie;	/* 0: from the start; else the cookie of the last entry seen */
	cfs_le32 max_bytes;	/* of the reply's body */
	cfs_le32 flags;		/* CFS_READDIR_* */
};
#define CFS_READDIR_PLUS	1u	/* with attributes */
struct cfs_readdir_rep {	/* followed by n entries */
	cfs_le32 n;
	cfs_le32 flags;		/* CFS_READDIR_EOF: nothing follows the last entry */
};
#define CFS_READDIR_EOF		1u
#define CFS_READDIR_KEEP	2u	/* the list may be kept under the directory's lease: a name between two
				 * cookies that is not here is absent */
/* "." and ".." are not sent. Followed by attr (PLUS only), then name, then zero to 8 bytes */
struct cfs_dirent {
	cfs_le64 cookie;	/* 63-bit, strictly growing, stable while the directory changes */
	cfs_le64 ino;
	cfs_le32 mode;		/* type bits only */
	cfs_le16 name_len;
	uint8_t  valid;		/* CFS_V_* */
	uint8_t  pad;
};
_Static_assert(sizeof(struct cfs_dirent) == 24, "cfs_dirent");

struct cfs_xattr_req {		/* GETXATTR; reply body: the value. Followed by name */
	cfs_le64 ino;
	cfs_le32 name_len;
	cfs_le32 pad;
};

struct cfs_statfs_rep {
	cfs_le64 total_bytes, free_bytes;	/* after replication; free: what a write will get */
	cfs_le64 files, files_free;
	cfs_le32 block_bytes, name_max;
};
_Static_assert(sizeof(struct cfs_statfs_rep) == 40, "cfs_statfs_rep");

/*
 * OPEN: take (or raise) the data lease of a file and learn what is needed to read it. An open
 * file is always known to the server: by a lease, or by CFS_OPEN_KEEP after the lease is gone.
 */
struct cfs_open_req {
	cfs_le64 ino;
	cfs_le32 want;		/* enum cfs_lease_mode */
	cfs_le32 flags;		/* CFS_OPEN_* */
	cfs_le64 off;		/* send extents from here on */
	cfs_le32 max_extents;
	cfs_le32 pad;
};
_Static_assert(sizeof(struct cfs_open_req) == 32, "cfs_open_req");
#define CFS_OPEN_KEEP	1u	/* the file is open in this client */
#define CFS_OPEN_THROUGH 2u	/* wants EXCL, but can write through if the file is contended */
#define CFS_OPEN_MAPPED	8u	/* wants EXCL for a mapping's stores, so nobody may decline. Older servers ignore it */
struct cfs_open_rep {		/* followed by inline data, then extents in file order */
	struct cfs_attr attr;
	cfs_le32 valid;
	cfs_le32 lease;		/* granted: may be less than wanted */
	cfs_le32 inline_len;
	cfs_le32 n_extents;
	cfs_le64 extents_end;	/* the extents sent are all there are in [off, extents_end) */
};
_Static_assert(sizeof(struct cfs_open_rep) == 168, "cfs_open_rep");

struct cfs_extents_req {	/* reply: cfs_open_rep; lease and valid tell what is held already */
	cfs_le64 ino;
	cfs_le64 off;
	cfs_le32 max_extents;
	cfs_le32 pad;
};

struct cfs_seek_req {		/* reply: le64 offset, or ENXIO */
	cfs_le64 ino;
	cfs_le64 off;
	cfs_le32 whence;	/* 3 SEEK_DATA, 4 SEEK_HOLE */
	cfs_le32 pad;
};

/* ---- mutating -------------------------------------------------------------------- */
struct cfs_setattr_req {	/* reply: cfs_attr_rep */
	cfs_le64 ino;
	cfs_le64 size;
	struct cfs_time atime, mtime, ctime;
	cfs_le32 mode, uid, gid;
	cfs_le32 valid;		/* CFS_SA_* */
};
_Static_assert(sizeof(struct cfs_setattr_req) == 80, "cfs_setattr_req");
#define CFS_SA_MODE		1u
#define CFS_SA_UID		2u
#define CFS_SA_GID		4u
#define CFS_SA_SIZE		8u
#define CFS_SA_ATIME		16u
#define CFS_SA_MTIME		32u
#define CFS_SA_CTIME		64u
#define CFS_SA_ATIME_NOW	128u	/* the leader's clock */
#define CFS_SA_MTIME_NOW	256u
#define CFS_SA_KILLPRIV		512u	/* drop suid, sgid (if group-executable) and security.capability */
/* Each stands alone. They recall the data leases of every session, the requester's too: */
#define CFS_SA_IMMUTABLE	1024u	/* set CFS_IF_IMMUTABLE; to SHARED */
#define CFS_SA_MUTABLE		2048u	/* clear it; to NONE */
/* Stands alone. `mode` is the inode's new enum cfs_pool_id (CFS_IF_LAYOUT_MASK). */
#define CFS_SA_LAYOUT		4096u

struct cfs_mknode_req {		/* followed by name, then symlink target; reply: cfs_make_rep */
	cfs_le64 dir;
	struct cfs_cred cred;
	cfs_le32 mode;		/* type and permissions, umask not applied: the server does, or a default ACL */
	cfs_le32 rdev;
	cfs_le32 flags;		/* CFS_MK_* */
	cfs_le32 name_len;
	cfs_le32 target_len;
	cfs_le32 pad;
};
_Static_assert(sizeof(struct cfs_mknode_req) == 48, "cfs_mknode_req");
#define CFS_MK_LEASE	1u	/* grant the creator an exclusive data lease; the file is open */
#define CFS_MK_TMPFILE	2u	/* no name: an orphan from birth, held by this session */

struct cfs_link_req {		/* followed by name; reply: cfs_make_rep */
	cfs_le64 ino;
	cfs_le64 dir;
	cfs_le32 name_len;
	cfs_le32 pad;
};

/*
 * What the requester knows of the inode that a name gives up: the server need not ask it. With
 * hint_ino 0 the requester counts as having the file open if it holds any lease on it.
 */
struct cfs_unlink_req {		/* followed by name; reply: cfs_unlink_rep */
	cfs_le64 dir;
	cfs_le64 hint_ino;
	cfs_le32 name_len;
	uint8_t  rmdir;		/* 1: the name must be a directory, and empty */
	uint8_t  hint_open;
	union {
		uint8_t  pad[2];	/* in a `.snap` */
		cfs_le16 removal;	/* elsewhere: wire_trash.h */
	};
};
_Static_assert(sizeof(struct cfs_unlink_req) == 24, "cfs_unlink_req");
struct cfs_unlink_rep {
	struct cfs_attr attr;	/* of the inode after the change; nlink 0: it is gone or an orphan */
	struct cfs_attr dirattr;
	cfs_le32 valid;
	cfs_le32 orphan;	/* 1: kept because this session has it open: RELEASE it at last close */
};
_Static_assert(sizeof(struct cfs_unlink_rep) == 296, "cfs_unlink_rep");

struct cfs_rename_req {		/* followed by old name, new name, and for a whiteout a cfs_cred; reply: cfs_rename_rep */
	cfs_le64 old_dir, new_dir;
	cfs_le64 hint_ino;	/* the inode that new name has now, as in cfs_unlink_req */
	cfs_le32 old_len, new_len;
	cfs_le32 flags;		/* RENAME_NOREPLACE 1, RENAME_EXCHANGE 2, RENAME_WHITEOUT 4, as renameat2(2) */
	uint8_t  hint_open;
	uint8_t  stored;	/* the sender has written back what it moves; else a replacement recalls its lease too */
	uint8_t  pad[2];
};
_Static_assert(sizeof(struct cfs_rename_req) == 40, "cfs_rename_req");
struct cfs_rename_rep {
	struct cfs_attr attr;		/* of what moved */
	struct cfs_attr other;		/* of what was replaced (nlink counts) or exchanged; ino 0: none */
	cfs_le32 valid;
	cfs_le32 orphan;		/* as in cfs_unlink_rep, for other */
};
_Static_assert(sizeof(struct cfs_rename_rep) == 296, "cfs_rename_rep");

struct cfs_setxattr_req {	/* followed by name, then value; reply: cfs_attr_rep */
	cfs_le64 ino;
	cfs_le32 name_len;
	cfs_le32 value_len;
	cfs_le32 flags;		/* 0, XATTR_CREATE 1, XATTR_REPLACE 2, CFS_XATTR_REMOVE */
	cfs_le32 extra;		/* CFS_XATTR_KILL_SGID */
};
_Static_assert(sizeof(struct cfs_setxattr_req) == 24, "cfs_setxattr_req");
#define CFS_XATTR_REMOVE	0x100u
#define CFS_XATTR_KILL_SGID	1u	/* setting an access ACL must drop S_ISGID (FUSE_SETXATTR_ACL_KILL_SGID) */

/*
 * COMMIT: data that is already durable as objects, or small enough to travel inside, becomes
 * part of files, together with size and times, all files of one request in one log entry but
 * each with its own result. A session commits objects that it has written itself (else EPERM),
 * each object in one COMMIT only, there as often as it likes. Extents for a file that has inline
 * data must cover all of it (else EINVAL: first make an object of it). The size grows to
 * the end of the extents by itself; with CFS_CI_APPEND it is that end, and `size` is ignored.
 *
 * The header's `map_epoch`, unless it is 0, is that of the oldest map by which the objects were
 * written. ENOMEDIUM, for the request: a target may have lost them since, so write them again.
 * The same holds for a CONTROL that names new objects. Leaders of release 0.5 check neither.
 */
struct cfs_commit_req {		/* followed by n items */
	cfs_le32 n;		/* <= CFS_COMMIT_MAX */
	cfs_le32 pad;
};
#define CFS_COMMIT_MAX		256u
struct cfs_commit_item {	/* followed by inline data, then extents */
	cfs_le64 ino;
	cfs_le64 size;		/* the file's size is at least this afterwards */
	struct cfs_time mtime;
	cfs_le32 flags;		/* CFS_CI_* */
	cfs_le32 inline_len;	/* with CFS_CI_INLINE: the whole content of the file; CFS_CI_PATCH; <= CFS_INLINE_MAX */
	cfs_le32 n_extents;
	cfs_le32 pad;
};
_Static_assert(sizeof(struct cfs_commit_item) == 48, "cfs_commit_item");
#define CFS_CI_INLINE	1u	/* replace content by the inline data */
#define CFS_CI_APPEND	2u	/* extents' file_off are relative; the server puts them at the end */
#define CFS_CI_MTIME	4u	/* take mtime as given, else the leader's clock */
#define CFS_CI_KILLPRIV	8u	/* a write by somebody not privileged: drop suid, sgid, capabilities */
#define CFS_CI_PATCH	16u	/* write the inline data at offset `size` (with CFS_CI_APPEND: at the end) of a file that is
				 * inline, or has no data, and is not longer than CFS_INLINE_MAX then: else EMSGSIZE */
#define CFS_CI_WRITEBACK 32u	/* written under the exclusive or a range lease; a cfs_commit_writeback follows the extents */
#define CFS_CI_COVERED	64u	/* by a space grant or a reservation: not refused on a full cluster */
/*
 * The inline data is the content of a new object, the only one that the extents name. The metadata
 * servers keep it, and serve OBJ_READ from it, until the leader has written it to its targets.
 * EMSGSIZE, for the item or the request: no room for that now; write the object first.
 */
#define CFS_CI_STAGE	128u
#define CFS_STAGE_MAX	(32u << 10)	/* bytes of such an object */
#define CFS_STAGE_LARGE_MAX (64u << 10)	/* the same from format level 3 on; below it, and at older servers, EINVAL */
struct cfs_commit_writeback {
	struct cfs_time ctime;	/* of the last write; the inode keeps its own if that is later */
	cfs_le64 change;	/* as the client knows it. EBUSY if the lease has lapsed and the data has changed */
};
_Static_assert(sizeof(struct cfs_commit_writeback) == 24, "cfs_commit_writeback");
static inline uint32_t cfs_commit_trailer_len(uint32_t flags)
{
	return flags & CFS_CI_WRITEBACK ? sizeof(struct cfs_commit_writeback) : 0;
}
struct cfs_commit_rep {		/* followed by n results */
	cfs_le32 n;
	cfs_le32 pad;
};
struct cfs_commit_result {
	cfs_le32 status;
	cfs_le32 flags;		/* CFS_CR_* */
	cfs_le64 off;		/* where APPEND data landed */
	struct cfs_attr attr;
};
_Static_assert(sizeof(struct cfs_commit_result) == 160, "cfs_commit_result");
#define CFS_CR_CONTENDED 1u	/* the file is written through, go on like that */

struct cfs_fallocate_req {	/* reply: cfs_attr_rep */
	cfs_le64 ino;
	cfs_le64 off, len;
	cfs_le32 mode;		/* FALLOC_FL_* of Linux */
	cfs_le32 flags;		/* CFS_SA_KILLPRIV */
};

struct cfs_copy_req {		/* reply: cfs_copy_rep */
	cfs_le64 src, src_off;
	cfs_le64 dst, dst_off;
	cfs_le64 len;		/* CFS_COPY_REFLINK with 0: to the end of src */
	cfs_le32 flags;
	cfs_le32 pad;
};
#define CFS_COPY_REFLINK	1u
#define CFS_COPY_KILLPRIV	2u
struct cfs_copy_rep {
	cfs_le64 copied;	/* bytes; may be less than asked for */
	struct cfs_attr attr;	/* of dst */
};

/* type of a lock owner's name space, kind of lock */
enum cfs_lock_space { CFS_LOCK_POSIX = 1, CFS_LOCK_FLOCK = 2 };	/* OFD locks are POSIX with their own owner */
enum cfs_lock_kind { CFS_LOCK_READ = 1, CFS_LOCK_WRITE = 2, CFS_LOCK_UNLOCK = 3 };
/*
 * LOCK: with `wait` the reply comes when the lock is granted, or with EINTR when a LOCK
 * request of the same owner with CFS_LOCK_CANCEL arrives (slot none), or EDEADLK.
 * With CFS_LF_LEASE the reply may have a cfs_lock_rep. With CFS_LF_TELL the body is a list of up to
 * CFS_LOCK_TELL_MAX: locks that the session has given out under the lock leases it has, and RETURNs of these.
 */
struct cfs_lock_req {
	cfs_le64 ino;
	cfs_le64 owner;		/* unique within the session */
	cfs_le64 start, end;	/* inclusive; end 2^63-1: to the end of the file */
	cfs_le32 pid;		/* for F_GETLK, or see wire_proxy.h */
	uint8_t  space, kind;
	uint8_t  wait;
	uint8_t  flags;		/* CFS_LF_* */
};
_Static_assert(sizeof(struct cfs_lock_req) == 40, "cfs_lock_req");
#define CFS_LOCK_CANCEL	0xffu	/* as kind: give up the waiting request of this owner and range */
#define CFS_LOCK_RETURN	4u	/* as kind, with CFS_LF_TELL: the session's lock lease of ino ends */
#define CFS_LF_LEASE	1u	/* grant the lock lease of the file with the lock, if nobody has another one there */
#define CFS_LF_TELL	2u	/* of each item of a list */
#define CFS_LF_SHARED	4u	/* with CFS_LF_LEASE and a read lock: a lease for read locks will do. Ignored below format level 5 */
/*
 * As kind, with CFS_LF_LEASE, if a reply has had CFS_LR_CONVERTS: unless another session has a lock on the file, the whole lease
 * replaces the session's shared lease and its locks there. Without a cfs_lock_rep in the reply, nothing has changed.
 */
#define CFS_LOCK_CONVERT 5u
#define CFS_LOCK_TELL_MAX 1024u
struct cfs_lock_rep {
	cfs_le32 leased;	/* 1: it was granted, and the session keeps this lock itself */
	cfs_le32 flags;		/* CFS_LR_* */
};
#define CFS_LR_SHARED	1u	/* it is only for read locks, and other sessions may get such locks beside it */
#define CFS_LR_CONVERTS	2u
/* GETLK: cfs_lock_req; reply: cfs_lock_req with the conflicting lock, kind UNLOCK if there is none */

struct cfs_release_req {	/* followed by n le64 inode numbers; reply: header */
	cfs_le32 n;		/* <= CFS_LEASE_LIST_MAX */
	cfs_le32 pad;
};

/* ---- objects ------------------------------------------------------------------- */
struct cfs_obj_write_req {	/* followed by crc32c of each 64 KiB block; payload: the data. Reply: header */
	struct cfs_oid oid;
	cfs_le32 target;
	cfs_le32 len;		/* = payload_len, 1 .. CFS_OBJECT_MAX */
};
_Static_assert(sizeof(struct cfs_obj_write_req) == 24, "cfs_obj_write_req");

struct cfs_obj_read_req {
	struct cfs_oid oid;
	cfs_le32 target;
	cfs_le32 off, len;	/* within the object */
	cfs_le32 pad;
};
_Static_assert(sizeof(struct cfs_obj_read_req) == 32, "cfs_obj_read_req");
/*
 * May follow cfs_obj_read_req. A server without CFS_FEAT_EXACT_READ answers CFS_E_PROTO.
 *
 * With CFS_OBJ_READ_EXACT the reply's off and len are those of the request, cut at the end of the
 * object. The reply still has one crc32c for each 64 KiB block of the object that the payload
 * touches, computed over the bytes of that block that are sent. The server has verified them
 * against its stored checksums.
 *
 * With CFS_OBJ_READ_UNCHECKED the server may leave that to the client, if it has stored checksums of
 * exactly this range. The first crc32c then continues from the reply's seed. After a mismatch the
 * client asks again without the flag, so that the server finds the damage and has it repaired.
 *
 * With CFS_OBJ_READ_STAGED the target is ignored, and only a staged object (CFS_CI_STAGE) is found.
 * A follower that lacks an object asks the leader in this way, since its own state may lag.
 *
 * A target that lacks an object asks the group's previous holders too, unless CFS_OBJ_READ_DIRECT
 * confines the request to its own store. After those it tries the S3 tier (wire_s3.h).
 *
 * With CFS_OBJ_READ_FILE a struct cfs_file_pos follows. A client that may not read every file must
 * name a byte that is stored in the object, unless its session wrote that: else CFS_E_NOOBJECT.
 */
struct cfs_obj_read_opts {
	cfs_le32 flags;		/* CFS_OBJ_READ_*; an unknown one is CFS_E_PROTO */
	cfs_le32 pad;
};
_Static_assert(sizeof(struct cfs_obj_read_opts) == 8, "cfs_obj_read_opts");
#define CFS_OBJ_READ_EXACT	1u
#define CFS_OBJ_READ_STAGED	2u
#define CFS_OBJ_READ_DIRECT	4u
#define CFS_OBJ_READ_FILE	8u
#define CFS_OBJ_READ_UNCHECKED	128u
struct cfs_file_pos {
	cfs_le64 ino, off;
};
struct cfs_obj_read_rep {	/* followed by crc32c of each block of the payload */
	cfs_le32 obj_len;	/* whole object */
	cfs_le32 off;		/* of the payload's first byte: the asked one, rounded down to 64 KiB */
	cfs_le32 len;		/* = payload_len: whole blocks, the last one of the object may be short */
	cfs_le32 seed;		/* 0 without CFS_OBJ_READ_UNCHECKED */
};

struct cfs_obj_delete_req {	/* followed by n oids; reply: header; absent objects are fine */
	cfs_le32 target;
	cfs_le32 n;		/* <= CFS_OBJ_LIST_MAX */
};
#define CFS_OBJ_LIST_MAX	4096u

struct cfs_obj_list_req {
	cfs_le32 target;
	cfs_le32 max;		/* <= CFS_OBJ_LIST_MAX */
	cfs_le64 cursor;	/* 0: start; else from the last reply */
};
struct cfs_obj_list_rep {	/* followed by n entries */
	cfs_le64 cursor;	/* 0: the end */
	cfs_le32 n;
	cfs_le32 pad;
};
struct cfs_obj_list_entry {
	struct cfs_oid oid;
	cfs_le32 len;
	cfs_le32 pad;
};
_Static_assert(sizeof(struct cfs_obj_list_entry) == 24, "cfs_obj_list_entry");

#endif
