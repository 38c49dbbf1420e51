// SPDX-License-Identifier: MIT
/* lane: gate */
/*
 * Proves: clients that never release their read buffers do not stall another, within the memory
 * that the store was given; and a client that floods a target does not starve a quiet one.
 * Another thread's reader pins nothing, and returns nothing stale. The memory of a burst, and that
 * of deleted objects, is freed.
 */
#include "selftests/unit/server/store/world.h"
#include "server/store/reader.h"

#define OBJECT_BYTES (128u << 10)
#define FLOOD 200u

static void open_with(struct world *w, uint64_t cache_bytes)
{
	struct cfs_store_params p = { .cache_bytes = cache_bytes };

	world_format(w, 32 * CFS_MIB, 1u << 20, 0);
	p.dev = cfs_crashdev_dev(w->cd);
	p.clock = cfs_crashdev_clock(w->cd);
	assert_int_equal(cfs_store_open(&p, &w->st, w->err, sizeof(w->err)), 0);
	assert_int_equal(put_obj(w, 1, OBJECT_BYTES), 0);
}

static void start_read(struct world *w, struct rd *read, uint64_t client)
{
	*read = (struct rd){
		.r = { .oid = oid_of(1), .len = OBJECT_BYTES, .client = client, .done = rd_done }
	};
	cfs_store_read(w->st, &read->r);
}

static unsigned count_done(const struct rd *reads, unsigned count)
{
	unsigned done = 0;

	for (unsigned i = 0; i < count; i++)
		done += reads[i].done;
	return done;
}

static void drain(struct world *w, struct rd *reads, unsigned count)
{
	for (unsigned rounds = 0; count_done(reads, count) < count; rounds++) {
		assert_true(rounds < count);
		for (unsigned i = 0; i < count; i++)
			cfs_store_read_release(w->st, &reads[i].r);
		world_idle(w, 1000);
	}
	for (unsigned i = 0; i < count; i++) {
		assert_int_equal(reads[i].err, 0);
		cfs_store_read_release(w->st, &reads[i].r);
	}
}

static void dead_readers_hold_only_their_shares(void **state)
{
	enum { DEAD = 20, EACH = 32 };
	static struct rd reads[DEAD * EACH];
	struct world w;

	(void)state;
	open_with(&w, 0);
	for (unsigned client = 0; client < DEAD; client++) {
		for (unsigned i = 0; i < EACH; i++)
			start_read(&w, &reads[client * EACH + i], 1 + client);
		world_idle(&w, 1000);
	}
	assert_int_equal(count_done(reads, EACH), 16);
	assert_int_equal(count_done(reads + EACH, EACH), 8);
	assert_true(count_done(reads, DEAD * EACH) < 64);
	for (unsigned i = 0; i < 3; i++)
		assert_int_equal(get_obj(&w, 1, OBJECT_BYTES), 0);
	drain(&w, reads, DEAD * EACH);
	world_end(&w);
}

static void buffers_follow_the_memory(void **state)
{
	static const struct {
		uint64_t mib;
		unsigned buffers;
	} sizes[] = { { 32, 8 }, { 256, 64 }, { 512, 128 } };
	static struct rd reads[FLOOD];

	(void)state;
	for (unsigned s = 0; s < CFS_ARRAY_SIZE(sizes); s++) {
		struct world w;

		open_with(&w, sizes[s].mib * CFS_MIB);
		assert_true(cfs_read_bytes_max(w.st) < sizes[s].mib * CFS_MIB);
		for (unsigned i = 0; i < FLOOD; i++)
			start_read(&w, &reads[i], 1 + i);
		world_idle(&w, 1000);
		assert_int_equal(count_done(reads, FLOOD), sizes[s].buffers);
		drain(&w, reads, FLOOD);
		world_end(&w);
	}
}

static void ignore_timer(struct cfs_timer *timer)
{
	(void)timer;
}

static void pass_seconds(struct world *w, uint64_t seconds)
{
	struct cfs_timer end = { .fn = ignore_timer };

	cfs_timer_set(w->st->clock, &end,
		      cfs_clock_boot_ns(w->st->clock) + seconds * CFS_NSEC_PER_SEC);
	while (cfs_timer_armed(&end))
		world_idle(w, 1);
}

static unsigned count_spare_buffers(const struct world *w)
{
	const struct cfs_list *pos;
	unsigned count = 0;

	for (unsigned i = 0; i < CFS_RCLASSES; i++)
		cfs_list_for_each(pos, &w->st->rclass[i].free)
			count++;
	return count;
}

static void the_buffers_of_a_burst_are_freed(void **state)
{
	enum { BURST = 20 };
	static struct rd reads[BURST];
	struct world w;

	(void)state;
	open_with(&w, 0);
	for (unsigned i = 0; i < BURST; i++)
		start_read(&w, &reads[i], 1 + i);
	world_idle(&w, 1000);
	drain(&w, reads, BURST);
	assert_int_equal(count_spare_buffers(&w), BURST);
	pass_seconds(&w, 16);
	for (unsigned i = 0; i < BURST; i++)
		assert_int_equal(get_obj(&w, 1, OBJECT_BYTES), 0);
	assert_int_equal(count_spare_buffers(&w), 1);
	pass_seconds(&w, 20);
	assert_int_equal(count_spare_buffers(&w), 0);
	world_end(&w);
}

static void the_headers_of_deleted_objects_are_freed(void **state)
{
	enum { OBJECTS = 40, LIVE = 4 };
	struct cfs_seg_id ids[OBJECTS];
	struct cfs_loc locs[OBJECTS];
	struct cfs_oid oids[OBJECTS];
	struct world w;

	(void)state;
	open_with(&w, 0);
	for (unsigned i = 0; i < OBJECTS; i++) {
		struct rd read = { .r = { .len = 100, .narrow = true, .done = rd_done } };

		read.r.oid = oids[i] = oid_of(2 + i);
		assert_int_equal(put_obj(&w, 2 + i, OBJECT_BYTES), 0);
		assert_true(cfs_object_find(w.st, &oids[i], &locs[i], &ids[i]));
		cfs_store_read(w.st, &read.r);
		world_wait(&w, &read.done);
		cfs_store_read_release(w.st, &read.r);
		if (i >= LIVE)
			assert_int_equal(del_obj(&w, 2 + i), 0);
	}
	for (unsigned i = 0; i < OBJECTS - LIVE; i++)
		assert_int_equal(cfs_headers_get(w.st, &oids[i], &locs[i], &ids[i]) != NULL,
				 i < LIVE);
	for (unsigned i = 0; i < 2; i++) {
		pass_seconds(&w, 200);
		assert_non_null(cfs_headers_get(w.st, &oids[0], &locs[0], &ids[0]));
	}
	pass_seconds(&w, 250);
	assert_null(w.st->headers);
	assert_false(cfs_timer_armed(&w.st->trim_timer));
	world_end(&w);
}

static void a_flood_of_reads_leaves_the_drive_queue_short(void **state)
{
	static struct rd reads[FLOOD];
	struct world w;

	(void)state;
	open_with(&w, 0);
	world_idle(&w, 1000);
	for (unsigned i = 0; i < FLOOD - 1; i++)
		start_read(&w, &reads[i], 1);
	assert_int_equal(w.st->inflight, CFS_SHARE_DRIVE_BYTES / OBJECT_BYTES);
	start_read(&w, &reads[FLOOD - 1], 2);
	assert_int_equal(w.st->inflight, CFS_SHARE_DRIVE_BYTES / OBJECT_BYTES + 1);
	drain(&w, reads, FLOOD);
	world_end(&w);
}

static void a_quiet_writer_overtakes_a_flood(void **state)
{
	struct obj *flood[FLOOD];
	unsigned before = 0;
	struct world w;

	(void)state;
	open_with(&w, 0);
	for (uint64_t i = 0; i < FLOOD; i++) {
		flood[i] = obj_new(3 * (i + 1), 32768); /* all of one owner */
		cfs_store_write(w.st, &flood[i]->w);
	}
	assert_int_equal(put_obj(&w, 2, 32768), 0);
	for (unsigned i = 0; i < FLOOD; i++)
		before += flood[i]->done;
	assert_in_range(before, 0, CFS_WBATCHES + CFS_BATCH_OBJECTS);
	for (unsigned i = 0; i < FLOOD; i++) {
		world_wait(&w, &flood[i]->done);
		assert_int_equal(flood[i]->err, 0);
		obj_free(flood[i]);
	}
	world_end(&w);
}

/* Without the check, unverified bytes of a freed segment would pass for the object. */
static void a_reader_notices_that_its_object_has_gone(void **state)
{
	struct cfs_store *reader;
	struct cfs_loc loc;
	struct world w;

	(void)state;
	open_with(&w, 0);
	reader = cfs_store_reader_open(w.st, &(struct cfs_store_params){ .dev = w.st->dev,
									 .clock = w.st->clock });
	for (unsigned gone = 0; gone < 2; gone++) {
		struct rd read = { .r = { .oid = oid_of(1), .len = 100, .done = rd_done } };

		cfs_store_read(reader, &read.r);
		assert_true(cfs_index_get(w.st->index, &read.r.oid, &loc));
		assert_int_equal(w.st->segs[loc.seg].readers, 0);
		if (gone)
			cfs_object_forget(w.st, &read.r.oid, &loc);
		world_wait(&w, &read.done);
		assert_int_equal(read.err, gone ? -EAGAIN : 0);
		cfs_store_read_release(reader, &read.r);
	}
	assert_int_equal(w.st->checksum_errors, 0);
	cfs_store_reader_close(reader);
	world_end(&w);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(dead_readers_hold_only_their_shares),
		cmocka_unit_test(buffers_follow_the_memory),
		cmocka_unit_test(the_buffers_of_a_burst_are_freed),
		cmocka_unit_test(the_headers_of_deleted_objects_are_freed),
		cmocka_unit_test(a_flood_of_reads_leaves_the_drive_queue_short),
		cmocka_unit_test(a_quiet_writer_overtakes_a_flood),
		cmocka_unit_test(a_reader_notices_that_its_object_has_gone),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
