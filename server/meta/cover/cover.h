/* SPDX-License-Identifier: MIT */
/*
 * cover.h - a snapshot of a directory of automatic volumes *covers* the volumes below it: each gets
 * a snapshot of the same name, and loses it with the original. Format level 3.
 *
 * A cover is named by its origin, which is 0 on the original's shard, and by the original's epoch.
 *
 * type     key                  value
 * COVER    origin, epoch        cfs_cover, the name, and the absolute path: work that is left
 * COVERED  origin, epoch, root  cfs_covered. Root 0 has the result on this shard, once it is known.
 *                               With epoch 0 too, `epoch` is the origin's highest that has arrived
 * MISSED   root                 cfs_missed: the last cover could not take this volume's snapshot
 */
#ifndef CFS_SERVER_META_COVER_COVER_H
#define CFS_SERVER_META_COVER_COVER_H

#include "server/meta/volume/volume.h"

#include <claudefs/wire_shard.h>

#define CFS_LOG_COVER 0x1024u /* body: cfs_cover_step */

struct cfs_cover_id {
	uint64_t origin, epoch;
};

struct cfs_cover {
	uint64_t dropping;
	uint64_t local; /* work is left on this shard */
	uint64_t shards; /* a bit for each other shard that has yet to answer */
	uint64_t dir; /* on the original's shard, else 0 */
	uint64_t frontier; /* later volumes are left out */
	uint64_t seconds; /* of the schedule, or 0 */
	uint64_t result; /* CFS_SNAP_INCOMPLETE and CFS_SNAP_PARTIAL */
	uint64_t since_ns; /* elapsed time */
	uint64_t name_len;
	uint64_t by_path; /* it reaches other shards, where the path identifies the directory */
};

struct cfs_covered {
	uint64_t epoch; /* of the volume's snapshot; 0: it has none */
	uint64_t result;
};

struct cfs_missed {
	struct cfs_cover_id by;
	uint64_t status;
};

enum cfs_cover_step_kind : uint64_t {
	CFS_COVER_ACCEPT, /* another shard's; `value`: seconds; `root` bytes of name and a path follow */
	CFS_COVER_ACCEPT_DROP,
	CFS_COVER_VOLUME, /* takes or drops the snapshot of the volume `root` */
	CFS_COVER_DONE, /* on this shard */
	CFS_COVER_ANSWERED, /* by the shards in `root`, with the result `value` */
};

struct cfs_cover_step {
	cfs_le64 kind, origin, epoch;
	cfs_le64 root, value;
	cfs_le64 dropping; /* the last three kinds are for this phase */
};

struct cfs_cover_state {
	struct cfs_cover_id id;
	struct cfs_cover cover;
	uint32_t text_len;
	char text[CFS_NAME_MAX + CFS_JUNCTION_PATH_MAX]; /* the name, and the path */
};

static inline uint64_t cfs_cover_origin(uint64_t shard, uint64_t life)
{
	return life * CFS_SHARDS_MAX + shard + 1;
}

/* These read the applied state, and take an error for "no". */

/* The first unfinished cover at or after s->id. */
bool cfs_meta_next_cover(struct cfs_meta *m, struct cfs_cover_state *s);
/*
 * Examines the first volume at or after *root.
 * Return: 1 if the cover has work there, 0 if not, or -ENOENT at the end.
 */
int cfs_meta_cover_next_volume(struct cfs_meta *m, const struct cfs_cover_state *s, uint64_t *root);
/* Whether the cover's directory is behind a junction, whose rename would change its path. */
bool cfs_meta_cover_is_anchored(struct cfs_meta *m, const struct cfs_cover_state *s);

enum cfs_cover_progress { CFS_COVER_UNKNOWN, CFS_COVER_RUNNING, CFS_COVER_FINISHED };
/* Of a request from another shard. */
enum cfs_cover_progress cfs_meta_cover_progress(struct cfs_meta *m, struct cfs_cover_id id,
						bool dropping, uint64_t *ret_result);
/* Whether @ino is the root of a snapshot that has yet to be taken of some volume, and since when. */
bool cfs_meta_is_covering(struct cfs_meta *m, uint64_t ino, uint64_t *ret_since_ns);
/* The first volume at or after *root that the last cover has missed, and why; 0: it is gone. */
bool cfs_meta_next_missed(struct cfs_meta *m, uint64_t *root, uint32_t *ret_status);

#endif
