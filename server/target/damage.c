// SPDX-License-Identifier: MIT
/* damage.c - the corrupt replicas that a store has found. The table is in memory only. */
#include "server/target/service_i.h"

#include "server/store/codec.h"

/* It starts from the time, so that it differs after a restart. */
void cfs_damage_touch(struct cfs_local_target *t)
{
	t->damage.generation = cfs_max(t->damage.generation + 1, cfs_clock_real_ns(t->home->clock));
}

bool cfs_damage_has(const struct cfs_damage *damage, const struct cfs_oid *oid)
{
	for (unsigned i = 0; i < damage->n_corrupt; i++)
		if (cfs_oid_eq(&damage->corrupt[i], oid))
			return true;
	return false;
}

void cfs_damage_add(struct cfs_local_target *t, const struct cfs_oid *oid)
{
	struct cfs_damage *damage = &t->damage;

	if (cfs_damage_has(damage, oid))
		return;
	cfs_damage_touch(t);
	if (damage->n_corrupt < CFS_CORRUPT_MAX)
		damage->corrupt[damage->n_corrupt++] = *oid;
	else
		damage->untracked_passes = 2; /* the rest of this pass, and a complete one */
}

void cfs_damage_prune(struct cfs_local_target *t)
{
	struct cfs_damage *damage = &t->damage;

	for (unsigned i = damage->n_corrupt; i-- > 0;)
		if (!cfs_store_has(t->store, &damage->corrupt[i]))
			damage->corrupt[i] = damage->corrupt[--damage->n_corrupt];
}

uint64_t cfs_damage_groups(const struct cfs_damage *damage)
{
	uint64_t groups = 0;

	for (unsigned i = 0; i < damage->n_corrupt; i++)
		groups |= UINT64_C(1) << cfs_oid_pg(&damage->corrupt[i]) % 64;
	return groups;
}
