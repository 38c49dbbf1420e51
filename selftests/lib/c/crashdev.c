/* SPDX-License-Identifier: MIT */
/* crashdev.c - see crashdev.h. State: struct cfs_crashdev; one thread. */
#include "selftests/lib/c/crashdev.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>

#include "base/base.h"
#include "base/hash.h"
#include "dev/zones.h"
#include "ring/mailbox.h"
#include "selftests/lib/c/realdev.h"

#define TIMERS_MAX 64u
#define SECTOR 512u
#define NEVER UINT64_MAX

struct logged {
	enum cfs_dev_op op;
	uint64_t off, len;
	uint8_t *data; /* of a write */
	uint64_t id; /* of those bytes, in images */
	uint64_t submitted, completed, settled; /* events; settled: it is durable since */
	bool durable, atomic, refused;
	bool dropped; /* a failed flush may have lost it, whatever later flushes say */
};

/* in the image, behind each zone's capacity */
struct zone_mark {
	uint64_t written;
	uint64_t state;
};

struct pending {
	struct cfs_dev_req *req;
	uint64_t log; /* index, or NEVER */
	int refused;
};

struct cfs_crashdev {
	struct cfs_dev dev;
	struct cfs_clock clock;
	struct cfs_mailbox mailbox;
	struct cfs_timer mail_timer;
	struct cfs_zone_geometry g; /* n_zones 0: it has none */
	struct cfs_zones *zones;
	struct cfs_sparse *sparse; /* NULL: all of it is there */
	struct realdev *real;	/* does the same, or NULL */
	bool leads;		/* and it is this model, the newest, that it follows */
	struct cfs_image bytes;		/* as reads see them */
	struct cfs_image initial;	/* what the medium held at the beginning, */
	struct cfs_image cached;	/* and what reads saw then, if that was more: cfs_crashdev_start() */
	struct cfs_image firm;		/* `initial` after the first n_firm of the log, all durable at firm_at */
	uint64_t n_firm, firm_at;
	struct pending *pending;
	uint32_t n_pending, cap_pending;
	struct logged *log;
	uint64_t n_log, cap_log, events, writes;
	uint64_t n_settled;	/* the log's first ones, durable all */
	struct cfs_timer *timers[TIMERS_MAX];
	uint32_t n_timers;
	uint64_t now_ns, shuffle, random;
	bool forget;
	uint32_t fail_n[CFS_DEV_OPS];
	int fail_err[CFS_DEV_OPS];
	cfs_crashdev_judge_fn *judge;
	void *judge_arg;
	struct {	/* one job at a time */
		struct cfs_timer timer;
		void (*work)(void *arg), (*done)(void *arg);
		void *arg;
		bool working;
	} offload;
};

static struct cfs_crashdev *of(struct cfs_dev *dev)
{
	return cfs_container_of(dev, struct cfs_crashdev, dev);
}

static uint64_t next_random(uint64_t *s)
{
	*s += 0x9e3779b97f4a7c15ull;
	return cfs_hash_u64(*s);
}

/* ---- device ----------------------------------------------------------------------------- */

static bool writes(enum cfs_dev_op op)
{
	return op == CFS_DEV_WRITE || op == CFS_DEV_ZONE_APPEND;
}

static struct cfs_crashdev_verdict ask(struct cfs_crashdev *cd, struct cfs_crashdev_op op)
{
	op.blocking &= !cd->offload.working;
	return cd->judge ? cd->judge(cd->judge_arg, &op) : (struct cfs_crashdev_verdict){ 0 };
}

static uint64_t log_add(struct cfs_crashdev *cd, enum cfs_dev_op op, uint64_t off, uint64_t len,
			bool durable)
{
	struct logged *l;

	if (cd->forget)
		return NEVER;
	if (cd->n_log == cd->cap_log) {
		cd->cap_log = cd->cap_log ? cd->cap_log * 2 : 256;
		cd->log = realloc(cd->log, cd->cap_log * sizeof(*cd->log));
		CFS_ASSERT(cd->log);
	}
	l = &cd->log[cd->n_log];
	*l = (struct logged){ .op = op,
			      .off = off,
			      .len = len,
			      .submitted = ++cd->events,
			      .completed = NEVER,
			      .settled = NEVER,
			      .durable = durable,
			      .atomic = cfs_dev_can_atomic(&cd->dev.info, off, len) };
	if (writes(op)) {
		l->data = malloc(len);
		l->id = cfs_image_id();
		CFS_ASSERT(l->data);
	}
	return cd->n_log++;
}

/* a flush makes durable what was complete when it was submitted; of zones, what changes their state is so by itself */
static void log_end(struct cfs_crashdev *cd, uint64_t log)
{
	struct logged *l = &cd->log[log];

	l->completed = ++cd->events;
	if (l->durable || !l->data)
		l->settled = l->completed;
	for (uint64_t i = cd->n_settled; i < log && l->op == CFS_DEV_FLUSH; i++)
		if (cd->log[i].completed < l->submitted && cd->log[i].settled == NEVER)
			cd->log[i].settled = l->completed;
	while (cd->n_settled < cd->n_log && (cd->log[cd->n_settled].settled != NEVER || cd->log[cd->n_settled].refused))
		cd->n_settled++;
}

/* ---- zones ------------------------------------------------------------------------------- */

static uint64_t mark_off(const struct cfs_crashdev *cd, uint64_t zone)
{
	return zone * cd->g.zone_bytes + cd->g.zone_capacity;
}

static struct zone_mark mark_get(const struct cfs_crashdev *cd, const struct cfs_image *im, uint64_t zone)
{
	struct zone_mark m;

	memcpy(&m, im->bytes + mark_off(cd, zone), sizeof(m));
	return m;
}

static void mark_set(const struct cfs_crashdev *cd, struct cfs_image *im, uint64_t zone, struct zone_mark m)
{
	uint64_t len = cfs_min(CFS_IMAGE_PAGE, cd->g.zone_bytes - cd->g.zone_capacity);

	/* nothing else is there: what it says is its name */
	memcpy(cfs_image_change(im, mark_off(cd, zone), len, 1ull << 63 | m.written << 8 | m.state), &m, sizeof(m));
}

static void mark_put(struct cfs_crashdev *cd, uint64_t zone)
{
	struct cfs_zone z;

	CFS_ASSERT(cfs_zones_report(cd->zones, zone * cd->g.zone_bytes, &z, 1) == 1);
	mark_set(cd, &cd->bytes, zone, (struct zone_mark){ cfs_zones_written(cd->zones, (uint32_t)zone), z.state });
}

static struct cfs_zones *zones_from(struct cfs_crashdev *cd, const struct cfs_image *im)
{
	struct cfs_zones *zones = NULL;

	CFS_ASSERT(!cfs_zones_create(&cd->g, cd->dev.info.write_unit, &zones));
	for (uint32_t i = 0; i < cd->g.n_zones; i++) {
		const struct zone_mark mark = mark_get(cd, im, i), *m = &mark;

		if (m->state == CFS_ZONE_FULL)
			cfs_zones_change(zones, CFS_DEV_ZONE_FINISH, i * cd->g.zone_bytes);
		cfs_zones_cut(zones, i, m->written);
		if (m->state > CFS_ZONE_FULL)
			cfs_zones_fail(zones, i, (enum cfs_zone_state)m->state);
	}
	return zones;
}

void cfs_crashdev_zone_fail(struct cfs_crashdev *cd, uint32_t zone, enum cfs_zone_state state)
{
	cfs_zones_fail(cd->zones, zone, state);
	mark_put(cd, zone);
}

const struct cfs_zone_geometry *cfs_crashdev_zones(const struct cfs_crashdev *cd)
{
	return cd->zones ? &cd->g : NULL;
}

/* what the zones say to a request that is carried out; *at: where its bytes go */
static int zone_step(struct cfs_crashdev *cd, enum cfs_dev_op op, uint64_t off, uint64_t len, bool ok,
		     uint64_t *at)
{
	int rc = -EINVAL;

	if (!cd->zones || op == CFS_DEV_READ || op == CFS_DEV_FLUSH)
		return 0;
	if (writes(op))
		rc = cfs_zones_end(cd->zones, op, off, len, ok, at);
	else if (op > CFS_DEV_DISCARD)
		rc = ok ? cfs_zones_change(cd->zones, op, off) : 0;
	mark_put(cd, off / cd->g.zone_bytes);
	return rc;
}

static int zone_begin(struct cfs_crashdev *cd, enum cfs_dev_op op, uint64_t off)
{
	return cd->zones && writes(op) ? cfs_zones_begin(cd->zones, op, off) : 0;
}

/* ---- requests ---------------------------------------------------------------------------- */

static int cd_submit(struct cfs_dev *dev, struct cfs_dev_req *req)
{
	struct cfs_crashdev *cd = of(dev);
	uint64_t log = NEVER, at = 0;

	CFS_ASSERT(!cfs_dev_check(dev, req));
	if (writes(req->op) || req->op == CFS_DEV_FLUSH || req->op > CFS_DEV_DISCARD)
		log = log_add(cd, req->op, req->offset, req->len, req->flags & CFS_DEV_DURABLE);
	if (writes(req->op)) {
		cd->writes++;
		for (uint32_t i = 0; i < req->iovcnt && log != NEVER; i++) {
			memcpy(cd->log[log].data + at, req->iov[i].iov_base, req->iov[i].iov_len);
			at += req->iov[i].iov_len;
		}
	}
	if (cd->n_pending == cd->cap_pending) {
		cd->cap_pending = cd->cap_pending ? cd->cap_pending * 2 : 64;
		cd->pending = realloc(cd->pending, cd->cap_pending * sizeof(*cd->pending));
		CFS_ASSERT(cd->pending);
	}
	cd->pending[cd->n_pending++] =
		(struct pending){ req, log, zone_begin(cd, req->op, req->offset) };
	return 0;
}

/* what the file system below says */
static int sparse_step(struct cfs_crashdev *cd, enum cfs_dev_op op, uint64_t off, uint64_t len)
{
	if (op == CFS_DEV_WRITE || op == CFS_DEV_RESERVE)
		return cfs_sparse_take(cd->sparse, off, len);
	if (op == CFS_DEV_DISCARD)
		cfs_sparse_give(cd->sparse, off, len);
	else if (op == CFS_DEV_ROOM)
		cfs_sparse_room(cd->sparse, &cd->dev.room);
	return 0;
}

static int cd_reserved_sync(struct cfs_dev *dev, uint64_t offset, uint64_t len)
{
	return of(dev)->sparse ? cfs_sparse_has(of(dev)->sparse, offset, len) : -EOPNOTSUPP;
}

void cfs_crashdev_sparse(struct cfs_crashdev *cd, struct cfs_sparse *sparse)
{
	cd->sparse = sparse;
	cd->dev.info.flags |= CFS_DEV_F_SPARSE;
}

/* what the device makes of it. 0, or the error */
static int outcome(struct cfs_crashdev *cd, struct pending *p, int refusal, uint64_t *at)
{
	const struct cfs_dev_req *req = p->req;
	int rc = refusal, zone = p->refused;

	if (cd->fail_n[req->op]) {
		cd->fail_n[req->op]--;
		rc = cd->fail_err[req->op];
	}
	if (!rc && cd->sparse)
		rc = sparse_step(cd, req->op, req->offset, req->len);
	if (!zone)
		zone = zone_step(cd, req->op, req->offset, req->len, !rc, at);
	rc = rc ? rc : zone;
	if (rc && p->log != NEVER && !cd->forget)
		cd->log[p->log].refused = cd->zones || refusal; /* nothing of it has arrived */
	return rc;
}

/* the real device below knows nothing of zones that the test has let fail */
static bool alive(struct cfs_crashdev *cd, enum cfs_dev_op op, uint64_t offset)
{
	struct cfs_zone z;

	if (!cd->zones || op == CFS_DEV_FLUSH)
		return true;
	CFS_ASSERT(cfs_zones_report(cd->zones, offset / cd->g.zone_bytes * cd->g.zone_bytes, &z, 1) == 1);
	return z.state != CFS_ZONE_OFFLINE && (z.state != CFS_ZONE_READONLY || op == CFS_DEV_READ);
}

/* what came from a real device where nothing was ever written is no better than what the model makes up */
static void hide_unwritten(struct cfs_crashdev *cd, const struct cfs_dev_req *req)
{
	uint64_t at = req->offset;

	for (uint32_t i = 0; i < req->iovcnt && cd->zones; i++, at += req->iov[i - 1].iov_len)
		CFS_ASSERT(!cfs_zones_read(cd->zones, at, req->iov[i].iov_base, req->iov[i].iov_len));
}

/* much is written again as it was, when a store is opened: nothing has changed then */
static void put(struct cfs_crashdev *cd, uint64_t at, const void *buf, uint64_t len)
{
	if (memcmp(cd->bytes.bytes + at, buf, len))
		memcpy(cfs_image_change(&cd->bytes, at, len, 0), buf, len);
}

static void misread(const struct cfs_crashdev_verdict *v, uint64_t offset, uint8_t *buf,
		    uint64_t len)
{
	if (v->wrong_bits && v->wrong_offset - offset < len)
		buf[v->wrong_offset - offset] ^= v->wrong_bits;
}

static bool is_overtaken(const struct cfs_crashdev *cd, struct pending p)
{
	if (p.req->op != CFS_DEV_FLUSH || p.log == NEVER || cd->forget)
		return false;
	for (const struct logged *l = cd->log + cd->n_settled; l < cd->log + cd->n_log; l++)
		if (l->completed != NEVER && l->completed > cd->log[p.log].submitted && l->settled == NEVER)
			return true;
	return false;
}

static void drop_cache(struct cfs_crashdev *cd)
{
	for (uint64_t i = cd->n_settled; i < cd->n_log; i++)
		cd->log[i].dropped |= cd->log[i].completed != NEVER && cd->log[i].settled == NEVER;
}

static void complete(struct cfs_crashdev *cd, struct pending p)
{
	struct cfs_dev_req *req = p.req;
	uint64_t at = req->offset, in = 0, begin;
	const struct cfs_crashdev_verdict v =
		ask(cd, (struct cfs_crashdev_op){ req->op, at, req->len, false, is_overtaken(cd, p) });

	if (cd->leads && alive(cd, req->op, at))
		realdev_before(cd->real, req->op, at, req->len);
	req->result = outcome(cd, &p, v.applied ? 0 : v.err, &at);
	if (req->result) {
		if (req->op == CFS_DEV_FLUSH)
			drop_cache(cd);
		req->done(req);
		return;
	}
	req->ret_offset = begin = at;
	if (req->op == CFS_DEV_READ || writes(req->op)) {
		for (uint32_t i = 0; i < req->iovcnt; i++) {
			void *buf = req->iov[i].iov_base;
			size_t len = req->iov[i].iov_len;

			/* nobody may touch a buffer that is being written */
			CFS_ASSERT(req->op == CFS_DEV_READ || p.log == NEVER || cd->forget ||
				   !memcmp(cd->log[p.log].data + in, buf, len));
			if (writes(req->op))
				put(cd, at, buf, len);
			else
				memcpy(buf, cd->bytes.bytes + at, len);
			if (req->op == CFS_DEV_READ && cd->zones && !req->result)
				req->result = cfs_zones_read(cd->zones, at, buf, len);
			if (req->op == CFS_DEV_READ)
				misread(&v, at, buf, len);
			at += len;
			in += len;
		}
	} else if (req->op == CFS_DEV_DISCARD) {
		/* anything may be there afterwards */
		memset(cfs_image_change(&cd->bytes, req->offset, req->len, 0), 0xdc, req->len);
	}
	if (cd->leads && !req->result) {
		realdev_do(cd->real, req, begin);
		if (req->op == CFS_DEV_READ)
			hide_unwritten(cd, req);
	}
	req->result = req->result ? req->result : (int64_t)req->len;
	if (p.log != NEVER && req->result >= 0 && !cd->forget)
		log_end(cd, p.log);
	if (v.err)
		req->result = v.err;
	req->done(req);
}

/* a blocking request: all at once */
static int sync_op(struct cfs_crashdev *cd, enum cfs_dev_op op, uint64_t offset, const void *buf,
		   uint32_t len)
{
	const struct cfs_crashdev_verdict v =
		ask(cd, (struct cfs_crashdev_op){ op, offset, len, true, false });
	uint64_t log, at = offset;
	int rc;

	if (v.err && !v.applied)
		return v.err;
	CFS_ASSERT(!((offset | len) & (cd->dev.info.write_unit - 1)) &&
		   offset + len <= cd->dev.info.size_bytes);
	if (cd->fail_n[op]) {
		cd->fail_n[op]--;
		return cd->fail_err[op];
	}
	rc = cd->sparse ? sparse_step(cd, op, offset, len) : 0;
	if (!rc && cd->leads && alive(cd, op, offset))
		realdev_before(cd->real, op, offset, len);
	if (!rc)
		rc = zone_begin(cd, op, offset);
	if (!rc)
		rc = zone_step(cd, op, offset, len, true, &at);
	if (rc)
		return rc;
	log = log_add(cd, op, offset, len, true);
	if (writes(op))
		put(cd, offset, buf, len);
	if (log != NEVER) {
		if (writes(op))
			memcpy(cd->log[log].data, buf, len);
		log_end(cd, log);
	}
	cd->writes += writes(op);
	if (cd->leads)
		realdev_sync(cd->real, op, offset, (void *)(uintptr_t)buf, len);
	return v.err;
}

static int cd_write_sync(struct cfs_dev *dev, uint64_t offset, const void *buf, uint32_t len)
{
	return sync_op(of(dev), CFS_DEV_WRITE, offset, buf, len);
}

static int cd_zone_sync(struct cfs_dev *dev, enum cfs_dev_op op, uint64_t offset)
{
	return sync_op(of(dev), op, offset, NULL, 0);
}

static int cd_flush_sync(struct cfs_dev *dev)
{
	return sync_op(of(dev), CFS_DEV_FLUSH, 0, NULL, 0);
}

static int cd_zone_report(struct cfs_dev *dev, uint64_t offset, struct cfs_zone *zones, uint32_t n)
{
	const int err =
		ask(of(dev), (struct cfs_crashdev_op){ CFS_CRASHDEV_REPORT, offset, 0, true, false }).err;

	return err ? err : cfs_zones_report(of(dev)->zones, offset, zones, n);
}

static int cd_read_sync(struct cfs_dev *dev, uint64_t offset, void *buf, uint32_t len)
{
	const struct cfs_crashdev_verdict v =
		ask(of(dev), (struct cfs_crashdev_op){ CFS_DEV_READ, offset, len, true, false });

	if (v.err)
		return v.err;
	CFS_ASSERT(!((offset | len) & (dev->info.write_unit - 1)) &&
		   offset + len <= dev->info.size_bytes);
	memcpy(buf, of(dev)->bytes.bytes + offset, len);
	if (of(dev)->leads && alive(of(dev), CFS_DEV_READ, offset)) {
		realdev_before(of(dev)->real, CFS_DEV_READ, offset, len);
		realdev_sync(of(dev)->real, CFS_DEV_READ, offset, buf, len);
	}
	misread(&v, offset, buf, len);
	return of(dev)->zones ? cfs_zones_read(of(dev)->zones, offset, buf, len) : 0;
}

static void cd_mem_add(struct cfs_dev *dev, void *base, size_t len)
{
	if (of(dev)->real)
		realdev_mem(of(dev)->real, base, len, true);
}

static void cd_mem_del(struct cfs_dev *dev, void *base)
{
	if (of(dev)->real)
		realdev_mem(of(dev)->real, base, 0, false);
}

static void cd_close(struct cfs_dev *dev)
{
	(void)dev;
}

static const struct cfs_dev_ops cd_ops = {
	.name = "crashdev",
	.version = CFS_DEV_OPS_VERSION,
	.submit = cd_submit,
	.write_sync = cd_write_sync,
	.read_sync = cd_read_sync,
	.zone_report = cd_zone_report,
	.zone_sync = cd_zone_sync,
	.flush_sync = cd_flush_sync,
	.reserved_sync = cd_reserved_sync,
	.mem_add = cd_mem_add,
	.mem_del = cd_mem_del,
	.close = cd_close,
};

/* ---- clock ------------------------------------------------------------------------------ */

static struct cfs_crashdev *of_clock(struct cfs_clock *clock)
{
	return cfs_container_of(clock, struct cfs_crashdev, clock);
}

static uint64_t ck_now(struct cfs_clock *clock)
{
	return of_clock(clock)->now_ns;
}

static void ck_cancel(struct cfs_clock *clock, struct cfs_timer *timer)
{
	struct cfs_crashdev *cd = of_clock(clock);

	if (!timer->heap_pos)
		return;
	CFS_ASSERT(cd->timers[timer->heap_pos - 1] == timer);
	cd->timers[timer->heap_pos - 1] = cd->timers[--cd->n_timers];
	cd->timers[timer->heap_pos - 1]->heap_pos = timer->heap_pos;
	timer->heap_pos = 0;
}

static void ck_set(struct cfs_clock *clock, struct cfs_timer *timer, uint64_t deadline_ns)
{
	struct cfs_crashdev *cd = of_clock(clock);

	ck_cancel(clock, timer);
	CFS_ASSERT(cd->n_timers < TIMERS_MAX && timer->fn);
	timer->deadline_ns = deadline_ns;
	cd->timers[cd->n_timers++] = timer;
	timer->heap_pos = cd->n_timers;
}

static uint64_t ck_random(struct cfs_clock *clock)
{
	return next_random(&of_clock(clock)->random);
}

static void ck_deliver(struct cfs_timer *timer)
{
	cfs_mailbox_deliver(&cfs_container_of(timer, struct cfs_crashdev, mail_timer)->mailbox);
}

static void ck_post(struct cfs_clock *clock, struct cfs_mail *mail)
{
	struct cfs_crashdev *cd = of_clock(clock);

	cfs_mailbox_put(&cd->mailbox, mail);
	cd->mail_timer.fn = ck_deliver;
	ck_set(clock, &cd->mail_timer, cd->now_ns);
}

static void ck_work(struct cfs_timer *timer)
{
	struct cfs_crashdev *cd = cfs_container_of(timer, struct cfs_crashdev, offload.timer);

	cd->offload.working = true;
	cd->offload.work(cd->offload.arg);
	cd->offload.working = false;
	cd->offload.done(cd->offload.arg);
}

static int ck_offload(struct cfs_clock *clock, void (*work)(void *arg), void (*done)(void *arg),
		      void *arg)
{
	struct cfs_crashdev *cd = of_clock(clock);

	CFS_ASSERT(!cfs_timer_armed(&cd->offload.timer));
	cd->offload.timer.fn = ck_work;
	cd->offload.work = work;
	cd->offload.done = done;
	cd->offload.arg = arg;
	ck_set(clock, &cd->offload.timer, cd->now_ns + 30000);
	return 0;
}

static const struct cfs_clock_ops ck_ops = {
	.name = "crashdev",
	.version = CFS_CLOCK_OPS_VERSION,
	.boot_ns = ck_now,
	.real_ns = ck_now,
	.timer_set = ck_set,
	.timer_cancel = ck_cancel,
	.random = ck_random,
	.offload = ck_offload,
	.post = ck_post,
};

/* ---- running ---------------------------------------------------------------------------- */

static struct cfs_timer *earliest(const struct cfs_crashdev *cd)
{
	struct cfs_timer *t = NULL;

	for (uint32_t i = 0; i < cd->n_timers; i++)
		if (!t || cd->timers[i]->deadline_ns < t->deadline_ns)
			t = cd->timers[i];
	return t;
}

bool cfs_crashdev_turn(struct cfs_crashdev *cd)
{
	struct cfs_timer *t = earliest(cd);
	uint32_t i = 0;

	if (t && t->deadline_ns <= cd->now_ns) {
		ck_cancel(&cd->clock, t);
		t->fn(t);
		return true;
	}
	if (cd->n_pending) {
		struct pending p;

		if (cd->shuffle)
			i = (uint32_t)(next_random(&cd->shuffle) % cd->n_pending);
		p = cd->pending[i];
		cd->n_pending--;
		memmove(cd->pending + i, cd->pending + i + 1,
			(cd->n_pending - i) * sizeof(*cd->pending));
		cd->now_ns += 10000;
		complete(cd, p);
		return true;
	}
	if (!t)
		return false;
	cd->now_ns = t->deadline_ns;
	return true;
}

static uint64_t zone_written(void *arg, uint32_t zone, bool *ret_full)
{
	struct cfs_crashdev *cd = arg;
	struct cfs_zone z;

	CFS_ASSERT(cfs_zones_report(cd->zones, zone * cd->g.zone_bytes, &z, 1) == 1);
	*ret_full = z.state == CFS_ZONE_FULL;
	return cfs_zones_written(cd->zones, zone);
}

static struct cfs_crashdev *leader;	/* there is one real device, and several models at a time */

static void real_begin(struct cfs_crashdev *cd)
{
	const struct realdev_model m = {
		.g = cd->zones ? &cd->g : NULL, .image = cd->bytes.bytes, .written = zone_written, .arg = cd,
		.size_bytes = cd->dev.info.size_bytes,
	};

	cd->real = realdev_get();
	if (!cd->real)
		return;
	if (leader)
		leader->leads = false;
	leader = cd;
	cd->leads = true;
	realdev_begin(cd->real, &m, &cd->dev.info);
}

/* Fills a new image. Most of a device is zeros, and copying them would dominate a store's tests. */
static void load_sparse(struct cfs_image *im, const uint8_t *bytes)
{
	static const uint8_t zeros[CFS_IMAGE_PAGE];
	const uint64_t id = cfs_image_id();

	for (uint64_t at = 0; at < im->size; at += CFS_IMAGE_PAGE) {
		const uint64_t len = cfs_min(CFS_IMAGE_PAGE, im->size - at);

		if (memcmp(bytes + at, zeros, len))
			memcpy(cfs_image_change(im, at, len, id), bytes + at, len);
	}
}

static struct cfs_crashdev *create(uint64_t size_bytes, const uint8_t *image, uint64_t seed)
{
	struct cfs_crashdev *cd = calloc(1, sizeof(*cd));

	CFS_ASSERT(cd);
	cfs_image_init(&cd->bytes, size_bytes);
	cfs_image_init(&cd->initial, size_bytes);
	if (image) {
		load_sparse(&cd->bytes, image);
		cfs_image_copy(&cd->initial, &cd->bytes);
	}
	cd->dev.ops = &cd_ops;
	cd->dev.info = (struct cfs_dev_info){
		.size_bytes = size_bytes,
		.write_unit = 512,
		.mem_align = 512,
		.max_io = 8u << 20,
		.flags = CFS_DEV_F_VOLATILE,
		.model = "crashdev",
	};
	cd->clock.ops = &ck_ops;
	cfs_crashdev_reseed(cd, seed);
	return cd;
}

void cfs_crashdev_reseed(struct cfs_crashdev *cd, uint64_t seed)
{
	cd->now_ns = CFS_NSEC_PER_SEC;
	cd->shuffle = seed;
	cd->random = seed + 1;
}

void cfs_crashdev_judge(struct cfs_crashdev *cd, cfs_crashdev_judge_fn *judge, void *arg)
{
	cd->judge = judge;
	cd->judge_arg = arg;
}

struct cfs_crashdev *cfs_crashdev_create(uint64_t size_bytes, const uint8_t *image, uint64_t seed)
{
	struct cfs_crashdev *cd = create(size_bytes, image, seed);

	real_begin(cd);
	return cd;
}

struct cfs_crashdev *cfs_crashdev_create_zoned(const struct cfs_zone_geometry *g, const uint8_t *image,
					       uint64_t seed)
{
	struct cfs_crashdev *cd = create(g->zone_bytes * g->n_zones, image, seed);

	CFS_ASSERT(g->zone_bytes - g->zone_capacity >= sizeof(struct zone_mark));
	cd->g = *g;
	cd->zones = zones_from(cd, &cd->bytes);
	cfs_zones_info(cd->zones, &cd->dev.info);
	real_begin(cd);
	return cd;
}

static void log_free(struct cfs_crashdev *cd)
{
	for (uint64_t i = 0; i < cd->n_log; i++)
		free(cd->log[i].data);
	free(cd->log);
	cd->log = NULL;
	cd->n_log = cd->cap_log = cd->n_settled = cd->n_firm = 0;
}

void cfs_crashdev_destroy(struct cfs_crashdev *cd)
{
	if (!cd)
		return;
	if (leader == cd)
		leader = NULL;
	log_free(cd);
	cfs_zones_destroy(cd->zones);
	free(cd->pending);
	cfs_image_fini(&cd->initial);
	cfs_image_fini(&cd->cached);
	cfs_image_fini(&cd->firm);
	cfs_image_fini(&cd->bytes);
	free(cd);
}

void cfs_crashdev_forget(struct cfs_crashdev *cd)
{
	cd->forget = true;
	log_free(cd);
}

void cfs_crashdev_start(struct cfs_crashdev *cd, const struct cfs_image *image, const struct cfs_image *medium)
{
	ck_cancel(&cd->clock, &cd->offload.timer);
	CFS_ASSERT(!cd->n_timers);
	cd->n_pending = 0;
	cfs_image_copy(&cd->bytes, image ? image : &cd->bytes);
	log_free(cd);
	cd->forget = !medium;
	if (medium) {
		if (!cd->cached.bytes)
			cfs_image_init(&cd->cached, cd->bytes.size);
		cfs_image_copy(&cd->cached, &cd->bytes);
		cfs_image_copy(&cd->initial, medium);
	}
	if (cd->zones) {
		cfs_zones_destroy(cd->zones);
		cd->zones = zones_from(cd, &cd->bytes);
	}
	if (cd->real)
		real_begin(cd);
}

struct cfs_dev *cfs_crashdev_dev(struct cfs_crashdev *cd)
{
	return &cd->dev;
}

struct cfs_clock *cfs_crashdev_clock(struct cfs_crashdev *cd)
{
	return &cd->clock;
}

uint32_t cfs_crashdev_pending(const struct cfs_crashdev *cd)
{
	return cd->n_pending;
}

uint8_t *cfs_crashdev_bytes(struct cfs_crashdev *cd)
{
	cd->bytes.loose = true;
	return cd->bytes.bytes;
}

const struct cfs_image *cfs_crashdev_held(const struct cfs_crashdev *cd)
{
	return &cd->bytes;
}

void cfs_crashdev_fail(struct cfs_crashdev *cd, enum cfs_dev_op op, uint32_t n, int err)
{
	CFS_ASSERT(op < CFS_DEV_OPS && err < 0);
	cd->fail_n[op] = n;
	cd->fail_err[op] = err;
}

uint64_t cfs_crashdev_now(const struct cfs_crashdev *cd)
{
	return cd->events;
}

uint64_t cfs_crashdev_writes(const struct cfs_crashdev *cd)
{
	return cd->writes;
}

bool cfs_crashdev_is_durable(const struct cfs_crashdev *cd, uint64_t offset)
{
	for (uint64_t i = cd->n_log; i-- > 0;)
		if (cd->log[i].data && offset - cd->log[i].off < cd->log[i].len)
			return cd->log[i].settled != NEVER && !cd->log[i].dropped;
	return true;
}

/* ---- the cut ---------------------------------------------------------------------------- */

/* sectors of one write that has not become durable */
static void tear(const struct logged *l, uint64_t luck, struct cfs_image *out)
{
	uint64_t rnd = luck;
	/* often a beginning, sometimes any sectors */
	uint64_t cut = next_random(&rnd) % (l->len / SECTOR + 1);

	for (uint64_t s = 0; s < l->len / SECTOR; s++)
		if (luck & 1 ? s < cut : next_random(&rnd) & 1)
			memcpy(cfs_image_change(out, l->off + s * SECTOR, SECTOR, l->id), l->data + s * SECTOR, SECTOR);
}

static void arrive(const struct logged *l, struct cfs_image *out)
{
	memcpy(cfs_image_change(out, l->off, l->len, l->id), l->data, l->len);
}

static void zone_end(const struct cfs_crashdev *cd, struct cfs_image *out, uint32_t zone, uint64_t written, bool full)
{
	if (mark_get(cd, out, zone).state <= CFS_ZONE_FULL)
		mark_set(cd, out, zone, (struct zone_mark){ written, full || written == cd->g.zone_capacity ? CFS_ZONE_FULL :
								     written				    ? CFS_ZONE_CLOSED :
												      CFS_ZONE_EMPTY });
}

/* what is left of one zone: all that was durable, and a beginning of what followed; from entry `from` of the log on */
static void zone_image(struct cfs_crashdev *cd, uint64_t when, enum cfs_crash_mode mode, uint64_t *rnd,
		       uint32_t zone, uint64_t from, struct cfs_image *out)
{
	const uint64_t start = zone * cd->g.zone_bytes, unit = cd->dev.info.write_unit;
	const struct zone_mark m = mark_get(cd, out, zone);
	uint64_t firm = m.written, at = firm, since = from, cut;
	bool full = m.state == CFS_ZONE_FULL;

	for (uint64_t i = from; i < cd->n_log && cd->log[i].submitted <= when; i++) {
		const struct logged *l = &cd->log[i];

		if (l->op == CFS_DEV_FLUSH || l->refused || l->off / cd->g.zone_bytes != zone)
			continue;
		if (l->data) {
			arrive(l, out);
			at = l->off + l->len - start;
			firm = l->settled <= when ? at : firm;
			continue;
		}
		if (l->completed > when &&
		    (mode == CFS_CRASH_NONE || (mode != CFS_CRASH_ALL && next_random(rnd) & 1)))
			continue;
		full = l->op == CFS_DEV_ZONE_FINISH;
		if (l->op == CFS_DEV_ZONE_RESET) {
			firm = at = 0;
			since = i;
		}
	}
	cut = mode == CFS_CRASH_NONE ? firm :
	      mode == CFS_CRASH_ALL  ? at :
				       firm + next_random(rnd) % ((at - firm) / unit + 1) * unit;
	/* the cut falls between requests, or in none that is atomic */
	for (uint64_t i = since; i < cd->n_log && cd->log[i].submitted <= when; i++) {
		const struct logged *l = &cd->log[i];

		if (l->data && !l->refused && l->off / cd->g.zone_bytes == zone && l->off - start >= firm &&
		    l->off - start < cut && cut < l->off - start + l->len &&
		    (mode == CFS_CRASH_SUBSET || l->atomic))
			cut = l->off - start;
	}
	zone_end(cd, out, zone, cut, full);
}

/*
 * Zones whose last bytes were only in the cache at the beginning: there for good once a flush has completed. Until
 * then the write pointer hides them, unless something durable follows in the same zone.
 */
static void cached_image(struct cfs_crashdev *cd, uint64_t when, struct cfs_image *out)
{
	bool flushed = false;

	for (uint64_t i = 0; i < cd->n_log; i++)
		flushed |= cd->log[i].op == CFS_DEV_FLUSH && cd->log[i].completed <= when;
	cfs_image_copy(out, &cd->cached);
	for (uint32_t z = 0; z < cd->g.n_zones && !flushed; z++)
		mark_set(cd, out, z, mark_get(cd, &cd->initial, z));
}

/* the beginning of the log that had become durable: later cuts start from there */
static void firm_image(struct cfs_crashdev *cd, uint64_t when)
{
	if (!cd->firm.bytes)
		cfs_image_init(&cd->firm, cd->bytes.size);
	if (!cd->n_firm || when < cd->firm_at) {
		cfs_image_copy(&cd->firm, &cd->initial);
		cd->n_firm = 0;
	}
	cd->firm_at = when;
	for (; cd->n_firm < cd->n_log && cd->log[cd->n_firm].submitted <= when; cd->n_firm++) {
		const struct logged *l = &cd->log[cd->n_firm];
		uint32_t zone = cd->zones ? (uint32_t)(l->off / cd->g.zone_bytes) : 0;

		if (l->op == CFS_DEV_FLUSH || l->refused)
			continue;
		if (l->settled > when)
			break;
		if (l->data)
			arrive(l, &cd->firm);
		if (cd->zones)
			zone_end(cd, &cd->firm, zone,
				 l->data			  ? l->off + l->len - zone * cd->g.zone_bytes :
				 l->op == CFS_DEV_ZONE_RESET ? 0 :
								    mark_get(cd, &cd->firm, zone).written,
				 l->op == CFS_DEV_ZONE_FINISH);
	}
}

void cfs_crashdev_image(struct cfs_crashdev *cd, uint64_t when, enum cfs_crash_mode mode,
			uint64_t seed, struct cfs_image *out)
{
	uint64_t rnd = seed, from = 0;

	CFS_ASSERT(!cd->forget);
	if (cd->zones && cd->cached.bytes) {
		cached_image(cd, when, out);
	} else {
		firm_image(cd, when);
		cfs_image_copy(out, &cd->firm);
		from = cd->n_firm;
	}
	for (uint32_t z = 0; z < cd->g.n_zones; z++)
		zone_image(cd, when, mode, &rnd, z, from, out);
	for (uint64_t i = from; i < cd->n_log && cd->log[i].submitted <= when && !cd->zones; i++) {
		const struct logged *l = &cd->log[i];
		uint64_t luck = next_random(&rnd);

		if (!l->data || l->refused)
			continue;
		if (l->settled <= when || mode == CFS_CRASH_ALL || (mode == CFS_CRASH_SUBSET && luck & 1) ||
		    (mode == CFS_CRASH_TORN && l->atomic && luck & 2))
			arrive(l, out);
		else if (mode == CFS_CRASH_TORN && !l->atomic)
			tear(l, luck, out);
	}
}
