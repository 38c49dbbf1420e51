/* SPDX-License-Identifier: MIT */
/*
 * health_i.h - the state and the messages that the health files share.
 *
 *   health.c         life cycle, quorum, and a follower's copy of the report
 *   health_local.c   what this server knows of its own replicas
 *   health_probe.c   the leader's rounds of probes
 *   health_scan.c    the leader's scan, which fills those rounds and counts the results
 *   health_report.c  the report
 */
#ifndef CFS_SERVER_CLUSTER_HEALTH_I_H
#define CFS_SERVER_CLUSTER_HEALTH_I_H

#include "server/cluster/health.h"
#include "server/cluster/node_i.h"
#include "server/meta/path_walk.h"

#define HEALTH_TICK_NS CFS_NSEC_PER_SEC /* between idle probes, and between report fetches */
#define HEALTH_SILENT_NS (4 * CFS_NSEC_PER_SEC) /* a server that takes longer is down */
#define HEALTH_BATCH 256u /* objects in one probe */
#define HEALTH_CORRUPT_MAX 1024u /* corrupt replicas that a server tracks */
#define HEALTH_FILES_MAX 32u /* damaged files that the report lists */

/* CFS_OP_HEALTH_PROBE: the request is an array of up to HEALTH_BATCH struct cfs_oid. */
#define HEALTH_REJOINING 0x1u /* it replaces a lost disk and has no vote yet */
#define HEALTH_UNTRACKED 0x2u /* it found more than HEALTH_CORRUPT_MAX corrupt replicas */
struct health_probe_rep { /* followed by one health_replicas for each object */
	cfs_le64 member;
	cfs_le64 generation; /* changes whenever the member may have lost a replica */
	cfs_le64 applied;
	cfs_le32 flags;
	cfs_le32 n_targets;
	cfs_le32 up; /* this and the masks below: bit i stands for targets[i] */
	cfs_le32 pad;
	cfs_le32 targets[CFS_NODE_TARGETS_MAX];
};
_Static_assert(sizeof(struct health_probe_rep) == 104, "health_probe_rep");
struct health_replicas {
	cfs_le16 good, corrupt;
};
_Static_assert(sizeof(struct health_replicas) == 4, "health_replicas");
_Static_assert(CFS_NODE_TARGETS_MAX <= 16, "a mask has a bit for each target");
struct health_answer {
	struct health_probe_rep rep;
	struct health_replicas replicas[HEALTH_BATCH];
};

/* CFS_OP_HEALTH_REPORT: the reply is JSON text, or CFS_E_NOTLEADER. */
struct health_report_req {
	cfs_le64 member, generation;
};
_Static_assert(sizeof(struct health_report_req) == 16, "health_report_req");

struct health_local {
	uint64_t generation;
	unsigned untracked_passes; /* scrub passes until all untracked corruption is found again */
	unsigned n_corrupt;
	struct health_corrupt {
		struct cfs_oid oid;
		unsigned target;
	} corrupt[HEALTH_CORRUPT_MAX];
};

struct health_member {
	struct cfs_health *health;
	uint64_t id;
	char addr[CFS_RAFT_ADDR_MAX + 1];
	struct cfs_peer_call call;
	bool calling;
	bool awaited; /* the current round waits for its answer */
	bool answered; /* answer.replicas belongs to the current round */
	bool probed; /* since this server became the leader; until then `up` is unknown */
	bool up, lagging;
	uint64_t behind; /* log entries */
	struct health_answer answer;
};

struct health_probe {
	unsigned n_members;
	struct health_member members[CFS_RAFT_SERVERS_MAX];
	bool active; /* a round is under way */
	bool incomplete; /* a member could not be asked in this round */
	uint64_t deadline_ns;
	uint64_t commit_due, commit_next, commit_marked_ns; /* a member below commit_due lags */
	unsigned n_oids;
	struct cfs_oid oids[HEALTH_BATCH];
};

/*
 * Counts are fixed-point numbers. An object that k extents share adds 1/k at each of them, so the
 * scan counts it once without keeping a set of objects.
 */
#define HEALTH_ONE (UINT64_C(1) << 28)
struct health_counts {
	uint64_t checked, degraded, unreachable, lost; /* objects */
	uint64_t down, missing, corrupt; /* replicas */
	uint64_t repairable; /* missing or corrupt replicas of objects that have a good one */
};

static inline uint64_t health_whole(uint64_t count)
{
	return (count + HEALTH_ONE - 1) / HEALTH_ONE;
}

struct health_file {
	uint64_t ino;
	bool lost; /* otherwise unreachable */
	char path[CFS_PATH_WALK_BYTES]; /* empty: unknown */
};

struct health_census {
	uint64_t changes, applied; /* when the scan started */
	uint64_t started_ns, finished_ns; /* finished_ns 0: there is no result */
	struct health_counts counts;
	uint64_t damaged_files;
	unsigned n_files;
	struct health_file files[HEALTH_FILES_MAX];
};

enum health_phase { HEALTH_IDLE, HEALTH_COUNTING, HEALTH_NAMING };

struct health_scan {
	enum health_phase phase;
	uint64_t ino, off; /* the next extent */
	struct health_origin {
		uint64_t ino, off;
	} origins[HEALTH_BATCH]; /* of probe.oids */
	uint64_t last_damaged_ino;
	unsigned named, name_steps;
	struct cfs_path_walk walk;
	struct health_census next, last;
	uint64_t recovery_total, recovery_started_ns; /* replicas; 0: no recovery */
};

struct health_copy {
	struct cfs_peer_call call;
	struct health_report_req req;
	bool calling;
	uint64_t asked_ns;
	struct json_t *report;
	uint64_t generation, fetched_ns; /* of the request that the report answers */
};

struct cfs_health {
	struct cfs_node *node;
	struct cfs_timer timer;
	bool closed;
	uint64_t term, map_epoch; /* that the leader's state belongs to */
	uint64_t changes; /* events that outdate a census */
	struct health_local local;
	struct health_probe probe;
	struct health_scan scan;
	struct health_copy copy;
};

static inline uint64_t health_now(const struct cfs_health *h)
{
	return cfs_clock_boot_ns(h->node->p.clock);
}

/* health.c */
void cfs_health_schedule(struct cfs_health *h, uint64_t delay_ns);

/* health_local.c: @oids has any alignment */
void cfs_health_answer(const struct cfs_health *h, const void *oids, unsigned count,
		       struct health_answer *ret_answer);

/* health_probe.c */
/* Updates the members and this server's own state, and counts what outdates the census. */
void cfs_health_probe_refresh(struct cfs_health *h);
/* Asks all members about probe.oids. The last answer schedules the timer. */
void cfs_health_probe_begin(struct cfs_health *h);
/* False while the round waits for an answer. */
bool cfs_health_probe_end(struct cfs_health *h);
/* The member that is up and has this target up, or NULL. */
const struct health_member *cfs_health_target_owner(const struct cfs_health *h, uint32_t target,
						    unsigned *ret_bit);

/* health_scan.c */
/* One bounded step. It fills probe.oids, possibly with nothing. */
void cfs_health_scan_step(struct cfs_health *h);
/* Counts the answers of the round that has ended. */
void cfs_health_scan_count(struct cfs_health *h);

/* health_report.c */
struct json_t *cfs_health_leader_report(const struct cfs_health *h);
/* A report without counts. */
struct json_t *cfs_health_bare_report(const char *state, const char *problem);

#endif
