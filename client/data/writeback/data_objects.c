/* SPDX-License-Identifier: MIT */
/*
 * data_objects.c - turns dirty ranges into objects and writes them to all targets of their placement groups.
 *
 * A round is what is committed together: objects of one or several inodes. Each is sent when the next one is begun, so
 * that bytes are read and checksummed here while the targets write those before; when no buffer is free, the oldest one is used again as soon
 * as its objects have been written. An object belongs to one inode. Long
 * ranges are cut where the file's offset is a multiple of the object size, so that rewriting replaces whole
 * objects; short scattered ranges of a file are packed together, an extent each. An object that cannot be written to
 * all its targets is written again under another name to another placement group; the rest of it is garbage, which servers find.
 * A long piece is sent straight from the cache file. If that fails, as when it is overwritten on the way, it is read into its buffer.
 * object_write.c makes the requests, and the fragments of a coded object, for which each buffer has a scratch area behind it.
 * A round belongs to one thread, which lends large objects to senders (senders.h) for their first attempt.
 * The buffers come from a bounded pool.
 */
#include "base/errname.h"
#include "client/core/placement.h"
#include "client/core/stall.h"
#include "client/data/objects/object_write.h"
#include "client/data/objects/target_wait.h"
#include "client/data/writeback/job_i.h"
#include "client/data/writeback/senders.h"
#include "net/rdma/rdma_mem.h"
#include "net/send_buffer.h"

#include <unistd.h>

CFS_LIMIT(OBJECTS_MAX, 64u, 2); /* in a round */
#define BUFS_MAX	CFS_WRITE_WINDOW_MAX
#define CALLS_MAX	CFS_FLIGHT_MAX
CFS_LIMIT(PIECES_MAX, 4096u, 2);
#define ATTEMPTS_MAX	8u		/* placement groups tried for an object */
#define ABANDONS_MAX	32u		/* ... while this client itself gives up on their targets */
#define CODED_ATTEMPTS	6u		/* of those; then it is replicated, which needs fewer targets */
CFS_LIMIT(SMALL_PIECE, 1u << 20, 1024); /* packed together */
#define TRIM_MS		10000u
#define BUFFER_SLICE_MS	500u		/* between looks at softerr's timeout */
#define ALIGN		4096u

struct piece {
	uint64_t off;		/* in the file */
	uint32_t len;
	uint32_t obj_off;
};

/* Who has an object's first attempt. */
enum carrier {
	CARRIER_NONE,		/* not sent yet, or written and done with */
	CARRIER_FLIGHT,
	CARRIER_SENDER,
};

struct object {
	struct cfs_data_job *job;	/* NULL: cfs_data_object_put() */
	uint64_t ino;
	unsigned char *data;
	uint32_t len;
	struct cfs_file_range file;	/* len is not 0: the bytes are there, pinned, and at data only if it is coded */
	struct cfs_cache_slab *slab;		/* a reference, if `file` is that and not the cache file */
	enum cfs_pool_id layout;
	unsigned char *scratch;
	uint32_t first, n;	/* pieces */
	int rc;			/* -EAGAIN: not yet written */
	uint32_t buf;		/* data is in the buffer of this number */
	enum carrier carrier;
	unsigned first_call;	/* in the flight */
	struct cfs_object_send send;
	uint64_t sent_ns;
	struct cfs_object_write write;
};

struct cfs_data_objects {
	struct cfs_data_ctx *g;
	struct cfs_commit_queue *queue;
	unsigned char *bufs[BUFS_MAX];	/* buffer number n is the (n % BUFS_MAX)th */
	uint32_t first_buf, end_buf;
	uint32_t used;		/* bytes of the last buffer */
	struct object objects[OBJECTS_MAX_FULL];
	unsigned n_objects, n_ready;	/* n_ready: checksummed, and sent if there was room in the flight */
	unsigned n_written;	/* the first ones, of which the buffer has been used again */
	unsigned n_settled;	/* and of those, the first whose extents their job has */
	struct cfs_flight flight;
	struct cfs_call calls[CALLS_MAX];
	int rc[CALLS_MAX];
	unsigned n_calls;
	struct piece pieces[PIECES_MAX_FULL];
	uint32_t n_pieces;
};

/* ---- buffers --------------------------------------------------------------------------- */
static unsigned char *buf_get(struct cfs_commit_queue *q, bool wait)
{
	struct cfs_data_ctx *g = q->g;
	const unsigned extra = cfs_write_window(&g->wb.write_window) - CFS_WRITE_WINDOW_MIN;
	unsigned char *buf = NULL;

	CFS_LOCKED(&g->wb.buf_lock);
	while (!g->wb.n_bufs && g->wb.n_bufs_made >= g->sizing.write_buffers + extra && q->n_bufs && wait) {
		const uint64_t since_ms = cfs_data_now_ms();

		cfs_cond_wait_ms(&g->wb.buf_cond, &g->wb.buf_lock, BUFFER_SLICE_MS);
		if (cfs_stall_is_on(g->c, CFS_STALL_WRITE))
			cfs_stall_count(g->c, cfs_data_now_ms() - since_ms);
		wait = cfs_stall_left_ms(g->c);
	}
	if (g->wb.n_bufs) {
		buf = g->wb.bufs[--g->wb.n_bufs];
		g->wb.n_bufs_unused = cfs_min(g->wb.n_bufs_unused, g->wb.n_bufs);
	} else if (g->wb.n_bufs_made < g->sizing.write_buffers + extra || !q->n_bufs) {
		buf = cfs_send_buffer_alloc(CFS_OBJECT_MAX + cfs_object_scratch_len(CFS_OBJECT_MAX));
		if (buf) {
			g->wb.n_bufs_made++;
			cfs_rdma_mem_add(buf, CFS_OBJECT_MAX + cfs_object_scratch_len(CFS_OBJECT_MAX));
		}
	}
	q->n_bufs += buf != NULL;
	return buf;
}

static void buf_free(unsigned char *buf)
{
	cfs_rdma_mem_del(buf);
	cfs_send_buffer_free(buf);
}

void cfs_writeback_free(struct cfs_data_ctx *g)
{
	for (uint32_t mds = 0; mds < CFS_SHARDS_MAX; mds++)
		cfs_poller_stop(&g->wb.queues[mds].committer);
	cfs_senders_free(g);
	while (g->wb.n_bufs)
		buf_free(g->wb.bufs[--g->wb.n_bufs]);
}

void cfs_writeback_trim(struct cfs_data_ctx *g)
{
	const uint64_t now_ms = cfs_data_now_ms();
	void *unused[CFS_WRITE_BUFFERS_MAX];
	unsigned n = 0;

	pthread_mutex_lock(&g->wb.buf_lock);
	if (now_ms >= g->wb.bufs_trimmed_ms + TRIM_MS) {
		n = g->wb.n_bufs_unused;
		g->wb.n_bufs -= n;
		g->wb.n_bufs_made -= n;
		memcpy(unused, g->wb.bufs, n * sizeof(g->wb.bufs[0]));
		memmove(g->wb.bufs, g->wb.bufs + n, g->wb.n_bufs * sizeof(g->wb.bufs[0]));
		g->wb.n_bufs_unused = g->wb.n_bufs;
		g->wb.bufs_trimmed_ms = now_ms;
	}
	pthread_mutex_unlock(&g->wb.buf_lock);
	while (n)
		buf_free(unused[--n]);
}

static void buf_put(struct cfs_commit_queue *q, unsigned char *buf)
{
	struct cfs_data_ctx *g = q->g;

	pthread_mutex_lock(&g->wb.buf_lock);
	q->n_bufs--;
	if (g->wb.n_bufs_made > g->sizing.write_buffers) {
		g->wb.n_bufs_made--;
	} else {
		g->wb.bufs[g->wb.n_bufs++] = buf;
		buf = NULL;
	}
	pthread_cond_broadcast(&g->wb.buf_cond);
	pthread_mutex_unlock(&g->wb.buf_lock);
	if (buf)
		buf_free(buf);
}

struct cfs_data_objects *cfs_data_objects_new(struct cfs_commit_queue *q)
{
	struct cfs_data_ctx *g = q->g;
	struct cfs_data_objects *o = malloc(sizeof(*o));

	if (o) {
		o->g = g;
		o->queue = q;
		o->first_buf = o->end_buf = o->used = o->n_pieces = 0;
		o->n_objects = o->n_ready = o->n_written = o->n_settled = o->n_calls = 0;
		cfs_flight_init(&o->flight, g->c, o->calls, o->rc);
	}
	return o;
}

static void release_file(struct object *obj)
{
	if (obj->slab)
		cfs_slab_put(obj->slab);
	else if (obj->file.len)
		cfs_content_unpin(obj->job->d);
	obj->slab = NULL;
	obj->file.len = 0;
}

static void round_reset(struct cfs_data_objects *o)
{
	for (unsigned i = 0; i < o->n_objects; i++)
		release_file(&o->objects[i]);
	while (o->first_buf != o->end_buf)
		buf_put(o->queue, o->bufs[o->first_buf++ % BUFS_MAX]);
	o->n_objects = o->n_ready = o->n_written = o->n_settled = o->n_calls = 0;
	o->n_pieces = o->used = 0;
}

/* ---- sending ------------------------------------------------------------------------------- */
/* takes the reference */
static bool leave_in_slab(struct object *obj, struct cfs_cache_slab *slab, uint32_t len, uint64_t off)
{
	const struct cfs_range r = cfs_slab_range(slab);

	if (!obj->job->d->g->p.file_crcs || r.off > off || r.end < off + len) {
		cfs_slab_put(slab);
		return false;
	}
	obj->slab = slab;
	obj->file = cfs_slab_export(slab, off, len, obj->write.crcs);
	if (cfs_data_object_pool(obj->layout, len) != CFS_POOL_REPLICATED)
		memcpy(obj->data, cfs_slab_bytes(slab, off), len);
	return true;
}

/* fills a new object with one piece, which stays in the cache file or its slab. False: it has to be read */
static bool leave_in_file(struct object *obj, uint32_t len, uint64_t off)
{
	struct cfs_data *d = obj->job->d;
	struct cfs_cache_slab *slab = cfs_content_slab(d, off, off + len);
	struct cfs_file_range file = { .fd = -1, .len = len, .off = off };
	bool coded = cfs_data_object_pool(obj->layout, len) != CFS_POOL_REPLICATED;

	if (slab)
		return leave_in_slab(obj, slab, len, off);
	cfs_data_lock(d);
	if (d->g->p.file_crcs && cfs_lease_losses(d) == obj->job->lost_seq)
		file.fd = cfs_content_pin(d, off + len);
	cfs_data_unlock(d);
	if (file.fd < 0)
		return false;
	if (coded ? cfs_data_job_read(obj->job, obj->data, len, off) : obj->job->d->g->p.file_crcs(&file, obj->write.crcs)) {
		cfs_content_unpin(obj->job->d);
		return false;
	}
	obj->file = file;
	return true;
}

/* before it is written again */
static void load_from_file(struct object *obj, uint64_t off)
{
	int rc = cfs_data_job_read(obj->job, obj->data, obj->len, off);

	release_file(obj);
	if (rc)
		obj->rc = rc;
}

static struct cfs_object_source source_of(const struct object *obj, unsigned attempt)
{
	return (struct cfs_object_source){
		.ino = obj->ino, .data = obj->data, .len = obj->len, .file = obj->file, .scratch = obj->scratch,
		.pool = attempt < CODED_ATTEMPTS ? cfs_data_object_pool(obj->layout, obj->len) : CFS_POOL_REPLICATED,
	};
}

/* a name and the calls that write it everywhere; how many calls */
static unsigned prepare(struct cfs_data_ctx *g, struct object *obj, unsigned attempt, struct cfs_call *calls, uint32_t *targets)
{
	const struct cfs_object_source src = source_of(obj, attempt);

	return cfs_object_write_prepare(g->c, &obj->write, &src, calls, targets);
}

static bool lend_to_sender(struct cfs_data_ctx *g, struct object *obj)
{
	const struct cfs_object_source src = source_of(obj, 0);

	return obj->len >= g->sizing.bulk_bytes && cfs_object_send_begin(g, &obj->send, &src, &obj->write);
}

/* Sends the objects, which are complete. Unless @more follow, this thread has the time itself. */
static void send_ready(struct cfs_data_objects *o, bool more)
{
	for (; o->n_ready < o->n_objects; o->n_ready++) {
		struct object *obj = &o->objects[o->n_ready];
		uint32_t targets[CFS_OBJECT_CALLS_MAX];
		unsigned n;

		obj->sent_ns = cfs_boot_ns();
		if (more && lend_to_sender(o->g, obj)) {
			obj->carrier = CARRIER_SENDER;
			continue;
		}
		obj->carrier = CARRIER_NONE;
		if (o->n_calls + cfs_object_calls_max(obj->layout) > CALLS_MAX)
			continue;
		obj->carrier = CARRIER_FLIGHT;
		obj->first_call = o->n_calls;
		n = prepare(o->g, obj, 0, o->calls + o->n_calls, targets);
		for (unsigned i = 0; i < n; i++)
			cfs_flight_send(&o->flight, targets[i]);
		o->n_calls += n;
	}
}

/* ---- what became of it ----------------------------------------------------------------------- */
/* Those of the first attempt's calls. It waits for a sender, but not for the flight. */
static const int *results(struct cfs_data_objects *o, struct object *obj)
{
	return obj->carrier == CARRIER_SENDER ? cfs_object_send_wait(&obj->send) : o->rc + obj->first_call;
}

static bool only_space_lacked(const struct object *obj, const int *rc)
{
	for (unsigned i = 0; i < obj->write.n_calls; i++)
		if (rc[i] && rc[i] != ENOSPC)
			return false;
	return true;
}

static void mark_written(struct cfs_data_ctx *g, struct object *obj)
{
	obj->rc = 0;
	cfs_stall_end(g->c);
	stat_add(g, bytes_sent_in_place, obj->write.bytes_in_place);
	stat_add(g, bytes_written_net, obj->write.bytes);
}

/* Whether @rc, from the last attempt's @target, says that the write has to wait for targets. */
static bool is_unreachable(struct cfs_client *c, const struct object *obj, uint32_t target, int rc)
{
	if (rc == CFS_E_BADSESSION || rc == -EINTR || rc == -ESHUTDOWN)
		return false;
	if (rc == -ETIMEDOUT || rc == -ETIME || cfs_client_writes_wait(c))
		return true;
	return cfs_target_is_out_of_reach(c, target, rc) || ((rc < 0 || rc == ENODEV) && cfs_target_may_return(c, &obj->write.oid));
}

/* Decides what became of an attempt. It may delete the copies, so it runs only once for each. */
static void judge(struct cfs_data_ctx *g, struct object *obj, const int *rc, unsigned attempt)
{
	int bad = obj->write.n_calls ? 0 : EIO;
	uint32_t target = 0;
	bool changed = false, last;

	for (unsigned i = 0; i < obj->write.n_calls && !cfs_given_up(bad); i++)
		if (obj->file.len && (rc[i] == CFS_E_CORRUPT || rc[i] == -ENODATA)) {
			changed = true;		/* no fault of the target */
		} else if (rc[i]) {
			bad = rc[i];
			target = obj->write.stored[i].target;
			if (bad != CFS_E_BADSESSION && bad != -EINTR)
				cfs_client_avoid_target(g->c, target);
		}
	last = cfs_given_up(bad) || (bad && cfs_client_writes_wait(g->c)) ||
	       attempt + 1 >= (bad == -EHOSTDOWN || bad == -ETIME ? ABANDONS_MAX : ATTEMPTS_MAX);
	if (!bad && (changed || (!last && !cfs_object_write_reached_all(g->c, &obj->write)))) {
		cfs_object_write_undo(g->c, &obj->write, rc);
		return;
	}
	if (!bad) {
		mark_written(g, obj);
		return;
	}
	/* The other copies would take space until the session ends, and recovery would complete them. */
	if (obj->write.n_calls > 1 && only_space_lacked(obj, rc))
		cfs_object_delete(g->c, &obj->write.oid);
	else if (bad != CFS_E_BADSESSION && !cfs_given_up(bad))
		cfs_object_write_undo(g->c, &obj->write, rc);
	obj->rc = bad == CFS_E_BADSESSION ? -EIO : last ? cfs_data_errno(bad) : -EAGAIN;
	if (last && is_unreachable(g->c, obj, target, bad)) {
		obj->rc = -EHOSTUNREACH;	/* see target_wait.h */
		cfs_stall_note(g->c, CFS_STALL_WRITE);
	} else if (obj->rc == -EHOSTUNREACH) {
		obj->rc = -EHOSTDOWN;
	}
	if (!obj->write.n_calls)
		cfs_warn("inode %" PRIu64 ": no targets to write to are known", obj->ino);
	else if (bad != CFS_E_BADSESSION)	/* the session's thread reports the eviction */
		cfs_warn("inode %" PRIu64 ": object %" PRIx64 ".%" PRIx64 " cannot be written to target %u: %s%s",
			 obj->ino, cfs_le64_to_cpu(obj->write.oid.owner), cfs_le64_to_cpu(obj->write.oid.seq), target, cfs_error_name(bad),
			 last ? "" : "; trying another placement group");
}

/* wait until all that is in the oldest buffer has been written, and have the buffer again. False: some of it has not been, or was not sent */
static bool recycle(struct cfs_data_objects *o)
{
	while (o->n_written < o->n_ready && o->objects[o->n_written].buf == o->first_buf) {
		struct object *obj = &o->objects[o->n_written];
		const int *rc;
		int bad = 0;

		if (obj->carrier == CARRIER_NONE)
			return false;
		rc = results(o, obj);
		for (unsigned i = 0; i < obj->write.n_calls; i++) {
			if (obj->carrier == CARRIER_FLIGHT)
				cfs_flight_wait(&o->flight, obj->first_call + i);
			bad |= rc[i];
		}
		if (bad || !obj->write.n_calls || !cfs_object_write_reached_all(o->g->c, &obj->write))
			return false;	/* the end of the round sees to it, and needs its bytes */
		mark_written(o->g, obj);
		if (obj->len == cfs_object_bytes()) {
			const unsigned window = cfs_write_window_adapt(&o->g->wb.write_window, cfs_boot_ns() - obj->sent_ns);

			/* Slabs hold what is in flight, what waits for its COMMIT, and what is being written. */
			cfs_slabs_set_limit(o->g->store.slabs, o->g->sizing.slabs + 2 * (window - CFS_WRITE_WINDOW_MIN));
		}
		obj->carrier = CARRIER_NONE;
		release_file(obj);
		o->n_written++;
	}
	if (o->n_written < o->n_objects && o->objects[o->n_written].buf == o->first_buf)
		return false;
	o->bufs[o->end_buf % BUFS_MAX] = o->bufs[o->first_buf % BUFS_MAX];
	o->first_buf++;
	o->end_buf++;
	return true;
}

int cfs_data_job_read(struct cfs_data_job *j, void *buf, uint32_t len, uint64_t off)
{
	struct cfs_data *d = j->d;
	int rc;

	CFS_DATA_LOCKED(d);
	rc = cfs_lease_losses(d) == j->lost_seq ? cfs_content_read_flight(d, buf, len, off) : -EIO;
	/* After an eviction the data is written back later, or its loss is reported then. */
	if (rc && cfs_lease_losses(d) == j->lost_seq)
		cfs_err("inode %" PRIu64 ": cached bytes at %" PRIu64 " cannot be read back: %s", d->ino, off, cfs_error_name(rc));
	return rc;
}

/* ---- filling a round --------------------------------------------------------------------- */
static bool add_buffer(struct cfs_data_objects *o)
{
	bool first = o->first_buf == o->end_buf;
	unsigned char *buf;

	if (o->end_buf - o->first_buf >= cfs_write_window(&o->g->wb.write_window))
		return recycle(o);
	/* the first is waited for; who holds one never waits */
	buf = buf_get(o->queue, first);
	if (!buf)
		return !first && recycle(o);
	o->bufs[o->end_buf++ % BUFS_MAX] = buf;
	return true;
}

/* room for len bytes at the next aligned place; NULL: the round is full */
static unsigned char *room(struct cfs_data_objects *o, uint32_t len)
{
	const struct object *last = o->n_objects ? &o->objects[o->n_objects - 1] : NULL;
	uint32_t at = (uint32_t)cfs_align_up(o->used, ALIGN);

	/* a short object's scratch area is longer than its share of the buffer's */
	if (last && last->len < 32 * CFS_OBJECT_SCRATCH_EXTRA && cfs_data_object_pool(last->layout, last->len) != CFS_POOL_REPLICATED)
		at += CFS_OBJECT_SCRATCH_EXTRA;
	if (o->first_buf == o->end_buf || at + len > cfs_object_bytes()) {
		if (!add_buffer(o))
			return NULL;
		at = 0;
	}
	o->used = at;
	return o->bufs[(o->end_buf - 1) % BUFS_MAX] + at;
}

/* where the next piece of this job goes: its last object if the piece is small and fits, or a new one */
static struct object *object_for(struct cfs_data_objects *o, struct cfs_data_job *j, uint32_t len)
{
	struct object *last = o->n_objects ? &o->objects[o->n_objects - 1] : NULL;
	unsigned char *data;

	if (o->n_pieces == PIECES_MAX)
		return NULL;
	if (last && last->job == j && !last->file.len && len < SMALL_PIECE && last->len + len <= cfs_object_bytes() &&
	    o->used + len <= cfs_object_bytes())
		return last;
	/* a long round ends rather than go on with objects that are not sent at once */
	if (o->n_objects == OBJECTS_MAX || ((o->n_settled || cfs_data_object_pool(j->pool, len) != CFS_POOL_REPLICATED) &&
					    o->n_calls + 2 * cfs_object_calls_max(j->pool) > CALLS_MAX))
		return NULL;
	send_ready(o, true);
	data = room(o, len);
	if (!data)
		return NULL;
	last = &o->objects[o->n_objects++];
	last->job = j;
	last->ino = j->d->ino;
	last->data = data;
	last->layout = j->pool;
	last->scratch = data - o->used + CFS_OBJECT_MAX + cfs_object_scratch_len(o->used) - CFS_OBJECT_SCRATCH_EXTRA;
	last->buf = o->end_buf - 1;
	last->len = last->file.len = 0;
	last->slab = NULL;
	last->first = o->n_pieces;
	last->n = 0;
	last->rc = -EAGAIN;
	return last;
}

bool cfs_data_objects_add(struct cfs_data_objects *o, struct cfs_data_job *j, bool one)
{
	struct cfs_range r;

	while (!j->rc && cfs_rangeset_next(j->flight, j->pos, &r)) {
		uint64_t off = cfs_max(r.off, j->pos);
		uint32_t len = (uint32_t)cfs_min(r.end - off, cfs_object_rest(off));
		struct object *obj;

		if (cfs_data_job_full(j))
			return true;	/* COMMIT first */
		obj = object_for(o, j, len);
		if (!obj) {
			if (!o->n_objects)	/* not even the first buffer */
				j->rc = cfs_stall_left_ms(o->g->c) ? -ENOMEM : -EHOSTUNREACH;
			return false;
		}
		if (len < SMALL_PIECE || !leave_in_file(obj, len, off))
			j->rc = cfs_data_job_read(j, obj->data + obj->len, len, off);
		if (j->rc) {
			o->n_objects -= !obj->n;
			break;
		}
		o->pieces[o->n_pieces++] = (struct piece){ .off = off, .len = len, .obj_off = obj->len };
		obj->n++;
		obj->len += len;
		o->used += len;
		j->n_ext++;	/* their place in j->ext is filled when the object is written */
		j->bytes += len;
		j->pos = off + len;
		if (one)
			break;
	}
	return true;
}

/* ---- writing again ---------------------------------------------------------------------------- */

/* nobody waits for this round any more, or it has to wait for targets: what is not written yet shares the fate of what was given up */
static bool give_up(struct object *objects, unsigned n_objects)
{
	int over = 0;

	for (unsigned i = 0; i < n_objects && !over; i++)
		over = cfs_given_up(objects[i].rc) || objects[i].rc == -EHOSTUNREACH ? objects[i].rc : 0;
	for (unsigned i = 0; i < n_objects && over; i++)
		if (objects[i].rc == -EAGAIN)
			objects[i].rc = over;
	return over;
}

/* every object that is not written yet, once; true: some are still not */
static bool write_once(struct cfs_data_ctx *g, struct object *objects, unsigned n_objects, unsigned attempt)
{
	bool left = false;
	unsigned i = 0;

	while (i < n_objects && !give_up(objects, n_objects)) {
		struct cfs_call calls[CALLS_MAX];
		uint32_t targets[CALLS_MAX];
		unsigned first = i, n = 0, at = 0;
		int rc[CALLS_MAX];

		for (; i < n_objects && n + cfs_object_calls_max(objects[i].layout) <= CALLS_MAX; i++)
			if (objects[i].rc == -EAGAIN)
				n += prepare(g, &objects[i], attempt, calls + n, targets + n);
		if (n == 1)
			rc[0] = cfs_call_target(g->c, targets[0], &calls[0]);
		else if (n)
			cfs_call_targets(g->c, targets, calls, rc, n);
		for (unsigned k = first; k < i; k++) {
			struct object *obj = &objects[k];

			if (obj->rc != -EAGAIN)
				continue;
			judge(g, obj, rc + at, attempt);
			at += obj->write.n_calls;
			left |= obj->rc == -EAGAIN;
		}
	}
	return left;
}

static void write_remaining(struct cfs_data_ctx *g, struct object *objects, unsigned n, unsigned attempt)
{
	for (; write_once(g, objects, n, attempt) && !give_up(objects, n); attempt++)
		usleep((unsigned)cfs_backoff_nth(2 * attempt, 1, 500) * 1000);
}

/* one extent per piece; j->n_ext counts them already */
static int add_extents(const struct cfs_data_objects *o, const struct object *obj, uint32_t at)
{
	struct cfs_data_job *j = obj->job;

	if (j->n_ext > j->cap_ext) {
		struct cfs_extent *ext = realloc(j->ext, j->n_ext * sizeof(*ext));

		if (!ext)
			return -ENOMEM;
		j->ext = ext;
		j->cap_ext = j->n_ext;
	}
	j->map_epoch = cfs_data_older_epoch(j->map_epoch, obj->write.map_epoch);
	for (uint32_t i = 0; i < obj->n; i++) {
		const struct piece *p = &o->pieces[obj->first + i];

		j->ext[at + i] = (struct cfs_extent){
			.file_off = cfs_cpu_to_le64(p->off), .len = cfs_cpu_to_le32(p->len),
			.obj_off = cfs_cpu_to_le32(p->obj_off), .oid = obj->write.oid, .obj_len = cfs_cpu_to_le32(obj->len),
		};
	}
	return 0;
}

uint32_t cfs_data_objects_ready(struct cfs_data_objects *o, struct cfs_data_job *j, uint64_t min_bytes, uint64_t *ret_end)
{
	uint32_t at = j->n_ext, n = 0;
	uint64_t bytes = 0;

	for (unsigned i = o->n_settled; i < o->n_objects; i++) {
		at -= o->objects[i].n;
		bytes += i < o->n_written ? o->objects[i].len : 0;
	}
	if (bytes < min_bytes)
		return 0;
	for (; o->n_settled < o->n_written; o->n_settled++) {
		const struct object *obj = &o->objects[o->n_settled];
		const struct piece *last = &o->pieces[obj->first + obj->n - 1];

		if (add_extents(o, obj, at))	/* no memory: perhaps at the end of the round */
			break;
		n = at += obj->n;
		*ret_end = last->off + last->len;
	}
	return n;
}

int cfs_data_object_put(struct cfs_data_ctx *g, uint64_t ino, enum cfs_pool_id layout, const void *buf, uint32_t len,
			struct cfs_extent *ret_ext, uint64_t *ret_map_epoch)
{
	bool coded = cfs_data_object_pool(layout, len) != CFS_POOL_REPLICATED;
	int err = cfs_target_check_writable(g->c);
	struct object *obj;

	if (err)
		return err;
	obj = malloc(sizeof(*obj) + (coded ? cfs_object_scratch_len(len) : 0));
	if (!obj)
		return -ENOMEM;
	*obj = (struct object){ .ino = ino, .data = (unsigned char *)(uintptr_t)buf, .len = len, .rc = -EAGAIN,
				.layout = layout, .scratch = (unsigned char *)(obj + 1) };
	if (coded)
		cfs_client_need_pool(g->c, layout);
	write_remaining(g, obj, 1, 0);
	*ret_ext = (struct cfs_extent){ .len = cfs_cpu_to_le32(len), .oid = obj->write.oid, .obj_len = cfs_cpu_to_le32(len) };
	*ret_map_epoch = obj->write.map_epoch;
	err = obj->rc;
	free(obj);
	return err;
}

void cfs_data_objects_write(struct cfs_data_objects *o)
{
	unsigned attempt = 0;

	send_ready(o, false);
	cfs_flight_finish(&o->flight);
	for (unsigned i = 0; i < o->n_objects; i++)
		if (o->objects[i].carrier != CARRIER_NONE) {
			judge(o->g, &o->objects[i], results(o, &o->objects[i]), 0);
			attempt = 1;
		}
	o->n_calls = 0;
	for (unsigned i = 0; i < o->n_objects; i++)
		if (o->objects[i].rc == -EAGAIN && o->objects[i].file.len)
			load_from_file(&o->objects[i], o->pieces[o->objects[i].first].off);
	/* what was not sent, and what could not be written where it was sent */
	write_remaining(o->g, o->objects, o->n_objects, attempt);
	/* an inode's pieces of this round are the last ones of its extents, in order */
	for (unsigned i = o->n_settled; i < o->n_objects;) {
		struct cfs_data_job *j = o->objects[i].job;
		uint32_t n = 0, at;
		unsigned k;

		for (k = i; k < o->n_objects && o->objects[k].job == j; k++)
			n += o->objects[k].n;
		at = j->n_ext - n;
		for (; i < k; i++) {
			if (!j->rc)
				j->rc = o->objects[i].rc;
			if (!j->rc)
				j->rc = add_extents(o, &o->objects[i], at);
			if (!j->rc)
				at += o->objects[i].n;
			else if (!o->objects[i].rc)
				cfs_object_delete(o->g->c, &o->objects[i].write.oid);
		}
		if (j->rc)
			j->n_ext = at;
	}
	round_reset(o);
}
