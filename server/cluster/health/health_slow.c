// SPDX-License-Identifier: MIT
/* health_slow.c - see health_slow.h. */
#include "server/cluster/health/health_slow.h"

#include "base/escape.h"
#include "rpc/opname.h"
#include "server/leader/slow_ops.h"
#include "server/member/replica.h"

#include <inttypes.h>
#include <jansson.h>
#include <stdio.h>

#define KEY "slow_operations"
#define NAME_BYTES 96u
#define WARNINGS_MAX 5u

struct text {
	char text[2 * NAME_BYTES + 64];
};

static const struct {
	const char *key, *words;
} causes[CFS_SLOW_CAUSES] = {
	[CFS_SLOW_RECALL] = { "recall", "a lease recall" },
	[CFS_SLOW_RANGE] = { "range_lease", "the recall of a range lease" },
	[CFS_SLOW_BARRIER] = { "barrier", "a snapshot barrier" },
	[CFS_SLOW_COMMIT] = { "commit", "the journal to commit" },
	[CFS_SLOW_SHARD] = { "shard", "shard" },
	[CFS_SLOW_GRACE] = { "grace", "its clients" },
	[CFS_SLOW_LEADER] = { "leader", "the leader to finish it" },
};

static json_t *client_json(const struct cfs_slow_client *client)
{
	char name[NAME_BYTES];

	if (!client->session)
		return json_null();
	return json_pack("{s:I, s:s}", "session", (json_int_t)client->session, "name",
			 cfs_escape(client->name, name, sizeof(name)));
}

static struct text client_text(const struct cfs_slow_client *client)
{
	struct text text = { "a new client" };
	char name[NAME_BYTES];

	if (client->session)
		snprintf(text.text, sizeof(text.text), "session %" PRIu64 " (%s)", client->session,
			 cfs_escape(client->name, name, sizeof(name)));
	return text;
}

static json_t *line_of(const struct cfs_slow_op *op, uint32_t shard, const char *name)
{
	char detail[sizeof(struct text) + 64] = "";

	if (op->cause == CFS_SLOW_GRACE)
		return json_sprintf("slow operation on shard %" PRIu32
				    ": its new leader has waited %" PRIu64 " s for %s to reconnect",
				    shard, op->age_ms / 1000,
				    op->holder.session ? client_text(&op->holder).text :
							 causes[op->cause].words);
	if (op->holder.session)
		snprintf(detail, sizeof(detail), ": %s has not answered for inode %" PRIu64,
			 client_text(&op->holder).text, op->ino);
	else if (op->cause == CFS_SLOW_SHARD)
		snprintf(detail, sizeof(detail), " %" PRIu32, op->shard);
	return json_sprintf("slow operation on shard %" PRIu32 ": %s of %s has waited %" PRIu64
			    " s%s for %s%s",
			    shard, name, client_text(&op->client).text, op->age_ms / 1000,
			    op->queued ? ", behind another request," : "", causes[op->cause].words,
			    detail);
}

static json_t *row_of(const struct cfs_slow_op *op, uint32_t shard)
{
	char buffer[16];
	const char *name = cfs_op_name(op->opcode, buffer);

	return json_pack("{s:i, s:s, s:I, s:o, s:s, s:b, s:o, s:o, s:o, s:o}", "shard", (int)shard,
			 "operation", name, "age_ms", (json_int_t)op->age_ms, "client",
			 client_json(&op->client), "waits_for", causes[op->cause].key, "queued",
			 op->queued, "holder", client_json(&op->holder), "inode",
			 op->ino ? json_integer((json_int_t)op->ino) : json_null(), "other_shard",
			 op->cause == CFS_SLOW_SHARD ? json_integer(op->shard) : json_null(),
			 "text", line_of(op, shard, name));
}

void cfs_health_add_slow(const struct cfs_replica *r, json_t *report)
{
	json_t *rows = json_array();
	struct cfs_slow_ops slow;

	cfs_shard_slow_ops(r->shard, &slow);
	for (unsigned i = 0; i < slow.n_listed; i++)
		json_array_append_new(rows, row_of(&slow.listed[i], r->id));
	json_object_set_new(report, KEY,
			    json_pack("{s:I, s:o}", "count", (json_int_t)slow.count, "oldest",
				      rows));
}

static json_int_t number(const json_t *object, const char *key)
{
	return json_integer_value(json_object_get(object, key));
}

void cfs_health_merge_slow(json_t *report, const json_t *part)
{
	const json_t *all = json_object_get(report, KEY), *added = json_object_get(part, KEY);
	const json_t *rows = json_object_get(added, "oldest");
	json_t *oldest = json_object_get(all, "oldest");

	json_integer_set(json_object_get(all, "count"),
			 number(all, "count") + number(added, "count"));
	for (size_t i = 0, at = 0; i < json_array_size(rows); i++) {
		json_t *row = json_array_get(rows, i);

		while (at < json_array_size(oldest) &&
		       number(json_array_get(oldest, at), "age_ms") >= number(row, "age_ms"))
			at++;
		json_array_insert(oldest, at, row);
		json_array_remove(oldest, CFS_SLOW_OPS_MAX);
	}
}

void cfs_health_warn_slow(json_t *report)
{
	const json_t *all = json_object_get(report, KEY), *rows = json_object_get(all, "oldest");
	const size_t shown = cfs_min(json_array_size(rows), (size_t)WARNINGS_MAX);
	const json_int_t more = number(all, "count") - (json_int_t)shown;
	json_t *warnings = json_object_get(report, "warnings");

	for (size_t i = 0; i < shown; i++)
		json_array_append(warnings, json_object_get(json_array_get(rows, i), "text"));
	if (more > 0)
		json_array_append_new(warnings,
				      json_sprintf("further slow operations: %" JSON_INTEGER_FORMAT,
						   more));
}
