// SPDX-License-Identifier: MIT
/* delegations.c - see delegations.h. */
#include "client/fs/delegations.h"

#include "base/base.h"
#include "base/boottime.h"
#include "base/hash.h"

static size_t slot_of(uint64_t dir)
{
	return cfs_hash_u64(dir) % CFS_DELEGATION_SLOTS;
}

enum cfs_delegation_state cfs_delegation_state(const struct cfs_delegations *table, uint64_t dir)
{
	const struct cfs_delegation *d = &table->slots[slot_of(dir)];

	if (d->dir != dir || d->generation != table->generation)
		return CFS_DELEGATION_UNKNOWN;
	if (!d->retry_ns)
		return CFS_DELEGATION_HELD;
	return cfs_boot_ns() < d->retry_ns ? CFS_DELEGATION_DENIED : CFS_DELEGATION_UNKNOWN;
}

void cfs_delegation_grant(struct cfs_delegations *table, uint64_t dir)
{
	table->slots[slot_of(dir)] = (struct cfs_delegation){ dir, table->generation, 0 };
}

void cfs_delegation_deny(struct cfs_delegations *table, uint64_t dir, uint32_t ms)
{
	const uint64_t retry_ns = cfs_boot_ns() + ms * CFS_NSEC_PER_MSEC;

	table->slots[slot_of(dir)] = (struct cfs_delegation){ dir, table->generation, retry_ns };
}

void cfs_delegation_revoke(struct cfs_delegations *table, uint64_t dir, uint32_t ms)
{
	table->revocations++;
	if (!dir)
		table->generation++;
	else if (cfs_delegation_state(table, dir) == CFS_DELEGATION_HELD)
		cfs_delegation_deny(table, dir, ms);
}
