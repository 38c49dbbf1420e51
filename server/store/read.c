/* SPDX-License-Identifier: MIT */
/*
 * read.c - reading objects, whole crc blocks, verified. Buffers come from three pools of bounded
 * size, of which each client gets a share. State: st->rclass.
 *
 * A buffer is one block for the record's header, then the data. A read from the object's start
 * is one device request; one from further on is two, side by side, unless all it wants is the tail, which comes with the
 * header. The tail is copied to where it belongs, behind the data. What lies in a PACK is short, and read as a whole, from the
 * beginning of its first block on.
 *
 * A narrow read takes less than whole crc blocks, by the marks in the header (base/object_sums.h), and takes the header from a
 * cache. If anything about it fails, it is done again in the usual way, which alone decides that there is damage.
 *
 * Only a read that its client verifies may come from the shared blocks. All others, and so scrubbing, repair and a client's
 * second attempt, read the drive.
 */
#include <errno.h>
#include <stdlib.h>
#include <string.h>

#include "base/crc32c.h"
#include "base/limit.h"
#include "base/log.h"
#include "base/pages.h"
#include "net/rdma/rdma_mem.h"
#include "server/store/shared_blocks.h"
#include "server/store/store_i.h"

CFS_LIMIT(REPORTS_MAX, CFS_ROT_MAX, 1);

struct cfs_rbuf {
	struct cfs_list node;
	struct cfs_rclass *cls;
	struct cfs_share *share;
	struct cfs_rjob *job;
	struct cfs_seg_id id;	/* of the object's segment */
	struct cfs_dev_req req[2];
	struct iovec iov[2];
	uint32_t pending;
	int err;
	uint8_t *buf;
	uint64_t released_ns;
	struct cfs_shared_read shared;
	bool fills;		/* the shared blocks */
	uint64_t wait_until_ns;
};

#define POOL_MIN	2u
#define POOL_SHARES_MAX	8u
#define SPARE_NS	(15 * CFS_NSEC_PER_SEC)	/* then a free buffer goes */
#define FILL_POLL_NS	250000u			/* for a fill by another thread */
#define FILL_WAIT_NS	CFS_NSEC_PER_SEC	/* then the waiter reads the drive itself */
#define TRIM_NS		CFS_NSEC_PER_SEC

/* A pool has two of the largest shares with CFS_STORE_CACHE_DEFAULT, and follows the memory. */
static const struct {
	uint32_t size, share_max;
} classes[CFS_RCLASSES] = {
	{ CFS_CRC_BLOCK, 64 },
	{ 1u << 20, 16 },
	{ CFS_OBJECT_MAX, 8 },
};

struct rpriv {
	struct cfs_rjob job;
	struct cfs_defer defer;
	bool held;
} __attribute__((may_alias));
_Static_assert(sizeof(struct rpriv) <= sizeof(((struct cfs_store_read *)0)->priv), "rpriv");

static void start(struct cfs_rjob *job);
static void retry_waiters(struct cfs_timer *timer);
static void trim_memory(struct cfs_timer *timer);

int cfs_read_init(struct cfs_store *st)
{
	for (uint32_t i = 0; i < CFS_RCLASSES; i++) {
		const uint64_t share = classes[i].share_max;
		const uint64_t pool = cfs_min(2 * share * st->cache_bytes / CFS_STORE_CACHE_DEFAULT, POOL_SHARES_MAX * share);

		st->rclass[i].size = classes[i].size;
		cfs_list_init(&st->rclass[i].used);
		cfs_list_init(&st->rclass[i].free);
		cfs_shares_init(&st->rclass[i].shares, cfs_max((uint32_t)pool, POOL_MIN), (uint32_t)share);
	}
	cfs_list_init(&st->shared_waiters);
	st->shared_timer.fn = retry_waiters;
	st->trim_timer.fn = trim_memory;
	/* Cached headers take the other half of what the buffers leave. */
	st->shared = st->origin ? st->origin->shared :
		cfs_shared_blocks_new((st->cache_bytes - cfs_min(cfs_read_bytes_max(st), st->cache_bytes)) / 2);
	return st->shared ? 0 : -ENOMEM;
}

uint64_t cfs_read_bytes_max(const struct cfs_store *st)
{
	uint64_t bytes = 0;

	for (const struct cfs_rclass *c = st->rclass; c < st->rclass + CFS_RCLASSES; c++)
		bytes += 2ull * c->shares.pool * (BLK + c->size);
	return bytes;
}

static void rbuf_move(struct cfs_rbuf *rb, struct cfs_list *list)
{
	cfs_list_del(&rb->node);
	cfs_list_add_head(list, &rb->node);
}

static void rbuf_free(struct cfs_store *st, struct cfs_rbuf *rb)
{
	cfs_list_del(&rb->node);
	cfs_rdma_mem_del(rb->buf);
	cfs_dev_mem_del(st->dev, rb->buf);
	cfs_pages_free(rb->buf, BLK + rb->cls->size);
	free(rb);
}

void cfs_store_abandon_reads(struct cfs_store *st)
{
	for (struct cfs_rclass *c = st->rclass; c < st->rclass + CFS_RCLASSES; c++)
		while (!cfs_list_empty(&c->used))
			rbuf_move(cfs_list_first(&c->used, struct cfs_rbuf, node), &c->free);
}

void cfs_read_exit(struct cfs_store *st)
{
	if (cfs_timer_armed(&st->shared_timer))
		cfs_timer_cancel(st->clock, &st->shared_timer);
	if (cfs_timer_armed(&st->trim_timer))
		cfs_timer_cancel(st->clock, &st->trim_timer);
	if (!st->origin)
		cfs_shared_blocks_free(st->shared);
	cfs_headers_free(st);
	for (uint32_t i = 0; i < CFS_RCLASSES; i++) {
		struct cfs_rclass *c = &st->rclass[i];

		cfs_shares_exit(&c->shares);
		while (c->free.next && !cfs_list_empty(&c->free))
			rbuf_free(st, cfs_list_first(&c->free, struct cfs_rbuf, node));
	}
}

static void tell_rot(struct cfs_defer *d)
{
	struct cfs_store *st = cfs_container_of(d, struct cfs_store, rot_defer);

	while (st->n_rot) {
		struct cfs_oid oid = st->rot[--st->n_rot];

		if (!st->stopping)
			st->damaged(st->arg, st, &oid);
	}
}

void cfs_rot_tell(struct cfs_store *st, const struct cfs_oid *oid)
{
	if (!st->damaged || st->n_rot == REPORTS_MAX)
		return;
	st->rot[st->n_rot++] = *oid;
	if (st->n_rot > 1)
		return;
	st->rot_defer.fn = tell_rot;
	cfs_store_later(st, &st->rot_defer);
}

void cfs_rot_report(struct cfs_store *st, const struct cfs_oid *oid, const struct cfs_loc *loc,
		    int crc_block)
{
	uint64_t off = cfs_seg_off(st, loc->seg, loc->block);
	uint32_t behind = loc->sector ? 0 : (cfs_loc_blocks(st, loc) - 1) * BLK;

	st->checksum_errors++;
	cfs_rot_tell(st, oid);
	off += loc->sector * CFS_DISK_SECTOR;
	if (crc_block >= 0)
		off += (uint32_t)crc_block * CFS_CRC_BLOCK < behind ? BLK + (uint64_t)crc_block * CFS_CRC_BLOCK :
								      CFS_DISK_TAIL_OFF;
	cfs_err("store: target %u: object %llx.%llx is damaged: %s does not match its "
		"checksum (segment %u, device offset %llu)",
		cfs_le32_to_cpu(st->sb.target_id),
		(unsigned long long)cfs_le64_to_cpu(oid->owner),
		(unsigned long long)cfs_le64_to_cpu(oid->seq),
		crc_block >= 0 ? "data" : "its header", loc->seg, (unsigned long long)off);
}

const struct cfs_cut *cfs_cut_find(const struct cfs_store *st, const struct cfs_oid *oid)
{
	for (uint32_t i = 0; i < st->n_cut; i++)
		if (cfs_oid_eq(&st->cut[i].oid, oid))
			return &st->cut[i];
	return NULL;
}

void cfs_cut_forget(struct cfs_store *st, const struct cfs_oid *oid)
{
	for (uint32_t i = 0; i < st->n_cut; i++)
		if (cfs_oid_eq(&st->cut[i].oid, oid))
			st->cut[i--] = st->cut[--st->n_cut];
}

/* somebody wants it: then it had been acknowledged, and what the start took for cut off was damaged */
static int absent(struct cfs_store *st, const struct cfs_oid *oid)
{
	const struct cfs_cut *cut = cfs_cut_find(st, oid);

	if (!cut)
		return -ENOENT;
	st->checksum_errors++;
	cfs_rot_tell(st, oid);
	cfs_err("store: target %u: object %llx.%llx is damaged: its record in segment %u at device offset %llu was not whole "
		"when the store was opened", cfs_le32_to_cpu(st->sb.target_id),
		(unsigned long long)cfs_le64_to_cpu(oid->owner), (unsigned long long)cfs_le64_to_cpu(oid->seq), cut->seg,
		(unsigned long long)cut->offset);
	return -EBADMSG;
}

/* ---- buffers ---------------------------------------------------------------------------- */

static struct cfs_rbuf *rbuf_take(struct cfs_store *st, struct cfs_rclass *c)
{
	struct cfs_rbuf *rb;

	if (!cfs_list_empty(&c->free)) {
		rb = cfs_list_first(&c->free, struct cfs_rbuf, node);
		rbuf_move(rb, &c->used);
		return rb;
	}
	rb = calloc(1, sizeof(*rb));
	if (!rb)
		return NULL;
	rb->buf = cfs_aligned_raw(BLK + c->size);
	if (!rb->buf) {
		free(rb);
		return NULL;
	}
	cfs_dev_mem_add(st->dev, rb->buf, BLK + c->size);
	cfs_rdma_mem_add(rb->buf, BLK + c->size);
	cfs_list_add_head(&c->used, &rb->node);
	rb->cls = c;
	return rb;
}

static void start_waiting(struct cfs_rclass *c)
{
	struct cfs_list *next;

	/* one that has been deleted meanwhile needs no buffer: the next can have it */
	while ((next = cfs_shares_next(&c->shares)))
		start(cfs_list_entry(next, struct cfs_rjob, node));
}

/* Each read, and each second, frees at most one buffer of each size that only a burst needed. */
static void trim_buffers(struct cfs_store *st, uint64_t now_ns)
{
	for (struct cfs_rclass *c = st->rclass; c < st->rclass + CFS_RCLASSES; c++) {
		struct cfs_rbuf *oldest = cfs_list_empty(&c->free) ? NULL : cfs_list_entry(c->free.prev, struct cfs_rbuf, node);

		if (oldest && now_ns >= oldest->released_ns + SPARE_NS)
			rbuf_free(st, oldest);
	}
}

void cfs_rjob_release(struct cfs_rjob *job)
{
	struct cfs_rbuf *rb = job->rb;
	struct cfs_rclass *c = rb->cls;

	job->rb = NULL;
	rb->released_ns = cfs_clock_boot_ns(job->st->clock);
	rbuf_move(rb, &c->free);
	trim_buffers(job->st, rb->released_ns);
	if (!cfs_timer_armed(&job->st->trim_timer))
		cfs_timer_set(job->st->clock, &job->st->trim_timer, rb->released_ns + TRIM_NS);
	cfs_shares_give(&c->shares, rb->share);
	start_waiting(c);
}

/* ---- one job ---------------------------------------------------------------------------- */

static void run_failed(struct cfs_defer *d)
{
	struct cfs_rjob *job = cfs_container_of(d, struct cfs_rjob, defer);

	job->done(job, job->err);
}

static void fail_later(struct cfs_rjob *job, int err)
{
	job->err = err;
	job->defer.fn = run_failed;
	cfs_store_later(job->st, &job->defer);
}

const struct cfs_disk_rec *cfs_rjob_header(const struct cfs_rjob *job)
{
	return (const void *)(job->rb->buf + job->loc.sector * CFS_DISK_SECTOR);
}

static struct cfs_object_shape shape_of(const struct cfs_rjob *job)
{
	return (struct cfs_object_shape){ job->loc.len, cfs_obj_tail(job->loc.len, job->tails) };
}

static bool verify_narrow(struct cfs_rjob *job)
{
	const struct cfs_object_shape shape = shape_of(job);
	uint8_t *header = job->rb->buf, *data = header + BLK;
	const struct cfs_disk_rec *rec = cfs_obj_header(header, &job->rb->id, job->loc.block, 0);

	if (!rec || !cfs_oid_eq(&cfs_rec_obj(rec)->oid, &job->oid) || cfs_le32_to_cpu(rec->body_len) != shape.len)
		return false;
	if (!job->header_cached)
		cfs_headers_put(job->st, &job->oid, header);
	if (job->end == shape.len)
		memcpy(data + (job->end - job->off - shape.tail), header + CFS_DISK_TAIL_OFF, shape.tail);
	if (job->unchecked)
		return cfs_marks_present(shape, header);
	return cfs_marks_verify(shape, header, (struct cfs_span){ job->off, job->end }, data);
}

static int verify(struct cfs_rjob *job)
{
	struct cfs_store *st = job->st;
	struct cfs_rbuf *rb = job->rb;
	const struct cfs_disk_rec *rec =
		cfs_obj_header(rb->buf, &rb->id, job->loc.block, job->loc.sector);
	int bad = -1;

	if (!rec || !cfs_oid_eq(&cfs_rec_obj(rec)->oid, &job->oid) ||
	    cfs_le32_to_cpu(rec->body_len) != job->loc.len)
		goto rot;
	if (!job->unverified && !job->unchecked)
		bad = cfs_obj_data_check(rec, cfs_obj_data(rec), job->off, job->end - job->off);
	if (bad >= 0)
		goto rot;
	if (job->end == job->loc.len) {
		uint32_t tail = cfs_rec_tail(rec);

		memcpy(rb->buf + BLK + (job->end - job->off - tail), rb->buf + CFS_DISK_TAIL_OFF, tail);
	}
	return 0;
rot:
	if (!st->origin)
		cfs_rot_report(st, &job->oid, &job->loc, bad);
	return -EBADMSG;
}

/* of a reader: if not, its segment may have been freed during the read */
static bool is_in_place(const struct cfs_rjob *job)
{
	struct cfs_seg_id id;
	struct cfs_loc loc;

	return cfs_object_find(job->st, &job->oid, &loc, &id) && loc.seg == job->loc.seg && id.seg_seq == job->rb->id.seg_seq;
}

static void set_timer(struct cfs_store *st, struct cfs_timer *timer, uint64_t after_ns)
{
	cfs_timer_set(st->clock, timer, cfs_clock_boot_ns(st->clock) + after_ns);
}

static void trim_memory(struct cfs_timer *timer)
{
	struct cfs_store *st = cfs_container_of(timer, struct cfs_store, trim_timer);
	const uint64_t now_ns = cfs_clock_boot_ns(st->clock);
	bool remains = cfs_headers_trim(st);

	trim_buffers(st, now_ns);
	for (const struct cfs_rclass *c = st->rclass; c < st->rclass + CFS_RCLASSES; c++)
		remains |= !cfs_list_empty(&c->free);
	if (cfs_shared_blocks_trim(st->shared, now_ns) || remains)
		set_timer(st, timer, TRIM_NS);
}

static void fill_shared(struct cfs_rjob *job, int err)
{
	const struct cfs_disk_rec *rec = cfs_rjob_header(job);
	const bool verified = !err && cfs_obj_data_check(rec, cfs_obj_data(rec), job->off, job->end - job->off) < 0;
	struct cfs_store *st = job->st;

	cfs_shared_blocks_fill(st->shared, &job->rb->shared, verified);
	if (!cfs_list_empty(&st->shared_waiters))
		set_timer(st, &st->shared_timer, 0);
}

static void buffer_filled(struct cfs_rbuf *rb)
{
	struct cfs_rjob *job = rb->job;
	struct cfs_store *st = job->st;
	int err;

	cfs_share_read_ends(rb->share, job->end - job->off);
	start_waiting(rb->cls);
	if (st->origin && !is_in_place(job))
		rb->err = -EAGAIN;
	if (rb->err == -EIO)
		cfs_rot_tell(st, &job->oid);
	err = rb->err ? rb->err : !job->narrow ? verify(job) : verify_narrow(job) ? 0 : -EBADMSG;
	if (rb->fills)
		fill_shared(job, err);
	if (!st->origin && !--st->segs[job->loc.seg].readers)
		cfs_clean_kick(st);
	if (err)
		cfs_rjob_release(job);
	if (err == -EBADMSG && job->narrow) {
		job->narrow = job->unchecked = false;
		start(job);
		return;
	}
	job->done(job, err);
}

static void part_done(struct cfs_rbuf *rb, const struct cfs_dev_req *req)
{
	struct cfs_rjob *job = rb->job;
	struct cfs_store *st = job->st;

	cfs_store_submitted(st);
	if (req->result < 0)
		rb->err = cfs_store_io_error(req);
	if (req->result < 0 && !st->origin) {
		cfs_err("store: target %u: reading object %llx.%llx failed at device offset %llu: %s",
			cfs_le32_to_cpu(st->sb.target_id),
			(unsigned long long)cfs_le64_to_cpu(job->oid.owner),
			(unsigned long long)cfs_le64_to_cpu(job->oid.seq),
			(unsigned long long)req->offset, strerror((int)-req->result));
	}
	if (!--rb->pending)
		buffer_filled(rb);
}

static void part0_done(struct cfs_dev_req *req)
{
	part_done(cfs_container_of(req, struct cfs_rbuf, req[0]), req);
}

static void part1_done(struct cfs_dev_req *req)
{
	part_done(cfs_container_of(req, struct cfs_rbuf, req[1]), req);
}

static void send_part(struct cfs_rjob *job, int i, uint32_t skip, uint64_t at, uint32_t blocks)
{
	struct cfs_rbuf *rb = job->rb;

	rb->iov[i] = (struct iovec){ rb->buf + skip, (size_t)blocks * BLK };
	rb->req[i] = (struct cfs_dev_req){
		.op = CFS_DEV_READ,
		.offset = cfs_seg_off(job->st, job->loc.seg, job->loc.block) + at,
		.iov = &rb->iov[i],
		.iovcnt = 1,
		.len = rb->iov[i].iov_len,
		.done = i ? part1_done : part0_done,
	};
	cfs_store_submit(job->st, &rb->req[i]);
}

/* the header block, and @blocks of the range */
static void read_drive(struct cfs_rjob *job, uint32_t blocks)
{
	const uint32_t off = job->off;

	job->rb->pending = off && blocks ? 2 : 1;
	send_part(job, 0, 0, 0, off ? 1 : 1 + blocks);
	if (off && blocks)
		send_part(job, 1, BLK, (uint64_t)BLK + off, blocks);
}

static void run_hit(struct cfs_defer *d)
{
	buffer_filled(cfs_container_of(d, struct cfs_rjob, defer)->rb);
}

static void read_shared(struct cfs_rjob *job)
{
	struct cfs_store *st = job->st;
	const uint64_t now_ns = cfs_clock_boot_ns(st->clock);
	const enum cfs_shared_result result = cfs_shared_blocks_get(st->shared, &job->rb->shared, now_ns);

	if (result == CFS_SHARED_HIT) {
		job->defer.fn = run_hit;
		cfs_store_later(st, &job->defer);
	} else if (result == CFS_SHARED_WAIT && now_ns < job->rb->wait_until_ns) {
		cfs_list_add_tail(&st->shared_waiters, &job->node);
		if (!cfs_timer_armed(&st->shared_timer))
			set_timer(st, &st->shared_timer, FILL_POLL_NS);
	} else {
		job->rb->fills = result == CFS_SHARED_FILL;
		read_drive(job, job->rb->shared.len / BLK);
	}
}

static void retry_waiters(struct cfs_timer *timer)
{
	struct cfs_list *waiters = &cfs_container_of(timer, struct cfs_store, shared_timer)->shared_waiters;
	const struct cfs_list *last = waiters->prev;

	for (struct cfs_list *pos = waiters; pos != last;) {
		pos = waiters->next;
		cfs_list_del(pos);
		read_shared(cfs_list_entry(pos, struct cfs_rjob, node));
	}
}

/* finds the object, widens the range, takes a buffer (or waits for one) and reads */
static void start(struct cfs_rjob *job)
{
	struct cfs_store *st = job->st;
	uint32_t off, end, blocks, i = 0;
	const void *header = NULL;
	struct cfs_share *share = NULL;
	struct cfs_seg_id id;
	struct cfs_span span;
	struct cfs_rbuf *rb;
	int rc;

	if (!cfs_object_find(st, &job->oid, &job->loc, &id)) {
		fail_later(job, absent(st, &job->oid));
		return;
	}
	job->tails = id.tails;
	off = job->off;
	end = job->end;
	if (off != end) {
		if (off >= job->loc.len) {
			fail_later(job, -EINVAL);
			return;
		}
		header = job->narrow && !job->loc.sector ? cfs_headers_get(st, &job->oid, &job->loc, &id) : NULL;
		job->narrow &= !job->loc.sector && job->loc.len > BLK && (!header || cfs_marks_present(shape_of(job), header));
		span = cfs_marks_widen(shape_of(job), (struct cfs_span){ off, cfs_min(end, job->loc.len) }, job->narrow);
		job->unchecked &= span.off == off && span.end == cfs_min(end, job->loc.len);
		off = span.off;
		end = span.end;
	}
	while (i < CFS_RCLASSES - 1 && end - off > classes[i].size)
		i++;
	rc = cfs_shares_take(&st->rclass[i].shares, job->client, &job->node, &share);
	if (rc == -EAGAIN)
		return;
	rb = rc ? NULL : rbuf_take(st, &st->rclass[i]);
	if (!rb) {
		if (!rc)
			cfs_shares_give(&st->rclass[i].shares, share);
		fail_later(job, -ENOMEM);
		return;
	}
	rb->share = share;
	cfs_share_read_begins(share, end - off);
	job->rb = rb;
	job->off = off;
	job->end = end;
	rb->job = job;
	rb->err = 0;
	rb->fills = false;
	rb->id = id;
	if (!st->origin)
		st->segs[job->loc.seg].readers++;
	if (job->loc.sector) {
		rb->pending = 1;
		send_part(job, 0, 0, 0, off == end ? 1 : cfs_loc_span(st, &job->loc));
		return;
	}
	/* of the range, behind the header block */
	blocks = cfs_min(cfs_blocks_of(end), cfs_obj_blocks(job->loc.len, id.tails) - 1) - off / BLK;
	job->header_cached = job->narrow && header && blocks;
	if (job->header_cached) {
		memcpy(rb->buf, header, BLK);
		rb->pending = 1;
		send_part(job, 1, BLK, (uint64_t)BLK + off, blocks);
		return;
	}
	/* A last checksum block that lies wholly in the header block has no entry of its own. */
	if (!job->unchecked || job->narrow || end - off < CFS_CRC_BLOCK || cfs_crcs_of(blocks * BLK) != cfs_crcs_of(end - off)) {
		read_drive(job, blocks);
		return;
	}
	rb->shared = (struct cfs_shared_read){
		.key = { .oid = job->oid, .seg_seq = id.seg_seq, .seg = job->loc.seg, .block = job->loc.block },
		.client = job->client,
		.off = off,
		.len = blocks * BLK,
		.buf = rb->buf,
	};
	rb->wait_until_ns = cfs_clock_boot_ns(st->clock) + FILL_WAIT_NS;
	read_shared(job);
}

void cfs_rjob_start(struct cfs_rjob *job)
{
	CFS_ASSERT(job->off <= job->end);
	start(job);
}

/* ---- the call --------------------------------------------------------------------------- */

static void read_done(struct cfs_rjob *job, int err)
{
	struct rpriv *p = cfs_container_of(job, struct rpriv, job);
	struct cfs_store_read *r =
		cfs_container_of((uint64_t *)(void *)p, struct cfs_store_read, priv);

	if (!err) {
		const struct cfs_disk_rec *rec = cfs_rjob_header(job);
		uint32_t *crcs =
			(uint32_t *)(void *)(job->rb->buf + job->loc.sector * CFS_DISK_SECTOR +
					     CFS_DISK_OBJ_HDR(0));
		uint32_t n = cfs_le32_to_cpu(cfs_rec_obj(rec)->n_crcs);
		struct cfs_span_crcs ends = { 0 };

		if (job->unchecked && job->narrow)
			ends = cfs_marks_ends(shape_of(job), job->rb->buf, (struct cfs_span){ job->off, job->end });
		p->held = true;
		r->data = cfs_obj_data(rec);
		r->ret_off = job->off;
		r->ret_len = job->end - job->off;
		r->obj_len = job->loc.len;
		for (uint32_t i = 0; i < n; i++) /* in place, to host order */
			crcs[i] = cfs_le32_to_cpu(crcs[i]);
		r->crcs = crcs + job->off / CFS_CRC_BLOCK;
		r->n_crcs = cfs_crcs_of(job->off % CFS_CRC_BLOCK + r->ret_len);
		r->seed = ends.start;
		if (job->unchecked && job->narrow)
			crcs[(job->end - 1) / CFS_CRC_BLOCK] = ends.end;
	}
	r->unchecked = job->unchecked;
	r->done(r, err);
}

static void run_invalid(struct cfs_defer *d)
{
	struct rpriv *p = cfs_container_of(d, struct rpriv, defer);
	struct cfs_store_read *r =
		cfs_container_of((uint64_t *)(void *)p, struct cfs_store_read, priv);

	r->done(r, -EINVAL);
}

void cfs_store_read(struct cfs_store *st, struct cfs_store_read *r)
{
	struct rpriv *p = (struct rpriv *)(void *)r->priv;

	memset(p, 0, sizeof(*p));
	r->data = NULL;
	r->crcs = NULL;
	r->ret_off = r->ret_len = r->obj_len = r->n_crcs = 0;
	r->torn = cfs_cut_find(st, &r->oid);
	if (!r->len || r->off >= CFS_OBJECT_MAX) {
		p->defer.fn = run_invalid;
		cfs_store_later(st, &p->defer);
		return;
	}
	p->job = (struct cfs_rjob){ .st = st,
				    .client = r->client,
				    .oid = r->oid,
				    .off = r->off,
				    .end = r->off + cfs_min(r->len, CFS_OBJECT_MAX - r->off),
				    .unverified = r->unverified,
				    .narrow = r->narrow,
				    .unchecked = r->unchecked,
				    .done = read_done };
	cfs_rjob_start(&p->job);
}

void cfs_store_read_release(struct cfs_store *st, struct cfs_store_read *r)
{
	struct rpriv *p = (struct rpriv *)(void *)r->priv;

	(void)st;
	if (!p->held)
		return;
	p->held = false;
	r->data = NULL;
	r->crcs = NULL;
	cfs_rjob_release(&p->job);
}

bool cfs_store_has(const struct cfs_store *st, const struct cfs_oid *oid)
{
	struct cfs_loc loc;

	return cfs_index_get(st->index, oid, &loc);
}

bool cfs_store_locate(const struct cfs_store *st, const struct cfs_oid *oid, struct cfs_store_place *ret)
{
	struct cfs_loc loc;

	if (!cfs_index_get(st->index, oid, &loc) || loc.sector)
		return false;
	*ret = (struct cfs_store_place){ cfs_seg_off(st, loc.seg, loc.block), st->segs[loc.seg].salt };
	return true;
}
