/* SPDX-License-Identifier: MIT */
/*
 * grant.h - space grants: bytes that the shard of @ino has promised to store for this client.
 *
 * Heartbeats carry the grant and refill it in the background, so a writer normally does not wait.
 * Thread-safe.
 */
#ifndef CFS_CLIENT_GRANT_H
#define CFS_CLIENT_GRANT_H

#include <stdbool.h>
#include <stdint.h>

struct cfs_client;

/* Use bytes of the grant for dirty data. Never blocks; false if too little is left. */
bool cfs_grant_take(struct cfs_client *c, uint64_t ino, uint64_t bytes);

typedef bool cfs_grant_cancel(void *arg);

/**
 * cfs_grant_wait() - ask the leader for bytes, and take them.
 * @since_ns: start of the caller's wait over all its calls; 0 at first
 * @cancel: polled every 100 ms without a lock; true ends the wait with -EAGAIN. May be NULL.
 * Return: 0; -ENOSPC; -EBUSY if space is about to be freed, or -EAGAIN: call again; -EINTR,
 * -ETIMEDOUT or -ESHUTDOWN as for any request.
 */
int cfs_grant_wait(struct cfs_client *c, uint64_t ino, uint64_t bytes, uint64_t *since_ns,
		   cfs_grant_cancel *cancel, void *arg);

/* The data that bytes were taken for is stored or discarded. */
void cfs_grant_release(struct cfs_client *c, uint64_t ino, uint64_t bytes);

#endif
