/* SPDX-License-Identifier: MIT */
/* bind.h - opens a device in two steps, so that the thread of its loop waits for no command. */
#ifndef CFS_DEV_BIND_H
#define CFS_DEV_BIND_H

#include "dev/dev.h"

/* As cfs_dev_open(), on any thread. @wide is cfs_loop_is_wide() of the future loop. */
[[nodiscard]] int cfs_dev_open_unbound(bool wide, const char *name, uint32_t flags,
				       struct cfs_dev **ret_dev);
/* On the loop's thread, with the same @flags. Return: 0, or -errno with the device closed. */
[[nodiscard]] int cfs_dev_bind(struct cfs_dev *dev, struct cfs_loop *loop, uint32_t flags);

/* The parts of the back ends. */
void cfs_dev_block_bind(struct cfs_dev *dev, struct cfs_loop *loop);
int cfs_dev_block_fd(struct cfs_dev *dev); /* borrowed; -1 for another back end */
[[nodiscard]] int cfs_dev_nvme_bind(struct cfs_dev *dev, struct cfs_loop *loop, uint32_t flags);

#endif
