/* SPDX-License-Identifier: MIT */
/*
 * recover.c - what a store holds, found out from its device. Blocking, at start-up. State: struct
 * opening, on the stack.
 *
 * The saved index; then, of the segments that it does not cover, the headers; the summaries of
 * sealed data segments; a scan of what no summary covers; then tombstones take out of the index
 * what they name. What lies above every watermark was perhaps never durable although we can read it
 * (the process died, not the machine): it is written again in place before it counts. Cut-off
 * records lose their headers, so that no later scan can meet them. A segment in which unreadable
 * blocks may hide records is left as it is: CFS_SF_UNREAD.
 */
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/limit.h"
#include "base/log.h"
#include "dev/batch.h"
#include "server/store/store_i.h"

CFS_LIMIT(HEADER_BATCH, CFS_SCAN_BATCH, 1);

struct tomb {
	struct cfs_disk_ent ent;
	uint32_t home;
};

/* a data segment without a sealing footer, and what it holds */
struct unsealed {
	uint32_t seg, head;
	uint32_t sum_block, sum_blocks;
	bool fresh; /* that summary covers everything: closed in order */
	bool unwritable; /* a write to it has failed */
	bool torn; /* some record is not whole */
	struct cfs_disk_ent *ents;
	uint32_t n, cap;
};

struct opening {
	struct cfs_store *st;
	struct cfs_scan sc;
	bool clean;
	struct tomb *tombs;
	uint64_t n_tombs, cap_tombs;
	struct unsealed *unsealed;
	uint32_t n_unsealed, cap_unsealed;
	uint8_t *block; /* CFS_COPY_BYTES, for one block or one object */
	char *errbuf;
	size_t errlen;
};

static bool is_unread(const struct cfs_store *st, uint32_t seg)
{
	return st->segs[seg].flags & CFS_SF_UNREAD;
}

static void mark_unread(struct cfs_store *st, uint32_t seg, uint32_t block)
{
	if (is_unread(st, seg))
		return;
	cfs_seg_set_flag(st, seg, CFS_SF_UNREAD, true);
	st->checksum_errors++;
	cfs_err("store: target %u: segment %u cannot be read at device offset %llu: objects may be "
		"missing; "
		"the segment is preserved, and the next start reads it again",
		cfs_le32_to_cpu(st->sb.target_id), seg,
		(unsigned long long)cfs_seg_off(st, seg, block));
}

/* ---- index and tombstones --------------------------------------------------------------- */

static int add_tomb(struct opening *o, uint32_t home, const struct cfs_disk_ent *ent)
{
	if (o->n_tombs == o->cap_tombs) {
		uint64_t cap = o->cap_tombs ? o->cap_tombs * 2 : 1024;
		struct tomb *p = realloc(o->tombs, cap * sizeof(*p));

		if (!p)
			return -ENOMEM;
		o->tombs = p;
		o->cap_tombs = cap;
	}
	o->tombs[o->n_tombs++] = (struct tomb){ *ent, home };
	return 0;
}

struct copy {
	struct cfs_seg_id id;
	const struct cfs_loc *loc;
	bool with_data;
};

static bool copy_ok(void *buf, const void *arg)
{
	const struct copy *c = arg;
	const struct cfs_disk_rec *rec = cfs_obj_header(buf, &c->id, c->loc->block, c->loc->sector);

	return rec && (!c->with_data ||
		       (cfs_le32_to_cpu(rec->body_len) == c->loc->len && cfs_rec_body_ok(rec)));
}

static bool is_intact(struct opening *o, const struct cfs_loc *loc)
{
	struct cfs_dev *dev = o->st->dev;
	const struct copy copy = { cfs_seg_ident(o->st, loc->seg), loc, .with_data = true };
	const uint64_t offset = cfs_seg_off(o->st, loc->seg, loc->block);
	const uint32_t blocks = cfs_loc_span(o->st, loc);

	return !dev->ops->read_sync(dev, offset, o->block, blocks * BLK) &&
	       !cfs_read_verify(dev, offset, o->block, blocks, copy_ok, &copy);
}

/* the header of the object that should lie there, until the next call; NULL: it has none */
static const struct cfs_disk_rec *read_header(struct opening *o, const struct cfs_loc *loc)
{
	struct cfs_store *st = o->st;
	const struct copy copy = { cfs_seg_ident(st, loc->seg), loc, .with_data = false };
	const uint64_t offset = cfs_seg_off(st, loc->seg, loc->block);
	bool bad;
	int rc = cfs_read_blocks(st->dev, offset, o->block, 1, &bad);

	if (!rc)
		rc = cfs_read_verify(st->dev, offset, o->block, 1, copy_ok, &copy);
	if (bad || (rc && rc != -EBADMSG))
		mark_unread(st, loc->seg, loc->block);
	return rc ? NULL : cfs_obj_header(o->block, &copy.id, loc->block, loc->sector);
}

/*
 * Two records of one object: written again after a deletion (another birth), or moved by the
 * cleaner when the store stopped (the same birth, another gen). true: the one we have already
 * stays.
 */
static bool older_wins(struct opening *o, const struct cfs_loc *have,
		       const struct cfs_disk_ent *ent)
{
	struct cfs_store *st = o->st;
	const struct cfs_disk_rec *rec = read_header(o, have);
	struct cfs_loc loc = cfs_ent_loc(ent);
	uint64_t birth = cfs_le64_to_cpu(ent->seq), have_birth;
	uint32_t gen = cfs_le16_to_cpu(ent->gen), have_gen, loser;
	bool wins;

	if (!rec || !cfs_oid_eq(&cfs_rec_obj(rec)->oid, &ent->oid))
		return false;
	have_birth = cfs_le64_to_cpu(cfs_rec_obj(rec)->birth);
	have_gen = cfs_le32_to_cpu(cfs_rec_obj(rec)->gen);
	wins = have_birth != birth ? have_birth > birth :
	       have_gen != gen	   ? have_gen > gen :
				     st->segs[have->seg].seq >
					 st->segs[cfs_le32_to_cpu(ent->segment)].seq;
	/* A copy that could not be verified may be torn. */
	if (have_birth == birth && is_unread(st, have->seg) != is_unread(st, loc.seg))
		wins = is_unread(st, loc.seg);
	wins |= have_birth == birth && !read_header(o, &loc);
	if (have_birth == birth) {
		/* A corrupt copy must not displace an intact one. */
		if (!is_intact(o, wins ? have : &loc) && is_intact(o, wins ? &loc : have))
			wins = !wins;
		loser = wins ? cfs_le32_to_cpu(ent->segment) : have->seg;
		if (!(st->segs[loser].flags & CFS_SF_DUP))
			st->n_dup++;
		st->segs[loser].flags |= CFS_SF_DUP;
	}
	return wins;
}

static int add_ent(struct opening *o, uint32_t seg, const struct cfs_disk_ent *ent)
{
	struct cfs_store *st = o->st;
	struct cfs_loc have, loc = cfs_ent_loc(ent);

	if (!cfs_ent_ok(st, ent, seg))
		return 0; /* a crc stood for it: only a forged image gets here */
	if (ent->type == CFS_ENT_TOMB)
		return add_tomb(o, seg, ent);
	if (cfs_index_get(st->index, &ent->oid, &have)) {
		if (cfs_loc_is(&have, ent) || older_wins(o, &have, ent))
			return 0;
		cfs_object_forget(st, &ent->oid, &have);
	}
	return cfs_object_add(st, &ent->oid, &loc);
}

static void apply_tombs(struct opening *o)
{
	struct cfs_store *st = o->st;

	for (uint64_t i = 0; i < o->n_tombs; i++) {
		const struct cfs_disk_ent *ent = &o->tombs[i].ent;
		struct cfs_loc loc;

		if (!cfs_tomb_needed(st, ent))
			continue;
		cfs_tomb_add(st, o->tombs[i].home, ent);
		if (cfs_index_get(st->index, &ent->oid, &loc) && cfs_loc_is(&loc, ent))
			cfs_object_forget(st, &ent->oid, &loc);
	}
}

/* ---- headers ---------------------------------------------------------------------------- */

/*
 * A zone without a valid header: one that nobody has finished opening, or of an earlier life, is reset. false:
 * neither, or it can not be
 */
static bool reclaim_zone(struct cfs_store *st, uint32_t seg, bool damaged)
{
	const struct cfs_seg *s = &st->segs[seg];

	if (s->flags & CFS_SF_DEAD || (damaged && s->end > CFS_DISK_SEG_HDR_BLOCKS))
		return false;
	if (!cfs_zone_sync(st, seg, CFS_DEV_ZONE_RESET))
		return true;
	cfs_retry_later(st, seg);
	return false;
}

/* false: what the segment is has been settled without it */
static bool needs_header(struct cfs_store *st, uint32_t i)
{
	struct cfs_seg *s = &st->segs[i];

	if (s->state == CFS_SS_BAD || s->flags & CFS_SF_COVERED)
		return false; /* retired, or in the saved index */
	if (i && st->fresh && st->epoch == 1 && !st->zoned) /* a format writes only the first */
		s->state = CFS_SS_FREE;
	else if (!s->end && !(s->flags & CFS_SF_RAGGED))
		s->state = s->flags & CFS_SF_DEAD ? CFS_SS_BAD : CFS_SS_FREE;
	else if (s->end < CFS_DISK_SEG_HDR_BLOCKS) /* a zone cut off within its header: nothing was promised */
		s->state = reclaim_zone(st, i, false) ? CFS_SS_FREE : CFS_SS_BAD;
	else
		return true;
	return false;
}

/* The first valid copy counts, unless the segment could be freed only in the second. */
static bool choose_header(const struct cfs_store *st, uint32_t seg, const uint8_t *buf,
			  struct cfs_disk_seg *ret)
{
	const bool first = cfs_seg_hdr_check(buf, st->format_id, seg, ret);
	struct cfs_disk_seg second;

	if (!cfs_seg_hdr_check(buf + BLK, st->format_id, seg, &second))
		return first;
	if (!first && !cfs_bytes_zero(buf, BLK))
		cfs_warn("store: header of segment %u (device offset %llu) is damaged; its copy is "
			 "used",
			 seg, (unsigned long long)cfs_seg_off(st, seg, 0));
	if (!first || ((second.type == CFS_SEG_FREE || second.type == CFS_SEG_POOL) &&
		       cfs_le64_to_cpu(second.seg_seq) >= cfs_le64_to_cpu(ret->seg_seq)))
		*ret = second;
	return true;
}

/* @rc: of reading it */
static void take_header(struct cfs_store *st, uint32_t i, uint8_t *buf, int rc)
{
	bool bad[CFS_DISK_SEG_HDR_BLOCKS] = { false }, damaged;
	struct cfs_seg *s = &st->segs[i];
	struct cfs_disk_seg hdr;

	if (rc)
		rc = cfs_read_blocks(st->dev, cfs_seg_off(st, i, 0), buf, CFS_DISK_SEG_HDR_BLOCKS,
				     bad);
	if (bad[0] != bad[1])
		cfs_warn("store: a header of segment %u (device offset %llu) is unreadable; its "
			 "copy is used",
			 i, (unsigned long long)cfs_seg_off(st, i, bad[1]));
	if (choose_header(st, i, buf, &hdr)) {
		s->seq = cfs_le64_to_cpu(hdr.seg_seq);
		s->salt = cfs_le64_to_cpu(hdr.salt);
		s->owner = cfs_le32_to_cpu(hdr.owner);
		s->first_seq = cfs_le64_to_cpu(hdr.first_seq);
		s->flags |= cfs_seg_flags_of(cfs_le16_to_cpu(hdr.flags));
		s->state = hdr.type == CFS_SEG_DATA    ? CFS_SS_OPEN :
			   hdr.type == CFS_SEG_POOL    ? CFS_SS_POOL :
			   hdr.type == CFS_SEG_JOURNAL ? CFS_SS_JOURNAL :
							 CFS_SS_FREE;
		return;
	}
	damaged = (bad[0] && bad[1]) || (rc && st->zoned) ||
		  cfs_seg_hdr_damaged(buf, st->format_id) ||
		  cfs_seg_hdr_damaged(buf + BLK, st->format_id);
	if (st->zoned ? reclaim_zone(st, i, damaged) : !damaged) {
		s->state = CFS_SS_FREE; /* never used since format */
		return;
	}
	/* its objects are missing from the index; other copies of them are elsewhere */
	s->state = CFS_SS_BAD;
	if (!damaged || s->flags & CFS_SF_RETRY)
		return; /* a zone that failed while it was empty */
	s->flags |= CFS_SF_UNREAD;
	if (s->flags & CFS_SF_ACTIVE)
		cfs_zone_sync(st, i, CFS_DEV_ZONE_FINISH);
	st->checksum_errors++;
	cfs_err("store: both headers of segment %u (device offset %llu) are %s: the segment is left alone",
		i, (unsigned long long)cfs_seg_off(st, i, 0), rc ? "unreadable" : "damaged");
}

static int read_headers(struct cfs_store *st)
{
	const uint32_t bytes = CFS_DISK_SEG_HDR_BLOCKS * BLK, batch = cfs_min(st->n_segs, HEADER_BATCH);
	struct cfs_dev_read *reads = calloc(batch, sizeof(*reads));
	uint8_t *buf = cfs_aligned_raw((size_t)batch * bytes);
	int rc = reads && buf ? 0 : -ENOMEM;

	for (uint32_t seg = 0, n; seg < st->n_segs && !rc;) {
		for (n = 0; seg < st->n_segs && n < batch; seg++)
			if (needs_header(st, seg)) {
				reads[n] = (struct cfs_dev_read){ cfs_seg_off(st, seg, 0), buf + (size_t)n * bytes, bytes, 0 };
				n++;
			}
		cfs_dev_read_batch(st->dev, reads, n);
		if (st->dev->stat.gone)
			rc = -ENODEV;
		for (uint32_t i = 0; i < n && !rc; i++)
			take_header(st, (uint32_t)((reads[i].offset - st->seg_base) / st->seg_stride), reads[i].buf, reads[i].err);
		cfs_store_progress(st, CFS_OPEN_HEADERS, seg);
	}
	free(buf);
	free(reads);
	return rc;
}

static int load_headers(struct opening *o)
{
	struct cfs_store *st = o->st;
	const int rc = read_headers(st);
	uint64_t max_seq = 0;
	uint32_t bad = 0;

	if (rc) {
		snprintf(o->errbuf, o->errlen, "reading the segment headers failed: %s", strerror(-rc));
		return rc;
	}
	for (uint32_t i = 0; i < st->n_segs; i++) {
		const struct cfs_seg *s = &st->segs[i];

		max_seq = cfs_max(max_seq, s->seq);
		st->n_free += s->state == CFS_SS_FREE;
		st->n_pool += s->state == CFS_SS_POOL;
		st->n_journal += s->state == CFS_SS_JOURNAL;
		bad += s->state == CFS_SS_BAD;
	}
	st->next_seg_seq = max_seq + 1;
	/* a zone that was reset has forgotten which incarnation it was, and a bad header hides it:
	 * the epoch keeps them apart */
	if (st->zoned || bad)
		st->next_seg_seq = cfs_max(st->next_seg_seq, st->epoch << 32);
	if (bad == st->n_segs) {
		snprintf(o->errbuf, o->errlen, "no segment header is readable");
		return -EUCLEAN;
	}
	return 0;
}

/* ---- data segments ---------------------------------------------------------------------- */

static int unsealed_add(struct unsealed *u, const struct cfs_disk_ent *ent)
{
	if (u->n == u->cap) {
		uint32_t cap = u->cap ? u->cap * 2 : 256;
		struct cfs_disk_ent *p = realloc(u->ents, cap * sizeof(*p));

		if (!p)
			return -ENOMEM;
		u->ents = p;
		u->cap = cap;
	}
	u->ents[u->n++] = *ent;
	return 0;
}

/* entries of one scanned record */
static int take_record(struct opening *o, struct unsealed *u, const struct cfs_scan_rec *r)
{
	struct cfs_seg_id id = cfs_seg_ident(o->st, u->seg);
	const struct cfs_disk_rec *rec = cfs_scan_rec(
		&o->sc, &id, r, r->type == CFS_REC_TOMB || r->type == CFS_REC_PACK ? r->blocks : 1);
	int rc = 0;

	/* A block that has failed since the scan must not cost the pack's other objects. */
	if (!rec && r->type == CFS_REC_PACK && !r->err) {
		struct cfs_scan_rec damaged = *r;

		damaged.ok = false;
		damaged.err = o->sc.err;
		rec = cfs_scan_rec(&o->sc, &id, &damaged, r->blocks);
	}
	if (!rec)
		return 0; /* scan_rest() notices */
	if (r->type == CFS_REC_OBJECT) {
		const struct cfs_disk_obj *obj = cfs_rec_obj(rec);
		uint32_t gen = cfs_le32_to_cpu(obj->gen);
		struct cfs_disk_ent ent = {
			.oid = obj->oid,
			.seq = obj->birth,
			.segment = cfs_cpu_to_le32(u->seg),
			.block = cfs_cpu_to_le32(r->block),
			.len = obj->len,
			.type = CFS_ENT_OBJECT,
			.gen = cfs_cpu_to_le16((uint16_t)cfs_min(gen, 65535u)),
		};

		rc = unsealed_add(u, &ent);
	} else if ((r->type == CFS_REC_TOMB && r->ok) ||
		   (r->type == CFS_REC_PACK && cfs_pack_table_ok(rec))) {
		const struct cfs_disk_ent *ents = cfs_rec_body(rec);

		for (uint32_t i = 0; i < cfs_rec_ents(rec) && !rc; i++)
			if (cfs_ent_ok(o->st, &ents[i], u->seg))
				rc = unsealed_add(u, &ents[i]);
	} else if (r->type == CFS_REC_PACK) {
		struct cfs_disk_ent ent;
		uint32_t at = 0;

		/* the table has rotted: what has its header is found all the same */
		while (!rc && cfs_pack_next(rec, u->seg, &at, &ent))
			if (cfs_ent_ok(o->st, &ent, u->seg))
				rc = unsealed_add(u, &ent);
	}
	return rc;
}

/*
 * A pack above the watermark that is not whole may be torn, or may have rotted after the cleaner freed its source. Its intact objects
 * are kept in both cases. Returns how many, or -ENOMEM
 */
static int salvage_pack(struct opening *o, struct unsealed *u, const struct cfs_scan_rec *r)
{
	struct cfs_seg_id id = cfs_seg_ident(o->st, u->seg);
	const struct cfs_disk_rec *rec = cfs_scan_rec(&o->sc, &id, r, r->blocks);
	const struct cfs_disk_ent *ents;
	int kept = 0;

	o->st->suspect = true;
	if (!rec || !cfs_pack_table_ok(rec))
		return 0;
	ents = cfs_rec_body(rec);
	for (uint32_t i = 0; i < cfs_rec_ents(rec); i++) {
		if (!cfs_ent_ok(o->st, &ents[i], u->seg) || !cfs_pack_holds(rec, &ents[i]))
			continue;
		if (unsealed_add(u, &ents[i]))
			return -ENOMEM;
		kept++;
	}
	return kept;
}

/* a record above the watermark: make it durable, or make it vanish */
static int settle_record(struct opening *o, uint32_t seg, const struct cfs_scan_rec *r, bool keep)
{
	struct cfs_store *st = o->st;
	const struct cfs_seg_id id = cfs_seg_ident(st, seg);
	const void *p;

	if (st->zoned)
		return 0; /* all was flushed before, and what is torn ends its zone */
	if (is_unread(st, seg))
		return 0;
	if (!keep) {
		memset(o->block, 0, BLK);
		return cfs_store_write_sync(st, cfs_seg_off(st, seg, r->block), o->block, BLK);
	}
	p = cfs_scan_rec(&o->sc, &id, r, r->blocks);
	return p ? cfs_store_write_sync(st, cfs_seg_off(st, seg, r->block), p, r->blocks * BLK) :
		   o->sc.err;
}

/*
 * The last good summary that was met, though no footer names it: all that it lists was durable before it was written, and
 * what lies before it need not be asked. Where the footer is good it is never below a watermark that counts. Returns
 * from which record on the scan tells more; or -ENOMEM
 */
static int take_summary(struct opening *o, struct unsealed *u, const struct cfs_scan_list *list)
{
	struct cfs_seg_id id = cfs_seg_ident(o->st, u->seg);
	struct cfs_disk_ent *ents;
	uint32_t n, blocks;
	int rc;

	for (uint32_t i = list->n; i-- > 0;) {
		if (list->rec[i].type != CFS_REC_SUMMARY || !list->rec[i].ok)
			continue;
		rc = cfs_scan_summary_at(&o->sc, &id, list->rec[i].block, &ents, &n, &blocks);
		if (rc == -ENOENT)
			continue;
		if (rc)
			return rc;
		free(u->ents);
		u->ents = ents;
		u->n = u->cap = n;
		u->head = list->rec[i].block; /* the next is written in its place, if nothing follows it */
		return (int)i + 1;
	}
	return 0;
}

/* what the scan met is rot; the log tells where, and of what */
static void report_rot(struct opening *o, const struct unsealed *u, const struct cfs_scan_rec *r, uint64_t durable)
{
	static const char *const names[] = { [CFS_REC_OBJECT] = "an object",
					     [CFS_REC_TOMB] = "a record of deletions",
					     [CFS_REC_SUMMARY] = "a summary",
					     [CFS_REC_PACK] = "a pack of objects" };
	struct cfs_store *st = o->st;
	struct cfs_seg_id id = cfs_seg_ident(st, u->seg);
	const struct cfs_disk_rec *rec = r->type == CFS_REC_OBJECT ? cfs_scan_rec(&o->sc, &id, r, 1) : NULL;
	unsigned long long off = cfs_seg_off(st, u->seg, r->block);
	uint32_t target = cfs_le32_to_cpu(st->sb.target_id);
	uint32_t lost = r->rotten ? r->blocks : (uint32_t)cfs_min((uint64_t)r->blocks, durable - r->block);

	st->checksum_errors++;
	if (rec)
		cfs_err("store: target %u: object %llx.%llx in segment %u at device offset %llu is damaged%s", target,
			(unsigned long long)cfs_le64_to_cpu(cfs_rec_obj(rec)->oid.owner),
			(unsigned long long)cfs_le64_to_cpu(cfs_rec_obj(rec)->oid.seq), u->seg, off,
			r->rotten ? ": its header does not match its checksum" : "");
	else if (r->type < CFS_ARRAY_SIZE(names) && names[r->type])
		cfs_err("store: target %u: %s in segment %u at device offset %llu is damaged", target, names[r->type],
			u->seg, off);
	else if (r->rotten)
		cfs_err("store: target %u: the header of a record in segment %u at device offset %llu is damaged: "
			"what it named is lost", target, u->seg, off);
	else
		cfs_err("store: target %u: %llu bytes in segment %u at device offset %llu were "
			"written, and hold no record "
			"any more: what was there is lost",
			target, (unsigned long long)lost * BLK, u->seg, off);
}

/* one that is not whole, and perhaps never was: whoever asks for it is told that it may have been (cfs_cut_find()) */
static int note_cut(struct opening *o, uint32_t seg, const struct cfs_scan_rec *r)
{
	const struct cfs_seg_id id = cfs_seg_ident(o->st, seg);
	const struct cfs_disk_rec *rec =
		r->type == CFS_REC_OBJECT ? cfs_scan_rec(&o->sc, &id, r, 1) : NULL;
	struct cfs_store *st = o->st;
	struct cfs_cut *p;

	if (!rec || st->n_cut == CFS_CUT_MAX)
		return 0;
	p = realloc(st->cut, (st->n_cut + 1) * sizeof(*p));
	if (!p)
		return -ENOMEM;
	st->cut = p;
	st->cut[st->n_cut++] = (struct cfs_cut){ cfs_rec_obj(rec)->oid, cfs_seg_off(st, seg, r->block), seg };
	return 0;
}

/* what the summary (which covers blocks before `from`) does not tell. Gaps before block `judged` may be old cuts */
static int scan_rest(struct opening *o, struct unsealed *u, uint32_t from, bool sealed, uint32_t judged)
{
	struct cfs_store *st = o->st;
	struct cfs_seg_id id = cfs_seg_ident(st, u->seg);
	struct cfs_scan_list list = { 0 };
	int rc = cfs_scan_data(&o->sc, &id, from, &list), first = rc ? rc : take_summary(o, u, &list);

	rc = cfs_min(first, 0);
	for (uint32_t i = rc ? list.n : (uint32_t)first; i < list.n; i++)
		if (list.rec[i].err && !(sealed && list.rec[i].block >= judged))
			mark_unread(st, u->seg, list.rec[i].block);
	for (uint32_t i = rc ? 0 : (uint32_t)first; i < list.n && !rc; i++) {
		const struct cfs_scan_rec *r = &list.rec[i];
		bool below = r->block < list.durable,
		     acked = sealed || below || r->rotten || r->bit_error || r->err;
		const uint32_t failures = o->sc.failures;
		bool gap = !r->type && !r->rotten, keep = r->ok || r->bit_error;

		/*
		 * a summary that no footer names says nothing new, and the next is written in its
		 * place
		 */
		if ((r->type == CFS_REC_SUMMARY && !r->rotten) || (gap && (!below || r->block < judged)))
			continue;
		if (!r->err && (r->rotten || gap || (!r->ok && acked)))
			/* objects stay known: reading them tells what is wrong */
			report_rot(o, u, r, list.durable);
		u->torn |= !r->ok || r->rotten;
		if (gap || r->type == CFS_REC_SUMMARY)
			continue;
		u->fresh = false;	/* the summary does not cover this */
		if (r->ok || (acked && r->type)) {
			rc = take_record(o, u, r);
		} else if (!acked && r->type == CFS_REC_PACK) {
			rc = salvage_pack(o, u, r);
			keep = rc > 0;
			rc = cfs_min(rc, 0);
		} else if (!acked) {
			rc = note_cut(o, u->seg, r);
		}
		u->head = cfs_max(u->head, r->block + (keep ? r->blocks : 1));
		if (o->sc.failures != failures) /* it was readable a moment ago */
			mark_unread(st, u->seg, r->block);
		if (!acked && !rc && settle_record(o, u->seg, r, keep))
			u->unwritable = true;
	}
	free(list.rec);
	return rc;
}

/* what is known of it is kept in memory until it has been cleaned */
static void keep_listed(struct cfs_store *st, struct unsealed *u, struct cfs_oseg *os)
{
	cfs_seg_sealed(st, u->seg, st->seg_blocks - CFS_DISK_SEG_HDR_BLOCKS, 0, 0);
	cfs_seg_set_ents(st, u->seg, os->ents, os->n_ents);
	os->ents = NULL;
}

/*
 * Blocks that a sealed segment with its summary at `head` has used up. What is left behind it counts as dead if it is much, and more
 * than an object that did not fit would have left: the segment ended early, as those do that a start finds open and does not continue.
 */
static uint32_t used_blocks(const struct cfs_store *st, uint32_t head)
{
	uint32_t much = cfs_max(st->seg_blocks / 4, cfs_new_blocks(st->obj_max) + st->seg_blocks / 64);

	return (st->seg_blocks - head > much ? st->seg_blocks : head) - CFS_DISK_SEG_HDR_BLOCKS;
}

/* a zone ends here, with a summary if one can be written */
static void end_zone(struct cfs_store *st, struct unsealed *u, struct cfs_oseg *os)
{
	struct cfs_seg *s = &st->segs[u->seg];
	bool open = (s->flags & (CFS_SF_ACTIVE | CFS_SF_DEAD)) == CFS_SF_ACTIVE;
	int rc = open ? cfs_zone_pad(st, u->seg) : 0;

	os->head = s->end;
	if (rc || !open || s->flags & CFS_SF_DEAD || !cfs_oseg_room(st, os, 0, 0) ||
	    cfs_oseg_write_summary_sync(st, os, true))
		keep_listed(st, u, os);
	else
		cfs_seg_sealed(st, u->seg, used_blocks(st, os->head), os->head, os->sum_blocks);
	if (open)
		cfs_zone_sync(st, u->seg, CFS_DEV_ZONE_FINISH);
}

/* Its objects are served, but it gets no summary, which would hide what the scan has missed. */
static void preserve(struct cfs_store *st, const struct unsealed *u)
{
	cfs_seg_sealed(st, u->seg, st->seg_blocks - CFS_DISK_SEG_HDR_BLOCKS, 0, 0);
	if (st->segs[u->seg].flags & CFS_SF_ACTIVE)
		cfs_zone_sync(st, u->seg, CFS_DEV_ZONE_FINISH);
}

/* users would fill up what the cleaner has open, and on a full target each start would cost it a segment */
static enum cfs_oseg_class class_of(const struct cfs_store *st, uint32_t seg)
{
	return st->segs[seg].flags & CFS_SF_CLEANER ? CFS_OS_CLEAN : CFS_OS_USER;
}

/* a zone is continued only where all that lies before is whole; no segment is that has no tails */
static int adopt_zone(struct opening *o, struct unsealed *u)
{
	struct cfs_store *st = o->st;
	const struct cfs_seg *s = &st->segs[u->seg];
	enum cfs_oseg_class cls = class_of(st, u->seg);
	bool keep = !st->open[cls] && !u->torn && u->head == s->end &&
		    (s->flags & (CFS_SF_ACTIVE | CFS_SF_DEAD | CFS_SF_RAGGED | CFS_SF_DUP | CFS_SF_TAILS)) ==
			    (CFS_SF_ACTIVE | CFS_SF_TAILS);
	struct cfs_oseg tmp, *os = keep ? &st->osegs[cls] : &tmp;
	int rc = cfs_oseg_init(st, os, u->seg, cls);

	if (rc)
		return rc;
	os->head = u->head;
	os->ents = u->ents;
	os->n_ents = u->n;
	os->cap_ents = u->cap;
	u->ents = NULL;
	if (keep && cfs_oseg_room(st, os, cfs_sum_blocks(u->n) + 8, 64)) {
		os->state = CFS_OSS_READY;
		st->open[cls] = os;
		return 0;
	}
	end_zone(st, u, os);
	cfs_oseg_drop(os);
	return 0;
}

/* continue in it, or seal it now. The header is written again: see settle_record() */
static int adopt(struct opening *o, struct unsealed *u)
{
	struct cfs_store *st = o->st;
	struct cfs_oseg *os, *tmp = NULL;
	enum cfs_oseg_class cls = class_of(st, u->seg);
	bool keep = !st->open[cls] && (st->segs[u->seg].flags & (CFS_SF_DUP | CFS_SF_TAILS)) == CFS_SF_TAILS;
	int rc;

	tmp = calloc(1, sizeof(*tmp));
	if (!tmp)
		return -ENOMEM;
	os = keep ? &st->osegs[cls] : tmp;
	rc = cfs_oseg_init(st, os, u->seg, cls);
	if (rc) {
		free(tmp);
		return rc;
	}
	os->head = u->head;
	os->ents = u->ents;
	os->n_ents = u->n;
	os->cap_ents = u->cap;
	u->ents = NULL;
	/* a summary now, and room for one later, or it is over */
	if (!cfs_oseg_room(st, os, cfs_sum_blocks(u->n) + 8, 64))
		keep = false;
	if (u->fresh && !keep)
		os->head =
			/* the summary is good: it is written again for a footer that seals */
			u->sum_block;
	if (!cfs_oseg_room(st, os, 0, 0)) {
		cfs_err("store: segment %u has no room for its summary; its dead "
			"space is lost",
			u->seg);
		cfs_seg_sealed(st, u->seg, os->head - CFS_DISK_SEG_HDR_BLOCKS, 0, 0);
		goto out;
	}
	if (u->unwritable)
		rc = -EIO;
	else if (!u->fresh)
		rc = cfs_seg_hdr_write_sync(st, u->seg, CFS_SEG_DATA);
	if (!rc && (!u->fresh || !keep)) {
		u->sum_block = os->head;
		rc = cfs_oseg_write_summary_sync(st, os, !keep);
		u->sum_blocks = os->sum_blocks;
	}
	if (!rc && keep) {
		os->head = u->sum_block + u->sum_blocks;
		os->state = CFS_OSS_READY;
		st->open[cls] = os;
		free(os->sum);
		os->sum = NULL;
		free(tmp);
		return 0;
	}
	if (rc) {
		cfs_err("store: segment %u cannot be written: %s; what it holds is moved", u->seg,
			strerror(-rc));
		keep_listed(st, u, os);
	} else {
		cfs_seg_sealed(st, u->seg, used_blocks(st, u->sum_block), u->sum_block, u->sum_blocks);
	}
out:
	cfs_oseg_drop(os);
	free(tmp);
	return 0;
}

/* a footer that has rotted, or one whose summary has: that was durable before it, but for the one that seals */
static void report_no_summary(struct opening *o, uint32_t seg, const struct cfs_seg_id *id, const struct cfs_disk_foot *foot)
{
	struct cfs_store *st = o->st;
	bool any = foot->magic, sealed = cfs_le16_to_cpu(foot->flags) & CFS_FOOT_SEALED;
	uint32_t block = any ? cfs_le32_to_cpu(foot->sum_block) : st->seg_blocks - 1;

	if (any ? sealed : st->zoned || !cfs_scan_foot_rotten(&o->sc, id, seg))
		return;
	st->checksum_errors++;
	cfs_err("store: target %u: the %s of segment %u at device offset %llu is damaged: the segment is scanned",
		cfs_le32_to_cpu(st->sb.target_id), any ? "summary" : "footer", seg,
		(unsigned long long)cfs_seg_off(st, seg, block));
}

/* one data segment: its records go to the index; what is not sealed is remembered, to be adopted */
static int load_data(struct opening *o, uint32_t seg)
{
	struct cfs_store *st = o->st;
	struct cfs_seg_id id = cfs_seg_ident(st, seg);
	struct unsealed u = { .seg = seg, .head = CFS_DISK_SEG_HDR_BLOCKS };
	struct cfs_disk_foot foot = { 0 };
	bool has_sum, foot_sealed;
	uint32_t judged;
	int rc;

	cfs_scan_segment(&o->sc, st, seg);
	rc = cfs_scan_summary(&o->sc, &id, seg, st->zoned, &foot, &u.ents, &u.n, &u.sum_blocks);
	has_sum = !rc;
	foot_sealed = cfs_le16_to_cpu(foot.flags) & CFS_FOOT_SEALED;
	if (rc && rc != -ENOENT)
		goto out;
	rc = 0;
	judged = cfs_le32_to_cpu(foot.end_block);
	if (!has_sum)
		report_no_summary(o, seg, &id, &foot);
	if (has_sum) {
		u.cap = u.n;
		u.sum_block = cfs_le32_to_cpu(foot.sum_block);
		u.head = u.sum_block + u.sum_blocks + st->zoned; /* there the footer follows */
		u.fresh = o->clean;
	}
	if (has_sum && foot_sealed && st->segs[seg].flags & CFS_SF_DEAD)
		st->segs[seg].flags |= CFS_SF_MOVE;
	if (has_sum && foot_sealed && st->segs[seg].flags & CFS_SF_ACTIVE)
		cfs_zone_sync(st, seg, CFS_DEV_ZONE_FINISH); /* the last thing that was missing */
	if (has_sum && foot_sealed)
		cfs_seg_sealed(st, seg, used_blocks(st, u.sum_block), u.sum_block, u.sum_blocks);
	else if (!u.fresh || u.head != st->segs[seg].end)
		rc = scan_rest(o, &u, u.head, foot_sealed, judged);
	for (uint32_t i = 0; i < u.n && !rc; i++)
		rc = add_ent(o, seg, &u.ents[i]);
	if (rc || (has_sum && foot_sealed))
		goto out;
	if (o->n_unsealed == o->cap_unsealed) {
		uint32_t cap = o->cap_unsealed ? o->cap_unsealed * 2 : 16;
		struct unsealed *p = realloc(o->unsealed, cap * sizeof(*p));

		if (!p) {
			rc = -ENOMEM;
			goto out;
		}
		o->unsealed = p;
		o->cap_unsealed = cap;
	}
	o->unsealed[o->n_unsealed++] = u;
	u.ents = NULL;
out:
	free(u.ents);
	if (rc)
		snprintf(o->errbuf, o->errlen,
			 "recovering data segment %u at device offset %llu failed: %s", seg,
			 (unsigned long long)cfs_seg_off(st, seg, 0), strerror(-rc));
	return rc;
}

static int take_sealed(void *arg, const struct cfs_sealed *sealed)
{
	struct opening *o = arg;
	int rc = 0;

	cfs_seg_sealed(o->st, sealed->seg, used_blocks(o->st, sealed->sum_block), sealed->sum_block, sealed->sum_blocks);
	for (uint32_t i = 0; i < sealed->n_ents && !rc; i++)
		rc = add_ent(o, sealed->seg, &sealed->ents[i]);
	return rc;
}

static int load_segments(struct opening *o)
{
	struct cfs_store *st = o->st;
	int rc = cfs_saved_load(st, take_sealed, o);

	if (!rc)
		rc = load_headers(o);
	if (!rc)
		rc = cfs_saved_claim(st);
	if (rc != -EBADMSG)
		return rc || st->zoned ? rc : cfs_scan_sealed(st, take_sealed, o);
	cfs_warn("store: target %u: its saved index is damaged; all segments are scanned", cfs_le32_to_cpu(st->sb.target_id));
	return -ESTALE;
}

static int recover(struct opening *o)
{
	struct cfs_store *st = o->st;
	struct cfs_loc loc;
	int rc = st->zoned ? cfs_zones_load(st) : 0;

	if (rc)
		snprintf(o->errbuf, o->errlen, "the zones cannot be listed: %s", strerror(-rc));
	else
		rc = load_segments(o);
	for (uint32_t i = 0; i < st->n_segs && !rc; i++)
		if (st->segs[i].state == CFS_SS_OPEN) {
			rc = load_data(o, i);
			cfs_store_progress(st, CFS_OPEN_RECORDS, i);
		}
	if (!rc)
		apply_tombs(o);
	for (uint32_t i = st->n_cut; i-- > 0;) /* what was cut off of those was a copy */
		if (cfs_index_get(st->index, &st->cut[i].oid, &loc))
			st->cut[i] = st->cut[--st->n_cut];
	/*
	 * after all are indexed: only now is it known which hold stale copies, and which
	 * tombstones matter
	 */
	for (uint32_t i = 0; i < o->n_unsealed && !rc; i++) {
		if (st->read_only || is_unread(st, o->unsealed[i].seg))
			preserve(st, &o->unsealed[i]);
		else
			rc = st->zoned ? adopt_zone(o, &o->unsealed[i]) : adopt(o, &o->unsealed[i]);
		if (rc)
			snprintf(o->errbuf, o->errlen, "taking up data segment %u failed: %s",
				 o->unsealed[i].seg, strerror(-rc));
	}
	return rc;
}

int cfs_store_recover(struct cfs_store *st, char *errbuf, size_t errlen)
{
	struct opening o = { .st = st, .clean = st->was_clean, .errbuf = errbuf, .errlen = errlen };
	int rc = cfs_scan_init(&o.sc, st->dev);

	o.block = cfs_aligned_raw(CFS_COPY_BYTES);
	if (!rc && !o.block)
		rc = -ENOMEM;
	if (!rc)
		rc = recover(&o);
	free(o.tombs);
	for (uint32_t i = 0; i < o.n_unsealed; i++)
		free(o.unsealed[i].ents);
	free(o.unsealed);
	free(o.block);
	cfs_scan_exit(&o.sc);
	return rc;
}
