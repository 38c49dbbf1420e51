/* SPDX-License-Identifier: MIT */
/*
 * health_i.h - the state that the health files share.
 *
 *   health.c         life cycle, quorum, and a follower's copy of the report
 *   health_files.c   the leader's search for the files that own damaged objects
 *   health_report.c  the report; health_warnings.c its warnings
 *   health_volumes.c its part on volumes, and the leader's scan for the fullest quotas
 *   health_snapshots.c the leader's scan for schedules and covers that are late or fail
 *   health_vitals.c  its lines on parts that half work; health_latency.c the slowest parts
 *   health_mirrors.c its part on mirrors
 *   health_shards.c  its part on added shards, whose own parts shard_health.c makes
 */
#ifndef CFS_SERVER_CLUSTER_HEALTH_I_H
#define CFS_SERVER_CLUSTER_HEALTH_I_H

#include "server/cluster/health/health.h"
#include "server/cluster/cluster.h"
#include "server/meta/mirror/damage.h"
#include "server/meta/path_walk.h"
#include "server/meta/volume/kept.h"
#include "server/meta/volume/survey.h"
#include "server/member/directory.h"

#define HEALTH_FILES_MAX 32u /* damaged files that the report lists */
#define HEALTH_QUOTAS_MAX 16u
#define HEALTH_QUOTA_PATH_BYTES 160u /* escaped twice, it still fits the labels of a metric */

enum severity { HEALTHY, UNKNOWN, DEGRADED, UNAVAILABLE, DATA_LOST };

struct verdict {
	enum severity severity;
	struct json_t *problems;
};

struct health_files {
	uint64_t version; /* of the damage on flash and in S3 when the search began */
	uint64_t count;
	unsigned n_listed;
	struct health_file {
		uint64_t ino;
		uint64_t off; /* of a damaged extent */
		uint64_t change; /* of the inode, before its path was looked up */
		bool lost; /* otherwise unreachable */
		char path[CFS_PATH_WALK_BYTES]; /* empty: unknown */
	} listed[HEALTH_FILES_MAX];
};

struct health_search {
	struct cfs_task task;
	enum { SEARCH_IDLE, SEARCH_EXTENTS, SEARCH_KEPT, SEARCH_NAMES } phase;
	uint64_t ino, off; /* the next extent */
	struct cfs_kept_cursor kept;
	uint64_t last_ino; /* that was found damaged */
	unsigned named, name_steps;
	struct cfs_path_walk walk;
	struct health_files next, last;
	struct cfs_damage_spans next_spans;
	struct cfs_damage_source for_mirrors;
};

struct health_quotas {
	uint64_t nearly_full;
	unsigned n_listed;
	struct health_quota {
		struct cfs_limit limit;
		char path[HEALTH_QUOTA_PATH_BYTES];
	} listed[HEALTH_QUOTAS_MAX]; /* the fullest first */
};

struct health_survey {
	struct cfs_task task;
	bool running;
	bool known; /* `last` is from this leadership */
	struct cfs_limit_cursor cursor;
	uint64_t records; /* that the scan has read; counts down to the next one */
	struct health_quotas next, last;
};

#define HEALTH_LAPSES_MAX 8u /* that the report of a shard names */

struct health_lapses {
	uint64_t count, n_unowned; /* the first includes the second */
	unsigned n_listed;
	struct health_lapse {
		enum { LAPSE_SCHEDULE, LAPSE_COVER, LAPSE_MISSED, LAPSE_UNOWNED } kind;
		bool serious; /* of an administrator's schedule or cover */
		uint64_t dir, seconds, late_s;
		int status;
	} listed[HEALTH_LAPSES_MAX]; /* the serious ones first */
};

struct health_protection {
	uint64_t dir, seconds, root; /* the next schedule, and the next missed volume */
	bool schedules_done;
	struct health_lapses next, last;
};

typedef enum cfs_object_damage health_damage_fn(const void *arg, const struct cfs_oid *oid);

/* What the leader of each shard finds in its state. */
struct health_scans {
	struct cfs_replica *replica;
	health_damage_fn *damage;
	const void *damage_arg;
	struct health_search search;
	struct health_survey survey;
	struct health_protection protection;
};

/* An added shard's last report. */
struct health_part {
	struct cfs_shard_call call;
	struct cfs_shard_health_req *req; /* in flight, or NULL */
	uint64_t asked_ns, fetched_ns, damage_version;
	struct json_t *report;
};

struct health_copy {
	struct cfs_peer_call call;
	bool calling;
	uint64_t asked_ns, fetched_ns;
	struct json_t *report;
	uint64_t stop_ns; /* when a node last announced that it stops */
};

struct cfs_health {
	struct cfs_cluster_node *node;
	struct cfs_timer timer;
	uint64_t commit_due, commit_next, commit_marked_ns; /* a member below commit_due lags */
	uint64_t term, term_ns; /* of this leadership, and when that was first seen */
	bool had_quorum; /* at some time since the start */
	struct health_scans scans;
	struct health_part parts[CFS_SHARDS_MAX];
	struct health_copy copy;
};

/* health.c */
void cfs_health_scans_init(struct health_scans *scans, struct cfs_replica *replica,
			   health_damage_fn *damage, const void *arg);
void cfs_health_scans_close(struct health_scans *scans);
/* On the leader. False while it has not led for long enough to call a member lagging. */
bool cfs_health_mark_commit(struct cfs_health *h);

/* health_files.c */
void cfs_health_search_init(struct health_scans *h);
/* Starts a search if the damage has changed since the last one. True while its result is outdated. */
bool cfs_health_search_update(struct health_scans *h, const struct cfs_census *census);

/* health_warnings.c: from the current survey */
void cfs_health_add_warnings(const struct cfs_health *h, struct json_t *lines);

/* health_vitals.c: appends lines, and returns the counts by kind. The node has a map. */
struct json_t *cfs_health_find_faults(const struct cfs_cluster_node *n, struct json_t *problems,
				      struct json_t *warnings);
/* health_latency.c */
struct json_t *cfs_health_latency(const struct cfs_cluster_node *node);

/* health_volumes.c */
void cfs_health_survey_init(struct health_scans *h);
void cfs_health_survey_tick(struct health_scans *h, bool leads);
/* Adds `volumes`, and appends to `warnings`. */
void cfs_health_add_volumes(const struct health_scans *h, struct json_t *report);
/* health_trash.c; after the volumes */
void cfs_health_add_trash(const struct health_scans *h, struct json_t *report);

/* health_snapshots.c */
void cfs_health_protection_tick(struct health_scans *h, bool leads);
/* Adds to `volumes` and `warnings`, and appends pairs of a severity and a line to @problems. */
void cfs_health_add_protection(const struct health_scans *h, struct json_t *report,
			       struct json_t *problems);

/* health_mirrors.c */
/* Adds `mirrors`, with the ends on one shard. */
void cfs_health_add_mirrors(const struct cfs_replica *r, struct json_t *report);
void cfs_health_merge_mirrors(struct json_t *all, const struct json_t *part);
/* Once all shards are merged: adds the problems and warnings. */
void cfs_health_assess_mirrors(struct verdict *verdict, struct json_t *report);

/* shard_health.c: a part with `problems`, and in `junctions` the paths that lead to each @down shard */
struct json_t *cfs_health_junctions(const struct cfs_replica *r, uint64_t down);

/* health_shards.c */
void cfs_health_shards_tick(struct cfs_health *h, const struct cfs_census *census);
/* Whether a shard has yet to find its damaged files. */
bool cfs_health_shards_count(const struct cfs_health *h, const struct cfs_census *census);
void cfs_health_add_shards(const struct cfs_health *h, struct verdict *verdict,
			   struct json_t *report);

/* health_report.c */
enum severity cfs_health_s3_severity(const struct cfs_tier_problem *problem);
/* Adds `damaged_files` and `files`. */
void cfs_health_add_files(const struct health_scans *scans, struct json_t *report);
/* Escaped; null if it is empty. @path has at most CFS_PATH_WALK_BYTES. */
struct json_t *cfs_health_path_json(const char *path);
struct json_t *cfs_health_leader_report(struct cfs_health *h);
/* A report without counts. */
struct json_t *cfs_health_bare_report(const char *state, const char *problem);

/* health_backup.c */
void cfs_health_add_backup(const struct cfs_replica *replica, struct json_t *report);

#endif
