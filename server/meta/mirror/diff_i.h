/* SPDX-License-Identifier: MIT */
/*
 * diff_i.h - one page of a difference in the making.
 *
 * A step works on the inode at the cursor. It returns 0 if it has advanced the cursor, ENOENT if the
 * inode is done for this phase, or EMSGSIZE if the page is full.
 */
#ifndef CFS_SERVER_META_MIRROR_DIFF_I_H
#define CFS_SERVER_META_MIRROR_DIFF_I_H

#include "server/meta/mirror/mirror_i.h"

struct cfs_diff_side {
	struct cfs_view view; /* zeros for an empty volume */
	struct cfs_inode in; /* zeros if the snapshot lacks it */
};

struct cfs_diff {
	struct cfs_tx *t;
	const struct cfs_meta_end *end;
	struct cfs_diff_side from, to;
	struct cfs_changes changes;
	struct cfs_diff_cursor at;
	bool loaded; /* the sides and `id` are of the cursor's inode */
	uint64_t id;
	struct cfs_ms_out *page;
	uint32_t records, data_bytes;
	int32_t left; /* keys that the page may still examine */
};

struct cfs_diff_item {
	enum cfs_diff_kind kind;
	uint64_t other; /* 0: the cursor's inode */
	const void *value, *name;
	size_t value_len, name_len;
};

int cfs_diff_add(struct cfs_diff *d, struct cfs_diff_item item);

/* Until the next call, reads see that side. With @may_pause a search can end with CFS_META_MORE. */
static inline struct cfs_tx *cfs_diff_enter(struct cfs_diff *d, struct cfs_diff_side *side,
					    bool may_pause)
{
	side->view.skips_left = may_pause ? cfs_ms_step_items(d->t) : UINT32_MAX;
	d->t->view = &side->view;
	return d->t;
}

int cfs_diff_content_step(struct cfs_diff *d);

#endif
