// SPDX-License-Identifier: MIT
/* stall.c - see stall.h. */
#include "client/core/stall.h"

#include "client/core/client.h"

/* A waiting thread notes its wait at least once for each attempt to connect, which takes 5 s. */
#define NOTE_VALID_NS (7 * CFS_NSEC_PER_SEC)

void cfs_stall_note(struct cfs_client *c, enum cfs_stall_kind kind)
{
	__atomic_store_n(&c->stalled_until_ns[kind], cfs_boot_ns() + NOTE_VALID_NS,
			 __ATOMIC_RELAXED);
}

bool cfs_stall_is_on(const struct cfs_client *c, enum cfs_stall_kind kind)
{
	const uint64_t until_ns = __atomic_load_n(&c->stalled_until_ns[kind], __ATOMIC_RELAXED);

	return until_ns && cfs_boot_ns() < until_ns;
}

bool cfs_stall_any(const struct cfs_client *c)
{
	return cfs_stall_is_on(c, CFS_STALL_READ) || cfs_stall_is_on(c, CFS_STALL_WRITE);
}

int cfs_stall_count(struct cfs_client *c, uint64_t waited_ms)
{
	struct cfs_call_stall *stall;
	uint64_t now_ns;

	if (!c->o.softerr)
		return 0;
	stall = &cfs_thread_self(c)->stall;
	now_ns = cfs_boot_ns();
	stall->total_ns += cfs_min(waited_ms * CFS_NSEC_PER_MSEC, now_ns - stall->counted_ns);
	stall->counted_ns = now_ns;
	return waited_ms >= c->o.timeo_ms || !cfs_stall_left_ms(c) ? -ETIMEDOUT : 0;
}

int cfs_stall_count_behind(struct cfs_client *c, uint64_t waited_ms)
{
	return c->o.softerr && cfs_thread_self(c)->req ? cfs_stall_count(c, waited_ms) : 0;
}

uint32_t cfs_stall_left_ms(struct cfs_client *c)
{
	const struct cfs_thread *t = c->o.softerr ? cfs_thread_self(c) : NULL;

	if (!t || !t->serves)
		return UINT32_MAX;
	return c->o.timeo_ms -
	       (uint32_t)cfs_min(t->stall.total_ns / CFS_NSEC_PER_MSEC, (uint64_t)c->o.timeo_ms);
}

void cfs_stall_shorten(struct cfs_client *c, uint32_t left_ms)
{
	if (c->o.softerr && cfs_stall_left_ms(c) > left_ms && c->o.timeo_ms > left_ms)
		cfs_thread_self(c)->stall.total_ns = (c->o.timeo_ms - left_ms) * CFS_NSEC_PER_MSEC;
}

void cfs_stall_end(struct cfs_client *c)
{
	if (c->o.softerr)
		cfs_thread_self(c)->stall = (struct cfs_call_stall){ .counted_ns = cfs_boot_ns() };
}
