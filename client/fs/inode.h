/* SPDX-License-Identifier: MIT */
/*
 * inode.h - inodes that this mount has open: what must be known of them beyond their data.
 *
 * An entry lives while it is referenced: by open files and directories, or a call that looks at it. Thread-safe; a
 * leaf lock per inode, taken inside the functions here and by `lock` holders below.
 */
#ifndef CFS_CLIENT_INODE_H
#define CFS_CLIENT_INODE_H

#include "base/htable.h"
#include "client/core/client.h"

#define CFS_LOCK_OWNERS_MAX 65536u	/* of POSIX locks on one inode; more get ENOLCK */

struct cfs_inodes;
struct cfs_lockstate;

/* who has (perhaps) POSIX locks, and by which open file he got them */
struct cfs_lock_owner {
	uint64_t owner;
	const void *fh;
	uint32_t record;		/* persist.h; 0: none */
};

/* A RELEASE that gives up locks. It belongs to the thread that serves it. */
struct cfs_release {
	struct cfs_release *next;
	uint64_t serial;
};

struct cfs_inode {
	struct cfs_hnode node;
	uint64_t ino;
	unsigned refs;			/* under the shard's lock */
	pthread_mutex_t lock;
	struct cfs_data *data;		/* of a regular file, once opened; lives as long as this */
	unsigned n_open;		/* file handles */
	bool inherited;			/* opened by the process before (takeover.h): it may have lost its names since */
	bool only_ours;			/* atomic: made here, and never opened by another session */
	bool orphan;			/* no name any more, kept by us: RELEASE at last close */
	bool is_wal_index;		/* atomic: see wal_index.h */
	bool has_knfsd_locks;		/* atomic: the kernel's NFS server has asked for one */
	uint64_t wal_machine;		/* atomic: the one that took its guard last */
	bool attr_set;
	struct cfs_attr attr;		/* of an open directory: for fstat after it was removed */
	/* the kernel does not wait for RELEASE, so locks of open files may still be here when their close(2) has returned */
	unsigned closing;		/* open files with locks: a close was told of, perhaps the last one */
	struct cfs_release *releasing;	/* those whose RELEASE is being served, the latest first */
	uint64_t n_releases;		/* how many have begun */
	unsigned released;		/* atomic: how often one had been */
	uint64_t closed_ns;		/* the latest of those closes */
	unsigned n_owners, cap_owners;
	struct cfs_lock_owner *owners;
};

int cfs_inodes_create(struct cfs_client *c, struct cfs_inodes **ret_t);
void cfs_inodes_destroy(struct cfs_inodes *t);
struct cfs_lockstate *cfs_inodes_lockstate(struct cfs_client *c);
/* find or make; NULL: no memory */
struct cfs_inode *cfs_inode_get(struct cfs_client *c, uint64_t ino);
struct cfs_inode *cfs_inode_find(struct cfs_client *c, uint64_t ino);
void cfs_inode_put(struct cfs_client *c, struct cfs_inode *i);
/* is it open? This, and the next, end the BPF program's opens of it (front.h: adopt) */
bool cfs_inode_is_open(struct cfs_client *c, uint64_t ino);
/* an unlinked inode stays while it is open: remember to RELEASE it. false: it is not open */
bool cfs_inode_set_orphan(struct cfs_client *c, uint64_t ino);
/* the latest attributes of a directory, which may be open */
void cfs_inode_remember(struct cfs_client *c, const struct cfs_attr *attr);
/*
 * Inodes but regular files that were removed a moment ago: some process may still be in a directory, or have a fifo or
 * device open, which the kernel does not tell us. Their attributes live on here. Bounded; the oldest is forgotten.
 */
void cfs_removed_add(struct cfs_client *c, const struct cfs_attr *attr);
void cfs_removed_change(struct cfs_client *c, const struct cfs_attr *attr);
bool cfs_removed_find(struct cfs_client *c, uint64_t ino, struct cfs_attr *ret_attr);

/*
 * A lock is in the way. It may be that of a file whose close(2) has returned, while its RELEASE is being served, or has not even come.
 * True: one has ended since `released` was read, so that it is worth asking again.
 */
bool cfs_inode_await_release(struct cfs_inode *i, unsigned released, uint64_t until_ns);
/* wait, for 200 ms at most, until open files that were just closed have released their locks on the inode */
void cfs_inode_await_releases(struct cfs_client *c, uint64_t ino);

/* every inode that is open */
void cfs_inodes_walk(struct cfs_client *c, void (*fn)(void *arg, uint64_t ino), void *arg);

/*
 * A POSIX lock is about to be taken: 0 or ENOLCK. And: has this owner perhaps one? Then it counts as gone from now on. The
 * kernel says when a process closes a file (its owner), but not when an open file with OFD locks ends: that is told by fh.
 */
int cfs_inode_owner_add(struct cfs_inode *i, uint64_t owner, const void *fh, struct cfs_persist *p, uint64_t fh_id);
/* *ret_taken: to be given to cfs_inode_owner_gone() when his locks are; that may be NULL where nobody would take over */
struct cfs_lock_owners {
	struct cfs_lock_owner *v;
	unsigned n;
};
bool cfs_inode_owner_take(struct cfs_inode *i, uint64_t owner, struct cfs_lock_owners *ret_taken);
void cfs_inode_owner_gone(struct cfs_persist *p, struct cfs_lock_owners *taken);
/* as the process before had it. 0 or ENOLCK */
int cfs_inode_owner_restore(struct cfs_inode *i, const struct cfs_lock_owner *owner);
/* some owner that got a lock by this open file, or false */
bool cfs_inode_owner_of_fh(struct cfs_inode *i, const void *fh, uint64_t *ret_owner);

#endif
