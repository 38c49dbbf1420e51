/* SPDX-License-Identifier: MIT */
/*
 * attrs.h - an inode's attributes and extents. They are valid while a lease is held or the file is
 * stranded, and can be ahead of the server's. Functions need the inode's lock, and keep it.
 */
#ifndef CFS_CLIENT_DATA_META_I_H
#define CFS_CLIENT_DATA_META_I_H

#include "client/data/lease/lease.h"

/* The attributes that a write-back commits. */
struct cfs_own_attrs {
	uint64_t size;
	struct cfs_time mtime, ctime;
	bool kill_priv;
};

struct cfs_truncation {
	uint64_t size, stored_size;
	struct cfs_time mtime;
	uint32_t breaks;
	bool exclusive;
};

/* ---- attrs.c: local changes, after which the caller queues the inode for write-back ---- */

void cfs_attrs_grow(struct cfs_data *d, uint64_t end);
void cfs_attrs_cut(struct cfs_data *d, uint64_t size);
/* Advances the ctime to @now, and sets the mtime unless that is NULL. */
void cfs_attrs_touch(struct cfs_data *d, struct cfs_time now, const struct cfs_time *mtime,
		     bool kill_priv);
/* The same for a write that the kernel made earlier. */
void cfs_attrs_touch_late(struct cfs_data *d, struct cfs_time when);
/* They must be committed (again). @kill_priv is that of a COMMIT that has failed. */
void cfs_attrs_mark_dirty(struct cfs_data *d, bool kill_priv);
/* The server has applied a SETATTR of this client's. */
void cfs_attrs_were_set(struct cfs_data *d, const struct cfs_attr *attr, bool mode_set);
/* Puts the local state on top of @attr. True if that has changed it. */
bool cfs_attrs_overlay(struct cfs_data *d, struct cfs_attr *attr, uint64_t unallocated_bytes);
struct cfs_own_attrs cfs_attrs_own(const struct cfs_data *d);
/* Updates @own for a write-back. They stay dirty if that @leaves_more. */
void cfs_attrs_take(struct cfs_data *d, struct cfs_own_attrs *own, bool leaves_more);
struct cfs_commit_writeback cfs_attrs_send(struct cfs_data *d, struct cfs_time ctime);
/* The lease is lowered or @lost. Stranded data later reinstates what cfs_attrs_own() says. */
void cfs_attrs_disown(struct cfs_data *d, bool lost);
void cfs_attrs_reinstate(struct cfs_data *d, const struct cfs_own_attrs *own);
/* A change of the size begins (1) or ends (-1). */
void cfs_attrs_count_resize(struct cfs_data *d, int step);

/* ---- stored.c: what replies say ---- */

/* A lease begins. */
void cfs_attrs_install(struct cfs_data *d, const struct cfs_attr *attr);
/* Takes the extents from @off on. 0 or -errno. */
int cfs_attrs_learn(struct cfs_data *d, const struct cfs_open_rep *rep, uint64_t off,
		    const struct cfs_extent *ext);
/* A COMMIT with these CFS_CI_* flags has stored @size and the extents. */
void cfs_attrs_committed(struct cfs_data *d, const struct cfs_attr *attr, uint32_t flags,
			 uint64_t size, const struct cfs_extent *ext, uint32_t n_ext);
/* The server has changed [off, end) at this client's request. @attr may be NULL. */
void cfs_attrs_changed(struct cfs_data *d, uint64_t off, uint64_t end, const struct cfs_attr *attr,
		       uint64_t dirty_end);
struct cfs_truncation cfs_attrs_begin_truncation(struct cfs_data *d, uint64_t size);
/* @attr is NULL after a failure. False: the lease has not lasted, so it is the server's change. */
bool cfs_attrs_end_truncation(struct cfs_data *d, const struct cfs_truncation *t,
			      const struct cfs_attr *attr);
/* Forgets the extents, also those on their way. The first one hands them to the caller. */
struct cfs_extcache cfs_attrs_take_extents(struct cfs_data *d);
void cfs_attrs_forget_extents(struct cfs_data *d);
/* A COMMIT with these attributes may or may not be applied. */
void cfs_attrs_doubt(struct cfs_data *d, uint64_t size, struct cfs_time ctime);
/* The next write-back is to move inline data to an extent. */
void cfs_attrs_demand_extent(struct cfs_data *d);
/* This version is the client's own, so it does not conflict with stranded data. */
void cfs_attrs_accept_version(struct cfs_data *d, const struct cfs_attr *attr);
/* A later snapshot may take the inode number of a closed file. */
void cfs_attrs_forget_identity(struct cfs_data *d);
void cfs_attrs_deleted(struct cfs_data *d);
/* Takes the pool, unless a newer reply gave it. An unknown pool counts as replicated. */
void cfs_attrs_note_layout(struct cfs_data *d, const struct cfs_attr *attr);
/*
 * Is @attr older than the size? This client's own changes recall none of its leases, so replies
 * can arrive in another order than the server made them.
 */
bool cfs_attrs_is_outdated(const struct cfs_data *d, const struct cfs_attr *attr);
/* Has no other client changed the data since this one last held the lease? */
bool cfs_attrs_is_unchanged(const struct cfs_data *d, const struct cfs_attr *attr);
/* The key of the content under the lease. False: the server does not count versions of data. */
bool cfs_attrs_key(const struct cfs_data *d, struct cfs_cache_key *ret_key);

static inline const struct cfs_stored_file *cfs_stored(const struct cfs_data *d)
{
	return &d->attrs.stored;
}

static inline uint64_t cfs_attrs_size(const struct cfs_data *d)
{
	return d->attrs.size;
}

static inline bool cfs_attrs_are_dirty(const struct cfs_data *d)
{
	return d->attrs.source == CFS_ATTRS_DIRTY;
}

static inline bool cfs_attrs_is_gone(const struct cfs_data *d)
{
	return d->attrs.gone;
}

static inline bool cfs_attrs_is_truncating(const struct cfs_data *d)
{
	return d->attrs.truncating;
}

static inline bool cfs_attrs_is_resizing(const struct cfs_data *d)
{
	return d->attrs.n_resizing || d->attrs.truncating;
}

/* Changes at each break and each change in the cluster. A reply from before then is not cached. */
static inline uint64_t cfs_attrs_epoch(const struct cfs_data *d)
{
	return (uint64_t)cfs_lease_breaks(d) << 32 | d->attrs.stored.seq;
}

#endif
