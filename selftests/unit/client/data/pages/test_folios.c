// SPDX-License-Identifier: MIT
/* lane: gate */
/* test_folios.c - the write-back of a large folio stores only the blocks that have changed. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <cmocka.h>

#include "client/core/persist_ops.h"
#include "client/data/pages/folio_hashes.h"
#include "selftests/unit/client/data/fake_server.h"

#include <fcntl.h>
#include <sys/mman.h>

#define BLOCK (4 * CFS_KIB)
#define FOLIO (8 * BLOCK)
#define BUDGET (256 * CFS_KIB)

static unsigned char folio[FOLIO];
static struct cfs_data *mapper, *other;
static int64_t dropped_off;
static uint64_t recorded_ends; /* their sum */

static void read_folio(uint64_t off)
{
	cfs_data_pages_locked(mapper, off, off + FOLIO, true);
	assert_int_equal(cfs_data_read(mapper, folio, FOLIO, off), FOLIO);
	cfs_data_pages_locked(mapper, off, off + FOLIO, false);
}

static void write_folio(void)
{
	assert_int_equal(cfs_data_write(mapper, folio, FOLIO, 0, CFS_DATA_MAPPED), FOLIO);
}

static unsigned char stored(uint64_t off)
{
	unsigned char byte;

	assert_int_equal(cfs_data_read(other, &byte, 1, off), 1);
	return byte;
}

static void note_drop(void *arg, uint64_t ino, int64_t off, int64_t len)
{
	(void)arg, (void)ino, (void)len;
	if (off > 0)
		__atomic_store_n(&dropped_off, off, __ATOMIC_SEQ_CST);
}

static void start(unsigned client)
{
	struct cfs_sizing sizing = cfs_sizing_here();
	const struct cfs_data_params params = {
		.large_folios = true, .inval_pages = note_drop, .sizing = &sizing, .flush_ms = 60000
	};

	sizing.history_bytes = BUDGET / 2;
	fake_start(client, &params);
}

static int setup(void **state)
{
	(void)state;
	fake_reset();
	start(0);
	start(1);
	mapper = fake_get(0, 1);
	other = fake_get(1, 1);
	assert_int_equal(cfs_data_setsize(other, CFS_GIB, false, NULL), 0);
	assert_int_equal(cfs_data_open(mapper, O_RDWR), 0);
	read_folio(0);
	return 0;
}

static int teardown(void **state)
{
	(void)state;
	cfs_data_release(mapper, O_RDWR);
	cfs_data_put(mapper);
	cfs_data_put(other);
	fake_stop(0, 0);
	fake_stop(1, 0);
	return 0;
}

static void neighbours_survive(void **state)
{
	(void)state;
	folio[0] = folio[2 * BLOCK] = folio[FOLIO - 1] = 'm';
	assert_int_equal(cfs_data_write(other, "o", 1, BLOCK, 0), 1);
	write_folio();
	assert_int_equal(cfs_dirty_total(mapper->g), 3 * BLOCK);
	assert_int_equal(cfs_data_write(other, "p", 1, 0, 0), 1);
	write_folio();
	assert_int_equal(stored(0), 'p');
	assert_int_equal(stored(BLOCK), 'o');
	assert_int_equal(stored(2 * BLOCK), 'm');
	assert_int_equal(stored(FOLIO - 1), 'm');
}

static void a_store_can_undo_a_write_or_a_truncation(void **state)
{
	(void)state;
	folio[BLOCK + 1] = 'm';
	write_folio();
	assert_int_equal(cfs_data_write(mapper, "w", 1, 0, 0), 1);
	assert_int_equal(cfs_data_setsize(mapper, BLOCK + 1, false, NULL), 0);
	assert_int_equal(cfs_data_setsize(mapper, FOLIO, false, NULL), 0);
	write_folio();
	assert_int_equal(stored(0), 0);
	assert_int_equal(stored(BLOCK + 1), 'm');
}

static void a_block_without_a_hash_leaves_a_shared_file(void **state)
{
	(void)state;
	assert_int_equal(cfs_data_setsize(mapper, BLOCK + 7, false, NULL), 0);
	for (int ms = 0; __atomic_load_n(&dropped_off, __ATOMIC_SEQ_CST) != BLOCK + 7; ms++) {
		assert_true(ms < 30000);
		usleep(1000);
	}
}

static uint64_t record(struct cfs_client *c, uint64_t ino, uint64_t off, uint64_t end,
		       uint8_t flags)
{
	(void)c, (void)ino, (void)off, (void)flags;
	return recorded_ends += end;
}

/* A successor skips a resent request if the recorded part has been committed. */
static void only_the_last_part_is_recorded_for_a_takeover(void **state)
{
	static const struct cfs_data_takeover_ops ops = { .placed = record };

	(void)state;
	mapper->g->p.takeover = &ops;
	folio[0] = folio[2 * BLOCK] = folio[5 * BLOCK] = 'm';
	write_folio();
	assert_int_equal(recorded_ends, 6 * BLOCK);
}

static void an_unchanged_folio_sets_the_time(void **state)
{
	const struct cfs_time before = { 0 };

	(void)state;
	fake_file(1)->mtime = before;
	write_folio();
	assert_int_equal(cfs_data_fsync(mapper), 0);
	assert_memory_not_equal(&fake_file(1)->mtime, &before, sizeof(before));
	assert_int_equal(fake_file(1)->n_ext, 0);
}

static void memory_is_bounded(void **state)
{
	(void)state;
	for (uint64_t off = 0; off < CFS_GIB; off += CFS_MIB / 2)
		read_folio(off);
	assert_in_range(__atomic_load_n(&mapper->g->pages.folios.n_chunks, __ATOMIC_RELAXED) *
				sizeof(struct cfs_hash_chunk),
			BUDGET * 3 / 4, BUDGET * 3 / 2);
}

static size_t chunks_in_use(struct cfs_data *d)
{
	CFS_DATA_LOCKED(d);
	return d->pages.folios->chunks.n - d->pages.folios->n_retired;
}

static void an_idle_file_gives_its_hashes_up(void **state)
{
	const uint64_t n_chunks = BUDGET * 3 / 4 / sizeof(struct cfs_hash_chunk);
	struct cfs_data *idle = mapper;

	memory_is_bounded(state);
	mapper = fake_get(0, 2);
	assert_int_equal(cfs_data_setsize(mapper, CFS_GIB, false, NULL), 0);
	assert_int_equal(cfs_data_open(mapper, O_RDWR), 0);
	for (uint64_t i = 0; i < n_chunks; i++)
		read_folio(i * CFS_HASH_CHUNK_BYTES);
	assert_int_equal(chunks_in_use(mapper), n_chunks);
	assert_in_range(chunks_in_use(idle), 1, n_chunks / 4);
	cfs_data_release(idle, O_RDWR);
	cfs_data_put(idle);
}

static void set_write_back_blocked(bool blocked)
{
	CFS_DATA_LOCKED(mapper);
	if (blocked)
		cfs_pages_blocked_begin(mapper, 0, FOLIO, true);
	else
		cfs_pages_blocked_end(mapper);
}

/* The first write(2) arrives before the write-back, and the second one after it. */
static void writes_into_a_dirty_folio_spare_the_rest_of_their_blocks(void **state)
{
	(void)state;
	folio[0] = 'm';
	folio[BLOCK] = folio[2 * BLOCK] = 'w';
	set_write_back_blocked(true);
	assert_int_equal(cfs_data_write(other, "o", 1, BLOCK + 1, 0), 1);
	assert_int_equal(cfs_data_write(other, "p", 1, 2 * BLOCK + 1, 0), 1);
	assert_int_equal(cfs_data_write(mapper, "w", 1, BLOCK, 0), 1);
	write_folio();
	set_write_back_blocked(false);
	assert_int_equal(cfs_data_write(mapper, "w", 1, 2 * BLOCK, 0), 1);
	assert_int_equal(stored(0), 'm');
	assert_int_equal(stored(BLOCK), 'w');
	assert_int_equal(stored(BLOCK + 1), 'o');
	assert_int_equal(stored(2 * BLOCK + 1), 'p');
}

/* The successor gets the area as it was when a write-back of block 2 had not been committed. */
static void a_successor_stores_only_what_has_changed(void **state)
{
	struct cfs_hash_area area = { .fd = memfd_create("hashes", 0), .life = 1 };

	(void)state;
	cfs_data_share_hashes(&fake.clients[0], area);
	read_folio(0);
	folio[0] = 'm';
	write_folio();
	cfs_data_pages_committed(mapper, 0, FOLIO);
	folio[2 * BLOCK] = 'm';
	write_folio();
	for (uint64_t block = 0; block < 3; block++)
		assert_int_equal(cfs_data_write(other, "o", 1, block * BLOCK, 0), 1);
	cfs_data_put(mapper);
	fake_stop(0, 0);

	start(0);
	mapper = fake_get(0, 1);
	cfs_data_open_inherited(mapper);
	area.life++;
	cfs_data_share_hashes(&fake.clients[0], area);
	write_folio();
	assert_int_equal(stored(0), 'o');
	assert_int_equal(stored(BLOCK), 'o');
	assert_int_equal(stored(2 * BLOCK), 'm');
}

int main(void)
{
#define T(test) cmocka_unit_test_setup_teardown(test, setup, teardown)
	const struct CMUnitTest tests[] = {
		T(neighbours_survive),
		T(a_store_can_undo_a_write_or_a_truncation),
		T(a_block_without_a_hash_leaves_a_shared_file),
		T(only_the_last_part_is_recorded_for_a_takeover),
		T(an_unchanged_folio_sets_the_time),
		T(memory_is_bounded),
		T(an_idle_file_gives_its_hashes_up),
		T(writes_into_a_dirty_folio_spare_the_rest_of_their_blocks),
		T(a_successor_stores_only_what_has_changed),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
