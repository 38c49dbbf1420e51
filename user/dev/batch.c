// SPDX-License-Identifier: MIT
/* batch.c - see batch.h. Threads serve files, block devices and NVMe commands alike. */
#include "dev/batch.h"

#include "base/base.h"

#include <pthread.h>
#include <stdatomic.h>

#define HELPERS_MAX 31u
#define READS_PER_HELPER 16u /* fewer are not worth a thread */
#define STACK_BYTES (256u << 10)

struct batch {
	struct cfs_dev *dev;
	struct cfs_dev_read *reads;
	uint32_t count;
	_Atomic uint32_t next;
};

static void *work(void *arg)
{
	struct batch *batch = arg;
	uint32_t i;

	while ((i = atomic_fetch_add(&batch->next, 1)) < batch->count) {
		struct cfs_dev_read *r = &batch->reads[i];

		r->err = batch->dev->ops->read_sync(batch->dev, r->offset, r->buf, r->len);
	}
	return NULL;
}

void cfs_dev_read_batch(struct cfs_dev *dev, struct cfs_dev_read *reads, uint32_t count)
{
	struct batch batch = { .dev = dev, .reads = reads, .count = count };
	const uint32_t wanted = dev->ops->flags & CFS_DEV_OPS_THREADS ?
					cfs_min(count / READS_PER_HELPER, HELPERS_MAX) :
					0;
	pthread_t helpers[HELPERS_MAX];
	uint32_t started = 0;
	pthread_attr_t attr;

	if (wanted && !pthread_attr_init(&attr)) {
		pthread_attr_setstacksize(&attr, STACK_BYTES);
		while (started < wanted && !pthread_create(&helpers[started], &attr, work, &batch))
			started++;
		pthread_attr_destroy(&attr);
	}
	work(&batch);
	while (started)
		pthread_join(helpers[--started], NULL);
}
