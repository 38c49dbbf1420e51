// SPDX-License-Identifier: MIT
/* shortcuts.c - leaves out costly work of the servers that no client sees. */
#include <sys/mman.h>

#include "selftests/sim/clients/world.h"
#include "server/cluster/health/health.h"
#include "server/target/serve.h"

#define LARGEST_PAGE_BYTES (64 * CFS_KIB)

/* Followers fetch the leader's health report every second, only to answer an administrator. */
WRAP(void, cfs_health_on_report, struct cfs_health *health, struct cfs_caller *caller,
     const struct cfs_msg *msg)
{
	(void)health;
	cfs_caller_reply(caller, &msg->hdr, CFS_E_NOTLEADER, NULL, 0);
}

/* A server faults its table of read counts in at its start. Discarded pages read as zeros too. */
WRAP(void, __explicit_bzero_chk, uint8_t *bytes, size_t size, size_t capacity)
{
	const size_t head = -(uintptr_t)bytes % LARGEST_PAGE_BYTES;
	const size_t middle = cfs_align_down(size - cfs_min(size, head), LARGEST_PAGE_BYTES);

	CFS_ASSERT(size <= capacity);
	if (!middle || madvise(bytes + head, middle, MADV_DONTNEED)) {
		memset(bytes, 0, size);
		return;
	}
	memset(bytes, 0, head);
	memset(bytes + head + middle, 0, size - head - middle);
}
