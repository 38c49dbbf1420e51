// SPDX-License-Identifier: MIT
/* shard_health.c - see shard_health.h. */
#include "server/cluster/health/shard_health.h"

#include "server/cluster/health/health_i.h"
#include "server/cluster/health/health_slow.h"
#include "server/meta/shards.h"

#include <inttypes.h>
#include <jansson.h>
#include <stdlib.h>
#include <string.h>

#define PATHS_MAX 32u /* in one report */

struct cfs_shard_health {
	struct health_scans scans;
	size_t n_damaged;
	struct cfs_damaged_object damaged[CFS_HEALTH_DAMAGED_MAX]; /* sorted */
};

static int compare(const void *a, const void *b)
{
	return memcmp(a, b, sizeof(struct cfs_oid));
}

static enum cfs_object_damage damage_of(const void *health, const struct cfs_oid *oid)
{
	const struct cfs_shard_health *h = health;
	const struct cfs_oid group =
		cfs_whole_group(cfs_map_group(h->scans.replica->host->map, oid));
	const struct cfs_damaged_object *found =
		bsearch(oid, h->damaged, h->n_damaged, sizeof(*found), compare);

	if (!found)
		found = bsearch(&group, h->damaged, h->n_damaged, sizeof(*found), compare);
	return found ? (enum cfs_object_damage)cfs_le32_to_cpu(found->damage) : CFS_DAMAGE_NONE;
}

struct cfs_shard_health *cfs_shard_health_new(struct cfs_replica *r)
{
	struct cfs_shard_health *h = calloc(1, sizeof(*h));

	if (!h)
		return NULL;
	cfs_health_scans_init(&h->scans, r, damage_of, h);
	return h;
}

void cfs_shard_health_free(struct cfs_shard_health *h)
{
	if (h)
		cfs_health_scans_close(&h->scans);
	free(h);
}

static void add_path(void *paths, const char *path)
{
	const size_t len = strlen(path);

	json_array_append_new(
		paths,
		cfs_health_path_json(path + len - cfs_min(len, (size_t)HEALTH_QUOTA_PATH_BYTES)));
}

json_t *cfs_health_junctions(const struct cfs_replica *r, uint64_t down)
{
	json_t *problems = json_array(), *junctions = json_array();
	struct cfs_shard_stat stat;

	for (uint32_t shard = 0; shard < CFS_SHARDS_MAX && down >> shard; shard++) {
		json_t *paths = json_array();

		if (down >> shard & 1)
			cfs_meta_junctions(r->meta, shard,
					   cfs_max(PATHS_MAX / (unsigned)__builtin_popcountll(down),
						   1u),
					   add_path, paths);
		json_array_append_new(junctions, paths);
	}
	cfs_shard_stat(r->shard, &stat);
	if (stat.dangling_junctions)
		json_array_append_new(
			problems,
			json_pack("[i, o]", DEGRADED,
				  json_sprintf(
					  "volumes that no longer exist still have a name (%" PRIu64
					  "): see claudefs volume ls, and remove them with rmdir",
					  stat.dangling_junctions)));
	if (stat.unattached_volumes)
		json_array_append_new(
			problems,
			json_pack("[i, o]", DEGRADED,
				  json_sprintf(
					  "volumes without a name are being attached again (%" PRIu64
					  ")",
					  stat.unattached_volumes)));
	return json_pack("{s:o, s:o, s:[]}", "problems", problems, "junctions", junctions,
			 "warnings");
}

static void add_s3(const struct cfs_replica *r, const struct cfs_s3_tier *tier, json_t *report)
{
	struct cfs_tier_problem problems[CFS_TIER_PROBLEMS_MAX];

	for (unsigned i = 0, count = cfs_tier_problems(tier, problems); i < count; i++)
		if (problems[i].severity == CFS_TIER_WARNING)
			json_array_append_new(json_object_get(report, "warnings"),
					      json_sprintf("shard %" PRIu32 ": %s", r->id,
							   problems[i].text));
		else
			json_array_append_new(json_object_get(report, "problems"),
					      json_pack("[i, s]",
							cfs_health_s3_severity(&problems[i]),
							problems[i].text));
	json_object_set_new(report, "s3", cfs_tier_json(tier, r->meta));
}

json_t *cfs_shard_health_report(struct cfs_shard_health *h, const struct cfs_s3_tier *tier,
				const void *body, size_t len)
{
	const struct cfs_shard_health_req *req = body;
	const size_t count = len >= sizeof(*req) ? cfs_le32_to_cpu(req->n_damaged) : 0;
	struct cfs_census census = { .counts.lost = count };
	json_t *report;

	if (count > CFS_HEALTH_DAMAGED_MAX || len != sizeof(*req) + count * sizeof(req->damaged[0]))
		return NULL;
	h->n_damaged = count;
	memcpy(h->damaged, req->damaged, count * sizeof(req->damaged[0]));
	qsort(h->damaged, count, sizeof(h->damaged[0]), compare);
	census.damage_version = cfs_le64_to_cpu(req->damage_version);
	census.counting = req->counting;
	report = cfs_health_junctions(h->scans.replica, cfs_le64_to_cpu(req->down));
	json_object_set_new(report, "counting",
			    json_boolean(cfs_health_search_update(&h->scans, &census)));
	cfs_health_add_files(&h->scans, report);
	cfs_health_survey_tick(&h->scans, true);
	cfs_health_add_volumes(&h->scans, report);
	cfs_health_add_trash(&h->scans, report);
	cfs_health_add_backup(h->scans.replica, report);
	cfs_health_protection_tick(&h->scans, true);
	cfs_health_add_protection(&h->scans, report, json_object_get(report, "problems"));
	cfs_health_add_mirrors(h->scans.replica, report);
	cfs_health_add_slow(h->scans.replica, report);
	json_object_set_new(report, "held_back", cfs_shard_held_json(h->scans.replica->shard));
	if (tier)
		add_s3(h->scans.replica, tier, report);
	return report;
}
