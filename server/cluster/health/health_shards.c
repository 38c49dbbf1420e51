// SPDX-License-Identifier: MIT
/* health_shards.c - the health report's part on added shards: their members, and their own reports. */
#include "server/cluster/shards/coordinator_i.h"
#include "server/cluster/health/health_i.h"
#include "server/cluster/health/health_slow.h"
#include "server/cluster/health/shard_health.h"
#include "server/cluster/health/warning_list.h"
#include "s3/status.h"

#include <inttypes.h>
#include <jansson.h>
#include <stdlib.h>
#include <string.h>

#define PART_VALID_NS (4 * CFS_NSEC_PER_SEC)
#define LINES_MAX 48u /* problems, and warnings; further ones still count for the state */
#define NAMED_MAX 8u /* volumes in the line about a shard */

static uint64_t down_shards(const struct cfs_coordinator *c)
{
	uint64_t down = 0;

	for (uint32_t i = 1; i < c->table.n_shards; i++)
		if (cfs_shard_exists(&c->table.shards[i]) && !cfs_coordinator_is_up(c, i))
			down |= 1ull << i;
	return down;
}

/* ---- asking ---- */

static void answered(struct cfs_shard_call *call, const struct cfs_msg *reply)
{
	struct health_part *part = cfs_container_of(call, struct health_part, call);

	if (reply && !reply->hdr.status) {
		json_decref(part->report);
		part->report =
			json_loadb(reply->body, cfs_le32_to_cpu(reply->hdr.body_len), 0, NULL);
		part->fetched_ns = part->asked_ns;
		part->damage_version = cfs_le64_to_cpu(part->req->damage_version);
	}
	free(part->req);
	part->req = NULL;
}

/* Leaders of shard 0 count their versions independently. */
static uint64_t damage_version(const struct cfs_health *h, const struct cfs_census *census)
{
	return cfs_hash_u64(h->node->root->raft_term) + census->damage_version;
}

static void ask(struct cfs_health *h, uint32_t shard, const struct cfs_census *census)
{
	const unsigned max =
		census->counts.lost || census->counts.unreachable ? CFS_HEALTH_DAMAGED_MAX : 0;
	struct cfs_shard_health_req *req = malloc(sizeof(*req) + max * sizeof(req->damaged[0]));
	struct health_part *part = &h->parts[shard];
	unsigned count;

	if (!req)
		return;
	count = max ? cfs_recovery_list_damage(h->node->recovery, shard, req->damaged, max) : 0;
	req->down = cfs_cpu_to_le64(down_shards(h->node->coordinator));
	req->damage_version = cfs_cpu_to_le64(damage_version(h, census));
	req->counting = cfs_cpu_to_le32(census->counting);
	req->n_damaged = cfs_cpu_to_le32(count);
	part->req = req;
	part->asked_ns = coordinator_now(h->node->coordinator);
	part->call = (struct cfs_shard_call){
		.shard = shard,
		.opcode = CFS_OP_HEALTH_REPORT,
		.body = req,
		.body_len = (uint32_t)(sizeof(*req) + count * sizeof(req->damaged[0])),
		.done = answered
	};
	if (!cfs_directory_call(h->node->host->directory, &part->call))
		answered(&part->call, NULL);
}

void cfs_health_shards_tick(struct cfs_health *h, const struct cfs_census *census)
{
	for (uint32_t i = 1; i < h->node->coordinator->table.n_shards; i++)
		if (!h->parts[i].req && cfs_coordinator_is_up(h->node->coordinator, i))
			ask(h, i, census);
}

/* NULL unless it is current. */
static json_t *part_of(const struct cfs_health *h, uint32_t shard)
{
	const struct cfs_coordinator *c = h->node->coordinator;

	return cfs_coordinator_is_up(c, shard) &&
			       coordinator_now(c) < h->parts[shard].fetched_ns + PART_VALID_NS ?
		       h->parts[shard].report :
		       NULL;
}

bool cfs_health_shards_count(const struct cfs_health *h, const struct cfs_census *census)
{
	for (uint32_t i = 1; i < h->node->coordinator->table.n_shards; i++)
		if (part_of(h, i) && (json_is_true(json_object_get(part_of(h, i), "counting")) ||
				      h->parts[i].damage_version != damage_version(h, census)))
			return true;
	return false;
}

/* ---- merging ---- */

static void add_line(struct verdict *verdict, enum severity severity, json_t *line)
{
	verdict->severity = cfs_max(verdict->severity, severity);
	if (json_array_size(verdict->problems) < LINES_MAX)
		json_array_append(verdict->problems, line);
	json_decref(line);
}

static void extend(json_t *to, const json_t *from, size_t max)
{
	for (size_t i = 0; i < json_array_size(from) && json_array_size(to) < max; i++)
		json_array_append(to, json_array_get(from, i));
}

static void add_number(json_t *to, const json_t *from)
{
	json_integer_set(to, json_integer_value(to) + json_integer_value(from));
}

static void raise_number(json_t *to, const json_t *from)
{
	json_integer_set(to, cfs_max(json_integer_value(to), json_integer_value(from)));
}

static double quota_fullness(const json_t *row)
{
	const double bytes = json_number_value(json_object_get(row, "limit_bytes"));
	const double inodes = json_number_value(json_object_get(row, "limit_inodes"));

	return cfs_max(
		bytes > 0 ? json_number_value(json_object_get(row, "used_bytes")) / bytes : 0,
		inodes > 0 ? json_number_value(json_object_get(row, "used_inodes")) / inodes : 0);
}

static void merge_volumes(json_t *all, json_t *part)
{
	const json_t *quotas = json_object_get(part, "fullest_quotas");
	json_t *fullest = json_object_get(all, "fullest_quotas");

	for (void *it = json_object_iter(part); it; it = json_object_iter_next(part, it)) {
		const char *key = json_object_iter_key(it);
		json_t *to = json_object_get(all, key), *from = json_object_iter_value(it);

		if (strcmp(key, "by_shard") == 0)
			extend(to, from, CFS_SHARDS_MAX);
		else if (strcmp(key, "snapshots_max") == 0 ||
			 strcmp(key, "snapshots_fullest_shard") == 0)
			raise_number(to, from);
		else
			add_number(to, from);
	}
	for (size_t i = 0, at = 0; i < json_array_size(quotas); i++) {
		json_t *row = json_array_get(quotas, i);

		while (at < json_array_size(fullest) &&
		       quota_fullness(json_array_get(fullest, at)) >= quota_fullness(row))
			at++;
		json_array_insert(fullest, at, row);
		json_array_remove(fullest, HEALTH_QUOTAS_MAX);
	}
}

static void merge(json_t *report, struct verdict *verdict, struct cfs_warning_list *list,
		  uint32_t shard, const json_t *part)
{
	const json_t *problems = json_object_get(part, "problems");
	const json_t *warnings = json_object_get(part, "warnings");

	for (size_t i = 0; i < json_array_size(problems); i++) {
		const char *text;
		int severity;

		if (!json_unpack(json_array_get(problems, i), "[is]", &severity, &text) &&
		    severity >= HEALTHY && severity <= DATA_LOST)
			add_line(verdict, (enum severity)severity,
				 json_sprintf("shard %" PRIu32 ": %s", shard, text));
	}
	add_number(json_object_get(report, "damaged_files"),
		   json_object_get(part, "damaged_files"));
	raise_number(json_object_get(report, "backup_age_seconds"),
		     json_object_get(part, "backup_age_seconds"));
	extend(json_object_get(report, "files"), json_object_get(part, "files"), HEALTH_FILES_MAX);
	for (size_t i = 0; i < json_array_size(warnings); i++) {
		json_t *line = json_array_get(warnings, i);

		if (json_is_string(line) && cfs_warning_list_takes(list, json_string_value(line)))
			json_array_append(json_object_get(report, "warnings"), line);
	}
	cfs_health_merge_mirrors(json_object_get(report, "mirrors"),
				 json_object_get(part, "mirrors"));
	cfs_health_merge_slow(report, part);
	merge_volumes(json_object_get(report, "volumes"), json_object_get(part, "volumes"));
}

void cfs_health_merge_s3(const struct cfs_health *h, json_t *status)
{
	for (uint32_t i = 1; i < h->node->coordinator->table.n_shards; i++)
		if (cfs_shard_may_have_files(&h->node->coordinator->table.shards[i]))
			cfs_tier_json_merge(status, json_object_get(part_of(h, i), "s3"));
}

void cfs_health_merge_held(const struct cfs_health *h, json_t *rows)
{
	for (uint32_t i = 1; i < h->node->coordinator->table.n_shards; i++)
		json_array_extend(rows, json_object_get(part_of(h, i), "held_back"));
}

/* ---- each shard's state ---- */

static json_t *down_line(const struct cfs_health *h, uint32_t shard, const json_t *own)
{
	const struct cfs_coordinator *c = h->node->coordinator;
	json_t *paths = json_array(), *line;
	uint64_t volumes;

	for (uint32_t i = 0; i < c->table.n_shards; i++)
		extend(paths,
		       json_array_get(json_object_get(i ? part_of(h, i) : own, "junctions"), shard),
		       NAMED_MAX);
	volumes = cfs_max(c->seen[shard].leader.load.volumes, (uint64_t)json_array_size(paths));
	line = json_sprintf("shard %" PRIu32 " has no quorum; volumes affected: %" PRIu64, shard,
			    volumes);
	for (size_t i = 0; line && i < json_array_size(paths); i++) {
		const char *end = i + 1 < json_array_size(paths) ? "" :
				  i + 1 < volumes		 ? ", ...)" :
								   ")";
		const char *path = json_string_value(json_array_get(paths, i));
		json_t *longer = json_sprintf("%s%s%s%s", json_string_value(line), i ? ", " : " (",
					      path ? path : "?", end);

		json_decref(line);
		line = longer;
	}
	json_decref(paths);
	return line;
}

json_t *cfs_health_shard_loss(const struct cfs_health *h, uint32_t shard)
{
	json_auto_t *own = cfs_health_junctions(h->node->root, 1ull << shard);
	json_auto_t *line = down_line(h, shard, own);

	return line ? json_sprintf("%s; --force destroys all its volumes, with their snapshots "
				   "and trash",
				   json_string_value(line)) :
		      NULL;
}

static void add_members(const struct cfs_coordinator *c, struct verdict *verdict, uint32_t shard)
{
	static const char *const texts[MEMBER_FOLLOWER] = { "is down", "has failed", "is starting",
							    "is joining", "is lagging" };
	const struct cfs_shard_entry *e = &c->table.shards[shard];
	const bool settled = coordinator_now(c) > c->since_ns + SHARD_PATIENCE_NS;

	for (uint64_t i = 0; i < e->n_members; i++) {
		const enum member_condition condition = cfs_coordinator_condition(c, shard, i);
		const char *addr =
			cfs_directory_address(c->node->host->directory, shard, e->members[i].id);

		if (condition < MEMBER_FOLLOWER)
			add_line(verdict,
				 settled && cfs_shard_may_have_files(e) ? DEGRADED : UNKNOWN,
				 json_sprintf("shard %" PRIu32 ": its member on %s %s", shard,
					      addr ? cfs_node_name(c->node, addr) :
						     "a removed node",
					      texts[condition]));
	}
	if (e->n_members < e->voters && c->node->host->map->n_nodes >= CFS_SHARD_VOTERS_DEFAULT)
		add_line(verdict, DEGRADED,
			 json_sprintf("shard %" PRIu32 " has %" PRIu64 " of its %" PRIu64
				      " members%s",
				      shard, e->n_members, e->voters,
				      c->seen[shard].leader.load.deletion_held ?
					      " until the recovery is accepted" :
					      ": too few nodes are eligible"));
}

static void add_unknown(const struct cfs_coordinator *c, struct verdict *verdict, uint32_t shard)
{
	const struct cfs_shard_journals *journals = &c->table.shards[shard].journals;
	const struct cfs_map *map = c->node->host->map;
	char places[CFS_SHARD_MEMBERS_MAX * (CFS_NODE_NAME_BYTES + sizeof(", "))], *end = places;

	for (uint64_t i = 0; i < journals->n_unknown; i++) {
		const struct cfs_target *t =
			cfs_map_target(map, (uint32_t)journals->unknown[i].target);

		end = stpcpy(stpcpy(end, i ? ", " : ""),
			     t ? cfs_node_name(c->node, map->nodes[t->node].addr) :
				 "a node outside the cluster");
	}
	if (journals->n_unknown)
		add_line(
			verdict, DEGRADED,
			json_sprintf(
				"shard %" PRIu32
				" has journals that shard 0 does not know, on %s, and "
				"deletes nothing: use one with 'claudefs cluster recover --shard %" PRIu32
				"', or destroy them with 'claudefs shard abandon %" PRIu32 "'",
				shard, places, shard, shard));
}

void cfs_health_add_shards(const struct cfs_health *h, struct verdict *verdict, json_t *report)
{
	const struct cfs_coordinator *c = h->node->coordinator;
	struct cfs_warning_list warnings = { .limit = LINES_MAX };
	json_t *own;

	if (!c->table.version)
		return;
	own = cfs_health_junctions(h->node->root, down_shards(c));
	merge(report, verdict, &warnings, 0, own);
	cfs_health_merge_s3(h, json_object_get(report, "s3"));
	for (uint32_t i = 1; i < c->table.n_shards; i++) {
		add_unknown(c, verdict, i);
		if (!cfs_shard_exists(&c->table.shards[i]))
			continue;
		if (cfs_coordinator_cannot_form(c, i))
			add_line(verdict, DEGRADED,
				 json_sprintf("shard %" PRIu32
					      " cannot form, because a member's disk is gone: "
					      "run 'claudefs shard remove %" PRIu32
					      "', and add it again",
					      i, i));
		else if (!cfs_shard_may_have_files(&c->table.shards[i]))
			add_line(verdict, UNKNOWN, json_sprintf("shard %" PRIu32 " is forming", i));
		else if (cfs_coordinator_is_down(c, i))
			add_line(verdict, UNAVAILABLE, down_line(h, i, own));
		else if (!part_of(h, i))
			add_line(verdict, UNKNOWN,
				 json_sprintf("shard %" PRIu32 " has not answered yet", i));
		else
			merge(report, verdict, &warnings, i, part_of(h, i));
	}
	for (uint32_t i = 1; i < c->table.n_shards; i++)
		add_members(c, verdict, i);
	cfs_warning_list_end(&warnings, "shards", json_object_get(report, "warnings"));
	json_object_set_new(report, "shards", cfs_shards_json(c, false));
	json_decref(own);
}
