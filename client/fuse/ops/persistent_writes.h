/* SPDX-License-Identifier: MIT */
/*
 * persistent_writes.h - the points at which a persistent mount takes part in a WRITE, besides
 * cfs_append_resent(). On any other mount they do nothing, and return false. Thread-safe.
 */
#ifndef CFS_CLIENT_FUSE_OPS_PERSISTENT_WRITES_H
#define CFS_CLIENT_FUSE_OPS_PERSISTENT_WRITES_H

#include "client/fuse/pages/append.h"

/* A buffered write arrives. A successor must know its thread. */
void cfs_persistent_writer_arrives(const struct cfs_op *op, const struct cfs_fh *fh);
/* Whether its caller resends what a dead daemon had cached, as the clients of an NFS server do. */
bool cfs_persistent_write_is_repeatable(const struct cfs_op *op);
/* Before the reply. @result: bytes or -errno. */
void cfs_persistent_write_ends(const struct cfs_op *op, const struct cfs_write *w, int64_t result);
/* Whether an error that the reply lacks can be lost in a takeover. */
bool cfs_persistent_forgets_errors(const struct cfs_client *c);
/* After the reply, when the kernel can no longer resend the request. */
void cfs_persistent_write_answered(struct cfs_client *c, const struct cfs_write *w);

#endif
