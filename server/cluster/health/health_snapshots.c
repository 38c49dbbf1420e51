// SPDX-License-Identifier: MIT
/*
 * health_snapshots.c - finds the snapshots that should exist and do not.
 *
 * It goes by the state alone, so it reports a lapse whatever the cause. A user's schedule gives only
 * a warning, because that user can make it fail.
 */
#include "base/errname.h"
#include "base/limit.h"
#include "server/cluster/health/health_i.h"
#include "server/meta/elapsed.h"
#include "server/meta/cover/cover.h"

#include <errno.h>
#include <inttypes.h>
#include <jansson.h>
#include <stdio.h>

CFS_LIMIT(RECORDS_PER_TICK, 2048u, 2);
#define LATE_NS (30 * CFS_NSEC_PER_SEC) /* exceeds a failover and an eviction */
#define FAILING_NS (2 * CFS_NSEC_PER_SEC) /* suffices if the cause is known */
#define COVER_LATE_NS (60 * CFS_NSEC_PER_SEC)

static void note(struct health_lapses *lapses, struct health_lapse lapse)
{
	unsigned at = lapses->n_listed;

	lapses->count++;
	lapses->n_unowned += lapse.kind == LAPSE_UNOWNED;
	lapses->n_listed = cfs_min(at + 1, HEALTH_LAPSES_MAX);
	for (; at && lapse.serious && !lapses->listed[at - 1].serious; at--)
		if (at < HEALTH_LAPSES_MAX)
			lapses->listed[at] = lapses->listed[at - 1];
	if (at < HEALTH_LAPSES_MAX)
		lapses->listed[at] = lapse;
}

static void check_schedule(struct health_scans *h, const struct cfs_schedule_state *rule,
			   uint64_t elapsed_ns)
{
	struct cfs_meta *meta = h->replica->meta;
	const uint64_t wall_ns = cfs_clock_real_ns(h->replica->host->p.clock);
	uint64_t due_s, late_ns;
	int status = 0;

	if (!cfs_meta_schedule_due(meta, rule, wall_ns, elapsed_ns, &due_s, &late_ns))
		late_ns = 0;
	if (late_ns > FAILING_NS)
		status = cfs_meta_schedule_obstacle(meta, rule);
	if (late_ns > (status ? FAILING_NS : LATE_NS))
		note(&h->protection.next,
		     (struct health_lapse){ .kind = LAPSE_SCHEDULE,
					    .serious = cfs_meta_schedule_is_protected(meta, rule),
					    .dir = rule->dir,
					    .seconds = rule->seconds,
					    .late_s = late_ns / CFS_NSEC_PER_SEC,
					    .status = status });
	else if (rule->rule.author == CFS_AUTHOR_UNKNOWN &&
		 !cfs_meta_schedule_is_protected(meta, rule)) /* from below format level 3 */
		note(&h->protection.next, (struct health_lapse){ .kind = LAPSE_UNOWNED,
								 .dir = rule->dir,
								 .seconds = rule->seconds });
}

/* Only the origin reports a cover, since it waits for the other shards. */
static void check_covers(struct health_scans *h, uint64_t elapsed_ns)
{
	struct cfs_cover_state c = { .id.origin = 0 };

	for (unsigned left = RECORDS_PER_TICK;
	     left && cfs_meta_next_cover(h->replica->meta, &c) && !c.id.origin;
	     left--, c.id.epoch++)
		if (!c.cover.dropping && elapsed_ns > c.cover.since_ns + COVER_LATE_NS)
			note(&h->protection.next,
			     (struct health_lapse){ .kind = LAPSE_COVER,
						    .serious = true,
						    .dir = c.cover.dir,
						    .late_s = (elapsed_ns - c.cover.since_ns) /
							      CFS_NSEC_PER_SEC });
}

/* False at the end of a scan. */
static bool scan_next(struct health_scans *h, uint64_t elapsed_ns)
{
	struct health_protection *p = &h->protection;
	struct cfs_schedule_state rule = { .dir = p->dir, .seconds = p->seconds };
	uint32_t status;

	p->schedules_done = p->schedules_done || !cfs_meta_next_schedule(h->replica->meta, &rule);
	if (!p->schedules_done) {
		check_schedule(h, &rule, elapsed_ns);
		p->dir = rule.dir;
		p->seconds = rule.seconds + 1;
		return true;
	}
	if (!cfs_meta_next_missed(h->replica->meta, &p->root, &status))
		return false;
	if (status)
		note(&p->next, (struct health_lapse){ .kind = LAPSE_MISSED,
						      .dir = p->root,
						      .status = (int)status });
	p->root++;
	return true;
}

void cfs_health_protection_tick(struct health_scans *h, bool leads)
{
	struct health_protection *p = &h->protection;
	const uint64_t elapsed_ns = leads ? cfs_shard_elapsed_ns(h->replica->shard) : 0;

	for (unsigned left = RECORDS_PER_TICK; leads; left--) {
		if (!left)
			return;
		if (!scan_next(h, elapsed_ns))
			break;
	}
	if (leads)
		check_covers(h, elapsed_ns);
	*p = (struct health_protection){ .last = leads ? p->next : (struct health_lapses){ 0 } };
}

/* ---- the report ---- */

static const char *cause(int status)
{
	switch (status) {
	case 0:
		return "a client is stalled, the metadata is full, or the last one is unfinished";
	case EDQUOT:
		return "its owner's snapshots hold too much for the quota";
	case EMLINK:
		return "a limit on snapshots is reached";
	case EPERM:
		return "its owner may not take snapshots";
	case EBUSY:
		return "a volume is being converted";
	case EAGAIN:
		return "it is a replica in the middle of a round";
	default:
		return cfs_error_name((uint32_t)status);
	}
}

static json_t *describe(struct cfs_meta *meta, const struct health_lapse *lapse)
{
	char raw[HEALTH_QUOTA_PATH_BYTES];
	json_t *escaped, *line;
	const char *path;

	if (cfs_meta_dir_path(meta, lapse->dir, raw, sizeof(raw)))
		snprintf(raw, sizeof(raw), "inode %" PRIu64, lapse->dir);
	escaped = cfs_health_path_json(raw);
	path = json_is_string(escaped) ? json_string_value(escaped) : "?";
	if (lapse->kind == LAPSE_MISSED)
		line = json_sprintf("volume %s lacks the last snapshot of its parent: %s", path,
				    cause(lapse->status));
	else if (lapse->kind == LAPSE_COVER)
		line = json_sprintf("a snapshot of %s has not reached all its volumes for %" PRIu64
				    " s: a shard is down, or its metadata is full",
				    path, lapse->late_s);
	else if (lapse->kind == LAPSE_UNOWNED)
		line = json_sprintf("the migrated schedule of %s every %" PRIu64
				    " s belongs to the directory's owner: set it again",
				    path, lapse->seconds);
	else
		line = json_sprintf("the snapshot of %s every %" PRIu64 " s is %" PRIu64
				    " s late: %s",
				    path, lapse->seconds, lapse->late_s, cause(lapse->status));
	json_decref(escaped);
	return line;
}

void cfs_health_add_protection(const struct health_scans *h, json_t *report, json_t *problems)
{
	const struct health_lapses *lapses = &h->protection.last;
	json_t *warnings = json_object_get(report, "warnings");

	json_object_set_new(json_object_get(report, "volumes"), "snapshots_missed",
			    json_integer((json_int_t)(lapses->count - lapses->n_unowned)));
	for (unsigned i = 0; i < lapses->n_listed; i++) {
		json_t *line = describe(h->replica->meta, &lapses->listed[i]);

		if (lapses->listed[i].serious)
			json_array_append_new(problems, json_pack("[i, o]", DEGRADED, line));
		else
			json_array_append_new(warnings, line);
	}
	if (lapses->count > lapses->n_listed)
		json_array_append_new(
			warnings,
			json_sprintf(
				"%" PRIu64
				" more snapshots are late or missing, or their schedules migrated",
				lapses->count - lapses->n_listed));
}
