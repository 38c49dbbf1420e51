/* SPDX-License-Identifier: MIT */
/* request.c - asks for data leases, and takes what comes with them: size, inline data and extents. */
#include "client/data/acquire/acquire.h"

#include "client/core/stall.h"

#include <claudefs/wire_atime.h>

#define LIVE_PAUSE_MS	10u
#define GIVE_UP_MS	60000u
#define SESSION_TRIES	3u
#define UNLEASED_MS	3000u	/* of OPENs in vain before a read goes without a lease, unless the kernel would cache it */

/* ---- replies of OPEN and EXTENTS ------------------------------------------------------ */
static int parse_rep(struct cfs_data *d, struct cfs_data_open_buf *b, uint32_t len)
{
	if (len < sizeof(b->rep))
		goto bad;
	memcpy(&b->rep, b->raw, sizeof(b->rep));
	b->inline_len = cfs_le32_to_cpu(b->rep.inline_len);
	b->n_ext = cfs_le32_to_cpu(b->rep.n_extents);
	if (b->inline_len > CFS_INLINE_MAX || b->n_ext > CFS_DATA_EXTENTS_ASK ||
	    len != sizeof(b->rep) + b->inline_len + b->n_ext * sizeof(struct cfs_extent) ||
	    cfs_le32_to_cpu(b->rep.lease) > CFS_LEASE_EXCL || cfs_le64_to_cpu(b->rep.attr.ino) != d->ino ||
	    cfs_le64_to_cpu(b->rep.attr.size) > CFS_FILE_SIZE_MAX)
		goto bad;
	b->inl = b->raw + sizeof(b->rep);
	b->ext = (const void *)(b->inl + b->inline_len);
	return 0;
bad:
	cfs_err("inode %" PRIu64 ": malformed reply of %u bytes to a request for its extents", d->ino, len);
	return -EPROTO;
}

/* what the reply tells of the content; nothing that changes it has happened since it was asked for */
static int install_content(struct cfs_data *d, const struct cfs_data_open_buf *b, uint64_t off)
{
	const uint64_t end = cfs_le64_to_cpu(b->rep.extents_end);
	const int rc = cfs_attrs_learn(d, &b->rep, off, b->ext);

	if (cfs_stored(d)->is_inline)
		return b->inline_len ? cfs_content_install_inline(d, b->inl, b->inline_len) : -EPROTO;
	if (!rc && end > off)
		cfs_content_old_match(d, off, end);
	return rc;
}

static int ask(struct cfs_data *d, bool open, unsigned mode, uint64_t off, unsigned how, struct cfs_data_open_buf *b)
{
	bool through = mode == CFS_LEASE_EXCL && how & CFS_WANT_THROUGH && cfs_client_features(d->g->c) & CFS_FEAT_THROUGH;
	const bool tests_locks = cfs_dirty_is_stranded(d) && d->acquire.write_locked;
	struct cfs_open_req oreq = {
		.ino = cfs_cpu_to_le64(d->ino), .want = cfs_cpu_to_le32(mode),
		.flags = cfs_cpu_to_le32((d->n_open ? CFS_OPEN_KEEP : 0) | (through ? CFS_OPEN_THROUGH : 0) |
					 (d->n_accessors ? 0 : CFS_OPEN_NOATIME) |
					 (tests_locks ? CFS_OPEN_TEST_LOCKS : 0) | (cfs_pages_mapping_waits(d) ? CFS_OPEN_MAPPED : 0)),
		.off = cfs_cpu_to_le64(off),
		.max_extents = cfs_cpu_to_le32(CFS_DATA_EXTENTS_ASK),
	};
	struct cfs_extents_req ereq = {
		.ino = cfs_cpu_to_le64(d->ino), .off = cfs_cpu_to_le64(off),
		.max_extents = cfs_cpu_to_le32(CFS_DATA_EXTENTS_ASK),
	};
	struct iovec iov = {
		open ? (void *)&oreq : (void *)&ereq, open ? sizeof(oreq) : sizeof(ereq),
	};
	struct cfs_call call = {
		.opcode = open ? CFS_OP_OPEN : CFS_OP_EXTENTS, .body = &iov, .n_body = 1,
		.rep = b->raw, .rep_max = sizeof(b->raw),
	};
	int rc;

	cfs_data_unlock(d);
	/* a lost session has taken our lease along, and a new one may give another */
	for (unsigned tries = 0; tries < SESSION_TRIES;) {
		const uint64_t session = cfs_client_session(d->g->c, d->ino);

		rc = cfs_call(d->g->c, &call);
		if (rc != CFS_E_BADSESSION || (!open && how & CFS_WANT_ONCE))
			break;
		rc = cfs_client_await_session(d->g->c, d->ino) ?: rc;
		if (rc < 0)
			break;
		tries += session == cfs_client_session(d->g->c, d->ino);
	}
	if (!rc)
		rc = parse_rep(d, b, call.rep_len);
	cfs_data_lock(d);
	/* a later snapshot has taken the inode number */
	if (rc == ENOENT || (!rc && cfs_ino_is_view(d->ino) && cfs_stored(d)->gen && cfs_stored(d)->gen != cfs_le64_to_cpu(b->rep.attr.gen)))
		rc = ESTALE;
	return cfs_data_errno(rc);
}

/* one OPEN; 0: *some* lease is held; CFS_DATA_UNLEASED; CFS_DATA_CONTENDED; or -errno */
static int open_request(struct cfs_data *d, unsigned mode, uint64_t off, unsigned how, struct cfs_data_open_buf *b)
{
	uint32_t break_seq = cfs_lease_breaks(d), content_seq = cfs_stored(d)->seq;
	unsigned granted;
	int rc;

	CFS_ASSERT(!d->acquire.opening && !d->acquire.n_through);
	if (cfs_dirty_is_stranded(d)) {
		mode = CFS_LEASE_EXCL;
		how &= ~CFS_WANT_THROUGH;
	}
	if (mode == CFS_LEASE_EXCL)	/* st_blocks depends on the extents of whole blocks */
		off = cfs_align_down(off, CFS_ALLOC_BLOCK);
	d->acquire.opening = true;
	rc = ask(d, true, mode, off, how, b);
	d->acquire.opening = false;
	cfs_data_wake(d);
	if (rc == -ESTALE && cfs_dirty_is_stranded(d))
		cfs_acquire_abandon(d, -ESTALE, cfs_dirty_deletion_conflict(d));
	if (rc == -EROFS && cfs_dirty_is_stranded(d) &&
	    cfs_client_is_deposed(d->g->c)) {
		cfs_acquire_abandon(d, -EIO, "another node has become the writer");
		return CFS_DATA_UNLEASED;
	}
	if (rc)
		return rc;
	/* The lease that it raises may have lapsed. Only the renewal shows that the content is current. */
	if (cfs_lease_mode(d) != CFS_LEASE_NONE && !cfs_client_live(d->g->c, d->ino))
		return CFS_DATA_UNLEASED;
	if (mode == CFS_LEASE_EXCL) {
		cfs_acquire_note_contention(d, cfs_le32_to_cpu(b->rep.valid) & CFS_V_CONTENDED, &b->rep.attr);
		if (d->acquire.through_ms)
			return CFS_DATA_CONTENDED;
	}
	granted = cfs_le32_to_cpu(b->rep.lease);
	/* a break that came in between may have been for this grant: then it counts for nothing */
	if (cfs_lease_breaks(d) != break_seq || cfs_content_is_doomed(d))
		d->acquire.lost_grants++;
	if (cfs_lease_breaks(d) != break_seq || cfs_content_is_doomed(d) || granted == CFS_LEASE_NONE)
		return CFS_DATA_UNLEASED;
	d->acquire.lost_grants = 0;
	if (cfs_lease_mode(d) == CFS_LEASE_NONE && cfs_stored(d)->seq != content_seq && cfs_attrs_is_outdated(d, &b->rep.attr))
		return CFS_DATA_UNLEASED;
	if (cfs_dirty_is_stranded(d) && granted != CFS_LEASE_EXCL)
		return CFS_DATA_UNLEASED;
	cfs_pages_note_grant(d, &b->rep.attr);
	if (cfs_dirty_is_stranded(d)) {
		cfs_acquire_settle_stranded(d, &b->rep);
		content_seq = cfs_stored(d)->seq;
	}
	if (cfs_lease_mode(d) == CFS_LEASE_NONE) {
		cfs_content_begin(d, &b->rep.attr);
		content_seq = cfs_stored(d)->seq;
	}
	cfs_acquire_grant(d, granted, cfs_le32_to_cpu(b->rep.valid));
	if (cfs_stored(d)->seq == content_seq && install_content(d, b, off) == -EPROTO)
		cfs_err("inode %" PRIu64 ": the server sent extents that make no sense", d->ino);
	return cfs_lease_mode(d) >= mode ? 0 : CFS_DATA_UNLEASED;
}

int cfs_acquire_reopen(struct cfs_data *d)
{
	struct cfs_data_open_buf b;
	int rc;

	if (d->acquire.cleanness != CFS_DATA_CLEAN)
		return 0;
	rc = ask(d, true, CFS_LEASE_EXCL, 0, 0, &b);
	if (!rc && d->acquire.cleanness == CFS_DATA_CLEAN)
		d->acquire.cleanness = CFS_DATA_WRITABLE;
	return rc;
}

void cfs_acquire_take_shared(struct cfs_data *d, const void *reply, uint32_t len)
{
	struct cfs_data_open_buf b;

	if (len > sizeof(b.raw))
		return;
	memcpy(b.raw, reply, len);
	if (parse_rep(d, &b, len) || cfs_le32_to_cpu(b.rep.lease) != CFS_LEASE_SHARED || !b.rep.attr.nlink ||
	    cfs_attrs_is_outdated(d, &b.rep.attr))
		return;
	if (cfs_ino_is_view(d->ino) && cfs_stored(d)->gen && cfs_stored(d)->gen != cfs_le64_to_cpu(b.rep.attr.gen))
		return;
	cfs_content_begin(d, &b.rep.attr);
	cfs_acquire_grant(d, CFS_LEASE_SHARED, 0);
	install_content(d, &b, 0);	/* if it fails, a read asks again */
}

/*
 * The record of a split append ends before the lease does, so it proves that the session has it. An OPEN would wait for a recall
 * that is under way; EXTENTS does not.
 */
static bool adopt_exclusive(struct cfs_data *d)
{
	struct cfs_data_open_buf b;
	bool settled;

	cfs_data_unlock(d);
	settled = d->g->p.takeover->await_commits(d->g->c, d->ino);
	cfs_data_lock(d);
	if (!settled || ask(d, false, 0, 0, 0, &b) || !d->acquire.split_recorded ||
	    cfs_lease_mode(d) != CFS_LEASE_NONE || cfs_content_is_doomed(d))
		return false;
	cfs_content_begin(d, &b.rep.attr);
	cfs_acquire_grant(d, CFS_LEASE_EXCL, cfs_le32_to_cpu(b.rep.valid));
	install_content(d, &b, 0);	/* if it fails, a read asks again */
	return true;
}

void cfs_acquire_prepare(struct cfs_data *d)
{
	while (d->acquire.resumption == CFS_RESUME_RUNNING)
		cfs_data_sleep(d);
	if (d->acquire.resumption == CFS_RESUME_NONE)
		return;
	d->acquire.resumption = CFS_RESUME_RUNNING;
	if (d->acquire.split_recorded && adopt_exclusive(d))
		cfs_pages_expect_piece(d, 0);
	else
		cfs_acquire_unrecord_split(d);
	d->acquire.resumption = CFS_RESUME_NONE;
	cfs_data_wake(d);
}

/*
 * We hold the lease, but the session's deadline has passed: the server may be gone, or we. Nothing counts until it has
 * answered; any request will do to wait for that in the way the mount's options want. 0: look again
 */
int cfs_acquire_await_leader(struct cfs_data *d)
{
	struct cfs_data_open_buf b;
	int rc = ask(d, false, 0, 0, 0, &b);

	if (rc == -ESTALE)	/* it did answer */
		rc = 0;
	if (!rc && !cfs_client_live(d->g->c, d->ino))
		cfs_data_sleep_ms(d, LIVE_PAUSE_MS);
	return rc;
}

static enum cfs_page_request page_request(unsigned mode, unsigned how)
{
	if (mode == CFS_LEASE_EXCL)
		return how & CFS_WANT_PART ? CFS_PAGE_WRITE : CFS_PAGE_WRITE_MAPPED;
	return how & CFS_WANT_SWEPT ? CFS_PAGE_READ_SWEPT : CFS_PAGE_READ;
}

/* Another thread's request may wait for another mount's file, which counts for softerr. */
static int await_request(struct cfs_data *d, uint64_t *since_ms)
{
	const int rc = cfs_data_wait(d, since_ms);

	return rc || !d->acquire.opening ? rc : cfs_stall_count_behind(d->g->c, cfs_data_now_ms() - *since_ms);
}

int cfs_acquire_lease(struct cfs_data *d, unsigned mode, uint64_t off, uint64_t end, unsigned how,
		  struct cfs_data_open_buf *rep)
{
	bool data_io = how & CFS_WANT_IO;
	uint64_t give_up = 0, since = 0, tried_ms = 0;
	struct cfs_data_open_buf own;
	uint32_t pause_ms = 1;
	bool blocked = false;
	int rc = 0;

	cfs_acquire_prepare(d);
	while (!rc) {
		/* The recall of another thread's lease may wait for a page that this caller has locked. */
		if (how & CFS_WANT_RESOLVED && !cfs_dirty_is_stranded(d))
			break;
		if (cfs_lease_mode(d) < mode && mode == CFS_LEASE_EXCL && data_io && !blocked) {
			cfs_pages_blocked_begin(d, off, end, !(how & CFS_WANT_PART));
			blocked = true;	/* a break does not wait for our pages: pages/sweep.c */
		}
		if (data_io && cfs_pages_block_recall(d, page_request(mode, how))) {
			if (cfs_pages_pass_recall(d, page_request(mode, how), off, end))
				break;
			continue;
		}
		if (cfs_lease_is_recalled(d) || cfs_content_is_doomed(d)) {
			rc = cfs_data_wait(d, &since);
			continue;
		}
		if (cfs_lease_mode(d) >= mode && cfs_client_live(d->g->c, d->ino))
			break;
		if (cfs_lease_mode(d) >= mode) {
			rc = cfs_acquire_await_leader(d);
			continue;
		}
		/* only the outcome of a truncation tells whether the change since an eviction is our own */
		if (d->acquire.opening || d->acquire.n_through || (cfs_dirty_is_evicted(d) && cfs_attrs_is_truncating(d))) {
			rc = await_request(d, &since);
			continue;
		}
		if (mode == CFS_LEASE_EXCL && cfs_acquire_turn_wait(d))
			continue;
		rc = open_request(d, mode, off, how, rep ? rep : &own);
		if (rc <= 0 || rc == CFS_DATA_CONTENDED)
			break;
		/* A wait for a server or for a silent client is no sign of starvation, nor is one behind another thread's request. */
		if (!give_up || cfs_data_now_ms() - tried_ms >= CFS_SILENT_MS)
			give_up = cfs_data_now_ms() + GIVE_UP_MS;
		tried_ms = cfs_data_now_ms();
		if ((rep || how & CFS_WANT_ONCE) && !cfs_dirty_is_stranded(d) &&
		    (!data_io || (!cfs_pages_are_being_filled() && cfs_data_now_ms() > give_up - GIVE_UP_MS + UNLEASED_MS)))
			break;
		rc = 0;
		if (cfs_data_now_ms() > give_up) {
			cfs_err("inode %" PRIu64 ": no lease within %u s", d->ino, GIVE_UP_MS / 1000);
			rc = -EIO;
			break;
		}
		cfs_data_sleep_ms(d, pause_ms);
		pause_ms = cfs_backoff_next(pause_ms, 1, 50);
	}
	if (blocked)
		cfs_pages_blocked_end(d);
	return rc;
}

int cfs_acquire_extents(struct cfs_data *d, uint64_t pos)
{
	const uint64_t epoch = cfs_attrs_epoch(d);
	struct cfs_data_open_buf b;
	int rc = ask(d, false, 0, pos, 0, &b);

	if (rc || cfs_attrs_epoch(d) != epoch)
		return rc;
	/* the reply may be the first to show our own truncation: no data lies past its size */
	if (cfs_attrs_is_truncating(d) && cfs_le64_to_cpu(b.rep.attr.size) <= pos)
		b.rep.extents_end = cfs_cpu_to_le64(CFS_FILE_SIZE_MAX);
	rc = install_content(d, &b, pos);
	if (!cfs_stored(d)->is_inline && cfs_le64_to_cpu(b.rep.extents_end) <= pos && pos < cfs_stored(d)->size)
		rc = -EPROTO;
	if (rc == -EPROTO)
		cfs_err("inode %" PRIu64 ": the server does not say what is at %" PRIu64, d->ino, pos);
	return rc;
}

int cfs_acquire_peek(struct cfs_data *d, uint64_t pos, struct cfs_data_open_buf *ret)
{
	return ask(d, false, 0, pos, CFS_WANT_ONCE, ret);
}

int cfs_acquire_resolve(struct cfs_data *d)
{
	int rc = 0;

	for (unsigned i = 0; cfs_dirty_is_stranded(d) && !cfs_given_up(rc) && i < SESSION_TRIES; i++) {
		cfs_data_unlock(d);
		rc = cfs_client_await_session(d->g->c, d->ino);
		cfs_data_lock(d);
		if ((!rc || rc == -ESTALE) && cfs_dirty_is_stranded(d))
			rc = cfs_acquire_lease(d, CFS_LEASE_EXCL, 0, 0, CFS_WANT_RESOLVED, NULL);
	}
	if (!cfs_dirty_is_stranded(d))
		return 0;
	return rc ? rc : -EIO;
}
