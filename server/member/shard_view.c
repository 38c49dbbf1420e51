// SPDX-License-Identifier: MIT
/* shard_view.c - see shard_view.h. */
#include "server/member/shard_view.h"

#include "server/meta/level.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>

#define REPORT_HEAD_BYTES offsetof(struct cfs_shard_report, members)
#define MEMBER_BYTES offsetof(struct cfs_member_report, load.trash)
#define STATUS_BYTES offsetof(struct cfs_shard_status, load.trash)
#define OFFER_BYTES sizeof(struct cfs_trash_offer)

_Static_assert(MEMBER_BYTES + OFFER_BYTES == sizeof(struct cfs_member_report) &&
		       STATUS_BYTES + OFFER_BYTES == sizeof(struct cfs_shard_status),
	       "the offer is last");

/* All that shards use of a target's report. It stands for that where only a large map has so many. */
struct brief_report {
	cfs_le32 id;
	cfs_le32 known;
	cfs_le64 free_bytes;
};

_Static_assert(sizeof(struct cfs_shard_view) + CFS_MAP_TARGETS_MAX * sizeof(struct brief_report) <=
		       CFS_BODY_MAX,
	       "a view fits");

/* The previous release refuses a list of offers that are all empty. */
static bool has_offers(const struct cfs_shard_report *report)
{
	for (uint64_t i = 0; i < report->n_members; i++)
		if (report->members[i].load.trash.bytes)
			return true;
	return false;
}

size_t cfs_shard_report_encode(void *out, const struct cfs_shard_report *report)
{
	const uint64_t n_offers = has_offers(report) ? report->n_members : 0;
	uint8_t *at = out;

	at += cfs_words_put(at, report, REPORT_HEAD_BYTES);
	for (uint64_t i = 0; i < report->n_members; i++)
		at += cfs_words_put(at, &report->members[i], MEMBER_BYTES);
	at += cfs_words_put(at, report->unknown, report->n_unknown * sizeof(report->unknown[0]));
	for (uint64_t i = 0; i < n_offers; i++)
		at += cfs_words_put(at, &report->members[i].load.trash, OFFER_BYTES);
	return (size_t)(at - (uint8_t *)out);
}

int cfs_shard_report_decode(const void *body, size_t len, struct cfs_shard_report *ret)
{
	struct cfs_cursor c;

	cfs_cursor_init(&c, body, len);
	cfs_words_take(&c, ret, REPORT_HEAD_BYTES);
	if (c.err || ret->n_members > CFS_SHARDS_MAX ||
	    ret->n_unknown > CFS_ARRAY_SIZE(ret->unknown))
		return -EPROTO;
	memset(ret->members, 0, ret->n_members * sizeof(ret->members[0]));
	for (uint64_t i = 0; i < ret->n_members; i++)
		cfs_words_take(&c, &ret->members[i], MEMBER_BYTES);
	cfs_words_take(&c, ret->unknown, ret->n_unknown * sizeof(ret->unknown[0]));
	if (c.left) {
		for (uint64_t i = 0; i < ret->n_members; i++)
			cfs_words_take(&c, &ret->members[i].load.trash, OFFER_BYTES);
		if (!has_offers(ret))
			return -EPROTO;
	}
	return cfs_cursor_end(&c) ? -EPROTO : 0;
}

struct cfs_shard_view *cfs_shard_view_new(uint32_t n_targets)
{
	struct cfs_shard_view *view =
		calloc(1, sizeof(*view) + n_targets * sizeof(view->targets[0]));

	if (view)
		view->head.n_targets = n_targets;
	return cfs_shard_view_get(view);
}

struct cfs_shard_view *cfs_shard_view_get(struct cfs_shard_view *view)
{
	if (view)
		atomic_fetch_add(&view->refs, 1);
	return view;
}

void cfs_shard_view_put(struct cfs_shard_view *view)
{
	if (view && atomic_fetch_sub(&view->refs, 1) == 1)
		free(view);
}

static size_t target_bytes(uint64_t count)
{
	return count > CFS_SMALL_MAP_TARGETS_MAX ? sizeof(struct brief_report) :
						   sizeof(struct cfs_target_report);
}

static uint8_t *put_targets(uint8_t *at, const struct cfs_target_report *targets, uint64_t count)
{
	if (count <= CFS_SMALL_MAP_TARGETS_MAX)
		return mempcpy(at, targets, count * sizeof(*targets));
	for (const struct cfs_target_report *t = targets; t < targets + count; t++) {
		const struct brief_report brief = { t->id, cfs_cpu_to_le32(t->total_bytes != 0),
						    t->free_bytes };

		at = mempcpy(at, &brief, sizeof(brief));
	}
	return at;
}

static void take_targets(struct cfs_target_report *targets, const void *from, uint64_t count)
{
	if (count <= CFS_SMALL_MAP_TARGETS_MAX) {
		memcpy(targets, from, count * sizeof(*targets));
		return;
	}
	for (uint64_t i = 0; i < count; i++) {
		struct brief_report brief;

		cfs_copy_elem(&brief, from, i);
		targets[i] =
			(struct cfs_target_report){ .id = brief.id,
						    .total_bytes = brief.known ? UINT64_MAX : 0,
						    .free_bytes = brief.free_bytes };
	}
}

size_t cfs_shard_view_encode(void *out, const struct cfs_shard_view *view,
			     const struct cfs_shard_report *report)
{
	struct cfs_view_head head = view->head;
	uint8_t *at = out;
	bool leads = false;

	for (uint64_t i = 0; i < report->n_members; i++)
		leads |= report->members[i].phase == CFS_MEMBER_LEADING;
	if (!leads)
		head.n_targets = 0;
	at += cfs_words_put(at, &head, sizeof(head));
	if (report->table_version != head.table_version)
		at += cfs_shard_table_put(at, &view->table);
	for (uint64_t i = 0; i < view->table.n_shards; i++)
		at += cfs_words_put(at, &view->status[i], STATUS_BYTES);
	at = put_targets(at, view->targets, head.n_targets);
	at += cfs_words_put(at, &view->level, sizeof(view->level));
	for (uint64_t i = 0; i < view->table.n_shards; i++)
		at += cfs_words_put(at, &view->status[i].load.trash, OFFER_BYTES);
	at += cfs_words_put(at, &view->withheld_bytes, sizeof(view->withheld_bytes));
	at += cfs_words_put(at, &view->key_tag, sizeof(view->key_tag));
	if (view->level >= CFS_LEVEL_6)
		at += cfs_words_put(at, &view->rebuild_waits, sizeof(view->rebuild_waits));
	return (size_t)(at - (uint8_t *)out);
}

struct cfs_shard_view *cfs_shard_view_decode(const void *body, size_t len,
					     const struct cfs_shard_table *known)
{
	struct cfs_view_head head = { 0 };
	struct cfs_shard_view *view;
	struct cfs_cursor c;
	const void *targets;

	cfs_cursor_init(&c, body, len);
	cfs_words_take(&c, &head, sizeof(head));
	view = head.n_targets <= CFS_MAP_TARGETS_MAX ?
		       cfs_shard_view_new((uint32_t)head.n_targets) :
		       NULL;
	if (!view)
		return NULL;
	view->head = head;
	if (known->version == head.table_version)
		view->table = *known;
	else
		cfs_shard_table_take(&c, &view->table);
	for (uint64_t i = 0; i < view->table.n_shards; i++)
		cfs_words_take(&c, &view->status[i], STATUS_BYTES);
	targets = cfs_take(&c, head.n_targets * target_bytes(head.n_targets), "targets");
	cfs_words_take(&c, &view->level, sizeof(view->level));
	for (uint64_t i = 0; i < view->table.n_shards; i++)
		cfs_words_take(&c, &view->status[i].load.trash, OFFER_BYTES);
	cfs_words_take(&c, &view->withheld_bytes, sizeof(view->withheld_bytes));
	cfs_words_take(&c, &view->key_tag, sizeof(view->key_tag));
	if (view->level >= CFS_LEVEL_6)
		cfs_words_take(&c, &view->rebuild_waits, sizeof(view->rebuild_waits));
	if (cfs_cursor_end(&c)) {
		cfs_shard_view_put(view);
		return NULL;
	}
	take_targets(view->targets, targets, head.n_targets);
	return view;
}
