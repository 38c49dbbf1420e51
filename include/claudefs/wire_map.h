/* SPDX-License-Identifier: MIT */
/*
 * wire_map.h - version 2 of the cluster map, and the messages that maintain and repair placement.
 *
 * The metadata log stores the map in this encoding. A MAP request whose body is the le32
 * CFS_MAP_VERSION gets it too. Any other gets version 1 (struct cfs_map_rep), which has only the
 * replicated pool.
 */
#ifndef CLAUDEFS_WIRE_MAP_H
#define CLAUDEFS_WIRE_MAP_H

#include <claudefs/wire.h>
#include <stddef.h>

#define CFS_MAP_VERSION 2u
#define CFS_ADDR_BYTES 56u /* these two include the NUL */
#define CFS_RACK_BYTES 24u

/*
 * Followed by the nodes; the targets; for each pool, `width` le16 target indexes per group and then
 * one dirty bit per group, padded to a byte; and the moves, ordered by group.
 */
struct cfs_map_head {
	cfs_le64 epoch;
	cfs_le32 zero; /* version 1 has its number of targets here */
	cfs_le32 version;
	cfs_le32 flags; /* CFS_MAP_* */
	cfs_le32 shards; /* the highest shard id that was ever used, plus one */
	cfs_le32 n_nodes, n_targets, n_moves;
	cfs_le32 n_pools; /* CFS_POOLS */
	struct {
		cfs_le32 n_pgs, width;
	} pools[CFS_POOLS];
};
_Static_assert(sizeof(struct cfs_map_head) == 72, "cfs_map_head");
#define CFS_MAP_ERASURE 1u /* erasure-coded pools are created when a layout first needs them */

struct cfs_map_node_rec {
	cfs_le32 id;
	cfs_le32 flags; /* CFS_MAP_NODE_* */
	char addr[CFS_ADDR_BYTES];
	char rack[CFS_RACK_BYTES];
};
_Static_assert(sizeof(struct cfs_map_node_rec) == 88, "cfs_map_node_rec");
#define CFS_MAP_NODE_METADATA 1u
#define CFS_MAP_NODE_LEAVING 2u

struct cfs_map_target_rec {
	cfs_le64 incarnation;
	cfs_le32 id;
	cfs_le32 weight;
	cfs_le16 node; /* index */
	uint8_t state; /* enum cfs_target_state */
	uint8_t flags; /* CFS_MAP_TARGET_* */
	cfs_le32 maintenance_end; /* of its node, in seconds (see maintenance.h); 0: none. From level 2 */
};
_Static_assert(sizeof(struct cfs_map_target_rec) == 24, "cfs_map_target_rec");
#define CFS_MAINTENANCE_MAX_S (7u * 86400)
#define CFS_MAP_TARGET_UP 1u
#define CFS_MAP_TARGET_FIXED_WEIGHT 2u

struct cfs_map_move_rec {
	cfs_le16 pg, slot, target; /* target: index */
};
_Static_assert(sizeof(struct cfs_map_move_rec) == 6, "cfs_map_move_rec");

/*
 * NODE_REPORT, from every node to every metadata server, twice a second. The reply's header has the
 * map epoch, and its body the leader's address if that is known.
 *
 * struct cfs_node_facts and its notes follow the targets, and the reply is then a struct
 * cfs_report_reply. A server of format level 1 answers CFS_E_PROTO, and gets the report without them.
 */
struct cfs_node_report { /* followed by n_targets struct cfs_target_report */
	cfs_le64 applied; /* log index */
	cfs_le32 flags; /* CFS_REPORT_* */
	cfs_le32 n_targets;
	char addr[CFS_ADDR_BYTES];
	char rack[CFS_RACK_BYTES];
	cfs_le64 cert_expires, authority_expires; /* seconds since 1970; 0: no TLS */
};
_Static_assert(sizeof(struct cfs_node_report) == 112, "cfs_node_report");
#define CFS_REPORT_STORAGE 1u /* it has no metadata */
#define CFS_REPORT_REJOINING 2u /* it replaces a lost disk and has no vote yet */
#define CFS_REPORT_STOPPING 4u
#define CFS_REPORT_TLS_MIGRATION 8u /* it accepts plaintext as well as TLS */

struct cfs_target_report {
	cfs_le32 id;
	cfs_le32 flags; /* CFS_TARGET_REPORT_* */
	cfs_le64 total_bytes, free_bytes;
	cfs_le64 incarnation; /* changes when the target is formatted */
	cfs_le64 damage; /* changes when the target finds damage; 0: it has found none */
	cfs_le64 damaged_groups; /* bit (group % 64) */
};
_Static_assert(sizeof(struct cfs_target_report) == 48, "cfs_target_report");
#define CFS_TARGET_REPORT_UP 1u
#define CFS_TARGET_REPORT_UNTRACKED 2u /* more corrupt replicas than it can remember */
#define CFS_TARGET_REPORT_FAILING 4u /* its writes fail */
#define CFS_TARGET_REPORT_VERIFYING 8u /* it is rereading replicas that may be corrupt */
#define CFS_TARGET_REPORT_ZONED 16u /* it cannot take the journal of an added shard */
#define CFS_TARGET_REPORT_CROWDED 32u /* other files or failed reads have taken some of its space */

/* A point in the history of the metadata that is known to be committed. All zero: none. */
struct cfs_mark_rec {
	cfs_le64 founded_ns; /* time of the file system's first log entry */
	cfs_le64 index, time_ns; /* of a log entry, and the state's time after it */
};
_Static_assert(sizeof(struct cfs_mark_rec) == 24, "cfs_mark_rec");

#define CFS_DEVICE_NAME_BYTES 160u /* with the NUL */

/* It may grow: a reader skips what it does not know, and takes what is absent as zero. */
struct cfs_node_facts { /* followed by n_notes struct cfs_node_note */
	cfs_le32 bytes; /* of this structure */
	cfs_le16 level; /* the highest format level that the node can follow */
	cfs_le16 n_notes;
	struct cfs_mark_rec mark; /* the newest that its disks have */
	cfs_le64 inventories[CFS_MEMBER_TARGETS_MAX]; /* of each target as it was opened; 0: none */
	struct cfs_mark_rec oldest_mark; /* of its disks, until it has been accepted */
	cfs_le32 s3_mode; /* 0: none; 1: cache; 2: tiered */
	cfs_le32 revocations; /* a digest of its revocation lists; 0: no TLS */
	cfs_le16 version; /* of its program: major << 8 | minor */
	uint8_t has_objects; /* 1: a target of it is not empty */
	uint8_t state_free; /* in its state directory, by cfs_state_free_code(); 0: not known */
	cfs_le32 generation; /* the newest that it knows of; see wire_recover.h */
	/* The end of each target's path. It comes last, and only as far as there are targets. */
	char devices[CFS_MEMBER_TARGETS_MAX][CFS_DEVICE_NAME_BYTES];
};
_Static_assert(offsetof(struct cfs_node_facts, devices) == 200, "cfs_node_facts");

enum cfs_note_severity { CFS_NOTE_WARNING, CFS_NOTE_UNKNOWN, CFS_NOTE_DEGRADED };
struct cfs_node_note {
	uint8_t severity; /* enum cfs_note_severity */
	char text[255]; /* printable ASCII, NUL-terminated */
};
#define CFS_NODE_NOTES_MAX 8u

enum cfs_verdict {
	CFS_VERDICT_NONE, /* the server does not lead, or cannot tell yet */
	CFS_VERDICT_ACCEPTED,
	CFS_VERDICT_FOREIGN, /* the mark is of another file system with the same UUID */
	CFS_VERDICT_DIVERGED, /* it is not in the leader's history */
	CFS_VERDICT_DUPLICATE, /* another running node has the same disks */
	CFS_VERDICT_OUTDATED, /* the node cannot follow the active format level */
	CFS_VERDICT_FENCED, /* its log is of an earlier generation */
	CFS_VERDICT_PLAIN, /* it lacks `encryption = required`, which the cluster has */
};
struct cfs_report_reply {
	char leader[CFS_ADDR_BYTES]; /* empty: not known */
	cfs_le32 verdict; /* enum cfs_verdict */
	cfs_le32 generation; /* of the server; see wire_recover.h */
	/* if accepted */
	struct cfs_mark_rec mark;
	cfs_le64 inventory; /* names the set of replicas that all targets hold now; 0: none */
};
_Static_assert(sizeof(struct cfs_report_reply) == 96, "cfs_report_reply");

/*
 * OBJ_PULL is for servers. OBJ_PROBE and OBJ_LIST are also for administrators, though older servers
 * refuse their probes. All three fail with EAGAIN until the target has a map as new as the header's
 * epoch, and has completed every change admitted under an older one.
 *
 * OBJ_PROBE: struct cfs_obj_delete_req and its ids. The reply has one byte for each.
 */
enum cfs_replica_state { CFS_REPLICA_MISSING, CFS_REPLICA_GOOD, CFS_REPLICA_CORRUPT };
#define CFS_OBJ_PROBE_MAX 1024u

/*
 * OBJ_PULL: struct cfs_obj_write_req without checksums or payload. The target copies the replica, or
 * rebuilds the fragment, from the other holders. EBUSY: it is throttled.
 * Its reads, unlike others between servers, have a map epoch in the header. They may get EBUSY too.
 */

#endif
