/* SPDX-License-Identifier: MIT */
/* lane: gate */
/*
 * test_data_old.c - proves that bytes which outlive their lease (client/data/content/old.c) are used again where the file is what it was, and only there:
 * after others wrote, truncated, made holes; after this client wrote before it knew; and that they go when room is wanted.
 */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <cmocka.h>

#include "selftests/unit/client/data/fake_server.h"

#include "client/data/recall/recall.h"

#define SIZE	CFS_MIB
#define PART	(64u << 10)	/* one of the pieces that are committed one by one */

static unsigned char want[2 * SIZE], buf[2 * SIZE];
static struct cfs_data *a, *b;

static void fill(unsigned char *p, size_t len)
{
	for (size_t i = 0; i < len; i++)
		p[i] = (unsigned char)(1 + fake_rand() % 255);
}

static void put(struct cfs_data *d, uint64_t off, uint32_t len)
{
	fill(want + off, len);
	assert_int_equal(cfs_data_write(d, want + off, len, off, 0), len);
}

/* Backwards, because a stream would not stay cached. */
static void put_all(struct cfs_data *d)
{
	for (uint64_t end = SIZE; end; end -= PART) {
		put(d, end - PART, PART);
		assert_int_equal(cfs_data_fsync(d), 0);
	}
}

static uint64_t fetched(struct cfs_client *c)
{
	struct cfs_data_stat st;

	cfs_data_stat(c, &st);
	return st.bytes_read_net;
}

/* all of it is right; returns how much had to be fetched for that */
static uint64_t look(struct cfs_data *d, uint64_t size)
{
	uint64_t before = fetched(d->g->c);

	assert_int_equal(cfs_data_read(d, buf, sizeof(buf), 0), size);
	assert_memory_equal(buf, want, size);
	return fetched(d->g->c) - before;
}

static const struct cfs_data_params params = {
	.cache_bytes = 64 * CFS_MIB, .dirty_bytes = 16 * CFS_MIB, .flush_ms = 60000,
};

/* a file of a's, in pieces, which b has taken away */
static int setup(void **state)
{
	(void)state;
	fake_reset();
	fake_seed(1);
	fake_start(0, &params);
	fake_start(1, &params);
	a = fake_get(0, 1);
	b = fake_get(1, 1);
	memset(want, 0, sizeof(want));
	put_all(a);
	assert_int_equal(fake_file(1)->n_ext, SIZE / PART);
	put(b, 5 * PART, 1000);
	assert_int_equal(cfs_lease_mode(a), CFS_LEASE_NONE);
	assert_int_equal(a->g->content.cached_bytes, SIZE);
	return 0;
}

static int teardown(void **state)
{
	(void)state;
	cfs_data_put(a);
	cfs_data_put(b);
	fake_stop(0, 0);
	fake_stop(1, 0);
	fake_reset();
	return 0;
}

static void test_used_again(void **state)
{
	(void)state;
	assert_true(look(a, SIZE) <= CFS_CRC_BLOCK);
	assert_null(a->content.old);
	/* a lease that was given back without need */
	cfs_data_idle(a->g->c, 0, 0);
	assert_int_equal(cfs_lease_mode(a), CFS_LEASE_NONE);
	assert_non_null(a->content.old);
	assert_true(look(a, SIZE) <= CFS_CRC_BLOCK);
	/* and how much there is of them is known */
	cfs_data_idle(a->g->c, 0, 0);
	assert_int_equal(a->g->content.cached_bytes, a->content.old->valid.bytes);
}

/* a's file, closed, and its lease returned; the flushers may refer to it for a moment more */
static void close_it(struct cfs_data_ctx *g)
{
	cfs_data_put(a);
	cfs_data_idle(g->c, 0, 0);
	assert_int_equal(fake_file(1)->lease[0], CFS_LEASE_NONE);
	usleep(300000);
}

static void await_none(const struct cfs_data_ctx *g)
{
	for (unsigned i = 0; i < 1000 && __atomic_load_n(&g->n_inodes, __ATOMIC_SEQ_CST); i++)
		usleep(10000);
	assert_int_equal(g->n_inodes, 0);
	assert_int_equal(g->content.cached_bytes, 0);
}

/* nobody has it open, nor looks at it in any way: its bytes stay all the same, but for who has too many files */
static void test_closed(void **state)
{
	struct cfs_data_params soon = params;
	struct cfs_data_ctx *g;

	(void)state;
	cfs_data_put(a);
	fake_stop(0, 0);
	fake_file(1)->lease[0] = CFS_LEASE_NONE;
	soon.flush_ms = 10;
	fake_start(0, &soon);
	a = fake_get(0, 1);
	g = a->g;
	put_all(a);
	close_it(g);
	a = fake_get(0, 1);
	assert_true(look(a, SIZE) <= CFS_CRC_BLOCK);
	close_it(g);
	fake_evict(g);
	await_none(g);
	a = fake_get(0, 1);
	put_all(a);
	g->p.inodes = 0;
	close_it(g);
	await_none(g);
	g->p.inodes = CFS_DATA_INODES_DEFAULT;
	a = fake_get(0, 1);
}

/* the server has applied this client's truncation, and an EXTENTS reply overtakes the SETATTR reply */
static void test_truncation_overtaken(void **state)
{
	int rc = 0;

	(void)state;
	look(a, SIZE);
	pthread_mutex_lock(&fake.lock);
	fake_overlay(fake_file(1), PART, INT64_MAX, NULL);
	fake_file(1)->size = PART;
	pthread_mutex_unlock(&fake.lock);
	pthread_mutex_lock(&a->lock);
	a->attrs.truncating = true;
	for (unsigned i = 0; i < 32 && !rc; i++)	/* half of the fake's replies end at the file size */
		rc = cfs_acquire_extents(a, 2 * PART);
	a->attrs.truncating = false;
	pthread_mutex_unlock(&a->lock);
	assert_int_equal(rc, 0);
}

static void truncate_further_and_read(void)
{
	assert_int_equal(cfs_data_setsize(b, PART, false, NULL), 0);
	look(a, PART);
}

/* the reply to a truncation is older than the lease that this client has taken meanwhile */
static void test_truncation_answered_late(void **state)
{
	(void)state;
	fake.late_opcode = CFS_OP_SETATTR;
	fake.before_reply = truncate_further_and_read;
	assert_int_equal(cfs_data_setsize(a, 4 * PART, false, NULL), 0);
	assert_null(fake.before_reply);
	look(a, PART);
}

static void apply_own_truncation(void)
{
	struct cfs_attr attr;

	pthread_mutex_lock(&fake.lock);
	fake_overlay(fake_file(1), PART, INT64_MAX, NULL);
	fake_file(1)->size = PART;
	fake_file(1)->change += 1ull << CFS_DATA_VERSION_SHIFT;
	fake_attr(1, &attr);
	pthread_mutex_unlock(&fake.lock);
	cfs_data_changed(a, PART, 0, &attr);
}

/* a lease is granted before this client's own change, which does not recall it, and arrives afterwards */
static void test_lease_answered_late(void **state)
{
	(void)state;
	fake.late_opcode = CFS_OP_OPEN;
	fake.before_reply = apply_own_truncation;
	look(a, PART);
	assert_null(fake.before_reply);
}

/* lock held. A read that waits records its range */
static bool read_waits(void)
{
	a->pages.overtaking.end = 0;
	cfs_pages_read_begin(a, 0, PART);
	return a->pages.overtaking.end;
}

/* a write waits for a recall: only the first read of its pages waits for it, or reads would starve both */
static void test_reads_in_recall(void **state)
{
	bool first, second, without_recall;

	(void)state;
	pthread_mutex_lock(&a->lock);
	cfs_pages_write_begin(a, 0, PART, CFS_DATA_DIRECT);
	cfs_lease_step(a, CFS_LE_RECALL);
	first = read_waits();
	second = read_waits();
	cfs_lease_step(a, CFS_LE_END);
	without_recall = read_waits();
	cfs_pages_write_end(a, 0, PART, false);
	pthread_mutex_unlock(&a->lock);
	assert_true(first && !second && without_recall);
}

static void test_pieces(void **state)
{
	(void)state;
	fake.extents_max = 1;
	assert_true(look(a, SIZE) <= CFS_CRC_BLOCK);
}

static void test_truncated(void **state)
{
	uint64_t cut = 9 * PART + 77;

	(void)state;
	assert_int_equal(cfs_data_setsize(b, cut, false, NULL), 0);
	memset(want + cut, 0, sizeof(want) - cut);
	assert_int_equal(cfs_data_setsize(b, SIZE + 5, false, NULL), 0);
	assert_true(look(a, SIZE + 5) <= CFS_CRC_BLOCK);
}

static void test_truncated_here(void **state)
{
	uint64_t cut = 3 * PART + 77;

	(void)state;
	assert_int_equal(cfs_data_setsize(a, cut, false, NULL), 0);
	memset(want + cut, 0, sizeof(want) - cut);
	put(a, SIZE, 10);
	look(a, SIZE + 10);
}

/* what was there is a hole, and what was none has bytes of an object again */
static void test_holes(void **state)
{
	struct cfs_data_stat st;

	(void)state;
	assert_int_equal(cfs_data_fsync(b), 0);
	fake_overlay(fake_file(1), 2 * PART, 4 * PART, NULL);
	memset(want + 2 * PART, 0, 2 * PART);
	cfs_data_changed(b, 2 * PART, 2 * PART, NULL);
	look(a, SIZE);
	cfs_data_idle(a->g->c, 0, 0);
	put(b, 2 * PART, 10);
	assert_true(look(a, SIZE) <= CFS_CRC_BLOCK);
	cfs_data_stat(a->g->c, &st);
	assert_true(st.bytes_kept > SIZE);
}

static void test_same_object_elsewhere(void **state)
{
	struct fake_file *f = fake_file(1);
	struct cfs_extent x = f->ext[0], y = f->ext[1];

	(void)state;
	/* as copies do that share objects */
	assert_int_equal(cfs_data_fsync(b), 0);
	x.file_off = PART;
	y.file_off = 0;
	fake_overlay(f, 0, PART, &y);
	fake_overlay(f, PART, 2 * PART, &x);
	memcpy(buf, want, PART);
	memmove(want, want + PART, PART);
	memcpy(want + PART, buf, PART);
	/* and from another place in it */
	for (unsigned i = 0; i < f->n_ext; i++)
		if (f->ext[i].file_off == 8 * PART)
			x = f->ext[i];
	assert_int_equal(x.file_off, 8 * PART);
	x.obj_off += 4096;
	x.len -= 4096;
	fake_overlay(f, 8 * PART, 9 * PART - 4096, &x);
	memmove(want + 8 * PART, want + 8 * PART + 4096, PART - 4096);
	cfs_data_changed(b, 0, 0, NULL);
	look(a, SIZE);
}

static void test_written_before_it_is_known(void **state)
{
	(void)state;
	fake.extents_max = 1;
	put(a, 12 * PART + 100, 300);
	put(a, 14 * PART - 100, 300);
	look(a, SIZE);
	assert_int_equal(cfs_data_fsync(a), 0);
	look(b, SIZE);
}

static void test_evicted(void **state)
{
	(void)state;
	/* beside bytes that are not on the server yet */
	fake.extents_max = 1;
	put(a, 13 * PART, 1000);
	assert_non_null(a->content.old);
	fake_evict(a->g);
	assert_null(a->content.old);
	assert_int_equal(a->g->content.cached_bytes, 1000);
	look(a, SIZE);
}

static void test_evicted_without_lease(void **state)
{
	(void)state;
	fake_evict(a->g);
	assert_null(a->content.old);
	assert_int_equal(a->g->content.cached_bytes, 0);
	assert_true(look(a, SIZE) >= SIZE - 1000);
}

static void test_inline(void **state)
{
	(void)state;
	assert_int_equal(cfs_data_setsize(b, 0, false, NULL), 0);
	memset(want, 0, sizeof(want));
	put(b, 0, 100);
	assert_int_equal(cfs_data_fsync(b), 0);
	assert_int_equal(fake_file(1)->inline_len, 100);
	look(a, 100);
	assert_null(a->content.old);
}

static void test_session_lost(void **state)
{
	(void)state;
	look(a, SIZE);
	cfs_data_idle(a->g->c, 0, 0);
	assert_non_null(a->content.old);
	__atomic_store_n(&fake.clients[0].dead, true, __ATOMIC_RELAXED);
	cfs_data_session_lost(&fake.clients[0], 0);
	__atomic_store_n(&fake.clients[0].dead, false, __ATOMIC_RELAXED);
	look(a, SIZE);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
#define T(name) cmocka_unit_test_setup_teardown(name, setup, teardown)
		T(test_used_again),
		T(test_closed),
		T(test_pieces),
		T(test_truncated),
		T(test_truncated_here),
		T(test_truncation_overtaken),
		T(test_truncation_answered_late),
		T(test_lease_answered_late),
		T(test_reads_in_recall),
		T(test_holes),
		T(test_same_object_elsewhere),
		T(test_written_before_it_is_known),
		T(test_evicted),
		T(test_evicted_without_lease),
		T(test_inline),
		T(test_session_lost),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
