/* SPDX-License-Identifier: MIT */
/* connection.h - the objects behind the opaque types of claudefs.h. */
#ifndef CFS_LIB_CONNECTION_H
#define CFS_LIB_CONNECTION_H

#include "client/fs/fs.h"

#include <claudefs/claudefs.h>
#include <limits.h>

enum { CFS_LIB_SERVERS_MAX = 16, CFS_LIB_IDLE_THREADS_MAX = 64 };

#define CFS_LIB_NO_LOCK_OWNER UINT64_MAX

struct claudefs {
	struct cfs_client *c;
	struct claudefs_upcalls upcalls;
	struct cfs_stored *stored; /* NULL without a store upcall */
	struct cfs_acl_cache *acls;
	uint32_t pid;
	unsigned fork_depth; /* of the process that connected */
	uint64_t root;
	bool read_only, direct_reads, short_lease, proxy_locks;
	uint32_t sync_seen; /* for cfs_fs_sync(), under whose lock it is */

	/* call.c */
	pthread_mutex_t lock; /* a leaf */
	pthread_cond_t inode_unlocked;
	struct cfs_list inode_lockers; /* calls that hold inode locks */
	uint64_t last_call_id;
	unsigned n_calls, n_idle;
	struct cfs_thread *idle[CFS_LIB_IDLE_THREADS_MAX];

	/* connection.c */
	struct cfs_creds *creds;
	struct cfs_jobs *detached; /* for cfs_cancel_detach_ops */
	const char *servers[CFS_LIB_SERVERS_MAX];
	char addresses[CFS_LIB_SERVERS_MAX][256];
	char cache_dir[PATH_MAX];
	bool temporary_cache_dir;
	struct cfs_bpf_gate gate; /* no BPF program reads it, but the caches keep deadlines in it */
};

struct claudefs_file {
	struct cfs_fh fh;
	bool used_flock; /* atomic */
	bool holds; /* atomic: it has a cfs_session_hold(), for changes since the last fsync */
};

struct claudefs_dir {
	struct cfs_fh fh;
};

struct cfs_lib_inode {
	struct cfs_inode base;
	struct claudefs *fs; /* atomic; set before an open file or directory is handed out */
	bool linkable; /* atomic: an unnamed file that may get its first name */
};

static inline struct claudefs *cfs_lib_of_client(const struct cfs_client *c)
{
	return cfs_container_of(c->gate, struct claudefs, gate);
}

/* Translates an inode number that the application has passed. */
static inline uint64_t cfs_lib_ino(const struct claudefs *fs, uint64_t ino)
{
	return ino == CLAUDEFS_ROOT_INO ? fs->root : ino;
}

static inline struct cfs_lib_inode *cfs_lib_inode(struct cfs_inode *inode)
{
	return cfs_container_of(inode, struct cfs_lib_inode, base);
}

static inline void cfs_lib_adopt(struct claudefs *fs, const struct cfs_fh *fh)
{
	__atomic_store_n(&cfs_lib_inode(fh->i)->fs, fs, __ATOMIC_RELAXED);
}

static inline struct claudefs *cfs_lib_of_fh(const struct cfs_fh *fh)
{
	return __atomic_load_n(&cfs_lib_inode(fh->i)->fs, __ATOMIC_RELAXED);
}

static inline bool cfs_lib_readable(const struct claudefs_file *file)
{
	return (file->fh.flags & O_ACCMODE) != O_WRONLY;
}

static inline bool cfs_lib_writable(const struct claudefs_file *file)
{
	return (file->fh.flags & O_ACCMODE) != O_RDONLY;
}

#endif
