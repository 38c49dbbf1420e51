// SPDX-License-Identifier: MIT
/* delegations.c - see delegations.h. */
#include "client/fs/delegations.h"

#include "base/base.h"
#include "base/boottime.h"
#include "base/hash.h"
#include "base/limit.h"

#include <string.h>

CFS_LIMIT(SETS_USED, (uint32_t)CFS_DELEGATION_SETS, 1);

static size_t set_of(uint64_t dir)
{
	return cfs_hash_u64(dir) % SETS_USED;
}

/* The place of @dir in @set, or else that of the oldest entry. */
static size_t way_of(const struct cfs_delegation *set, uint64_t dir)
{
	size_t way = 0;

	while (way < CFS_DELEGATION_WAYS - 1 && set[way].dir != dir)
		way++;
	return way;
}

static void put(struct cfs_delegations *table, uint64_t dir, uint64_t retry_ns,
		struct cfs_delegation_terms terms)
{
	struct cfs_delegation *set = table->sets[set_of(dir)];

	memmove(set + 1, set, way_of(set, dir) * sizeof(*set));
	set[0] = (struct cfs_delegation){ dir, table->generation, retry_ns, terms };
}

enum cfs_delegation_state cfs_delegation_state(const struct cfs_delegations *table, uint64_t dir)
{
	const struct cfs_delegation *set = table->sets[set_of(dir)];
	const struct cfs_delegation *d = &set[way_of(set, dir)];

	if (d->dir != dir || d->generation != table->generation)
		return CFS_DELEGATION_UNKNOWN;
	if (!d->retry_ns)
		return CFS_DELEGATION_HELD;
	return cfs_boot_ns() < d->retry_ns ? CFS_DELEGATION_DENIED : CFS_DELEGATION_UNKNOWN;
}

void cfs_delegation_grant(struct cfs_delegations *table, uint64_t dir,
			  struct cfs_delegation_terms terms)
{
	put(table, dir, 0, terms);
}

struct cfs_delegation_terms cfs_delegation_terms(const struct cfs_delegations *table, uint64_t dir)
{
	const struct cfs_delegation *set = table->sets[set_of(dir)];

	return set[way_of(set, dir)].terms;
}

void cfs_delegation_deny(struct cfs_delegations *table, uint64_t dir, uint32_t ms)
{
	put(table, dir, cfs_boot_ns() + ms * CFS_NSEC_PER_MSEC, (struct cfs_delegation_terms){ 0 });
}

void cfs_delegation_revoke(struct cfs_delegations *table, uint64_t dir, uint32_t ms)
{
	table->revocations++;
	if (!dir)
		table->generation++;
	else if (cfs_delegation_state(table, dir) == CFS_DELEGATION_HELD)
		cfs_delegation_deny(table, dir, ms);
}

struct cfs_credit *cfs_credit_find(struct cfs_credits *table, const struct cfs_credit_key *key)
{
	for (struct cfs_credit *c = table->slots; c < table->slots + CFS_CREDIT_SLOTS; c++) {
		if (c->key.scope == key->scope && c->key.uid == key->uid &&
		    c->key.gid == key->gid) {
			c->used = ++table->clock;
			return c;
		}
	}
	return NULL;
}

static struct cfs_credit *evict(struct cfs_credits *table, const struct cfs_credit_key *key)
{
	struct cfs_credit *oldest = NULL;

	for (struct cfs_credit *c = table->slots; c < table->slots + CFS_CREDIT_SLOTS; c++)
		if (!c->asking && (!oldest || c->used < oldest->used))
			oldest = c;
	if (oldest)
		*oldest = (struct cfs_credit){ .key = *key, .used = ++table->clock };
	return oldest;
}

struct cfs_credit *cfs_credit_claim(struct cfs_credits *table, const struct cfs_credit_key *key)
{
	struct cfs_credit *c = cfs_credit_find(table, key);

	if (!c)
		c = evict(table, key);
	if (!c || c->asking || cfs_boot_ns() < c->retry_ns)
		return NULL;
	c->asking = true;
	c->left = 0;
	return c;
}

void cfs_credits_revoke(struct cfs_credits *table, uint32_t ms)
{
	table->revocations++;
	for (struct cfs_credit *c = table->slots; c < table->slots + CFS_CREDIT_SLOTS; c++) {
		c->left = 0;
		c->retry_ns = cfs_boot_ns() + ms * CFS_NSEC_PER_MSEC;
	}
}
