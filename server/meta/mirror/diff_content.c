// SPDX-License-Identifier: MIT
/* diff_content.c - the attributes, xattrs and ranges in which one inode differs. */
#include "server/meta/mirror/diff_i.h"

#include "base/limit.h"

CFS_LIMIT(WINDOW_EXTENTS, 256u, 1);

/*
 * The cursor's `at` counts xattrs, or is an offset. The last two parts follow inline data, so that no
 * ranges are added if the file is packed before the next page.
 */
enum part { PART_INODE, PART_XATTRS, PART_DATA, PART_LAST_XATTRS, PART_DONE };

/* A clone adds extents without a new data version. */
bool cfs_ms_data_differs(const struct cfs_inode *a, const struct cfs_inode *b)
{
	return !a->ino ||
	       (S_ISREG(b->mode) &&
		(cfs_data_version(a->change) != cfs_data_version(b->change) || a->size != b->size ||
		 a->n_extents != b->n_extents || a->inline_len != b->inline_len));
}

/* After an omission the two ends have different xattrs, so with maps all are replaced. */
static int xattrs_differ(struct cfs_diff *d, bool *ret)
{
	struct cfs_change change = { .ino = d->at.ino };
	const int rc = d->from.in.ino ?
			       cfs_ms_changes_next(d->t, &d->changes, CFS_CHANGED_XATTRS, &change) :
			       0;

	*ret = d->ids || change.ino == d->at.ino;
	return cfs_ms_optional(rc);
}

static int omission_flags(struct cfs_diff *d, uint32_t *ret_flags)
{
	uint64_t listed = 0;
	int rc = 0;

	if (d->ids) {
		cfs_ms_view_leave(d->t);
		rc = cfs_ms_inexact_get(d->t, d->end, d->at.ino, &listed);
	}
	*ret_flags = d->omissions << CFS_DIFF_OMISSIONS_SHIFT | (listed ? CFS_DIFF_WAS_INEXACT : 0);
	return rc;
}

static int add_inode(struct cfs_diff *d)
{
	const struct cfs_inode *in = &d->to.in;
	const bool data = cfs_ms_data_differs(&d->from.in, in);
	const uint64_t len = !data ? 0 : S_ISLNK(in->mode) ? in->size : in->inline_len;
	struct {
		struct cfs_diff_inode head;
		uint8_t bytes[CFS_INLINE_MAX];
	} value;
	struct cfs_key k;
	uint32_t omitted;
	bool xattrs;
	int rc = len > sizeof(value.bytes) ? -EUCLEAN : xattrs_differ(d, &xattrs);

	if (!rc)
		rc = omission_flags(d, &omitted);
	cfs_key_u64(&k, CFS_KEY_INLINE, in->ino);
	if (!rc && len)
		rc = cfs_ms_db_get_fixed(cfs_diff_enter(d, &d->to, false), &k, value.bytes, len);
	if (rc)
		return cfs_ms_required(rc);
	value.head = (struct cfs_diff_inode){
		.size = cfs_cpu_to_le64(in->size),
		.mode = cfs_cpu_to_le32(in->mode),
		.uid = cfs_cpu_to_le32(in->uid),
		.gid = cfs_cpu_to_le32(in->gid),
		.rdev = cfs_cpu_to_le32(in->rdev),
		.flags = cfs_cpu_to_le32(omitted | (d->from.in.ino ? 0 : CFS_DIFF_NEW) |
					 (xattrs ? CFS_DIFF_XATTRS : 0) |
					 (data ? CFS_DIFF_DATA | CFS_DIFF_KNOWS_PACKS : 0) |
					 (in->flags & CFS_IF_IMMUTABLE ? CFS_DIFF_IMMUTABLE : 0)),
	};
	cfs_ts_put(&value.head.atime, in->atime);
	cfs_ts_put(&value.head.mtime, in->mtime);
	cfs_ts_put(&value.head.ctime, in->ctime);
	cfs_ts_put(&value.head.btime, in->btime);
	rc = cfs_diff_add(d, (struct cfs_diff_item){ .kind = CFS_DIFF_REC_INODE,
						     .value = &value,
						     .value_len = sizeof(value.head) + len });
	if (rc)
		return rc;
	if (len && cfs_diff_may_be_packed(d, in))
		d->at.part = xattrs && in->n_xattrs ? PART_LAST_XATTRS : PART_DONE;
	else
		d->at.part = xattrs && in->n_xattrs ? PART_XATTRS : PART_DATA;
	return 0;
}

static int add_xattrs(struct cfs_diff *d)
{
	struct cfs_tx *t = cfs_diff_enter(d, &d->to, false);
	uint64_t seen = 0;
	struct cfs_key k;
	MDB_val key, v;
	int rc;

	cfs_key_u64(&k, CFS_KEY_XATTR, d->at.ino);
	for (rc = cfs_ms_db_seek(t, &k, k.len, &key, &v); !rc;
	     rc = cfs_ms_db_next(t, &k, k.len, &key, &v)) {
		struct cfs_diff_item item = { .kind = CFS_DIFF_REC_XATTR,
					      .name = (const char *)key.mv_data + k.len,
					      .name_len = key.mv_size - k.len,
					      .value = v.mv_data,
					      .value_len = v.mv_size };

		if (seen++ < d->at.at ||
		    (d->ids && cfs_ms_omit_xattr(t, d->ids, d->omissions, &item)))
			continue;
		rc = cfs_diff_add(d, item);
		if (rc)
			return rc;
		d->at.at = seen;
	}
	d->at.part = d->at.part == PART_XATTRS ? PART_DATA : PART_DONE;
	d->at.at = 0;
	return cfs_ms_optional(rc);
}

/* ---- ranges ---- */

static uint64_t end_of(const struct cfs_ext *e)
{
	return e->off + e->len;
}

/*
 * The written extents from the cursor on, and then an empty one beyond all offsets. Lowers *end to
 * where they are complete.
 */
static int read_window(struct cfs_diff *d, struct cfs_diff_side *side,
		       struct cfs_ext ret[WINDOW_EXTENTS_FULL + 1], uint64_t *end)
{
	const unsigned max = cfs_min(WINDOW_EXTENTS, cfs_ms_step_items(d->t));
	unsigned n = 0, written = 0;

	if (side->in.n_extents) {
		const int rc = cfs_ms_ext_read(cfs_diff_enter(d, side, true), &side->in, d->at.at,
					       *end, ret, max, &n);

		if (rc)
			return cfs_ms_required(rc);
		if (n == max || side->view.extents_end)
			*end = cfs_min(*end, cfs_max(side->view.extents_end,
						     n ? end_of(&ret[n - 1]) : 0));
		d->left -= (int32_t)(side->view.extents_end ? max : n);
	}
	for (unsigned i = 0; i < n; i++)
		if (!(ret[i].flags & CFS_EXT_UNWRITTEN))
			ret[written++] = ret[i];
	ret[written] = (struct cfs_ext){ .off = UINT64_MAX };
	return 0;
}

/* Whether they have the same bytes where they overlap. */
static bool agree(const struct cfs_ext *a, const struct cfs_ext *b)
{
	return !memcmp(&a->oid, &b->oid, sizeof(a->oid)) &&
	       a->off - a->obj_off == b->off - b->obj_off;
}

/* From the cursor to @end. Without an extent it is a hole. */
static int add_range(struct cfs_diff *d, const struct cfs_ext *e, uint64_t end)
{
	const uint32_t len = (uint32_t)(end - d->at.at);
	struct cfs_extent range = { .file_off = cfs_cpu_to_le64(d->at.at),
				    .len = cfs_cpu_to_le32(len) };

	if (e) {
		range.obj_off = cfs_cpu_to_le32(e->obj_off + (uint32_t)(d->at.at - e->off));
		range.oid = e->oid;
		range.obj_len = cfs_cpu_to_le32(e->obj_len);
		d->data_bytes += len;
	}
	if (d->ranges) {
		if (d->ranges->n == CFS_DIFF_RANGES_MAX)
			return EMSGSIZE;
		range.flags = cfs_cpu_to_le32(e ? 0 : CFS_EXT_UNWRITTEN);
		cfs_ms_ext_load(&d->ranges->e[d->ranges->n++], (const uint8_t *)&range);
		return 0;
	}
	if (d->data_bytes > CFS_PAGE_DATA_MAX)
		return EMSGSIZE;
	return cfs_diff_add(d, (struct cfs_diff_item){ .kind = e ? CFS_DIFF_REC_DATA :
								   CFS_DIFF_REC_HOLE,
						       .value = &range,
						       .value_len = sizeof(range) });
}

/* Passes one range that is equal, new or removed. Both extents end beyond the cursor. */
static int compare_range(struct cfs_diff *d, const struct cfs_ext *old, const struct cfs_ext *new,
			 uint64_t end)
{
	const bool had = old->off <= d->at.at, has = new->off <= d->at.at;
	int rc = 0;

	end = cfs_min(end, has ? end_of(new) : new->off);
	if (has && !(had && agree(old, new))) {
		while (old->off < end && !agree(old, new))
			old++;
		end = cfs_min(end, old->off);
		rc = add_range(d, new, end);
	} else {
		end = cfs_min(end, had ? end_of(old) : old->off);
		rc = had && !has ? add_range(d, NULL, end) : 0;
	}
	if (!rc)
		d->at.at = end;
	return rc;
}

/*
 * Whatever the peer has of a small file is replaced: its old data is taken to agree with nothing.
 * The peer may pack at any format level of this end.
 */
static int read_old_window(struct cfs_diff *d, struct cfs_ext ret[WINDOW_EXTENTS_FULL + 1],
			   uint64_t *end)
{
	if (!d->for_peer || !cfs_diff_has_pack_size(&d->from.in))
		return read_window(d, &d->from, ret, end);
	ret[0] = (struct cfs_ext){ .len = (uint32_t)d->from.in.size };
	ret[1] = (struct cfs_ext){ .off = UINT64_MAX };
	return 0;
}

static int compare_windows(struct cfs_diff *d)
{
	struct cfs_ext olds[WINDOW_EXTENTS_FULL + 1], news[WINDOW_EXTENTS_FULL + 1];
	const struct cfs_ext *old = olds, *new = news;
	uint64_t end = d->to.in.size;
	int rc = read_window(d, &d->to, news, &end);

	if (!rc)
		rc = read_old_window(d, olds, &end);
	while (!rc && d->at.at < end) {
		while (end_of(old) <= d->at.at)
			old++;
		while (end_of(new) <= d->at.at)
			new ++;
		rc = compare_range(d, old, new, end);
	}
	return rc;
}

/* The inode's record has truncated the file, and replaced all its data if that is inline now. */
static int add_ranges(struct cfs_diff *d)
{
	const struct cfs_inode *in = &d->to.in;

	if (!S_ISREG(in->mode) || in->inline_len || d->at.at >= in->size ||
	    !cfs_ms_data_differs(&d->from.in, in))
		return ENOENT;
	return compare_windows(d);
}

int cfs_ms_diff_ranges(struct cfs_tx *t, const struct cfs_inode *live, const struct cfs_view *view,
		       const struct cfs_inode *saved, struct cfs_diff_ranges *ranges)
{
	struct cfs_diff d = { .t = t,
			      .from.in = *live,
			      .to = { *view, *saved },
			      .at.at = ranges->at,
			      .ranges = ranges };
	int rc;

	ranges->n = 0;
	d.to.view.extents_end = 0;
	rc = d.at.at < saved->size ? compare_windows(&d) : 0;
	cfs_ms_view_leave(t);
	ranges->at = d.at.at;
	ranges->examined = 1 + (uint32_t)-d.left;
	return rc == EMSGSIZE ? 0 : rc;
}

int cfs_diff_content_step(struct cfs_diff *d)
{
	switch (d->at.part) {
	case PART_INODE:
		return add_inode(d);
	case PART_XATTRS:
	case PART_LAST_XATTRS:
		return add_xattrs(d);
	case PART_DONE:
		return ENOENT;
	default:
		return add_ranges(d);
	}
}
