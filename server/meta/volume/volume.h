/* SPDX-License-Identifier: MIT */
/*
 * volume.h - what the leader asks about volumes, quotas, snapshots, trash and jobs, and the records
 * that it logs for them. All functions read the applied state. docs/internals/volumes.md has the design.
 */
#ifndef CFS_SERVER_META_VOLUME_VOLUME_H
#define CFS_SERVER_META_VOLUME_VOLUME_H

#include "server/meta/level.h"
#include "server/meta/meta.h"
#include "server/meta/volume/records.h"

#include <string.h>

/* Format level 2. The last two take keys and recall leases as requests do. */
#define CFS_LOG_STEP 0x100du /* body: cfs_step */
#define CFS_LOG_UNLINK \
	0x100eu /* body as of UNLINK: in a tree that is being removed, or in a `.snap` */
#define CFS_LOG_SNAPSHOT 0x100fu /* body: cfs_scheduled */

/* Inodes, entries or extents that one step handles. */
#define CFS_STEP_ITEMS 512u
#define CFS_TRASH_SECONDS_MAX (3660ull * 86400) /* of retention */
#define CFS_EXPIRE_BYTES (16u << 20) /* a step ends when it has dropped this much trash */

enum cfs_step_kind : uint64_t {
	CFS_STEP_COUNT, /* the files of an upgraded cluster */
	CFS_STEP_CONVERT,
	CFS_STEP_CLONE, /* of the job `id` */
	CFS_STEP_FAIL, /* fails that clone with the status `value`, or cancels it if that is 0 */
	CFS_STEP_END, /* of a job whose container is empty */
	CFS_STEP_REAP, /* of the deleted snapshot `id` */
	CFS_STEP_FORGET, /* frees its slot `value`, once no client has a lease there */
	CFS_STEP_EXPIRE, /* trash of the volume `id` from before the time `value` */
	/* Level 3 (trash.h). Times are elapsed ones. */
	CFS_STEP_TRASH_AGE, /* as CFS_STEP_EXPIRE */
	CFS_STEP_TRASH_DATA, /* expires trash of the user `id` up to the time `value`, for space */
	CFS_STEP_TRASH_STATE, /* the same for metadata space */
	CFS_STEP_TRASH_UPKEEP, /* indexes old entries, moves those of removed volumes, and trims */
	CFS_STEP_ROLLBACK, /* of the job `id`, which stops with the status `value` unless that is 0 */
	CFS_STEP_SHORTAGE, /* level 4: `id` and `value` are the words of cfs_shortage_ages */
	CFS_STEP_KINDS,
};

struct cfs_step {
	cfs_le64 kind, id, value;
};

struct cfs_scheduled {
	cfs_le64 dir, seconds; /* the schedule */
	cfs_le64 due_s; /* the time in the snapshot's name */
};

const struct cfs_volumes_state *cfs_meta_volumes(const struct cfs_meta *m);
/* How many records all listings of QUERY have examined. */
uint64_t cfs_meta_scanned(const struct cfs_meta *m);

static inline bool cfs_ms_names_snapdir(const struct cfs_lookup_req *req, const char *name)
{
	return cfs_le32_to_cpu(req->flags) & CFS_LOOKUP_SNAPDIR &&
	       cfs_is_snapdir_name(name, cfs_le32_to_cpu(req->name_len));
}

/* ---- positions. An error counts as "no" ---- */

/* Whether the inode is @top, or is charged below it. With @any_link, a name of it may be there. */
bool cfs_meta_is_below(struct cfs_meta *m, uint64_t ino, uint64_t top, bool any_link);
/* CFS_V_LIMITED and CFS_V_TRASH for a file, or for any new file in a directory. */
uint32_t cfs_meta_policy(struct cfs_meta *m, uint64_t ino);
/* Whether a snapshot has some of the file's extents, so that replacing them frees nothing. */
bool cfs_meta_in_snapshot(struct cfs_meta *m, uint64_t ino);

/* The epoch of the snapshot that an inode number belongs to, or 0. */
uint64_t cfs_meta_epoch_of(struct cfs_meta *m, uint64_t ino);

static inline uint64_t cfs_snapshots_max(enum cfs_level level)
{
	return level >= CFS_LEVEL_3 ? CFS_SHARD_SNAPSHOTS_MAX : CFS_SNAPSHOTS_MAX;
}

static inline uint64_t cfs_schedules_max(enum cfs_level level)
{
	return level >= CFS_LEVEL_3 ? CFS_SHARD_SCHEDULES_MAX : CFS_SCHEDULES_MAX;
}

/* ---- limits ---- */

#define CFS_NO_OWNER UINT64_MAX
struct cfs_account {
	uint64_t dir; /* 0: no directory limit applies */
	uint64_t volume;
	uint64_t uid, gid; /* or CFS_NO_OWNER */
};

enum cfs_measure { CFS_MEASURE_BYTES, CFS_MEASURE_INODES, CFS_MEASURES };

struct cfs_amount {
	uint64_t v[CFS_MEASURES];
};

static inline void cfs_amount_add(struct cfs_amount *to, const struct cfs_amount *more, int sign)
{
	for (enum cfs_measure m = 0; m < CFS_MEASURES; m++)
		to->v[m] += (uint64_t)sign * more->v[m];
}

struct cfs_limit { /* NOLINT(clang-analyzer-optin.performance.Padding): grouped by use */
	enum cfs_limit_kind kind;
	bool changing; /* a removal or a clone is under way below it */
	uint64_t volume, id; /* volume 0 for a directory */
	struct cfs_usage usage; /* with what other shards have last reported */
	/* These are for a directory; see slices.h. */
	bool spans; /* its tree continues behind a junction */
	bool borrowed; /* it is on another shard, and this one may use `slice` */
	struct cfs_amount here, slice; /* the first is the usage on this shard */
};

/* Whether any limit may apply on this shard. */
bool cfs_meta_has_limits(const struct cfs_meta *m);

/* Return: how many limits apply, of which @ret gets up to @max, innermost first; or -errno. */
int cfs_meta_limits(struct cfs_meta *m, const struct cfs_account *account, struct cfs_limit *ret,
		    unsigned max);

/* What a request adds to an account, at most. */
struct cfs_demand {
	struct cfs_account account;
	uint64_t bytes, inodes;
	uint64_t ino, alloc; /* of the file that grows, if any */
	bool verify; /* it has been charged already, and must be within the limits */
	bool replaces[CFS_MEASURES]; /* no more than was freed, so only spanning quotas apply */
};

/* No demand, but the inode's account and size. A directory gives the account of its contents. */
bool cfs_meta_account(struct cfs_meta *m, uint64_t ino, struct cfs_demand *ret);
/* False if the request adds nothing. Not for COMMIT. */
bool cfs_meta_demand(struct cfs_meta *m, uint16_t opcode, const void *body, uint32_t len,
		     struct cfs_demand *ret);
bool cfs_meta_commit_demand(struct cfs_meta *m, const struct cfs_commit_item *item,
			    const uint8_t *extents, struct cfs_demand *ret);

/* ---- background work. These find the first at or after *id, and return false if there is none ---- */

bool cfs_meta_next_job(struct cfs_meta *m, uint64_t *id, struct cfs_tree_job *ret);
bool cfs_meta_next_deleted(struct cfs_meta *m, uint64_t *id, uint32_t *ret_slot, bool *ret_reaped);
/* Whether the snapshot has more than @records saved records. */
bool cfs_meta_saves_more(struct cfs_meta *m, uint64_t epoch, unsigned records);
/* A volume with trash: how long it keeps entries, and the oldest one's wall or elapsed time. */
bool cfs_meta_next_trash(struct cfs_meta *m, uint64_t *id, uint64_t *ret_oldest_ns,
			 uint64_t *ret_seconds);

struct cfs_schedule_state {
	uint64_t dir, seconds; /* in and out */
	struct cfs_schedule rule;
};
bool cfs_meta_next_schedule(struct cfs_meta *m, struct cfs_schedule_state *s);
/* Whether its next snapshot is due; if so, the record's `due_s`, and for how long it has been. */
bool cfs_meta_schedule_due(struct cfs_meta *m, const struct cfs_schedule_state *s, uint64_t wall_ns,
			   uint64_t elapsed_ns, uint64_t *ret_due_s, uint64_t *ret_late_ns);
/* 0, or why its next snapshot would fail. */
int cfs_meta_schedule_obstacle(struct cfs_meta *m, const struct cfs_schedule_state *s);
/* Whether it has too many snapshots; if so, the oldest. */
bool cfs_meta_schedule_surplus(struct cfs_meta *m, const struct cfs_schedule_state *s,
			       struct cfs_entry_name *ret_name);
/* Whether an administrator has set it. */
bool cfs_meta_schedule_is_protected(struct cfs_meta *m, const struct cfs_schedule_state *s);

typedef void cfs_removable_fn(void *arg, uint64_t dir, const char *name, uint32_t len, bool is_dir);
/**
 * cfs_meta_removable() - report up to @max files and empty directories of a job's tree.
 * @dir: where the last call ended, or any other number
 * Return: the count, which may be 0 although the search goes on; -ENOENT if the tree is gone; or -errno.
 */
int cfs_meta_removable(struct cfs_meta *m, uint64_t job, uint64_t *dir, unsigned max,
		       cfs_removable_fn *fn, void *arg);

#endif
