// SPDX-License-Identifier: MIT
/* life.c - see life.h. The devices and images are reused, because that costs only what differs. */
#include "selftests/drives/life.h"

#include "base/hash.h"
#include "selftests/lib/c/store_recount.h"
#include "server/store/label.h"

#include <errno.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#define SEGMENTS 28u
#define SEGMENT_BYTES (1u << 20)
#define HANG_NS (600 * CFS_NSEC_PER_SEC)
#define WRITES_AT_CUT 3u
#define ROOM_BELOW_BYTES (256 * CFS_MIB)
#define ATOMIC_BYTES (16u << 10)
#define TURNS_MAX 1000000u
#define RECOVERY_NS (90 * CFS_NSEC_PER_SEC) /* after a fault, for all space to return */

static struct drive {
	struct cfs_crashdev *cd;
	struct cfs_image blank, cut;
	struct cfs_dev_ops ops;
} drives[DRIVE_KINDS];

void life_fail(const char *format, ...)
{
	va_list args;

	va_start(args, format);
	printf("# violation: ");
	vprintf(format, args);
	printf("\n");
	va_end(args);
	_exit(1);
}

void life_request_ended(struct life *l, int err)
{
	l->pending--;
	l->err = err;
}

bool life_turn(struct life *l)
{
	const bool goes_on = cfs_crashdev_turn(l->cd);

	/* A victim that cannot be freed keeps old copies, which no tombstone names. */
	l->orphans |= l->st && (l->st->cleaner.rot ||
				l->st->segs[l->st->cleaner.victim].flags & CFS_SF_RETRY);
	l->was_suspect |= l->st && l->st->suspect;
	return goes_on;
}

/* Until at most so many requests are pending. */
static void wait_until(struct life *l, uint32_t pending)
{
	const uint64_t limit_ns = cfs_clock_boot_ns(l->fault.clock) + HANG_NS;
	const uint32_t blocking = l->fault.blocking;

	for (uint32_t turns = 0; l->pending > pending; turns++)
		if (!life_turn(l) || turns == TURNS_MAX ||
		    cfs_clock_boot_ns(l->fault.clock) > limit_ns)
			life_fail("a request never ends");
	if (l->fault.blocking != blocking)
		life_fail("a device command blocks the store's thread");
}

int life_wait(struct life *l)
{
	wait_until(l, 0);
	return l->err;
}

void life_check_error(const struct life *l, int err, const char *request)
{
	if (err && !l->fault.failed && !(l->was_short && err == -ENOSPC))
		life_fail("%s fails on a working drive: %s", request, strerror(-err));
}

struct alarm {
	struct cfs_timer timer;
	struct life *life;
};

static void wake(struct cfs_timer *timer)
{
	life_request_ended(cfs_container_of(timer, struct alarm, timer)->life, 0);
}

void life_idle(struct life *l, uint64_t ns)
{
	struct alarm alarm = { .timer.fn = wake, .life = l };

	l->fault.activity = ACTIVITY_IDLE;
	l->pending++;
	cfs_timer_set(l->fault.clock, &alarm.timer, cfs_clock_boot_ns(l->fault.clock) + ns);
	life_wait(l);
}

static void create_drive(struct drive *d, enum drive_kind kind)
{
	static const struct cfs_zone_geometry zones = { .zone_bytes = FAULT_ZONE_BLOCKS * BLK,
							.zone_capacity = SEGMENT_BYTES,
							.n_zones = CFS_DISK_ROOT_ZONES + SEGMENTS,
							.max_active = 7 };
	const uint64_t bytes = CFS_DISK_SEG_OFF + (uint64_t)SEGMENTS * SEGMENT_BYTES;
	struct cfs_dev *dev;

	d->cd = kind == DRIVE_ZONED ? cfs_crashdev_create_zoned(&zones, NULL, 0) :
				      cfs_crashdev_create(bytes, NULL, 0);
	dev = cfs_crashdev_dev(d->cd);
	d->ops = *dev->ops;
	dev->ops = &d->ops;
	cfs_image_init(&d->blank, dev->info.size_bytes);
	cfs_image_init(&d->cut, dev->info.size_bytes);
}

/* In some seeds the drive is a sparse file, or has atomic writes. */
static void choose_abilities(struct life *l)
{
	struct cfs_dev_info *info = &cfs_crashdev_dev(l->cd)->info;

	if (l->kind != DRIVE_ZONED && !life_pick(l, 3)) {
		l->sparse = cfs_sparse_create(info->size_bytes, ROOM_BELOW_BYTES);
		cfs_crashdev_sparse(l->cd, l->sparse);
	}
	if (!life_pick(l, 3))
		info->atomic_unit = ATOMIC_BYTES;
}

static void prepare(struct life *l)
{
	static _Alignas(BLK) uint64_t pattern[LIFE_PATTERN_BYTES / sizeof(uint64_t)];
	struct drive *d = &drives[l->kind];

	if (!d->cd) {
		create_drive(d, l->kind);
		for (size_t i = 0; i < CFS_ARRAY_SIZE(pattern); i++)
			pattern[i] = cfs_hash_u64(i + 1);
	}
	l->pattern = (const uint8_t *)pattern;
	l->cd = l->fault.cd = d->cd;
	l->fault.clock = cfs_crashdev_clock(l->cd);
	l->fault.hits = l->reached->hits;
	l->kept_index = l->entry_term = 1;
	cfs_rng_seed(&l->rng, l->seed * DRIVE_KINDS + l->kind);
	choose_abilities(l);
	cfs_crashdev_start(l->cd, &d->blank, &d->blank);
	cfs_crashdev_reseed(l->cd, l->seed);
	cfs_crashdev_judge(l->cd, fault_judge, &l->fault);
}

static void format(struct life *l)
{
	const struct cfs_format_params p = { .target_id = 1, .segment_bytes = SEGMENT_BYTES };
	char why[256];

	if (!cfs_store_format(cfs_crashdev_dev(l->cd), &p, why, sizeof(why)))
		return;
	l->fault.ended = true;
	if (!l->fault.failed || cfs_store_format(cfs_crashdev_dev(l->cd), &p, why, sizeof(why)))
		life_fail("a working drive cannot be formatted: %s", why);
}

static void label_written(void *arg, int err)
{
	life_request_ended(arg, err);
}

static void write_label(struct life *l)
{
	const uint32_t blocking = l->fault.blocking;

	l->pending++;
	if (!cfs_store_write_label(l->st) || l->fault.blocking != blocking)
		life_fail("writing the label is refused, or blocks the store's thread");
	log_vote(l);
	life_wait(l);
}

static bool has_offline_zone(const struct life *l)
{
	return l->fault.begun && l->fault.shape->zone == CFS_ZONE_OFFLINE;
}

/* Only a drive with more than one unreadable block may be refused. */
static void open_store(struct life *l)
{
	const struct cfs_store_params p = { .dev = cfs_crashdev_dev(l->cd),
					    .clock = l->fault.clock,
					    .save_index = l->kind == DRIVE_INDEXED,
					    .damaged = objects_damaged,
					    .written = label_written,
					    .arg = l };
	const struct fault before = l->fault;
	struct cfs_store_peek peek;
	char why[256];
	bool misread;
	int rc;

	l->fault.activity = ACTIVITY_START;
	/* The crash device only imitates helper threads, and a start would create real ones. */
	drives[l->kind].ops.flags = 0;
	rc = cfs_store_peek(p.dev, &peek, why, sizeof(why));
	if (!rc && l->term && !peek.has_journal)
		life_fail("the drive is taken for one without a journal");
	if (!rc)
		rc = cfs_store_open(&p, &l->st, why, sizeof(why));
	drives[l->kind].ops.flags = CFS_DEV_OPS_THREADS;
	misread = l->fault.failed_reads != before.failed_reads || has_offline_zone(l);
	if (rc == -EMEDIUMTYPE || (rc && (!misread || l->fault.shape->blocks == 1)))
		life_fail("the start is refused: %s", why);
	l->start_failed_io = l->fault.failed != before.failed || has_offline_zone(l);
	l->unread = !rc && misread && (l->st->suspect || (has_offline_zone(l) && l->was_suspect));
	l->orphans |= l->unread;
}

static void recount(const struct life *l)
{
	const char *wrong = cfs_store_recount(l->st);

	if (wrong)
		life_fail("the store's count of %s is wrong", wrong);
}

static bool start(struct life *l)
{
	open_store(l);
	if (l->st)
		log_open(l);
	l->fault.ended |= l->fault.begun && l->fault.shape->span == SPAN_START;
	if (!l->st) {
		l->reached->states[RARE_START_REFUSED]++;
		life_idle(l, RECOVERY_NS);
		return false;
	}
	l->reached->states[RARE_INDEX_LOADED] += l->st->saved.log.chunks != 0;
	l->reached->states[RARE_READ_ONLY] += l->st->failed;
	l->reached->states[RARE_UNREAD] += l->unread;
	if (l->st->failed && (!l->start_failed_io || l->fault.shape->blocks == 1))
		life_fail("a writable drive is opened read-only");
	recount(l);
	objects_verify(l);
	return true;
}

static bool is_out_of_use(const struct cfs_seg *s)
{
	if (s->state == CFS_SS_SEALED)
		return !cfs_seg_listed(s) || cfs_seg_kept(s) || s->flags & CFS_SF_ACTIVE;
	return s->state == CFS_SS_BAD || s->state == CFS_SS_BUSY;
}

/* A running store recovers by itself, except from what its start could not read or flush. */
static void verify_recovery(struct life *l)
{
	const uint32_t bad_blocks = fault_is_active(&l->fault) ? l->fault.shape->blocks : 0;
	uint32_t lost = 0;

	if (!l->fault.failed || l->unread || !l->st->settled)
		return;
	life_idle(l, RECOVERY_NS);
	if (fault_is_active(&l->fault) && bad_blocks != 1)
		return;
	life_idle(l, RECOVERY_NS);
	for (uint32_t seg = 0; seg < l->st->n_segs; seg++)
		lost += is_out_of_use(&l->st->segs[seg]);
	if (lost > bad_blocks)
		life_fail("%u segments stay out of use", lost);
	for (uint32_t tries = 0; tries <= bad_blocks; tries++) {
		objects_create(l, 1);
		if (!life_wait(l))
			return;
	}
	life_fail("the store takes no more writes");
}

static void work(struct life *l)
{
	const uint32_t first = l->n_objects;
	const uint32_t behind = life_pick(l, 4), trailing = life_pick(l, 2) ? 0 : life_pick(l, 4);

	write_label(l);
	log_append(l, 3 + life_pick(l, 4));
	for (uint32_t count = 2; count <= 5; count++) {
		objects_create(l, count);
		objects_duplicate(l, count);
		life_wait(l);
		events_run(l);
	}
	l->reached->states[RARE_SEGMENT_FAILED] += l->st->n_spoilt != 0;
	objects_delete(l, first, 3);
	log_snapshot(l, behind, trailing);
	events_run(l);
	events_end_shortage(l);
	log_append(l, 2);
	life_idle(l, 6 * CFS_NSEC_PER_SEC);
	l->was_short = false;
	log_repair(l);
	objects_replace(l, l->n_objects - 1);
	objects_create(l, 2);
	life_wait(l);
	l->reached->states[RARE_MOVED] += l->st->bytes_moved != 0;
	verify_recovery(l);
	recount(l);
}

/* The power fails during some writes, or as soon as one of them is acknowledged. */
static void crash(struct life *l)
{
	const uint64_t luck = cfs_hash_u64(l->seed << 8 | l->n_objects);
	const uint32_t unacknowledged =
		life_pick(l, 2) ? WRITES_AT_CUT : life_pick(l, WRITES_AT_CUT);
	struct cfs_image *cut = &drives[l->kind].cut;

	if (life_pick(l, 2))
		log_truncate(l);
	if (life_pick(l, 2))
		log_submit(l);
	objects_create(l, WRITES_AT_CUT);
	for (uint64_t turns = luck % 3; turns; turns--)
		cfs_crashdev_turn(l->cd);
	wait_until(l, unacknowledged);
	l->reached->states[RARE_CUT_AT_ACKNOWLEDGEMENT] += l->pending < WRITES_AT_CUT && !l->err;
	l->cut_append |= l->journal && !cfs_list_empty(&l->journal->flight);
	objects_note_places(l);
	cfs_crashdev_image(l->cd, cfs_crashdev_now(l->cd),
			   (enum cfs_crash_mode)(luck % CFS_CRASH_MODES), luck, cut);
	log_close(l);
	cfs_store_close(l->st, false);
	l->st = NULL;
	l->pending = 0;
	cfs_crashdev_start(l->cd, cut, cut);
	fault_renew(&l->fault);
}

static void stopped(void *arg)
{
	life_request_ended(arg, 0);
}

static void stop(struct life *l)
{
	l->fault.activity = ACTIVITY_STOP;
	l->pending++;
	cfs_store_stop(l->st, stopped, l);
	life_wait(l);
	objects_note_places(l);
	log_close(l);
	cfs_store_close(l->st, true);
	l->st = NULL;
}

/* Once everything is deleted, only a segment with a bad block may stay occupied. */
static void verify_space(struct life *l)
{
	const uint32_t allowed = fault_is_active(&l->fault) ? 1 : 0;
	uint32_t occupied = 0;

	for (uint32_t tries = 0; tries <= allowed; tries++)
		objects_delete(l, 0, 0);
	log_append(l, 1);
	if (l->highest_index > l->last_index)
		log_install(l, l->highest_index);
	else
		log_snapshot(l, 0, 0);
	life_idle(l, RECOVERY_NS);
	for (const struct cfs_seg *s = l->st->segs; s < l->st->segs + l->st->n_segs; s++)
		occupied += is_out_of_use(s) || (s->state == CFS_SS_SEALED && !s->tombs);
	if (occupied > allowed)
		life_fail("%u segments are not freed", occupied);
	if (l->journal && l->st->n_journal > 1)
		life_fail("the journal keeps %u segments", l->st->n_journal);
}

/* A start keeps a torn object as a damaged one, if a wrong bit makes its header look rotten. */
static void report(void *arg, const struct cfs_store_finding *finding)
{
	const struct life *l = arg;
	const uint64_t index = cfs_le64_to_cpu(finding->oid.seq);
	const bool was_torn = l->fault.shape->silent && finding->oid.owner &&
			      index < LIFE_OBJECTS && l->objects[index].state != OBJECT_STORED;

	if (finding->error && !was_torn)
		life_fail("the check of the drive finds: %s", finding->text);
}

/* Power cuts and errors in reading damage nothing. */
static void check_drive(struct life *l)
{
	struct cfs_store_checked checked;
	char why[256];

	if (fault_is_active(&l->fault) || l->fault.failed != l->fault.failed_reads)
		return;
	cfs_crashdev_judge(l->cd, NULL, NULL);
	if (cfs_store_check(cfs_crashdev_dev(l->cd), report, l, &checked, why, sizeof(why)))
		life_fail("the drive cannot be checked: %s", why);
	cfs_crashdev_judge(l->cd, fault_judge, &l->fault);
}

uint32_t life_run(struct life *l)
{
	static void (*const endings[])(struct life *l) = { crash, stop, crash };
	uint32_t ops;

	prepare(l);
	format(l);
	for (size_t i = 0; i < CFS_ARRAY_SIZE(endings); i++) {
		if (!start(l))
			continue;
		work(l);
		endings[i](l);
	}
	ops = l->fault.ops;
	l->fault.ended |= l->fault.shape->span != SPAN_EVER;
	check_drive(l);
	if (!start(l))
		life_fail("the last start is refused");
	if (!l->st->failed)
		verify_space(l);
	stop(l);
	if (l->sparse)
		cfs_sparse_destroy(l->sparse);
	return ops;
}
