/* SPDX-License-Identifier: MIT */
/*
 * target_wait.h - waiting for targets that this client cannot reach, or that have just gone down.
 * The caller holds no lock.
 */
#ifndef CFS_CLIENT_DATA_TARGET_WAIT_H
#define CFS_CLIENT_DATA_TARGET_WAIT_H

#include "client/core/rpc.h"

/* True if @rc is a failure of the network, and the cluster map calls the target up. */
bool cfs_target_is_out_of_reach(struct cfs_client *c, uint32_t target, int rc);
/* True if @rc is no server's answer, and a holder of the object went down within a minute. */
bool cfs_target_may_return(struct cfs_client *c, const struct cfs_oid *oid, int rc);

/**
 * cfs_target_await_retry() - pause after a failure for a target that is out of reach.
 * @rc: the result of the attempt; only -EHOSTUNREACH is retried. It may become -EINTR, or
 *      -ETIMEDOUT under softerr.
 * @since_ns: the start of the wait, or 0 to start it now.
 *
 * There is no retry during a recall of the file, because another client may be waiting for it.
 * Return: true if the caller should try again.
 */
bool cfs_target_await_retry(struct cfs_client *c, uint64_t ino, int *rc, uint64_t *since_ns);
/*
 * The same for the write-back of the file. A recall needs that write-back too, so it ends only a
 * wait that has lasted a minute. @since_ns must be set.
 */
bool cfs_target_await_store(struct cfs_client *c, uint64_t ino, int *rc, uint64_t *since_ns);

/**
 * cfs_target_await_holder() - after a failed read, wait for a holder that has just gone down.
 * @tried_ns: the start of the failed attempt.
 * @since_ns: as above. The waits of one read end a minute after it.
 *
 * The wait sends no request, because heartbeats announce the map in which a target returns.
 * Return: 0 if the caller should try again, or the read's error.
 */
int cfs_target_await_holder(struct cfs_client *c, uint64_t ino, const struct cfs_oid *oid,
			    uint64_t tried_ns, uint64_t *since_ns);

#endif
