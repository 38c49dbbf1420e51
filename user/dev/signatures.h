/* SPDX-License-Identifier: MIT */
/*
 * signatures.h - the signatures by which mdadm, LVM, ZFS and others would claim a device. Blocking.
 * Zoned devices are left out, because a format resets all their zones.
 */
#ifndef CFS_DEV_SIGNATURES_H
#define CFS_DEV_SIGNATURES_H

#include <stddef.h>

struct cfs_dev;

/* 1 with libblkid's name for the first signature; 0 if there is none; or -errno. */
[[nodiscard]] int cfs_signatures_find(struct cfs_dev *dev, char *ret_type, size_t size);
/* Erases all of them. 0 or -errno. */
[[nodiscard]] int cfs_signatures_erase(struct cfs_dev *dev);

#endif
