// SPDX-License-Identifier: MIT
/* batch.c - see batch.h. Threads serve files, block devices and NVMe commands alike. */
#include "dev/batch.h"

#include "dev/parallel.h"

#define READS_PER_HELPER 16u /* fewer are not worth a thread */

struct batch {
	struct cfs_dev *dev;
	struct cfs_dev_read *reads;
};

static void read_one(void *arg, uint32_t index)
{
	const struct batch *batch = arg;
	struct cfs_dev_read *r = &batch->reads[index];

	r->err = batch->dev->ops->read_sync(batch->dev, r->offset, r->buf, r->len);
}

void cfs_dev_read_batch(struct cfs_dev *dev, struct cfs_dev_read *reads, uint32_t count)
{
	struct batch batch = { .dev = dev, .reads = reads };

	cfs_parallel_for(count,
			 dev->ops->flags & CFS_DEV_OPS_THREADS ? count / READS_PER_HELPER : 0,
			 read_one, &batch);
}
