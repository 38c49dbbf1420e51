// SPDX-License-Identifier: MIT
/* scan.c - walks the live objects of one group, audits them, and records the findings. */
#include "server/recovery/recovery_i.h"

#include "server/meta/staged.h"

#include <stdlib.h>
#include <string.h>

/* Groups with findings are scanned again, since files get deleted: at most 10,000 objects a second. */
#define REFRESH_MIN_NS CFS_NSEC_PER_SEC
#define REFRESH_NS_PER_OBJECT 100000u
#define BLOCKED_RETRY_NS (10 * CFS_NSEC_PER_SEC)
#define ROUTINE_NS (86400 * CFS_NSEC_PER_SEC)

struct scan {
	struct audit audit;
	struct cfs_task task;
	bool busy, last_batch, counts_only, after_sweep;
	struct cfs_oid cursor, next_cursor;
	struct findings found;
	struct damaged damaged;
};

/* A lost object displaces an unreachable one. */
static void note_damaged(struct damaged *damaged, const struct cfs_oid *oid,
			 enum cfs_object_damage damage)
{
	unsigned at = damaged->count;

	if (at < CFS_DAMAGED_PER_GROUP)
		damaged->count++;
	else
		for (at = 0; at < CFS_DAMAGED_PER_GROUP && damaged->objects[at].damage >= damage;)
			at++;
	if (at < CFS_DAMAGED_PER_GROUP) {
		damaged->objects[at].oid = *oid;
		damaged->objects[at].damage = damage;
	}
}

static void count_replicas(struct cfs_replica_counts *counts, const struct cfs_placement *group,
			   const struct audit_item *item)
{
	for (uint32_t slot = 0; slot < group->width; slot++) {
		if (!group->holders[slot].up)
			counts->down++;
		else if (item->states[slot] == CFS_REPLICA_CORRUPT)
			counts->corrupt++;
		else if (item->states[slot] != CFS_REPLICA_GOOD)
			counts->missing++;
	}
}

static void count_item(struct scan *s, const struct audit_item *item)
{
	const struct audit *a = &s->audit;
	struct cfs_replica_counts *counts = &s->found.counts;
	uint32_t hidden;
	const uint32_t good = cfs_audit_good(a, item, &hidden), gaps = cfs_audit_gaps(a, item);

	/* A staged object is safe in the log. With no replica yet, it is destaged by the current map. */
	if (item->staged) {
		s->found.gaps += good ? gaps : 0;
		return;
	}
	counts->checked++;
	if ((good >= a->group.width && !gaps) ||
	    cfs_meta_object_state(a->recovery->meta, &item->oid) != CFS_OBJECT_LIVE)
		return;
	s->found.gaps += gaps;
	if (good < a->group.width)
		count_replicas(counts, &a->group, item);
	if (good >= a->group.data) {
		counts->degraded += good < a->group.width;
		counts->repairable += gaps;
		if (gaps)
			s->found.margin = cfs_min(s->found.margin, good - a->group.data);
	} else if (a->recovery->p.rescue(a->recovery->p.arg, &item->oid)) {
		counts->degraded++;
	} else if (good + hidden >= a->group.data) {
		counts->unreachable++;
		note_damaged(&s->damaged, &item->oid, CFS_DAMAGE_UNREACHABLE);
	} else {
		counts->lost++;
		note_damaged(&s->damaged, &item->oid, CFS_DAMAGE_LOST);
	}
}

static void publish_damage(struct scan *s, struct group *g)
{
	const struct cfs_replica_counts *was = &g->found.counts, *is = &s->found.counts;

	if (was->lost != is->lost || was->unreachable != is->unreachable ||
	    (g->damaged && memcmp(g->damaged->objects, s->damaged.objects,
				  s->damaged.count * sizeof(s->damaged.objects[0])) != 0))
		s->audit.recovery->damage_version++;
	free(g->damaged);
	g->damaged = s->damaged.count ? malloc(sizeof(*g->damaged)) : NULL;
	if (g->damaged)
		memcpy(g->damaged, &s->damaged, sizeof(s->damaged));
}

static void publish(struct scan *s)
{
	struct cfs_recovery *r = s->audit.recovery;
	struct group *g = group_of(r, s->audit.pg);
	const bool all_up = cfs_map_group_up(r->map, s->audit.pg) == s->audit.group.width;
	const uint64_t now = recovery_now(r);

	publish_damage(s, g);
	g->found = s->found;
	g->uncounted = false;
	g->suspect &= !all_up;
	g->unverified &= !s->after_sweep;
	g->verified = s->after_sweep && all_up && !s->found.gaps;
	if (g->recheck_ns <= now)
		g->recheck_ns = now + ROUTINE_NS;
	if (s->counts_only && s->found.counts.repairable)
		g->retry_ns = now;
	else if (!s->counts_only && !s->audit.repair)
		g->retry_ns = now + BLOCKED_RETRY_NS;
	else
		g->retry_ns = now + REFRESH_MIN_NS +
			      cfs_meta_objects_live(r->meta) * REFRESH_NS_PER_OBJECT;
}

static void finish(struct scan *s)
{
	s->busy = false;
	group_of(s->audit.recovery, s->audit.pg)->scanning = false;
	cfs_recovery_kick(s->audit.recovery);
}

static void audited(struct audit *a, bool ok)
{
	struct scan *s = cfs_container_of(a, struct scan, audit);

	if (!ok) {
		cfs_task_run(&s->task, RECOVERY_RETRY_NS, 0);
		return;
	}
	for (unsigned i = 0; i < a->count; i++)
		count_item(s, &a->items[i]);
	s->cursor = s->next_cursor;
	if (s->last_batch) {
		publish(s);
		finish(s);
	} else {
		cfs_task_run(&s->task, 0, AUDIT_BATCH * CFS_TASKS_ENTRY_COST);
	}
}

static void step(struct cfs_task *task)
{
	struct scan *s = cfs_container_of(task, struct scan, task);
	struct audit *a = &s->audit;
	struct cfs_object objects[AUDIT_BATCH];
	int got;

	if (!cfs_audit_is_current(a)) {
		finish(s);
		return;
	}
	s->next_cursor = s->cursor;
	got = cfs_meta_objects_after(a->recovery->meta, a->pg, &s->next_cursor, objects,
				     AUDIT_BATCH, &s->last_batch);
	if (got < 0) {
		cfs_task_run(task, REFRESH_MIN_NS, 0);
		return;
	}
	a->count = (unsigned)got;
	for (unsigned i = 0; i < a->count; i++)
		a->items[i] =
			(struct audit_item){ .oid = objects[i].oid,
					     .len = cfs_stored_len(&objects[i].oid, objects[i].len),
					     .staged = cfs_meta_is_staged(a->recovery->meta,
									  &objects[i].oid) };
	cfs_audit_start(a);
}

void cfs_scan_start(struct scan *s, uint32_t pg)
{
	struct group *g = group_of(s->audit.recovery, pg);

	g->scanning = s->busy = true;
	s->counts_only = g->uncounted;
	s->after_sweep = g->swept;
	s->cursor = (struct cfs_oid){ 0 };
	s->found = (struct findings){ .margin = CFS_EC_WIDTH_MAX };
	memset(&s->damaged, 0, sizeof(s->damaged));
	s->audit.pg = pg;
	s->audit.version = g->version;
	s->audit.repair = !s->counts_only;
	cfs_task_run(&s->task, 0, CFS_TASKS_ENTRY_COST);
}

bool cfs_scan_busy(const struct scan *s)
{
	return s->busy;
}

struct scan *cfs_scan_new(struct cfs_recovery *r)
{
	struct scan *s = calloc(1, sizeof(*s));

	if (s) {
		cfs_audit_init(&s->audit, r, audited);
		cfs_task_init(&s->task, r->p.tasks, r->p.clock, step);
	}
	return s;
}

void cfs_scan_free(struct scan *s)
{
	if (!s)
		return;
	cfs_task_close(&s->task);
	cfs_task_close(&s->audit.task);
	free(s);
}
