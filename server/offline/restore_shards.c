// SPDX-License-Identifier: MIT
/*
 * restore_shards.c - see restore_i.h. The shard table in the point of shard 0 says which shards
 * exist. Each returns to a point of its own, and the running shards then reconcile their junctions.
 */
#include "server/offline/restore_i.h"

#include "server/meta/generation.h"
#include "server/meta/history.h"
#include "server/meta/restore.h"
#include "server/meta/shards.h"

#include <stdlib.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

static void close_shard(struct cfs_restore *s)
{
	if (!s)
		return;
	cfs_restore_drop_work(s);
	cfs_restore_free_listings(s);
	free(s);
}

/* Lists its points. NULL after a message. */
static struct cfs_restore *open_shard(const struct cfs_restore *r, struct cfs_shard_ref ref)
{
	struct cfs_restore *s = calloc(1, sizeof(*s));

	if (!s) {
		cfs_console_warn(r->params->console, "out of memory");
		return NULL;
	}
	s->params = r->params;
	s->root = r;
	s->shard = ref.id;
	s->scope = cfs_s3_shard_bucket(r->bucket.client, ref);
	s->bucket.client = &s->scope.bucket;
	snprintf(s->label, sizeof(s->label), "%" PRIu32 ":", ref.id);
	memcpy(s->cluster, r->cluster, sizeof(s->cluster));
	if (!cfs_restore_find_points(s))
		return s;
	close_shard(s);
	return NULL;
}

int cfs_restore_list_shards(struct cfs_restore *r, cfs_restore_point_fn *found, void *arg)
{
	struct cfs_bucket_entry entry = { .key = "" };
	int rc = 0;

	while (!rc) {
		struct cfs_bucket_req req = { .verb = CFS_BUCKET_LIST,
					      .key = CFS_S3_SHARDS_PREFIX,
					      .list = { .entries = &entry, .max = 1 } };
		struct cfs_shard_ref ref;
		struct cfs_restore *s;

		memcpy(req.list.after, entry.key, sizeof(req.list.after));
		if (cfs_s3_bucket_call(&r->bucket, &req))
			return restore_fail(r, "%s", r->bucket.why);
		if (!req.list.count)
			break;
		ref = cfs_s3_scope_of(entry.key);
		if (!ref.id)
			continue;
		s = open_shard(r, ref);
		rc = s ? cfs_restore_list_shard(s, found, arg) : CFS_OFFLINE_FAILED;
		close_shard(s);
		cfs_s3_scope(entry.key, ref);
		entry.key[strlen(entry.key) - 1] = '0'; /* follows '/' */
	}
	return rc;
}

/* Beyond all numbers that the lost part of any shard's history can have used. */
static uint32_t next_generation(const struct cfs_restore *r)
{
	const uint64_t founded_s = cfs_meta_founded_ns(r->meta) / CFS_NSEC_PER_SEC;
	uint64_t now_s = cfs_max((uint64_t)time(NULL), founded_s);

	for (const struct cfs_restore *s = r; s; s = s->next)
		now_s = cfs_max(now_s, cfs_le64_to_cpu(s->manifest->time_ms) / 1000);
	return (uint32_t)(now_s - founded_s + 2);
}

static int give_up(struct cfs_restore *r, uint32_t shard)
{
	struct cfs_shard_entry *e = &r->table.shards[shard];

	if (cfs_shard_may_have_files(e)) {
		cfs_console_warn(r->params->console, "shard %" PRIu32 " has no recovery point; %s",
				 shard,
				 r->params->force ?
					 "its volumes are lost" :
					 "--force restores the others, and deletes its data");
		if (!r->params->force)
			return CFS_OFFLINE_FAILED;
	}
	*e = (struct cfs_shard_entry){ .state = CFS_SHARD_REMOVED,
				       .life = e->life,
				       .generation = next_generation(r) };
	return 0;
}

static int make_shard(struct cfs_restore *r, uint32_t shard)
{
	struct cfs_restore *s =
		open_shard(r, (struct cfs_shard_ref){ shard, r->table.shards[shard].life });

	if (!s)
		return CFS_OFFLINE_FAILED;
	if (!s->points.count) {
		close_shard(s);
		return give_up(r, shard);
	}
	s->next = r->next;
	r->next = s;
	if (cfs_restore_choose_point(s) || cfs_restore_make_work_dir(s) ||
	    cfs_restore_download(s) || cfs_restore_make_state(s))
		return CFS_OFFLINE_FAILED;
	r->lost_files += s->lost_files;
	r->lost_bytes += s->lost_bytes;
	return 0;
}

static int fail_table(const struct cfs_restore *r, int rc)
{
	return restore_fail(r, "cannot restore the shard table: %s", strerror(abs(rc)));
}

int cfs_restore_make_shards(struct cfs_restore *r)
{
	int rc = cfs_shard_table_read(r->meta, &r->table);

	if (rc)
		return fail_table(r, rc);
	for (uint32_t shard = CFS_SHARDS_MAX - 1; shard; shard--) {
		const bool exists = cfs_shard_exists(&r->table.shards[shard]);

		if (!exists && r->params->point_ids[shard])
			return restore_fail(
				r, "the recovery point of shard 0 has no shard %" PRIu32, shard);
		if (exists && make_shard(r, shard))
			return CFS_OFFLINE_FAILED;
	}
	for (const struct cfs_restore *s = r; s && r->table.version && !rc; s = s->next)
		rc = cfs_meta_restore_counters(s->meta, next_generation(r));
	return rc ? fail_table(r, rc) : 0;
}

int cfs_restore_write_shards(struct cfs_restore *r)
{
	const uint32_t random =
		cfs_get_le32(r->cluster + sizeof(r->cluster) - sizeof(cfs_le32)) | 1;
	uint8_t encoded[sizeof(r->table)];
	uint64_t groups = 0;
	int rc;

	if (!r->table.version)
		return 0;
	for (const struct cfs_restore *s = r->next; s; s = s->next) {
		struct cfs_shard_entry *e = &r->table.shards[s->shard];

		memset(e->members, 0, sizeof(e->members));
		e->members[0].id = (uint32_t)(random * CFS_SHARDS_MAX + s->shard);
		e->n_members = 1;
		e->floor = cfs_meta_applied(s->meta);
		e->state = cfs_max(e->state, (uint64_t)CFS_SHARD_ACTIVE);
		e->has_blobs = cfs_meta_tier(s->meta)->blob_bytes > 0;
		groups = cfs_max(groups, cfs_meta_tier(s->meta)->min_groups);
		if (cfs_restore_seed(s, &e->members[0]))
			return CFS_OFFLINE_FAILED;
	}
	r->table.version = cfs_max(r->table.version, cfs_generation_start(next_generation(r))) + 1;
	rc = cfs_meta_restore_table(
		r->meta, &(struct iovec){ encoded, cfs_shard_table_put(encoded, &r->table) },
		groups);
	return rc ? fail_table(r, rc) : 0;
}

void cfs_restore_free_shards(struct cfs_restore *r)
{
	while (r->next) {
		struct cfs_restore *s = r->next;

		r->next = s->next;
		close_shard(s);
	}
}
