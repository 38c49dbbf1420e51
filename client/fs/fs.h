/* SPDX-License-Identifier: MIT */
/*
 * fs.h - the file system's operations, on inode numbers and open files.
 *
 * A front end (front.h) calls cfs_op_begin(), one operation, delivers the result, and calls
 * cfs_op_end(). Operations return 0 or an errno, and check no permissions.
 *
 * An operation marked "guarded" returns success inside a guard, which lasts until cfs_op_end().
 * No recall is answered meanwhile, so the front end can cache the result without missing an
 * invalidation. It must not block inside a guard.
 */
#ifndef CFS_CLIENT_FS_H
#define CFS_CLIENT_FS_H

#include "client/core/payload.h"
#include "client/fs/front.h"
#include "client/fs/op.h"

#include <fcntl.h>
#include <sys/statvfs.h>

/* ---- names ---- */

/* What a lookup returns for a file that other clients may be writing. It has no timeout. */
enum cfs_lookup_attr {
	CFS_LOOKUP_CURRENT, /* the size and times that the writers report, for which it waits */
	CFS_LOOKUP_STORED, /* the stored ones, for a caller that holds the directory's lock */
};

/* Guarded. An absent name succeeds with inode number 0. @name may be "." or "..". */
int cfs_fs_lookup(struct cfs_op *op, uint64_t dir, const char *name, enum cfs_lookup_attr want,
		  struct cfs_entry *ret_entry);
/* The target stays valid until this thread's next operation. */
int cfs_fs_readlink(struct cfs_op *op, uint64_t ino, const char **ret_target);
/* Guarded. mknod, mkdir and symlink. */
int cfs_fs_make(struct cfs_op *op, struct cfs_mk *mk, struct cfs_entry *ret_entry);
/* Guarded. */
int cfs_fs_link(struct cfs_op *op, uint64_t ino, uint64_t dir, const char *name,
		struct cfs_entry *ret_entry);
/* Guarded. unlink or rmdir. */
int cfs_fs_remove(struct cfs_op *op, uint64_t dir, const char *name, bool rmdir);
/* Guarded. @flags: as for renameat2(2). */
int cfs_fs_rename(struct cfs_op *op, uint64_t old_dir, const char *old_name, uint64_t new_dir,
		  const char *new_name, unsigned flags);

/* ---- attributes ---- */

struct cfs_setattr {
	uint32_t valid; /* CFS_SA_* */
	uint32_t mode, uid, gid;
	uint64_t size;
	struct cfs_time atime, mtime, ctime;
	bool unprivileged; /* a truncation clears the set-id bits */
	bool sync; /* the size and the mtime must not wait for a write-back */
};

/* Guarded. @fh may be NULL. */
int cfs_fs_getattr(struct cfs_op *op, uint64_t ino, struct cfs_fh *fh, struct cfs_entry *ret_entry);
/* Guarded. The same for an inode that is named by a file handle: ESTALE once it is removed. */
int cfs_fs_resolve(struct cfs_op *op, uint64_t ino, struct cfs_entry *ret_entry);
/* Guarded. @fh is the open file of an ftruncate(2), or NULL. */
int cfs_fs_setattr(struct cfs_op *op, uint64_t ino, struct cfs_fh *fh,
		   const struct cfs_setattr *set, struct cfs_entry *ret_entry);
/* Sets or clears CFS_IF_IMMUTABLE. Dirty data is stored first. */
int cfs_fs_set_immutable(struct cfs_op *op, uint64_t ino, bool immutable);
/*
 * Sets the enum cfs_pool_id of new data. The front end has checked ownership. EINVAL: @pool is
 * unknown; EOPNOTSUPP: the cluster does not have it.
 */
int cfs_fs_set_layout(struct cfs_op *op, uint64_t ino, uint32_t pool);
/*
 * Shows the tightest directory quota above @ino, or above the top directory if that is 0. Without a
 * timely answer it repeats the last one for @ino. If it has none, it fails for the top directory
 * after 5 s, and waits like any request for other inodes.
 */
int cfs_fs_statfs(struct cfs_op *op, uint64_t ino, struct statvfs *ret_stat);
/* Fetches an answer for the root, which a first call during a failover can repeat. */
void cfs_fs_statfs_prime(struct cfs_client *c);

/* The value, or the list of names, stays valid until this thread's next operation. */
int cfs_fs_getxattr(struct cfs_op *op, uint64_t ino, const char *name, struct iovec *ret_value);
int cfs_fs_listxattr(struct cfs_op *op, uint64_t ino, struct iovec *ret_names);

struct cfs_setxattr {
	const char *name;
	const void *value;
	size_t size;
	uint32_t flags; /* XATTR_CREATE, XATTR_REPLACE or CFS_XATTR_REMOVE */
	bool kill_sgid; /* an access ACL is set by a caller outside the file's group */
};

int cfs_fs_setxattr(struct cfs_op *op, uint64_t ino, const struct cfs_setxattr *set);

/* ---- directories ---- */

enum { CFS_COOKIE_DOT = 1, CFS_COOKIE_DOTDOT };

struct cfs_listed {
	const char *name;
	uint64_t ino, cookie;
	uint32_t mode; /* type bits */
	struct cfs_entry *entry; /* NULL unless attributes were asked for and may be cached */
};

/* Receives a listing, partly inside a guard. */
struct cfs_listing {
	bool plus; /* with attributes */
	bool speculative; /* the program has not asked for them */
	bool (*fits)(const struct cfs_listing *listing, const char *name);
	void (*add)(struct cfs_listing *listing, const struct cfs_listed *item);
	unsigned n_added;
	uint64_t stamp; /* out: the cfs_op_stamp() for which the entries are valid, or 0 */
	bool lacks_attrs; /* out: many entries so far came without attributes */
};

int cfs_fs_opendir(struct cfs_op *op, uint64_t ino, int flags, struct cfs_fh **ret_fh);
/* Guarded. Lists from @cookie on, 0 being the start. Nothing is added at the end. */
int cfs_fs_readdir(struct cfs_op *op, struct cfs_fh *fh, uint64_t cookie,
		   struct cfs_listing *listing);

/* ---- files ---- */

struct cfs_open {
	int flags; /* of open(2) */
	bool unprivileged; /* O_TRUNC clears the set-id bits */
	struct cfs_fh *fh; /* out; ends with cfs_fh_put() */
	struct cfs_attr attr; /* out: before any truncation */
};

int cfs_fs_open(struct cfs_op *op, uint64_t ino, struct cfs_open *open);
/*
 * Creates and opens a file, or an unnamed one. If the name exists, the result is EEXIST with
 * O_EXCL. Otherwise it is ESTALE, so that the front end checks permissions and opens it.
 */
int cfs_fs_create(struct cfs_op *op, struct cfs_mk *mk, struct cfs_open *open);
/* Guarded. Must follow a successful cfs_fs_create(). */
void cfs_fs_created(struct cfs_op *op, struct cfs_mk *mk, struct cfs_entry *ret_entry);
/* At each close(2): releases the POSIX locks of @lock_owner and reports write-back errors. */
int cfs_fs_flush(struct cfs_op *op, struct cfs_fh *fh, uint64_t lock_owner);
/* At the last one, before cfs_fh_put(). @flock_owner is NULL if flock(2) was never used. */
void cfs_fs_release(struct cfs_op *op, struct cfs_fh *fh, const uint64_t *flock_owner);
int cfs_fs_fsync(struct cfs_op *op, struct cfs_fh *fh);
/* Stores all dirty data and pending operations. @seen: as for cfs_data_sync_all(). */
int cfs_fs_sync(struct cfs_client *c, uint32_t *seen);
/* The same before an unmount. False after the unmount timeout without progress. */
bool cfs_fs_drain(struct cfs_client *c);

struct cfs_io {
	struct cfs_payload *payload;
	size_t size;
	uint64_t off;
	unsigned how; /* CFS_DATA_* */
	bool unprivileged; /* clears the set-id bits */
};

/* The halves of cfs_fs_write(), for a front end that places appends itself. */
int cfs_fs_admit_write(struct cfs_op *op, struct cfs_fh *fh, struct cfs_io *io);
/* With @how added to io->how. Returns as cfs_data_write(). */
int64_t cfs_fs_store(struct cfs_inode *inode, const struct cfs_io *io, unsigned how);

/* These return a byte count or an offset, or -errno. @buf is aligned to 4096 bytes. */
/* @direct: as with O_DIRECT. */
int64_t cfs_fs_read(struct cfs_op *op, struct cfs_fh *fh, void *buf, size_t size, uint64_t off,
		    bool direct);
int64_t cfs_fs_write(struct cfs_op *op, struct cfs_fh *fh, const struct cfs_io *io);
int64_t cfs_fs_copy(struct cfs_op *op, struct cfs_fh *in, uint64_t in_off, struct cfs_fh *out,
		    uint64_t out_off, uint64_t len);
int64_t cfs_fs_seek(struct cfs_op *op, struct cfs_fh *fh, off_t off, int whence);
/*
 * Must follow a successful write. With @sync the data is durable afterwards.
 * @loss_mark: from cfs_data_loss_mark(), before the write
 */
int cfs_fs_written(struct cfs_op *op, struct cfs_fh *fh, bool sync, uint32_t loss_mark);
int cfs_fs_fallocate(struct cfs_op *op, struct cfs_fh *fh, int mode, off_t off, off_t len);

/* ---- locks ---- */

/* The result comes through cfs_front_ops.lock_done(), possibly before the call returns. */
enum { CFS_LOCK_PENDING = -1 };

/* Ranges are relative to the start of the file. */
int cfs_fs_getlk(struct cfs_op *op, struct cfs_fh *fh, uint64_t owner, struct flock *lock);
int cfs_fs_setlk(struct cfs_op *op, struct cfs_fh *fh, uint64_t owner, const struct flock *lock,
		 bool sleep);
/* With CFS_LF_RECLAIM, in a client that takes no lock leases. */
int cfs_fs_reclaim_lock(struct cfs_op *op, struct cfs_fh *fh, uint64_t owner,
			const struct flock *lock);
int cfs_fs_flock(struct cfs_op *op, struct cfs_fh *fh, uint64_t owner, int how);

#endif
