/* SPDX-License-Identifier: MIT */
/*
 * data_inval.c - threads that make the kernel drop pages when the caller cannot wait for page locks.
 *
 * Two kinds of work. What a recall waits for (struct cfs_data_inval) runs at once, several for one inode side by side: one
 * may be held up by the page lock of a WRITE that waits for a lease, perhaps for another client, and the recall then
 * goes around it. What nobody waits for is collected in the inode, which is queued at most once. As threads can be
 * held up, one more is started when all are busy, up to CFS_DATA_INVAL_MAX.
 */
#include "client/cache/open_table.h"
#include "client/data/pages/pages.h"

#include <unistd.h>

#define UNKNOWN_TID UINT32_MAX
#define SET_MAX 256u	/* ranges of one inode */
#define BEHIND_MAX 64u	/* drops behind the READs of one inode; each may hold up a thread */

void cfs_pages_drop_now(struct cfs_data *d, uint64_t off, uint64_t end)
{
	struct cfs_data_ctx *g = d->g;
	struct cfs_range r;
	uint32_t number;

	if (off >= end || !g->p.inval_pages)
		return;
	d->pages.dropped = true;
	number = __atomic_add_fetch(&d->pages.drops_begun, 1, __ATOMIC_SEQ_CST);
	for (uint64_t pos = off; cfs_rangeset_within(&d->pages.reread, pos, end, &r); pos = r.end)
		cfs_rangeset_add(&d->pages.dropping, r.off, d->pages.dropping.n < CFS_DATA_REREAD_MAX ? r.end : UINT64_MAX);
	cfs_rangeset_del(&d->pages.reread, off, end);
	cfs_data_unlock(d);
	g->p.inval_pages(g->p.arg, d->ino, (int64_t)off, end > INT64_MAX ? 0 : (int64_t)(end - off));
	cfs_data_lock(d);
	if (!off && end == UINT64_MAX && (int32_t)(number - d->pages.drops_before) > 0)
		d->pages.outlived = false;
	cfs_folios_dropped(d, (struct cfs_range){ off, end }, number);
	if (__atomic_add_fetch(&d->pages.drops_ended, 1, __ATOMIC_SEQ_CST) == d->pages.drops_begun) {
		cfs_rangeset_clear(&d->pages.dropping);
		d->pages.state = CFS_PAGES_CURRENT;
	}
}

void cfs_pages_drop_put(struct cfs_data_inval *iv)
{
	if (!--iv->refs)
		free(iv);
}

/* The thread's number in /proc, which may belong to another PID namespace. */
static uint32_t proc_tid(void)
{
	char link[64] = "";
	const char *last = readlink("/proc/thread-self", link, sizeof(link) - 1) > 0 ? strrchr(link, '/') : NULL;

	return last ? (uint32_t)strtoul(last + 1, NULL, 10) : UNKNOWN_TID;
}

/* inval_lock held; dropped meanwhile */
static void run_now(struct cfs_data_ctx *g, struct cfs_data_inval *iv, uint32_t tid)
{
	struct cfs_data *d = iv->d;

	cfs_list_del(&iv->link);
	g->pages.n_inval_queued--;
	pthread_mutex_unlock(&g->pages.inval_lock);
	__atomic_store_n(&iv->tid, tid, __ATOMIC_RELAXED);
	cfs_data_lock(d);
	d->pages.drop_tid = tid;
	cfs_pages_drop_now(d, iv->off, iv->end);
	iv->done = true;
	cfs_pages_drop_put(iv);
	cfs_data_wake(d);
	cfs_data_unlock_put(&d);
	pthread_mutex_lock(&g->pages.inval_lock);
}

static void run_later(struct cfs_data_ctx *g, struct cfs_data *d)
{
	struct cfs_rangeset set = { 0 };

	cfs_list_del(&d->pages.inval.link);
	g->pages.n_inval_queued--;
	d->pages.inval.link = (struct cfs_list){ 0 };	/* zeros take no space in a packed inode */
	while (d->pages.inval.set.n) {
		cfs_rangeset_move(&set, &d->pages.inval.set);
		pthread_mutex_unlock(&g->pages.inval_lock);
		cfs_data_lock(d);
		for (uint32_t i = 0; i < set.n; i++)
			cfs_pages_drop_now(d, set.v[i].off, set.v[i].end);
		cfs_data_unlock(d);
		cfs_rangeset_clear(&set);
		pthread_mutex_lock(&g->pages.inval_lock);
	}
	d->pages.inval.queued = false;
	pthread_mutex_unlock(&g->pages.inval_lock);
	cfs_data_put(d);
	pthread_mutex_lock(&g->pages.inval_lock);
}

static void *inval_main(void *arg)
{
	struct cfs_data_ctx *g = arg;
	const uint32_t tid = proc_tid();

	CFS_LOCKED(&g->pages.inval_lock);
	for (;;) {
		if (!cfs_list_empty(&g->pages.inval_now)) {
			run_now(g, cfs_list_first(&g->pages.inval_now, struct cfs_data_inval, link), tid);
		} else if (!cfs_list_empty(&g->pages.inval_later)) {
			run_later(g, cfs_list_first(&g->pages.inval_later, struct cfs_data, pages.inval.link));
		} else if (g->pages.inval_stop) {
			break;
		} else {
			g->pages.n_inval_idle++;
			pthread_cond_wait(&g->pages.inval_cond, &g->pages.inval_lock);
			g->pages.n_inval_idle--;
		}
	}
	return NULL;
}

static int start_one(struct cfs_data_ctx *g)
{
	int rc = pthread_create(&g->pages.inval_threads[g->pages.n_inval], NULL, inval_main, g);

	if (!rc)
		g->pages.n_inval++;
	return -rc;
}

int cfs_pages_start(struct cfs_data_ctx *g)
{
	int rc = 0;

	pthread_mutex_init(&g->pages.folios.lock, NULL);
	cfs_list_init(&g->pages.folios.used);
	pthread_mutex_init(&g->pages.inval_lock, NULL);
	cfs_cond_init(&g->pages.inval_cond);
	cfs_list_init(&g->pages.inval_now);
	cfs_list_init(&g->pages.inval_later);
	CFS_LOCKED(&g->pages.inval_lock);
	while (g->pages.n_inval < CFS_DATA_INVAL_MIN && !rc)
		rc = start_one(g);
	return rc;
}

void cfs_pages_stop(struct cfs_data_ctx *g)
{
	pthread_mutex_lock(&g->pages.inval_lock);
	g->pages.inval_stop = true;
	pthread_cond_broadcast(&g->pages.inval_cond);
	pthread_mutex_unlock(&g->pages.inval_lock);
	for (unsigned i = 0; i < g->pages.n_inval; i++)
		pthread_join(g->pages.inval_threads[i], NULL);
	g->pages.n_inval = 0;
	g->pages.folios.area.life = 0;	/* no daemon follows */
	free(g->pages.folios.free_places);
	g->pages.folios.free_places = NULL;
}

/* inval_lock held: something was queued */
static void wake(struct cfs_data_ctx *g)
{
	g->pages.n_inval_queued++;
	if (g->pages.n_inval_queued > g->pages.n_inval_idle && g->pages.n_inval < CFS_DATA_INVAL_MAX && !g->pages.inval_stop && start_one(g))
		cfs_warn("cannot start a thread to drop kernel pages: one has to wait for another");
	pthread_cond_signal(&g->pages.inval_cond);
}

void cfs_pages_drop_later(struct cfs_data *d, uint64_t off, uint64_t end)
{
	struct cfs_data_ctx *g = d->g;

	CFS_LOCKED(&g->pages.inval_lock);
	cfs_rangeset_add(&d->pages.inval.set, off, d->pages.inval.set.n < SET_MAX ? end : UINT64_MAX);
	if (!d->pages.inval.queued) {
		cfs_data_ref(d);
		cfs_list_add_tail(&g->pages.inval_later, &d->pages.inval.link);
		wake(g);
	}
	d->pages.inval.queued = true;
}

void cfs_data_drop_pages_later(struct cfs_client *c, uint64_t ino)
{
	CFS_DATA_FIND_LOCKED(d, c, ino);

	if (d)
		cfs_pages_drop_later(d, 0, UINT64_MAX);
}

struct cfs_data_inval *cfs_pages_drop_post(struct cfs_data *d, uint64_t off, uint64_t end)
{
	struct cfs_data_ctx *g = d->g;
	struct cfs_data_inval *iv = malloc(sizeof(*iv));

	if (!iv) {
		cfs_pages_drop_later(d, off, end);
		return NULL;
	}
	*iv = (struct cfs_data_inval){ .d = d, .off = off, .end = end, .refs = 2 };
	cfs_data_ref(d);
	CFS_LOCKED(&g->pages.inval_lock);
	cfs_list_add_tail(&g->pages.inval_now, &iv->link);
	wake(g);
	return iv;
}

static void inval_from(struct cfs_data *d, uint64_t off)
{
	struct cfs_data_inval *iv = off <= CFS_FILE_SIZE_MAX ? cfs_pages_drop_post(d, off, UINT64_MAX) : NULL;

	if (iv)
		cfs_pages_drop_put(iv);
}

void cfs_pages_drop_behind_requests(struct cfs_data *d)
{
	const struct cfs_rangeset *reads = &d->pages.locked_reads;

	for (uint32_t i = 0; i < cfs_min(reads->n, BEHIND_MAX); i++)
		inval_from(d, cfs_pages_end(d, reads->v[i].end));
	if (__atomic_load_n(&d->pages.n_arrived, __ATOMIC_SEQ_CST))
		inval_from(d, cfs_pages_end(d, __atomic_load_n(&d->pages.arrived_end, __ATOMIC_RELAXED)));
}

uint32_t cfs_pages_until_deadline(const struct cfs_data *d, const void *deadline_ms)
{
	(void)d;
	return cfs_data_ms_until(*(const uint64_t *)deadline_ms);
}

bool cfs_data_answer_begins(struct cfs_data *d, uint64_t off, uint64_t end)
{
	CFS_DATA_LOCKED(d);
	if (d->n_writers)
		cfs_rangeset_add(&d->pages.answering, off, end);
	return d->n_writers;
}

void cfs_data_answer_ends(struct cfs_client *c, uint64_t ino, uint64_t off, uint64_t end)
{
	CFS_DATA_FIND_LOCKED(d, c, ino);

	if (d)
		cfs_rangeset_del(&d->pages.answering, off, end);
}

bool cfs_pages_drop_advances(const struct cfs_data_inval *iv)
{
	struct cfs_data_ctx *g = iv->d->g;
	const uint32_t tid = __atomic_load_n(&iv->tid, __ATOMIC_RELAXED);

	if (iv->done || !g->p.is_blocked)
		return false;
	if (cfs_rangeset_within(&iv->d->pages.answering, iv->off, iv->end, &(struct cfs_range){ 0 }))
		return true;
	if (tid)
		return tid != UNKNOWN_TID && !g->p.is_blocked(tid);
	CFS_LOCKED(&g->pages.inval_lock);
	return g->pages.n_inval < CFS_DATA_INVAL_MAX;
}

bool cfs_pages_drop_finish(struct cfs_data_inval *iv, cfs_data_patience *patience, const void *arg)
{
	uint32_t ms;
	bool done;

	if (!iv)
		return false;
	while (!iv->done && (ms = patience(iv->d, arg))) {
		if (ms == CFS_DATA_FOR_EVER)
			cfs_data_sleep(iv->d);
		else
			cfs_data_sleep_ms(iv->d, ms);
	}
	while (cfs_pages_drop_advances(iv))
		cfs_data_sleep_ms(iv->d, 1);
	done = iv->done;
	cfs_pages_drop_put(iv);
	return done;
}

bool cfs_pages_drop_wait(struct cfs_data *d, uint64_t off, uint64_t end, cfs_data_patience *patience, const void *arg)
{
	return off >= end || cfs_pages_drop_finish(cfs_pages_drop_post(d, off, end), patience, arg);
}

void cfs_pages_outlive(struct cfs_data *d)
{
	d->pages.outlived = true;
	d->pages.drops_before = d->pages.drops_begun;
}

int cfs_pages_drop_all(struct cfs_data *d)
{
	struct cfs_data_inval *iv = cfs_pages_drop_post(d, 0, UINT64_MAX);
	uint64_t since_ms = 0;
	int rc = 0;

	if (!iv)
		return -ENOMEM;
	while (!rc && !iv->done)
		rc = cfs_data_wait(d, &since_ms);
	cfs_pages_drop_put(iv);
	return rc;
}

int cfs_pages_refresh(struct cfs_data *d)
{
	return d->pages.outlived ? cfs_pages_drop_all(d) : 0;
}

/* Closed files keep their pages, until cfs_pages_note_open(). Snapshots never change. */
static bool expire(struct cfs_data *d, void *unused)
{
	(void)unused;
	if (!cfs_ino_is_view(d->ino) &&
	    (d->n_open || cfs_open_table_state(cfs_data_opens(d->g), d->ino) & CFS_OPEN_COUNT)) {
		cfs_pages_drop_later(d, 0, UINT64_MAX);
		cfs_pages_drop_behind_requests(d);
	}
	return true;
}

void cfs_data_expire_pages(struct cfs_client *c, uint32_t mds)
{
	struct cfs_data_walk walk = { .g = cfs_data_ctx_of(c), .only_mds = 1ULL << mds };

	/* The faster walk skips packed files, which only the BPF program can have open. */
	walk.only_cached = walk.g && !cfs_data_opens(walk.g);
	cfs_data_for_each(walk, expire, NULL);
}
