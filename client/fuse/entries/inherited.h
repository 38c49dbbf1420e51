/* SPDX-License-Identifier: MIT */
/*
 * inherited.h - the directory entries that earlier daemons of a persistent mount left in the kernel.
 *
 * A new daemon cannot list them, so they are left to time out: within a tenth of a lease, or a
 * lease if the previous daemon set no limit. Until then it gives the kernel no timeouts of its own.
 * The deadline in the saved state therefore stays valid if it dies too, and repeated deaths cannot
 * postpone a recall until the client is evicted. Thread-safe after cfs_inherited_next_life().
 */
#ifndef CFS_CLIENT_INHERITED_H
#define CFS_CLIENT_INHERITED_H

#include <stdbool.h>

struct cfs_client;

/* Once the previous daemon has gone: record the deadline, count the life, and stop caching. */
void cfs_inherited_next_life(struct cfs_client *c);
/* Wait for the deadline. Returns at once in an ordinary mount, or when the client is stopping. */
void cfs_inherited_wait(const struct cfs_client *c);
/* Before serving requests: wait for it if some of the entries are known to be stale. */
void cfs_inherited_wait_blocked(const struct cfs_client *c);
/* If the deadline has passed, resume caching and return true. */
bool cfs_inherited_try_end(struct cfs_client *c);

#endif
