/* SPDX-License-Identifier: MIT */
/*
 * fsck_i.h - checks the data of a server that is not running. Results are as in offline.h.
 *
 *   fsck.c          the order of the steps, for each kind of server
 *   fsck_targets.c  every target by itself, and whether its damaged records are still needed
 *   fsck_node.c     starts a single server without a network, which applies its log
 *   fsck_state.c    opens a shard's state, and stores a repaired one
 *   fsck_meta.c     checks and repairs it, by the same steps for every shard
 *   fsck_objects.c  its extents against the objects on the targets
 *   fsck_s3.c       its blobs against the bucket
 *   fsck_shards.c   finds the added shards, and decides which may be repaired
 *   fsck_garbage.c  objects that nothing refers to
 *
 * Memory grows with the number of objects, and with the number of inodes of the largest shard.
 */
#ifndef CFS_SERVER_OFFLINE_FSCK_I_H
#define CFS_SERVER_OFFLINE_FSCK_I_H

#include "ring/loop.h"
#include "server/meta/meta.h"
#include "server/offline/console.h"
#include "server/offline/journal_io.h"
#include "server/store/store.h"

#include <inttypes.h>
#include <stdio.h>

#define fsck_fail(f, ...) cfs_console_fail((f)->params->console, __VA_ARGS__)

struct cfs_fsck_object {
	struct cfs_oid oid;
	uint32_t len;
	uint32_t target; /* index in the configuration */
	bool used;
};

struct cfs_fsck_damage {
	struct cfs_store_finding found;
	bool replaced; /* an intact record of the object exists too */
	bool needed; /* by a file or a checkpoint */
};

struct cfs_fsck_shard {
	struct cfs_fsck *fsck;
	uint32_t id;
	struct cfs_meta *meta;
	bool is_private; /* `meta` is a copy in `scratch`, and not the member's working copy */
	bool authoritative; /* the shard's only current metadata: it may be repaired, and defines garbage */
	struct cfs_journal_io journal; /* that of shard 0 is opened only to store a repair */
	uint64_t committed; /* the highest index that the table or the working copy has seen */
	char scratch[PATH_MAX]; /* empty: not made */
	uint64_t named; /* the inode whose path is in `name` */
	char name[PATH_MAX];
};

struct cfs_fsck {
	const struct cfs_fsck_params *params;
	const struct cfs_config *config; /* that of `params` */
	struct cfs_fsck_totals *totals;
	uint64_t reported; /* findings */
	struct cfs_loop *loop;
	struct cfs_store *stores[CFS_NODE_TARGETS_MAX];
	struct cfs_dev *devs[CFS_NODE_TARGETS_MAX];
	uint32_t target_ids[CFS_NODE_TARGETS_MAX];
	struct cfs_fsck_shard root; /* shard 0; without `meta` on a storage node */
	struct cfs_map *map; /* NULL: all targets of the cluster are here */
	int shards_rc; /* a failure to repair an added shard, or to check its blobs */
	/* A bit for each shard. */
	uint64_t shards_checked; /* its extents were compared */
	uint64_t shards_collected; /* its unused objects are garbage */
	uint64_t shards_held; /* they are, but await the acceptance of a recovery */
	uint64_t missing; /* extents without the replica that should be here */
	uint64_t left_over; /* extents whose object is evicted, but still here */
	struct cfs_fsck_damage *damaged;
	size_t n_damaged, cap_damaged;
	struct cfs_fsck_object *objects; /* sorted */
	size_t n_objects, cap_objects;
};

/* fsck.c */
void cfs_fsck_report(struct cfs_fsck *f, enum cfs_fsck_finding kind, const char *fmt, ...)
	CFS_PRINTF(3, 4);

/* fsck_targets.c */
/* Damaged records of objects are reported later, when it is known whether they are needed. */
int cfs_fsck_scan_targets(struct cfs_fsck *f);
/* After cfs_fsck_list_objects(): finds the damaged records that an intact one replaces. */
void cfs_fsck_sort_damaged(struct cfs_fsck *f);
/* A file has this object. Return: whether it is damaged. */
bool cfs_fsck_need_object(struct cfs_fsck *f, const struct cfs_oid *oid);
void cfs_fsck_report_damaged(struct cfs_fsck *f);

/* fsck_state.c. These return 0, or -errno with one line in the `why` of `journal`. */
int cfs_fsck_open_root(struct cfs_fsck_shard *s, const char *dir);
/* Of an added shard: with all entries of its log, committed or not. Raises `committed`. */
int cfs_fsck_open_member(struct cfs_fsck_shard *s);
/* Before `meta` is changed. It replaces `meta`. */
int cfs_fsck_make_private(struct cfs_fsck_shard *s);
/* Makes a private `meta` all that the journal of an only voter has. */
int cfs_fsck_store_state(struct cfs_fsck_shard *s);
/* Also after a failure to open it. */
void cfs_fsck_close_shard(struct cfs_fsck_shard *s);

/* fsck_meta.c */
/* Return: 0, CFS_OFFLINE_FAILED, or another -errno without a line if the metadata is unreadable. */
int cfs_fsck_check_shard(struct cfs_fsck_shard *s);
/* Prints the `why` of `journal`. */
int cfs_fsck_fail_repair(const struct cfs_fsck_shard *s);

/* fsck_objects.c */
int cfs_fsck_list_objects(struct cfs_fsck *f);
struct cfs_fsck_object *cfs_fsck_find_object(const struct cfs_fsck *f, const struct cfs_oid *oid);
/* Marks the objects of all extents as used. Return: 0 or -errno, without a line. */
int cfs_fsck_check_extents(struct cfs_fsck_shard *s);
/* Valid until the next call. */
const char *cfs_fsck_file_name(struct cfs_fsck_shard *s, uint64_t ino);

/* fsck_s3.c. It changes neither the metadata nor the bucket. */
int cfs_fsck_check_s3(struct cfs_fsck_shard *s);

/* fsck_shards.c: checks each member of an added shard whose journal is on the open targets. */
void cfs_fsck_check_shards(struct cfs_fsck *f);

/* fsck_garbage.c */
/* For an authoritative shard, after its extents: the objects that it does not track are garbage. */
void cfs_fsck_find_garbage(const struct cfs_fsck_shard *s);
/* Reports that of all shards, and deletes it in a repair. */
int cfs_fsck_collect_garbage(struct cfs_fsck *f);

#endif
