/* SPDX-License-Identifier: MIT */
/*
 * acquire.h - obtains an inode's data lease, and applies its beginning, end and loss to the parts
 * below. Requests run without the inode's lock.
 */
#ifndef CFS_CLIENT_DATA_LEASE_I_H
#define CFS_CLIENT_DATA_LEASE_I_H

#include "client/data/pages/pages.h"

#define CFS_DATA_EXTENTS_ASK 256u /* in one OPEN or EXTENTS */
#define CFS_DATA_OPEN_REP_MAX                           \
	(sizeof(struct cfs_open_rep) + CFS_INLINE_MAX + \
	 CFS_DATA_EXTENTS_ASK * sizeof(struct cfs_extent))

#define CFS_DATA_THROUGH_MS 1000u /* for which a reply tells that a file is contended */

/* Functions need d->lock unless noted. */

/* ---- grant.c: no request ---- */
/* Applies CFS_LE_TO_SHARED, CFS_LE_TO_NONE or CFS_LE_LOSE. Nothing may be dirty. */
void cfs_acquire_lower(struct cfs_data *d, enum cfs_lease_event event);
/* Applies a grant in a reply with these CFS_V_*. */
void cfs_acquire_grant(struct cfs_data *d, unsigned mode, uint32_t valid);
/* A successor must not resume the exclusive lease any more. */
void cfs_acquire_unrecord_split(struct cfs_data *d);

/* Records an accepted write for a successor. */
void cfs_acquire_record_write(struct cfs_data *d, uint64_t off, uint64_t end, unsigned how);
/* The mode to claim from a new leader. */
enum cfs_lease_mode cfs_acquire_reclaim(struct cfs_data *d);
/* A recall waits a bounded time for a fetch between these. -EAGAIN says that one has spoiled it. */
void cfs_acquire_begin_fill(struct cfs_data *d);
void cfs_acquire_end_fill(struct cfs_data *d, int rc);
/* That wait, which also covers a grant that is just arriving. Drops the lock. */
void cfs_acquire_await_grant(struct cfs_data *d);
/* The server may count the file as open or leased. The second call says that it no longer does. */
void cfs_acquire_note_claim(struct cfs_data *d);
void cfs_acquire_claim_ended(struct cfs_data *d);
void cfs_acquire_note_write_lock(struct cfs_data *d);

/* ---- turns.c ---- */
/* A recall that began at @since_ns, when the count of writes was @writes_begun, has ended. */
void cfs_acquire_turn_given(struct cfs_data *d, uint64_t since_ns, uint32_t writes_begun);
/* Before a request for the exclusive lease. True: the lock was dropped, look again. */
bool cfs_acquire_turn_wait(struct cfs_data *d);
/* That lease has been granted. */
void cfs_acquire_turn_taken(struct cfs_data *d);
/* Before a reader's recall: waits for the end of the writer's turn. True if it wrote meanwhile. */
bool cfs_acquire_turn_finish(struct cfs_data *d);

/* ---- contention.c ---- */

/* No OPEN is sent between these two, so no reply can predate this client's own change. */
enum cfs_data_place cfs_acquire_begin_unleased(struct cfs_data *d);
void cfs_acquire_end_unleased(struct cfs_data *d);
void cfs_acquire_note_range_leases(struct cfs_data *d, bool held);
/* Is the file to be written through? Never under the exclusive lease. */
bool cfs_acquire_is_contended(const struct cfs_data *d);
/* Records what an OPEN or a COMMIT said about contention. @attr may be NULL. */
void cfs_acquire_note_contention(struct cfs_data *d, bool contended, const struct cfs_attr *attr);

/* ---- request.c ---- */

/* Results of cfs_acquire_lease(), besides 0 and -errno. */
enum {
	CFS_DATA_UNLEASED = 1, /* @rep was right at some instant of the call; cache nothing */
	CFS_DATA_CONTENDED = 2, /* write through; only with CFS_WANT_THROUGH */
};

enum {
	CFS_WANT_IO = 1, /* for a read or write, whose pages the kernel has locked */
	CFS_WANT_THROUGH = 2, /* EXCL, or else write through */
	CFS_WANT_PART = 4, /* EXCL for write(2), which locks its last page only if not up to date */
	CFS_WANT_SWEPT = 8, /* for a read of which cfs_pages_is_swept() is true */
	CFS_WANT_ONCE = 16, /* the leader's answer is enough, even if it brings no lease */
	CFS_WANT_RESOLVED = 32, /* only for as long as the dirty data is stranded */
};

struct cfs_data_open_buf {
	struct cfs_open_rep rep;
	const unsigned char *inl;
	const struct cfs_extent *ext;
	uint32_t inline_len, n_ext;
	unsigned char raw[CFS_DATA_OPEN_REP_MAX];
};

/*
 * Obtains at least @mode, for I/O on [off, end). Drops the lock. CFS_DATA_UNLEASED is possible
 * only with @rep or CFS_WANT_ONCE.
 */
int cfs_acquire_lease(struct cfs_data *d, unsigned mode, uint64_t off, uint64_t end, unsigned how,
		      struct cfs_data_open_buf *rep);
/* Waits until the leader answers, under a new session if need be. Drops the lock. 0: look again. */
int cfs_acquire_await_leader(struct cfs_data *d);
/* Fetches and installs the extents or inline data at @pos. Drops the lock. 0: look again. */
int cfs_acquire_extents(struct cfs_data *d, uint64_t pos);
/* Asks for the same without installing it. It needs no lease, and waits for no recall or session. */
int cfs_acquire_peek(struct cfs_data *d, uint64_t pos, struct cfs_data_open_buf *ret);
/* Adopts the exclusive lease of the previous daemon's split append, if any. Drops the lock. */
void cfs_acquire_prepare(struct cfs_data *d);
/* Reinstates or abandons stranded data. Drops the lock. 0 or -errno. */
int cfs_acquire_resolve(struct cfs_data *d);

/* Tells the leader that a file which was reported clean will be changed. Drops the lock. */
int cfs_acquire_reopen(struct cfs_data *d);

/* For ahead.c: takes the grant in the reply to an OPEN. */
void cfs_acquire_take_shared(struct cfs_data *d, const void *reply, uint32_t len);

/* ---- clean.c ---- */

void cfs_acquire_start(struct cfs_data_ctx *g);
void cfs_acquire_free(struct cfs_data_ctx *g);
/* After a close: the file is to be reported once it is clean. */
void cfs_acquire_note_closed(struct cfs_data *d);

/* ---- recover.c ---- */

/* Gives up the lease, the content and dirty data. If there was any, fsync reports @err. */
void cfs_acquire_lose(struct cfs_data *d, int err);
/* The lease is lost: sets dirty data aside. */
void cfs_acquire_strand(struct cfs_data *d);
/* The same for data that write-back refuses with @err, for a recall that changes no data. */
void cfs_acquire_set_aside(struct cfs_data *d, int err);
/* Gives up the lease, and moves dirty or stranded data to the recovery directory. */
void cfs_acquire_abandon(struct cfs_data *d, int err, const char *why);
/* Call after -ENODATA from the cache file. Drops the lock. 0: start again; or -EINTR. */
int cfs_acquire_repair_cache(struct cfs_data *d);
/* Dirty data cannot be read back. Keeps the lock. */
void cfs_acquire_cache_lost(struct cfs_data *d);
/* The exclusive lease was granted again: stranded data becomes dirty, or is abandoned. */
void cfs_acquire_settle_stranded(struct cfs_data *d, const struct cfs_open_rep *rep);

static inline bool cfs_acquire_is_opening(const struct cfs_data *d)
{
	return d->acquire.opening;
}

static inline bool cfs_acquire_is_unleased(const struct cfs_data *d)
{
	return d->acquire.n_through;
}

static inline bool cfs_acquire_has_claim(const struct cfs_data *d)
{
	return d->acquire.kept;
}

static inline bool cfs_acquire_is_reported_clean(const struct cfs_data *d)
{
	return d->acquire.cleanness == CFS_DATA_CLEAN;
}

static inline uint64_t cfs_acquire_write_serial(const struct cfs_data *d)
{
	return d->acquire.write_serial;
}

#endif
