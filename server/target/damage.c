// SPDX-License-Identifier: MIT
/*
 * damage.c - the corrupt replicas that a store has found. Its label has a filter of them, so that
 * the scrub finds them again right after a restart.
 *
 * A failed read is no proof of damage. A replica is read again, ever more rarely, until that
 * succeeds or it is replaced or deleted.
 */
#include "server/target/service_i.h"

#include "base/log.h"
#include "server/store/codec.h"

#include <inttypes.h>
#include <string.h>

#define SURPRISES_MAX 2u /* more suggest that a whole region has been overwritten */
#define QUIET_NS CFS_NSEC_PER_SEC /* changes that follow each other sooner are reported together */
#define RECOUNT_NS (30 * CFS_NSEC_PER_SEC) /* for the leader to hear of `recount_groups` */
#define MISSES_PAUSE_MAX_NS (2 * RECOUNT_NS) /* so that `recount_groups` is cleared in between */
#define ROUND_PAUSE_MIN_NS CFS_NSEC_PER_SEC
#define ROUND_PAUSE_MAX_NS (300 * CFS_NSEC_PER_SEC)
#define ROUND_PAUSE_PART 4u /* of the time for which the list has not changed */

static uint64_t now(const struct cfs_local_target *t)
{
	return cfs_clock_boot_ns(t->home->clock);
}

static uint64_t bit_of(uint64_t number)
{
	return UINT64_C(1) << number % 64;
}

static void add_to_summary(struct cfs_damage *damage, const struct cfs_oid *oid)
{
	cfs_oid_filter_add(&damage->filter, oid);
	damage->groups |= bit_of(cfs_oid_pg(oid));
	atomic_fetch_or(&damage->hashes, bit_of(cfs_oid_hash(oid)));
}

/* A long list sets nearly all bits anyway. A new leader must hear of an unfinished repair. */
static void refresh_summary(struct cfs_damage *damage)
{
	if (!damage->shrunk || damage->replacing || damage->corrupt.count > CFS_CORRUPT_FEW)
		return;
	damage->shrunk = false;
	damage->filter = (struct cfs_oid_filter){ 0 };
	damage->groups = 0;
	atomic_store(&damage->hashes, 0);
	for (uint32_t i = 0; i < damage->corrupt.count; i++)
		add_to_summary(damage, &damage->corrupt.oids[i]);
}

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
	/* A repair may have deleted one of them, and not have written it again. */
	if (atomic_load(&t->verifying)) {
		t->damage.recount_groups = UINT64_MAX;
		t->damage.changed_ns = now(t);
		cfs_damage_touch(t);
	}
	if (cfs_store_was_altered(t->store))
		verify_all(t, "has changed since it was closed");
}

/* The leader counts only committed objects, so it may have heard of a corrupt replica too early. */
void cfs_damage_remind(struct cfs_local_target *t)
{
	struct cfs_damage *damage = &t->damage;
	const uint64_t last_ns = cfs_max(damage->reminded_ns, damage->changed_ns);

	if (!damage->was_missed ||
	    now(t) < last_ns + cfs_min(last_ns - damage->changed_ns, ROUND_PAUSE_MAX_NS))
		return;
	damage->reminded_ns = now(t);
	damage->untold = true;
}

/* Recovery counts a dirty group anyway, and a miss there is ordinary until its backfill ends. */
void cfs_damage_note_miss(struct cfs_damage *damage, const struct cfs_map *map,
			  const struct cfs_oid *oid)
{
	const uint32_t pg = map ? cfs_map_group(map, oid) : 0;

	if (map && cfs_map_has_group(map, pg) && !cfs_map_is_dirty(map, pg))
		atomic_fetch_or(&damage->missed_groups, bit_of(pg));
}

/* Any client can ask for objects that never existed, so reports that follow each other get rarer. */
static void tell_misses(struct cfs_local_target *t)
{
	struct cfs_damage *damage = &t->damage;
	const uint64_t since_ns = now(t) - damage->misses_told_ns;
	const uint64_t doubled_ns = 2 * damage->misses_pause_ns;

	if (!atomic_load(&damage->missed_groups) || since_ns < damage->misses_pause_ns)
		return;
	damage->misses_pause_ns =
		since_ns < doubled_ns ? cfs_min(doubled_ns, MISSES_PAUSE_MAX_NS) : QUIET_NS;
	damage->misses_told_ns = damage->changed_ns = now(t);
	damage->recount_groups |= atomic_exchange(&damage->missed_groups, 0);
	cfs_damage_touch(t);
	cfs_target_publish(t);
}

/* What did not fit into the list is looked for as soon as most of it has been repaired. */
void cfs_damage_review(struct cfs_local_target *t)
{
	struct cfs_damage *damage = &t->damage;

	tell_misses(t);
	cfs_damage_remind(t);
	if (damage->untold && now(t) >= damage->changed_ns + QUIET_NS) {
		cfs_damage_touch(t);
		cfs_target_publish(t);
	}
	if (now(t) >= damage->changed_ns + RECOUNT_NS)
		damage->recount_groups = 0;
	if (atomic_load(&t->verifying))
		return;
	if (damage->surprises > SURPRISES_MAX ||
	    (damage->untracked_passes && damage->corrupt.count < CFS_CORRUPT_MAX / 2)) {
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
	t->damage.untold = t->damage.was_missed = false;
	t->damage.generation = cfs_max(t->damage.generation + 1, cfs_clock_real_ns(t->home->clock));
}

bool cfs_damage_has(const struct cfs_damage *damage, const struct cfs_oid *oid)
{
	return cfs_oid_set_has(&damage->corrupt, oid);
}

bool cfs_damage_may_have(const struct cfs_damage *damage, const struct cfs_oid *oid)
{
	return atomic_load(&damage->hashes) & bit_of(cfs_oid_hash(oid));
}

void cfs_damage_add(struct cfs_local_target *t, const struct cfs_oid *oid)
{
	struct cfs_damage *damage = &t->damage;
	const uint32_t count = damage->corrupt.count;

	cfs_oid_set_remove(&damage->promising, oid);
	if (cfs_damage_has(damage, oid))
		return;
	damage->surprises += !atomic_load(&t->verifying) && !damage->untracked_passes;
	if (count == CFS_CORRUPT_MAX || !cfs_oid_set_add(&damage->corrupt, oid)) {
		damage->untracked_passes = 2; /* the rest of this pass, and a complete one */
		return;
	}
	add_to_summary(damage, oid);
	damage->changed_ns = now(t);
	damage->untold = true;
	if (!count)
		damage->round_ns = now(t);
	/* The leader restarts its repairs at each touch, and a dead drive has no end of errors. */
	if (count < CFS_CORRUPT_FEW)
		cfs_damage_touch(t);
}

static void forget(struct cfs_damage *damage, const struct cfs_oid *oid)
{
	cfs_oid_set_remove(&damage->promising, oid);
	damage->shrunk |= cfs_oid_set_remove(&damage->corrupt, oid);
}

void cfs_damage_prune(struct cfs_local_target *t, const struct cfs_oid *oids, uint32_t count)
{
	for (uint32_t i = 0; i < count && t->damage.corrupt.count; i++)
		if (!cfs_store_has(t->store, &oids[i]))
			forget(&t->damage, &oids[i]);
	refresh_summary(&t->damage);
}

void cfs_damage_recount(struct cfs_local_target *t, const struct cfs_oid *oid)
{
	t->damage.recount_groups |= bit_of(cfs_oid_pg(oid));
	t->damage.changed_ns = now(t);
	t->damage.untold = true;
}

void cfs_damage_replaced(struct cfs_local_target *t, const struct cfs_oid *oid, int err)
{
	t->damage.replacing--;
	refresh_summary(&t->damage);
	if (err)
		cfs_damage_recount(t, oid);
}

void cfs_damage_withdraw(struct cfs_local_target *t, const struct cfs_oid *oid)
{
	struct cfs_damage *damage = &t->damage;

	if (!cfs_damage_has(damage, oid))
		return;
	cfs_warn("object %" PRIx64 ".%" PRIx64 " on %s reads correctly again",
		 cfs_le64_to_cpu(oid->owner), cfs_le64_to_cpu(oid->seq), t->path);
	forget(damage, oid);
	refresh_summary(damage);
	cfs_damage_recount(t, oid);
}

void cfs_damage_note_read(struct cfs_damage *damage, const struct cfs_oid *oid)
{
	if (cfs_damage_has(damage, oid))
		(void)cfs_oid_set_add(&damage->promising, oid); /* else it waits for its turn */
}

void cfs_damage_note_failure(struct cfs_local_target *t, const struct cfs_oid *oid)
{
	struct cfs_damage *damage = &t->damage;

	damage->was_missed |= cfs_damage_has(damage, oid) &&
			      damage->corrupt.count <= CFS_CORRUPT_FEW &&
			      now(t) >= damage->changed_ns + QUIET_NS;
}

static bool is_round_due(const struct cfs_local_target *t)
{
	const uint64_t pause_ns = now(t) - t->damage.round_ns;

	return pause_ns >= ROUND_PAUSE_MAX_NS ||
	       (pause_ns >= ROUND_PAUSE_MIN_NS &&
		pause_ns >= (now(t) - t->damage.changed_ns) / ROUND_PAUSE_PART);
}

/* A round goes backwards, so that removals make it miss nothing. */
bool cfs_damage_next_due(struct cfs_local_target *t, struct cfs_oid *ret)
{
	struct cfs_damage *damage = &t->damage;

	if (damage->promising.count) {
		*ret = damage->promising.oids[0];
		return cfs_oid_set_remove(&damage->promising, ret);
	}
	if (damage->round_left > damage->corrupt.count || (!damage->round_left && is_round_due(t)))
		damage->round_left = damage->corrupt.count;
	if (!damage->round_left)
		return false;
	damage->round_ns = now(t);
	*ret = damage->corrupt.oids[--damage->round_left];
	return true;
}

uint64_t cfs_damage_groups(const struct cfs_damage *damage)
{
	return damage->groups | damage->recount_groups;
}

void cfs_damage_free(struct cfs_damage *damage)
{
	cfs_oid_set_clear(&damage->corrupt);
	cfs_oid_set_clear(&damage->promising);
}
