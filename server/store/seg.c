/* SPDX-License-Identifier: MIT */
/*
 * seg.c - the segment table: who gets a free segment, headers, live and dead space, tombstone
 * homes; and the two ways into the future: deferred calls and device requests. State: st->segs,
 * st->later.
 */
#include <errno.h>
#include <stdlib.h>
#include <string.h>

#include "base/log.h"
#include "base/test_assert.h"
#include "server/store/store_i.h"

/* ---- deferred calls, device requests ---------------------------------------------------- */

static void arm_later(struct cfs_store *st)
{
	if (!cfs_timer_armed(&st->later_timer))
		cfs_timer_set(st->clock, &st->later_timer, cfs_clock_boot_ns(st->clock));
}

void cfs_store_later(struct cfs_store *st, struct cfs_defer *d)
{
	cfs_list_add_tail(&st->later, &d->node);
	arm_later(st);
}

void cfs_store_later_run(struct cfs_timer *timer)
{
	struct cfs_store *st = cfs_container_of(timer, struct cfs_store, later_timer);
	struct cfs_list now;

	/* what is deferred meanwhile waits for the next turn */
	cfs_list_init(&now);
	if (!cfs_list_empty(&st->later)) {
		cfs_list_add_tail(&st->later, &now);
		cfs_list_del(&st->later);
	}
	while (!cfs_list_empty(&now)) {
		struct cfs_defer *d = cfs_list_first(&now, struct cfs_defer, node);

		cfs_list_del(&d->node);
		d->fn(d);
	}
	if (!cfs_list_empty(&st->later)) {
		arm_later(st);
	} else if (st->stopped && !st->inflight) {
		void (*fn)(void *arg) = st->stopped;

		st->stopped = NULL;
		fn(st->stopped_arg);
	}
}

/* a request that never reached the device: its priv is not the device's */
static void rejected(struct cfs_defer *d)
{
	struct cfs_dev_req *req = cfs_container_of((uint64_t *)(void *)d, struct cfs_dev_req, priv);

	req->done(req);
}

static void end_later(struct cfs_store *st, struct cfs_dev_req *req, int result)
{
	struct cfs_defer *d = (struct cfs_defer *)(void *)req->priv;

	_Static_assert(sizeof(*d) <= sizeof(req->priv), "cfs_defer fits");
	req->result = result;
	*d = (struct cfs_defer){ .fn = rejected };
	cfs_store_later(st, d);
}

#define BACKGROUND_MIN_BYTES (256u << 10)

void cfs_store_submit(struct cfs_store *st, struct cfs_dev_req *req)
{
	st->inflight++;
	req->background = st->shares_thread && req->len >= BACKGROUND_MIN_BYTES;
	if (req->op == CFS_DEV_WRITE)
		st->bytes_total += req->len;
	if (st->zoned && (req->op == CFS_DEV_WRITE || req->op == CFS_DEV_ZONE_RESET)) {
		cfs_zone_submit(st, req);
		return;
	}
	cfs_store_dispatch(st, req, 0);
}

void cfs_store_dispatch(struct cfs_store *st, struct cfs_dev_req *req, int err)
{
	if (!err && req->op == CFS_DEV_WRITE && cfs_saved_hold(st, req))
		return;
	if (!err)
		err = cfs_gauge_submit(&st->gauge, st->dev, req);
	if (err)
		end_later(st, req, err);
}

void cfs_store_submitted(struct cfs_store *st)
{
	CFS_ASSERT(st->inflight);
	if (!--st->inflight && st->stopped)
		arm_later(st);
}

void cfs_store_kick(struct cfs_store *st)
{
	cfs_delete_pump(st);
	cfs_write_pump(st);
	cfs_journal_pump_all(st);
	cfs_clean_kick(st);
	cfs_saved_kick(st);
}

/* ---- space ------------------------------------------------------------------------------ */

static uint32_t ckpt_blocks_per_seg(const struct cfs_store *st)
{
	const uint32_t chunk = cfs_new_blocks(CFS_STORE_CHUNK_MAX);

	return (st->seg_blocks - CFS_DISK_SEG_HDR_BLOCKS - 2) / chunk * chunk;
}

/* for what is still to be written of the next checkpoint, and the tombstones of the one before it */
static uint32_t ckpt_segs(const struct cfs_store *st)
{
	uint64_t missing = st->ckpt_room > st->ckpt_live ? st->ckpt_room - st->ckpt_live : 0;

	return missing ? (uint32_t)((missing + CFS_TOMB_BYTES / BLK) / ckpt_blocks_per_seg(st)) + 1 : 0;
}

uint32_t cfs_seg_reserved(const struct cfs_store *st)
{
	return st->reserve + ckpt_segs(st) + st->growth_segs;
}

void cfs_store_keep_room(struct cfs_store *st, uint64_t bytes)
{
	uint32_t before = ckpt_segs(st);

	/* two checkpoints, each with a last object that is not full */
	st->ckpt_room = bytes ? bytes / BLK + bytes / st->obj_max + 4 : 0;
	if (ckpt_segs(st) > before)
		cfs_below_kick(st);
}

void cfs_store_keep_growth(struct cfs_store *st, uint64_t bytes)
{
	const uint32_t before = st->growth_segs;

	st->growth_segs = (uint32_t)cfs_min(bytes / st->seg_bytes, (uint64_t)st->n_segs);
	if (st->growth_segs > before)
		cfs_below_kick(st);
}

/* Blocks that are free for checkpoints, or that the cleaner or the next checkpoint will free. */
static uint64_t obtainable_blocks(const struct cfs_store *st)
{
	/* The journal uses up its pool only gradually. */
	const uint64_t segs = cfs_below_free(st) + (st->below.busy && st->below.was_free) + st->n_journal +
			      (st->n_pool || st->pool.busy);
	uint64_t blocks = segs * st->seg_blocks + st->reclaim;

	for (enum cfs_oseg_class cls = 0; cls < CFS_OS_CLASSES; cls++) {
		blocks += cfs_oseg_dead(st, cls);
		if (st->open[cls] && cls != CFS_OS_USER)
			blocks += st->seg_blocks - st->open[cls]->head;
	}
	return blocks;
}

struct cfs_store_meta_space cfs_store_meta_space(const struct cfs_store *st)
{
	/* The reserve includes the journal's current segment here, so objects stop one earlier. */
	const uint64_t kept = (uint64_t)st->reserve * st->seg_blocks + CFS_TOMB_BYTES / BLK;
	const uint64_t blocks = cfs_max(obtainable_blocks(st), kept) - kept;

	return (struct cfs_store_meta_space){
		.room_max_bytes = (st->ckpt_live + blocks * ckpt_blocks_per_seg(st) / st->seg_blocks) * BLK,
		.segment_bytes = st->seg_bytes,
		.journals = st->n_journals,
		.journal_bytes = (uint64_t)st->n_journal * st->seg_bytes,
		.journal_free_bytes = (uint64_t)(st->n_pool + cfs_seg_available(st, CFS_ALLOC_JOURNAL)) * st->seg_bytes,
	};
}

uint32_t cfs_seg_available(const struct cfs_store *st, enum cfs_alloc who)
{
	static const uint32_t keep[] = { [CFS_ALLOC_JOURNAL] = 3,
					 [CFS_ALLOC_TOMB] = 2,
					 [CFS_ALLOC_SNAPSHOT] = 1,
					 [CFS_ALLOC_CLEAN] = 0 };
	uint32_t left = who == CFS_ALLOC_FILL	 ? cfs_seg_reserved(st) + 1 :
			who == CFS_ALLOC_USER	 ? cfs_seg_reserved(st) :
			who == CFS_ALLOC_JOURNAL ? cfs_max(keep[who], keep[CFS_ALLOC_TOMB] + ckpt_segs(st)) :
						   keep[who];

	uint32_t n = st->n_free;

	if (st->below.on && (who <= CFS_ALLOC_USER || st->below.lacking))
		n = st->below.n_backed;
	return n > left ? n - left : 0;
}

int cfs_seg_alloc(struct cfs_store *st, enum cfs_alloc who, uint32_t *ret_seg)
{
	bool backed = st->below.n_backed;
	/* one that was written before costs a file system least */
	enum cfs_seg_set set = backed ? CFS_SET_FREE_BACKED_FILLED : CFS_SET_FREE_FILLED;
	struct cfs_seg *s;
	uint32_t found;

	if (!cfs_seg_available(st, who))
		return -ENOSPC;
	if (!st->sets[set].count)
		set = backed ? CFS_SET_FREE_BACKED : CFS_SET_FREE;
	found = cfs_bitset_next(&st->sets[set], st->alloc_hint[set]);
	CFS_ASSERT(found != CFS_BITSET_NONE && st->segs[found].state == CFS_SS_FREE);
	s = &st->segs[found];
	CFS_ASSERT(!s->objects && !s->live && !s->readers && !s->n_homes);
	st->n_free--;
	st->below.n_backed -= backed;
	st->alloc_hint[set] = found;
	s->state = CFS_SS_BUSY;
	s->seq = st->next_seg_seq++;
	s->salt = st->clock->ops->random(st->clock);
	s->owner = 0;
	s->first_seq = 0;
	s->after = 0;
	cfs_seg_classify(st, found);
	cfs_saved_allocated(st, found);
	cfs_below_kick(st);
	*ret_seg = found;
	return 0;
}

uint32_t cfs_seg_dead_of(const struct cfs_seg *s, uint64_t used)
{
	/* a tombstone costs its own bytes and a line in the summary, wherever it lives */
	uint64_t kept =
		s->live + cfs_blocks_of((uint64_t)s->tombs * 2 * sizeof(struct cfs_disk_ent));

	return used > kept ? (uint32_t)(used - kept) : 0;
}

uint32_t cfs_seg_dead(const struct cfs_seg *s)
{
	return cfs_seg_dead_of(s, s->used);
}

/* what cleaning would give back */
static uint32_t seg_reclaim(const struct cfs_store *st, const struct cfs_seg *s)
{
	uint32_t dead = s->state == CFS_SS_SEALED && cfs_seg_listed(s) && !cfs_seg_kept(s) ?
				cfs_seg_dead(s) :
				0;

	return dead >= cfs_dead_least(st) ? dead : 0;
}

static uint32_t seg_stranded(const struct cfs_seg *s)
{
	const bool unreadable = !cfs_seg_listed(s) || cfs_seg_kept(s);

	return s->state == CFS_SS_SEALED && unreadable ? cfs_seg_dead(s) : 0;
}

static void count_dead(struct cfs_store *st, const struct cfs_seg *s)
{
	st->reclaim += seg_reclaim(st, s);
	st->stranded += seg_stranded(s);
}

static void uncount_dead(struct cfs_store *st, const struct cfs_seg *s)
{
	st->reclaim -= seg_reclaim(st, s);
	st->stranded -= seg_stranded(s);
}

void cfs_seg_live(struct cfs_store *st, const struct cfs_loc *loc, int sign)
{
	struct cfs_seg *s = &st->segs[loc->seg];
	int64_t blocks = sign * (int64_t)cfs_loc_blocks(st, loc);

	uncount_dead(st, s);
	CFS_ASSERT(sign > 0 || (s->objects && (int64_t)s->live + blocks >= 0));
	s->objects += (uint32_t)sign;
	s->live = (uint32_t)((int64_t)s->live + blocks);
	st->live = (uint64_t)((int64_t)st->live + blocks);
	/* The corrupt object may be gone, so the cleaner need not wait. */
	if (sign < 0 && s->corrupt_object) {
		s->corrupt_object = false;
		s->flags &= (uint16_t)~CFS_SF_RETRY;
	}
	count_dead(st, s);
	cfs_seg_classify(st, loc->seg);
	if (sign < 0)
		st->cleaner.stuck = false;
}

void cfs_seg_set_flag(struct cfs_store *st, uint32_t seg, uint16_t flag, bool on)
{
	struct cfs_seg *s = &st->segs[seg];

	uncount_dead(st, s);
	s->flags = (uint16_t)(on ? s->flags | flag : s->flags & ~flag);
	count_dead(st, s);
	cfs_seg_classify(st, seg);
}

void cfs_seg_keep(struct cfs_store *st, uint32_t seg, bool for_good)
{
	struct cfs_seg *s = &st->segs[seg];

	uncount_dead(st, s);
	s->rot_live = s->objects;
	if (for_good) {
		s->sum_block = 0;
		free(s->ents);
		s->ents = NULL;
	}
	count_dead(st, s);
	cfs_seg_classify(st, seg);
}

void cfs_seg_set_ents(struct cfs_store *st, uint32_t seg, struct cfs_disk_ent *ents, uint32_t n)
{
	struct cfs_seg *s = &st->segs[seg];

	uncount_dead(st, s);
	free(s->ents);
	s->ents = ents ? ents : calloc(1, sizeof(*ents)); /* an empty list is a list */
	s->n_ents = n;
	s->flags |= CFS_SF_MOVE;
	count_dead(st, s);
	cfs_seg_classify(st, seg);
}

void cfs_seg_sealed(struct cfs_store *st, uint32_t seg, uint32_t used, uint32_t sum_block,
		    uint32_t sum_blocks)
{
	struct cfs_seg *s = &st->segs[seg];

	s->state = CFS_SS_SEALED;
	s->used = used;
	s->sum_block = sum_block;
	s->sum_blocks = sum_blocks;
	s->rot_live = 0;
	s->sealed_at = st->n_sealed++;
	st->used += used;
	count_dead(st, s);
	cfs_seg_classify(st, seg);
	cfs_saved_changed(st, seg);
}

static void seg_tombs(struct cfs_store *st, uint32_t seg, int64_t n)
{
	struct cfs_seg *s = &st->segs[seg];

	uncount_dead(st, s);
	CFS_ASSERT((int64_t)s->tombs + n >= 0);
	s->tombs = (uint32_t)((int64_t)s->tombs + n);
	count_dead(st, s);
	cfs_seg_classify(st, seg);
}

void cfs_seg_release(struct cfs_store *st, uint32_t seg)
{
	struct cfs_seg *s = &st->segs[seg];

	CFS_ASSERT(!s->readers && !s->objects && !s->live);
	if (s->state == CFS_SS_SEALED) {
		uncount_dead(st, s);
		st->used -= s->used;
	}
	s->state = CFS_SS_FREE;
	if (s->flags & CFS_SF_DUP)
		st->n_dup--;
	s->flags &= (uint16_t) ~(CFS_SF_DUP | CFS_SF_MOVE | CFS_SF_TAILS | CFS_SF_CLEANER |
				 CFS_SF_UNSAVED | CFS_SF_RETRY);
	free(s->ents);
	s->ents = NULL;
	s->used = s->tombs = s->sum_block = s->sum_blocks = s->rot_live = 0;
	s->corrupt_object = s->corrupt_summary = false;
	if (s->flags & CFS_SF_DEAD)
		s->state = CFS_SS_BAD; /* it was retired */
	else
		st->n_free++;
	st->below.n_backed += s->state == CFS_SS_FREE && s->flags & CFS_SF_BACKED;
	cfs_seg_classify(st, seg);
	st->cleaner.stuck = false;
	/* tombstones that named its records have done their work */
	for (uint32_t i = 0; i < s->n_homes; i++) {
		const struct cfs_seg_home *h = &s->homes[i];

		if (st->segs[h->seg].seq == h->seq && cfs_seg_is_data(&st->segs[h->seg]))
			seg_tombs(st, h->seg, -(int64_t)h->count);
	}
	free(s->homes);
	s->homes = NULL;
	s->n_homes = s->cap_homes = 0;
}

void cfs_seg_freed(const struct cfs_seg_io *io)
{
	struct cfs_store *st = io->st;

	cfs_seg_release(st, io->seg);
	if (!io->copy)
		return;
	st->n_free--;
	st->below.n_backed -= !!(st->segs[io->seg].flags & CFS_SF_BACKED);
	cfs_retry_later(st, io->seg);
}

void cfs_seg_spoilt(struct cfs_store *st, uint32_t seg, int err)
{
	if (err != -ENOSPC || st->zoned) {
		cfs_retry_later(st, seg);
		if (st->zoned)
			cfs_zone_finish(st, seg);
		return;
	}
	/* no room below: an empty segment with any header, or none, is as good as a free one */
	st->segs[seg].flags &= (uint16_t)~CFS_SF_BACKED;
	cfs_seg_release(st, seg);
	cfs_below_refused(st);
}

/* ---- tombstones ------------------------------------------------------------------------- */

bool cfs_tomb_needed(const struct cfs_store *st, const struct cfs_disk_ent *ent)
{
	uint32_t seg = cfs_le32_to_cpu(ent->segment);

	if (seg < st->n_segs && cfs_seg_is_unknown(&st->segs[seg]))
		return true;
	return seg < st->n_segs && cfs_seg_is_data(&st->segs[seg]) &&
	       st->segs[seg].seq == cfs_le64_to_cpu(ent->seq);
}

void cfs_tomb_add(struct cfs_store *st, uint32_t home, const struct cfs_disk_ent *ent)
{
	struct cfs_seg *s;
	struct cfs_seg_home *h = NULL;

	if (!cfs_tomb_needed(st, ent))
		return;
	s = &st->segs[cfs_le32_to_cpu(ent->segment)];
	for (uint32_t i = s->n_homes, look = 4; i-- && look--;)
		if (s->homes[i].seg == home && s->homes[i].seq == st->segs[home].seq) {
			h = &s->homes[i];
			break;
		}
	if (!h) {
		if (s->n_homes == s->cap_homes) {
			uint32_t cap = s->cap_homes ? s->cap_homes * 2u : 2;
			struct cfs_seg_home *p =
				cap <= UINT16_MAX ? realloc(s->homes, cap * sizeof(*p)) : NULL;

			if (!p) {
				seg_tombs(st, home,
					  1); /* for good: the home is never freed unread */
				return;
			}
			s->homes = p;
			s->cap_homes = (uint16_t)cap;
		}
		h = &s->homes[s->n_homes++];
		*h = (struct cfs_seg_home){ .seg = home, .seq = st->segs[home].seq };
	}
	h->count++;
	seg_tombs(st, home, 1);
}

/* as it would be written now, wherever it is: the cleaner may move it to a segment with tails */
static uint32_t ckpt_blocks(const struct cfs_oid *oid, const struct cfs_loc *loc)
{
	return cfs_oid_is_ckpt(oid) ? cfs_new_blocks(loc->len) : 0;
}

int cfs_object_place(struct cfs_store *st, const struct cfs_oid *oid, const struct cfs_loc *loc)
{
	int rc;

	pthread_mutex_lock(&st->index_lock);
	rc = cfs_index_put(st->index, oid, loc);
	pthread_mutex_unlock(&st->index_lock);
	return rc;
}

int cfs_object_add(struct cfs_store *st, const struct cfs_oid *oid, const struct cfs_loc *loc)
{
	int rc = cfs_object_place(st, oid, loc);

	if (rc)
		return rc;
	cfs_seg_live(st, loc, 1);
	st->ckpt_live += ckpt_blocks(oid, loc);
	return 0;
}

void cfs_object_forget(struct cfs_store *st, const struct cfs_oid *oid, const struct cfs_loc *loc)
{
	st->ckpt_live -= ckpt_blocks(oid, loc);
	pthread_mutex_lock(&st->index_lock);
	cfs_index_del(st->index, oid);
	pthread_mutex_unlock(&st->index_lock);
	cfs_seg_live(st, loc, -1);
}

/* ---- headers ---------------------------------------------------------------------------- */

void cfs_seg_hdr_fill(struct cfs_store *st, uint32_t seg, enum cfs_seg_type type, void *buf)
{
	const struct cfs_seg *s = &st->segs[seg];
	struct cfs_disk_seg hdr = {
		.type = (uint8_t)type,
		.flags = cfs_cpu_to_le16(cfs_seg_disk_flags(s, type == CFS_SEG_DATA)),
		.segment = cfs_cpu_to_le32(seg),
		.owner = cfs_cpu_to_le32(type == CFS_SEG_JOURNAL ? s->owner : 0),
		.format_id = cfs_cpu_to_le64(st->format_id),
		.seg_seq = cfs_cpu_to_le64(s->seq),
		.salt = cfs_cpu_to_le64(s->salt),
		.first_seq = cfs_cpu_to_le64(type == CFS_SEG_JOURNAL ? s->first_seq : 0),
		.epoch = cfs_cpu_to_le64(st->epoch),
	};

	cfs_seg_hdr_encode(buf, &hdr);
	memcpy((char *)buf + BLK, buf, BLK);
}

static void hdr_written(struct cfs_dev_req *req)
{
	struct cfs_seg_io *io = cfs_container_of(req, struct cfs_seg_io, req);
	int err = req->result < 0 ? (int)req->result : 0;

	cfs_store_submitted(io->st);
	if (err)
		cfs_err("store: %s of segment %u failed: %s",
			req->op == CFS_DEV_WRITE ? "writing the header" : "the reset", io->seg,
			strerror(-err));
	if (!err || err == -ENOSPC || !io->frees || io->copy == CFS_DISK_SEG_HDR_BLOCKS) {
		io->done(io, err);
		return;
	}
	req->offset = cfs_seg_off(io->st, io->seg, io->copy++);
	req->len = io->iov.iov_len = BLK;
	cfs_store_submit(io->st, req);
}

static void retired(struct cfs_zone_job *job, int err)
{
	end_later(job->st, &cfs_container_of(job, struct cfs_seg_io, job)->req, err);
}

/* a zone has no header that says so: it is reset */
static bool seg_type_is_free(enum cfs_seg_type type)
{
	return type == CFS_SEG_FREE || type == CFS_SEG_POOL;
}

void cfs_seg_hdr_write(struct cfs_store *st, struct cfs_seg_io *io, uint32_t seg,
		       enum cfs_seg_type type, void (*done)(struct cfs_seg_io *io, int err))
{
	CFS_TEST_ASSERT(!st->segs[seg].objects && !st->segs[seg].readers);
	CFS_TEST_ASSERT(!(st->segs[seg].flags & CFS_SF_UNREAD));
	io->st = st;
	io->seg = seg;
	io->done = done;
	io->frees = !st->zoned && seg_type_is_free(type);
	io->copy = 0;
	if (st->zoned && seg_type_is_free(type)) {
		io->req = (struct cfs_dev_req){ .op = CFS_DEV_ZONE_RESET,
						.offset = cfs_seg_off(st, seg, 0),
						.done = hdr_written };
		if (!(st->segs[seg].flags & CFS_SF_DEAD)) {
			cfs_store_submit(st, &io->req);
			return;
		}
		st->inflight++;
		io->job = (struct cfs_zone_job){ .work = cfs_zone_job_write_super,
						 .done = retired,
						 .writes_super = true };
		if (cfs_zone_retire(st, seg))
			cfs_zone_job_submit(st, &io->job);
		else
			end_later(st, &io->req, -ENOSPC);
		return;
	}
	cfs_seg_hdr_fill(st, seg, type, io->buf);
	io->iov = (struct iovec){ io->buf, CFS_DISK_SEG_HDR_BLOCKS * BLK };
	io->req = (struct cfs_dev_req){
		.op = CFS_DEV_WRITE,
		.flags = CFS_DEV_DURABLE,
		.offset = cfs_seg_off(st, seg, 0),
		.iov = &io->iov,
		.iovcnt = 1,
		.len = io->iov.iov_len,
		.done = hdr_written,
	};
	cfs_store_submit(st, &io->req);
}

int cfs_seg_hdr_write_sync(struct cfs_store *st, uint32_t seg, enum cfs_seg_type type)
{
	void *buf;
	int rc;

	if (st->zoned && seg_type_is_free(type))
		return cfs_zone_sync(st, seg, CFS_DEV_ZONE_RESET);
	buf = cfs_aligned_alloc(CFS_DISK_SEG_HDR_BLOCKS * BLK);
	if (!buf)
		return -ENOMEM;
	cfs_seg_hdr_fill(st, seg, type, buf);
	rc = cfs_store_write_sync(st, cfs_seg_off(st, seg, 0), buf, CFS_DISK_SEG_HDR_BLOCKS * BLK);
	if (rc && seg_type_is_free(type))
		rc = cfs_store_write_copies(
			st, (uint64_t[]){ cfs_seg_off(st, seg, 0), cfs_seg_off(st, seg, 1) }, buf);
	free(buf);
	return rc;
}
