/* SPDX-License-Identifier: MIT */
/*
 * wire_rollback.h - the QUERY and CONTROL actions of a rollback job (docs/internals/volumes.md).
 * They fail with EINVAL below format level 3, as on servers that do not know them.
 *
 * CFS_CONTROL_ROLLBACK makes the directory `ino`, or only its entry `name`, equal to that of `source`.
 * `backup` is `ino` in the backup, a snapshot of it or of a directory above, or 0. The job overwrites
 * and removes only what the backup has. The reply has the job.
 *   EXDEV   `source` is not the directory that a snapshot has at the path of `ino`
 *   EBUSY   another rollback is running in that tree
 *   EDQUOT  the snapshot's version exceeds a directory limit at or above `ino`
 *   EMLINK  the caller or the shard has too many jobs
 *
 * CFS_CONTROL_ROLLBACK_END deletes the job `id` of `ino` if it has finished. Otherwise the job
 * completes the files that it has begun, and finishes with ECANCELED. A finished job is also deleted
 * after one to two minutes.
 *
 * CFS_QUERY_ROLLBACK describes the job `id` of `ino`. With `id` 0 it finds the caller's running job
 * for the same `source` and `name`. ENOENT: there is none.
 */
#ifndef CLAUDEFS_WIRE_ROLLBACK_H
#define CLAUDEFS_WIRE_ROLLBACK_H

#include <claudefs/wire_volume.h>

#define CFS_USER_ROLLBACKS_MAX 8u /* of a caller who is not privileged */
#define CFS_ROLLBACKS_MAX 512u /* of all such callers; as many again for privileged ones */
#define CFS_ROLLBACK_MISSES_MAX 1000u /* that a job lists; it counts all */

/*
 * With `miss` 0, the name of the backup follows. With `miss` N, the path of the Nth entry that a
 * finished job could not restore follows, relative to `ino`. `status` is then the reason:
 *   EACCES, EPERM  the caller lacks the right, or an inode is immutable
 *   EDQUOT         it exceeds a limit
 *   EBUSY          it has been written since the backup
 *   EXDEV          it is a nested volume, now or in the snapshot
 *   ETXTBSY        the snapshot lacks this directory, which has snapshots of its own
 *   EEXIST         the snapshot has it under another name, which could not be restored
 *   EMLINK         a hard link would cross the boundary of a limit
 */
struct cfs_rollback_rep {
	cfs_le64 id;
	cfs_le64 finished;
	cfs_le64 status; /* of the job: 0, ECANCELED, ENOSPC, or ESTALE if a snapshot was deleted */
	cfs_le64 bytes, inodes; /* restored so far */
	cfs_le64 misses;
	cfs_le64 examined; /* changed inodes and directory entries */
};
_Static_assert(sizeof(struct cfs_rollback_rep) == 56, "cfs_rollback_rep");

#endif
