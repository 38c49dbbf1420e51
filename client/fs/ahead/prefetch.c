// SPDX-License-Identifier: MIT
/* prefetch.c - the policies: which events pay for a step of scans_i.h, and what it fetches. */
#include "client/fs/ahead/prefetch.h"

#include "base/limit.h"
#include "client/core/batch.h"
#include "client/data/data_warm.h"
#include "client/fs/ahead/scans_i.h"
#include "client/fs/atime/atime.h"
#include "client/fs/intents.h"

#include <claudefs/wire_listing.h>
#include <claudefs/wire_volume.h>
#include <stdlib.h>

#define FIRST_PRICE 3u
#define PAGE_TIMEOUT_MS 10000u
CFS_LIMIT(SMALL_ENTRIES_MAX, 256u, 4); /*
 * WHOLE fetches all entries, so that BPF can answer for names that were never looked up. Under the
 * same lease, it fetches them again only when the misses have cost about as much.
 */
#define WHOLE_ENTRIES_PER_MISS 8u
#define WHOLE_REST_NS (10 * CFS_NSEC_PER_SEC)
#define WHOLE_REST_FACTOR 10u /* times the duration of the step, if that is longer */

static uint32_t whole_entries_max(const struct cfs_client *c)
{
	return __atomic_load_n(&c->fs->prefetch->whole_entries_max, __ATOMIC_ACQUIRE);
}

void cfs_prefetch_allow_whole(struct cfs_client *c, uint32_t entries_max)
{
	__atomic_store_n(&c->fs->prefetch->whole_entries_max, entries_max, __ATOMIC_RELEASE);
}

static void fetch_entries(struct cfs_client *c, struct cfs_dir_page *page,
			  struct cfs_scan_progress *progress, uint32_t entries_max)
{
	const uint64_t begun = cfs_dcache_whole_begin(c->dcache, page->dir);
	const uint64_t start_ns = cfs_boot_ns();
	uint64_t since = 0, epoch = 0, rest_ns;
	uint32_t entries = 0;
	bool eof = false, complete = true;

	while (!eof && entries < entries_max && !__atomic_load_n(&c->stopping, __ATOMIC_ACQUIRE)) {
		if (cfs_page_fetch(c, page, CFS_READDIR_PLUS, PAGE_TIMEOUT_MS)) {
			epoch = 0;
			break;
		}
		if (!entries) {
			since = page->since;
			epoch = cfs_dcache_dir_epoch(c->dcache, page->dir);
		}
		entries += page->n_entries;
		eof = page->eof;
		complete &= page->complete;
		if (eof && !page->start && entries <= SMALL_ENTRIES_MAX)
			cfs_page_store(c, page); /* An importer lists the directory next. */
		page->start = page->last;
	}
	if (eof && complete)
		cfs_dcache_put_whole(c->dcache, page->dir, since, begun);
	__atomic_add_fetch(&c->n.prefetched_dirs, eof, __ATOMIC_RELAXED);
	__atomic_add_fetch(&c->n.prefetched_entries, entries, __ATOMIC_RELAXED);
	rest_ns = cfs_max(WHOLE_REST_NS, WHOLE_REST_FACTOR * (cfs_boot_ns() - start_ns));
	progress->rest_until_ns = cfs_boot_ns() + rest_ns;
	progress->epoch = epoch;
	progress->price = cfs_max(FIRST_PRICE, entries / WHOLE_ENTRIES_PER_MISS);
}

static void fetch_whole(struct cfs_client *c, struct cfs_dir_page *page,
			struct cfs_scan_progress *progress)
{
	cfs_dcache_mirror_dir(c->dcache, page->dir);
	fetch_entries(c, page, progress, whole_entries_max(c));
}

static void want_whole(struct cfs_client *c, uint64_t dir, bool opened)
{
	const uint64_t epoch = cfs_dcache_dir_epoch(c->dcache, dir);
	struct cfs_dir_scans *scans = &c->fs->prefetch->scans[CFS_SCAN_WHOLE];
	struct cfs_dir_scan *scan = cfs_dir_scans_lock(scans, dir, true);
	const bool fetched = epoch && scan->progress.epoch == epoch;
	const uint32_t price = fetched ? scan->progress.price : FIRST_PRICE;
	/* The listing that follows an open brings what a fetched directory lacks. */
	const uint32_t misses_per_open = fetched ? 0 : FIRST_PRICE;

	if (!scan->step)
		scan->misses += opened ? misses_per_open : 1;
	cfs_dir_scans_unlock(c, scans, scan->misses >= price ? scan : NULL);
}

void cfs_prefetch_dir_opened(struct cfs_client *c, uint64_t dir)
{
	cfs_in_order_dir_opened(c, dir);
	if (whole_entries_max(c) && !cfs_listing_is_cached(c, dir))
		want_whole(c, dir, true);
}

void cfs_prefetch_name_missed(struct cfs_client *c, uint64_t dir)
{
	if (whole_entries_max(c))
		want_whole(c, dir, false);
}

/*
 * SMALL lists a directory that costs little more than a lookup, once under each lease. The first miss
 * is free, so that a path walk lists nothing. The pause after a step spares a directory in a storm.
 */
#define SMALL_PRICE 2u

static void fetch_small(struct cfs_client *c, struct cfs_dir_page *page,
			struct cfs_scan_progress *progress)
{
	fetch_entries(c, page, progress, SMALL_ENTRIES_MAX);
}

static bool has_at_most(struct cfs_client *c, uint64_t dir, uint64_t entries)
{
	struct cfs_attr attr;

	return !cfs_ino_is_view(dir) && cfs_dcache_attr(c->dcache, dir, &attr) &&
	       cfs_le64_to_cpu(attr.size) <= entries;
}

bool cfs_prefetch_small_dir(struct cfs_client *c, uint64_t dir)
{
	struct cfs_dir_scans *scans = &c->fs->prefetch->scans[CFS_SCAN_SMALL];
	const uint64_t epoch = cfs_dcache_dir_epoch(c->dcache, dir);
	struct cfs_dir_scan *scan;
	bool paid;

	if (!epoch || !has_at_most(c, dir, SMALL_ENTRIES_MAX))
		return false;
	scan = cfs_dir_scans_lock(scans, dir, true);
	paid = scan->progress.epoch != epoch && ++scan->misses >= SMALL_PRICE;
	return cfs_dir_scans_unlock(c, scans, paid ? scan : NULL);
}

/*
 * ATTRS serves a program that lists first and examines later, as du(1) does. A step fetches one
 * page, so the scan keeps pace even in a directory that exceeds the cache. A price of 0 ends it.
 */
#define ATTRS_IDLE_PRICE 16u /* after a step that brought next to nothing */
#define ATTRS_LAPS 4u /* misses after the end mean that the scan has outrun the program */

static void fetch_attrs(struct cfs_client *c, struct cfs_dir_page *page,
			struct cfs_scan_progress *progress)
{
	const int rc =
		cfs_page_fetch(c, page, CFS_READDIR_PLUS | CFS_READDIR_LEASES, PAGE_TIMEOUT_MS);

	progress->price = page->n_new < CFS_PREFETCH_ATTRS_MIN || page->eof ? ATTRS_IDLE_PRICE : 1;
	/* The cache refuses entries while leases are being returned. Such a page is repeated. */
	if (page->n_refused <= page->n_entries / 2) {
		progress->cookie = page->eof ? progress->first : page->last;
		progress->laps += page->eof;
	}
	if (rc || progress->laps == ATTRS_LAPS)
		*progress = (struct cfs_scan_progress){ .price = 0 };
}

void cfs_prefetch_listed(struct cfs_client *c, uint64_t dir, uint64_t cookie)
{
	struct cfs_dir_scans *scans = &c->fs->prefetch->scans[CFS_SCAN_ATTRS];
	struct cfs_dir_scan *scan = cfs_dir_scans_lock(scans, dir, true);

	*scan = (struct cfs_dir_scan){
		.dir = dir,
		.used = scan->used,
		.progress = { .first = cookie, .cookie = cookie, .price = FIRST_PRICE },
	};
	cfs_dir_scans_unlock(c, scans, NULL);
}

bool cfs_prefetch_attrs_used(struct cfs_client *c, uint64_t dir)
{
	struct cfs_dir_scans *scans = &c->fs->prefetch->scans[CFS_SCAN_ATTRS];
	const struct cfs_dir_scan *scan = cfs_dir_scans_lock(scans, dir, false);
	const bool used = scan && scan->progress.cookie != scan->progress.first;

	cfs_dir_scans_unlock(c, scans, NULL);
	return used;
}

void cfs_prefetch_attr_missed(struct cfs_client *c, uint64_t dir)
{
	struct cfs_dir_scans *scans = &c->fs->prefetch->scans[CFS_SCAN_ATTRS];
	struct cfs_dir_scan *scan;
	bool paid = false;

	if (!dir || !cfs_client_caching(c, dir))
		return;
	scan = cfs_dir_scans_lock(scans, dir, false);
	if (scan && scan->progress.price && !scan->step) {
		scan->misses++;
		paid = scan->misses >= scan->progress.price;
	}
	cfs_dir_scans_unlock(c, scans, paid ? scan : NULL);
}

/*
 * FILES serves a program that opens many small files. A step leases those of the next entries.
 *
 * In a small directory, such as a Python package, it begins sooner and also fetches their data. The
 * mount pays for that from a budget, which only the use of such data restores.
 */
CFS_LIMIT(FILES_PRICE, 8u, 1);
#define FILES_SMALL_ENTRIES 128u
#define FILES_SMALL_PRICE 2u
#define FILES_DATA_MAX (128u << 10) /* Of a larger file, a program may want only the header. */
#define FILES_BUDGET_BYTES (8 * (int64_t)CFS_MIB)
#define FILES_REFUND 2 /* times the size of a prefetched file that is opened */
#define FILES_GRANT_DIVISOR 16 /* of the size of any other, so that prefetching can begin again */
CFS_LIMIT(FILES_ENTRIES, 256u, 4);
#define FILES_REST_NS (60 * CFS_NSEC_PER_SEC) /* after the end of a directory, or a failure */
#define ENTRY_MIN_BYTES (sizeof(struct cfs_dirent) + sizeof(struct cfs_attr) + 8)

struct small_files {
	struct cfs_dir_page page;
	uint64_t intents_mark;
	unsigned n;
	uint64_t inos[FILES_ENTRIES_FULL];
};

static void cache_small_file(struct cfs_client *c, struct cfs_dir_page *page, const char *name,
			     const struct cfs_dirent *de, const struct cfs_attr *attr)
{
	struct small_files *files = cfs_container_of(page, struct small_files, page);
	const uint64_t ino = cfs_attr_ino(attr);

	/* Without CFS_V_ATTR another client is writing it, and a lease would disturb that. */
	if (!(de->valid & CFS_V_ENTRY) || !(de->valid & CFS_V_ATTR) || attr->ino != de->ino)
		return;
	if (files->n == FILES_ENTRIES || !cfs_is_small_file(attr) ||
	    !cfs_client_caching(c, page->dir) ||
	    cfs_intents_changed_since(c, files->intents_mark, ino))
		return;
	cfs_atime_check_offer(c, attr);
	if (cfs_dcache_put_name(c->dcache, page->dir, name, cfs_le16_to_cpu(de->name_len), ino,
				page->since, 0) &&
	    cfs_dcache_put_attr(c->dcache, attr, page->since))
		files->inos[files->n++] = ino;
}

static bool has_budget(const struct cfs_client *c)
{
	return __atomic_load_n(&c->fs->prefetch->spent_bytes, __ATOMIC_RELAXED) <
	       FILES_BUDGET_BYTES;
}

static void refund(struct cfs_prefetch *prefetch, int64_t bytes)
{
	if (__atomic_sub_fetch(&prefetch->spent_bytes, bytes, __ATOMIC_RELAXED) < 0)
		__atomic_store_n(&prefetch->spent_bytes, 0, __ATOMIC_RELAXED);
}

static void fetch_data(struct cfs_client *c, const uint64_t *inos, unsigned n)
{
	struct cfs_attr attr;

	for (unsigned i = 0; i < n && has_budget(c); i++)
		if (cfs_dcache_attr(c->dcache, inos[i], &attr) &&
		    cfs_le64_to_cpu(attr.size) <= FILES_DATA_MAX &&
		    cfs_data_history(c, inos[i]) == CFS_NEVER_OPENED)
			__atomic_add_fetch(&c->fs->prefetch->spent_bytes,
					   (int64_t)cfs_data_read_ahead(c, inos[i]),
					   __ATOMIC_RELAXED);
}

static void fetch_files(struct cfs_client *c, struct cfs_dir_page *page,
			struct cfs_scan_progress *progress)
{
	struct small_files files = { .page = *page, .intents_mark = cfs_intents_mark(c) };
	bool good;

	files.page.max_bytes = sizeof(struct cfs_readdir_rep) + FILES_ENTRIES * ENTRY_MIN_BYTES;
	files.page.cache_entry = cache_small_file;
	good = cfs_has_data(c) && !cfs_page_fetch(c, &files.page, CFS_READDIR_PLUS, CFS_BATCH_MS);
	for (unsigned i = 0; i < files.n && good; i += CFS_BATCH_MAX)
		good = cfs_has_data(c) &&
		       cfs_data_lease_ahead(c, files.inos + i, cfs_min(files.n - i, CFS_BATCH_MAX),
					    progress->noatime);
	if (good && has_at_most(c, page->dir, FILES_SMALL_ENTRIES))
		fetch_data(c, files.inos, files.n);
	if (good && !files.page.eof) {
		progress->cookie = files.page.last;
	} else {
		progress->cookie = 0;
		progress->rest_until_ns = cfs_boot_ns() + FILES_REST_NS;
	}
}

void cfs_prefetch_used(struct cfs_client *c, const struct cfs_attr *attr)
{
	refund(c->fs->prefetch, (int64_t)cfs_le64_to_cpu(attr->size) * FILES_REFUND);
}

void cfs_prefetch_cold_open(struct cfs_client *c, const struct cfs_attr *attr, bool noatime)
{
	struct cfs_dir_scans *scans = &c->fs->prefetch->scans[CFS_SCAN_FILES];
	const uint64_t ino = cfs_attr_ino(attr);
	struct cfs_dir_scan *scan;
	bool paid = false, eager;

	if (!attr->parent || !cfs_is_small_file(attr) || !cfs_client_caching(c, ino) ||
	    !cfs_data_may_speculate(c))
		return;
	refund(c->fs->prefetch, (int64_t)cfs_le64_to_cpu(attr->size) / FILES_GRANT_DIVISOR);
	eager = has_budget(c) && has_at_most(c, cfs_le64_to_cpu(attr->parent), FILES_SMALL_ENTRIES);
	scan = cfs_dir_scans_lock(scans, cfs_le64_to_cpu(attr->parent), true);
	/* A file that is opened again and again counts once. */
	if (scan->last_ino != ino && cfs_boot_ns() >= scan->progress.rest_until_ns) {
		scan->progress.noatime = noatime;
		scan->last_ino = ino;
		scan->misses++;
		paid = scan->misses >= (eager ? FILES_SMALL_PRICE : FILES_PRICE);
	}
	cfs_dir_scans_unlock(c, scans, paid ? scan : NULL);
}

static const struct cfs_scan_policy policies[CFS_SCAN_KINDS] = {
	[CFS_SCAN_WHOLE] = { .step = fetch_whole, .jobs_max = 2 },
	[CFS_SCAN_SMALL] = { .step = fetch_small },
	[CFS_SCAN_ATTRS] = { .step = fetch_attrs },
	[CFS_SCAN_FILES] = { .step = fetch_files, .jobs_max = 4 },
	[CFS_SCAN_IN_ORDER] = { .step = cfs_in_order_step },
};

int cfs_prefetch_create(struct cfs_prefetch **ret_prefetch)
{
	struct cfs_prefetch *prefetch = calloc(1, sizeof(*prefetch));

	if (!prefetch)
		return -ENOMEM;
	for (unsigned i = 0; i < CFS_SCAN_KINDS; i++) {
		prefetch->scans[i].policy = &policies[i];
		pthread_mutex_init(&prefetch->scans[i].lock, NULL);
	}
	*ret_prefetch = prefetch;
	return 0;
}

void cfs_prefetch_destroy(struct cfs_prefetch *prefetch)
{
	for (unsigned i = 0; prefetch && i < CFS_SCAN_KINDS; i++)
		pthread_mutex_destroy(&prefetch->scans[i].lock);
	free(prefetch);
}
