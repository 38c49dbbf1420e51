// SPDX-License-Identifier: MIT
/* lane: gate,long */
/*
 * Fuzz target: the decoders of the shard table, the view and a node's report. What they accept is
 * safe to index, and encodes to the same bytes. An input is decoded as it is, and is also applied to
 * a valid message of each kind as a list of changes: a 16-bit offset and a byte to XOR.
 */
#include "server/member/shard_view.h"

#include <string.h>

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static const struct cfs_shard_table known = {
	.version = 2,
	.format = CFS_SHARD_TABLE_FORMAT,
	.n_shards = 2,
	.shards[1] = { .state = CFS_SHARD_ACTIVE,
		       .n_members = 2,
		       .members = { { .id = CFS_SHARDS_MAX + 1 },
				    { .id = 2 * CFS_SHARDS_MAX + 1 } } },
};
static const struct cfs_shard_report leader = { .table_version = 2,
						.n_members = 1,
						.members[0].phase = CFS_MEMBER_LEADING };
static uint8_t message[CFS_BODY_MAX], again[CFS_BODY_MAX];

static void check_entries(const struct cfs_shard_table *table)
{
	CFS_ASSERT(table->n_shards <= CFS_SHARDS_MAX);
	for (uint32_t i = 0; i < CFS_SHARDS_MAX; i++) {
		const struct cfs_shard_entry *e = &table->shards[i];

		CFS_ASSERT(e->state < CFS_SHARD_STATES && e->n_members <= CFS_SHARD_MEMBERS_MAX);
		CFS_ASSERT(!cfs_shard_exists(e) || (i && i < table->n_shards && e->n_members));
		for (uint64_t k = 0; k < e->n_members; k++)
			CFS_ASSERT(cfs_member_shard(e->members[k].id) == i &&
				   cfs_shard_member(e, e->members[k].id) == &e->members[k]);
	}
}

static bool accepts_table(const uint8_t *data, size_t size)
{
	static struct cfs_shard_table table;
	struct cfs_cursor c;

	cfs_cursor_init(&c, data, size);
	cfs_shard_table_take(&c, &table);
	if (cfs_cursor_end(&c))
		return false;
	check_entries(&table);
	CFS_ASSERT(cfs_shard_table_put(again, &table) == size && !memcmp(again, data, size));
	return true;
}

static bool accepts_view(const uint8_t *data, size_t size)
{
	struct cfs_shard_view *view = cfs_shard_view_decode(data, size, &known);

	if (!view)
		return false;
	check_entries(&view->table);
	CFS_ASSERT(cfs_shard_view_encode(again, view, &leader) == size &&
		   !memcmp(again, data, size));
	cfs_shard_view_put(view);
	return true;
}

static bool accepts_report(const uint8_t *data, size_t size)
{
	static struct cfs_shard_report report;

	if (cfs_shard_report_decode(data, size, &report))
		return false;
	CFS_ASSERT(cfs_shard_report_encode(again, &report) == size && !memcmp(again, data, size));
	return true;
}

/* The view includes the table unless @version is the known one. */
static size_t make_view(uint64_t version)
{
	struct cfs_shard_view *view = cfs_shard_view_new(1);
	size_t len;

	CFS_ASSERT(view);
	view->table = known;
	view->head.table_version = view->table.version = version;
	len = cfs_shard_view_encode(message, view, &leader);
	cfs_shard_view_put(view);
	return len;
}

/* `message` holds @len valid bytes. */
static void fuzz(bool (*accepts)(const uint8_t *, size_t), size_t len, const uint8_t *data,
		 size_t size)
{
	accepts(data, size);
	CFS_ASSERT(len && accepts(message, len) && !accepts(message, len - 1));
	for (size_t at = 0; at + 3 <= size; at += 3)
		message[(data[at] | (size_t)data[at + 1] << 8) % len] ^= data[at + 2];
	accepts(message, len);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	fuzz(accepts_table, cfs_shard_table_put(message, &known), data, size);
	fuzz(accepts_view, make_view(known.version), data, size);
	fuzz(accepts_view, make_view(known.version + 1), data, size);
	fuzz(accepts_report, cfs_shard_report_encode(message, &leader), data, size);
	return 0;
}
