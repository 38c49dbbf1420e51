// SPDX-License-Identifier: MIT
/* lane: gate */
/*
 * Proves that several threads send one file, and that a large write is copied without the inode's
 * lock: whatever happens to the file during that copy, the write takes effect afterwards.
 */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#include "selftests/unit/client/data/fake_server.h"

#include "client/data/recall/recall.h"

#include <semaphore.h>
#include <signal.h>
#include <sys/mman.h>

#define INO 1
#define PIECE ((uint64_t)CFS_MIB + 1000) /* it ends inside a checksum's block */
#define OBJECTS 4u
#define FILE_BYTES ((uint64_t)(OBJECTS - 1) * CFS_OBJECT_MAX + CFS_MIB) /* no flusher starts */

static unsigned char noise[2 * PIECE], want[FILE_BYTES], got[FILE_BYTES];
static uint64_t want_bytes;
static struct cfs_data *writer, *reader;

static void start(unsigned senders)
{
	struct cfs_sizing sizing = cfs_sizing_for((struct cfs_resources){ 2, 8 * CFS_GIB, 1024 });
	const struct cfs_data_params params = { .cache_bytes = 256 * CFS_MIB,
						.dirty_bytes = 128 * CFS_MIB,
						.flush_ms = 600000,
						.sizing = &sizing };

	sizing.senders = senders;
	fake_reset();
	fake_start(0, &params);
	fake_start(1, &params);
	writer = fake_get(0, INO);
	reader = fake_get(1, INO);
	memset(want, 0, want_bytes);
	want_bytes = 0;
}

static void check(struct cfs_data *d)
{
	for (uint64_t off = 0; off < want_bytes; off += CFS_MIB)
		assert_int_equal(cfs_data_read(d, got + off, CFS_MIB, off),
				 cfs_min(want_bytes - off, (uint64_t)CFS_MIB));
	assert_int_equal(memcmp(got, want, want_bytes), 0);
}

/* Returns the writer's counters. */
static struct cfs_data_stat finish(void)
{
	struct cfs_data_stat stat;

	assert_int_equal(cfs_data_flush(writer), 0);
	check(reader);
	cfs_data_stat(&fake.clients[0], &stat);
	/* No slab has leaked. */
	assert_int_equal(cfs_slabs_claim(writer->g->store.slabs, writer->g->sizing.slabs), 0);
	cfs_data_put(writer);
	cfs_data_put(reader);
	fake_stop(0, 0);
	fake_stop(1, 0);
	fake_reset();
	return stat;
}

static void expect(const unsigned char *bytes, uint64_t off, uint64_t len)
{
	memcpy(want + off, bytes, len);
	want_bytes = cfs_max(want_bytes, off + len);
}

static void put(struct cfs_data *d, uint64_t off, uint64_t len)
{
	const unsigned char *bytes = noise + 1 + fake_rand() % PIECE;

	assert_int_equal(cfs_data_write(d, bytes, len, off, CFS_DATA_DIRECT), len);
	expect(bytes, off, len);
}

static void put_file(void)
{
	for (uint64_t off = 0; off < FILE_BYTES; off += CFS_MIB)
		put(writer, off, CFS_MIB);
}

/* ---- senders ---- */

static void await_other_objects(void)
{
	while (fake_count(&fake.n_obj_write) < (uint64_t)(OBJECTS - 1) * FAKE_REPLICAS)
		usleep(1000);
}

static void objects_pass_a_stalled_one(void **state)
{
	struct cfs_data_stat stat;

	(void)state;
	start(OBJECTS);
	fake.on_obj_write = await_other_objects;
	put_file();
	stat = finish();
	assert_int_equal(stat.objects_by_senders, OBJECTS - 1);
	assert_int_equal(stat.bytes_written_net, FILE_BYTES * FAKE_REPLICAS);
	assert_int_equal(stat.bytes_drafted, FILE_BYTES);
}

static void failed_objects_are_written_again(void **state)
{
	(void)state;
	start(2);
	fake.writes_abandoned = OBJECTS * FAKE_REPLICAS;
	put_file();
	assert_in_range(finish().objects_by_senders, 2, OBJECTS - 1);
}

static void senders_encode(void **state)
{
	(void)state;
	start(OBJECTS);
	fake_file(INO)->layout = CFS_POOL_REPLICATED + 1;
	fake_file(INO)->change += 1ull << CFS_DATA_VERSION_SHIFT;
	put_file();
	assert_int_equal(cfs_data_flush(writer), 0);
	assert_int_not_equal(cfs_pg_pool(cfs_oid_pg(&fake_file(INO)->ext[0].oid)),
			     CFS_POOL_REPLICATED);
	assert_int_equal(finish().objects_by_senders, OBJECTS - 1);
}

/* ---- a write that a page fault stops in the middle of its copy ---- */

static struct {
	unsigned char *bytes;
	uint64_t off;
	unsigned how;
	int64_t result;
	sem_t stopped, resumed;
	pthread_t thread;
} slow;

static void on_fault(int signal)
{
	(void)signal;
	sem_post(&slow.stopped);
	sem_wait(&slow.resumed);
}

static void *write_slowly(void *unused)
{
	slow.result = cfs_data_write(writer, slow.bytes, PIECE, slow.off, slow.how);
	return unused;
}

/* It follows a first piece, in the same slab if @off is PIECE. */
static void begin_slow_write(uint64_t off, unsigned how)
{
	start(0);
	put(writer, 0, PIECE);
	slow.off = off;
	slow.how = how | CFS_DATA_DIRECT;
	assert_int_equal(mprotect(slow.bytes + CFS_MIB / 2, 1, PROT_NONE), 0);
	sigaction(SIGSEGV, &(struct sigaction){ .sa_handler = on_fault }, NULL);
	assert_int_equal(pthread_create(&slow.thread, NULL, write_slowly, NULL), 0);
	sem_wait(&slow.stopped);
}

/* Returns the bytes of all published drafts. */
static uint64_t end_slow_write(void)
{
	assert_int_equal(mprotect(slow.bytes, PIECE, PROT_READ), 0);
	sem_post(&slow.resumed);
	pthread_join(slow.thread, NULL);
	assert_int_equal(slow.result, PIECE);
	expect(slow.bytes, slow.how & CFS_DATA_APPEND ? want_bytes : slow.off, PIECE);
	check(writer);
	return finish().bytes_drafted;
}

static void writes_and_reads_pass_a_copy(void **state)
{
	(void)state;
	begin_slow_write(PIECE, 0);
	check(writer);
	put(writer, CFS_OBJECT_MAX, PIECE);
	put(writer, PIECE + 10, 10);
	assert_int_equal(end_slow_write(), 3 * PIECE);
}

static void the_slab_is_written_back(void **state)
{
	(void)state;
	begin_slow_write(PIECE, 0);
	assert_int_equal(cfs_data_flush(writer), 0);
	assert_int_equal(end_slow_write(), PIECE);
}

static void the_slab_is_overwritten(void **state)
{
	(void)state;
	begin_slow_write(PIECE, 0);
	put(writer, 5, 10);
	assert_int_equal(end_slow_write(), PIECE);
}

static void another_slab_takes_its_place(void **state)
{
	(void)state;
	begin_slow_write(CFS_OBJECT_MAX, 0);
	put(writer, CFS_OBJECT_MAX - 10, PIECE);
	assert_int_equal(end_slow_write(), PIECE + 10);
}

static void another_mount_moves_the_append(void **state)
{
	(void)state;
	begin_slow_write(PIECE, CFS_DATA_APPEND);
	put(reader, PIECE, 10);
	assert_int_equal(end_slow_write(), PIECE);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(objects_pass_a_stalled_one),
		cmocka_unit_test(failed_objects_are_written_again),
		cmocka_unit_test(senders_encode),
		cmocka_unit_test(writes_and_reads_pass_a_copy),
		cmocka_unit_test(the_slab_is_written_back),
		cmocka_unit_test(the_slab_is_overwritten),
		cmocka_unit_test(another_slab_takes_its_place),
		cmocka_unit_test(another_mount_moves_the_append),
	};

	for (size_t i = 0; i < sizeof(noise); i++)
		noise[i] = (unsigned char)fake_rand();
	slow.bytes = mmap(NULL, PIECE, PROT_READ | PROT_WRITE, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);
	CFS_ASSERT(slow.bytes != MAP_FAILED);
	memcpy(slow.bytes, noise, PIECE);
	sem_init(&slow.stopped, 0, 0);
	sem_init(&slow.resumed, 0, 0);
	return cmocka_run_group_tests(tests, NULL, NULL);
}
