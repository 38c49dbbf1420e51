// SPDX-License-Identifier: MIT
/*
 * damage.c - the corrupt replicas that a store has found. Its label has a filter of them, so that
 * the scrub finds them again right after a restart.
 */
#include "server/target/service_i.h"

#include "base/log.h"
#include "server/store/codec.h"

#include <string.h>

#define SURPRISES_MAX 2u /* more suggest that a whole region has been overwritten */

static void verify_all(struct cfs_local_target *t, const char *why)
{
	cfs_warn("target %s %s: verifying all its objects", t->path, why);
	atomic_store(&t->doubts_all, true);
	atomic_store(&t->verifying, true);
}

void cfs_damage_load(struct cfs_local_target *t)
{
	struct cfs_oid_filter *doubtful = &t->damage.doubtful;

	*doubtful = cfs_store_label(t->store).corrupt;
	atomic_store(&t->verifying, !cfs_bytes_zero(doubtful->bits, sizeof(doubtful->bits)));
	if (cfs_store_was_altered(t->store))
		verify_all(t, "has changed since it was closed");
}

/* What did not fit into the list is looked for as soon as the list has been repaired. */
void cfs_damage_review(struct cfs_local_target *t)
{
	struct cfs_damage *damage = &t->damage;

	if (atomic_load(&t->verifying))
		return;
	if (damage->surprises > SURPRISES_MAX || (damage->untracked_passes && !damage->n_corrupt)) {
		damage->surprises = damage->untracked_passes = 0;
		verify_all(t, "has several corrupt replicas");
		cfs_target_publish(t);
	}
}

struct cfs_oid_filter cfs_damage_filter(const struct cfs_local_target *t)
{
	struct cfs_oid_filter filter = t->damage.filter;

	if (t->damage.untracked_passes ||
	    (atomic_load(&t->verifying) && atomic_load(&t->doubts_all)))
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
	/* The leader restarts its repairs at each touch, and sees only what is in the list. */
	if (damage->n_corrupt < CFS_CORRUPT_MAX)
		cfs_damage_touch(t);
	damage->surprises += !atomic_load(&t->verifying) && !damage->untracked_passes;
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
