// SPDX-License-Identifier: MIT
/* diff.c - walks the inodes that differ between two snapshots, once for each phase. */
#include "base/hash.h"
#include "server/meta/mirror/diff_i.h"

#include <stdlib.h>

#define KEYS_PER_ITEM 4 /* a page may examine so many times the keys of a background step */

int cfs_diff_add(struct cfs_diff *d, struct cfs_diff_item item)
{
	static const uint8_t zeros[8];
	const struct cfs_diff_rec rec = {
		.id = cfs_cpu_to_le64(d->id),
		.other = cfs_cpu_to_le64(
			item.other ? item.other : cfs_ino_in_slot(d->at.ino, d->to.view.snap.slot)),
		.value_len = cfs_cpu_to_le32((uint32_t)item.value_len),
		.name_len = cfs_cpu_to_le16((uint16_t)item.name_len),
		.kind = cfs_cpu_to_le16(item.kind),
	};
	/* An identity map can add 4 bytes to a capability. */
	const uint32_t room = CFS_PAGE_BYTES_MAX - CFS_PAGE_RECORDS_MAX * (uint32_t)sizeof(zeros);

	if (d->records == CFS_PAGE_RECORDS_MAX || d->page->len + cfs_diff_rec_size(&rec) > room)
		return EMSGSIZE;
	d->records++;
	cfs_ms_out_add(d->page, &rec, sizeof(rec));
	cfs_ms_out_add(d->page, item.value_len ? item.value : zeros, item.value_len);
	cfs_ms_out_add(d->page, item.name_len ? item.name : zeros, item.name_len);
	cfs_ms_out_add(d->page, zeros, -d->page->len % sizeof(zeros));
	return 0;
}

static bool has_members(const struct cfs_meta_end *end, uint64_t ino)
{
	return cfs_mirror_nests(end->m.orders) && ino == end->root;
}

/* Renaming a replica's root changes its ctime. The two ends of a tree can have different volumes. */
uint64_t cfs_ms_inode_digest(const struct cfs_meta_end *end, const struct cfs_inode *in)
{
	const uint64_t fields[] = { in->mode,
				    has_members(end, in->ino) ? 0 : in->size,
				    has_members(end, in->ino) ? 0 : in->nlink,
				    in->rdev,
				    in->inline_len,
				    in->n_xattrs,
				    in->xattr_list_len,
				    in->flags & CFS_IF_IMMUTABLE,
				    cfs_ts_ns(in->mtime),
				    in->flags & CFS_IF_VOLUME ? 0 : cfs_ts_ns(in->ctime) };
	uint64_t digest = 0;

	for (size_t i = 0; i < CFS_ARRAY_SIZE(fields); i++)
		digest = cfs_hash_u64(digest + fields[i]);
	return digest;
}

int cfs_diff_scan(struct cfs_diff *d, struct cfs_diff_side *side, const struct cfs_key *from,
		  uint64_t *last)
{
	const unsigned prefix_len = from->len - (unsigned)sizeof(*last);
	MDB_val key, v;
	const int rc = cfs_ms_db_seek(cfs_diff_enter(d, side, true), from, prefix_len, &key, &v);

	d->left -= (int32_t)(cfs_ms_step_items(d->t) - side->view.skips_left);
	if (rc && rc != CFS_META_MORE)
		return rc;
	*last = cfs_key_get_u64(side->view.at.b, prefix_len);
	return side->view.at.len == from->len ? 0 : -EUCLEAN;
}

/* ---- names ---- */

static int next_cookie(struct cfs_diff *d, struct cfs_diff_side *side)
{
	struct cfs_change change = { d->at.ino, d->at.at };
	struct cfs_key k;
	int rc;

	cfs_key_u64x2(&k, CFS_KEY_DENTRY, d->at.ino, d->at.at);
	if (!d->from.in.ino || !d->to.in.ino)
		return cfs_diff_scan(d, side, &k, &d->at.at);
	rc = cfs_ms_changes_next(d->t, &d->changes, CFS_CHANGED_NAMES, &change);
	d->at.at = change.cookie;
	return !rc && change.ino != d->at.ino ? ENOENT : rc;
}

int cfs_diff_entry(struct cfs_diff *d, struct cfs_diff_side *side, struct cfs_change at,
		   struct cfs_dent_view *ret)
{
	struct cfs_key k;
	MDB_val v;
	int rc;

	*ret = (struct cfs_dent_view){ .name = "" };
	cfs_key_u64x2(&k, CFS_KEY_DENTRY, at.ino, at.cookie);
	rc = cfs_ms_db_get(cfs_diff_enter(d, side, false), &k, &v);
	return rc ? cfs_ms_optional(rc) : cfs_ms_dent_decode(&(MDB_val){ k.len, k.b }, &v, ret);
}

/* Zeros if there is none at the cursor. */
static int get_entry(struct cfs_diff *d, struct cfs_diff_side *side, struct cfs_dent_view *ret)
{
	*ret = (struct cfs_dent_view){ .name = "" };
	return side->in.ino ?
		       cfs_diff_entry(d, side, (struct cfs_change){ d->at.ino, d->at.at }, ret) :
		       0;
}

/* The volumes in a top or a nesting member are mirrored by themselves. */
static int hide_volume(struct cfs_diff *d, struct cfs_diff_side *side, struct cfs_dent *entry)
{
	struct cfs_inode in;
	int rc;

	if (!cfs_mirror_nests(d->end->m.orders) || !S_ISDIR(entry->mode))
		return 0;
	rc = cfs_ms_inode_get(cfs_diff_enter(d, side, false), entry->ino, &in);
	if (rc == ENOENT || (!rc && in.view.is_stub))
		entry->ino = 0;
	return cfs_ms_optional(rc);
}

/* Lists the names that @side has and @other lacks. */
static int names_step(struct cfs_diff *d, struct cfs_diff_side *side, struct cfs_diff_side *other,
		      enum cfs_diff_kind kind)
{
	struct cfs_dent_view own, theirs;
	int rc = S_ISDIR(side->in.mode) && side->in.size ? next_cookie(d, side) : ENOENT;

	if (!rc)
		rc = get_entry(d, other, &theirs);
	if (!rc)
		rc = get_entry(d, side, &own);
	if (!rc)
		rc = hide_volume(d, side, &own.d);
	if (!rc && own.d.ino &&
	    (own.d.ino != theirs.d.ino || own.name_len != theirs.name_len ||
	     memcmp(own.name, theirs.name, own.name_len) != 0)) {
		struct cfs_diff_item item = { .kind = kind,
					      .name = own.name,
					      .name_len = own.name_len };

		rc = cfs_ms_id_of(d->t, d->end, own.d.ino, &item.other);
		if (!rc)
			rc = cfs_diff_add(d, item);
	}
	d->at.at += !rc;
	return rc;
}

/* ---- inodes ---- */

/* The first number at or after *ino that the side may have. */
static int find_created(struct cfs_diff *d, struct cfs_diff_side *side, uint64_t *ino)
{
	struct cfs_key k;

	if (d->created)
		return cfs_created_next(d->created, ino);
	cfs_key_u64(&k, CFS_KEY_INODE, *ino);
	return cfs_diff_scan(d, side, &k, ino);
}

/* Moves the cursor to the next inode that may differ, and that the phase's side may have. */
static int find_inode(struct cfs_diff *d)
{
	struct cfs_diff_side *side = d->at.phase < CFS_DIFF_CONTENT ? &d->from : &d->to;
	const uint64_t common = cfs_diff_common_frontier(d);
	struct cfs_change found = { .ino = d->at.ino };
	int rc = found.ino < common ?
			 cfs_ms_changes_next(d->t, &d->changes, CFS_CHANGED_INODES, &found) :
			 0;

	if (rc >= 0 && found.ino >= common) {
		found.ino = cfs_max(d->at.ino, common);
		rc = common < side->view.snap.frontier ? find_created(d, side, &found.ino) : ENOENT;
	}
	/* The agent changes the times of a replica's top when it adds or removes a volume. */
	if (rc >= 0 && cfs_mirror_nests(d->end->m.orders) && d->at.ino <= d->end->root) {
		found.ino = rc ? d->end->root : cfs_min(found.ino, d->end->root);
		rc = 0;
	}
	if (rc || found.ino >= side->view.snap.frontier)
		return rc ? rc : ENOENT;
	if (found.ino != d->at.ino)
		d->at = (struct cfs_diff_cursor){ .phase = d->at.phase, .ino = found.ino };
	return 0;
}

/* Open files without a name, the trash and limbos are not mirrored. */
static int load_inode(struct cfs_diff *d, struct cfs_diff_side *side)
{
	struct cfs_inode *in = &side->in;
	const int rc = d->at.ino < side->view.snap.frontier ?
			       cfs_ms_inode_get(cfs_diff_enter(d, side, false), d->at.ino, in) :
			       ENOENT;

	if (!rc && in->volume == d->end->root &&
	    !(in->flags & CFS_IF_CONTAINER && in->rdev == CFS_LIMBO_RDEV))
		return cfs_ms_id_of(d->t, d->end, in->ino, &d->id);
	*in = (struct cfs_inode){ .ino = 0 };
	return cfs_ms_optional(rc);
}

/* A container has no owner, and an identity map may lack 0. */
static int adapt_inode(struct cfs_diff *d)
{
	struct cfs_tx *t = cfs_diff_enter(d, &d->to, false);
	struct cfs_inode *in = &d->to.in, root;

	if (in->flags & CFS_IF_CONTAINER) {
		const int rc = cfs_ms_inode_get(t, d->end->root, &root);

		if (rc)
			return cfs_ms_required(rc);
		in->uid = root.uid;
		in->gid = root.gid;
	}
	return d->ids && in->ino ? cfs_ms_omit(t, d->ids, in, &d->omissions) : 0;
}

static int load_inodes(struct cfs_diff *d)
{
	int rc = load_inode(d, &d->from);

	if (!rc)
		rc = load_inode(d, &d->to);
	return rc ? rc : adapt_inode(d);
}

static int inode_step(struct cfs_diff *d)
{
	cfs_le64 digest;
	int rc = 0;

	switch ((enum cfs_diff_phase)d->at.phase) {
	case CFS_DIFF_DETACH:
		return names_step(d, &d->from, &d->to, CFS_DIFF_REC_DETACH);
	case CFS_DIFF_DELETE:
		if (d->from.in.ino && !d->to.in.ino && d->id != CFS_MIRROR_ROOT_ID)
			rc = cfs_diff_add(d, (struct cfs_diff_item){ .kind = CFS_DIFF_REC_DELETE });
		break;
	case CFS_DIFF_CONTENT:
		return d->to.in.ino ? cfs_diff_content_step(d) : ENOENT;
	case CFS_DIFF_ATTACH:
		return names_step(d, &d->to, &d->from, CFS_DIFF_REC_ATTACH);
	case CFS_DIFF_VERIFY:
		digest = cfs_cpu_to_le64(cfs_ms_inode_digest(d->end, &d->to.in));
		/* The digest covers the length of inline data, which the receiver may still have. */
		if (d->to.in.ino && !(d->to.in.n_extents && cfs_diff_may_be_packed(d, &d->to.in)))
			rc = cfs_diff_add(d, (struct cfs_diff_item){ .kind = CFS_DIFF_REC_VERIFY,
								     .value = &digest,
								     .value_len = sizeof(digest) });
		break;
	case CFS_DIFF_END:
		break;
	}
	return rc ? rc : ENOENT;
}

static int advance(struct cfs_diff *d)
{
	int rc = d->loaded ? 0 : find_inode(d);

	if (rc == ENOENT) {
		d->at = (struct cfs_diff_cursor){ .phase = d->at.phase + 1 };
		cfs_changes_rewind(&d->changes);
		return 0;
	}
	if (!rc && !d->loaded)
		rc = load_inodes(d);
	if (!rc)
		rc = inode_step(d);
	d->loaded = rc != ENOENT;
	if (!d->loaded)
		d->at = (struct cfs_diff_cursor){ .phase = d->at.phase, .ino = d->at.ino + 1 };
	return cfs_ms_optional(rc);
}

/* ---- pages ---- */

/* Epoch 0 is an empty volume. End the page also after a failure. */
static int begin_page(struct cfs_diff *d, uint64_t from, uint64_t to)
{
	int rc = cfs_ms_changes_open(d->t, d->end->root, cfs_min(from, to), cfs_max(from, to),
				     &d->changes);

	if (!rc && from)
		rc = cfs_ms_view_open(d->t, from, &d->from.view);
	if (!rc && to)
		rc = cfs_ms_view_open(d->t, to, &d->to.view);
	d->left = KEYS_PER_ITEM * (int32_t)cfs_ms_step_items(d->t);
	d->page->len = sizeof(struct cfs_diff_page);
	return rc;
}

static bool has_long_scan(const struct cfs_diff *d)
{
	return cfs_max(d->from.view.snap.frontier, d->to.view.snap.frontier) -
		       cfs_diff_common_frontier(d) >
	       cfs_ms_step_items(d->t);
}

static int fill_page(struct cfs_diff *d)
{
	int rc = 0;

	while (!rc && d->at.phase < CFS_DIFF_END && d->left-- > 0) {
		rc = advance(d);
		if (cfs_ranges_is_spent(d->t))
			break;
	}
	return rc;
}

static int end_page(struct cfs_diff *d, const struct cfs_diff_cursor *start, int rc)
{
	cfs_ms_view_leave(d->t);
	free(d->changes.epochs);
	cfs_words_convert(d->page->p, &(struct cfs_diff_page){ *start, d->at },
			  sizeof(struct cfs_diff_page));
	return rc == EMSGSIZE ? 0 : cfs_ms_required(rc);
}

int cfs_ms_diff_round(struct cfs_tx *t, const struct cfs_meta_end *end,
		      const struct cfs_diff_cursor *cursor, const struct cfs_diff_ids *ids,
		      struct cfs_ms_out *page)
{
	struct cfs_diff d = {
		.t = t, .end = end, .at = *cursor, .for_peer = true, .ids = ids, .page = page
	};
	int rc = begin_page(&d, end->m.base.epoch, end->m.next.epoch);

	if (!rc && has_long_scan(&d))
		rc = cfs_ms_created_resume(&d);
	if (!rc)
		rc = fill_page(&d);
	/* The list outlasts the last page, because the agent may list an earlier one again. */
	if (rc < 0)
		cfs_ms_created_drop(&d);
	return end_page(&d, cursor, rc);
}

/* A top or a nesting member keeps its volumes. */
static bool can_dismantle(const struct cfs_meta_end *end)
{
	return !end->m.base.serial && end->m.cursor.phase < CFS_DIFF_CONTENT &&
	       !cfs_mirror_nests(end->m.orders);
}

/* Every member of the shard must get the same page, so this one remembers no list. */
int cfs_ms_diff_revert(struct cfs_tx *t, const struct cfs_meta_end *end, struct cfs_ms_out *page)
{
	const struct cfs_mirror *m = &end->m;
	const bool is_level_5 = t->version >= CFS_LOG_VERSION_LEVEL_5;
	struct cfs_diff d = { .t = t, .end = end, .at = m->cursor, .page = page };
	struct cfs_created *list = NULL;
	int rc = begin_page(&d, m->next.epoch, m->base.epoch);

	if (!rc && is_level_5 && can_dismantle(end))
		return end_page(&d, &m->cursor, cfs_diff_dismantle(&d));
	if (!rc && is_level_5 && m->cursor.phase < CFS_DIFF_CONTENT && has_long_scan(&d))
		rc = cfs_ms_created_try(&d, &list);
	if (!rc)
		rc = fill_page(&d);
	cfs_created_free(list);
	return end_page(&d, &m->cursor, rc);
}
