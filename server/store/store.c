/* SPDX-License-Identifier: MIT */
/*
 * store.c - opening, stopping, closing and describing a store. On the store's thread; opening and
 * closing block. recover.c finds out what is there.
 */
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/limit.h"
#include "base/log.h"
#include "server/store/journal_i.h"

CFS_LIMIT(SAVED_SEGMENTS_MIN, CFS_SAVED_SEGMENTS_MIN, 16);
#define FLUSH_TRIES 3u /* at a start */

static void open_flushed(struct cfs_dev_req *req)
{
	struct cfs_store *st = cfs_container_of(req, struct cfs_store, open_flush);

	cfs_store_submitted(st);
	if (req->result < 0 && ++st->failed_flushes < FLUSH_TRIES) {
		cfs_store_submit(st, req);
		return;
	}
	if (req->result < 0) {
		cfs_store_set_read_only(st, (int)req->result);
		st->write_test.state = CFS_WRITE_TEST_WANTED;
		cfs_store_kick(st);
		return;
	}
	st->settled = true;
	cfs_store_kick(st);
}

static bool journal_lost(const struct cfs_store *st)
{
	uint64_t first, last;
	struct cfs_list *l;

	cfs_list_for_each(l, &st->journals)
		if (cfs_journal_lost(cfs_list_entry(l, struct cfs_journal, node), &first, &last))
			return true;
	return false;
}

static void store_free(struct cfs_store *st)
{
	if (!st)
		return;
	for (uint32_t i = 0; i < CFS_OSEGS; i++)
		cfs_oseg_drop(&st->osegs[i]);
	for (uint32_t i = 0; st->segs && i < st->n_segs; i++) {
		free(st->segs[i].homes);
		free(st->segs[i].ents);
	}
	cfs_clean_exit(st);
	cfs_pool_exit(st);
	cfs_retry_exit(st);
	cfs_zone_jobs_exit(st);
	cfs_delete_exit(st);
	cfs_read_exit(st);
	cfs_write_exit(st);
	cfs_index_destroy(st->index);
	cfs_zones_exit(st);
	cfs_seg_sets_exit(st);
	cfs_saved_exit(st);
	free(st->segs);
	free(st->cut);
	free(st->label.super);
	pthread_mutex_destroy(&st->index_lock);
	free(st);
}

static unsigned bits_of(uint32_t n)
{
	return n ? 32u - (unsigned)__builtin_clz(n) : 0;
}

void cfs_store_geometry(struct cfs_store *st)
{
	uint64_t zone_bytes = cfs_le64_to_cpu(st->sb.zone_bytes);

	st->zoned = cfs_le64_to_cpu(st->sb.incompat) & CFS_INCOMPAT_ZONED;
	st->seg_bytes = cfs_le32_to_cpu(st->sb.segment_bytes);
	st->seg_blocks = st->seg_bytes / BLK;
	st->seg_base = st->zoned ? CFS_DISK_ROOT_ZONES * zone_bytes : CFS_DISK_SEG_OFF;
	st->seg_stride = st->zoned ? zone_bytes : st->seg_bytes;
	st->n_segs = cfs_le32_to_cpu(st->sb.segments);
	st->obj_max = cfs_obj_max_of(st->seg_bytes);
	st->format_id = cfs_le64_to_cpu(st->sb.format_id);
	/* up to half a petabyte */
	st->packs =
		bits_of(st->n_segs) + bits_of(st->seg_blocks) + bits_of(CFS_BLOCK_SECTORS - 1) <=
		CFS_INDEX_PLACE_BITS;
}

static int store_setup(struct cfs_store *st, const struct cfs_store_params *p)
{
	const uint64_t reserve_bytes = p->reserve_bytes;
	int rc;

	cfs_store_geometry(st);
	st->epoch = cfs_le64_to_cpu(st->sb.epoch) + 1;
	st->next_rec_seq = st->epoch << 40;
	st->reserve = cfs_max(CFS_RESERVE_MIN, st->n_segs / 64);
	st->reserve = cfs_min(st->reserve, 16u);
	if (reserve_bytes) {
		uint64_t n = (reserve_bytes + st->seg_bytes - 1) / st->seg_bytes;

		n = cfs_max(n, (uint64_t)CFS_RESERVE_MIN);
		st->reserve =
			(uint32_t)cfs_min(n, (uint64_t)cfs_max(st->n_segs / 2, CFS_RESERVE_MIN));
	}
	cfs_list_init(&st->journals);
	cfs_list_init(&st->later);
	st->later_timer.fn = cfs_store_later_run;
	st->segs = calloc(st->n_segs, sizeof(*st->segs));
	if (!st->segs)
		return -ENOMEM;
	for (uint32_t i = 0; i < st->n_segs; i++)
		st->segs[i].end = st->seg_blocks;
	rc = cfs_index_create(bits_of(st->seg_blocks),
			      st->packs ? bits_of(CFS_BLOCK_SECTORS - 1) : 0, &st->index);
	if (!rc)
		rc = cfs_seg_sets_init(st);
	if (!rc)
		rc = cfs_saved_init(st, !st->zoned && (p->save_index || st->n_segs >= SAVED_SEGMENTS_MIN));
	if (!rc && st->zoned)
		rc = cfs_zones_init(st);
	if (!rc)
		rc = cfs_write_init(st);
	if (!rc)
		rc = cfs_read_init(st);
	if (!rc)
		rc = cfs_delete_init(st);
	if (!rc)
		rc = cfs_clean_init(st);
	if (!rc)
		rc = cfs_pool_init(st);
	if (!rc)
		rc = cfs_retry_init(st);
	cfs_below_init(st);
	return rc;
}

int cfs_store_cluster_at(const char *path, uint8_t ret_cluster[16])
{
	struct cfs_dev *dev = NULL;
	struct cfs_disk_super sb;
	struct cfs_root root;
	char ignored[128];
	int rc = cfs_dev_open(NULL, path, CFS_DEV_F_READONLY, &dev);

	if (!rc)
		rc = cfs_super_load(&root, dev, &sb, ignored, sizeof(ignored));
	if (!rc)
		memcpy(ret_cluster, sb.cluster, sizeof(sb.cluster));
	cfs_dev_close(dev);
	return rc;
}

/* From here on the target counts as not closed in order. */
static int begin_epoch(struct cfs_store *st)
{
	/* Servers up to version 3 take the copy that they know, however old it is: there must be
	 * none. */
	const bool old = cfs_le32_to_cpu(st->sb.version) < CFS_DISK_VERSION;
	int rc;

	if (st->dev->info.flags & CFS_DEV_F_READONLY)
		return -EROFS;
	st->sb.state = 0;
	if (!st->sb.epoch)
		st->sb.label.role = cfs_cpu_to_le32(CFS_LABEL_UNUSED);
	st->sb.epoch = cfs_cpu_to_le64(st->epoch);
	rc = cfs_super_write(&st->root, &st->sb);
	/* If a bad copy stays unreadable, the next start must find this epoch in the other. */
	if (!rc && !st->zoned && (old || st->root.one_copy))
		rc = cfs_super_write(&st->root, &st->sb);
	if (rc || !st->zoned)
		return rc;
	cfs_root_tidy(&st->root); /* the watch repeats it */
	/* Zones are not written again in place: what can be read must be durable before it counts. */
	do
		rc = st->dev->ops->flush_sync(st->dev);
	while (rc && ++st->failed_flushes < FLUSH_TRIES);
	return rc;
}

static int load(const struct cfs_store_params *p, bool use_index, struct cfs_store **ret_store,
		char *errbuf, size_t errlen)
{
	struct cfs_store *st = calloc(1, sizeof(*st));
	int rc = -ENOMEM;

	snprintf(errbuf, errlen, "out of memory");
	if (!st)
		return rc;
	pthread_mutex_init(&st->index_lock, NULL);
	cfs_zone_jobs_init(st);
	st->dev = p->dev;
	st->clock = p->clock;
	cfs_gauge_init(&st->gauge, p->clock);
	st->lost = p->lost;
	st->damaged = p->damaged;
	st->room_coming = p->room_coming;
	st->written = p->written;
	st->arg = p->arg;
	st->shares_thread = p->shares_thread;
	st->progress = p->progress;
	st->cache_bytes = p->cache_bytes ? p->cache_bytes : CFS_STORE_CACHE_DEFAULT;
	rc = cfs_super_load(&st->root, st->dev, &st->sb, errbuf, errlen);
	if (rc)
		goto out;
	if (st->sb.ro_compat) {
		snprintf(errbuf, errlen, "features %llx of a newer version forbid writing",
			 (unsigned long long)cfs_le64_to_cpu(st->sb.ro_compat));
		rc = -EPROTONOSUPPORT;
		goto out;
	}
	if (cfs_le64_to_cpu(st->sb.epoch) >= 1ull << 23) {
		snprintf(errbuf, errlen, "opened 2^23 times: epochs are used up");
		rc = -EOVERFLOW;
		goto out;
	}
	if (cfs_le64_to_cpu(st->sb.incompat) & CFS_INCOMPAT_ZONED)
		cfs_root_mirror(&st->root);
	rc = store_setup(st, p);
	if (rc)
		goto out;
	st->fresh = p->fresh || st->n_segs >= SAVED_SEGMENTS_MIN;
	st->was_clean = cfs_le32_to_cpu(st->sb.state) & CFS_SUPER_CLEAN;
	rc = begin_epoch(st);
	if (rc)
		cfs_store_set_read_only(st, rc);
	if (rc && !(st->dev->info.flags & CFS_DEV_F_READONLY))
		st->write_test.state = CFS_WRITE_TEST_WANTED;
	if (use_index)
		cfs_saved_open(st);
	rc = cfs_votes_load(st, !st->read_only, errbuf, errlen);
	if (!rc)
		rc = cfs_store_recover(st, errbuf, errlen);
	if (rc)
		goto out;
	for (uint32_t i = 0; i < st->n_segs; i++)
		cfs_seg_classify(st, i);
	cfs_label_opened(st, st->epoch - 1);
	st->suspect |= st->checksum_errors || st->n_cut || st->altered;
	if (errlen)
		errbuf[0] = '\0';
	*ret_store = st;
	st = NULL;
out:
	store_free(st);
	return rc;
}

int cfs_store_load(const struct cfs_store_params *p, struct cfs_store **ret_store, char *errbuf, size_t errlen)
{
	const uint64_t start_ns = cfs_clock_boot_ns(p->clock);
	int rc = load(p, true, ret_store, errbuf, errlen);

	if (rc == -ESTALE)
		rc = load(p, false, ret_store, errbuf, errlen);
	if (!rc)
		(*ret_store)->open_ns = cfs_clock_boot_ns(p->clock) - start_ns;
	return rc;
}

void cfs_store_start(struct cfs_store *st)
{
	st->started = true;
	if (st->read_only)
		return;
	if (st->n_spoilt)
		cfs_retry_schedule(st);
	if (st->zoned)
		cfs_zones_start(st);
	for (uint32_t i = 0; st->saved.enabled && i < st->n_segs; i++)
		cfs_saved_changed(st, i);
	/* what an earlier process wrote may still sit in the drive's cache */
	st->open_flush = (struct cfs_dev_req){ .op = CFS_DEV_FLUSH, .done = open_flushed };
	cfs_store_submit(st, &st->open_flush);
	cfs_below_start(st);
}

int cfs_store_open(const struct cfs_store_params *p, struct cfs_store **ret_store, char *errbuf,
		   size_t errlen)
{
	const int rc = cfs_store_load(p, ret_store, errbuf, errlen);

	if (!rc)
		cfs_store_start(*ret_store);
	return rc;
}

void cfs_store_stop(struct cfs_store *st, void (*fn)(void *arg), void *arg)
{
	st->stopping = true;
	cfs_saved_stop(st);
	cfs_below_exit(st);
	cfs_timer_cancel(st->clock, &st->cleaner.timer);
	cfs_timer_cancel(st->clock, &st->room_timer);
	cfs_timer_cancel(st->clock, &st->pool.timer);
	cfs_zones_stop(st);
	st->stopped = fn;
	st->stopped_arg = arg;
	cfs_timer_set(st->clock, &st->later_timer, cfs_clock_boot_ns(st->clock));
}

/* summaries of the open segments, so that the next start need not scan them; then the superblock */
static int close_clean(struct cfs_store *st)
{
	int rc = 0;

	for (uint32_t i = 0; i < CFS_OSEGS && !rc; i++) {
		struct cfs_oseg *os = &st->osegs[i];
		bool sealed;

		if (os->state != CFS_OSS_READY)
			continue;
		CFS_ASSERT(cfs_list_empty(&os->flight));
		/* room for this summary and a later one, or it ends here */
		sealed = os->want_seal ||
			 !cfs_oseg_room(st, os, cfs_sum_blocks(os->n_ents) + 8, 64);
		if (st->zoned && os->hole != UINT32_MAX)
			continue; /* a write has failed there: the next start scans it */
		rc = cfs_oseg_write_summary_sync(st, os, sealed);
		if (!rc && sealed && st->zoned)
			rc = cfs_zone_sync(st, os->seg, CFS_DEV_ZONE_FINISH);
	}
	if (rc)
		return rc;
	cfs_label_closing(st);
	st->sb.state = cfs_cpu_to_le32(CFS_SUPER_CLEAN);
	return cfs_super_write(&st->root, &st->sb);
}

void cfs_store_close(struct cfs_store *st, bool clean)
{
	if (!st)
		return;
	cfs_below_exit(st);
	cfs_timer_cancel(st->clock, &st->cleaner.timer);
	cfs_timer_cancel(st->clock, &st->pool.timer);
	cfs_timer_cancel(st->clock, &st->room_timer);
	cfs_timer_cancel(st->clock, &st->later_timer);
	cfs_zones_stop(st);
	if (clean && !st->failed) {
		int rc;

		CFS_ASSERT(!st->inflight);
		rc = close_clean(st);
		if (rc)
			cfs_err("store: closing: %s; the next start will scan", strerror(-rc));
	}
	store_free(st);
}

/* blocks of a segment that objects will get: full of the largest, or all but half of one where those do not come out even */
static uint32_t usable_blocks(const struct cfs_store *st)
{
	uint32_t object = cfs_new_blocks(st->obj_max), blocks = st->seg_blocks - CFS_DISK_SEG_HDR_BLOCKS;

	return cfs_max(blocks - object / 2, (blocks - 2) / object * object);	/* 2: summary, footer */
}

const struct cfs_gauge *cfs_store_gauge(const struct cfs_store *st)
{
	return &st->gauge;
}

void cfs_store_stat(struct cfs_store *st, struct cfs_store_stat *ret)
{
	uint32_t usable = usable_blocks(st);
	uint64_t used = st->used, room = 0, free_blocks, lack, spare;
	const struct cfs_oseg *os = st->open[CFS_OS_USER];
	uint32_t data_segs = st->n_segs - st->reserve - st->n_journal - st->n_pool, reserved = cfs_seg_reserved(st), avail;
	/* one for which room is just being looked for below is free all the same; so is one that is just being opened */
	uint32_t n_free = cfs_below_free(st) + (st->below.busy && st->below.was_free);
	uint32_t unbacked = st->n_free > n_free ? st->n_free - n_free : 0;
	uint64_t room_segs;

	memset(ret, 0, sizeof(*ret));
	if (st->n_segs < st->reserve + st->n_journal + st->n_pool)
		data_segs = 0;
	for (uint32_t i = 0; i < CFS_OSEGS; i++)
		if (st->osegs[i].state != CFS_OSS_UNUSED)
			used += st->osegs[i].head - CFS_DISK_SEG_HDR_BLOCKS;
	if (os && os->state == CFS_OSS_READY)
		room = st->seg_blocks - 1 - os->head;
	else if (os && os->state == CFS_OSS_OPENING)
		room = usable;
	avail = n_free > reserved ? n_free - reserved : 0;
	lack = n_free < reserved ? reserved - n_free : 0;
	free_blocks = (uint64_t)avail * usable + room + st->reclaim;
	for (enum cfs_oseg_class cls = 0; cls < CFS_OS_CLASSES; cls++)
		free_blocks += cfs_oseg_dead(st, cls);
	lack *= usable;
	free_blocks = free_blocks > lack ? free_blocks - lack : 0;
	memcpy(ret->cluster, st->sb.cluster, sizeof(ret->cluster));
	ret->target_id = cfs_le32_to_cpu(st->sb.target_id);
	ret->incarnation = cfs_le64_to_cpu(st->sb.label_time_ns);
	ret->read_only = st->read_only;
	ret->writable_again = st->write_test.state == CFS_WRITE_TEST_PASSED;
	ret->suspect = st->suspect;
	ret->formatted_bytes = cfs_le64_to_cpu(st->sb.device_bytes);
	/* so that cleaning finds enough that is dead, when all that may be used is used */
	spare = (uint64_t)data_segs * usable / CFS_SPARE_PART;
	ret->total_bytes = ((uint64_t)data_segs * usable - spare) * BLK;
	room_segs = data_segs > unbacked ? data_segs - unbacked : 0;
	spare = room_segs * usable / CFS_SPARE_PART;
	ret->kept_bytes = cfs_min(free_blocks, spare) * BLK + (uint64_t)cfs_min(n_free, reserved) * st->seg_bytes;
	free_blocks = free_blocks > spare ? free_blocks - spare : 0;
	ret->free_bytes = cfs_min(free_blocks * BLK, ret->total_bytes);
	if (st->below.on && st->below.known) {
		ret->below_missing = st->dev->room.missing;
		ret->below_free = st->dev->room.free;
		ret->below = st->dev->room.below;
	}
	ret->below_lacking = st->below.lacking;
	ret->live_bytes = st->live * BLK;
	ret->stranded_bytes = st->stranded * BLK;
	ret->dead_bytes = used > st->live ? (used - st->live) * BLK : 0;
	ret->objects = cfs_index_count(st->index);
	ret->index_bytes = cfs_index_bytes(st->index);
	ret->segments = st->n_segs;
	ret->segments_free = st->n_free;
	ret->segments_failed = st->n_spoilt;
	ret->bytes_written_user = st->bytes_user;
	ret->bytes_written_total = st->bytes_total;
	ret->bytes_written_journal = st->bytes_journal;
	ret->bytes_moved = st->bytes_moved;
	ret->cleaned_segments = st->cleaned;
	ret->checksum_errors = st->checksum_errors;
	ret->open_ns = st->open_ns;
	ret->journal_atomic_bytes = st->dev->info.atomic_unit;
	ret->journal_atomic_records = st->atomic_records;
	ret->vote_atomic = cfs_vote_is_atomic(st);
	if (!st->zoned)
		return;
	ret->zone_bytes = st->seg_stride;
	ret->zone_resets = st->zone_resets;
	ret->zones_active = st->n_active;
	ret->zones_active_max = st->max_active == UINT32_MAX ? 0 : st->max_active;
	ret->zones_failed = (uint32_t)st->zones_failed;
	ret->journal_lost = journal_lost(st);
	ret->zones_retired = cfs_le32_to_cpu(st->sb.n_retired);
}

int cfs_store_list(struct cfs_store *st, uint64_t *cursor, struct cfs_oid *oids, uint32_t *lens,
		   uint32_t max)
{
	return cfs_index_list(st->index, cursor, oids, lens, max);
}
