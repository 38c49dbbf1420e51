/* SPDX-License-Identifier: MIT */
/*
 * through.c - writes of a file that several mounts use at once: no lease, each write is an object and a COMMIT before it is
 * answered (docs/internals/lease-protocol.md, "Contended files"), unless a range lease covers it (data_ranges.c).
 *
 * Without a lease nothing may be cached, here or in the kernel. So a shared lease is given up first, and the pages that write(2)
 * filled are dropped before the COMMIT is sent; a last page that it filled in part is not up to date, and locked until we answer. READs
 * take a shared lease as always, which the next COMMIT of another mount breaks. A COMMIT without a lease and an
 * OPEN are never on their way at the same time, so no reply can be older than our own change and be taken for newer.
 *
 *   NONE -> written through         OPEN says so
 *   written through -> NONE         a COMMIT says so, or none has been made for a second: ask again
 *   written through -> EXCL         the leader gave it all the same
 */
#include "client/data/objects/object_write.h"
#include "client/data/objects/target_wait.h"
#include "client/data/write/write_i.h"
#include "client/data/writeback/job_i.h"

CFS_LIMIT(ROUNDS_MAX, 16u, 1); /* READs that took a lease while the pages went */
#define UNSTAGED_MS	250u	/* after the leader has refused to stage a write */
#define PATCH_MAX	1024u	/* longer first writes are likely to be followed by others */

/*
 * Lock held: no lease any more, none being asked for, and no page of [off, end) in the kernel that could answer a read (cached: there may
 * be some; holds: the last one may be locked by this write, and is not up to date then). 0; CFS_DATA_UNLEASED: do it under the exclusive
 * lease: it is held, a mapping needs it, or READs do not let us have our way.
 */
static int let_go(struct cfs_data *d, uint64_t off, uint64_t end, bool cached, bool holds)
{
	uint64_t page = d->g->page_bytes, first = cfs_align_down(off, page);
	uint64_t last = holds ? cfs_align_down(end - 1, page) : cfs_align_up(end, page);
	bool dropped = !cached || first >= last;
	uint64_t since = 0;
	unsigned rounds = 0;

	for (;;) {
		uint32_t seq;

		/* also while it is recalled: that drops all pages, and waits for one that this write may hold */
		if (cfs_lease_mode(d) == CFS_LEASE_EXCL)
			return CFS_DATA_UNLEASED;
		if (cfs_lease_is_recalled(d) || cfs_acquire_is_opening(d) || cfs_content_is_doomed(d)) {
			int rc = cfs_data_wait(d, &since);

			if (rc)
				return rc;
			continue;
		}
		if (cfs_lease_mode(d) == CFS_LEASE_SHARED) {
			if (!cfs_recall_try_end(d))
				return CFS_DATA_UNLEASED;
			dropped = !cached || first >= last;
			continue;
		}
		if (dropped)
			return 0;
		seq = cfs_stored(d)->seq;	/* a lease that is taken from nothing changes it */
		cfs_pages_drop_around_reads(d, first, last);
		dropped = cfs_stored(d)->seq == seq;
		if (!dropped && ++rounds > ROUNDS_MAX)
			return CFS_DATA_UNLEASED;
	}
}

static int refused(int rc)
{
	return rc == -EMSGSIZE || rc == -EINVAL || rc == -ERESTART;
}

/* a few bytes of a file that is in its inode. 0, -EMSGSIZE: it is not, or does not fit; or -errno */
static int patch(struct cfs_data *d, const void *buf, uint32_t len, uint64_t off, uint32_t flags, struct cfs_data_commit *ci)
{
	*ci = (struct cfs_data_commit){
		.ino = d->ino, .size = off, .flags = flags | CFS_CI_PATCH, .inl = buf, .inline_len = len, .may_refuse = true,
	};
	cfs_data_commit_alone(d->g, ci);
	return ci->rc;
}

/* 0, -EINVAL: the file has bytes in its inode that this does not replace; or -errno */
static int object(struct cfs_data *d, enum cfs_pool_id layout, const void *buf, uint32_t len, uint64_t off, uint32_t flags,
		  struct cfs_data_commit *ci)
{
	const uint64_t start_ns = cfs_boot_ns();
	uint64_t stalled_ns = 0, map_epoch;
	struct cfs_extent ext;
	int rc;

	do
		rc = cfs_data_object_put(d->g, d->ino, layout, buf, len, &ext, &map_epoch);
	while (cfs_target_await_store(d->g->c, &rc, &stalled_ns));
	if (rc)
		return !cfs_given_up(rc) && cfs_client_was_cut_off(d->g->c, d->ino, start_ns) ? -ERESTART : rc;
	ext.file_off = cfs_cpu_to_le64(flags & CFS_CI_APPEND ? 0 : off);
	*ci = (struct cfs_data_commit){
		.ino = d->ino, .flags = flags, .ext = &ext, .n_ext = 1, .map_epoch = map_epoch, .may_refuse = true,
	};
	cfs_data_commit_alone(d->g, ci);
	ci->ext = NULL;
	if (ci->rc == -EHOSTUNREACH) {	/* The write starts again under a lease, which stores it anew. */
		cfs_object_delete(d->g->c, &ext.oid);
		return -ERESTART;
	}
	/* The session that wrote the object has ended, and the servers collect it. */
	if (ci->rc == -ERESTART || (ci->rc == -EPERM && cfs_client_was_cut_off(d->g->c, d->ino, start_ns)))
		return -ERESTART;
	/* the server's words; after others it may have happened all the same */
	if (refused(ci->rc) || ci->rc == -ENOSPC || ci->rc == -EDQUOT || ci->rc == -ENOENT || ci->rc == -ESTALE || ci->rc == -EFBIG)
		cfs_object_delete(d->g->c, &ext.oid);
	return ci->rc;
}

static uint64_t *stage_after_ms(struct cfs_data *d, uint32_t len)
{
	return &d->g->stage_after_ms[cfs_shard_of(d->ino)][len > CFS_STAGE_MAX];
}

static bool may_stage(struct cfs_data *d, uint32_t len)
{
	return len <= CFS_STAGE_LARGE_MAX &&
	       cfs_data_now_ms() >= __atomic_load_n(stage_after_ms(d, len), __ATOMIC_RELAXED);
}

/* The same in one round trip, with the object inside the COMMIT. -EMSGSIZE: the leader has no space for it */
static int staged(struct cfs_data *d, const void *buf, uint32_t len, uint64_t off, uint32_t flags, struct cfs_data_commit *ci)
{
	const struct cfs_extent ext = {
		.file_off = cfs_cpu_to_le64(flags & CFS_CI_APPEND ? 0 : off), .len = cfs_cpu_to_le32(len),
		.oid = cfs_client_new_oid(d->g->c, d->ino), .obj_len = cfs_cpu_to_le32(len),
	};

	*ci = (struct cfs_data_commit){
		.ino = d->ino, .flags = flags | CFS_CI_STAGE, .inl = buf, .inline_len = len, .ext = &ext, .n_ext = 1, .may_refuse = true,
	};
	cfs_data_commit_alone(d->g, ci);
	ci->ext = NULL;
	if (ci->rc == -EMSGSIZE)
		__atomic_store_n(stage_after_ms(d, len), cfs_data_now_ms() + UNSTAGED_MS, __ATOMIC_RELAXED);
	return ci->rc;
}

/* without the lock */
static int write_through(struct cfs_data *d, enum cfs_data_place place, enum cfs_pool_id layout, const void *buf, uint32_t len,
			 uint64_t off, uint32_t flags, struct cfs_data_commit *ci)
{
	int rc = -EMSGSIZE;

	if (len <= CFS_INLINE_MAX && (place == CFS_DATA_IN_INODE || (place == CFS_DATA_NOWHERE && len <= PATCH_MAX)))
		rc = patch(d, buf, len, off, flags, ci);
	if (rc == -EMSGSIZE && !cfs_layout_exceeds_replicas(layout) && may_stage(d, len))
		rc = staged(d, buf, len, off, flags, ci);
	if (rc == -EMSGSIZE)
		rc = object(d, layout, buf, len, off, flags, ci);
	return rc;
}

/* As let_go(), but with *ret_cached if a range lease covers the write. The leader recalls those for an append. */
static int let_go_or_cache(struct cfs_data *d, const struct cfs_range_write *w, unsigned how, bool holds, bool *ret_cached)
{
	uint64_t stalled_ns = 0;

	for (bool first = true;; first = false) {
		int rc = let_go(d, w->off, w->off + w->len, !(how & CFS_DATA_DIRECT), holds);

		if (rc || how & CFS_DATA_APPEND)
			return rc;
		rc = cfs_ranges_write(d, w, first);
		*ret_cached = !rc;
		if (rc == -EHOSTUNREACH) {
			cfs_data_unlock(d);
			if (cfs_target_await_store(d->g->c, &rc, &stalled_ns))
				rc = CFS_RANGES_AGAIN;
			cfs_data_lock(d);
		}
		if (rc != CFS_RANGES_AGAIN)
			return cfs_min(rc, 0);
	}
}

int cfs_write_through(struct cfs_data *d, const struct cfs_payload *payload, uint64_t size, uint64_t off, unsigned how, uint64_t *ret_off)
{
	const struct cfs_range_write w = {
		.bytes = payload->bytes, .off = off, .len = (uint32_t)size, .writer = payload->writer, .kill_priv = how & CFS_DATA_KILLPRIV,
	};
	bool append = how & CFS_DATA_APPEND, cached = false;
	enum cfs_data_place place;
	bool holds = cfs_pages_write_holds(d, off, off + size, how);
	const bool blocks = cfs_pages_write_may_block(d, off, off + size, how);
	uint32_t flags = (append ? CFS_CI_APPEND : 0) | (how & CFS_DATA_KILLPRIV ? CFS_CI_KILLPRIV : 0);
	struct cfs_data_commit ci = { .rc = 0 };
	enum cfs_pool_id layout;
	int rc;

	CFS_ASSERT(size && size <= CFS_OBJECT_MAX && !(how & CFS_DATA_MAPPED));
	if (blocks)
		cfs_pages_blocked_begin(d, off, off + size, false);
	rc = let_go_or_cache(d, &w, how, holds, &cached);
	if (cached)
		*ret_off = off;
	if (rc || cached)
		goto out;
	place = cfs_acquire_begin_unleased(d);
	layout = cfs_stored(d)->pool;
	cfs_data_unlock(d);
	rc = write_through(d, place, layout, w.bytes, w.len, off, flags, &ci);
	if (!rc)	/* what was asked before may not know of it */
		cfs_client_changed(d->g->c, d->ino);
	cfs_data_lock(d);
	cfs_attrs_forget_extents(d);
	cfs_acquire_end_unleased(d);
	if (!rc) {
		cfs_acquire_note_contention(d, ci.contended, &ci.attr);
		*ret_off = append ? ci.off : off;
		stat_add(d->g, writes_through, 1);
	} else if (refused(rc)) {
		rc = CFS_DATA_UNLEASED;	/* only with the lease */
		cfs_acquire_note_contention(d, false, NULL);
	} else if (rc == -EPERM) {
		rc = -EIO;	/* the session that wrote the object has ended */
	}
out:
	if (blocks)
		cfs_pages_blocked_end(d);
	return rc;
}
