// SPDX-License-Identifier: MIT
/* engine.c - splits reads into pieces, sends the local ones, and waits for events. See engine.h. */
#include "client/core/placement.h"
#include "client/data/read/plan.h"
#include "client/data/read/engine_i.h"

#include <sys/epoll.h>
#include <sys/timerfd.h>
#include <unistd.h>

#define TICK_NS (250 * CFS_NSEC_PER_MSEC)
#define EVENTS_MAX 16
#define RING_MIN 256u

enum event { EVENT_WAKE = CFS_ENGINE_LANES, EVENT_TIMER, EVENT_RING };

/* ---- submitting ---- */

/* Does the ring take @n more requests? Its completion queue then has room for them too. */
static bool ring_has_room(const struct cfs_engine *e, unsigned n)
{
	return e->n_local + n <= e->ring.sq.ring_entries;
}

static bool queue_local(struct cfs_engine *e, struct cfs_piece *piece,
			const struct cfs_stored_range *range, void *dst)
{
	struct cfs_local_read *rd = &piece->local;

	if (!e->has_ring || range->stored_len < CFS_LOCAL_OBJECT_MIN ||
	    !cfs_local_begin(e->g, range, dst, rd))
		return false;
	piece->n_parts = cfs_local_device_parts(rd->device, rd->len);
	piece->failed = false;
	if (!ring_has_room(e, piece->n_parts) ||
	    (rd->device->nsid && !(e->ring.flags & IORING_SETUP_SQE128))) {
		cfs_local_abandon(e->g, rd);
		return false;
	}
	for (unsigned i = 0; i < piece->n_parts; i++) {
		struct io_uring_sqe *sqe = io_uring_get_sqe(&e->ring);

		cfs_local_device_prepare(rd->device, sqe, rd->into, rd->len, rd->offset, i);
		io_uring_sqe_set_data(sqe, piece);
	}
	e->n_local += piece->n_parts;
	return true;
}

/* The first good target that has the replica or fragment. */
static bool choose_target(const struct cfs_engine *e, const struct cfs_stored_range *range,
			  const struct cfs_location *coded, uint32_t slot, uint32_t *ret_target)
{
	uint32_t targets[CFS_DATA_REPLICAS_MAX];

	if (coded)
		targets[0] = coded->group.holders[slot].target;
	else if (!cfs_data_sources(e->g, range, targets))
		return false;
	*ret_target = targets[0];
	return cfs_client_target_good(e->g->c, targets[0]);
}

/* @coded, @slot: for a fragment. */
static bool queue_range(struct cfs_engine *e, struct cfs_engine_read *read,
			const struct cfs_stored_range *range, void *dst,
			const struct cfs_location *coded, uint32_t slot)
{
	struct cfs_piece *piece;
	uint32_t target;

	if (cfs_list_empty(&e->free))
		return false;
	piece = cfs_list_first(&e->free, struct cfs_piece, link);
	cfs_list_del(&piece->link);
	piece->read = read;
	read->pending++;
	read->fetched_bytes += range->len;
	if (queue_local(e, piece, range, dst))
		return true;
	/* The ordinary path finds the place of a local object, for the next read. */
	if (choose_target(e, range, coded, slot, &target) &&
	    !cfs_local_applies(e->g, target, range)) {
		piece->call = cfs_range_read_call(&piece->remote, *range, target, dst);
		if (cfs_lane_queue(e, piece, target))
			return true;
	}
	cfs_piece_end(e, piece, false);
	return false;
}

/* A coded object is read from its data fragments. Rebuilding one is left to the ordinary path. */
static bool queue_fetch(struct cfs_engine *e, struct cfs_engine_read *read, uint64_t ino,
			const struct cfs_data_fetch *f)
{
	struct cfs_stored_range range = { .oid = f->ext.oid,
					  .stored_len = f->ext.obj_len,
					  .off = f->obj_off,
					  .len = f->len,
					  .pos = cfs_range_file_pos(e->g, ino, f) };
	struct cfs_location at;

	if (cfs_pg_pool(cfs_oid_pg(&range.oid)) == CFS_POOL_REPLICATED)
		return queue_range(e, read, &range, f->dst, NULL, 0);
	if (!cfs_client_locate(e->g->c, &f->ext.oid, &at))
		return false;
	range.stored_len = cfs_fragment_len(at.group.pool, f->ext.obj_len);
	for (uint32_t done = 0; done < f->len; done += range.len) {
		const uint32_t slot = (f->obj_off + done) / range.stored_len;

		range.oid = cfs_oid_stored(&f->ext.oid, slot);
		range.off = (f->obj_off + done) % range.stored_len;
		range.len = cfs_min(range.stored_len - range.off, f->len - done);
		if (!queue_range(e, read, &range, (uint8_t *)f->dst + done, &at, slot))
			return false;
	}
	return true;
}

void cfs_engine_read(struct cfs_engine *e, struct cfs_data *d, struct cfs_engine_read *read)
{
	struct cfs_read_plan plan;
	bool good = cfs_direct_plan(d, read->buf, read->size, read->off, &plan);

	read->pending = 1;
	read->fetched_bytes = 0;
	read->result = (int64_t)(plan.end - read->off);
	for (unsigned i = 0; good && i < plan.n_fetches; i++)
		good = queue_fetch(e, read, d->ino, &plan.fetches[i]);
	cfs_engine_read_put(e, read, good);
}

static void set_ticking(struct cfs_engine *e, bool on)
{
	const struct timespec period = { .tv_nsec = on ? TICK_NS : 0 };

	if (on != e->ticking &&
	    !timerfd_settime(e->timer_fd, 0, &(struct itimerspec){ period, period }, NULL))
		e->ticking = on;
}

/* What the kernel does not take now stays in the ring, until the next tick at the latest. */
void cfs_engine_flush(struct cfs_engine *e)
{
	if (e->n_local && io_uring_sq_ready(&e->ring) &&
	    (io_uring_submit(&e->ring) < 0 || io_uring_sq_ready(&e->ring)))
		set_ticking(e, true);
	for (struct cfs_lane *lane = e->lanes; lane < e->lanes + e->n_lanes; lane++) {
		if (lane->nc.in_flight == lane->nc.n_sent)
			continue;
		set_ticking(e, true);
		cfs_lane_flush(e, lane);
	}
}

/* ---- completing ---- */

static unsigned reap_local(struct cfs_engine *e)
{
	struct io_uring_cqe *cqe;
	unsigned head, count = 0;

	if (!e->n_local)
		return 0;
	io_uring_for_each_cqe(&e->ring, head, cqe)
	{
		struct cfs_piece *piece = io_uring_cqe_get_data(cqe);
		struct cfs_local_read *rd = &piece->local;

		piece->failed |= !cfs_local_device_succeeded(rd->device, rd->len, cqe->res);
		if (!--piece->n_parts)
			cfs_piece_end(e, piece, cfs_local_end(e->g, rd, !piece->failed));
		count++;
	}
	io_uring_cq_advance(&e->ring, count);
	e->n_local -= count;
	return count;
}

static void tick(struct cfs_engine *e)
{
	uint64_t expirations;
	bool open = false;

	if (read(e->timer_fd, &expirations, sizeof(expirations)) < 0)
		return;
	for (struct cfs_lane *lane = e->lanes; lane < e->lanes + e->n_lanes; lane++)
		open |= cfs_lane_tick(e, lane);
	set_ticking(e, open);
}

bool cfs_engine_poll(struct cfs_engine *e, int timeout_ms)
{
	struct epoll_event events[EVENTS_MAX];
	bool woken = false, ticked = false;
	int n;

	cfs_engine_flush(e);
	n = epoll_wait(e->epoll_fd, events, EVENTS_MAX, reap_local(e) ? 0 : timeout_ms);
	for (int i = 0; i < n; i++) {
		woken |= events[i].data.u32 == EVENT_WAKE;
		ticked |= events[i].data.u32 == EVENT_TIMER;
		if (events[i].data.u32 < CFS_ENGINE_LANES)
			cfs_lane_receive(e, &e->lanes[events[i].data.u32]);
	}
	reap_local(e);
	if (ticked)
		tick(e);
	cfs_engine_flush(e); /* replies have returned credits */
	return woken;
}

int cfs_engine_fd(const struct cfs_engine *e)
{
	return e->epoll_fd;
}

/* ---- life ---- */

static int watch(const struct cfs_engine *e, int fd, enum event event)
{
	return epoll_ctl(e->epoll_fd, EPOLL_CTL_ADD, fd,
			 &(struct epoll_event){ EPOLLIN, { .u32 = event } }) ?
		       -errno :
		       0;
}

/* NVMe commands need wide entries, which came with Linux 5.19. */
static bool open_ring(struct cfs_engine *e)
{
	const unsigned entries = cfs_max(e->n_pieces, RING_MIN);

	return !io_uring_queue_init(entries, &e->ring, IORING_SETUP_SQE128 | IORING_SETUP_CQE32) ||
	       !io_uring_queue_init(entries, &e->ring, 0);
}

static int open_descriptors(struct cfs_engine *e, int wake_fd)
{
	int rc;

	e->epoll_fd = epoll_create1(EPOLL_CLOEXEC);
	e->timer_fd =
		e->epoll_fd < 0 ? -1 : timerfd_create(CLOCK_MONOTONIC, TFD_NONBLOCK | TFD_CLOEXEC);
	rc = e->timer_fd < 0 ? -errno : watch(e, e->timer_fd, EVENT_TIMER);
	if (!rc)
		rc = watch(e, wake_fd, EVENT_WAKE);
	/* Without io_uring, the ordinary path does the local reads. */
	e->has_ring = !rc && e->g->p.local_reads && open_ring(e);
	return e->has_ring ? watch(e, e->ring.ring_fd, EVENT_RING) : rc;
}

int cfs_engine_create(struct cfs_client *c, unsigned depth, int wake_fd, struct cfs_engine **ret)
{
	struct cfs_engine *e = calloc(1, sizeof(*e));
	int rc;

	if (!e)
		return -ENOMEM;
	e->g = cfs_data_ctx_of(c);
	e->n_pieces = 2 * depth + CFS_DIRECT_PIECES_MAX * CFS_EC_WIDTH_MAX;
	e->pieces = calloc(e->n_pieces, sizeof(*e->pieces));
	cfs_list_init(&e->free);
	for (unsigned i = 0; e->pieces && i < e->n_pieces; i++)
		cfs_list_add_tail(&e->free, &e->pieces[i].link);
	rc = open_descriptors(e, wake_fd);
	if (rc || !e->pieces) {
		cfs_engine_destroy(e);
		return rc ? rc : -ENOMEM;
	}
	*ret = e;
	return 0;
}

void cfs_engine_destroy(struct cfs_engine *e)
{
	if (!e)
		return;
	for (struct cfs_lane *lane = e->lanes; lane < e->lanes + e->n_lanes; lane++)
		cfs_lane_close(e, lane);
	while (e->n_local) {
		io_uring_submit_and_wait(&e->ring, 1);
		reap_local(e);
	}
	if (e->has_ring)
		io_uring_queue_exit(&e->ring);
	if (e->timer_fd >= 0)
		close(e->timer_fd);
	if (e->epoll_fd >= 0)
		close(e->epoll_fd);
	free(e->pieces);
	free(e);
}
