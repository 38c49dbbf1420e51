/* SPDX-License-Identifier: MIT */
/* op_volume.h - CFS_IOC_VOLUME and CFS_IOC_TOKEN. Both functions reply and end the operation. */
#ifndef CFS_CLIENT_OP_VOLUME_H
#define CFS_CLIENT_OP_VOLUME_H

#include "client/fs/op.h"

void cfs_fuse_volume(struct cfs_op *op, uint64_t dir, const void *in, size_t in_size);
void cfs_fuse_token(struct cfs_op *op, uint64_t ino);

#endif
