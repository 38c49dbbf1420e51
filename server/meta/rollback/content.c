// SPDX-License-Identifier: MIT
/* content.c - compares a live inode with the snapshot's, and gives it the same content. */
#include "server/meta/rollback/rollback_i.h"

#include <claudefs/nfs_mark.h>

/* ---- xattrs ---- */

struct xattr {
	struct cfs_key key;
	MDB_val value;
};

static const char *name_of(const struct xattr *x)
{
	return (const char *)x->key.b + CFS_KEY_ID_LEN;
}

static uint32_t name_len_of(const struct xattr *x)
{
	return x->key.len - CFS_KEY_ID_LEN;
}

/* x->key.len is 0 for the first one. */
static int next_xattr(struct cfs_rb *r, enum cfs_rb_side side, uint64_t ino, struct xattr *x)
{
	MDB_val key, v;
	int rc;

	if (x->key.len)
		cfs_key_add_u8(&x->key, 1); /* no name has a NUL */
	else
		cfs_key_u64(&x->key, CFS_KEY_XATTR, ino);
	rc = cfs_ms_db_seek(cfs_rb_enter(r, side), &x->key, CFS_KEY_ID_LEN, &key, &v);
	cfs_ms_view_leave(r->t);
	if (rc || key.mv_size > CFS_KEY_ID_LEN + CFS_XATTR_NAME_MAX ||
	    v.mv_size > CFS_XATTR_SIZE_MAX)
		return rc < 0 ? rc : -EUCLEAN;
	x->value = v;
	x->key.len = 0;
	cfs_key_add_bytes(&x->key, key.mv_data, key.mv_size);
	r->work += 1 + x->value.mv_size / CFS_INLINE_MAX;
	return 0;
}

static bool has_prefix(const struct xattr *x, const char *prefix)
{
	return name_len_of(x) >= strlen(prefix) && !memcmp(name_of(x), prefix, strlen(prefix));
}

/* An NFS mark describes a gateway, which no rollback changes. */
static bool is_exempt(const struct cfs_rb *r, const struct xattr *x)
{
	return r->t->m->st.level >= CFS_LEVEL_5 && has_prefix(x, CFS_NFS_MARK_PREFIX);
}

/* Adds the kinds of the xattrs that @in has, and that @other lacks or has with another value. */
static int find_unmatched(struct cfs_rb *r, enum cfs_rb_side side, const struct cfs_inode *in,
			  const struct cfs_inode *other, unsigned *differences)
{
	struct xattr x = { .key.len = 0 };

	for (uint32_t left = in->n_xattrs; left; left--) {
		struct cfs_key k;
		MDB_val v;
		int rc = next_xattr(r, side, in->ino, &x);

		if (rc)
			return rc;
		if (is_exempt(r, &x))
			continue;
		cfs_key_xattr(&k, other->ino, name_of(&x), name_len_of(&x));
		rc = cfs_ms_db_get(
			cfs_rb_enter(r, side == CFS_RB_LIVE ? CFS_RB_SAVED : CFS_RB_LIVE), &k, &v);
		cfs_ms_view_leave(r->t);
		if (rc < 0)
			return rc;
		if (rc || v.mv_size != x.value.mv_size ||
		    memcmp(v.mv_data, x.value.mv_data, v.mv_size) != 0)
			*differences |= has_prefix(&x, "user.")	  ? CFS_RB_USER_XATTRS :
					has_prefix(&x, "system.") ? CFS_RB_MODE :
								    CFS_RB_OTHER_XATTRS;
	}
	return 0;
}

int cfs_rb_compare_xattrs(struct cfs_rb *r, const struct cfs_inode *saved,
			  const struct cfs_inode *live, unsigned *ret_differences)
{
	int rc;

	*ret_differences = 0;
	rc = find_unmatched(r, CFS_RB_SAVED, saved, live, ret_differences);
	return rc ? rc : find_unmatched(r, CFS_RB_LIVE, live, saved, ret_differences);
}

static int revert_xattrs(struct cfs_rb *r, const struct cfs_inode *saved, struct cfs_inode *live)
{
	struct xattr x = { .key.len = 0 };
	uint8_t *value = r->t->m->xattr_buf;
	unsigned differences;
	int rc = cfs_rb_compare_xattrs(r, saved, live, &differences);

	if (rc || !differences)
		return rc;
	for (uint32_t left = live->n_xattrs;
	     !rc && left && !(rc = next_xattr(r, CFS_RB_LIVE, live->ino, &x)); left--)
		if (!is_exempt(r, &x))
			rc = cfs_ms_xattr_del(r->t, live, name_of(&x), name_len_of(&x));
	x.key.len = 0;
	for (uint32_t left = saved->n_xattrs;
	     !rc && left && !(rc = next_xattr(r, CFS_RB_SAVED, saved->ino, &x)); left--)
		if (!is_exempt(r, &x))
			rc = cfs_ms_xattr_put(r->t, live, name_of(&x), name_len_of(&x),
					      memcpy(value, x.value.mv_data, x.value.mv_size),
					      x.value.mv_size);
	return rc;
}

/* ---- data ---- */

static uint64_t inline_len_of(const struct cfs_inode *in)
{
	return S_ISLNK(in->mode) ? in->size : in->inline_len;
}

static int read_inline(struct cfs_rb *r, enum cfs_rb_side side, const struct cfs_inode *in,
		       uint8_t ret[CFS_INLINE_MAX])
{
	const uint64_t len = inline_len_of(in);
	struct cfs_key k;
	int rc;

	if (!len || len > CFS_INLINE_MAX)
		return len ? -EUCLEAN : 0;
	cfs_key_u64(&k, CFS_KEY_INLINE, in->ino);
	rc = cfs_ms_db_get_fixed(cfs_rb_enter(r, side), &k, ret, len);
	cfs_ms_view_leave(r->t);
	return cfs_ms_required(rc);
}

/* The size and the inline bytes. 0 or ENOENT. */
static int same_head(struct cfs_rb *r, const struct cfs_inode *saved, const struct cfs_inode *live)
{
	uint8_t old[CFS_INLINE_MAX], new[CFS_INLINE_MAX];
	const uint64_t len = inline_len_of(saved);
	int rc;

	if (saved->size != live->size || len != inline_len_of(live) || saved->rdev != live->rdev)
		return ENOENT;
	rc = read_inline(r, CFS_RB_SAVED, saved, old);
	if (!rc)
		rc = read_inline(r, CFS_RB_LIVE, live, new);
	return !rc && len && memcmp(old, new, len) != 0 ? ENOENT : rc;
}

/* Zeros unless the file's data is as the job has left it. */
static int own_writes(struct cfs_rb *r, const struct cfs_inode *live,
		      struct cfs_rollback_claim *ret)
{
	const int rc = cfs_rb_get(r, CFS_RB_KEY(CLAIMED, live->ino), ret, sizeof(*ret), NULL);

	if (ret->version != cfs_data_version(live->change))
		ret->written = ret->offset = 0;
	return cfs_ms_optional(rc);
}

int cfs_rb_is_partial(struct cfs_rb *r, const struct cfs_inode *live)
{
	struct cfs_rollback_claim claim;
	const int rc = own_writes(r, live, &claim);

	return rc ? rc : claim.written && claim.offset < live->size ? 0 : ENOENT;
}

static int next_ranges(struct cfs_rb *r, const struct cfs_inode *saved,
		       const struct cfs_inode *live, struct cfs_diff_ranges *ranges)
{
	const int rc = cfs_ms_diff_ranges(r->t, live, &r->saved, saved, ranges);

	r->work += ranges->examined;
	return rc;
}

static int same_data(struct cfs_rb *r, const struct cfs_inode *saved, const struct cfs_inode *live)
{
	struct cfs_diff_ranges ranges;
	struct cfs_rollback_claim claim;
	int rc;

	if (S_ISDIR(saved->mode) || (saved->ino == live->ino && !cfs_ms_data_differs(live, saved)))
		return 0;
	rc = own_writes(r, live, &claim);
	if (rc || claim.written)
		return rc ? rc : claim.offset < live->size ? ENOENT : 0;
	rc = same_head(r, saved, live);
	if (rc || (!saved->n_extents && !live->n_extents))
		return rc;
	ranges.at = 0;
	rc = next_ranges(r, saved, live, &ranges);
	return !rc && (ranges.n || ranges.at < saved->size) ? ENOENT : rc;
}

int cfs_rb_compare(struct cfs_rb *r, const struct cfs_inode *saved, const struct cfs_inode *live,
		   unsigned *ret_differences)
{
	int rc = cfs_rb_compare_xattrs(r, saved, live, ret_differences);

	if (!rc)
		rc = same_data(r, saved, live);
	*ret_differences |=
		(rc ? CFS_RB_DATA : 0) |
		(cfs_ts_cmp(saved->mtime, live->mtime) ? CFS_RB_MTIME : 0) |
		(saved->uid != live->uid ? CFS_RB_OWNER : 0) |
		(saved->mode != live->mode || saved->gid != live->gid ? CFS_RB_MODE : 0);
	return cfs_ms_optional(rc);
}

/* What is left to PURGE lies beyond the new size, where the ranges do not reach. */
static int revert_head(struct cfs_rb *r, const struct cfs_inode *saved, struct cfs_inode *live)
{
	uint8_t bytes[CFS_INLINE_MAX];
	struct cfs_key k;
	int rc = read_inline(r, CFS_RB_SAVED, saved, bytes);

	if (!rc && live->n_extents && (saved->inline_len || saved->size < live->size)) {
		live->flags &= ~CFS_IF_PREALLOC;
		rc = cfs_ms_ext_truncate(r->t, live, saved->inline_len ? 0 : saved->size);
	}
	live->size = saved->size;
	if (rc || !S_ISLNK(live->mode))
		return rc ? rc : cfs_ms_inline_set(r->t, live, bytes, saved->inline_len);
	cfs_key_u64(&k, CFS_KEY_INLINE, live->ino);
	return cfs_ms_vol_put(r->t, live->volume, &k, bytes, live->size);
}

/* The objects are the snapshot's, so they are shared. It goes on while the entry has a budget. */
static int revert_ranges(struct cfs_rb *r, const struct cfs_inode *saved, struct cfs_inode *live,
			 uint64_t *offset, bool *changed)
{
	struct cfs_diff_ranges ranges;
	struct cfs_tx *t = r->t;
	int rc;

	ranges.at = *offset;
	do {
		rc = next_ranges(r, saved, live, &ranges);
		for (const struct cfs_ext *e = ranges.e; !rc && e < ranges.e + ranges.n; e++) {
			rc = cfs_ms_ext_cut(t, live, e->off, e->off + e->len);
			if (!rc && !(e->flags & CFS_EXT_UNWRITTEN))
				rc = cfs_ms_ext_insert(t, live, e, true);
			*changed = true;
		}
		t->may_free -= cfs_min(t->may_free, ranges.examined);
	} while (!rc && ranges.at < saved->size && t->may_free);
	*offset = ranges.at;
	return rc;
}

static int revert_data(struct cfs_rb *r, const struct cfs_inode *saved, struct cfs_inode *live,
		       bool *ret_complete)
{
	struct cfs_rollback_claim claim;
	int rc = own_writes(r, live, &claim);
	bool changed;

	if (!rc)
		rc = same_head(r, saved, live);
	changed = rc == ENOENT;
	if (changed)
		rc = revert_head(r, saved, live);
	if (!rc && (saved->n_extents || live->n_extents))
		rc = revert_ranges(r, saved, live, &claim.offset, &changed);
	else
		claim.offset = saved->size;
	if (!rc && changed && !claim.created)
		rc = cfs_ms_worn_note(r->t, live);
	if (changed)
		cfs_ms_inode_touch_data(r->t, live);
	claim.written = true;
	claim.version = cfs_data_version(live->change);
	*ret_complete = claim.offset >= saved->size;
	return rc ? rc : cfs_rb_put(r, CFS_RB_KEY(CLAIMED, live->ino), &claim, sizeof(claim), NULL);
}

int cfs_rb_revert(struct cfs_rb *r, const struct cfs_inode *saved, struct cfs_inode *live,
		  unsigned differences)
{
	const struct cfs_ts mtime = live->mtime;
	const uint64_t change = live->change;
	bool complete = true;
	int rc = differences & CFS_RB_DATA ? revert_data(r, saved, live, &complete) : 0;

	/* A large file may have turned out to be equal. */
	if (rc || (differences == CFS_RB_DATA && live->change == change &&
		   !cfs_ts_cmp(mtime, saved->mtime)))
		return rc;
	rc = revert_xattrs(r, saved, live);
	live->mode = saved->mode;
	live->uid = saved->uid;
	live->gid = saved->gid;
	if (complete) {
		live->atime = saved->atime;
		live->mtime = saved->mtime;
		r->job.inodes++;
		r->job.bytes += differences & CFS_RB_DATA ? live->alloc : 0;
	}
	cfs_ms_inode_touch(r->t, live);
	return rc ? rc : cfs_ms_inode_put(r->t, live);
}
