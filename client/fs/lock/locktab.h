/* SPDX-License-Identifier: MIT */
/*
 * locktab.h - the locks of one file, of whatever process of this mount: by the rules of fcntl(2) and flock(2), and as the server keeps
 * them (server/meta/ops/op_lock.c). An owner's locks never overlap, and neighbours of a kind are one. Pure: no threads, no requests.
 */
#ifndef CFS_CLIENT_LOCKTAB_H
#define CFS_CLIENT_LOCKTAB_H

#include <claudefs/wire.h>
#include <stdbool.h>

#define CFS_LOCKTAB_MAX 4096u /* beyond: -ENOSPC, and the server is better at it */

struct cfs_held_lock {
	uint64_t owner;
	uint64_t start, end; /* inclusive */
	uint32_t pid;
	uint8_t space, kind; /* CFS_LOCK_* */
};

struct cfs_locktab {
	struct cfs_held_lock *v;
	unsigned n, cap;
};

void cfs_locktab_free(struct cfs_locktab *t); /* empty again */
/* LOCK's body as a lock, and back */
struct cfs_held_lock cfs_held_lock_of(const struct cfs_lock_req *req);
struct cfs_lock_req cfs_held_lock_req(uint64_t ino, const struct cfs_held_lock *l);

/* does this one keep a lock from being granted? */
bool cfs_held_lock_blocks(const struct cfs_held_lock *l, const struct cfs_held_lock *want);
/* the first in the file that does, or NULL; valid until the next change */
const struct cfs_held_lock *cfs_locktab_conflict(const struct cfs_locktab *t,
						 const struct cfs_held_lock *want);
/* 0: the next change cannot fail; else as that */
int cfs_locktab_room(struct cfs_locktab *t);
/* set, change or (CFS_LOCK_UNLOCK) remove what nobody is in the way of: 0; -ENOMEM, -ENOSPC: nothing changed */
int cfs_locktab_set(struct cfs_locktab *t, const struct cfs_held_lock *want);

#endif
