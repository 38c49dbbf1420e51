/* SPDX-License-Identifier: MIT */
/* params.h - what a node (server/node/node.h) is made from. All its parts read these. */
#ifndef CFS_SERVER_REPLICA_PARAMS_H
#define CFS_SERVER_REPLICA_PARAMS_H

#include "base/clock.h"
#include "dev/dev.h"
#include "server/s3/policy.h"
#include "server/target/service.h"

struct cfs_bucket;
struct cfs_raft_member;
struct cfs_sched;
struct json_t;

#define CFS_NODE_LEASE_MS 10000u
#define CFS_NODE_MEMBERS_MAX 7u /* metadata servers */

struct cfs_node_params { /* NOLINT(clang-analyzer-optin.performance.Padding): one per server */
	struct cfs_clock *clock;
	struct cfs_net *net; /* borrowed; stays until after destroy */
	struct cfs_net *local_net; /* loopback, or NULL: the node talks to itself through net */
	const struct cfs_reactor_seams *data; /* the data reactors; borrowed until destroy */
	unsigned n_data;
	bool storage; /* it has no metadata, and needs `join` */
	bool dedicated_journal; /* the target with the journal is to hold no file data */
	const char *rack; /* NULL: none. Borrowed until destroy */
	const char *listen; /* host:port */
	const char *advertise; /* what others connect to: in the cluster map; NULL: as listen */
	const char *state_dir; /* exists, is ours */
	const struct cfs_node_target *
		targets; /* that of cfs_disks_find_journal() on the main reactor, unless `storage` */
	unsigned n_targets;
	uint32_t copies; /* of each object, on as many servers, when the group is new; 0: 1 */
	/*
	 * The members of shard 0's Raft group when it is new, this node among them; ids are those
	 * of their first targets plus one. None: this node alone. Once there is a log, it alone says who belongs to it. Borrowed until
	 * started()
	 */
	const struct cfs_raft_member *members;
	unsigned n_members;
	/* or: members of a group that there is, which this node is to be added to, or has been. Borrowed until destroy */
	const char *const *join;
	unsigned n_join;
	bool remembers_members; /* in state_dir: see server/cluster/nodes/contacts.h */
	bool erasure; /* enable erasure coding */
	uint64_t down_out_ms; /* a target that is down for so long is rebuilt elsewhere; 0: never */
	uint64_t background_rate; /* bytes per second; 0: CFS_TASKS_RATE_DEFAULT */
	uint32_t probe_bytes; /* for the simulator; 0: CFS_PROBE_BYTES */
	uint32_t split_slots; /* for the simulator; see cfs_plan_with() */
	uint32_t shard_free_bytes; /* for the simulator: on a new member's target; 0: 64 MiB */
	uint64_t drive_rate; /* the same for each drive; see cfs_tasks_set_rates() */
	struct cfs_bucket *bucket; /* or NULL. Borrowed until destroy; a stop shuts it down */
	struct cfs_s3_policy s3;
	const char *key_file; /* encrypts metadata backups; NULL: none. Borrowed until destroy */
	bool luks_required, state_on_luks;
	bool offline; /* it serves nobody, so it needs no bucket even if it has data in S3 */
	bool accept_rollback; /* offline: the journal counts, even if other disks or the state are ahead of it */
	uint32_t lease_ms; /* 0: CFS_NODE_LEASE_MS */
	uint32_t boot; /* cfs_machine_boot(), for HELLO replies */
	uint64_t leases_max; /* of each shard; 0: CFS_LEASES_MAX */
	uint32_t fair_quantum, fair_turn_ns; /* for the simulator; see cfs_fair_params */
	/* for STATUS only; NULL: none */
	struct cfs_sched *sched;
	const struct cfs_loop *loop;
	struct cfs_creds *creds;
	bool tls_migration;
	uint64_t checkpoint_bytes; /* most log between two checkpoints; 0: by the size of the state alone */
	uint64_t target_cache_bytes; /* `cache_bytes` of cfs_store_params */
	uint64_t scrub_ms; /* all objects are read once in that time, to find rot; 0: never */
	bool save_index; /* for tests: as in cfs_store_params */
	bool no_compact; /* leave files that are written over in small pieces as they are */
	uint64_t pack_after_ms; /* a small file is cold so long after its last change; 0: no packer runs */
	bool no_balance; /* move no groups to even out the load */
	uint32_t log_trailing; /* for tests: cfs_raft_params.trailing */
	uint32_t compact_ms; /* for tests: look so often, and move what there is, however little. 0: as it is best */
	/*
	 * serving: the node listens. err: it will not, and `why` is one line; stop and destroy it
	 */
	void (*started)(void *arg, int err, const char *why);
	/* it served and cannot go on: stop and destroy it */
	void (*failed)(void *arg, int err, const char *why);
	/* answers CFS_MEMBER_TARGET_RELOAD, or returns NULL with one line in @why. May be NULL */
	struct json_t *(*reload_targets)(void *arg, char *why, size_t len);
	/* The thread of an added shard, which runs until after destroy. 0 or -errno. NULL: use this one. */
	int (*shard_thread)(void *arg, uint32_t shard, struct cfs_reactor_seams *ret);
	void *arg;
};

#endif
