// SPDX-License-Identifier: MIT
/* shard_view.c - see shard_view.h. */
#include "server/member/shard_view.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>

#define REPORT_HEAD_BYTES offsetof(struct cfs_shard_report, members)

_Static_assert(sizeof(struct cfs_shard_view) +
			       CFS_MAP_TARGETS_MAX * sizeof(struct cfs_target_report) <=
		       CFS_BODY_MAX,
	       "a view fits");

size_t cfs_shard_report_encode(void *out, const struct cfs_shard_report *report)
{
	const size_t len = cfs_words_put(
		out, report, REPORT_HEAD_BYTES + report->n_members * sizeof(report->members[0]));

	return len + cfs_words_put((uint8_t *)out + len, report->unknown,
				   report->n_unknown * sizeof(report->unknown[0]));
}

int cfs_shard_report_decode(const void *body, size_t len, struct cfs_shard_report *ret)
{
	struct cfs_cursor c;

	cfs_cursor_init(&c, body, len);
	cfs_words_take(&c, ret, REPORT_HEAD_BYTES);
	if (c.err || ret->n_members > CFS_SHARDS_MAX ||
	    ret->n_unknown > CFS_ARRAY_SIZE(ret->unknown))
		return -EPROTO;
	cfs_words_take(&c, ret->members, ret->n_members * sizeof(ret->members[0]));
	cfs_words_take(&c, ret->unknown, ret->n_unknown * sizeof(ret->unknown[0]));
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
	at += cfs_words_put(at, view->status, view->table.n_shards * sizeof(view->status[0]));
	at = mempcpy(at, view->targets, head.n_targets * sizeof(view->targets[0]));
	if (view->level)
		at += cfs_words_put(at, &view->level, sizeof(view->level));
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
	cfs_words_take(&c, view->status, view->table.n_shards * sizeof(view->status[0]));
	targets = cfs_take(&c, head.n_targets * sizeof(view->targets[0]), "targets");
	if (c.left == sizeof(view->level))
		cfs_words_take(&c, &view->level, sizeof(view->level));
	if (cfs_cursor_end(&c)) {
		cfs_shard_view_put(view);
		return NULL;
	}
	memcpy(view->targets, targets, head.n_targets * sizeof(view->targets[0]));
	return view;
}
