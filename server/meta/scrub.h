/* SPDX-License-Identifier: MIT */
/*
 * scrub.h - passes that compare the state with its digest (docs/internals/deletion.md).
 *
 * Whoever concludes from the state that something may be deleted waits for a pass that begins
 * afterwards. All calls are on the state's thread, and may commit its open group of entries.
 */
#ifndef CFS_SERVER_META_SCRUB_H
#define CFS_SERVER_META_SCRUB_H

#include "server/meta/meta.h"

/* What has been concluded. Each kind is followed by the two numbers that identify it. */
enum cfs_verdict_kind {
	CFS_VERDICT_UNNEEDED, /* the object's owner and sequence number */
	CFS_VERDICT_DEAD_BLOB, /* its ID, and the index of its death */
	CFS_VERDICT_UNNEEDED_KEYS, /* a hash of their names in the bucket, and their count */
	CFS_VERDICT_POINT, /* the ID of a recovery point, which has what the state had */
	CFS_VERDICT_TRASH_AGE, /* a volume, and how long it keeps its trash */
	CFS_VERDICT_SCHEDULE, /* a hash of a rule, and how many snapshots it keeps */
};

/*
 * @wake is called when a pass is wanted or a read has met damage. Its owner later calls
 * cfs_meta_scrub_step() until that is over. Without one, a wanted pass is made at once.
 */
void cfs_meta_set_scrubber(struct cfs_meta *m, void (*wake)(void *arg), void *arg);
/*
 * Begins a pass if none is running, and reads 256 KiB; on a shard with a mirror it also checks their
 * ranges (db/ranges.h). Returns -EAGAIN while one is running or wanted, and otherwise 0, -EUCLEAN
 * for a damaged state, or another -errno.
 */
int cfs_meta_scrub_step(struct cfs_meta *m);
/* Whether some records from below format level 6 have no checksum yet (db/checksum.h). */
bool cfs_meta_lacks_checksums(const struct cfs_meta *m);
/*
 * While that is so, after each step: adds the next ones, and wants the pass that proves them right.
 * Returns -EAGAIN, or a failure as a step does.
 */
int cfs_meta_add_checksums(struct cfs_meta *m);
/* A whole pass; blocking. Returns as above. */
int cfs_meta_verify(struct cfs_meta *m);
/* Asks for a pass, because a record or an image looks damaged. */
void cfs_meta_suspect(struct cfs_meta *m);
/* Nothing is confirmed from now on, and the next start rebuilds the state. */
void cfs_meta_distrust(struct cfs_meta *m);
bool cfs_meta_is_damaged(const struct cfs_meta *m);
uint64_t cfs_meta_passes(const struct cfs_meta *m);

/* Whether a pass has confirmed this verdict since it was first reached. If not, one is wanted. */
bool cfs_meta_confirms(struct cfs_meta *m, enum cfs_verdict_kind kind, uint64_t a, uint64_t b);
/* The same for the entry of the dead list with this key. */
bool cfs_meta_confirms_death(struct cfs_meta *m, uint64_t key);

#endif
