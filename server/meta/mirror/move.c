// SPDX-License-Identifier: MIT
/*
 * move.c - what a move carries beyond a mirror: each inode's settings, and junctions. Format level 3.
 *
 * The copy gets junctions of its own to the same roots, so both trees lead to those volumes. Their
 * anchors are changed once the copy is the primary. Until the ends are removed, no audit corrects either.
 */
#include "server/meta/junction/junction_i.h"
#include "server/meta/mirror/receive_i.h"

#include <stdlib.h>

#include "base/limit.h"

#define SETTINGS (CFS_IF_INHERITED | CFS_IF_AUTOMATIC)
#define PIN_EXTENTS_MAX 65536u /* of a file whose pin changes during the move; 256 GiB if whole */
CFS_LIMIT(EXTENT_BATCH, 64u, 1);

/* ---- sending ---- */

static int add_settings(struct cfs_tx *t, const struct cfs_meta_end *end, struct cfs_diff_rec *rec)
{
	struct cfs_diff_inode *head = (struct cfs_diff_inode *)(rec + 1);
	struct cfs_inode in;
	int rc = cfs_ms_inode_get(t, cfs_ino_live(cfs_le64_to_cpu(rec->other)), &in);

	if (!rc && in.flags & CFS_IF_CONTAINER)
		rc = cfs_ms_inode_get(t, end->root, &in);
	if (!rc)
		head->settings = cfs_cpu_to_le32(in.flags & SETTINGS);
	return cfs_ms_required(rc);
}

/*
 * The root that the inode with this id is a junction to, or ENOENT. A view shows it as a stub, so
 * this reads its record. Junctions have no origin.
 */
static int junction_root(struct cfs_tx *t, const struct cfs_meta_end *end, uint64_t id,
			 uint64_t *ret_root)
{
	struct cfs_inode_rec rec;
	struct cfs_key k;
	MDB_val v;
	int rc;

	cfs_key_u64(&k, CFS_KEY_INODE, id ^ end->m.side << CFS_MIRROR_SIDE_SHIFT);
	rc = cfs_ms_db_get(t, &k, &v);
	if (rc || v.mv_size < sizeof(rec))
		return rc ? rc : -EUCLEAN;
	memcpy(&rec, v.mv_data, sizeof(rec));
	*ret_root = cfs_le64_to_cpu(rec.size);
	return cfs_le32_to_cpu(rec.flags) & CFS_IF_JUNCTION ? 0 : ENOENT;
}

/* A junction that is gone gets life 0, and a later round removes it. */
static int copy_record(struct cfs_tx *t, const struct cfs_meta_end *end,
		       const struct cfs_diff_rec *rec, struct cfs_ms_out *page)
{
	struct cfs_diff_rec head = *rec;
	struct cfs_junction junction;
	uint64_t root = 0;
	cfs_le64 life;
	int rc = cfs_le16_to_cpu(rec->kind) == CFS_DIFF_REC_ATTACH ?
			 junction_root(t, end, cfs_le64_to_cpu(rec->other), &root) :
			 ENOENT;

	if (rc) {
		cfs_ms_out_add(page, rec, cfs_diff_rec_size(rec));
		return cfs_ms_optional(rc);
	}
	rc = cfs_ms_get_pair(t, CFS_KEY_JUNCTION, cfs_shard_of(root), root, &junction,
			     sizeof(junction));
	life = cfs_cpu_to_le64(junction.life);
	head.other = cfs_cpu_to_le64(root);
	head.value_len = cfs_cpu_to_le32(sizeof(life));
	cfs_ms_out_add(page, &head, sizeof(head));
	cfs_ms_out_add(page, &life, sizeof(life));
	cfs_ms_out_add(page, rec + 1, cfs_diff_rec_size(rec) - sizeof(*rec));
	return cfs_ms_optional(rc);
}

/* A page has 8 spare bytes for each record, which a move needs for no identity map. */
int cfs_ms_complete_page(struct cfs_tx *t, const struct cfs_meta_end *end, uint64_t epoch,
			 struct cfs_ms_out *page)
{
	const uint32_t len = page->len;
	struct cfs_view view;
	uint8_t *bytes;
	int rc;

	if (!epoch)
		return 0;
	bytes = malloc(len);
	if (!bytes)
		return -ENOMEM;
	memcpy(bytes, page->p, len);
	page->len = sizeof(struct cfs_diff_page);
	rc = cfs_ms_required(cfs_ms_view_open(t, epoch, &view));
	t->view = &view;
	for (size_t at = page->len; !rc && at < len;) {
		struct cfs_diff_rec *rec = (struct cfs_diff_rec *)(bytes + at);

		at += cfs_diff_rec_size(rec);
		if (cfs_le16_to_cpu(rec->kind) == CFS_DIFF_REC_INODE)
			rc = add_settings(t, end, rec);
		if (!rc && end->extra.move)
			rc = copy_record(t, end, rec, page);
		else if (!rc)
			cfs_ms_out_add(page, rec, cfs_diff_rec_size(rec));
	}
	cfs_ms_view_leave(t);
	free(bytes);
	return rc;
}

/* ---- receiving ---- */

static int pin_extents(struct cfs_tx *t, const struct cfs_inode *in)
{
	struct cfs_ext e[EXTENT_BATCH_FULL];
	unsigned n = EXTENT_BATCH;
	uint64_t off = 0;
	int rc = 0;

	for (uint32_t done = 0; !rc && n == EXTENT_BATCH && done < PIN_EXTENTS_MAX; done += n) {
		rc = cfs_ms_ext_read(t, in, off, UINT64_MAX, e, EXTENT_BATCH, &n);
		for (unsigned i = 0; !rc && i < n; i++) {
			rc = cfs_ms_ext_pin(t, in, &e[i], in->flags & CFS_IF_PINNED);
			off = e[i].off + e[i].len;
		}
	}
	return rc;
}

int cfs_receive_settings(struct cfs_receiver *r, uint32_t settings)
{
	struct cfs_inode *in = &r->in;
	const uint32_t mask = S_ISDIR(in->mode) ? SETTINGS :
			      S_ISREG(in->mode) ? CFS_IF_INHERITED :
						  0;
	const bool is_tree_root = r->end->tree.top && in->ino == r->end->root &&
				  r->end->m.work != CFS_MIRROR_REVERTING;
	const uint32_t carried = r->end->extra.move ? mask : is_tree_root ? CFS_IF_AUTOMATIC : 0;
	const uint32_t changed = (in->flags ^ settings) & carried;

	in->flags ^= changed;
	if (!(in->flags & CFS_IF_AUTO_VOLUMES) || r->t->m->st.level < CFS_LEVEL_5)
		in->flags &= ~CFS_IF_DEPTH_MASK;
	return changed & CFS_IF_PINNED && in->n_extents ? pin_extents(r->t, in) : 0;
}

int cfs_receive_new_junction(struct cfs_receiver *r, struct cfs_inode *ret)
{
	struct cfs_tx *t = r->t;
	struct cfs_junction other;
	uint64_t ino;
	int rc = cfs_ms_get_pair(t, CFS_KEY_JUNCTION, cfs_shard_of(r->other), r->other, &other,
				 sizeof(other));

	if (rc != ENOENT || r->value_len != sizeof(cfs_le64) || !r->other)
		return rc < 0 ? rc : EBADMSG;
	rc = cfs_ms_inode_new_ino(t, &ino);
	if (rc)
		return rc;
	*ret = (struct cfs_inode){ .ino = ino,
				   .map = ino,
				   .gen = t->index,
				   .size = r->other,
				   .parent = r->in.ino,
				   .home = r->in.ino,
				   .mode = S_IFDIR | 0755,
				   .nlink = 2,
				   .flags = CFS_IF_JUNCTION,
				   .volume = r->end->root };
	ret->atime = ret->mtime = ret->ctime = ret->btime = t->now;
	t->m->st.inodes++;
	t->m->st.dirs++;
	return cfs_ms_junction_add(t, r->other, cfs_get_le64(r->value), ino);
}

int cfs_receive_end_junction(struct cfs_receiver *r, struct cfs_inode *in)
{
	struct cfs_tx *t = r->t;
	int rc;

	t->remote_root = in->size;
	rc = cfs_ms_junction_drop(t, in);
	t->remote_root = 0;
	in->nlink = 0;
	return rc ? rc : cfs_ms_inode_destroy(t, in, CFS_META_SYNC_EXTENTS);
}

/* ---- the volumes behind the junctions ---- */

int cfs_ms_mirror_reanchor(struct cfs_tx *t, const struct cfs_volume_call *call,
			   struct cfs_inode *root)
{
	const struct cfs_mirror_reanchor_args *args = &call->args.mirror.reanchor;
	struct cfs_anchor anchor;
	int rc;

	if (!cfs_ms_level_3(t) || !cfs_ms_is_anchored(root) || !args->dir ||
	    cfs_ino_is_view(args->dir))
		return EINVAL;
	rc = cfs_ms_required(cfs_ms_anchor_get(t, root, &anchor));
	if (!rc)
		rc = cfs_ms_del_pair(t, CFS_KEY_ANCHOR, cfs_shard_of(root->parent), root->ino);
	if (rc)
		return rc;
	anchor.life = args->life;
	anchor.dir = root->parent = args->dir;
	anchor.intent = anchor.moved = 0; /* those are numbers of the former shard */
	root->change++;
	rc = cfs_ms_inode_put(t, root);
	return rc ? rc :
		    cfs_ms_put_pair(t, CFS_KEY_ANCHOR, cfs_shard_of(root->parent), root->ino,
				    &anchor, sizeof(anchor), NULL);
}
