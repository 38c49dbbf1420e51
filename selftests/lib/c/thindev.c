// SPDX-License-Identifier: MIT
/* thindev.c - see thindev.h. An area is a segment, or the bytes before the first. */
#include "selftests/lib/c/thindev.h"

#include "base/crc32c.h"
#include "server/store/store_i.h"

#include <stdlib.h>
#include <string.h>

#define WRITERS 16u

struct cfs_thin_extent {
	struct cfs_thin_extent *older;
	uint32_t at, len, kept; /* bytes: in the area; written; in `data` */
	uint8_t data[];
};

static uint8_t zeros[CFS_OBJECT_MAX] __attribute__((aligned(CFS_DISK_BLOCK)));

static struct cfs_thin *thin_of(struct cfs_dev *dev)
{
	return cfs_container_of(dev, struct cfs_thin, dev);
}

static struct cfs_thin_extent **area_of(struct cfs_thin *thin, uint64_t offset, uint32_t *ret_at)
{
	const uint64_t shifted = offset + CFS_DISK_SEG_MAX - CFS_DISK_SEG_OFF;

	*ret_at = (uint32_t)(shifted % CFS_DISK_SEG_MAX);
	return &thin->areas[shifted / CFS_DISK_SEG_MAX];
}

static bool is_object(const struct cfs_thin_extent *e)
{
	struct cfs_disk_rec rec;

	if (e->kept < sizeof(rec))
		return false;
	memcpy(&rec, e->data, sizeof(rec));
	return cfs_le32_to_cpu(rec.magic) == CFS_REC_MAGIC && rec.type == CFS_REC_OBJECT;
}

/* The store never overwrites a part of what it still needs. */
static void put(struct cfs_thin *thin, uint64_t offset, const uint8_t *data, uint32_t len)
{
	uint32_t at, kept = data == zeros ? 0 : len;
	struct cfs_thin_extent **area = area_of(thin, offset, &at), *e;
	const struct cfs_disk_foot *foot = (const void *)data;
	const bool seals = cfs_le32_to_cpu(foot->magic) == CFS_FOOT_MAGIC && foot->flags;

	for (struct cfs_thin_extent **link = area; (e = *link);) {
		if ((e->at < at + len && at < e->at + e->len) || (seals && is_object(e))) {
			*link = e->older;
			free(e);
		} else {
			link = &e->older;
		}
	}
	while (kept && !memcmp(data + kept - 128, zeros, 128))
		kept -= 128;
	if (!kept)
		return;
	e = malloc(sizeof(*e) + kept);
	CFS_ASSERT(e);
	*e = (struct cfs_thin_extent){ .older = *area, .at = at, .len = len, .kept = kept };
	memcpy(e->data, data, kept);
	*area = e;
}

static void get(struct cfs_thin *thin, uint64_t offset, uint8_t *buf, uint32_t len)
{
	uint32_t at;

	memset(buf, 0, len);
	for (const struct cfs_thin_extent *e = *area_of(thin, offset, &at); e; e = e->older) {
		const uint32_t from = cfs_max(at, e->at), to = cfs_min(at + len, e->at + e->kept);

		if (from < to)
			memcpy(buf + (from - at), e->data + (from - e->at), to - from);
	}
}

/* The two copies of a segment's header are kept apart, to save the zeros between them. */
static int write_sync(struct cfs_dev *dev, uint64_t offset, const void *buf, uint32_t len)
{
	const uint32_t first = len == CFS_DISK_SEG_HDR_BLOCKS * BLK ? BLK : len;

	put(thin_of(dev), offset, buf, first);
	if (first < len)
		put(thin_of(dev), offset + first, (const uint8_t *)buf + first, len - first);
	return 0;
}

static int read_sync(struct cfs_dev *dev, uint64_t offset, void *buf, uint32_t len)
{
	thin_of(dev)->reads++;
	thin_of(dev)->read_bytes += len;
	get(thin_of(dev), offset, buf, len);
	return 0;
}

static struct cfs_dev_req **next_of(struct cfs_dev_req *req)
{
	return (struct cfs_dev_req **)(void *)req->priv;
}

static void complete(struct cfs_timer *timer)
{
	struct cfs_thin *thin = cfs_container_of(timer, struct cfs_thin, timer);
	struct cfs_dev_req *req = thin->first;

	thin->first = NULL;
	for (struct cfs_dev_req *next; req; req = next) {
		uint64_t offset = req->offset;

		next = *next_of(req);
		for (const struct iovec *v = req->iov; v && v < req->iov + req->iovcnt; v++) {
			if (req->op == CFS_DEV_WRITE)
				write_sync(&thin->dev, offset, v->iov_base, (uint32_t)v->iov_len);
			else
				get(thin, offset, v->iov_base, (uint32_t)v->iov_len);
			offset += v->iov_len;
		}
		req->result = (int64_t)req->len;
		req->done(req);
	}
}

static int submit(struct cfs_dev *dev, struct cfs_dev_req *req)
{
	struct cfs_thin *thin = thin_of(dev);
	struct cfs_clock *clock = cfs_crashdev_clock(thin->time);

	CFS_ASSERT(!cfs_dev_check(dev, req));
	*next_of(req) = NULL;
	if (thin->first)
		*next_of(thin->last) = req;
	else
		cfs_timer_set(clock, &thin->timer, cfs_clock_boot_ns(clock) + CFS_NSEC_PER_MSEC);
	thin->first = thin->first ? thin->first : req;
	thin->last = req;
	return 0;
}

static const struct cfs_dev_ops ops = { .name = "thin",
					.version = CFS_DEV_OPS_VERSION,
					.submit = submit,
					.write_sync = write_sync,
					.read_sync = read_sync };

static size_t n_areas(const struct cfs_thin *thin)
{
	return thin->dev.info.size_bytes / CFS_DISK_SEG_MAX + 2;
}

struct cfs_thin *cfs_thin_create(uint64_t size_bytes)
{
	const struct cfs_format_params format = { .label_time_ns = 1,
						  .segment_bytes = CFS_DISK_SEG_MAX };
	struct cfs_thin *thin = calloc(1, sizeof(*thin));
	char why[256];

	CFS_ASSERT(thin);
	thin->dev.ops = &ops;
	thin->dev.info = (struct cfs_dev_info){ .size_bytes = cfs_align_down(size_bytes, BLK),
						.write_unit = BLK,
						.mem_align = BLK,
						.max_io = 8u << 20 };
	thin->time = cfs_crashdev_create(CFS_MIB, NULL, 0);
	thin->timer.fn = complete;
	thin->areas = (struct cfs_thin_extent **)calloc(n_areas(thin), sizeof(void *));
	CFS_ASSERT(thin->areas && !cfs_store_format(&thin->dev, &format, why, sizeof(why)));
	return thin;
}

static void kill_store(struct cfs_thin *thin)
{
	cfs_timer_cancel(cfs_crashdev_clock(thin->time), &thin->timer);
	thin->first = NULL;
	cfs_store_close(thin->store, false);
}

void cfs_thin_destroy(struct cfs_thin *thin)
{
	kill_store(thin);
	for (size_t i = 0; i < n_areas(thin); i++)
		for (struct cfs_thin_extent *e = thin->areas[i], *older; e; e = older) {
			older = e->older;
			free(e);
		}
	cfs_crashdev_destroy(thin->time);
	free((void *)thin->areas);
	free(thin);
}

void cfs_thin_open(struct cfs_thin *thin)
{
	const struct cfs_store_params p = { .dev = &thin->dev,
					    .clock = cfs_crashdev_clock(thin->time) };
	char why[256];

	kill_store(thin);
	thin->reads = thin->read_bytes = 0;
	CFS_ASSERT(!cfs_store_open(&p, &thin->store, why, sizeof(why)));
}

static struct cfs_oid oid_of(uint64_t number)
{
	return (struct cfs_oid){ cfs_cpu_to_le64(1), cfs_cpu_to_le64(number) };
}

struct writing {
	struct cfs_thin *thin;
	uint64_t end;
	unsigned in_flight;
};

static void write_next(struct cfs_store_write *w, int err)
{
	struct writing *writing = w->user;

	CFS_ASSERT(!err);
	if (writing->thin->written == writing->end) {
		writing->in_flight--;
		return;
	}
	w->oid = oid_of(writing->thin->written++);
	cfs_store_write(writing->thin->store, w);
}

void cfs_thin_write(struct cfs_thin *thin, uint64_t count, bool checksum)
{
	static struct cfs_store_write writes[WRITERS];
	struct writing writing = { thin, thin->written + count, WRITERS };
	uint32_t crcs[CFS_OBJECT_CRCS] = { cfs_crc32c(0, zeros, CFS_CRC_BLOCK) };
	struct cfs_store_write model = { .data = zeros,
					 .len = CFS_OBJECT_MAX,
					 .n_crcs = CFS_OBJECT_CRCS,
					 .crcs = crcs,
					 .done = write_next,
					 .user = &writing };

	for (unsigned i = 1; i < CFS_OBJECT_CRCS; i++)
		crcs[i] = crcs[0];
	CFS_ASSERT(checksum || cfs_store_write_verify(&model));
	for (unsigned i = 0; i < WRITERS; i++) {
		writes[i] = model;
		write_next(&writes[i], 0);
	}
	while (writing.in_flight)
		CFS_ASSERT(cfs_crashdev_turn(thin->time));
	memset(writes, 0, sizeof(writes));
}

static void deleted(struct cfs_store_delete *d, int err)
{
	CFS_ASSERT(!err);
	*(bool *)d->user = true;
}

void cfs_thin_delete(struct cfs_thin *thin, uint64_t first, uint32_t count)
{
	struct cfs_oid *oids = calloc(count, sizeof(*oids));
	bool done = false;
	struct cfs_store_delete d = { .oids = oids, .n = count, .done = deleted, .user = &done };

	CFS_ASSERT(oids);
	for (uint32_t i = 0; i < count; i++)
		oids[i] = oid_of(first + i);
	cfs_store_delete(thin->store, &d);
	while (!done)
		CFS_ASSERT(cfs_crashdev_turn(thin->time));
	free(oids);
}

void cfs_thin_idle(struct cfs_thin *thin)
{
	while (cfs_crashdev_turn(thin->time))
		;
}
