// SPDX-License-Identifier: MIT
/*
 * in_order.c - the policy for a program that reads files in the order of their listing, as tar(1)
 * does. A step leases the next small files in one batch, and starts fetching their data. The first
 * of them is the marker, whose open starts the next step. A scan ends unless that open comes in
 * its turn, so a shuffled order fetches next to nothing.
 */
#include "base/limit.h"
#include "client/core/batch.h"
#include "client/data/data_warm.h"
#include "client/fs/ahead/prefetch.h"
#include "client/fs/ahead/scans_i.h"

#define STEP_FILES_MIN 2u
CFS_LIMIT(STEP_FILES_MAX, 32u, 2); /* two steps are under way: 64 files for each round trip */
#define GROWTH 4u
#define STEP_PAGES_MAX 2u

static_assert(STEP_FILES_MAX_FULL < CFS_BATCH_MAX, "the first step also leases the marker");

struct step {
	struct cfs_scan_progress *progress;
	uint64_t opened; /* the last marker */
	unsigned wanted, n_files, n_small;
	bool cold; /* otherwise the step only moves the marker */
	uint64_t small[CFS_BATCH_MAX];
};

/* A file whose attributes may not be cached is being written, and a lease would disturb that. */
static void take_file(struct cfs_client *c, struct step *s, uint64_t ino)
{
	struct cfs_attr attr;

	if (ino != s->opened && !s->n_files++)
		s->progress->marker = ino;
	if (s->cold && s->n_small < CFS_BATCH_MAX && cfs_dcache_attr(c->dcache, ino, &attr) &&
	    cfs_is_small_file(&attr))
		s->small[s->n_small++] = ino;
}

/* True: the page is used up. */
static bool take_page(struct cfs_client *c, struct step *s, const struct cfs_dir_page *page)
{
	struct cfs_cursor cur = cfs_page_entries(page);

	for (uint32_t i = 0; i < page->n_entries; i++) {
		char name[CFS_NAME_MAX + 1];
		struct cfs_attr attr;
		struct cfs_dirent de;

		if (s->n_files == s->wanted ||
		    !cfs_dirent_take(&cur, page->plus, page->start, &de, &attr, name))
			return false;
		if (cfs_le64_to_cpu(de.cookie) <= s->progress->cookie)
			continue;
		s->progress->cookie = cfs_le64_to_cpu(de.cookie);
		if (S_ISREG(cfs_le32_to_cpu(de.mode)))
			take_file(c, s, cfs_le64_to_cpu(de.ino));
	}
	return true;
}

/* The program has just listed the directory, so the cache has its pages unless it is huge. */
static bool get_page(struct cfs_client *c, const struct step *s, struct cfs_dir_page *page)
{
	page->start = s->progress->first;
	if (cfs_page_cached(c, page))
		return true;
	page->start = s->progress->first = s->progress->cookie;
	page->max_bytes = CFS_PAGE_BYTES / 4;
	return s->cold && s->progress->laps &&
	       !cfs_page_fetch(c, page, CFS_READDIR_PLUS, CFS_BATCH_MS);
}

/*
 * The mount's scans share the size of a step, so each directory of a tree starts at full speed.
 * A start spends that credit, and a marker that is opened in its turn restores it.
 */
static unsigned step_files(struct cfs_prefetch *prefetch, bool in_turn)
{
	const uint32_t credit = __atomic_load_n(&prefetch->order_credit, __ATOMIC_RELAXED);
	const unsigned files =
		cfs_min(cfs_max(credit, STEP_FILES_MIN) * (in_turn ? GROWTH : 1), STEP_FILES_MAX);

	__atomic_store_n(&prefetch->order_credit, in_turn ? files : files / GROWTH,
			 __ATOMIC_RELAXED);
	return files;
}

void cfs_in_order_step(struct cfs_client *c, struct cfs_dir_page *page,
		       struct cfs_scan_progress *progress)
{
	struct step s = { progress, .opened = progress->marker };

	/* The kernel may have the pages of a file that was open before. Its predecessor shows that. */
	s.cold =
		cfs_data_history(c, s.opened) == CFS_NEVER_OPENED ||
		(progress->laps && cfs_data_history(c, progress->before_marker) == CFS_WAS_FETCHED);
	s.wanted = s.cold ? step_files(c->fs->prefetch, progress->laps) :
			    cfs_min(1 + progress->n_ahead * GROWTH, STEP_FILES_MAX);
	progress->marker = 0;
	for (unsigned i = 0; i < STEP_PAGES_MAX; i++) {
		if (!get_page(c, &s, page) || !take_page(c, &s, page) || page->eof)
			break;
		progress->first = progress->cookie;
	}
	progress->price = progress->n_ahead;
	progress->n_ahead = s.n_files;
	progress->laps++;
	if (!s.n_files || !s.n_small)
		return;
	if (!cfs_data_lease_ahead(c, s.small, s.n_small, progress->noatime))
		progress->marker = 0;
	for (unsigned i = 0; i < s.n_small; i++)
		if (s.small[i] != s.opened)
			cfs_data_read_ahead(c, s.small[i]);
}

void cfs_prefetch_first_listed(struct cfs_client *c, uint64_t dir, uint64_t start, uint64_t ino)
{
	struct cfs_dir_scans *scans = &c->fs->prefetch->scans[CFS_SCAN_IN_ORDER];
	struct cfs_dir_scan *scan = cfs_dir_scans_lock(scans, dir, true);

	scan->origin.ino = ino;
	scan->origin.page = start;
	scan->origin.expected = true;
	cfs_dir_scans_unlock(c, scans, NULL);
}

/* The kernel may serve the listing from its own copy. */
void cfs_in_order_dir_opened(struct cfs_client *c, uint64_t dir)
{
	struct cfs_dir_scans *scans = &c->fs->prefetch->scans[CFS_SCAN_IN_ORDER];
	struct cfs_dir_scan *scan = cfs_dir_scans_lock(scans, dir, false);

	if (scan)
		scan->origin.expected = true;
	cfs_dir_scans_unlock(c, scans, NULL);
}

/* A listing alone restarts nothing, so that ls(1) does not end another program's scan. */
static void restart_at_origin(struct cfs_dir_scan *scan, uint64_t ino)
{
	const uint64_t page = scan->origin.page;

	if (scan->origin.expected && scan->origin.ino == ino) {
		*scan = (struct cfs_dir_scan){ .dir = scan->dir,
					       .used = scan->used,
					       .origin = scan->origin };
		scan->progress = (struct cfs_scan_progress){
			.first = page, .cookie = page, .marker = ino, .price = 1, .n_ahead = 1
		};
	}
	scan->origin.expected = false;
}

void cfs_prefetch_open(struct cfs_client *c, const struct cfs_attr *attr, bool noatime)
{
	struct cfs_dir_scans *scans = &c->fs->prefetch->scans[CFS_SCAN_IN_ORDER];
	const uint64_t ino = cfs_attr_ino(attr);
	struct cfs_dir_scan *scan;
	bool due = false;

	if (!attr->parent || !cfs_has_data(c) || !cfs_client_caching(c, ino))
		return;
	scan = cfs_dir_scans_lock(scans, cfs_le64_to_cpu(attr->parent), false);
	if (scan)
		restart_at_origin(scan, ino);
	if (scan && scan->last_ino != ino) {
		scan->progress.before_marker = scan->last_ino;
		scan->progress.noatime = noatime;
		scan->last_ino = ino;
		scan->misses++;
		due = scan->progress.marker == ino && scan->misses <= scan->progress.price;
	}
	cfs_dir_scans_unlock(c, scans, due ? scan : NULL);
}
