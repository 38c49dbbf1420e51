/* SPDX-License-Identifier: MIT */
/* lane: ci */
/*
 * test_data_gates.c - proves that two clients whose files go through gates show no old bytes, lose none, and do not deadlock. The kernel's
 * part is a small model of the module claudefs_gate (bpf/kmod/claudefs_gate.h): who reads or writes enters the gate, touches the cache
 * file by a descriptor of its own, and waits where the gate is shut. Writers of a page take turns and write growing stamps; whoever reads
 * must see at least the last stamp that was complete when he began. Meanwhile others sync, evict, ask for attributes and change the size.
 * And that each gets its turn where it takes long to fetch what a gate needs; that the kernel's attributes are dropped for stores only; that
 * the holes of a large file take no room in the cache; that a file can be larger than the cache.
 */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <cmocka.h>

#include "selftests/unit/client/data/fake_server.h"

#include "bpf/kmod/claudefs_gate.h"
#include "client/data/recall/recall.h"

#include <sys/mman.h>
#include <sys/stat.h>

#define CLIENTS		2
#define FILES		3
#define PAGES		8
#define PAGE		4096u
#define GATES		16

/* one gate; the module's lock of those inside is a count here */
static struct gate {
	pthread_mutex_t lock;
	pthread_cond_t cond;
	bool used;
	int fd;				/* the real file */
	uint64_t ino;
	struct kernel *k;
	unsigned mode, inside, shutting, waiting;
	uint64_t budget, written;
	uint32_t ev;
	uint64_t fails;
	struct cfs_gate_taken taken;	/* but for its ranges */
	struct cfs_rangeset recent, collected;
	struct cfs_gate_ranges window;
	const struct cfs_gate_range *waiters[8];
} gates[GATES];

static struct kernel {
	pthread_mutex_t lock;
	pthread_cond_t cond;
	struct cfs_data *d[FILES];
	struct gate *gate[FILES];
	bool ends;
} kernels[CLIENTS];

#include "selftests/unit/client/data/stamps.h"

static const uint64_t base_of[FILES] = { 0, 3 * PAGE, 1 << 20 };
static uint64_t n_opens, n_shuts, n_attr_drops, synced;
static _Atomic bool serves;	/* the module lets who has waited in before it shuts */

static uint64_t page_off(unsigned f, unsigned p)
{
	return base_of[f] + p * PAGE;
}

/* ---- the module ---------------------------------------------------------------------------------- */
static void tell(struct gate *g, uint32_t what)
{
	pthread_mutex_lock(&g->k->lock);
	g->ev |= what;
	pthread_cond_broadcast(&g->k->cond);
	pthread_mutex_unlock(&g->k->lock);
}

static bool in_window(const struct gate *g, const struct cfs_gate_range *span)
{
	for (uint32_t i = 0; i < g->window.n; i++)
		if (g->window.range[i].off <= span->off && span->end <= g->window.range[i].end)
			return true;
	return false;
}

static bool may_enter(const struct gate *g, unsigned mode)
{
	return !g->shutting && g->mode >= mode && (mode < CFS_GATE_WRITE || !g->budget || g->written < g->budget);
}

static void enter(struct gate *g, unsigned mode, uint64_t off, uint64_t len)
{
	const struct cfs_gate_range span = { off, off + len };

	pthread_mutex_lock(&g->lock);
	while (!may_enter(g, mode) || !in_window(g, &span)) {
		unsigned slot = 0;

		while (g->waiters[slot])
			slot++;
		g->waiters[slot] = &span;
		/* what is only taken opens again by itself */
		if (!g->shutting)
			tell(g, mode == CFS_GATE_WRITE ? CFS_GATE_WANT_WRITE : CFS_GATE_WANT_READ);
		g->waiting++;
		pthread_cond_wait(&g->cond, &g->lock);
		g->waiting--;
		g->waiters[slot] = NULL;
	}
	g->inside++;
	pthread_mutex_unlock(&g->lock);
}

static void leave(struct gate *g)
{
	pthread_mutex_lock(&g->lock);
	g->inside--;
	pthread_cond_broadcast(&g->cond);
	pthread_mutex_unlock(&g->lock);
}

static void record(struct gate *g, uint64_t off, uint64_t end)
{
	struct cfs_gate_taken *t = &g->taken;
	bool first;

	pthread_mutex_lock(&g->lock);
	first = !g->recent.n;
	t->mtime = 1;
	g->written += end - off;
	cfs_rangeset_add(&g->recent, off, end);
	pthread_mutex_unlock(&g->lock);
	if (first)
		tell(g, CFS_GATE_WRITTEN);
}

static bool fits(void *arg, int flags, const struct cfs_attr *attr)
{
	(void)arg, (void)flags, (void)attr;
	return true;
}

static int make(void *arg, int fd, uint64_t ino, int *ret_gate, int32_t *ret_id)
{
	int i = 0;

	while (i < GATES && __atomic_exchange_n(&gates[i].used, true, __ATOMIC_SEQ_CST))
		i++;
	if (i == GATES)
		return -ENOSPC;
	gates[i] = (struct gate){ .used = true, .fd = dup(fd), .ino = ino, .k = arg };
	pthread_mutex_init(&gates[i].lock, NULL);
	pthread_cond_init(&gates[i].cond, NULL);
	*ret_gate = i;
	*ret_id = i + 1;
	return 0;
}

static void unmake(void *arg, int gate, int32_t id)
{
	(void)arg, (void)id;
	close(gates[gate].fd);
	__atomic_store_n(&gates[gate].used, false, __ATOMIC_SEQ_CST);
}

static void read_ranges(struct gate *g, struct cfs_gate_taken *t)
{
	for (t->n = 0; t->n < cfs_min(g->collected.n, CFS_GATE_RANGES_MAX); t->n++)
		t->range[t->n] = (struct cfs_gate_range){ g->collected.v[t->n].off, g->collected.v[t->n].end };
	t->more = t->n < g->collected.n;
	if (t->more)
		cfs_rangeset_del(&g->collected, 0, t->range[t->n - 1].end);
	else
		cfs_rangeset_clear(&g->collected);
}

static int ask(int gate, unsigned long what, void *p)
{
	struct gate *g = &gates[gate];
	struct cfs_gate_taken *t = p;
	const struct cfs_gate_open *o = p;
	struct cfs_gate_ranges *ranges = p;
	struct stat st;

	pthread_mutex_lock(&g->lock);
	switch (what) {
	case CFS_GATE_OPEN:
		g->budget = o->budget;
		g->mode = o->mode;
		__atomic_add_fetch(&n_opens, 1, __ATOMIC_RELAXED);
		break;
	case CFS_GATE_CLOSE:
	case CFS_GATE_TAKE:
		for (unsigned i = 0; i < 10 && serves && g->mode && g->waiting; i++) {
			pthread_mutex_unlock(&g->lock);
			usleep(1000);
			pthread_mutex_lock(&g->lock);
		}
		g->shutting++;
		while (g->inside)
			pthread_cond_wait(&g->cond, &g->lock);
		g->shutting--;
		if (what == CFS_GATE_CLOSE)
			g->mode = CFS_GATE_SHUT;
		fstat(g->fd, &st);
		*t = g->taken;
		t->size = (uint64_t)st.st_size;
		g->taken = (struct cfs_gate_taken){ .sync = t->sync };
		g->written = 0;
		cfs_rangeset_add_set(&g->collected, &g->recent);
		cfs_rangeset_clear(&g->recent);
		read_ranges(g, t);
		__atomic_add_fetch(&n_shuts, what == CFS_GATE_CLOSE, __ATOMIC_RELAXED);
		break;
	case CFS_GATE_MORE:
		read_ranges(g, t);
		break;
	case CFS_GATE_FAIL:
		FAKE_FATAL("a gate cannot be opened: %d", *(int32_t *)p);
	case CFS_GATE_FAIL_RANGE:
		FAKE_FATAL("a range cannot be fetched: %d", ((const struct cfs_gate_failure *)p)->err);
	case CFS_GATE_SYNCED:
		synced = ((const struct cfs_gate_synced *)p)->sync;
		break;
	case CFS_GATE_WINDOW:
		g->window = *ranges;
		break;
	case CFS_GATE_WANTED:
		ranges->n = 0;
		for (unsigned i = 0; i < CFS_ARRAY_SIZE(g->waiters); i++)
			if (g->waiters[i])
				ranges->range[ranges->n++] = *g->waiters[i];
		pthread_mutex_unlock(&g->lock);
		return 0;
	case CFS_GATE_MAPPINGS:
		*(uint32_t *)p = 0;
		break;
	}
	pthread_cond_broadcast(&g->cond);
	pthread_mutex_unlock(&g->lock);
	return 0;
}

static const struct cfs_data_gate_ops ops = { .fits = fits, .make = make, .unmake = unmake, .ask = ask };

static void inval(void *arg, uint64_t ino, int64_t off, int64_t len)
{
	(void)arg, (void)ino, (void)len;
	__atomic_add_fetch(&n_attr_drops, off == -1, __ATOMIC_RELAXED);
}

/* two of them for each client: one may have to wait for what the other does */
static void *events(void *arg)
{
	struct kernel *k = arg;

	pthread_mutex_lock(&k->lock);
	while (!k->ends) {
		struct gate *g = NULL;
		uint32_t what = 0;

		for (unsigned f = 0; f < FILES && !what; f++) {
			g = k->gate[f];
			what = g ? g->ev : 0;
		}
		if (!what) {
			pthread_cond_wait(&k->cond, &k->lock);
			continue;
		}
		g->ev = 0;
		pthread_mutex_unlock(&k->lock);
		cfs_data_gate_event(k->d[g->ino - 1], what);
		pthread_mutex_lock(&k->lock);
	}
	pthread_mutex_unlock(&k->lock);
	return NULL;
}

/* ---- who uses the files ------------------------------------------------------------------------------ */
static uint64_t kernel_read(struct kernel *k, unsigned f, unsigned p)
{
	struct gate *g = k->gate[f];
	uint64_t word = 0;

	enter(g, CFS_GATE_READ, page_off(f, p), sizeof(word));
	if (pread(g->fd, &word, sizeof(word), (off_t)page_off(f, p)) < 0)
		FAKE_FATAL("read");
	leave(g);
	__atomic_add_fetch(&n_reads, 1, __ATOMIC_RELAXED);
	return word;
}

static void kernel_write(struct kernel *k, unsigned f, unsigned p, uint64_t stamp)
{
	static __thread uint64_t buf[PAGE / 8];
	struct gate *g = k->gate[f];
	uint64_t off = page_off(f, p), len = PAGE - 8 * (fake_rand() % 500);

	for (unsigned i = 0; i < PAGE / 8; i++)
		buf[i] = stamp;
	enter(g, CFS_GATE_WRITE, off, len);
	if (pwrite(g->fd, buf, len, (off_t)off) != (ssize_t)len)
		FAKE_FATAL("write");
	record(g, off, off + len);
	leave(g);
	__atomic_add_fetch(&n_writes, 1, __ATOMIC_RELAXED);
}

static void *other(void *arg)
{
	struct kernel *k = arg;
	struct cfs_client *c = &fake.clients[k - kernels];

	while (!stopped()) {
		unsigned f = fake_rand() % FILES;
		struct cfs_data *d = k->d[f];
		struct cfs_attr attr;

		switch (fake_rand() % 6) {
		case 0:
			if (cfs_data_fsync(d))
				FAKE_FATAL("fsync");
			break;
		case 1:
			fake_evict(cfs_data_ctx_of(c));
			break;
		case 2:
			if (cfs_data_setsize(d, page_off(f, PAGES) + fake_rand() % (4 * PAGE), false, &attr))
				FAKE_FATAL("truncate");
			break;
		case 3:
			cfs_data_changed(d, page_off(f, PAGES), 0, NULL);
			break;
		default:
			memset(&attr, 0, sizeof(attr));
			cfs_data_attr(d, &attr);
		}
		usleep(fake_rand() % 5000);
	}
	return NULL;
}

static bool enough(void)
{
	return __atomic_load_n(&n_writes, __ATOMIC_RELAXED) > 50 && __atomic_load_n(&fake.n_break, __ATOMIC_RELAXED) > 50 &&
	       __atomic_load_n(&n_shuts, __ATOMIC_RELAXED) > 50;
}

static void begin(unsigned refuse_pct, unsigned delay_us)
{
	struct cfs_data_params params = {
		.cache_bytes = 32 * CFS_MIB, .dirty_bytes = 8 * CFS_MIB, .flush_ms = 20, .gates = &ops,
		.inval_pages = inval, .pass_max = UINT64_MAX,
	};
	struct cfs_attr attr = { .ino = 0 };

	fake_reset();
	fake.refuse_pct = refuse_pct;
	fake.delay_us = delay_us;
	memset(kernels, 0, sizeof(kernels));
	stamps_reset();
	n_opens = n_shuts = n_attr_drops = synced = 0;
	for (unsigned c = 0; c < CLIENTS; c++) {
		struct kernel *k = &kernels[c];

		pthread_mutex_init(&k->lock, NULL);
		pthread_cond_init(&k->cond, NULL);
		params.arg = k;
		fake_start(c, &params);
		for (unsigned f = 0; f < FILES; f++) {
			int32_t id = 0;

			k->d[f] = fake_get(c, f + 1);
			/* a lease that is taken away at once gives none */
			while (!id) {
				assert_int_equal(cfs_data_open(k->d[f], 0), 0);
				id = cfs_data_gate_begin(k->d[f], 0, &attr);
				if (!id)
					cfs_data_release(k->d[f], 0);
			}
			pthread_mutex_lock(&k->lock);
			k->gate[f] = &gates[id - 1];
			pthread_mutex_unlock(&k->lock);
		}
	}
}

static void end(void)
{
	for (unsigned c = 0; c < CLIENTS; c++) {
		for (unsigned f = 0; f < FILES; f++) {
			cfs_data_gate_end(kernels[c].d[f]);
			cfs_data_release(kernels[c].d[f], 0);
			cfs_data_put(kernels[c].d[f]);
		}
		fake_stop(c, 0);
	}
	for (unsigned i = 0; i < GATES; i++)
		assert_false(gates[i].used);
	fake_reset();
}

static void events_end(struct kernel *k, pthread_t *t, unsigned n)
{
	pthread_mutex_lock(&k->lock);
	k->ends = true;
	pthread_cond_broadcast(&k->cond);
	pthread_mutex_unlock(&k->lock);
	for (unsigned i = 0; i < n; i++)
		pthread_join(t[i], NULL);
}

static void run(unsigned refuse_pct, unsigned delay_us)
{
	void *(*const fn[])(void *) = { reader, reader, writer, writer, other, events, events };
	pthread_t t[CLIENTS][CFS_ARRAY_SIZE(fn)];

	begin(refuse_pct, delay_us);
	for (unsigned c = 0; c < CLIENTS; c++)
		for (unsigned i = 0; i < CFS_ARRAY_SIZE(fn); i++)
			assert_int_equal(pthread_create(&t[c][i], NULL, fn[i], &kernels[c]), 0);
	watch(enough, 20000);
	for (unsigned c = 0; c < CLIENTS; c++)
		for (unsigned i = 0; i < CFS_ARRAY_SIZE(fn) - 2; i++)
			pthread_join(t[c][i], NULL);
	pthread_mutex_lock(&fake.lock);
	print_message("%llu reads, %llu writes, %llu breaks, %llu OPENs, %llu COMMITs; gates opened %llu times, shut %llu times\n",
		      (unsigned long long)n_reads, (unsigned long long)n_writes, (unsigned long long)fake.n_break,
		      (unsigned long long)fake.n_open, (unsigned long long)fake.n_commit,
		      (unsigned long long)__atomic_load_n(&n_opens, __ATOMIC_RELAXED),
		      (unsigned long long)__atomic_load_n(&n_shuts, __ATOMIC_RELAXED));
	pthread_mutex_unlock(&fake.lock);
	assert_true(enough());
	check_stamps(CLIENTS);
	for (unsigned c = 0; c < CLIENTS; c++)
		events_end(&kernels[c], &t[c][CFS_ARRAY_SIZE(fn) - 2], 2);
	end();
}

static void test_coherent(void **state)
{
	(void)state;
	run(0, 300);
}

static void test_coherent_slow(void **state)
{
	(void)state;
	run(5, 3000);
}

/* ---- turns ---------------------------------------------------------------------------------------------- */
#define TURNS	4u

static void *turns(void *arg)
{
	for (unsigned i = 1; i <= TURNS; i++)
		kernel_write(arg, 0, (unsigned)((struct kernel *)arg - kernels), i);
	return NULL;
}

static bool all_turns(void)
{
	return __atomic_load_n(&n_writes, __ATOMIC_RELAXED) == CLIENTS * TURNS;
}

/* what was cached is not kept beyond the lease: all of it is to be fetched again */
static void forget_old(struct cfs_client *c, uint64_t ino)
{
	struct cfs_data *d = cfs_data_find(c, ino);

	if (!d)
		return;
	pthread_mutex_lock(&d->lock);
	cfs_content_old_discard(d, 0, UINT64_MAX);
	pthread_mutex_unlock(&d->lock);
	cfs_data_put(d);
}

/* fetching the file takes longer than a recall waits at first, and the other one always wants it */
static void test_turns(void **state)
{
	const size_t len = 2 * CFS_MIB;
	pthread_t t[CLIENTS], ev[CLIENTS][2];
	void *bytes = calloc(1, len);

	(void)state;
	begin(0, 0);
	serves = true;
	assert_non_null(bytes);
	assert_int_equal(cfs_data_write(kernels[0].d[0], bytes, len, CFS_MIB, 0), (ssize_t)len);
	assert_int_equal(cfs_data_fsync(kernels[0].d[0]), 0);
	free(bytes);
	fake.read_ms = 30;
	fake.on_break = forget_old;
	for (unsigned c = 0; c < CLIENTS; c++) {
		for (unsigned i = 0; i < 2; i++)
			assert_int_equal(pthread_create(&ev[c][i], NULL, events, &kernels[c]), 0);
		assert_int_equal(pthread_create(&t[c], NULL, turns, &kernels[c]), 0);
	}
	while (!all_turns())	/* starvation shows as the timeout of the case */
		usleep(10000);
	for (unsigned c = 0; c < CLIENTS; c++)
		pthread_join(t[c], NULL);
	fake.read_ms = 0;
	fake.on_break = NULL;
	for (unsigned c = 0; c < CLIENTS; c++)
		events_end(&kernels[c], ev[c], 2);
	serves = false;
	end();
}

/* attributes that are on their way to the kernel are lost when it is told to drop what it has */
static void test_attr_drops(void **state)
{
	(void)state;
	begin(0, 0);
	cfs_data_gate_event(kernels[0].d[0], CFS_GATE_WRITTEN);
	assert_int_equal(n_attr_drops, 0);
	cfs_data_gate_event(kernels[0].d[0], CFS_GATE_WRITTEN | CFS_GATE_STORED);
	assert_int_equal(n_attr_drops, 1);
	end();
}

/* msync of a mapping whose gate was shut meanwhile: it is told that what it stored is durable, or would wait for ever */
static void test_sync_of_a_shut_gate(void **state)
{
	(void)state;
	begin(0, 0);
	assert_false(CFS_MEDIUM(kernels[0].d[0], access));
	kernels[0].gate[0]->taken.sync = 7;
	cfs_data_gate_event(kernels[0].d[0], CFS_GATE_SYNC);
	assert_int_equal(synced, 7);
	end();
}

static uint64_t host_bytes(const struct gate *g)
{
	struct stat st;

	assert_int_equal(fstat(g->fd, &st), 0);
	return (uint64_t)st.st_blocks * 512;
}

/* three pages in a terabyte, written on one client, and found on the other */
static void test_sparse(void **state)
{
	const uint64_t off[] = { 0, 300ull << 30 | PAGE, (1ull << 40) - PAGE };
	pthread_t ev[CLIENTS][2];
	struct cfs_data_stat st;
	char page[PAGE], back[PAGE];

	(void)state;
	begin(0, 0);
	memset(page, 'x', sizeof(page));
	for (unsigned c = 0; c < CLIENTS; c++)
		for (unsigned i = 0; i < 2; i++)
			assert_int_equal(pthread_create(&ev[c][i], NULL, events, &kernels[c]), 0);
	for (unsigned round = 0; round < 3; round++)
		for (unsigned c = 0; c < CLIENTS; c++) {
			struct cfs_data *d = kernels[c].d[0];
			struct gate *g = kernels[c].gate[0];

			for (unsigned i = 0; i < CFS_ARRAY_SIZE(off); i++) {
				enter(g, CFS_GATE_WRITE, off[i], PAGE);
				assert_int_equal(pread(g->fd, back, PAGE, (off_t)off[i]), round || c ? PAGE : 0);
				if (round || c)
					assert_memory_equal(back, page, PAGE);
				assert_int_equal(pwrite(g->fd, page, PAGE, (off_t)off[i]), PAGE);
				record(g, off[i], off[i] + PAGE);
				leave(g);
			}
			enter(g, CFS_GATE_READ, 200ll << 30, PAGE);
			assert_int_equal(pread(g->fd, back, PAGE, 200ll << 30), PAGE);
			leave(g);
			for (unsigned i = 0; i < PAGE; i++)
				assert_int_equal(back[i], 0);
			assert_true(host_bytes(g) < CFS_MIB);
			cfs_data_stat(&fake.clients[c], &st);
			assert_true(st.cached_bytes < CFS_MIB);
			assert_int_equal(cfs_data_fsync(d), 0);
			if (round == 1)
				fake_evict(cfs_data_ctx_of(&fake.clients[c]));
		}
	for (unsigned c = 0; c < CLIENTS; c++)
		events_end(&kernels[c], ev[c], 2);
	end();
}

/* more ranges than one call reports: each is stored, and nothing between them */
static void test_scattered(void **state)
{
	const uint64_t n = 2 * CFS_GATE_RANGES_MAX + 1, step = 16 * PAGE;
	const struct cfs_data *d;
	pthread_t ev[2];
	struct gate *g;

	(void)state;
	begin(0, 0);
	g = kernels[0].gate[0];
	d = kernels[0].d[0];
	for (unsigned i = 0; i < 2; i++)
		assert_int_equal(pthread_create(&ev[i], NULL, events, &kernels[0]), 0);
	enter(g, CFS_GATE_WRITE, 0, n * step);
	for (uint64_t i = 0; i < n; i++) {
		assert_int_equal(pwrite(g->fd, "x", 1, (off_t)(i * step)), 1);
		record(g, i * step, i * step + 1);
	}
	leave(g);
	pthread_mutex_lock(&kernels[0].d[0]->lock);
	CFS_MEDIUM(kernels[0].d[0], take);
	assert_int_equal(cfs_attrs_size(d), (n - 1) * step + 1);
	assert_int_equal(d->content.file.blocks.n, n);
	pthread_mutex_unlock(&kernels[0].d[0]->lock);
	assert_int_equal(cfs_data_fsync(kernels[0].d[0]), 0);
	events_end(&kernels[0], ev, 2);
	end();
}

/* emptying a cache file leaves the pages that a program has changed in a private mapping */
static void test_private_copy(void **state)
{
	pthread_t ev[2];
	struct gate *g;
	char *copy;

	(void)state;
	begin(0, 0);
	g = kernels[0].gate[0];
	for (unsigned i = 0; i < 2; i++)
		assert_int_equal(pthread_create(&ev[i], NULL, events, &kernels[0]), 0);
	kernel_write(&kernels[0], 0, 0, 1);
	assert_int_equal(cfs_data_fsync(kernels[0].d[0]), 0);
	copy = mmap(NULL, PAGE, PROT_READ | PROT_WRITE, MAP_PRIVATE, g->fd, 0);
	assert_ptr_not_equal(copy, MAP_FAILED);
	*copy = 'p';
	pthread_mutex_lock(&kernels[0].d[0]->lock);
	assert_int_equal(cfs_writeback_and_drop(kernels[0].d[0]), 0);
	pthread_mutex_unlock(&kernels[0].d[0]->lock);
	assert_int_equal(host_bytes(g), 0);
	assert_int_equal(kernel_read(&kernels[0], 0, 0), 1);
	assert_int_equal(*copy, 'p');
	munmap(copy, PAGE);
	events_end(&kernels[0], ev, 2);
	end();
}

static void fill_piece(uint64_t *piece, uint64_t off)
{
	for (uint64_t i = 0; i < CFS_MIB / 8; i++)
		piece[i] = off + i;
}

/* 80 MiB through a cache of 32 MiB: written on one client, and read on both */
static void test_larger_than_cache(void **state)
{
	const uint64_t size = 80 * CFS_MIB;
	uint64_t *piece = malloc(CFS_MIB), *back = malloc(CFS_MIB), most = 0;
	pthread_t ev[CLIENTS][2];
	struct cfs_data_stat st;

	(void)state;
	begin(0, 0);
	for (unsigned c = 0; c < CLIENTS; c++)
		for (unsigned i = 0; i < 2; i++)
			assert_int_equal(pthread_create(&ev[c][i], NULL, events, &kernels[c]), 0);
	for (uint64_t off = 0; off < size; off += CFS_MIB) {
		struct gate *g = kernels[0].gate[0];

		fill_piece(piece, off);
		enter(g, CFS_GATE_WRITE, off, CFS_MIB);
		assert_int_equal(pwrite(g->fd, piece, CFS_MIB, (off_t)off), CFS_MIB);
		record(g, off, off + CFS_MIB);
		most = cfs_max(most, host_bytes(g));
		leave(g);
	}
	for (unsigned c = 0; c < CLIENTS; c++)
		for (uint64_t off = 0; off < size; off += CFS_MIB) {
			struct gate *g = kernels[c].gate[0];

			enter(g, CFS_GATE_READ, off, CFS_MIB);
			assert_int_equal(pread(g->fd, back, CFS_MIB, (off_t)off), CFS_MIB);
			most = cfs_max(most, host_bytes(g));
			leave(g);
			fill_piece(piece, off);
			assert_int_equal(memcmp(back, piece, CFS_MIB), 0);
			cfs_data_stat(&fake.clients[c], &st);
			assert_true(!c || off || st.bytes_read_net < 2 * CFS_MIB);	/* the first read does not wait for all */
		}
	assert_true(most <= 33 * CFS_MIB);
	for (unsigned c = 0; c < CLIENTS; c++)
		events_end(&kernels[c], ev[c], 2);
	free(piece);
	free(back);
	end();
}

#define READERS 8u

static _Atomic unsigned n_fetching, n_finished;

/* No fetch ends before all have begun, and the first one ends after the other readers. */
static void hold_fetch(const struct cfs_oid *oid)
{
	const bool first = !n_fetching++;

	(void)oid;
	for (unsigned ms = 0; n_fetching < READERS || (first && n_finished < READERS - 1); ms++) {
		if (ms == 30000)
			FAKE_FATAL("%u fetches have begun, and %u readers have finished", n_fetching, n_finished);
		usleep(1000);
	}
}

static void *read_page(void *page)
{
	if (kernel_read(&kernels[1], 0, *(const unsigned *)page) != *(const unsigned *)page)
		FAKE_FATAL("wrong bytes");
	n_finished++;
	return NULL;
}

static void test_readers_wait_only_for_their_own_bytes(void **state)
{
	unsigned pages[READERS] = { 16070, 1390, 10630, 5170, 19990, 7610, 290, 13730 };
	pthread_t readers[READERS], ev[READERS + 2];

	(void)state;
	begin(0, 0);
	for (unsigned i = 0; i < READERS; i++) {
		const uint64_t words[PAGE / 8] = { pages[i] };

		assert_int_equal(cfs_data_write(kernels[0].d[0], words, PAGE, page_off(0, pages[i]), 0), PAGE);
		assert_int_equal(cfs_data_fsync(kernels[0].d[0]), 0);
	}
	fake.on_obj_read = hold_fetch;
	for (unsigned i = 0; i < CFS_ARRAY_SIZE(ev); i++)
		assert_int_equal(pthread_create(&ev[i], NULL, events, &kernels[1]), 0);
	for (unsigned i = 0; i < READERS; i++)
		assert_int_equal(pthread_create(&readers[i], NULL, read_page, &pages[i]), 0);
	for (unsigned i = 0; i < READERS; i++)
		pthread_join(readers[i], NULL);
	events_end(&kernels[1], ev, CFS_ARRAY_SIZE(ev));
	fake.on_obj_read = NULL;
	end();
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_coherent),
		cmocka_unit_test(test_coherent_slow),
		cmocka_unit_test(test_turns),
		cmocka_unit_test(test_attr_drops),
		cmocka_unit_test(test_sync_of_a_shut_gate),
		cmocka_unit_test(test_sparse),
		cmocka_unit_test(test_scattered),
		cmocka_unit_test(test_private_copy),
		cmocka_unit_test(test_larger_than_cache),
		cmocka_unit_test(test_readers_wait_only_for_their_own_bytes),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
