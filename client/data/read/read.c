// SPDX-License-Identifier: MIT
/* read.c - cfs_data_read(): obtains the lease, runs plans, and offers the result to the cache. */
#include "client/core/stall.h"
#include "client/data/read/plan.h"
#include "client/data/read/read_pool.h"

#define REPEAT_MS \
	3000u /* within which the kernel asks again for pages that it has failed to read */
#define REPEAT_WAIT_MS 500u /* what is left of softerr's timeout then */

static _Thread_local struct cfs_data_loan *thread_loan;

struct reading {
	struct cfs_read_cursor at;
	uint64_t end; /* of the request; the cursor also ends with the file */
	struct cfs_data_open_buf *reply; /* for a step without a lease; or NULL */
	struct cfs_read_past past;
	uint32_t sweep_seq;
	bool noted; /* by read-ahead and by the cache */
	bool unleased; /* some step had no lease */
};

enum { END_OF_FILE = 1 };

void cfs_data_loan_begin(struct cfs_data_loan *loan, const void *buf, uint64_t size)
{
	*loan = (struct cfs_data_loan){ .buf = buf, .size = size, .bytes = buf };
	thread_loan = loan;
}

void cfs_data_loan_end(struct cfs_data_loan *loan)
{
	cfs_read_pool_return(loan);
	thread_loan = NULL;
}

/* The thread's loan, if it is for this buffer. A read that is repeated starts without the bytes of the one before. */
static struct cfs_data_loan *loan_for(const void *buf)
{
	if (!thread_loan || thread_loan->buf != buf)
		return NULL;
	cfs_read_pool_return(thread_loan);
	return thread_loan;
}

static void note(struct cfs_data *d, struct reading *r)
{
	const uint64_t pos = r->at.pos, end = r->at.end;
	const struct cfs_read_segment s = cfs_plan_segment(cfs_plan_view(d, false), pos, end);

	cfs_readahead_note(d, r->at.off, r->end);
	r->noted = true;
	r->past = cfs_content_wants(d, pos, end, s.source == CFS_FROM_ZEROS && s.end == end);
	if (r->past.seen)
		r->at.loan = NULL;
}

static int obtain_lease(struct cfs_data *d, struct reading *r)
{
	const bool swept = cfs_pages_is_swept(d, r->sweep_seq, r->at.pos, r->end);

	if (cfs_lease_mode(d) == CFS_LEASE_NONE && !r->reply &&
	    !(r->reply = malloc(sizeof(*r->reply))))
		return -ENOMEM;
	return cfs_acquire_lease(d, CFS_LEASE_SHARED, r->at.pos, r->end,
				 CFS_WANT_IO | (swept ? CFS_WANT_SWEPT : 0), r->reply);
}

/* Returns 0, END_OF_FILE or -errno. */
static int advance(struct cfs_data *d, struct reading *r)
{
	const uint64_t before = r->at.pos;
	int rc = obtain_lease(d, r);
	const struct cfs_data_open_buf *reply = rc == CFS_DATA_UNLEASED ? r->reply : NULL;

	if (rc < 0)
		return rc;
	r->unleased |= reply != NULL;
	r->at.end =
		cfs_min(r->end, reply ? cfs_le64_to_cpu(reply->rep.attr.size) : cfs_attrs_size(d));
	if (r->at.pos >= r->at.end)
		return END_OF_FILE;
	if (!reply && !r->noted)
		note(d, r);
	rc = reply ? cfs_read_step_unleased(d, &r->at, reply) : cfs_read_step(d, &r->at);
	if (rc == -ENODATA)
		rc = cfs_acquire_repair_cache(d);
	if (rc || r->at.pos > before || ++r->at.looks <= CFS_READ_LOOKS_MAX)
		return rc;
	cfs_err("inode %" PRIu64 ": its extents change faster than they can be read", d->ino);
	return -EIO;
}

static int64_t read_once(struct cfs_data *d, struct reading *r)
{
	const uint64_t off = r->at.off;
	uint64_t epoch;
	uint32_t losses;
	int rc = cfs_pages_admit_read(d, off, r->end);

	if (rc)
		return rc;
	rc = CFS_MEDIUM(d, uncollected) ? CFS_MEDIUM(d, catch_up, CFS_LEASE_SHARED) : 0;
	if (rc && rc != -EAGAIN)
		return rc;
	cfs_data_use(d);
	CFS_MEDIUM(d, take);
	r->sweep_seq = cfs_pages_read_begin(d, off, r->end);
	epoch = cfs_attrs_epoch(d);
	losses = cfs_lease_losses(d);
	for (rc = 0; !rc && r->at.pos < r->end;)
		rc = advance(d, r);
	free(r->reply);
	/* Later calls would find the pages, with bytes from before the loss of the lease. */
	if (rc >= 0 && cfs_pages_are_being_filled() && cfs_lease_losses(d) != losses)
		rc = -EHOSTUNREACH;
	r->past.seen &= rc >= 0 && !r->unleased && cfs_attrs_epoch(d) == epoch;
	cfs_content_was_read(d, r->at.buf, off, r->at.pos, r->past);
	if (rc >= 0 && cfs_pages_are_being_filled())
		cfs_folios_given(d, (struct cfs_range){ off, r->end },
				 r->at.loan ? r->at.loan->bytes : r->at.buf, r->at.pos - off);
	return rc < 0 ? rc : (int64_t)(r->at.pos - off);
}

/* A recall ends the wait for a target. The file may then change, so the read keeps none of its bytes. */
static int64_t read_through_recalls(struct cfs_data *d, void *buf, uint64_t size, uint64_t off)
{
	const uint64_t end = off > CFS_FILE_SIZE_MAX ? off : cfs_min(off + size, CFS_FILE_SIZE_MAX);
	struct cfs_read_wait wait = { 0 };

	for (;;) {
		struct reading r = { .at = { .buf = buf,
					     .off = off,
					     .pos = off,
					     .loan = loan_for(buf),
					     .wait = wait },
				     .end = end };
		const int64_t n = read_once(d, &r);

		if (n != -EHOSTUNREACH)
			return n;
		wait = r.at.wait;
		cfs_pages_yield_to_recall(d, off, end);
	}
}

/* After a failed read-ahead the kernel reads the page again, which must not double softerr's timeout. */
int64_t cfs_data_read(struct cfs_data *d, void *buf, uint64_t size, uint64_t off)
{
	CFS_DATA_LOCKED(d);
	const bool fills_pages = cfs_pages_are_being_filled();
	const bool repeats = fills_pages && d->readahead.repeats_until_ms &&
			     cfs_data_ms_until(d->readahead.repeats_until_ms);
	int64_t n;

	if (repeats)
		cfs_stall_shorten(d->g->c, REPEAT_WAIT_MS);
	n = read_through_recalls(d, buf, size, off);
	if (n == -ETIMEDOUT && fills_pages && !repeats)
		d->readahead.repeats_until_ms = cfs_data_now_ms() + REPEAT_MS;
	return n;
}
