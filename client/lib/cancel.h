/* SPDX-License-Identifier: MIT */
/* cancel.h - cancellation tokens. A token lists the calls that use it. */
#ifndef CFS_LIB_CANCEL_H
#define CFS_LIB_CANCEL_H

#include "client/data/writeback/detach.h"

struct cfs_lib_call;

extern const struct cfs_detach_ops cfs_cancel_detach_ops;

/* Both do nothing for a call without a token. -EINTR: it is cancelled, but registered. */
int cfs_cancel_register(struct cfs_lib_call *call);
void cfs_cancel_unregister(struct cfs_lib_call *call);

#endif
