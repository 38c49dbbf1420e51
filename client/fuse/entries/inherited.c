// SPDX-License-Identifier: MIT
/* inherited.c - see inherited.h. Each store leaves the saved state valid for a successor. */
#include "client/fuse/entries/inherited.h"

#include "client/bpf/accel.h"
#include "client/core/client.h"
#include "client/core/persist.h"
#include "client/fuse/entries/replies.h"

#include <unistd.h>

#define APPLY_MS ((uint32_t)(CFS_UNSEEN_REPLY_NS / CFS_NSEC_PER_MSEC))
#define PENDING_MAX_MS 3600000u /* above any lease; a past deadline wraps around to more */
#define POLL_US 2000u

static uint32_t now_ms(void)
{
	return (uint32_t)(cfs_boot_ns() / CFS_NSEC_PER_MSEC);
}

static bool is_pending(const struct cfs_pst_head *h)
{
	const uint32_t end_ms = __atomic_load_n(&h->entries_end_ms, __ATOMIC_SEQ_CST);

	return end_ms && end_ms - now_ms() <= PENDING_MAX_MS;
}

void cfs_inherited_next_life(struct cfs_client *c)
{
	struct cfs_pst_head *h = c->persist->head;
	const bool limited = h->limited_life == (uint16_t)h->life;
	const uint32_t timeout_ms = limited ? h->lease_ms / CFS_PST_ENTRY_DIV : h->lease_ms;

	if (!limited || !h->entries_end_ms)
		__atomic_store_n(&h->entries_end_ms, (now_ms() + timeout_ms + APPLY_MS) | 1,
				 __ATOMIC_SEQ_CST);
	__atomic_store_n(&h->limited_life,
			 (uint16_t)__atomic_add_fetch(&h->life, 1, __ATOMIC_SEQ_CST),
			 __ATOMIC_SEQ_CST);
	__atomic_store_n(&c->entries_inherited, true, __ATOMIC_SEQ_CST);
}

void cfs_inherited_wait(const struct cfs_client *c)
{
	while (c->persist && is_pending(c->persist->head) &&
	       !__atomic_load_n(&c->stopping, __ATOMIC_ACQUIRE))
		usleep(POLL_US);
}

void cfs_inherited_wait_blocked(const struct cfs_client *c)
{
	struct cfs_pst_head *h = c->persist->head;

	if (h->dirs_blocked)
		cfs_inherited_wait(c);
	h->dirs_blocked = 0;
}

bool cfs_inherited_try_end(struct cfs_client *c)
{
	struct cfs_pst_head *h = c->persist->head;

	if (is_pending(h))
		return false;
	__atomic_store_n(&h->entries_end_ms, 0, __ATOMIC_SEQ_CST);
	__atomic_store_n(&c->entries_inherited, false, __ATOMIC_SEQ_CST);
	cfs_accel_deadline(c);
	return true;
}
