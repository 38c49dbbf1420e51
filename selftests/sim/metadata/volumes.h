/* SPDX-License-Identifier: MIT */
/*
 * volumes.h - the simulator's mode --volumes.
 *
 *   content.c       xattrs, owners, FALLOCATE and COPY: requests and model
 *   frozen.c        copies of a tree of the model, and their comparison with the state
 *   volume_model.c  the model of snapshots, volumes, removals and clones
 *   cover_model.c   the model of covers
 *   trash_model.c   the model of the trash
 *   recount.c       recounts totals, and watches the limits
 *   allowance.c     the client's allowances
 *   volume_work.c   the clients' requests, and the final deletion of everything
 */
#ifndef CFS_SELFTESTS_SIM_VOLUMES_H
#define CFS_SELFTESTS_SIM_VOLUMES_H

#include "server/meta/volume/volume.h"

enum { XATTRS = 2, OWNERS = 3, LIMITS_MAX = 8, SCHEDULE_KEEP_MAX = 2, FROZEN_NAMES = 6 };
enum { SNAPSHOT_NAME_BYTES = 40 };

struct apply;
struct client_s;
struct errs;
struct file_ent;
struct inode;

/* Each seed uses a subset, because one feature can hide the bugs of another. */
enum feature {
	USE_SNAPSHOTS = 1,
	USE_SCHEDULES = 2,
	USE_VOLUMES = 4,
	USE_LIMITS = 8,
	USE_TRASH = 16,
	USE_CLONES = 32,
	USE_REMOVE = 64,
	USE_CLEANUP = 128,
};

/* What a run has covered. */
enum event {
	EV_CONTENT,
	EV_SNAPSHOT,
	EV_SNAPSHOT_DIRTY,
	EV_SNAPSHOT_COPY,
	EV_SCHEDULED,
	EV_SHARED_SLOT,
	EV_COVERED,
	EV_UNCOVERED,
	EV_CONVERTED,
	EV_UNDONE,
	EV_REMOVED,
	EV_CLONED,
	EV_UNDELETED,
	EV_EXPIRED,
	EV_OVER_BOUND,
	EV_BEQUEATHED,
	EV_SPREAD,
	EV_REFUSED,
	EV_ALLOWED,
	EV_TRIMMED,
	EV_RECLAIMED,
	EV_EMPTIED,
	EVENTS,
};

/* The attributes that a copy keeps, beside mode and size. */
struct extras {
	uint64_t xattrs[XATTRS]; /* hashes of the values; 0: absent */
	uint32_t xattr_lens[XATTRS];
	uint32_t uid, gid;
};

struct frozen_node {
	uint64_t ino, size;
	uint32_t mode, nlink;
	bool stub;
	struct extras extras;
	uint8_t *data;
	unsigned ents[FROZEN_NAMES]; /* indexes; 0: absent */
	unsigned above; /* the index of a directory's parent, or 0 */
	/* Hashes that are learnt from the live tree, or 0: of the holes; of times, `alloc` and `change`. */
	uint64_t layout, stamps;
};

/* The first node is the top. */
struct frozen {
	struct frozen_node *nodes;
	unsigned n;
};

struct snapshot {
	uint64_t dir;
	uint32_t slot;
	bool deleted, scheduled;
	char name[SNAPSHOT_NAME_BYTES];
	uint64_t epoch, requested_ns, taken_ns;
	struct frozen tree;
	struct frozen volume; /* only if its slot was used before: late requests reach all of that */
	bool covering; /* its cover is being taken or dropped */
	const struct snapshot *original; /* whose cover has taken it */
	uint64_t *visited; /* the volumes that its cover has taken or missed */
	unsigned n_visited;
};

struct clone {
	uint64_t id, dir;
	bool ended;
	const struct snapshot *source; /* NULL: the live tree */
	const struct frozen *tree; /* of that snapshot */
	struct frozen own; /* of the live tree */
	unsigned top;
};

struct trash_entry {
	uint64_t id; /* 0 until the state has shown it */
	uint64_t volume, dir, ino, time_ns;
	unsigned name;
	bool link;
	bool automatic; /* it was a volume in a directory of automatic volumes */
	bool optional; /* the model does not know whether the trash was on */
	bool droppable;
	uint64_t elapsed_ns;
	struct trash_scope {
		uint64_t id; /* a hash of its owner and a limit that applied */
		uint64_t max_entries, max_bytes;
	} scopes[LIMITS_MAX];
	unsigned n_scopes;
	uint64_t bytes; /* learnt from the state */
	bool may_grow;
};

struct limit {
	enum cfs_limit_kind kind;
	uint64_t dir, id; /* dir 0: free */
	struct cfs_usage usage;
	uint64_t lent_bytes, lent_ns; /* freed by requests that were put off, and when last */
	uint64_t since_ns; /* what was promised until then may exceed it */
};

struct volumes {
	unsigned features; /* enum feature */
	bool on, cleaning;
	struct snapshot **snapshots;
	struct clone *clones;
	struct trash_entry *trash;
	uint64_t trash_trimmed;
	bool scopes_unknown; /* an entry was added under a limit while volumes were changing */
	uint64_t *touched;
	unsigned n_snapshots, n_clones, n_trash, n_touched;
	struct limit limits[LIMITS_MAX];
	unsigned inodes; /* at the last recount */
	uint64_t converting;
	uint64_t last_index; /* in the model's table of inodes */
	/* Of the log entry that is being applied: */
	bool reshaped; /* a volume begins or ends */
	bool stepped; /* the conversion has had a step */
	bool put_off; /* a request has only freed some of the extents that it replaces */
	bool unadmitted; /* usage may grow without having been admitted */
	uint64_t promised_ns; /* the earliest time at which its growth was admitted */
};

void volumes_count(enum event event);
bool volumes_report(void); /* true if every event has occurred */

/* content.c */
extern const char *const xattr_names[XATTRS];
uint64_t xattr_hash(const void *value, size_t len);
void content_work(struct client_s *c, unsigned t);
void content_apply(struct apply *a, struct errs *e);

/* frozen.c. A nested volume becomes a stub */
struct frozen frozen_take(const struct apply *a, uint64_t top);
struct frozen frozen_take_volume(const struct apply *a, uint64_t root); /* removals included */
bool frozen_has_stub(const struct frozen *tree, unsigned top);
void frozen_free(struct frozen *tree);
int frozen_find(const struct frozen *tree, uint64_t ino); /* -1: absent */
void frozen_compare(struct cfs_meta *m, const struct frozen *tree, uint32_t slot);
/* Adds the copy of a node, which the state has under that name, to the model. */
void frozen_adopt(struct apply *a, const struct frozen *tree, unsigned top, struct inode *dir,
		  unsigned name);
void live_compare(struct cfs_meta *m, const struct inode *in);
uint64_t state_lookup(struct cfs_meta *m, uint64_t dir, const char *name); /* 0: absent */

/* volume_model.c */
void volumes_begin(void);
void volumes_free(void);
bool volumes_leader_record(struct apply *a); /* false: it is none of those */
void volumes_snapdir(struct apply *a, struct errs *e);
void volumes_control(struct apply *a, struct errs *e);
void volumes_may_rmdir(const struct inode *dir, struct errs *e);
void volumes_may_cross(const struct inode *from, const struct inode *to, bool sole_name,
		       struct errs *e);
void volumes_touch(const struct apply *a, uint64_t ino);
void volumes_entry_applied(struct cfs_meta *m, uint64_t index);
void volumes_compare(struct cfs_meta *m);
struct inode *dir_above(const struct inode *dir); /* what it is charged to; NULL: it is the root */
struct inode *volume_of(struct inode *dir);
bool is_detached(const struct inode *dir);
void volumes_made_dir(const struct apply *a, struct inode *dir, struct inode *in);
/* The existing snapshot that has an inode with a slot, or NULL. */
const struct snapshot *snapshot_of(uint64_t ino, const struct frozen **ret_tree,
				   unsigned *ret_node);
void snapshot_free_name(uint64_t dir, char name[SNAPSHOT_NAME_BYTES]); /* may add a suffix */
struct snapshot *snapshot_take(const struct apply *a, struct inode *dir, const char *name,
			       uint64_t from_ns);
void snapshot_delete(struct snapshot *s);

/* cover_model.c */
void cover_begin(struct snapshot *s);
void cover_record(const struct apply *a);
void cover_check_reply(uint64_t root, uint64_t from_ns); /* to the request for a snapshot */
void cover_check_ended(void);

/* trash_model.c */
bool trash_is_on(struct cfs_meta *m, uint64_t volume); /* in the state */
struct inode *trash_heir(const struct inode *volume); /* that would take its entries, or NULL */
bool trash_reaches(uint64_t from, uint64_t to); /* the volumes are the same, or entries move so */
void trash_name_lost(struct inode *dir, struct inode *in, unsigned name);
void trash_expire(const struct apply *a, uint64_t volume, uint64_t before_ns, bool by_wall);
void trash_expire_early(const struct apply *a, bool for_space);
void trash_drop(const struct inode *top, uint64_t id);
void trash_undelete(struct apply *a, struct errs *e, struct inode *dir, int name);
void trash_check_bounds(void); /* once the leader has had time */
void trash_compare(struct cfs_meta *m);
unsigned trash_hidden(void); /* inodes that only the trash keeps */

/* recount.c */
void recount(struct cfs_meta *m);
void limit_set(const struct inode *dir, enum cfs_limit_kind kind, const struct cfs_volume_req *req);
bool limits_apply(const struct inode *file); /* false if the model cannot tell */
uint64_t limit_inodes(const struct limit *l); /* the implied one, if it has none */
void limits_record(const struct apply *a);
void limits_compare(struct cfs_meta *m);
void check_no_key_is_left(struct cfs_meta *m);

/* allowance.c */
void allowance_learn(struct file_ent *f, const struct cfs_attr *attr);
bool allowance_covers(struct client_s *c, unsigned t, struct file_ent *f,
		      uint64_t size); /* or asks */
void allowance_reply(struct client_s *c, unsigned t, const struct cfs_msg *msg);
uint64_t allowance_trim(struct client_s *c, struct file_ent *f); /* returns the new ceiling */
void allowance_reclaim(struct client_s *c, struct file_ent *f, struct cfs_lease_item *item);

/* volume_work.c */
uint64_t volumes_some_dir(void);
bool volumes_work(struct client_s *c, unsigned t); /* false: the thread does ordinary work */
void volumes_reply(struct client_s *c, unsigned t, const struct cfs_msg *msg);
/* Ends the schedules and, with USE_CLEANUP, deletes everything. */
bool volumes_clean(struct client_s *c, unsigned t); /* false: nothing is left. @c may be NULL */

#endif
