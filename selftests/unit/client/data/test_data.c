/* SPDX-License-Identifier: MIT */
/* lane: ci */
/*
 * test_data.c - proves that cfs_data gives back the bytes that were written, whatever lies between: two clients do random
 * reads, writes, truncations, fsyncs, recalls and evictions on a few files and are compared with plain byte arrays, also
 * while targets fail and leases are refused; and that each promise of data.h about requests, errors and limits holds.
 */
#include <fcntl.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <cmocka.h>

#include "selftests/unit/client/data/fake_server.h"

#include "base/log.h"
#include "client/core/payload.h"
#include "client/data/write/write_i.h"

#include <dirent.h>
#include <poll.h>

static unsigned invals;
static bool hold_inval;		/* the next one finds its page locked */
static bool inval_held;
static pid_t held_tid;
static pthread_mutex_t hold_lock = PTHREAD_MUTEX_INITIALIZER;
static pthread_cond_t hold_cond = PTHREAD_COND_INITIALIZER;

static void inval(void *arg, uint64_t ino, int64_t off, int64_t len)
{
	(void)arg;
	(void)ino;
	(void)off;
	(void)len;
	__atomic_add_fetch(&invals, 1, __ATOMIC_RELAXED);
	pthread_mutex_lock(&hold_lock);
	if (hold_inval) {
		hold_inval = false;
		inval_held = true;
		held_tid = gettid();
		pthread_cond_broadcast(&hold_cond);
		while (inval_held)
			pthread_cond_wait(&hold_cond, &hold_lock);
	}
	pthread_mutex_unlock(&hold_lock);
}

static bool is_blocked(uint32_t tid)
{
	bool held;

	pthread_mutex_lock(&hold_lock);
	held = inval_held && held_tid == (pid_t)tid;
	pthread_mutex_unlock(&hold_lock);
	return held;
}

static const struct cfs_data_params params = {
	.cache_bytes = 64 * CFS_MIB, .dirty_bytes = 16 * CFS_MIB, .flush_ms = 60000, .inval_pages = inval,
	.is_blocked = is_blocked,
};

static int setup(void **state)
{
	(void)state;
	fake_reset();
	fake_seed(1);
	fake_start(0, &params);
	fake_start(1, &params);
	return 0;
}

static int teardown(void **state)
{
	(void)state;
	fake.commit_status = 0;
	fake_stop(0, 0);
	fake_stop(1, 0);
	fake_reset();
	return 0;
}

static void pattern(unsigned char *buf, size_t len, unsigned seed)
{
	for (size_t i = 0; i < len; i++)
		buf[i] = (unsigned char)(cfs_hash_u64(seed * 1000003ull + i / 8) >> (i % 8 * 8));
}

static void must_write(struct cfs_data *d, const void *buf, uint64_t len, uint64_t off)
{
	assert_int_equal(cfs_data_write(d, buf, len, off, 0), len);
}

static void must_read(struct cfs_data *d, const void *want, uint64_t len, uint64_t off)
{
	unsigned char *buf = malloc(len + 1);

	assert_int_equal(cfs_data_read(d, buf, len, off), len);
	assert_memory_equal(buf, want, len);
	free(buf);
}

static unsigned cache_files(unsigned id)
{
	char dir[PATH_MAX];
	struct dirent *de;
	unsigned n = 0;
	DIR *dp;

	test_dir(dir, sizeof(dir), "data", id);
	dp = opendir(dir);
	assert_non_null(dp);
	while ((de = readdir(dp)))
		n += de->d_name[0] != '.';
	closedir(dp);
	return n;
}

/* ---- the model ----------------------------------------------------------------------------- */
#define MODEL_FILES	4
#define MODEL_MAX	(12u << 20)
static struct model {
	unsigned char *bytes;
	uint64_t size;
} model[MODEL_FILES];

static uint64_t any_off(bool far)
{
	switch (fake_rand() % 6) {
	case 0:
		return fake_rand() % 5000;
	case 1:
	case 2:
		return fake_rand() % 70000;
	case 3:
		return fake_rand() % (1 << 20);
	default:
		return far ? fake_rand() % (MODEL_MAX - (2 << 20)) : fake_rand() % 70000;
	}
}

static uint32_t any_len(void)
{
	switch (fake_rand() % 8) {
	case 0:
		return 1 + fake_rand() % (1 << 20);
	case 1:
	case 2:
		return 1 + fake_rand() % 100000;
	default:
		return 1 + fake_rand() % 5000;
	}
}

static void step(struct cfs_data *d, struct model *m, bool far, unsigned char *buf)
{
	uint64_t off = any_off(far), size;
	uint32_t len = any_len();
	struct cfs_attr attr;
	int64_t rc;

	switch (fake_rand() % 32) {
	case 0:		/* smaller or larger */
	case 1:
		size = fake_rand() % 3 ? fake_rand() % (m->size + 1) : off;
		if (fake_rand() % 8 == 0)
			size = 0;
		assert_int_equal(cfs_data_setsize(d, size, false, NULL), 0);
		if (size < m->size)
			memset(m->bytes + size, 0, m->size - size);
		m->size = size;
		break;
	case 2:
	case 3:
	case 4:
		rc = fake_rand() % 2 ? cfs_data_fsync(d) : cfs_data_flush(d);
		if (!fake.write_fails_pct)
			assert_int_equal(rc, 0);
		break;
	case 5:
		fake_evict(d->g);
		break;
	case 6:
		cfs_data_idle(d->g->c, 0, 0);
		break;
	case 7:
		pattern(buf, len, fake_rand());
		assert_int_equal(cfs_data_write(d, buf, len, 0, CFS_DATA_APPEND), len);
		assert_true(m->size + len < MODEL_MAX * 2);
		memcpy(m->bytes + m->size, buf, len);
		m->size += len;
		if (m->size > MODEL_MAX) {
			assert_int_equal(cfs_data_setsize(d, 1000, false, NULL), 0);
			memset(m->bytes + 1000, 0, m->size - 1000);
			m->size = 1000;
		}
		break;
	case 8:
	case 9:
	case 10:
	case 11:
	case 12:
	case 13:
	case 14:
	case 15:
	case 16:
		pattern(buf, len, fake_rand());
		must_write(d, buf, len, off);
		memcpy(m->bytes + off, buf, len);
		if (off + len > m->size)
			m->size = off + len;
		break;
	default:
		rc = cfs_data_read(d, buf, len, off);
		size = off >= m->size ? 0 : cfs_min((uint64_t)len, m->size - off);
		assert_int_equal(rc, size);
		assert_memory_equal(buf, m->bytes + off, size);
	}
	pthread_mutex_lock(&fake.lock);
	fake_attr(d->ino, &attr);
	pthread_mutex_unlock(&fake.lock);
	cfs_data_attr(d, &attr);
	if (cfs_lease_mode(d) != CFS_LEASE_NONE)
		assert_int_equal(attr.size, m->size);
}

static void random_ops(unsigned seed, unsigned steps, bool far)
{
	struct cfs_data *d[2][MODEL_FILES];
	unsigned char *buf = malloc(1 << 20);
	struct cfs_data_stat st;

	if (getenv("CFS_TEST_SEED"))
		seed += (unsigned)atoi(getenv("CFS_TEST_SEED")) * 1000;
	print_message("seed %u\n", seed);
	fake_seed(seed);
	for (unsigned i = 0; i < MODEL_FILES; i++) {
		model[i].bytes = calloc(1, MODEL_MAX * 2);
		model[i].size = 0;
		d[0][i] = fake_get(0, i + 1);
		d[1][i] = fake_get(1, i + 1);
		assert_int_equal(cfs_data_open(d[0][i], 0), 0);
		if (i)
			assert_int_equal(cfs_data_open(d[1][i], 0), 0);
	}
	for (unsigned k = 0; k < steps; k++) {
		unsigned i = fake_rand() % MODEL_FILES;

		/* mostly one client at a time, so that something is cached */
		step(d[fake_rand() % 8 == 0 ? 1 : 0][i], &model[i], far, buf);
	}
	fake.write_fails_pct = 0;
	cfs_data_stat(&fake.clients[0], &st);
	print_message("%llu bytes outlived a lease\n", (unsigned long long)st.bytes_kept);
	assert_true(st.bytes_kept > 0);
	/* what is on the server at the end */
	for (unsigned i = 0; i < MODEL_FILES; i++) {
		for (unsigned c = 0; c < 2; c++) {
			while (cfs_data_fsync(d[c][i]))
				;	/* a refused write is tried again */
			fake_recall(c, i + 1, CFS_LEASE_NONE);
		}
		assert_int_equal(d[1][i]->content.valid.n, 0);
		/* with what was kept, and without */
		for (unsigned round = 0; round < 2; round++) {
			for (uint64_t off = 0; off < model[i].size; off += 1 << 20)
				must_read(d[1][i], model[i].bytes + off, cfs_min(model[i].size - off, 1u << 20), off);
			fake_evict(d[1][i]->g);
		}
		assert_int_equal(fake_file(i + 1)->size, model[i].size);
		for (unsigned c = 0; c < 2; c++) {
			if (d[c][i]->n_open)
				cfs_data_release(d[c][i], 0);
			cfs_data_put(d[c][i]);
		}
		free(model[i].bytes);
	}
	free(buf);
}

static void test_random(void **state)
{
	(void)state;
	random_ops(11, 4000, false);
}

static void test_random_far(void **state)
{
	(void)state;
	fake.extents_max = 3;
	random_ops(12, 1500, true);
}

static void test_random_faults(void **state)
{
	(void)state;
	cfs_log_set_level(CFS_LOG_ERR);
	fake.write_fails_pct = 20;
	fake.reads_flaky = true;
	fake.refuse_pct = 30;
	random_ops(13, 3000, false);
	cfs_log_set_level(CFS_LOG_INFO);
}

/* ---- small files --------------------------------------------------------------------------- */
static void test_many_small(void **state)
{
	enum { N = 3000 };
	char text[64];

	(void)state;
	for (unsigned i = 1; i <= N; i++) {
		struct cfs_data *d = fake_get(0, i);
		struct cfs_attr attr;

		/* as a create does: the reply of MKNODE grants the lease, nothing is asked for */
		fake_attr(i, &attr);
		fake_file(i)->lease[0] = CFS_LEASE_EXCL;
		cfs_data_granted(d, &attr, CFS_LEASE_EXCL, 0, fake.gen, NULL, 0);
		assert_int_equal(cfs_data_open(d, 0), 0);
		snprintf(text, sizeof(text), "file %u", i);
		must_write(d, text, strlen(text), 0);
		cfs_data_release(d, 0);
		cfs_data_put(d);
	}
	assert_int_equal(fake.n_open, 0);
	assert_int_equal(fake.n_commit, 0);
	cfs_dirty_kick(cfs_data_ctx_of(&fake.clients[0]));
	for (unsigned i = 0; i < 6000 && fake_count(&fake.n_commit_items) < N; i++)
		usleep(10000);
	assert_int_equal(fake.n_commit_items, N);
	assert_true(fake.n_commit <= N / 256 + 4);
	assert_int_equal(cache_files(0), 0);
	assert_int_equal(fake.n_obj_write, 0);
	for (unsigned i = 1; i <= N; i++) {
		struct fake_file *f = fake_file(i);

		snprintf(text, sizeof(text), "file %u", i);
		assert_int_equal(f->size, strlen(text));
		assert_memory_equal(f->bytes, text, strlen(text));
	}
}

static void test_one_request_fsync(void **state)
{
	struct cfs_data *d = fake_get(0, 1);

	(void)state;
	assert_int_equal(cfs_data_open(d, 0), 0);
	must_write(d, "hello", 5, 0);
	assert_int_equal(fake.n_open, 2);	/* shared by open, exclusive by write */
	assert_int_equal(cfs_data_fsync(d), 0);
	assert_int_equal(fake.n_commit, 1);
	assert_int_equal(fake_file(1)->size, 5);
	assert_int_equal(cfs_data_fsync(d), 0);
	assert_int_equal(fake.n_commit, 1);	/* nothing new */
	/* a second open, reads, attributes: nothing is asked for */
	assert_int_equal(cfs_data_open(d, 0), 0);
	must_read(d, "hello", 5, 0);
	assert_int_equal(fake.n_open, 2);
	assert_int_equal(fake.n_extents, 0);
	cfs_data_release(d, 0);
	cfs_data_release(d, 0);
	cfs_data_put(d);
}

static void test_outgrow_inline(void **state)
{
	struct cfs_data *d = fake_get(0, 1);
	unsigned char buf[10000];

	(void)state;
	fake_file(1)->inline_len = 3000;
	fake_file(1)->size = 3000;
	pattern(buf, sizeof(buf), 5);
	memcpy(fake_file(1)->bytes, buf, 3000);
	/* granted without the bytes, and only the tail is written: the write-back must fetch and write the head, too */
	fake_file(1)->lease[0] = CFS_LEASE_EXCL;
	{
		struct cfs_attr attr;

		fake_attr(1, &attr);
		cfs_data_granted(d, &attr, CFS_LEASE_EXCL, 0, fake.gen, NULL, 0);
	}
	must_write(d, buf + 8000, 2000, 8000);
	memset(buf + 3000, 0, 5000);
	assert_int_equal(cfs_data_fsync(d), 0);
	assert_int_equal(fake_file(1)->inline_len, 0);
	assert_int_equal(fake_file(1)->size, 10000);
	cfs_data_idle(&fake.clients[0], 0, 0);
	must_read(d, buf, 10000, 0);
	cfs_data_put(d);
}

/* ---- objects ---------------------------------------------------------------------------------- */
static struct cfs_data *big_file(unsigned ino, unsigned char **ret_buf, uint32_t len)
{
	struct cfs_data *d = fake_get(0, ino);

	*ret_buf = malloc(len);
	pattern(*ret_buf, len, ino);
	for (uint32_t off = 0; off < len; off += 1 << 20)
		must_write(d, *ret_buf + off, cfs_min(1u << 20, len - off), off);
	assert_int_equal(cfs_data_fsync(d), 0);
	return d;
}

static void test_objects(void **state)
{
	unsigned char *buf;
	struct cfs_data *d = big_file(1, &buf, 7 << 20);
	struct cfs_data_stat st;

	(void)state;
	/* 4 + 3 MiB, two copies each, one COMMIT */
	assert_int_equal(fake_file(1)->n_ext, 2);
	assert_int_equal(fake.n_obj_write, 4);
	assert_int_equal(fake.n_commit, 1);
	/* a stream does not stay cached */
	cfs_data_stat(&fake.clients[0], &st);
	assert_int_equal(st.dirty_bytes, 0);
	assert_int_equal(st.cached_bytes, 0);
	assert_int_equal(st.cache_disk_bytes, 0);
	/* it comes from objects: a 1 MiB read over a boundary is two requests */
	must_read(d, buf + (4 << 20) - (1 << 19), 1 << 20, (4 << 20) - (1 << 19));
	assert_int_equal(fake.n_obj_read, 2);
	cfs_data_stat(&fake.clients[0], &st);
	assert_int_equal(st.cached_bytes, 0);		/* streaming leaves nothing here */
	/* what is read a second time stays cached */
	for (unsigned i = 0; i < 3; i++)
		must_read(d, buf + 8192, 4096, 8192);
	assert_int_equal(fake.n_obj_read, 4);
	/* the third in sequence has the rest of the block fetched */
	for (unsigned off = 12288; off < CFS_CRC_BLOCK - 4096; off += 4096)
		must_read(d, buf + off, 4096, off);
	assert_int_equal(fake.n_obj_read, 7);
	cfs_data_put(d);
	free(buf);
}

static void test_scattered(void **state)
{
	struct cfs_data *d;
	unsigned char *buf, page[4096];
	uint64_t writes;

	(void)state;
	d = big_file(1, &buf, 7 << 20);
	writes = fake.n_obj_write;
	/* 400 scattered pages travel in one object, not in 400 */
	for (unsigned i = 0; i < 400; i++) {
		pattern(page, sizeof(page), i);
		must_write(d, page, sizeof(page), i * 16384);
		memcpy(buf + i * 16384, page, sizeof(page));
	}
	assert_int_equal(cfs_data_fsync(d), 0);
	assert_int_equal(fake.n_obj_write, writes + 2);
	fake_evict(d->g);
	for (unsigned off = 0; off < 7 << 20; off += 1 << 20)
		must_read(d, buf + off, 1 << 20, off);
	cfs_data_put(d);
	free(buf);
}

/* records written in any order: a block is fetched about once to read them all, not once for each record that it has */
static void test_records(void **state)
{
	static uint32_t order[4096];
	struct cfs_data *d;
	unsigned char *buf;
	uint64_t reads;

	(void)state;
	d = big_file(1, &buf, 4 << 20);
	for (unsigned i = 0; i < CFS_ARRAY_SIZE(order); i++) {
		unsigned k = fake_rand() % (i + 1);

		order[i] = order[k];
		order[k] = i;
	}
	for (unsigned i = 0; i < CFS_ARRAY_SIZE(order); i++) {
		pattern(buf + order[i] * 1024, 700, i);
		must_write(d, buf + order[i] * 1024, 700, order[i] * 1024);
		if (i % 1024 == 1023)
			assert_int_equal(cfs_data_fsync(d), 0);
	}
	assert_true(fake_file(1)->n_ext > CFS_ARRAY_SIZE(order));
	fake_evict(d->g);
	reads = fake.n_obj_read;
	for (unsigned off = 0; off < 4 << 20; off += 1 << 17)
		must_read(d, buf + off, 1 << 17, off);
	assert_true(fake.n_obj_read - reads <= 4 * (4 << 20) / CFS_CRC_BLOCK);
	cfs_data_put(d);
	free(buf);
}

/* one uncached read costs so many requests and payload bytes */
static void read_costs(struct cfs_data *d, const unsigned char *buf, uint64_t off, uint64_t len, unsigned requests,
		       uint64_t bytes)
{
	struct cfs_data_stat before, after;

	fake_evict(d->g);
	cfs_data_stat(&fake.clients[0], &before);
	fake.n_obj_read = 0;
	must_read(d, buf + off, len, off);
	cfs_data_stat(&fake.clients[0], &after);
	assert_int_equal(fake.n_obj_read, requests);
	assert_int_equal(after.bytes_read_net - before.bytes_read_net, bytes);
}

/* Only the wanted bytes are fetched. */
static void test_exact_range(void **state)
{
	unsigned char *buf;
	struct cfs_data *d = big_file(1, &buf, 1 << 20);

	(void)state;
	read_costs(d, buf, 65000, 1000, 1, 1000);
	read_costs(d, buf, 65000, 300000, 1, 300000);
	cfs_data_put(d);
	free(buf);
}

static void test_rot(void **state)
{
	unsigned char *buf, out[4096];
	struct cfs_data *d = big_file(1, &buf, 1 << 20);
	struct fake_object *o = fake_find(&fake_file(1)->ext[0].oid);

	(void)state;
	cfs_log_set_level(CFS_LOG_ERR - 1);
	fake_evict(d->g);
	for (unsigned t = 0; t < FAKE_TARGETS && !o->rotten[0]; t++)
		if (o->on[t]) {	/* one copy rotten: the other is used */
			o->rotten[t] = true;
			must_read(d, buf, 1 << 20, 0);
			fake_evict(d->g);
			o->rotten[t] = false;
		}
	for (unsigned t = 0; t < FAKE_TARGETS; t++)
		o->rotten[t] = true;
	assert_int_equal(cfs_data_read(d, out, 4096, 4096), -EIO);
	for (unsigned t = 0; t < FAKE_TARGETS; t++)
		o->rotten[t] = false;
	fake.target_down[0] = true;	/* one of three down: each object has another copy */
	must_read(d, buf, 1 << 20, 0);
	cfs_log_set_level(CFS_LOG_INFO);
	cfs_data_put(d);
	free(buf);
}

static void test_target_down(void **state)
{
	unsigned char *buf;
	struct cfs_data *d;

	(void)state;
	cfs_log_set_level(CFS_LOG_ERR);
	fake.target_down[2] = true;	/* placement groups without it are found */
	d = big_file(1, &buf, 20 << 20);
	must_read(d, buf, 1 << 20, 0);
	cfs_log_set_level(CFS_LOG_INFO);
	cfs_data_put(d);
	free(buf);
}

/* Attempts that the client abandons do not use up those of an object. */
static void test_writes_abandoned(void **state)
{
	unsigned char *buf;

	(void)state;
	cfs_log_set_level(CFS_LOG_ERR);
	fake.writes_abandoned = 8 * FAKE_REPLICAS;
	cfs_data_put(big_file(1, &buf, 1 << 20));
	assert_int_equal(fake.writes_abandoned, 0);
	cfs_log_set_level(CFS_LOG_INFO);
	free(buf);
}

/*
 * A store that is nearly full deletes at once what was written over. So does the file's owner here, just before an object is
 * read: the reader's extents are too old then, and the bytes are where newer ones say
 */
static struct {
	struct cfs_data *d;
	unsigned char *buf;
	unsigned n, seen;	/* to be written over; objects asked for */
} owner;

static void write_over(const struct cfs_oid *oid)
{
	struct fake_file *f = fake_file(1);
	uint64_t off = 0;
	uint32_t len = 0;

	if (!owner.n || owner.seen++ % 8)
		return;
	pthread_mutex_lock(&fake.lock);
	for (unsigned i = 0; i < f->n_ext; i++)
		if (!memcmp(&f->ext[i].oid, oid, sizeof(*oid))) {
			off = f->ext[i].file_off;
			len = f->ext[i].len;
		}
	pthread_mutex_unlock(&fake.lock);
	if (!len)
		return;
	owner.n--;
	pattern(owner.buf + off, len, owner.n);
	must_write(owner.d, owner.buf + off, len, off);
	assert_int_equal(cfs_data_fsync(owner.d), 0);
}

static void test_written_over_meanwhile(void **state)
{
	enum { PIECE = 16384, PIECES = 64 };
	struct cfs_data *d = fake_get(0, 1), *other = fake_get(1, 1);
	unsigned char *buf = malloc(PIECE * PIECES);

	(void)state;
	fake.tight = true;
	pattern(buf, PIECE * PIECES, 1);
	for (unsigned i = 0; i < PIECES; i++) {	/* an object each */
		must_write(d, buf + i * PIECE, PIECE, i * PIECE);
		assert_int_equal(cfs_data_fsync(d), 0);
	}
	fake_evict(d->g);
	owner.d = d;
	owner.buf = buf;
	owner.n = 5;
	owner.seen = 0;
	fake.on_obj_read = write_over;
	must_read(d, buf, PIECE * PIECES, 0);
	assert_int_equal(owner.n, 0);
	/* who gets no lease has but the extents that came with the refusal */
	fake.refuse_pct = 100;
	owner.n = 1;
	owner.seen = 0;
	must_read(other, buf, PIECE, 0);
	assert_int_equal(owner.n, 0);
	fake.refuse_pct = 0;
	fake.on_obj_read = NULL;
	/* what is lost is told, and soon */
	fake_evict(d->g);
	memset(fake_find(&fake_file(1)->ext[0].oid)->on, 0, sizeof(((struct fake_object *)0)->on));
	assert_int_equal(cfs_data_read(d, buf, PIECE, 0), -EIO);
	fake.tight = false;
	cfs_data_put(other);
	cfs_data_put(d);
	free(buf);
}

/* who was interrupted, or has waited as long as he wants, is told so at once: no other copy or placement group is tried for him */
static void test_given_up(void **state)
{
	static const int codes[] = { -EINTR, -ETIMEDOUT, -ESHUTDOWN };
	unsigned char *buf, out[4096];
	struct cfs_data *d;

	(void)state;
	cfs_log_set_level(CFS_LOG_ERR - 1);
	d = big_file(1, &buf, 20 << 20);
	for (unsigned i = 0; i < CFS_ARRAY_SIZE(codes); i++) {
		cfs_data_idle(&fake.clients[0], 0, 0);
		fake_evict(d->g);
		fake.target_status = codes[i];
		fake.n_refused = 0;
		assert_int_equal(cfs_data_read(d, out, 4096, 4096), codes[i]);
		assert_int_equal(fake.n_refused, 1);
		fake.target_status = 0;
		must_write(d, buf, 100000, 0);
		fake.target_status = codes[i];
		fake.n_refused = 0;
		assert_int_equal(cfs_data_fsync(d), codes[i]);
		assert_in_range(fake.n_refused, 1, 2 * FAKE_REPLICAS);
		/* neither a killed process nor an outage is news for others who have the file: the data stays dirty */
		assert_int_equal(cfs_data_error(d, 0, true), codes[i] == -ESHUTDOWN ? codes[i] : 0);
		fake.target_status = 0;
		assert_int_equal(cfs_data_fsync(d), 0);
	}
	must_read(d, buf, 1 << 20, 0);
	cfs_log_set_level(CFS_LOG_INFO);
	cfs_data_put(d);
	free(buf);
}

static void test_hole(void **state)
{
	static const unsigned char zeros[8192];
	struct cfs_data *d = fake_get(0, 1);

	(void)state;
	must_write(d, "x", 1, 1ull << 44);
	must_read(d, zeros, 8192, 1ull << 40);
	assert_int_equal(cfs_data_fsync(d), 0);
	assert_int_equal(fake_file(1)->size, (1ull << 44) + 1);
	assert_int_equal(fake_file(1)->n_ext, 1);
	cfs_data_idle(&fake.clients[0], 0, 0);
	must_read(d, zeros, 8192, 1ull << 40);
	must_read(d, "x", 1, 1ull << 44);
	assert_int_equal(cfs_data_write(d, "x", 1, CFS_FILE_SIZE_MAX, 0), -EFBIG);
	assert_int_equal(cfs_data_setsize(d, CFS_FILE_SIZE_MAX + 1, false, NULL), -EFBIG);
	/* further than a host's file system may go */
	must_write(d, "yz", 2, CFS_FILE_SIZE_MAX - 2);
	must_read(d, "yz", 2, CFS_FILE_SIZE_MAX - 2);
	assert_int_equal(cfs_data_fsync(d), 0);
	cfs_data_idle(&fake.clients[0], 0, 0);
	must_read(d, "yz", 2, CFS_FILE_SIZE_MAX - 2);
	must_read(d, "x", 1, 1ull << 44);
	cfs_data_put(d);
}

/* ---- leases --------------------------------------------------------------------------------------- */
static void test_handover(void **state)
{
	struct cfs_data *a = fake_get(0, 1), *b = fake_get(1, 1);
	struct cfs_attr attr;

	(void)state;
	assert_int_equal(cfs_data_open(a, 0), 0);
	must_write(a, "one", 3, 0);
	assert_int_equal(fake_file(1)->size, 0);
	/* the holder's truth */
	fake_attr(1, &attr);
	assert_true(cfs_data_attr(a, &attr));
	assert_int_equal(attr.size, 3);
	/* a reader gets it flushed; the holder keeps reading rights */
	must_read(b, "one", 3, 0);
	assert_int_equal(cfs_lease_mode(a), CFS_LEASE_SHARED);
	assert_int_equal(cfs_lease_mode(b), CFS_LEASE_SHARED);
	assert_false(cfs_data_attr(a, &attr));
	/* a writer takes everything, and the kernel's pages go */
	invals = 0;
	must_write(b, "TWO", 3, 1);
	assert_int_equal(cfs_lease_mode(a), CFS_LEASE_NONE);
	assert_true(invals >= 1);
	must_read(a, "oTWO", 4, 0);
	assert_true(cfs_data_break(&fake.clients[0], 1, CFS_LEASE_NONE));	/* open */
	assert_false(cfs_data_break(&fake.clients[1], 1, CFS_LEASE_NONE));
	assert_false(cfs_data_break(&fake.clients[1], 77, CFS_LEASE_NONE));
	fake_file(1)->lease[0] = fake_file(1)->lease[1] = 0;
	cfs_data_release(a, 0);
	cfs_data_put(a);
	cfs_data_put(b);
}

/* a thread that waits for a page's lock, until held_end() */
static pthread_t held_begin(void *(*run)(void *), struct cfs_data *d)
{
	pthread_t t;

	pthread_mutex_lock(&hold_lock);
	hold_inval = true;
	assert_int_equal(pthread_create(&t, NULL, run, d), 0);
	while (!inval_held)
		pthread_cond_wait(&hold_cond, &hold_lock);
	pthread_mutex_unlock(&hold_lock);
	return t;
}

static void held_end(pthread_t t)
{
	pthread_mutex_lock(&hold_lock);
	inval_held = false;
	pthread_cond_broadcast(&hold_cond);
	pthread_mutex_unlock(&hold_lock);
	pthread_join(t, NULL);
}

static void *recall(void *arg)
{
	struct cfs_data *d = arg;

	cfs_data_break(d->g->c, d->ino, CFS_LEASE_NONE);
	return NULL;
}

/* a break is under way when the mount ends, and goes on until the client's threads are waited for */
static void test_recalled_at_end(void **state)
{
	struct cfs_data *d = fake_get(0, 1);
	pthread_t t;

	(void)state;
	must_write(d, "saved", 5, 0);
	assert_int_equal(cfs_data_fsync(d), 0);
	t = held_begin(recall, d);
	assert_int_equal(cfs_data_stop(&fake.clients[0], 5000), 0);
	held_end(t);
	assert_int_equal(cfs_lease_mode(d), CFS_LEASE_NONE);
	cfs_data_put(d);
}

static void *drop_all(void *arg)
{
	CFS_DATA_LOCKED(arg);
	cfs_pages_drop_now(arg, 0, UINT64_MAX);
	return NULL;
}

/*
 * A page was dropped after write(2) had filled it, and a read brought the old bytes back. That another drop of it is under way when the
 * write is answered is no help: that page may be there still.
 */
static void test_drop_under_way(void **state)
{
	struct cfs_data *d = fake_get(0, 1);
	pthread_t t;
	unsigned n;

	(void)state;
	assert_int_equal(cfs_data_open(d, O_RDWR), 0);
	must_write(d, "old", 3, 0);
	drop_all(d);
	must_read(d, "old", 3, 0);
	t = held_begin(drop_all, d);
	n = invals;
	must_write(d, "new", 3, 0);
	assert_int_equal(invals, n + 1);
	held_end(t);
	/* now they are all gone */
	must_write(d, "NEW", 3, 0);
	assert_int_equal(invals, n + 1);
	cfs_data_release(d, O_RDWR);
	cfs_data_put(d);
}

/*
 * A write that was to go through finds the exclusive lease, which another one took meanwhile, and it is being recalled: the recall waits for
 * a page that this very write may hold, and must not be waited for.
 */
static void test_through_meets_recall(void **state)
{
	struct cfs_data *d = fake_get(0, 1);
	uint64_t off = 0;
	pthread_t t;

	(void)state;
	must_write(d, "old", 3, 0);
	assert_int_equal(cfs_lease_mode(d), CFS_LEASE_EXCL);
	t = held_begin(recall, d);
	pthread_mutex_lock(&d->lock);
	assert_true(cfs_lease_is_recalled(d));
	assert_int_equal(cfs_write_through(d, &(struct cfs_payload){ .bytes = "new" }, 3, 0, 0, &off), CFS_DATA_UNLEASED);
	pthread_mutex_unlock(&d->lock);
	held_end(t);
	assert_int_equal(cfs_lease_mode(d), CFS_LEASE_NONE);
	fake_file(1)->lease[0] = CFS_LEASE_NONE;
	must_read(d, "old", 3, 0);
	cfs_data_put(d);
}

/*
 * A recall went around a page that a write held, or might have held. It is answered when that page has gone, as it may not have been locked
 * after all: reads could still find in it what is no longer so.
 */
static void *unblock(void *arg)
{
	struct cfs_data *d = arg;

	pthread_mutex_lock(&d->lock);
	cfs_pages_blocked_end(d);
	pthread_mutex_unlock(&d->lock);
	return NULL;
}

static void test_recalled_while_blocked(void **state)
{
	struct cfs_data *d = fake_get(0, 1);
	pthread_t t;
	unsigned n;

	(void)state;
	must_write(d, "old", 3, 0);
	assert_int_equal(cfs_data_fsync(d), 0);
	fake_recall(0, 1, CFS_LEASE_SHARED);
	pthread_mutex_lock(&d->lock);
	cfs_pages_write_begin(d, 0, 3, CFS_DATA_DIRECT);
	cfs_pages_blocked_begin(d, 0, 3, false);
	pthread_mutex_unlock(&d->lock);
	recall(d);
	fake_file(1)->lease[0] = CFS_LEASE_NONE;
	assert_int_equal(cfs_lease_mode(d), CFS_LEASE_NONE);
	t = held_begin(unblock, d);
	n = invals;
	pthread_mutex_lock(&d->lock);
	cfs_pages_write_end(d, 0, 3, false);
	pthread_mutex_unlock(&d->lock);
	n = invals - n;
	held_end(t);
	assert_int_equal(n, 1);
	cfs_data_put(d);
}

static void test_grant_and_break(void **state)
{
	struct cfs_data *d = fake_get(0, 1);
	struct cfs_attr attr;
	uint64_t gen = fake.gen;

	(void)state;
	fake_attr(1, &attr);
	/* the break of the grant arrives first: the grant counts for nothing */
	fake_file(1)->broken_gen[0] = ++fake.gen;
	cfs_data_break(&fake.clients[0], 1, CFS_LEASE_NONE);
	cfs_data_granted(d, &attr, CFS_LEASE_EXCL, 0, gen, NULL, 0);
	assert_int_equal(cfs_lease_mode(d), CFS_LEASE_NONE);
	cfs_data_granted(d, &attr, CFS_LEASE_SHARED, 0, fake.gen, NULL, 0);
	assert_int_equal(cfs_lease_mode(d), CFS_LEASE_SHARED);
	cfs_data_put(d);
}

static void count_lease(void *arg, const struct cfs_lease_item *item)
{
	unsigned *n = arg;

	n[item->mode]++;
	n[3] += item->open;
}

/* who drops pages may still refer to some for a moment */
static void wait_inodes(unsigned n)
{
	struct cfs_data_stat st;

	for (unsigned i = 0; i < 6000; i++) {
		cfs_data_stat(&fake.clients[0], &st);
		if (st.inodes == n)
			break;
		usleep(10000);
	}
	assert_int_equal(st.inodes, n);
}

static void test_idle_and_reclaim(void **state)
{
	enum { N = 20000 };
	unsigned n[4] = { 0 };

	(void)state;
	for (unsigned i = 1; i <= N; i++) {
		struct cfs_data *d = fake_get(0, i);
		struct cfs_attr attr;

		fake_attr(i, &attr);
		fake_file(i)->lease[0] = CFS_LEASE_SHARED;
		cfs_data_granted(d, &attr, CFS_LEASE_SHARED, 0, fake.gen, NULL, 0);
		assert_int_equal(cfs_data_open(d, 0), 0);
		if (i > 10)
			cfs_data_release(d, 0);
		cfs_data_put(d);
	}
	assert_int_equal(fake.n_open, 0);
	cfs_data_leases(&fake.clients[0], 0, count_lease, n);
	assert_int_equal(n[CFS_LEASE_SHARED], N);
	assert_int_equal(n[3], 10);
	cfs_data_idle(&fake.clients[0], 0, 60000);
	assert_int_equal(fake.n_return, 0);
	cfs_data_idle(&fake.clients[0], 0, 0);
	assert_true(fake.n_return > 0 && fake.n_return < N / 100);
	wait_inodes(10);		/* those that are open */
	for (unsigned i = 1; i <= N; i++)
		assert_int_equal(fake_file(i)->lease[0], i > 10 ? CFS_LEASE_NONE : CFS_LEASE_SHARED);
	for (unsigned i = 1; i <= 10; i++) {
		struct cfs_data *d = cfs_data_find(&fake.clients[0], i);

		fake_recall(0, i, CFS_LEASE_NONE);
		cfs_data_release(d, 0);
		cfs_data_put(d);
	}
	/* closed without a lease: the server is told by the next call, at once */
	fake.n_return = 0;
	cfs_data_idle(&fake.clients[0], 0, 60000);
	assert_true(fake.n_return > 0);
	wait_inodes(0);
}

/* a closed file that others ask about is held exclusively for a second more, one that nobody asks about for longer */
static void test_asked(void **state)
{
	struct cfs_attr attr;

	(void)state;
	for (unsigned i = 1; i <= 2; i++) {
		struct cfs_data *d = fake_get(0, i);

		fake_attr(i, &attr);
		fake_file(i)->lease[0] = CFS_LEASE_EXCL;
		cfs_data_granted(d, &attr, CFS_LEASE_EXCL, 0, fake.gen, NULL, 0);
		assert_int_equal(cfs_data_open(d, 0), 0);
		if (i == 1)
			cfs_data_ask(d, &attr);
		cfs_data_release(d, 0);
		cfs_data_put(d);
	}
	fake.n_return = 0;
	cfs_data_idle(&fake.clients[0], 0, 60000);
	assert_int_equal(fake.n_return, 0);	/* it may be opened again at once */
	poll(NULL, 0, 1100);
	cfs_data_idle(&fake.clients[0], 0, 60000);
	assert_int_equal(fake.n_return, 1);
	assert_int_equal(fake_file(1)->lease[0], CFS_LEASE_SHARED);
	assert_int_equal(fake_file(2)->lease[0], CFS_LEASE_EXCL);
	cfs_data_idle(&fake.clients[0], 0, 0);
	wait_inodes(0);
}

/* the kernel's pages go with a lease: what is shared stays for long, and what is exclusive becomes shared, with its pages */
static void test_idle_by_mode(void **state)
{
	struct cfs_attr attr;

	(void)state;
	for (unsigned i = 1; i <= 2; i++) {
		struct cfs_data *d = fake_get(0, i);
		unsigned mode = i == 1 ? CFS_LEASE_SHARED : CFS_LEASE_EXCL;

		fake_attr(i, &attr);
		fake_file(i)->lease[0] = mode;
		cfs_data_granted(d, &attr, mode, 0, fake.gen, NULL, 0);
		d->used_ms -= 600000;
		cfs_data_put(d);
	}
	invals = 0;
	cfs_data_idle(&fake.clients[0], 0, 3600000);
	assert_int_equal(fake_file(1)->lease[0], CFS_LEASE_SHARED);
	assert_int_equal(fake_file(2)->lease[0], CFS_LEASE_SHARED);
	assert_int_equal(invals, 1);	/* attributes of the second, no page */
	cfs_data_idle(&fake.clients[0], 0, 0);
	wait_inodes(0);
}

/* too many closed files: those that were used last stay, and the others go down to seven eighths of the bound */
static void test_crowded(void **state)
{
	enum { MOST = 800, N = 900 };
	struct cfs_data_ctx *g = NULL;
	struct cfs_data_stat st;
	uint64_t most = 0;

	(void)state;
	for (unsigned i = 1; i <= N; i++) {
		struct cfs_data *d = fake_get(0, i);
		struct cfs_attr attr;

		if (!g) {
			g = d->g;
			most = g->p.inodes;
		}
		fake_attr(i, &attr);
		fake_file(i)->lease[0] = CFS_LEASE_SHARED;
		cfs_data_granted(d, &attr, CFS_LEASE_SHARED, 0, fake.gen, NULL, 0);
		d->used_ms -= 60000ull * (N - i + 1);
		cfs_data_put(d);
	}
	cfs_recall_excess(g, 0);
	cfs_data_stat(&fake.clients[0], &st);
	assert_int_equal(st.inodes, N);		/* there is room */
	g->p.inodes = MOST;
	cfs_recall_excess(g, 0);	/* unless a flusher has just begun the same */
	wait_inodes(MOST / 8 * 7 - 1);
	for (unsigned i = 1; i <= N; i++)
		assert_int_equal(fake_file(i)->lease[0], i <= N - MOST / 8 * 7 + 1 ? CFS_LEASE_NONE : CFS_LEASE_SHARED);
	g->p.inodes = most;
	cfs_data_idle(&fake.clients[0], 0, 0);
	wait_inodes(0);
}

/* ---- sizes and times ----------------------------------------------------------------------------- */
static void test_truncate_local(void **state)
{
	struct cfs_data *d = fake_get(0, 1);
	struct cfs_attr attr;

	(void)state;
	must_write(d, "0123456789", 10, 0);
	/* what the server has not heard of it need not forget */
	assert_int_equal(cfs_data_setsize(d, 4, false, NULL), 0);
	assert_int_equal(cfs_data_setsize(d, 8, false, NULL), 0);
	must_read(d, "0123\0\0\0\0", 8, 0);
	assert_int_equal(fake.n_setattr, 0);
	assert_int_equal(cfs_data_fsync(d), 0);
	assert_int_equal(fake_file(1)->size, 8);
	assert_memory_equal(fake_file(1)->bytes, "0123\0\0\0\0", 8);
	memset(&attr, 0, sizeof(attr));
	assert_int_equal(cfs_data_setsize(d, 2, true, &attr), 0);
	assert_int_equal(fake.n_setattr, 1);
	assert_int_equal(attr.ino, 1);
	assert_int_equal(attr.size, 2);
	assert_int_equal(cfs_data_setsize(d, 6, false, NULL), 0);
	must_read(d, "01\0\0\0\0", 6, 0);
	assert_int_equal(cfs_data_fsync(d), 0);
	assert_memory_equal(fake_file(1)->bytes, "01\0\0\0\0", 6);
	cfs_data_put(d);
}

/* requests with this opcode are not answered, or (0) they are again */
static void silence(unsigned opcode)
{
	pthread_mutex_lock(&fake.lock);
	fake.silent = opcode;
	pthread_cond_broadcast(&fake.cond);
	pthread_mutex_unlock(&fake.lock);
}

static unsigned refs(struct cfs_data *d)
{
	struct cfs_data_shard *s = &d->g->shards[cfs_htable_shard(d->ino, CFS_DATA_SHARDS)];
	unsigned n;

	pthread_mutex_lock(&s->lock);
	n = d->refs;
	pthread_mutex_unlock(&s->lock);
	return n;
}

static void *fsync_fails(void *arg)
{
	return cfs_data_fsync(arg) == -EIO ? arg : NULL;
}

/* a write-back finds that it needs to know what the server has, and is not told; a flusher has left the file to it meanwhile */
static void test_begun_in_vain(void **state)
{
	struct cfs_data *d = fake_get(0, 1);
	struct cfs_attr attr;
	void *failed;
	pthread_t t;

	(void)state;
	must_write(d, "old", 3, 0);
	assert_int_equal(cfs_data_fsync(d), 0);
	fake_recall(0, 1, CFS_LEASE_NONE);
	cfs_data_put(d);

	d = fake_get(1, 1);
	fake_attr(1, &attr);
	fake_file(1)->lease[1] = CFS_LEASE_EXCL;
	cfs_data_granted(d, &attr, CFS_LEASE_EXCL, 0, UINT64_MAX, NULL, 0);
	must_write(d, "N", 1, 1);
	fake.extents_status = EIO;
	silence(CFS_OP_EXTENTS);
	assert_int_equal(pthread_create(&t, NULL, fsync_fails, d), 0);
	pthread_mutex_lock(&d->lock);
	while (!cfs_dirty_is_flushing(d))
		cfs_cond_wait_ms(&d->cond, &d->lock, 1);
	pthread_mutex_unlock(&d->lock);
	cfs_dirty_kick(d->g);
	while (refs(d) > 1)	/* the dirty list's, then the flusher's */
		usleep(1000);
	silence(0);
	pthread_join(t, &failed);
	assert_non_null(failed);
	pthread_mutex_lock(&d->g->dirty.lock);
	assert_true(d->dirty.queue.place != CFS_UNQUEUED);
	pthread_mutex_unlock(&d->g->dirty.lock);
	fake.extents_status = 0;
	assert_int_equal(cfs_data_fsync(d), 0);
	must_read(d, "oNd", 3, 0);
	cfs_data_put(d);
}

static void *read_one(void *arg)
{
	char byte;

	assert_int_equal(cfs_data_read(arg, &byte, 1, 0), 0);
	return NULL;
}

/* one asks for a lease, and the others wait for that; those who are killed do not */
static void test_killed_waiting(void **state)
{
	struct cfs_data *d = fake_get(0, 1);
	uint64_t off = 0;
	char byte = 'x';
	pthread_t t;

	(void)state;
	silence(CFS_OP_OPEN);
	assert_int_equal(pthread_create(&t, NULL, read_one, d), 0);
	pthread_mutex_lock(&d->lock);
	while (!d->acquire.opening)
		cfs_cond_wait_ms(&d->cond, &d->lock, 1);
	pthread_mutex_unlock(&d->lock);
	fake_serves = fake_killed = true;
	assert_int_equal(cfs_data_open(d, 0), -EINTR);
	assert_int_equal(cfs_data_read(d, &byte, 1, 0), -EINTR);
	assert_int_equal(cfs_data_write(d, &byte, 1, 0, 0), -EINTR);
	assert_int_equal(cfs_data_setsize(d, 10, false, NULL), -EINTR);
	pthread_mutex_lock(&d->lock);
	assert_int_equal(cfs_write_through(d, &(struct cfs_payload){ .bytes = (char *)&byte }, 1, 0, 0, &off), -EINTR);
	pthread_mutex_unlock(&d->lock);
	fake_serves = fake_killed = false;
	silence(0);
	pthread_join(t, NULL);
	assert_int_equal(fake_file(1)->size, 0);
	cfs_data_put(d);
}

/* an operation for a process that is killed while it is under way */
static void *killed_fsync(void *arg)
{
	fake_serves = fake_killed = true;
	assert_int_equal(cfs_data_fsync(arg), -EINTR);
	return NULL;
}

static void *killed_truncate(void *arg)
{
	fake_serves = fake_killed = true;
	assert_int_equal(cfs_data_setsize(arg, 1000, false, NULL), -EINTR);
	return NULL;
}

/*
 * A process that is killed leaves a write-back or a truncation that the server does not answer. Each goes on, and what is done to the file
 * later comes after it.
 */
static void test_killed(void **state)
{
	struct cfs_data *d = fake_get(0, 1);
	unsigned char *buf = malloc(100000);
	pthread_t t;
	unsigned n;

	(void)state;
	pattern(buf, 100000, 7);
	must_write(d, buf, 100000, 0);
	silence(CFS_OP_COMMIT);
	assert_int_equal(pthread_create(&t, NULL, killed_fsync, d), 0);
	pthread_mutex_lock(&d->lock);
	while (!cfs_dirty_is_flushing(d))
		cfs_cond_wait_ms(&d->cond, &d->lock, 1);
	pthread_mutex_unlock(&d->lock);
	fake_serves = fake_killed = true;
	assert_int_equal(cfs_data_fsync(d), -EINTR);	/* waits for the first one */
	assert_int_equal(cfs_data_setsize(d, 10, false, NULL), -EINTR);
	fake_serves = fake_killed = false;
	must_write(d, "new", 3, 0);
	silence(0);
	pthread_join(t, NULL);
	assert_int_equal(cfs_data_setsize(d, 50000, false, NULL), 0);
	assert_int_equal(cfs_data_fsync(d), 0);
	assert_int_equal(fake_file(1)->size, 50000);

	silence(CFS_OP_SETATTR);
	n = invals;
	assert_int_equal(pthread_create(&t, NULL, killed_truncate, d), 0);
	pthread_mutex_lock(&d->lock);
	while (!cfs_attrs_is_truncating(d))
		cfs_cond_wait_ms(&d->cond, &d->lock, 1);
	pthread_mutex_unlock(&d->lock);
	must_write(d, "after", 5, 2000);
	silence(0);
	pthread_join(t, NULL);
	assert_int_equal(cfs_data_fsync(d), 0);
	assert_int_equal(fake_file(1)->size, 2005);
	drop_all(d);
	must_read(d, "new", 3, 0);
	must_read(d, buf + 3, 997, 3);
	memset(buf, 0, 1000);
	must_read(d, buf, 1000, 1000);
	must_read(d, "after", 5, 2000);
	while (__atomic_load_n(&invals, __ATOMIC_SEQ_CST) < n + 2)	/* the kernel was told that it failed */
		usleep(1000);
	cfs_data_put(d);
	free(buf);
}

static void test_times(void **state)
{
	struct cfs_data *d = fake_get(0, 1);
	struct cfs_attr attr;

	(void)state;
	must_write(d, "x", 1, 0);
	/* utimes after a write: the later COMMIT must not bring the time of the write */
	fake_attr(1, &attr);
	attr.mtime.sec = 12345;
	cfs_data_setattr_done(d, &attr, false, true);
	assert_true(cfs_data_unsaved(d));
	assert_int_equal(cfs_data_fsync(d), 0);
	assert_int_equal(fake_file(1)->mtime.sec, 12345);
	/* what the server was told is the holder's truth, but nothing to save */
	attr.mtime.sec = 23456;
	cfs_data_setattr_done(d, &attr, false, true);
	attr.mtime.sec = 0;
	assert_true(cfs_data_attr(d, &attr));
	assert_int_equal(attr.mtime.sec, 23456);
	assert_false(cfs_data_unsaved(d));
	/* The late reply to a chmod has the mtime from before that fsync. */
	attr.mtime.sec = 5;
	assert_true(cfs_data_setattr_done(d, &attr, true, false));
	assert_true(cfs_data_attr(d, &attr));
	assert_int_equal(attr.mtime.sec, 23456);
	/* a write kills suid, here at once, there with the COMMIT */
	assert_int_equal(cfs_data_write(d, "y", 1, 0, CFS_DATA_KILLPRIV), 1);
	attr.mode = 0106755;
	attr.flags = CFS_IF_CAPS;
	cfs_data_attr(d, &attr);
	assert_int_equal(attr.mode, 0100755);
	assert_int_equal(attr.flags & CFS_IF_CAPS, 0);
	assert_int_equal(cfs_data_fsync(d), 0);
	assert_int_equal(fake_file(1)->killed, 1);
	cfs_data_put(d);
}

/* ---- errors and limits ------------------------------------------------------------------------------ */
/* An object that a full target refuses leaves no copy on the others. */
static void test_full_target(void **state)
{
	static const char bytes[1 << 20] = "data";
	struct cfs_data *d = fake_get(0, 1);
	unsigned abandoned = 0;

	(void)state;
	cfs_log_set_level(CFS_LOG_ERR);
	assert_int_equal(cfs_data_open(d, 0), 0);
	must_write(d, bytes, sizeof(bytes), 0);
	fake.target_full[1] = fake.target_full[2] = true;
	assert_int_equal(cfs_data_fsync(d), -ENOSPC);
	for (unsigned i = 0; i < CFS_ARRAY_SIZE(fake.objects); i++)
		for (const struct fake_object *o = fake.objects[i]; o; o = o->next) {
			assert_false(o->on[0]);
			abandoned++;
		}
	assert_true(abandoned);
	fake.target_full[1] = fake.target_full[2] = false;
	assert_int_equal(cfs_data_fsync(d), 0);
	cfs_log_set_level(CFS_LOG_INFO);
	cfs_data_release(d, 0);
	cfs_data_put(d);
}

static void test_nospace(void **state)
{
	struct cfs_data *d = fake_get(0, 1);
	struct cfs_data_stat st;

	(void)state;
	cfs_log_set_level(CFS_LOG_ERR);
	assert_int_equal(cfs_data_open(d, 0), 0);
	must_write(d, "precious", 8, 0);
	fake.commit_status = ENOSPC;
	assert_int_equal(cfs_data_fsync(d), -ENOSPC);
	assert_int_equal(cfs_data_error(d, 0, true), -ENOSPC);	/* close(2) says so, too */
	assert_int_equal(cfs_data_error(d, 0, false), 0);	/* but not a reader's, as nothing is lost */
	cfs_data_stat(&fake.clients[0], &st);
	assert_int_equal(st.dirty_bytes, 8);		/* and it is not dropped */
	must_read(d, "precious", 8, 0);
	fake.commit_status = 0;
	assert_int_equal(cfs_data_fsync(d), 0);
	assert_int_equal(cfs_data_error(d, 0, true), 0);
	assert_memory_equal(fake_file(1)->bytes, "precious", 8);
	cfs_log_set_level(CFS_LOG_INFO);
	cfs_data_release(d, 0);
	cfs_data_put(d);
}

/* without a grant write(2) fails; a mapped page cannot be refused, so close(2) writes it back */
static void test_no_grant(void **state)
{
	struct cfs_data *d = fake_get(0, 1);

	(void)state;
	fake.no_grant = true;
	assert_int_equal(cfs_data_write(d, "refused", 7, 0, 0), -ENOSPC);
	assert_false(cfs_data_unsaved(d));
	fake.commit_status = ENOSPC;
	assert_int_equal(cfs_data_write(d, "mapped", 6, 0, CFS_DATA_MAPPED), 6);
	assert_int_equal(cfs_data_error(d, 0, true), -ENOSPC);
	fake.commit_status = 0;
	assert_int_equal(cfs_data_error(d, 0, true), 0);
	assert_int_equal(fake_file(1)->size, 6);
	cfs_data_put(d);
}

static void evict_now(void)
{
	struct cfs_data *d = fake_get(0, 1);

	pthread_mutex_lock(&d->lock);
	cfs_acquire_strand(d);
	pthread_mutex_unlock(&d->lock);
	fake_file(1)->lease[0] = 0;
	cfs_data_put(d);
}

/* A recall is no reason to accept a write that the cluster has no space for. */
static void test_no_grant_in_recall(void **state)
{
	struct cfs_data *d = fake_get(0, 1);
	pthread_t recaller;
	int64_t written;

	(void)state;
	must_write(d, "granted", 7, 0);
	recaller = held_begin(recall, d);
	fake.no_grant = true;
	written = cfs_data_write(d, "refused", 7, 7, 0);
	held_end(recaller);
	cfs_data_put(d);
	assert_int_equal(written, -ENOSPC);
	assert_int_equal(fake_file(1)->size, 7);
}

static void *truncate_to_one(void *d)
{
	if (cfs_data_setsize(d, 1, false, NULL))
		FAKE_FATAL("truncate");
	return NULL;
}

/* Returns once the truncation waits, and with @for_server once it waits for its reply. */
static pthread_t start_truncation(struct cfs_data *d, bool for_server)
{
	pthread_t thread;

	assert_int_equal(pthread_create(&thread, NULL, truncate_to_one, d), 0);
	pthread_mutex_lock(&d->lock);
	while (!cfs_attrs_is_resizing(d) || (for_server && !cfs_attrs_is_truncating(d)))
		cfs_cond_wait_ms(&d->cond, &d->lock, 1);
	pthread_mutex_unlock(&d->lock);
	return thread;
}

/* Until a truncation is applied, other clients see the last write, and not the one before it. */
static void test_recalled_in_truncation(void **state)
{
	struct cfs_data *d = fake_get(0, 1);
	pthread_t truncator;
	char seen[3];

	(void)state;
	must_write(d, "old", 3, 0);
	assert_int_equal(cfs_data_fsync(d), 0);
	must_write(d, "new", 3, 0);
	silence(CFS_OP_SETATTR);
	truncator = start_truncation(d, true);
	recall(d);
	memcpy(seen, fake_file(1)->bytes, sizeof(seen));
	silence(0);
	pthread_join(truncator, NULL);
	cfs_data_put(d);
	assert_memory_equal(seen, "new", 3);
}

/* The lease is lost while a truncation waits for a read. That truncation is no foreign change. */
static void test_evicted_before_truncation(void **state)
{
	struct cfs_data *d = fake_get(0, 1);
	pthread_t truncator;

	(void)state;
	must_write(d, "kept", 4, 0);
	pthread_mutex_lock(&d->lock);
	d->content.n_io++;
	pthread_mutex_unlock(&d->lock);
	truncator = start_truncation(d, false);
	evict_now();
	pthread_mutex_lock(&d->lock);
	d->content.n_io--;
	cfs_content_io_end(d);
	pthread_mutex_unlock(&d->lock);
	pthread_join(truncator, NULL);
	assert_int_equal(cfs_data_fsync(d), 0);
	assert_int_equal(fake_file(1)->size, 1);
	assert_memory_equal(fake_file(1)->bytes, "k", 1);
	cfs_data_put(d);
}

/* an eviction in the middle of a write-back loses nothing, and fsync succeeds */
static void test_evicted_in_flight(void **state)
{
	struct cfs_data *d = fake_get(0, 1);

	(void)state;
	must_write(d, "in flight", 9, 100000);
	fake.on_obj_write = evict_now;
	assert_int_equal(cfs_data_fsync(d), 0);
	assert_null(fake.on_obj_write);
	fake_recall(0, 1, CFS_LEASE_NONE);
	must_read(d, "in flight", 9, 100000);
	cfs_data_put(d);
}

static void time_out_fsync(struct cfs_data *d, int how)
{
	fake.commit_timeout = how;
	assert_int_equal(cfs_data_fsync(d), -ETIMEDOUT);
	fake.commit_timeout = FAKE_IN_TIME;
}

static void test_truncation_after_timeout(void **state)
{
	struct cfs_data *d = fake_get(0, 1);

	(void)state;
	must_write(d, "cut off", 7, 100000);
	time_out_fsync(d, FAKE_LATE_REPLY);
	assert_int_equal(cfs_data_setsize(d, 0, false, NULL), 0);
	assert_int_equal(cfs_data_fsync(d), 0);
	assert_int_equal(fake_file(1)->size, 0);
	cfs_data_put(d);
}

/* The file has changed, but only by the first of the two COMMITs. */
static void test_evicted_after_timeouts(void **state)
{
	struct cfs_data *d = fake_get(0, 1);

	(void)state;
	must_write(d, "first", 5, 100000);
	time_out_fsync(d, FAKE_LATE_REPLY);
	usleep(20000); /* for another ctime */
	must_write(d, "later", 5, 100000);
	time_out_fsync(d, FAKE_UNSENT);
	evict_now();
	assert_int_equal(cfs_data_fsync(d), 0);
	must_read(d, "later", 5, 100000);
	cfs_data_put(d);
}

static void change_elsewhere(uint64_t ino)
{
	fake_file(ino)->change += 1ull << CFS_DATA_VERSION_SHIFT;
	fake_file(ino)->mtime.sec++;
}

static void test_session_lost(void **state)
{
	struct cfs_data *d = fake_get(0, 1), *clean = fake_get(0, 2);

	(void)state;
	cfs_log_set_level(CFS_LOG_ERR - 1);
	assert_int_equal(cfs_data_open(d, 0), 0);
	must_write(clean, "kept", 4, 0);
	assert_int_equal(cfs_data_fsync(clean), 0);
	must_write(d, "unsaved", 7, 0);
	__atomic_store_n(&fake.clients[0].dead, true, __ATOMIC_RELAXED);
	cfs_data_session_lost(&fake.clients[0], 0);
	fake_file(1)->lease[0] = fake_file(2)->lease[0] = 0;
	change_elsewhere(1);
	__atomic_store_n(&fake.clients[0].dead, false, __ATOMIC_RELAXED);
	assert_int_equal(cfs_data_fsync(d), -EIO);	/* once */
	assert_int_equal(cfs_data_fsync(d), 0);
	assert_int_equal(cfs_data_fsync(clean), 0);
	must_read(clean, "kept", 4, 0);
	must_write(d, "again", 5, 0);
	assert_int_equal(cfs_data_fsync(d), 0);
	assert_int_equal(fake_file(1)->size, 5);
	cfs_log_set_level(CFS_LOG_INFO);
	cfs_data_release(d, 0);
	cfs_data_put(d);
	cfs_data_put(clean);
}

/* a loss is reported to each open file by its own fsync, whoever has closed a copy of it before; and not to those opened later */
static void test_lost_reports(void **state)
{
	struct cfs_data *d = fake_get(0, 1);
	uint32_t first = cfs_data_error_seen(d), second = first, third;

	(void)state;
	cfs_log_set_level(CFS_LOG_ERR - 1);
	assert_int_equal(cfs_data_open(d, 0), 0);
	assert_int_equal(cfs_data_open(d, 0), 0);
	must_write(d, "unsaved", 7, 0);
	__atomic_store_n(&fake.clients[0].dead, true, __ATOMIC_RELAXED);
	cfs_data_session_lost(&fake.clients[0], 0);
	fake_file(1)->lease[0] = 0;
	change_elsewhere(1);
	__atomic_store_n(&fake.clients[0].dead, false, __ATOMIC_RELAXED);
	for (int i = 0; i < 3; i++)	/* children that were forked with it exit */
		assert_int_equal(cfs_data_error(d, first, true), -EIO);
	assert_int_equal(cfs_data_fsync_seen(d, &first), -EIO);
	assert_int_equal(cfs_data_fsync_seen(d, &first), 0);
	assert_int_equal(cfs_data_error(d, first, true), 0);
	third = cfs_data_error_seen(d);
	assert_int_equal(cfs_data_fsync_seen(d, &third), 0);
	assert_int_equal(cfs_data_fsync_seen(d, &second), -EIO);
	cfs_data_release(d, 0);
	cfs_data_release(d, 0);
	cfs_data_put(d);
	d = fake_get(0, 2);	/* the flusher may still be about to visit the first */
	/* nobody had it open, and nobody was told: who opens it next is, once */
	must_write(d, "unsaved", 7, 0);
	__atomic_store_n(&fake.clients[0].dead, true, __ATOMIC_RELAXED);
	cfs_data_session_lost(&fake.clients[0], 0);
	fake_file(2)->lease[0] = 0;
	change_elsewhere(2);
	__atomic_store_n(&fake.clients[0].dead, false, __ATOMIC_RELAXED);
	cfs_data_put(d);
	d = fake_get(0, 2);
	third = cfs_data_error_seen(d);
	assert_int_equal(cfs_data_fsync_seen(d, &third), -EIO);
	third = cfs_data_error_seen(d);
	assert_int_equal(cfs_data_fsync_seen(d, &third), 0);
	cfs_log_set_level(CFS_LOG_INFO);
	cfs_data_put(d);
}

static void test_deleted(void **state)
{
	struct cfs_data *d = fake_get(0, 1), *e = fake_get(0, 2);
	struct cfs_data_stat st;

	(void)state;
	/* told: nothing is ever written back */
	must_write(d, "temporary", 9, 0);
	cfs_data_forget(d);
	cfs_data_put(d);
	/* its removal here is still unanswered: found out, without an error for anybody */
	cfs_log_set_level(CFS_LOG_ERR);
	must_write(e, "temporary", 9, 0);
	cfs_data_expect_removal(e, true);
	fake_file(2)->gone = true;
	assert_int_equal(cfs_data_fsync(e), 0);
	cfs_log_set_level(CFS_LOG_INFO);
	cfs_data_put(e);
	assert_int_equal(fake.n_commit, 1);
	cfs_data_stat(&fake.clients[0], &st);
	assert_int_equal(st.dirty_bytes, 0);
}

static void test_limits(void **state)
{
	unsigned char *buf = malloc(1 << 20), *out = malloc(1 << 20);
	struct cfs_data *d = fake_get(0, 1);
	struct cfs_data_stat st;

	(void)state;
	/* 160 MiB through 64 MiB of cache of which 16 may be dirty */
	for (unsigned i = 0; i < 160; i++) {
		pattern(buf, 1 << 20, i);
		must_write(d, buf, 1 << 20, (uint64_t)i << 20);
		cfs_data_stat(&fake.clients[0], &st);
		assert_true(st.dirty_bytes <= 17 * CFS_MIB);
		assert_true(st.cached_bytes <= (64 + 16 + 5) * CFS_MIB);
	}
	assert_int_equal(cfs_data_fsync(d), 0);
	for (unsigned i = 0; i < 160; i++) {
		pattern(buf, 1 << 20, i);
		assert_int_equal(cfs_data_read(d, out, 1 << 20, (uint64_t)i << 20), 1 << 20);
		assert_memory_equal(buf, out, 1 << 20);
	}
	cfs_data_put(d);
	free(buf);
	free(out);
}

/* what is written in sequence goes out long before flush_ms, in whole objects, and is not kept; the rest by fsync */
static void test_stream(void **state)
{
	struct cfs_data_params p = params;
	struct cfs_data *d;
	uint32_t len = (30 << 20) + 12345;
	unsigned char *buf = malloc(len);
	struct cfs_data_stat st;

	(void)state;
	p.cache_bytes = 256 * CFS_MIB;
	p.dirty_bytes = 64 * CFS_MIB;	/* never short of room */
	fake_start(2, &p);
	d = fake_get(2, 1);
	pattern(buf, len, 1);
	for (uint32_t off = 0; off < len; off += 100000)
		must_write(d, buf + off, cfs_min(100000u, len - off), off);
	for (bool busy = true; busy; usleep(10000)) {
		pthread_mutex_lock(&d->lock);
		busy = d->dirty.flush != CFS_FLUSH_IDLE;
		pthread_mutex_unlock(&d->lock);
	}
	assert_true(fake_file(1)->n_ext);
	assert_int_equal(fake_file(1)->size % CFS_OBJECT_MAX, 0);
	for (unsigned i = 0; i < fake_file(1)->n_ext; i++)
		assert_int_equal(cfs_le32_to_cpu(fake_file(1)->ext[i].len), CFS_OBJECT_MAX);
	cfs_data_stat(&fake.clients[2], &st);
	assert_int_equal(st.cached_bytes, st.dirty_bytes);
	assert_int_equal(st.dirty_bytes, len - fake_file(1)->size);
	must_write(d, "again", 5, 5000000);	/* in what is gone from the cache */
	memcpy(buf + 5000000, "again", 5);
	assert_int_equal(cfs_data_fsync(d), 0);
	assert_int_equal(fake_file(1)->size, len);
	for (uint32_t off = 0; off < len; off += 1 << 20)
		must_read(d, buf + off, cfs_min(1u << 20, len - off), off);
	cfs_data_put(d);
	fake_stop(2, 0);
	free(buf);
}

/* objects that no file shows */
static unsigned stray_objects(void)
{
	unsigned n = 0;

	for (unsigned i = 0; i < CFS_ARRAY_SIZE(fake.objects); i++)
		for (const struct fake_object *o = fake.objects[i]; o; o = o->next) {
			bool used = false, there = false;

			for (unsigned k = 0; k < FAKE_TARGETS; k++)
				there |= o->on[k];
			for (unsigned k = 0; k < fake_file(1)->n_ext; k++)
				used |= !memcmp(&fake_file(1)->ext[k].oid, &o->oid, sizeof(o->oid));
			n += there && !used;
		}
	return n;
}

/*
 * The beginning of a long write-back is committed while the rest goes on. When the server refuses one of these COMMITs, what it has is the file's
 * beginning, nothing written for nothing stays there, and nothing is lost here
 */
static void test_part_refused(void **state)
{
	struct cfs_data_params p = params;
	uint32_t len = (90 << 20) + 777;
	unsigned char *buf = malloc(len);
	struct cfs_data_stat st;
	struct cfs_data *d;

	(void)state;
	cfs_log_set_level(CFS_LOG_ERR);
	p.cache_bytes = 256 * CFS_MIB;
	p.dirty_bytes = 256 * CFS_MIB;
	fake_start(2, &p);
	d = fake_get(2, 1);
	pattern(buf, len, 5);
	fake.commits_good = 1;
	fake.commit_status = ENOSPC;
	for (uint32_t off = 0; off < len; off += 1 << 20)
		must_write(d, buf + off, cfs_min(1u << 20, len - off), off);
	assert_int_equal(cfs_data_fsync(d), -ENOSPC);
	assert_true(fake_file(1)->size && fake_file(1)->size < len);
	assert_int_equal(fake_file(1)->size % CFS_OBJECT_MAX, 0);
	assert_int_equal(stray_objects(), 0);
	cfs_data_stat(&fake.clients[2], &st);
	assert_int_equal(st.dirty_bytes, len - fake_file(1)->size);
	fake.commit_status = 0;
	assert_int_equal(cfs_data_fsync(d), 0);
	assert_int_equal(fake_file(1)->size, len);
	assert_int_equal(stray_objects(), 0);
	fake_evict(d->g);
	for (uint32_t off = 0; off < len; off += 1 << 20)
		must_read(d, buf + off, cfs_min(1u << 20, len - off), off);
	cfs_log_set_level(CFS_LOG_INFO);
	cfs_data_put(d);
	fake_stop(2, 0);
	free(buf);
}

#define FIRST	(16 * CFS_MIB)	/* as much as makes it a stream */
#define MORE	(8 * CFS_MIB)
static struct cfs_data *streamed;
static unsigned char *stream_bytes;

static void write_more(void)
{
	must_write(streamed, stream_bytes + FIRST, MORE + 1000, FIRST);
}

/* what a stream writes while it is written back goes along, in the same COMMIT, but for the object that it has begun */
static void test_stream_extended(void **state)
{
	struct cfs_data_params p = params;
	struct cfs_data_stat st;

	(void)state;
	p.cache_bytes = 256 * CFS_MIB;
	p.dirty_bytes = 64 * CFS_MIB;
	fake_start(2, &p);
	streamed = fake_get(2, 1);
	stream_bytes = malloc(FIRST + MORE + 1000);
	pattern(stream_bytes, FIRST + MORE + 1000, 3);
	__atomic_store_n(&fake.on_obj_write, write_more, __ATOMIC_SEQ_CST);
	for (uint64_t off = 0; off < FIRST; off += CFS_MIB)
		must_write(streamed, stream_bytes + off, CFS_MIB, off);
	for (bool busy = true; busy; usleep(1000)) {
		pthread_mutex_lock(&streamed->lock);
		busy = streamed->dirty.flush != CFS_FLUSH_IDLE;
		pthread_mutex_unlock(&streamed->lock);
	}
	assert_null(fake.on_obj_write);
	assert_int_equal(fake_file(1)->size, FIRST + MORE);
	assert_int_equal(fake_count(&fake.n_commit), 1);
	cfs_data_stat(&fake.clients[2], &st);
	assert_int_equal(st.dirty_bytes, 1000);
	assert_int_equal(cfs_data_fsync(streamed), 0);
	for (uint64_t off = 0; off < FIRST + MORE + 1000; off += CFS_MIB)
		must_read(streamed, stream_bytes + off, cfs_min(CFS_MIB, FIRST + MORE + 1000 - off), off);
	cfs_data_put(streamed);
	fake_stop(2, 0);
	free(stream_bytes);
}

/* more than the buffers hold goes out in one piece, as they are used again; an object that fails meanwhile is written elsewhere */
static void test_long(void **state)
{
	struct cfs_data_params p = params;
	uint32_t len = (90 << 20) + 777;
	unsigned char *buf = malloc(len);

	(void)state;
	p.cache_bytes = 256 * CFS_MIB;
	p.dirty_bytes = 256 * CFS_MIB;
	fake_start(2, &p);
	for (unsigned round = 0; round < 2; round++) {
		struct cfs_data *d = fake_get(2, round + 1);
		uint64_t commits = fake_count(&fake.n_commit);

		fake.write_fails_pct = round ? 20 : 0;
		pattern(buf, len, round);
		for (uint32_t off = 0; off < len; off += 1 << 20)
			must_write(d, buf + off, cfs_min(1u << 20, len - off), off);
		assert_int_equal(cfs_data_fsync(d), 0);
		fake.write_fails_pct = 0;
		assert_int_equal(fake_file(round + 1)->size, len);
		assert_true(fake_count(&fake.n_commit) > commits);
		fake_evict(d->g);
		for (uint32_t off = 0; off < len; off += 1 << 20)
			must_read(d, buf + off, cfs_min(1u << 20, len - off), off);
		cfs_data_put(d);
	}
	fake_stop(2, 0);
	free(buf);
}

static void test_background(void **state)
{
	struct cfs_data_params p = params;
	struct cfs_data *d;

	(void)state;
	p.flush_ms = 30;
	fake_start(2, &p);
	d = fake_get(2, 1);
	must_write(d, "by itself", 9, 0);
	for (unsigned i = 0; i < 6000 && !fake_count(&fake.n_commit); i++)
		usleep(10000);
	assert_int_equal(fake.n_commit, 1);
	cfs_data_put(d);
	fake_stop(2, 0);
	assert_memory_equal(fake_file(1)->bytes, "by itself", 9);
}

int main(void)
{
#define T(f) cmocka_unit_test_setup_teardown(f, setup, teardown)
	const struct CMUnitTest tests[] = {
		T(test_one_request_fsync), T(test_many_small), T(test_outgrow_inline), T(test_objects), T(test_scattered), T(test_records),
		T(test_exact_range), T(test_writes_abandoned),
		T(test_rot), T(test_target_down), T(test_written_over_meanwhile), T(test_given_up), T(test_hole), T(test_handover), T(test_drop_under_way), T(test_through_meets_recall),
		T(test_recalled_while_blocked), T(test_recalled_at_end),
		T(test_grant_and_break),
		T(test_idle_and_reclaim), T(test_asked), T(test_idle_by_mode), T(test_crowded), T(test_truncate_local), T(test_begun_in_vain),
		T(test_killed_waiting), T(test_killed), T(test_times), T(test_nospace), T(test_no_grant),
		T(test_full_target),
		T(test_evicted_in_flight), T(test_truncation_after_timeout), T(test_evicted_after_timeouts),
		T(test_no_grant_in_recall),
		T(test_recalled_in_truncation),
		T(test_evicted_before_truncation),
		T(test_session_lost),
		T(test_lost_reports),
		T(test_deleted), T(test_limits), T(test_stream), T(test_stream_extended), T(test_long), T(test_part_refused), T(test_background), T(test_random), T(test_random_far),
		T(test_random_faults),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
