// SPDX-License-Identifier: MIT
/*
 * parked.c - write-backs of mappings that are answered before they have the exclusive lease.
 *
 * A mapping can dirty any number of pages under a shared lease. A recall's drop stops at each of
 * them until its WRITE is answered, and the lease for that WRITE comes only after the recall. So
 * only a few WRITEs of a file wait. The others are *parked*: copied, and answered at once.
 *
 * One of the waiting WRITEs applies the parked ones before it is answered itself. The kernel waits
 * for that answer in msync, close and truncate, and reports its error.
 */
#include "client/data/pages/pages.h"

#define WAITING_MAX 8u /* of a mount; beyond that, one for each file */

struct cfs_parking {
	struct cfs_list writes; /* struct cfs_parked_write, the oldest first */
	struct cfs_rangeset ranges; /* those of all writes since the list was empty */
	bool claimed; /* a WRITE is applying them */
};

/* The kernel by default lets a FUSE mount dirty a 500th of the memory, and this is a 64th. */
static uint64_t bytes_max(const struct cfs_data_ctx *g)
{
	return 4 * g->sizing.history_bytes;
}

/* Each waiting WRITE takes a worker, and costs a recall a round and a thread. */
static bool enough_writes_wait(const struct cfs_data *d)
{
	return d->pages.n_mapped_writes &&
	       __atomic_load_n(&d->g->pages.n_mapped_writes, __ATOMIC_RELAXED) >= WAITING_MAX;
}

/* A persistent mount answers only what is stored. Pages from before an eviction may be refused. */
static bool should_park(const struct cfs_data *d, uint64_t len)
{
	return cfs_lease_mode(d) != CFS_LEASE_EXCL && (d->pages.parking || enough_writes_wait(d)) &&
	       !d->g->p.takeover && d->pages.state == CFS_PAGES_CURRENT &&
	       !cfs_medium_is_exposed(d) &&
	       __atomic_load_n(&d->g->pages.parked_bytes, __ATOMIC_RELAXED) + len <=
		       bytes_max(d->g);
}

static struct cfs_parking *parking_of(struct cfs_data *d)
{
	if (!d->pages.parking && (d->pages.parking = calloc(1, sizeof(*d->pages.parking))))
		cfs_list_init(&d->pages.parking->writes);
	return d->pages.parking;
}

static bool park(struct cfs_data *d, struct cfs_range range, const unsigned char *bytes)
{
	const uint64_t len = range.end - range.off;
	struct cfs_parked_write *write = should_park(d, len) ? malloc(sizeof(*write) + len) : NULL;
	struct cfs_parking *parking = write ? parking_of(d) : NULL;

	if (!parking) {
		free(write);
		return false;
	}
	*write = (struct cfs_parked_write){ .range = range };
	memcpy(write->bytes, bytes, len);
	/* The hashes of a large folio may end when it is dropped, so they are compared now. */
	cfs_folios_take_changes(d, range, bytes, &write->changes);
	cfs_list_add_tail(&parking->writes, &write->link);
	cfs_rangeset_add(&parking->ranges, range.off, range.end);
	__atomic_add_fetch(&d->g->pages.parked_bytes, len, __ATOMIC_RELAXED);
	d->pages.parked_seq++;
	return true;
}

bool cfs_parked_overlaps(const struct cfs_data *d, uint64_t off, uint64_t end)
{
	struct cfs_range unused;

	return d->pages.parking &&
	       cfs_rangeset_within(&d->pages.parking->ranges, off, end, &unused);
}

int cfs_parked_await(struct cfs_data *d, uint64_t off, uint64_t end)
{
	uint64_t since_ms = 0;
	int rc = 0;

	while (!rc && cfs_parked_overlaps(d, off, end))
		rc = cfs_data_wait(d, &since_ms);
	return rc;
}

int cfs_data_refresh_pages(struct cfs_data *d)
{
	CFS_DATA_LOCKED(d);
	const int rc = cfs_parked_await(d, 0, UINT64_MAX);

	return rc ? rc : cfs_pages_refresh(d);
}

int cfs_parked_await_as_write(struct cfs_data *d, struct cfs_range range, unsigned how)
{
	int rc;

	if (!cfs_parked_overlaps(d, range.off, range.end) ||
	    !cfs_pages_write_may_block(d, range.off, range.end, how))
		return cfs_parked_await(d, range.off, range.end);
	cfs_pages_blocked_begin(d, range.off, range.end, how & CFS_DATA_MAPPED);
	rc = cfs_parked_await(d, range.off, range.end);
	cfs_pages_blocked_end(d);
	return rc;
}

int cfs_parked_enter(struct cfs_data *d, struct cfs_range range, const unsigned char *bytes)
{
	int rc;

	if (park(d, range, bytes))
		return CFS_PARKED;
	rc = cfs_parked_await_as_write(d, range, CFS_DATA_MAPPED);
	if (rc)
		return rc;
	d->pages.n_mapped_writes++;
	__atomic_add_fetch(&d->g->pages.n_mapped_writes, 1, __ATOMIC_RELAXED);
	return 0;
}

const struct cfs_parked_write *cfs_parked_leave(struct cfs_data *d)
{
	struct cfs_parking *parking = d->pages.parking;

	d->pages.n_mapped_writes--;
	__atomic_sub_fetch(&d->g->pages.n_mapped_writes, 1, __ATOMIC_RELAXED);
	if (!parking || parking->claimed)
		return NULL;
	parking->claimed = true;
	return cfs_list_first(&parking->writes, struct cfs_parked_write, link);
}

const struct cfs_parked_write *cfs_parked_next(struct cfs_data *d)
{
	struct cfs_parking *parking = d->pages.parking;
	struct cfs_parked_write *done =
		cfs_list_first(&parking->writes, struct cfs_parked_write, link);
	struct cfs_list *next = done->link.next;

	__atomic_sub_fetch(&d->g->pages.parked_bytes, done->range.end - done->range.off,
			   __ATOMIC_RELAXED);
	cfs_list_del(&done->link);
	cfs_rangeset_clear(&done->changes);
	free(done);
	if (next != &parking->writes)
		return cfs_list_entry(next, struct cfs_parked_write, link);
	cfs_rangeset_clear(&parking->ranges);
	free(parking);
	d->pages.parking = NULL;
	cfs_data_wake(d);
	return NULL;
}
