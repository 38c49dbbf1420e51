// SPDX-License-Identifier: MIT
/*
 * damage.c - the corrupt replicas that a store has found. Its label has a filter of them, so that
 * the scrub finds them again right after a restart.
 */
#include "server/target/service_i.h"

#include "base/log.h"
#include "server/store/codec.h"

#include <string.h>

void cfs_damage_load(struct cfs_local_target *t)
{
	struct cfs_oid_filter *doubtful = &t->damage.doubtful;

	*doubtful = cfs_store_label(t->store).corrupt;
	if (cfs_store_was_altered(t->store)) {
		cfs_warn("target %s has changed since it was closed: verifying all its objects",
			 t->path);
		memset(doubtful, 0xff, sizeof(*doubtful));
	}
	atomic_store(&t->verifying, !cfs_bytes_zero(doubtful->bits, sizeof(doubtful->bits)));
}

struct cfs_oid_filter cfs_damage_filter(const struct cfs_local_target *t)
{
	struct cfs_oid_filter filter = t->damage.filter;

	if (t->damage.untracked_passes)
		memset(&filter, 0xff, sizeof(filter));
	for (size_t i = 0; atomic_load(&t->verifying) && i < sizeof(filter.bits); i++)
		filter.bits[i] |= t->damage.doubtful.bits[i];
	return filter;
}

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
	cfs_oid_filter_add(&damage->filter, oid);
	if (damage->n_corrupt < CFS_CORRUPT_MAX)
		damage->corrupt[damage->n_corrupt++] = *oid;
	else
		damage->untracked_passes = 2; /* the rest of this pass, and a complete one */
}

void cfs_damage_prune(struct cfs_local_target *t)
{
	struct cfs_damage *damage = &t->damage;

	damage->filter = (struct cfs_oid_filter){ 0 };
	for (unsigned i = damage->n_corrupt; i-- > 0;)
		if (cfs_store_has(t->store, &damage->corrupt[i]))
			cfs_oid_filter_add(&damage->filter, &damage->corrupt[i]);
		else
			damage->corrupt[i] = damage->corrupt[--damage->n_corrupt];
}

uint64_t cfs_damage_groups(const struct cfs_damage *damage)
{
	uint64_t groups = 0;

	for (unsigned i = 0; i < damage->n_corrupt; i++)
		groups |= UINT64_C(1) << cfs_oid_pg(&damage->corrupt[i]) % 64;
	return groups;
}
