// SPDX-License-Identifier: MIT
/* damage.c - lists the ranges that a replica has lost, and finds their data on the primary. */
#include "server/meta/mirror/damage.h"

#include "base/limit.h"
#include "server/meta/mirror/mirror_i.h"

#define SCAN_KEYS 2048 /* that one request examines */
CFS_LIMIT(EXTENT_BATCH, 64u, 1);

void cfs_meta_set_damage(struct cfs_meta *m, const struct cfs_damage_source *source)
{
	m->damage = source;
}

static unsigned find_span(const struct cfs_damage_spans *spans, uint64_t root)
{
	unsigned i = 0;

	while (i < spans->n && spans->of[i].root != root)
		i++;
	return i;
}

void cfs_damage_spans_add(struct cfs_damage_spans *spans, struct cfs_meta *m, uint64_t ino)
{
	const uint64_t live = cfs_ino_live(ino);
	const uint64_t root = m->st.mirrors.ends ? cfs_meta_volume_of(m, live) : 0;
	const unsigned i = find_span(spans, root);
	struct cfs_tx *t;

	if (i == CFS_MIRRORS_MAX || cfs_ms_state_rd(m, &t) ||
	    cfs_ms_unmirrored(t, root, EEXIST) != EEXIST)
		return;
	if (i == spans->n)
		spans->of[spans->n++] = (struct cfs_damage_span){ root, live, live };
	spans->of[i].first = cfs_min(spans->of[i].first, live);
	spans->of[i].last = cfs_max(spans->of[i].last, live);
}

/* ---- the replica ---- */

struct scan {
	struct cfs_tx *t;
	const struct cfs_meta_end *end;
	bool by_file;
	uint64_t slot; /* of the base */
	int left;
	struct cfs_damage_rep rep;
};

static struct cfs_damage_span span_of(const struct cfs_damage_source *source, uint64_t root,
				      bool thorough)
{
	const unsigned i = source ? find_span(&source->spans, root) : 0;
	const bool known = source && i < source->spans.n;

	if (source && thorough && (known || source->outdated))
		return (struct cfs_damage_span){ .first = 1, .last = UINT64_MAX };
	return known ? source->spans.of[i] : (struct cfs_damage_span){ .first = 1 };
}

bool cfs_ms_has_damage(const struct cfs_tx *t, uint64_t root)
{
	return span_of(t->m->damage, root, false).last != 0;
}

static bool is_damaged(const struct scan *s, const struct cfs_ext *e)
{
	struct cfs_meta *m = s->t->m;

	return !(e->flags & CFS_EXT_UNWRITTEN) &&
	       (m->damage->is_damaged(m->damage, &e->oid, s->by_file) ||
		cfs_meta_extent_is_lost(m, &(struct cfs_extent){ .oid = e->oid }));
}

/* Examines some extents. ENOENT: the file is done. */
static int scan_file(struct scan *s, const struct cfs_inode *in)
{
	struct cfs_damage_rep *rep = &s->rep;
	struct cfs_ext e[EXTENT_BATCH_FULL];
	unsigned n = 0;
	uint64_t id;
	int rc = cfs_ms_id_of(s->t, s->end, in->ino, &id);

	if (!rc)
		rc = cfs_ms_ext_read(s->t, in, rep->off, in->size, e, EXTENT_BATCH, &n);
	s->left -= (int)n;
	for (unsigned i = 0; !rc && i < n; i++) {
		rep->off = e[i].off + e[i].len;
		if (!is_damaged(s, &e[i]))
			continue;
		rep->items[rep->n++] =
			(struct cfs_damage_item){ { id, e[i].off, e[i].len },
						  cfs_ino_in_slot(in->ino, s->slot) };
		if (s->by_file)
			return ENOENT;
	}
	return !rc && n < EXTENT_BATCH ? ENOENT : rc;
}

/* ENOENT at the end. */
static int scan_step(struct scan *s, uint64_t last)
{
	uint64_t ino = s->rep.ino;
	struct cfs_inode in;
	MDB_val v;
	int rc = cfs_ms_next_id(s->t, CFS_KEY_INODE, &ino, &v);

	if (rc || ino > last)
		return rc ? rc : ENOENT;
	if (ino != s->rep.ino)
		s->rep.off = 0;
	rc = cfs_ms_inode_get(s->t, ino, &in);
	if (!rc)
		rc = in.volume == s->end->root && in.nlink && in.n_extents ? scan_file(s, &in) :
									     ENOENT;
	s->rep.ino = rc ? ino + 1 : ino;
	s->rep.off = rc ? 0 : s->rep.off;
	return cfs_ms_optional(rc);
}

int cfs_ms_list_damage(struct cfs_tx *t, const struct cfs_meta_end *end,
		       const struct cfs_volume_call *call, struct cfs_ms_out *o)
{
	const struct cfs_mirror_damage_args *args = &call->args.mirror_damage;
	const struct cfs_damage_span span =
		span_of(t->m->damage, end->root, args->flags & CFS_DAMAGE_THOROUGH);
	struct scan s = { .t = t,
			  .end = end,
			  .by_file = args->flags & CFS_DAMAGE_FILES,
			  .left = SCAN_KEYS,
			  .rep = { .ino = cfs_max(args->from_ino, span.first),
				   .off = args->from_ino < span.first ? 0 : args->from_offset } };
	struct cfs_snapshot base;
	size_t size;
	int rc = cfs_ms_optional(cfs_ms_snapshot_get(t, end->m.base.epoch, &base, NULL));

	s.slot = base.slot;
	while (!rc && s.left-- > 0 && s.rep.n + EXTENT_BATCH <= CFS_DAMAGE_ITEMS_MAX)
		rc = scan_step(&s, span.last);
	if (rc == ENOENT)
		s.rep.ino = s.rep.off = 0;
	size = offsetof(struct cfs_damage_rep, items) + s.rep.n * sizeof(s.rep.items[0]);
	cfs_words_convert(&s.rep, &s.rep, size);
	cfs_ms_out_add(o, &s.rep, size);
	return cfs_ms_optional(rc);
}

/* ---- the primary ---- */

struct supply {
	struct cfs_tx *t;
	const struct cfs_meta_end *end;
	struct cfs_view base;
	struct cfs_ms_out *page;
	bool takes_inline;
	uint32_t records, data_bytes;
	uint64_t done; /* bytes of the current range */
};

/*
 * The part of @e from the range's position on. @inline_data: the file's, if @e stands for that, or
 * NULL. EMSGSIZE: the page is full.
 */
static int add_data(struct supply *s, const struct cfs_mirror_range *range, uint64_t ino,
		    const struct cfs_ext *e, const uint8_t *inline_data)
{
	static const uint8_t zeros[8];
	const uint64_t off = cfs_max(e->off, range->off + s->done);
	const uint32_t len = (uint32_t)(cfs_min(e->off + e->len, range->off + range->len) - off);
	const struct cfs_diff_rec rec = {
		.id = cfs_cpu_to_le64(range->id),
		.other = cfs_cpu_to_le64(cfs_ino_in_slot(ino, s->base.snap.slot)),
		.value_len = cfs_cpu_to_le32(sizeof(struct cfs_extent)),
		.name_len = cfs_cpu_to_le16(inline_data ? (uint16_t)len : 0),
		.kind = cfs_cpu_to_le16(CFS_DIFF_REC_DATA),
	};
	const struct cfs_extent extent = {
		.file_off = cfs_cpu_to_le64(off),
		.len = cfs_cpu_to_le32(len),
		.obj_off = cfs_cpu_to_le32(e->obj_off + (uint32_t)(off - e->off)),
		.oid = e->oid,
		.obj_len = cfs_cpu_to_le32(e->obj_len),
	};

	if (s->records == CFS_PAGE_RECORDS_MAX || s->data_bytes + len > CFS_PAGE_DATA_MAX ||
	    s->page->len + cfs_diff_rec_size(&rec) > CFS_PAGE_BYTES_MAX)
		return EMSGSIZE;
	s->records++;
	s->data_bytes += len;
	s->done = off + len - range->off;
	cfs_ms_out_add(s->page, &rec, sizeof(rec));
	cfs_ms_out_add(s->page, &extent, sizeof(extent));
	if (inline_data)
		cfs_ms_out_add(s->page, inline_data + off, len);
	cfs_ms_out_add(s->page, zeros, -s->page->len % sizeof(zeros));
	return 0;
}

/* The replica has packed the file. */
static int add_inline(struct supply *s, const struct cfs_mirror_range *range,
		      const struct cfs_inode *in)
{
	const struct cfs_ext whole = { .len = in->inline_len };
	uint8_t data[CFS_INLINE_MAX];
	int rc;

	if (!s->takes_inline || !range->len || range->off >= whole.len)
		return 0;
	rc = cfs_ms_inline_get(s->t, in, data);
	return rc ? rc : add_data(s, range, in->ino, &whole, data);
}

static int add_extents(struct supply *s, const struct cfs_mirror_range *range,
		       const struct cfs_inode *in)
{
	const uint64_t end = cfs_min(range->off + range->len, in->size);
	struct cfs_ext e[EXTENT_BATCH_FULL];
	unsigned n = EXTENT_BATCH;
	int rc = 0;

	while (!rc && n == EXTENT_BATCH) {
		s->base.skips_left = CFS_VIEW_SKIPS;
		rc = cfs_ms_ext_read(s->t, in, range->off + s->done, end, e, EXTENT_BATCH, &n);
		for (unsigned i = 0; !rc && i < n; i++)
			if (e[i].flags & CFS_EXT_UNWRITTEN)
				s->done = e[i].off + e[i].len - range->off;
			else
				rc = add_data(s, range, in->ino, &e[i], NULL);
	}
	if (rc || !s->base.extents_end)
		return rc;
	s->done = cfs_max(s->done, s->base.extents_end - range->off);
	return EMSGSIZE;
}

/* A file that has been deleted since the base needs no repair: a round is about to delete it. */
static int add_range(struct supply *s, const struct cfs_mirror_range *range)
{
	struct cfs_inode in;
	uint64_t id = 0;
	int rc = cfs_ms_id_resolve(s->t, s->end, range->id, &in);

	if (rc)
		return cfs_ms_optional(rc);
	s->t->view = &s->base;
	rc = cfs_ms_inode_get(s->t, in.ino, &in);
	if (!rc)
		rc = cfs_ms_id_of(s->t, s->end, in.ino, &id);
	if (!rc && id == range->id)
		rc = in.n_extents ? add_extents(s, range, &in) : add_inline(s, range, &in);
	cfs_ms_view_leave(s->t);
	return cfs_ms_optional(rc);
}

int cfs_ms_list_ranges(struct cfs_tx *t, const struct cfs_meta_end *end,
		       const struct cfs_volume_call *call, struct cfs_ms_out *page)
{
	struct supply s = { .t = t,
			    .end = end,
			    .page = page,
			    .takes_inline = call->args.mirror_ranges.takes_inline };
	struct cfs_diff_page head = { .to.ino = 0 };
	struct cfs_mirror_range range;
	int rc;

	if (call->name_len % sizeof(range))
		return EINVAL;
	if (end->m.role == CFS_MIRROR_REPLICA || !call->args.mirror_ranges.base_serial ||
	    call->args.mirror_ranges.base_serial != end->m.base.serial)
		return ESTALE;
	rc = cfs_ms_required(cfs_ms_view_open(t, end->m.base.epoch, &s.base));
	page->len = sizeof(head);
	for (; !rc && head.to.ino < call->name_len / sizeof(range); head.to.ino += !rc) {
		cfs_words_convert(&range, call->name + head.to.ino * sizeof(range), sizeof(range));
		s.done = 0;
		rc = range.off > CFS_FILE_SIZE_MAX || range.len > CFS_OBJECT_MAX ?
			     EINVAL :
			     add_range(&s, &range);
	}
	head.to.at = rc ? s.done : 0;
	cfs_words_convert(page->p, &head, sizeof(head));
	return rc == EMSGSIZE ? 0 : rc;
}
