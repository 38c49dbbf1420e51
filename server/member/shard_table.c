// SPDX-License-Identifier: MIT
/* shard_table.c - see shard_table.h. */
#include "server/member/shard_table.h"

#include "server/meta/shards.h"

#include <errno.h>
#include <string.h>

#define HEAD_BYTES offsetof(struct cfs_shard_table, shards)

_Static_assert(sizeof(struct cfs_shard_table) <= CFS_SHARD_TABLE_BYTES_MAX, "a table fits");

const struct cfs_shard_member *cfs_shard_member(const struct cfs_shard_entry *e, uint64_t id)
{
	for (const struct cfs_shard_member *m = e->members; m < e->members + e->n_members; m++)
		if (m->id == id)
			return m;
	return NULL;
}

enum cfs_journal_standing cfs_journal_standing(const struct cfs_shard_table *t, uint64_t id)
{
	const struct cfs_shard_entry *e = &t->shards[cfs_member_shard(id)];

	if (!cfs_member_shard(id) || cfs_shard_member(e, id))
		return CFS_JOURNAL_CURRENT;
	for (unsigned i = 0; i < CFS_SHARD_FORMER_MAX; i++)
		if (e->journals.former[i] == id)
			return CFS_JOURNAL_FORMER;
	for (uint64_t i = 0; i < e->journals.n_unknown; i++)
		if (e->journals.unknown[i].id == id)
			return CFS_JOURNAL_UNKNOWN;
	return CFS_JOURNAL_UNRECORDED;
}

bool cfs_journal_is_news(const struct cfs_shard_table *t, uint64_t id)
{
	return cfs_journal_standing(t, id) == CFS_JOURNAL_UNRECORDED &&
	       t->shards[cfs_member_shard(id)].journals.n_unknown < CFS_SHARD_MEMBERS_MAX;
}

size_t cfs_words_put(void *out, const void *words, size_t bytes)
{
	for (size_t at = 0; at < bytes; at += sizeof(uint64_t)) {
		const uint64_t swapped = cfs_get_le64((const uint8_t *)words + at);

		memcpy((uint8_t *)out + at, &swapped, sizeof(swapped));
	}
	return bytes;
}

void cfs_words_take(struct cfs_cursor *c, void *words, size_t bytes)
{
	const void *encoded = cfs_take(c, bytes, "words");

	if (!c->err)
		cfs_words_put(words, encoded, bytes);
}

size_t cfs_shard_table_put(void *out, const struct cfs_shard_table *t)
{
	return cfs_words_put(out, t, HEAD_BYTES + t->n_shards * sizeof(t->shards[0]));
}

static bool is_valid(const struct cfs_shard_entry *e, uint32_t shard)
{
	if (e->state >= CFS_SHARD_STATES || (!shard && e->state) || e->generation > UINT32_MAX ||
	    e->voters > CFS_SHARD_VOTERS_MAX || e->n_members > CFS_SHARD_MEMBERS_MAX ||
	    e->journals.n_unknown > CFS_SHARD_MEMBERS_MAX ||
	    cfs_shard_exists(e) != (e->n_members > 0))
		return false;
	for (const struct cfs_shard_member *m = e->members; m < e->members + e->n_members; m++)
		if (m->id < CFS_SHARDS_MAX || m->id > UINT32_MAX ||
		    cfs_member_shard(m->id) != shard || cfs_shard_member(e, m->id) != m ||
		    m->target > UINT32_MAX || m->state > CFS_MEMBER_IS_LOST)
			return false;
	return true;
}

void cfs_shard_table_take(struct cfs_cursor *c, struct cfs_shard_table *ret)
{
	memset(ret, 0, sizeof(*ret));
	cfs_words_take(c, ret, HEAD_BYTES);
	if (ret->format != CFS_SHARD_TABLE_FORMAT || ret->n_shards > CFS_SHARDS_MAX) {
		ret->n_shards = 0;
		cfs_cursor_fail(c, "shard table");
	}
	cfs_words_take(c, ret->shards, ret->n_shards * sizeof(ret->shards[0]));
	for (uint32_t i = 0; i < ret->n_shards; i++)
		if (!is_valid(&ret->shards[i], i))
			cfs_cursor_fail(c, "shard entry");
}

int cfs_shard_table_read(struct cfs_meta *meta, struct cfs_shard_table *ret)
{
	uint8_t encoded[CFS_SHARD_TABLE_BYTES_MAX];
	struct cfs_cursor c;
	uint32_t len = 0;
	const int rc = cfs_meta_shard_table(meta, encoded, &len);

	*ret = (struct cfs_shard_table){ .format = CFS_SHARD_TABLE_FORMAT };
	if (rc)
		return rc == -ENOENT ? 0 : rc;
	cfs_cursor_init(&c, encoded, len);
	cfs_shard_table_take(&c, ret);
	return cfs_cursor_end(&c) ? -EUCLEAN : 0;
}
