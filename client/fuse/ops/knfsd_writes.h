/* SPDX-License-Identifier: MIT */
/*
 * knfsd_writes.h - keeps the writers of one file from holding all threads of the kernel's NFS server.
 *
 * A WRITE or FSYNC holds the inode's lock while it waits for the file's lease, and the other threads
 * queue for that lock unseen. So the waiting request itself gives up, as for a killed caller, and
 * gets EAGAIN, which NFS clients see as "try again". The file's next requests get it at once, until
 * one may try again. Thread-safe.
 */
#ifndef CFS_CLIENT_FUSE_OPS_KNFSD_WRITES_H
#define CFS_CLIENT_FUSE_OPS_KNFSD_WRITES_H

#include <stdint.h>

struct cfs_op;

/* By inode hash. Of two files with one slot, the one that gave up last has it. */
#define CFS_KNFSD_DEFERRALS 1024u

/* Starts as zeros. The fields are atomic; a torn pair only defers a request. */
struct cfs_knfsd_deferral {
	uint64_t ino;
	uint64_t until_ns;
};

/*
 * Before any caller writes or syncs @ino, or opens it only for writing, as a COMMIT does. Return: 0,
 * or EAGAIN, which is the reply. Call cfs_knfsd_write_end() in either case.
 */
int cfs_knfsd_write_begin(const struct cfs_op *op, uint64_t ino);
/* @err: the request's errno, or 0. Returns the one for the reply. */
int cfs_knfsd_write_end(const struct cfs_op *op, uint64_t ino, int err);

#endif
