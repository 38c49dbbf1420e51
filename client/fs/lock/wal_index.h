/* SPDX-License-Identifier: MIT */
/*
 * wal_index.h - confines an SQLite database in WAL mode to one machine at a time. Thread-safe.
 *
 * SQLite keeps the index of its log in a shared mapping of NAME-shm, which it never syncs. Each
 * user holds a read lock on byte 128 of that file, the *guard*. A user that finds the guard free
 * takes it exclusively, has the index rebuilt, and then converts the lock. All others trust the
 * index as they find it.
 *
 * A second machine would trust an index that lacks the first one's commits, and overwrite them.
 * Coherent mappings would not help: a crash of one machine takes its latest index with it, and
 * the others would go on without a rebuild. So only a machine that holds the guard already gets a
 * read lock on it. SQLite repeats a refused lock for 10 s, so short uses take turns.
 */
#ifndef CFS_CLIENT_WAL_INDEX_H
#define CFS_CLIENT_WAL_INDEX_H

#include <claudefs/wire.h>
#include <stdbool.h>

struct cfs_fh;
struct cfs_op;

/*
 * Finds out whether @lock takes a guard, before it is requested. Returns 0 or a negative errno.
 * The functions below rely on this call, and make no request.
 */
int cfs_wal_index_examine(struct cfs_op *op, const struct cfs_fh *fh,
			  const struct cfs_lock_req *lock, bool *ret_takes_guard);
/*
 * False if @lock must be refused. Ask again after the grant, and before it is recorded: the guard
 * may have passed to another machine in between.
 */
bool cfs_wal_index_admits(struct cfs_op *op, const struct cfs_fh *fh,
			  const struct cfs_lock_req *lock);
/* @lock has been granted and admitted. */
void cfs_wal_index_granted(const struct cfs_fh *fh, const struct cfs_lock_req *lock);

#endif
