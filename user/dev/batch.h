/* SPDX-License-Identifier: MIT */
/* batch.h - many blocking reads at once, for scans that run outside a reactor. */
#ifndef CFS_DEV_BATCH_H
#define CFS_DEV_BATCH_H

#include "dev/dev.h"

struct cfs_dev_read {
	uint64_t offset;
	void *buf;
	uint32_t len;
	int err; /* the result, as of read_sync() */
};

/* Returns when all have ended. Up to 32 are in flight, if the device has CFS_DEV_OPS_THREADS. */
void cfs_dev_read_batch(struct cfs_dev *dev, struct cfs_dev_read *reads, uint32_t count);

#endif
