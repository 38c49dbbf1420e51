/* SPDX-License-Identifier: MIT */
/*
 * remainder.h - the bytes of a file or block device behind its last whole write unit. No store uses
 * them, but other programs place signatures relative to the true end. Both calls block, and no
 * request may be outstanding. They do nothing on other back ends.
 */
#ifndef CFS_DEV_REMAINDER_H
#define CFS_DEV_REMAINDER_H

struct cfs_dev;

/* Copies them to the same offset of the file @copy_fd. 0 or -errno. */
[[nodiscard]] int cfs_dev_remainder_copy(struct cfs_dev *dev, int copy_fd);
/* Overwrites them with zeros, durably. 0 or -errno. */
[[nodiscard]] int cfs_dev_remainder_erase(struct cfs_dev *dev);

#endif
