// SPDX-License-Identifier: MIT
/*
 * backlog.c - writes admitted bytes to the cache's disk in the background. An inode has a backlog
 * exactly while a job works on it. Any write, and any loss of valid bytes, cancels what waits.
 */
#include "client/core/jobs.h"
#include "client/data/content/content.h"

CFS_LIMIT(PIECES_MAX, 4096u, 1); /* of one inode; a read searches them */
#define WAIT_MS 1000u

struct piece {
	struct cfs_list link;
	struct cfs_range range;
	uint64_t epoch, cancellations; /* when it was read */
	uint64_t since_ms;
	unsigned char bytes[];
};

static bool is_current(const struct cfs_data *d, const struct piece *p)
{
	return p->cancellations == d->content.backlog->cancellations &&
	       p->epoch == cfs_attrs_epoch(d) && cfs_content_may_admit(d);
}

/* Drops the lock. */
static bool write_gap(struct cfs_data *d, const struct piece *p, struct cfs_range gap)
{
	struct cfs_cache_fill fill = { p->bytes + (gap.off - p->range.off), .off = gap.off,
				       .end = gap.end };

	if (!cfs_cachefile_fill_begin(&d->content.file, &fill))
		return !cfs_content_fill(d, gap.off, gap.end, fill.bytes);
	cfs_content_old_del(d, gap.off, gap.end);
	cfs_data_unlock(d);
	cfs_cachefile_fill_run(&d->g->store, &fill);
	cfs_data_lock(d);
	if (!cfs_cachefile_fill_end(&d->g->store, &d->content.file, &fill) || !is_current(d, p))
		return false;
	cfs_content_valid_add(d, gap.off, gap.end);
	return true;
}

/* Drops the lock. */
static void write_piece(struct cfs_data *d, const struct piece *p)
{
	struct cfs_range gap = { p->range.off, p->range.off };
	bool good;

	cfs_data_unlock(d);
	good = cfs_content_find_room(d->g, p->range.end - p->range.off, p->since_ms);
	cfs_data_lock(d);
	while (good && is_current(d, p) &&
	       cfs_rangeset_gap(&d->content.valid, gap.end, p->range.end, &gap))
		good = write_gap(d, p, gap);
}

static void drain(struct cfs_client *c, void *arg)
{
	struct cfs_data *d = cfs_data_lock(arg);
	struct cfs_backlog *backlog = d->content.backlog;

	(void)c;
	for (struct cfs_list *pos = backlog->pieces.next; backlog->n; backlog->n--) {
		struct piece *p = cfs_list_entry(pos, struct piece, link);

		if (is_current(d, p))
			write_piece(d, p);
		__atomic_sub_fetch(&d->g->content.backlog_bytes, p->range.end - p->range.off,
				   __ATOMIC_RELAXED);
		pos = pos->next; /* pieces may have been added during the write */
		cfs_list_del(&p->link);
		free(p);
	}
	d->content.backlog = NULL;
	free(backlog);
	cfs_data_wake(d);
	cfs_data_unlock_put(&d);
}

/* The job begins by taking the inode's lock, which the caller has. */
static struct cfs_backlog *start(struct cfs_data *d)
{
	struct cfs_backlog *backlog = calloc(1, sizeof(*backlog));

	if (!backlog || cfs_jobs_submit(d->g->content.admitters, drain, d)) {
		free(backlog);
		return NULL;
	}
	cfs_data_ref(d);
	cfs_list_init(&backlog->pieces);
	d->content.backlog = backlog;
	return backlog;
}

/* It drops the bytes if the disk is too far behind. */
static void add(struct cfs_data *d, const void *bytes, struct cfs_range range, uint64_t since_ms)
{
	const uint64_t len = range.end - range.off;
	uint64_t *total = &d->g->content.backlog_bytes;
	struct cfs_backlog *backlog;
	struct piece *p;

	if (__atomic_load_n(total, __ATOMIC_RELAXED) + len > d->g->sizing.read_ahead_bytes ||
	    cfs_backlog_read(d, NULL, range.off, range.end) == len)
		return;
	backlog = d->content.backlog ? d->content.backlog : start(d);
	p = backlog && backlog->n < PIECES_MAX ? malloc(sizeof(*p) + len) : NULL;
	if (!p)
		return;
	*p = (struct piece){ .range = range,
			     .epoch = cfs_attrs_epoch(d),
			     .cancellations = backlog->cancellations,
			     .since_ms = since_ms };
	memcpy(p->bytes, bytes, len);
	cfs_list_add_tail(&backlog->pieces, &p->link);
	backlog->n++;
	__atomic_add_fetch(total, len, __ATOMIC_RELAXED);
}

void cfs_content_was_read(struct cfs_data *d, const void *buf, uint64_t off, uint64_t end,
			  struct cfs_read_past past)
{
	struct cfs_range gap = { off, off };

	d->content.heat += end - off;
	if (!past.seen || !cfs_content_may_admit(d))
		return;
	/* Memory holds few small files, so a large set of them goes to the disk. */
	if (!d->content.backlog && cfs_content_fits_in_memory(d, d->g->store.mem_limit / 2)) {
		cfs_content_fill(d, off, end, buf);
		return;
	}
	if (!d->content.backlog && !cfs_content_may_find_room(d->g, end - off, past.since_ms))
		return;
	while (cfs_rangeset_gap(&d->content.valid, gap.end, end, &gap))
		add(d, (const char *)buf + (gap.off - off), gap, past.since_ms);
}

uint64_t cfs_backlog_read(const struct cfs_data *d, void *buf, uint64_t off, uint64_t end)
{
	struct cfs_list *pos;

	if (!d->content.backlog)
		return 0;
	cfs_list_for_each(pos, &d->content.backlog->pieces) {
		const struct piece *p = cfs_list_entry(pos, struct piece, link);

		if (p->range.off > off || p->range.end <= off || !is_current(d, p))
			continue;
		end = cfs_min(end, p->range.end);
		if (buf)
			memcpy(buf, p->bytes + (off - p->range.off), end - off);
		return end - off;
	}
	return 0;
}

void cfs_backlog_wait(struct cfs_data *d)
{
	const uint64_t deadline_ms = d->content.backlog ? cfs_data_now_ms() + WAIT_MS : 0;

	while (d->content.backlog && cfs_data_sleep_until(d, deadline_ms))
		;
}
