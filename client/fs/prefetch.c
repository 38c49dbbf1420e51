// SPDX-License-Identifier: MIT
/*
 * prefetch.c - see prefetch.h. What a directory was asked for lately stands in a small table by hash: a directory that
 * shares its place with another is fetched later, or once more. What the fetched entries may be kept for is checked by the
 * dcache, as everything is.
 *
 * A large directory of which others change a name now and then is not fetched again for that: what was recalled comes back one by one
 * as it is asked for. As long as the lease is the one under which it was fetched, it takes so many names asked for in
 * vain that fetching all costs about as much; and fetching one directory never takes more than a tenth of the time.
 */
#include "client/fs/prefetch.h"

#include "base/errname.h"
#include "base/log.h"
#include "claudefs/bpf_shared.h"
#include "client/core/client.h"
#include "client/fs/listing.h"

#include <errno.h>
#include <stdlib.h>

#define PLACES		1024u
#define MISSES		3u		/* names asked for in vain before the whole directory is fetched */
#define AGAIN_SHARE	8u		/* entries fetched for each name asked for in vain since */
#define AGAIN_MS	10000u		/* after which it may be fetched again ... */
#define AGAIN_TIMES	10u		/* ... and so many times as long as it took */
#define JOBS_MAX	2u
#define CALL_MS		10000u		/* how long a server may take for one */

struct place {
	uint64_t dir;
	uint64_t again_ns;		/* not before; UINT64_MAX: it is being fetched */
	uint64_t epoch;			/* of the lease under which it was fetched; 0: it was not, or not all */
	uint64_t entries;		/* fetched then */
	uint32_t misses;		/* since */
};

struct cfs_prefetch {
	struct cfs_client *c;
	uint32_t entries_max;
	pthread_mutex_t lock;
	unsigned n_jobs;
	struct place places[PLACES];
};

struct job {
	struct cfs_prefetch *p;
	uint64_t dir;
	uint8_t reply[CFS_PAGE_BYTES];
};

int cfs_prefetch_create(struct cfs_client *c, uint32_t entries_max, struct cfs_prefetch **ret_p)
{
	struct cfs_prefetch *p = calloc(1, sizeof(*p));

	if (!p)
		return -ENOMEM;
	p->c = c;
	p->entries_max = entries_max;
	pthread_mutex_init(&p->lock, NULL);
	*ret_p = p;
	return 0;
}

void cfs_prefetch_destroy(struct cfs_prefetch *p)
{
	if (!p)
		return;
	CFS_ASSERT(!p->n_jobs);
	pthread_mutex_destroy(&p->lock);
	free(p);
}

static struct place *place_of(struct cfs_prefetch *p, uint64_t dir)
{
	return &p->places[cfs_bpf_hash(dir) % PLACES];
}

/* the job is done */
static void fetched(const struct job *j, uint64_t took_ns, uint64_t epoch, uint64_t entries)
{
	struct cfs_prefetch *p = j->p;
	struct place *pl = place_of(p, j->dir);

	pthread_mutex_lock(&p->lock);
	p->n_jobs--;
	if (pl->dir == j->dir) {
		pl->again_ns = cfs_boot_ns() + cfs_max(AGAIN_MS * CFS_NSEC_PER_MSEC, AGAIN_TIMES * took_ns);
		pl->epoch = epoch;
		pl->entries = entries;
		pl->misses = 0;
	}
	pthread_mutex_unlock(&p->lock);
}

static void fetch(struct cfs_client *c, void *arg)
{
	struct job *j = arg;
	struct cfs_prefetch *p = j->p;
	struct cfs_dir_page page = { .dir = j->dir, .bytes = j->reply };
	uint64_t entries = 0, since = 0, epoch = 0, begun = cfs_dcache_whole_begin(c->dcache, j->dir);
	uint64_t start_ns = cfs_boot_ns();
	bool eof = false, whole = true;
	int rc = 0;

	cfs_dcache_mirror_dir(c->dcache, j->dir);
	while (!eof && entries < p->entries_max && !__atomic_load_n(&c->stopping, __ATOMIC_ACQUIRE)) {
		page.start = page.last;
		rc = cfs_page_fetch(c, &page, CFS_READDIR_PLUS, CALL_MS);
		if (rc)
			break;
		if (!entries) {
			since = page.since;
			epoch = cfs_dcache_dir_epoch(c->dcache, j->dir);
		}
		entries += page.n_entries;
		eof = page.eof;
		whole &= page.complete;
	}
	if (eof && whole)
		cfs_dcache_put_whole(c->dcache, j->dir, since, begun);
	cfs_debug("prefetch of directory %llu: %llu entries, %s", (unsigned long long)j->dir, (unsigned long long)entries, cfs_error_name(rc));
	__atomic_add_fetch(&c->n.prefetched_dirs, eof, __ATOMIC_RELAXED);
	__atomic_add_fetch(&c->n.prefetched_entries, entries, __ATOMIC_RELAXED);
	if (rc || epoch != cfs_dcache_dir_epoch(c->dcache, j->dir))
		epoch = 0;
	fetched(j, cfs_boot_ns() - start_ns, epoch, entries);
	free(j);
}

/* the place is locked; epoch: of the lease on the directory now */
static bool is_due(struct place *pl, uint64_t epoch, bool opened)
{
	bool known = epoch && pl->epoch == epoch;

	/* who opens it is going to list it, which brings what is missing */
	pl->misses += !opened ? 1 : known ? 0 : MISSES;
	if (pl->misses < (known ? cfs_max((uint64_t)MISSES, pl->entries / AGAIN_SHARE) : MISSES))
		return false;
	return cfs_boot_ns() >= pl->again_ns;
}

void cfs_prefetch_want(struct cfs_prefetch *p, uint64_t dir, bool opened)
{
	struct job *j = NULL;
	struct place *pl;
	uint64_t epoch;

	if (!p)
		return;
	epoch = cfs_dcache_dir_epoch(p->c->dcache, dir);
	pl = place_of(p, dir);
	pthread_mutex_lock(&p->lock);
	if (pl->dir != dir)
		*pl = (struct place){ .dir = dir };
	if (is_due(pl, epoch, opened) && p->n_jobs < JOBS_MAX) {
		j = malloc(sizeof(*j));
		if (j) {
			pl->again_ns = UINT64_MAX;
			p->n_jobs++;
		}
	}
	pthread_mutex_unlock(&p->lock);
	if (!j)
		return;
	j->p = p;
	j->dir = dir;
	if (cfs_jobs_submit(cfs_mds_of(p->c, dir)->jobs, fetch, j)) {
		fetched(j, 0, 0, 0);
		free(j);
	}
}
