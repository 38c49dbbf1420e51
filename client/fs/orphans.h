/* SPDX-License-Identifier: MIT */
/* orphans.h - inodes without names that the server keeps, or is about to keep, for us */
#ifndef CFS_CLIENT_ORPHANS_H
#define CFS_CLIENT_ORPHANS_H

#include <stdbool.h>
#include <stdint.h>

struct cfs_client;
struct cfs_orphans;

int cfs_orphans_create(struct cfs_client *c, struct cfs_orphans **ret_o);
void cfs_orphans_destroy(struct cfs_orphans *o);
/* see to it that it is released once it is not open here. Does not block */
void cfs_orphan_watch(struct cfs_client *c, uint64_t ino);
/* the same, but not before the front end has stopped using it (front.h); for at most 4096 inodes at a time */
void cfs_orphan_hold(struct cfs_client *c, uint64_t ino);
/* before a removal: pause for 10 ms if orphans arrive faster than they are released */
void cfs_orphans_throttle(const struct cfs_client *c, uint64_t dir);
/* the last close of a file that the process before opened: has it lost its names? Asks the server */
void cfs_orphan_inherited(struct cfs_client *c, uint64_t ino);
/*
 * An orphan is not held here any more: what was written is saved for other sessions that hold it, unless none
 * can (discard); the server is told, later if it does not answer now; the lease ends. Under cfs_victim_begin().
 */
void cfs_op_release_orphan(struct cfs_client *c, uint64_t ino, bool discard);

#endif
