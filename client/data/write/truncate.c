// SPDX-License-Identifier: MIT
/* truncate.c - sets the size of a file, and applies the other changes that the server makes. */
#include "client/data/passthrough/pass.h"
#include "client/data/write/write_i.h"
#include "client/data/writeback/detach.h"

/* A truncation that the server must apply. */
struct cut {
	struct cfs_data *d;
	struct cfs_truncation truncation;
	bool kill_priv;
	struct cfs_attr attr; /* of the reply */
	int rc;
};

static int setattr_size(struct cut *t)
{
	struct cfs_setattr_req req = {
		.ino = cfs_cpu_to_le64(t->d->ino),
		.size = cfs_cpu_to_le64(t->truncation.size),
		.mtime = cfs_data_time(),
		.valid = cfs_cpu_to_le32(CFS_SA_SIZE | CFS_SA_MTIME |
					 (t->kill_priv ? CFS_SA_KILLPRIV : 0)),
	};
	struct cfs_attr_rep rep;
	struct iovec iov = { &req, sizeof(req) };
	struct cfs_call call = {
		.opcode = CFS_OP_SETATTR,
		.mutating = true,
		.body = &iov,
		.n_body = 1,
		.rep = &rep,
		.rep_max = sizeof(rep),
		.fenced_ino = t->d->ino,
		.outlives_session = true,
	};
	int rc = cfs_call(t->d->g->c, &call);

	if (!rc && call.rep_len != sizeof(rep))
		rc = -EPROTO;
	if (!rc)
		t->attr = rep.attr;
	return cfs_data_errno(rc);
}

void cfs_data_changed(struct cfs_data *d, uint64_t off, uint64_t len, const struct cfs_attr *attr)
{
	CFS_DATA_LOCKED(d);
	while (cfs_content_is_busy(d))
		cfs_data_sleep(d);
	CFS_MEDIUM(d, shut);
	cfs_content_changed(d, off, len ? off + len : UINT64_MAX, attr);
	cfs_data_use(d);
	/* After a failure, the next open or collection tries again, and reports it. */
	if (CFS_MEDIUM(d, refresh))
		cfs_warn("inode %" PRIu64 ": its backing file could not be refreshed", d->ino);
}

static void apply_reply(const struct cut *t)
{
	const uint64_t version = cfs_data_version(cfs_le64_to_cpu(t->attr.change));
	struct cfs_data *d = t->d;

	if (cfs_attrs_end_truncation(d, &t->truncation, t->rc ? NULL : &t->attr) || t->rc)
		return;
	if (t->truncation.exclusive && cfs_dirty_is_evicted(d) &&
	    version - cfs_data_version(cfs_stored(d)->change) == 1)
		cfs_attrs_accept_version(d, &t->attr);
	cfs_content_changed(d, t->truncation.size, UINT64_MAX, &t->attr);
}

static void cut_there(void *arg)
{
	struct cut *t = arg;

	t->rc = setattr_size(t);
	CFS_DATA_LOCKED(t->d);
	while (cfs_content_is_busy(t->d))
		cfs_data_sleep(t->d);
	apply_reply(t);
}

/* True: the caller has stopped waiting, and the truncation goes on. */
static bool cut_steadily(struct cut *t)
{
	const struct cfs_detach_work work = { .fn = cut_there, .arg = t, .arg_bytes = sizeof(*t) };

	if (cfs_data_may_detach(t->d))
		return cfs_data_detach(t->d, &work);
	return cfs_call_steadily(t->d->g->c, cut_there, t);
}

/*
 * A recall must not wait for the SETATTR, which the server holds back until the recall is answered.
 * Its write-back therefore goes ahead, and the dirty bytes beyond @size are given up first.
 */
static int shrink(struct cfs_data *d, uint64_t size, bool kill_priv, struct cfs_attr *ret_attr)
{
	struct cut t = { .d = d, .kill_priv = kill_priv };

	cfs_recall_note_cut(d, size);
	if (cfs_lease_mode(d) == CFS_LEASE_EXCL)
		cfs_content_cut(d, size);
	t.truncation = cfs_attrs_begin_truncation(d, size);
	if (cfs_lease_is_recalled(d)) { /* as if the recall had begun after the truncation */
		cfs_lease_void_grants(d);
		cfs_data_wake(d);
	}
	cfs_data_unlock(d);
	if (cut_steadily(&t)) {
		/* The kernel was told that it failed, and still has the old size and pages. */
		cfs_client_changed(d->g->c, d->ino);
		cfs_pages_drop_later(d, size, UINT64_MAX);
		t.rc = -EINTR;
	}
	cfs_data_lock(d);
	if (!t.rc)
		*ret_attr = t.attr;
	return t.rc;
}

static uint64_t max_stored_size(const struct cfs_data *d)
{
	return cfs_max(cfs_stored(d)->size, cfs_stored(d)->doubtful_size);
}

/*
 * A truncation discards dirty bytes at once. Until the server has applied it, a recall would show
 * other clients and snapshots the bytes that those had replaced.
 */
static bool uncovers_old_bytes(const struct cfs_data *d, uint64_t size)
{
	struct cfs_range dirty;

	return cfs_rangeset_next(cfs_dirty_ranges(d), size, &dirty) &&
	       cfs_max(dirty.off, size) < max_stored_size(d);
}

static int flush_before(struct cfs_data *d, uint64_t size, bool trim)
{
	int rc = 0;

	if (trim && size > cfs_stored(d)->size)
		return cfs_writeback_locked(d, false);
	if (!cfs_medium_is_exposed(d) && uncovers_old_bytes(d, size))
		rc = cfs_writeback_locked(d, false);
	return cfs_given_up(rc) ? rc : 0; /* a full cluster must not prevent a truncation */
}

/* The kernel writes no page back during a truncation, so a recall's drop may be waiting for it. */
static bool is_busy(const struct cfs_data *d)
{
	return cfs_attrs_is_truncating(d) || cfs_content_is_busy(d) ||
	       (!cfs_pages_sweep_needs_writes(d) &&
		(cfs_lease_is_recalled(d) || cfs_acquire_is_opening(d)));
}

/* Waits until nothing else is in progress on the file. -ERESTART: start again. */
static int await_quiet(struct cfs_data *d)
{
	uint64_t since = 0;
	int rc = 0;

	while (!rc && is_busy(d))
		rc = cfs_data_wait(d, &since);
	/* The session must be alive. Unlike cfs_acquire_lease(), a restart waits for no recall. */
	if (!rc && cfs_lease_mode(d) == CFS_LEASE_EXCL && !cfs_lease_is_recalled(d)) {
		if (cfs_pages_may_be_mapped(d) && !cfs_client_live(d->g->c, d->ino))
			return -ERESTART;
		rc = cfs_acquire_lease(d, CFS_LEASE_EXCL, 0, 0, 0, NULL);
	}
	if (!rc)
		rc = cfs_content_wait_idle(d);
	if (rc || cfs_call_fenced(d->g->c, d->ino))
		return rc ? rc : -EIO;
	if (!cfs_dirty_is_stranded(d) && !cfs_acquire_is_reported_clean(d))
		return 0;
	rc = cfs_acquire_reopen(d);
	return rc ? rc : -ERESTART;
}

static int try_set_size(struct cfs_data *d, uint64_t size, bool kill_priv,
			struct cfs_attr *ret_attr)
{
	const struct cfs_stored_file *stored = cfs_stored(d);
	int rc = cfs_acquire_resolve(d);
	/* To free the space that is preallocated beyond the end, the server needs the true size. */
	const bool trim = stored->flags & CFS_IF_PREALLOC && size <= cfs_attrs_size(d);

	cfs_data_use(d);
	if (!rc)
		rc = flush_before(d, size, trim);
	if (!rc)
		rc = await_quiet(d);
	if (rc)
		return rc;
	CFS_MEDIUM(d, shut);
	if (cfs_lease_mode(d) != CFS_LEASE_EXCL || size < max_stored_size(d) ||
	    (trim && size == stored->size))
		return shrink(d, size, kill_priv, ret_attr);
	if (size < cfs_attrs_size(d))
		cfs_content_cut(d, size);
	cfs_attrs_grow(d, size);
	cfs_write_touch(d, kill_priv);
	return 0;
}

/* After an eviction it starts again, because stranded data must be reinstated first. */
static int set_size(struct cfs_data *d, uint64_t size, bool kill_priv, struct cfs_attr *ret_attr)
{
	int rc;

	while ((rc = try_set_size(d, size, kill_priv, ret_attr)) == -ERESTART) {
		rc = cfs_acquire_await_leader(d);
		if (rc)
			break;
	}
	return rc;
}

int cfs_data_setsize(struct cfs_data *d, uint64_t size, bool kill_priv, struct cfs_attr *attr)
{
	struct cfs_attr got = { 0 };
	int rc;

	if (size > CFS_FILE_SIZE_MAX)
		return -EFBIG;
	if (cfs_data_pass(d))
		return cfs_pass_truncate(cfs_data_pass(d), size);
	cfs_data_lock(d);
	rc = CFS_MEDIUM(d, begin_resize, size);
	if (!rc) {
		cfs_attrs_count_resize(d, 1);
		rc = set_size(d, size, kill_priv, &got);
		cfs_attrs_count_resize(d, -1);
		cfs_folios_erased(d, size, UINT64_MAX);
		if (cfs_medium_is_exposed(d))
			rc = CFS_MEDIUM(d, end_resize, size, rc);
	}
	cfs_data_unlock(d);
	if (!rc && attr) {
		*attr = got;
		if (got.ino)
			cfs_data_attr(d, attr);
	}
	return rc;
}
