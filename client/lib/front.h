/* SPDX-License-Identifier: MIT */
/* front.h - the library as a front end of client/fs. */
#ifndef CFS_LIB_FRONT_H
#define CFS_LIB_FRONT_H

#include "client/fs/front.h"

extern const struct cfs_front_ops cfs_lib_front;

/* cfs_data_params.inval_pages. @client is a struct cfs_client. */
void cfs_lib_inval_data(void *client, uint64_t ino, int64_t off, int64_t len);

/* lock.c: cfs_front_ops.lock_done */
void cfs_lib_lock_done(struct cfs_request *req, int err);

#endif
