// SPDX-License-Identifier: MIT
/* statahead.c - see statahead.h. The scans are in a set-associative table with LRU replacement. */
#include "client/fs/ahead/statahead.h"

#include "base/hash.h"
#include "client/fs/listing.h"

#include <claudefs/wire_listing.h>
#include <stdlib.h>

#define SETS 1024u
#define WAYS 4u
#define FIRST_MISSES 3u /* before the first step */
#define IDLE_MISSES 16u /* after a step that brought next to nothing */
#define LAPS 4u /* misses after the end mean that the scan has outrun the program */
#define STEP_TIMEOUT_MS 10000u

struct scan {
	uint64_t dir, first, cookie;
	uint64_t used; /* 0: free */
	uint32_t laps;
	uint32_t misses_left; /* 0: a step is running */
};

struct cfs_statahead {
	pthread_mutex_t lock;
	uint64_t clock;
	struct scan scans[SETS][WAYS];
};

int cfs_statahead_create(struct cfs_statahead **ret_statahead)
{
	struct cfs_statahead *statahead = calloc(1, sizeof(*statahead));

	if (!statahead)
		return -ENOMEM;
	pthread_mutex_init(&statahead->lock, NULL);
	*ret_statahead = statahead;
	return 0;
}

void cfs_statahead_destroy(struct cfs_statahead *statahead)
{
	if (statahead)
		pthread_mutex_destroy(&statahead->lock);
	free(statahead);
}

/* The scan of @dir, or else the one to replace. */
static struct scan *slot_of(struct cfs_statahead *statahead, uint64_t dir)
{
	struct scan *set = statahead->scans[cfs_hash_u64(dir) % SETS], *oldest = set;

	for (struct scan *scan = set; scan < set + WAYS; scan++) {
		if (scan->dir == dir)
			return scan;
		if (scan->used < oldest->used)
			oldest = scan;
	}
	return oldest;
}

void cfs_statahead_start(struct cfs_client *c, uint64_t dir, uint64_t cookie)
{
	struct cfs_statahead *statahead = c->fs->statahead;

	pthread_mutex_lock(&statahead->lock);
	*slot_of(statahead, dir) = (struct scan){ .dir = dir,
						  .first = cookie,
						  .cookie = cookie,
						  .used = ++statahead->clock,
						  .misses_left = FIRST_MISSES };
	pthread_mutex_unlock(&statahead->lock);
}

bool cfs_statahead_is_used(struct cfs_client *c, uint64_t dir)
{
	struct cfs_statahead *statahead = c->fs->statahead;
	const struct scan *scan;
	bool used;

	pthread_mutex_lock(&statahead->lock);
	scan = slot_of(statahead, dir);
	used = scan->dir == dir && scan->cookie != scan->first;
	pthread_mutex_unlock(&statahead->lock);
	return used;
}

static bool begin_step(struct cfs_statahead *statahead, struct cfs_dir_page *page)
{
	struct scan *scan;
	bool due;

	pthread_mutex_lock(&statahead->lock);
	scan = slot_of(statahead, page->dir);
	due = scan->dir == page->dir && scan->misses_left && !--scan->misses_left;
	if (due) {
		scan->used = ++statahead->clock;
		page->start = scan->cookie;
	}
	pthread_mutex_unlock(&statahead->lock);
	return due;
}

static void advance(struct scan *scan, const struct cfs_dir_page *page)
{
	scan->misses_left = page->n_new < CFS_STATAHEAD_MIN || page->eof ? IDLE_MISSES : 1;
	if (page->n_refused > page->n_entries / 2) /* as while leases are being returned */
		return;
	scan->cookie = page->eof ? scan->first : page->last;
	scan->laps += page->eof;
}

/* Another listing may have restarted or replaced the scan meanwhile. */
static void end_step(struct cfs_statahead *statahead, const struct cfs_dir_page *page, bool failed)
{
	struct scan *scan;

	pthread_mutex_lock(&statahead->lock);
	scan = slot_of(statahead, page->dir);
	if (scan->dir == page->dir && !scan->misses_left) {
		advance(scan, page);
		if (failed || scan->laps == LAPS)
			*scan = (struct scan){ .used = 0 };
	}
	pthread_mutex_unlock(&statahead->lock);
}

void cfs_statahead_miss(struct cfs_op *op, uint64_t dir)
{
	struct cfs_dir_page page = { .dir = dir, .bytes = cfs_thread_buf(op->t) };
	struct cfs_client *c = op->c;
	uint32_t flags = CFS_READDIR_PLUS;

	if (!dir || !cfs_client_caching(c, dir) || !begin_step(c->fs->statahead, &page))
		return;
	if (cfs_client_features(c) & CFS_FEAT_READDIR_LEASES)
		flags |= CFS_READDIR_LEASES;
	end_step(c->fs->statahead, &page, cfs_page_fetch(c, &page, flags, STEP_TIMEOUT_MS) != 0);
}
