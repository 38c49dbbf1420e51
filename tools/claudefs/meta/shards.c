// SPDX-License-Identifier: MIT
/* shards.c - see meta_i.h. */
#include "tools/claudefs/meta/meta_i.h"

#include <inttypes.h>
#include <jansson.h>
#include <stdatomic.h>

#define THREADS_MAX CFS_SHARDS_MAX

int meta_find_shards(struct meta_shards *shards)
{
	const struct cfs_member_req req = { .action = cfs_cpu_to_le32(CFS_MEMBER_SHARD_LIST) };
	struct cfs_map *map;
	json_t *rows = NULL;
	int rc = CMD_OK;

	if (cmd_fetch_map(shards->verb, shards->leaders[0], &map))
		return CMD_FAIL;
	if (map->shards > 1)
		rc = cmd_admin_call(shards->verb, shards->leaders[0], &req, "", &rows);
	cfs_map_put(map);
	for (size_t i = 0; i < json_array_size(rows); i++) {
		const json_t *row = json_array_get(rows, i);
		const uint64_t id =
			(uint64_t)json_integer_value(json_object_get(row, "id")) % CFS_SHARDS_MAX;
		const char *leader = json_string_value(json_object_get(row, "leader"));
		const uint64_t bytes =
			(uint64_t)json_integer_value(json_object_get(row, "state_bytes"));

		shards->largest_bytes = cfs_max(shards->largest_bytes, bytes);
		if (!id)
			continue;
		shards->all |= 1ull << id;
		snprintf(shards->leaders[id], sizeof(shards->leaders[id]), "%s", leader ?: "");
	}
	json_decref(rows);
	return rc;
}

int meta_fail_shard(const struct meta_shards *shards, uint32_t shard)
{
	return cmd_fail(CMD_FAIL, shards->verb, "incomplete: shard %" PRIu32 " is not covered%s",
			shard, shards->leaders[shard][0] ? "" : ", because it has no leader");
}

struct pool {
	_Atomic uint32_t next;
	uint32_t count;
	void (*job)(void *arg, uint32_t number);
	void *arg;
};

static void *work(void *arg)
{
	struct pool *pool = arg;

	for (uint32_t number; (number = atomic_fetch_add(&pool->next, 1)) < pool->count;)
		pool->job(pool->arg, number);
	return NULL;
}

/* The caller is one of the threads, so the jobs also run if no other can be started. */
void meta_parallel(uint32_t count, unsigned threads, void (*job)(void *arg, uint32_t number),
		   void *arg)
{
	struct pool pool = { .count = count, .job = job, .arg = arg };
	const unsigned wanted = cfs_min(cfs_min(threads, count), THREADS_MAX);
	pthread_t others[THREADS_MAX];
	unsigned started = 0;

	while (started + 1 < wanted && !pthread_create(&others[started], NULL, work, &pool))
		started++;
	work(&pool);
	while (started)
		pthread_join(others[--started], NULL);
}
