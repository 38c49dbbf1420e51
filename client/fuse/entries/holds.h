/* SPDX-License-Identifier: MIT */
/*
 * holds.h - which files to keep as orphans when they lose their last link without being open.
 *
 * A bind mount or an O_PATH descriptor refers to a file, but FUSE reports neither. Keeping every
 * removed file until the kernel forgets it would double the log writes of a removal. So the client
 * keeps the sources of the bind mounts that it can see and, at a limited rate, small files that
 * another mount namespace may use. See cfs_orphan_hold(). Thread-safe.
 */
#ifndef CFS_CLIENT_HOLDS_H
#define CFS_CLIENT_HOLDS_H

#include <stdbool.h>
#include <stdint.h>

struct cfs_client;
struct cfs_holds;

/* Returns 0 or -ENOMEM. */
int cfs_holds_create(struct cfs_holds **ret_holds);
void cfs_holds_destroy(struct cfs_holds *holds);

/* Should @ino be kept when this client removes or replaces its entry @name? */
bool cfs_hold_local(struct cfs_client *c, uint64_t ino, const char *name);
/* Should it be kept when another client does? Call this after its entry was invalidated. */
bool cfs_hold_remote(struct cfs_client *c, uint64_t ino, bool open);
/* This client renamed an entry, which changes the mount table without an event. */
void cfs_hold_renamed(struct cfs_client *c, const char *old_name, const char *new_name);

#endif
