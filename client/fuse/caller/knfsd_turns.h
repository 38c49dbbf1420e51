/* SPDX-License-Identifier: MIT */
/*
 * knfsd_turns.h - keeps the threads of the kernel's NFS server from all waiting for one file.
 *
 * The attributes of a file whose writer has died take over a minute, and knfsd fetches them for
 * almost every request. So its threads stay behind a request that is already fetching them. If that
 * one takes long, they get ETIMEDOUT, which NFS clients see as "try again". Thread-safe.
 */
#ifndef CFS_CLIENT_KNFSD_TURNS_H
#define CFS_CLIENT_KNFSD_TURNS_H

#include <stdint.h>

/* By inode hash. A file whose slot is taken by another is not protected. */
#define CFS_KNFSD_TURNS 1024u

/* Starts as zeros. The fields are atomic. */
struct cfs_knfsd_turn {
	uint64_t since_ns; /* 0: free */
	uint64_t ino;
};

/*
 * Before any thread @tid fetches the attributes of @ino. Return: 0, or ETIMEDOUT, which is the
 * reply. Pass @ret_turn, which may be NULL, to cfs_knfsd_turn_end().
 */
int cfs_knfsd_turn_begin(struct cfs_knfsd_turn turns[CFS_KNFSD_TURNS], uint64_t ino, uint32_t tid,
			 struct cfs_knfsd_turn **ret_turn);
void cfs_knfsd_turn_end(struct cfs_knfsd_turn *turn);

#endif
