/* SPDX-License-Identifier: MIT */
/* backing_ops.h - what client/data needs from a FUSE mount for passthrough on a stock kernel. */
#ifndef CFS_CLIENT_BACKING_OPS_H
#define CFS_CLIENT_BACKING_OPS_H

#include "client/data/data.h"

/* Their argument is the struct cfs_client. */
extern const struct cfs_data_backing_ops cfs_backing_ops;

#endif
