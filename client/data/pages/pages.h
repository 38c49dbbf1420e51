/* SPDX-License-Identifier: MIT */
/*
 * pages.h - an inode's pages in the kernel: which requests hold their locks, and which pages must
 * be dropped. data_order.c explains the races.
 */
#ifndef CFS_CLIENT_DATA_PAGES_I_H
#define CFS_CLIENT_DATA_PAGES_I_H

#include "client/data/content/content.h"

#define CFS_DATA_INVAL_MIN 2u /* threads that notify the kernel */
#define CFS_DATA_REREAD_MAX 1024u /* ranges; beyond that, the rest of the file */

/* Functions need d->lock unless noted. Those that wait drop it meanwhile. */

/* ---- pages_state.c ---- */

/* A new lease shows whether another client has changed the file since the last one was lost. */
void cfs_pages_note_grant(struct cfs_data *d, const struct cfs_attr *attr);
/* The lease is about to be lost. */
void cfs_pages_lapse(struct cfs_data *d);
void cfs_pages_join(const struct cfs_data *d, struct cfs_page_users *users, uint64_t off,
		    uint64_t end);
/* These two are for an inode that no other thread sees. */
void cfs_pages_inherit(struct cfs_data *d);
void cfs_pages_free(struct cfs_data *d);

/* ---- data_kept.c ---- */
bool cfs_pages_may_keep(const struct cfs_data *d);
/* Before the lease ends, instead of dropping them. */
void cfs_pages_keep(struct cfs_data *d);
/* Before an open is counted. */
void cfs_pages_note_open(struct cfs_data *d);
/* With a new lease's attributes. */
void cfs_pages_validate(struct cfs_data *d);
/* Before an open returns, and before the inode is forgotten. Drops the lock. */
void cfs_pages_drop_kept(struct cfs_data *d);

/* ---- data_inval.c: dedicated threads drop the pages ---- */
struct cfs_data_inval {
	uint32_t tid; /* atomic: the thread that runs it; 0: none yet */
	struct cfs_list link;
	struct cfs_data *d;
	uint64_t off, end;
	bool done; /* under d->lock; d->cond is signalled */
	uint8_t refs; /* under d->lock: the waiter and the thread */
};

/* How many more milliseconds the caller would wait, as things are now. 0: no longer. */
typedef uint32_t cfs_data_patience(const struct cfs_data *d, const void *arg);
#define CFS_DATA_FOR_EVER UINT32_MAX

/* These two are called without a lock. */
int cfs_pages_start(struct cfs_data_ctx *g);
void cfs_pages_stop(struct cfs_data_ctx *g);
/* Drops on this thread, which no READ or WRITE may be waiting for. Drops the lock. */
void cfs_pages_drop_now(struct cfs_data *d, uint64_t off, uint64_t end);
/* Drops soon, and nobody waits. Works with or without d->lock. */
void cfs_pages_drop_later(struct cfs_data *d, uint64_t off, uint64_t end);
/* A drop stops at the first page that a waiting request has locked. This starts one after each. */
void cfs_pages_drop_behind_requests(struct cfs_data *d);
/* The timeout for an @arg that points to a uint64_t deadline in milliseconds. */
uint32_t cfs_pages_until_deadline(const struct cfs_data *d, const void *deadline_ms);
/* Starts a drop, which the caller must finish. NULL: it follows later, for lack of memory. */
struct cfs_data_inval *cfs_pages_drop_post(struct cfs_data *d, uint64_t off, uint64_t end);
void cfs_pages_drop_put(struct cfs_data_inval *iv);
/* Waits, asking @patience at each wake-up. False: the drop continues on its own. */
bool cfs_pages_drop_finish(struct cfs_data_inval *iv, cfs_data_patience *patience, const void *arg);
/* True if it only lacks a CPU, or waits for a READ's reply. No wait for it is given up then. */
bool cfs_pages_drop_advances(const struct cfs_data_inval *iv);
/* Posts a drop, and finishes it. */
bool cfs_pages_drop_wait(struct cfs_data *d, uint64_t off, uint64_t end,
			 cfs_data_patience *patience, const void *arg);
/* A recall leaves pages in the kernel, because a write-back waits for the lease. */
void cfs_pages_outlive(struct cfs_data *d);
/* Drops those. It waits as long as that write-back does. Returns 0 or -errno. */
int cfs_pages_refresh(struct cfs_data *d);
/* Waits without limit. Returns 0, -ENOMEM, or an error as cfs_data_wait(). */
int cfs_pages_drop_all(struct cfs_data *d);

/* ---- parked.c ---- */

struct cfs_parked_write {
	struct cfs_list link;
	struct cfs_range range;
	struct cfs_rangeset changes; /* the parts to store */
	unsigned char bytes[];
};

enum { CFS_PARKED = 1 };

/* For a mapping's write-back. 0: apply it, and then leave. Otherwise CFS_PARKED or -errno. */
int cfs_parked_enter(struct cfs_data *d, struct cfs_range range, const unsigned char *bytes);
/* These return the parked write that the caller must apply next, or NULL. */
const struct cfs_parked_write *cfs_parked_leave(struct cfs_data *d);
const struct cfs_parked_write *cfs_parked_next(struct cfs_data *d);
bool cfs_parked_overlaps(const struct cfs_data *d, uint64_t off, uint64_t end);
/* These wait until the parked writes of a range are applied. They return 0 or -EINTR. */
int cfs_parked_await(struct cfs_data *d, uint64_t off, uint64_t end);
int cfs_parked_await_as_write(struct cfs_data *d, struct cfs_range range, unsigned how);

/* ---- data_blocked.c ---- */
/* A write that holds locks of these pages waits for the exclusive lease: recalls skip them. */
void cfs_pages_blocked_begin(struct cfs_data *d, uint64_t off, uint64_t end, bool mapped);
void cfs_pages_blocked_end(struct cfs_data *d);
/* The pages of READs that may be waiting for the recall. Under an inherited lease, all READs do. */
const struct cfs_rangeset *cfs_pages_waiting_reads(const struct cfs_data *d);
/*
 * Drops every readable page of [off, end) beside a blocked write. False if that takes too
 * long, a mapping's write is blocked, or the lease is lost.
 */
bool cfs_pages_drop_beside_write(struct cfs_data *d, uint64_t off, uint64_t end);
/* Drops the page at @off, unless the latest write holds it locked. False: @patience ended first. */
bool cfs_pages_drop_held(struct cfs_data *d, uint64_t off, cfs_data_patience *patience,
			 const void *arg);

/* Drops the pages of a write-through, except those of READs that wait for it. */
void cfs_pages_drop_around_reads(struct cfs_data *d, uint64_t off, uint64_t end);

/* ---- data_order.c: reads and writes that meet in one page ---- */
struct cfs_waiting_change;
/*
 * A change waits for other files, which may wait for the answer to this file's recall. So even the
 * recall of the exclusive lease does not wait for its pages. False if it holds none; otherwise the
 * second call must follow. Both take d->lock.
 */
bool cfs_pages_stand_aside(const struct cfs_waiting_change *change);
void cfs_pages_stand_aside_end(const struct cfs_waiting_change *change);
/* Waits for parked writes, and for a recall that READs have prolonged. Returns 0 or -EINTR. */
int cfs_pages_admit_read(struct cfs_data *d, uint64_t off, uint64_t end);
/* For a read that will start again: waits up to 2 s while a recall goes around its pages. */
void cfs_pages_yield_to_recall(struct cfs_data *d, uint64_t off, uint64_t end);
/* Returns the number for cfs_pages_is_swept(). */
uint32_t cfs_pages_read_begin(struct cfs_data *d, uint64_t off, uint64_t end);
void cfs_pages_write_begin(struct cfs_data *d, uint64_t off, uint64_t end, unsigned how);
/* The write is about to be answered. The range is empty if it failed. */
void cfs_pages_write_end(struct cfs_data *d, uint64_t off, uint64_t end, bool append);

/* Whether this thread serves a READ for the page cache. */
bool cfs_pages_are_being_filled(void);

/* ---- folios.c: these do nothing unless the kernel has large folios ---- */

#define CFS_FOLIO_MAX CFS_MIB /* one request */

/* The file is being opened with O_RDWR, so it can be mapped for writing. May drop the lock. */
void cfs_folios_track(struct cfs_data *d);
/* After its last close, after its lease has become shared, and at its end. */
void cfs_folios_closed(struct cfs_data *d);
void cfs_folios_shared(struct cfs_data *d);
void cfs_folios_free(struct cfs_data *d);
/* The kernel gets @len bytes for the pages of @range, and fills the rest with zeros. */
void cfs_folios_given(struct cfs_data *d, struct cfs_range range, const void *bytes, uint64_t len);
/* The kernel changes these pages by itself. */
void cfs_folios_forget(struct cfs_data *d, uint64_t off, uint64_t end);
/* The same for a change that the server has made, and which therefore needs no exclusive lease. */
void cfs_folios_erased(struct cfs_data *d, uint64_t off, uint64_t end);
/* A buffered write(2) of @bytes, which the kernel has put into @range, has been applied. */
void cfs_folios_written(struct cfs_data *d, struct cfs_range range, const unsigned char *bytes);
/* Adds the changed parts of a mapping's write-back to @changes, and records them as stored. */
void cfs_folios_take_changes(struct cfs_data *d, struct cfs_range range, const unsigned char *bytes,
			     struct cfs_rangeset *changes);
/* Keeps the mount's hashes within their limit. The caller holds no lock. */
void cfs_folios_trim(struct cfs_data_ctx *g);
/* A drop has ended. @number is the value of `drops_begun` that it began with. */
void cfs_folios_dropped(struct cfs_data *d, struct cfs_range range, uint32_t number);
/* The next range outside of @tried that a recall skips, and should read from the servers. */
bool cfs_folios_next_to_copy(const struct cfs_data *d, const struct cfs_rangeset *tried,
			     struct cfs_range *ret);
void cfs_folios_copy(struct cfs_data *d, struct cfs_range range, const unsigned char *bytes);

static inline bool cfs_folios_are_tracked(const struct cfs_data *d)
{
	return d->pages.folios;
}

/* ---- data_append.c ---- */

/* A write of @size bytes, which the kernel sent for @kernel_off, was placed at @off. */
void cfs_pages_placed(struct cfs_data *d, uint64_t kernel_off, uint64_t off, uint64_t size,
		      unsigned how);
/* Recalls wait for the next piece of a split append by thread @tid, which is 0 if unknown. */
void cfs_pages_expect_piece(struct cfs_data *d, uint32_t tid);
/* Whether the rest of a split append is expected. A recall admits it in its first 16 rounds. */
bool cfs_pages_append_pending(const struct cfs_data *d);
/* A recall waits for it: 500 ms, 6 s on a persistent mount, and while threads starve. */
void cfs_pages_await_append(struct cfs_data *d);
void cfs_pages_end_append(struct cfs_data *d);

/* ---- sweep.c: for the thread that owns a recall ---- */

/* Forgets the rounds of a recall, at its start and its end. */
void cfs_pages_reset_rounds(struct cfs_data *d);
uint32_t cfs_pages_next_round(struct cfs_data *d);
enum cfs_sweep {
	CFS_SWEEP_DONE,
	CFS_SWEEP_LOST, /* the lease was lost meanwhile */
	CFS_SWEEP_DECLINED, /* it has stopped at a dirty page, so the lease must stay */
};
/* Drops all pages of a shared or an inherited lease. */
enum cfs_sweep cfs_pages_sweep_shared(struct cfs_data *d, bool may_decline);
/* Whether a recall is dropping pages that a mapping may have dirtied. */
bool cfs_pages_sweep_needs_writes(const struct cfs_data *d);
/*
 * One round under the exclusive lease. Mapped pages come back as WRITEs. False: a truncation holds
 * those back while it waits for other files, so pages may remain.
 */
bool cfs_pages_sweep_exclusive(struct cfs_data *d);
/* drop_ahead.c: such a WRITE of a persistent mount has arrived. */
void cfs_pages_drop_ahead(struct cfs_data *d, uint64_t write_end);
/* Limits the next round to the pages that requests have brought back. False: there are none. */
bool cfs_pages_take_served(struct cfs_data *d);

/* ---- sweep.c: for a request that meets a recall ---- */

enum cfs_page_request {
	CFS_PAGE_READ,
	CFS_PAGE_READ_SWEPT, /* cfs_pages_is_swept() is true of it */
	CFS_PAGE_WRITE, /* write(2), which locks its last page only if that is not up to date */
	CFS_PAGE_WRITE_MAPPED,
};

/* Whether new READs wait for the recall, which then drops the pages around theirs. */
bool cfs_pages_recall_holds_reads(const struct cfs_data *d);
/* Whether the request has its lease, and the recall may be waiting for its pages. */
bool cfs_pages_block_recall(const struct cfs_data *d, enum cfs_page_request request);
/* Waits briefly for such a recall. True: serve the request now. False: look again. */
bool cfs_pages_pass_recall(struct cfs_data *d, enum cfs_page_request request, uint64_t off,
			   uint64_t end);
/*
 * Has a recall begun to drop all of [off, end) since @sweep_seq was read? It then waits for a read
 * that had those pages locked, and drops what that read returns. Dropping them once more would
 * meet the next read, without end.
 */
bool cfs_pages_is_swept(const struct cfs_data *d, uint32_t sweep_seq, uint64_t off, uint64_t end);

static inline uint64_t cfs_pages_end(const struct cfs_data *d, uint64_t end)
{
	return end > INT64_MAX ? UINT64_MAX : cfs_align_up(end, d->g->page_bytes);
}

/*
 * May the kernel hold the lock of a page for this WRITE until it is answered? Only of its last one, if it does not cover that; and pages that
 * are written back.
 */
static inline bool cfs_pages_write_holds(const struct cfs_data *d, uint64_t off, uint64_t end,
					 unsigned how)
{
	uint64_t last = cfs_align_down(end - 1, d->g->page_bytes);

	return how & CFS_DATA_MAPPED ||
	       (!(how & CFS_DATA_DIRECT) && (off > last || end < last + d->g->page_bytes));
}

/* Failed read-ahead leaves large folios that are not up to date. Any write(2) locks such a one. */
static inline bool cfs_pages_write_may_block(const struct cfs_data *d, uint64_t off, uint64_t end,
					     unsigned how)
{
	return cfs_pages_write_holds(d, off, end, how) ||
	       (d->g->p.large_folios && d->pages.ever_read && !(how & CFS_DATA_DIRECT));
}

/* Whether the kernel may have pages of which no lease of this process knows. */
static inline bool cfs_pages_are_inherited(const struct cfs_data *d)
{
	return d->pages.inherited;
}

static inline bool cfs_pages_have_outlived(const struct cfs_data *d)
{
	return d->pages.outlived;
}

static inline bool cfs_pages_are_kept(const struct cfs_data *d)
{
	return d->pages.kept;
}

static inline enum cfs_pages_state cfs_pages_state(const struct cfs_data *d)
{
	return d->pages.state;
}

/* Whether a write has arrived, and is not applied yet. */
static inline bool cfs_pages_have_writers(const struct cfs_data *d)
{
	return d->pages.writing.n || d->pages.blocked.n || d->pages.parking;
}

/* The flags of an inherited open are unknown. */
static inline bool cfs_pages_may_be_mapped(const struct cfs_data *d)
{
	return d->n_mappers || (d->n_open && d->g->p.inherited);
}

/* Whether the write-back of a mapping waits for the exclusive lease. */
static inline bool cfs_pages_mapping_waits(const struct cfs_data *d)
{
	return d->pages.blocked.n && d->pages.mapping_blocked;
}

#endif
