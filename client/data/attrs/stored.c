// SPDX-License-Identifier: MIT
/* stored.c - applies what the server's replies say about an inode. See attrs.h. */
#include "client/core/placement.h"
#include "client/data/attrs/attrs.h"

void cfs_attrs_note_layout(struct cfs_data *d, const struct cfs_attr *attr)
{
	const uint32_t layout = cfs_attr_layout(attr);

	if (cfs_le64_to_cpu(attr->change) < d->attrs.pool_change)
		return;
	d->attrs.pool_change = cfs_le64_to_cpu(attr->change);
	d->attrs.stored.pool = layout < CFS_POOLS ? (enum cfs_pool_id)layout : CFS_POOL_REPLICATED;
}

bool cfs_attrs_is_outdated(const struct cfs_data *d, const struct cfs_attr *attr)
{
	return cfs_le64_to_cpu(attr->change) < d->attrs.size_change;
}

static void take_version(struct cfs_data *d, const struct cfs_attr *attr)
{
	struct cfs_stored_file *stored = &d->attrs.stored;

	stored->alloc = cfs_le64_to_cpu(attr->alloc);
	stored->change = cfs_le64_to_cpu(attr->change);
	stored->flags = cfs_le32_to_cpu(attr->flags);
	stored->seq++;
	cfs_attrs_note_layout(d, attr);
}

static void take_times(struct cfs_data *d, const struct cfs_attr *attr)
{
	d->attrs.mtime = attr->mtime;
	d->attrs.ctime = attr->ctime;
}

static void take_all(struct cfs_data *d, const struct cfs_attr *attr)
{
	take_version(d, attr);
	d->attrs.size = d->attrs.stored.size = cfs_le64_to_cpu(attr->size);
	d->attrs.stored.is_inline = d->attrs.stored.flags & CFS_IF_INLINE;
	if (!cfs_attrs_are_dirty(d))
		take_times(d, attr);
}

void cfs_attrs_install(struct cfs_data *d, const struct cfs_attr *attr)
{
	take_all(d, attr);
	d->attrs.size_change = d->attrs.stored.change;
	d->attrs.stored.gen = cfs_le64_to_cpu(attr->gen);
	d->attrs.stored.needs_extent = d->attrs.gone = false;
	cfs_attrs_disown(d, false);
}

int cfs_attrs_learn(struct cfs_data *d, const struct cfs_open_rep *rep, uint64_t off,
		    const struct cfs_extent *ext)
{
	const uint64_t end = cfs_le64_to_cpu(rep->extents_end);
	struct cfs_stored_file *stored = &d->attrs.stored;

	stored->is_inline = cfs_le32_to_cpu(rep->attr.flags) & CFS_IF_INLINE;
	if (stored->is_inline || end <= off)
		return 0;
	return cfs_extcache_put(&stored->map, off, end, ext, cfs_le32_to_cpu(rep->n_extents));
}

void cfs_attrs_committed(struct cfs_data *d, const struct cfs_attr *attr, uint32_t flags,
			 uint64_t size, const struct cfs_extent *ext, uint32_t n_ext)
{
	struct cfs_stored_file *stored = &d->attrs.stored;

	take_version(d, attr);
	stored->size = cfs_max(stored->size, size);
	if (!cfs_attrs_are_dirty(d) && !(flags & CFS_CI_WRITEBACK))
		take_times(d, attr);
	if (flags & CFS_CI_INLINE) {
		stored->is_inline = true;
		cfs_extcache_clear(&stored->map);
	}
	for (; n_ext; n_ext--, ext++) {
		const uint64_t off = cfs_le64_to_cpu(ext->file_off);

		stored->is_inline = stored->needs_extent = false;
		if (cfs_extcache_put(&stored->map, off, off + cfs_le32_to_cpu(ext->len), ext, 1))
			cfs_extcache_clear(&stored->map);
	}
}

void cfs_attrs_changed(struct cfs_data *d, uint64_t off, uint64_t end, const struct cfs_attr *attr,
		       uint64_t dirty_end)
{
	d->attrs.stored.seq++;
	cfs_extcache_forget(&d->attrs.stored.map, off, end);
	if (d->attrs.stored.is_inline) /* no extents were tracked */
		cfs_extcache_clear(&d->attrs.stored.map);
	if (!attr || cfs_attrs_is_outdated(d, attr))
		return;
	d->attrs.size_change = cfs_le64_to_cpu(attr->change);
	if (cfs_lease_mode(d) != CFS_LEASE_NONE) {
		take_all(d, attr);
		cfs_attrs_grow(d, dirty_end);
	}
}

struct cfs_truncation cfs_attrs_begin_truncation(struct cfs_data *d, uint64_t size)
{
	const struct cfs_truncation t = { size, d->attrs.stored.size, d->attrs.mtime,
					  cfs_lease_breaks(d),
					  cfs_lease_mode(d) == CFS_LEASE_EXCL };

	d->attrs.truncating = true;
	if (t.exclusive)
		d->attrs.stored.size = size;
	return t;
}

bool cfs_attrs_end_truncation(struct cfs_data *d, const struct cfs_truncation *t,
			      const struct cfs_attr *attr)
{
	struct cfs_stored_file *stored = &d->attrs.stored;

	d->attrs.truncating = false;
	cfs_data_wake(d);
	if (attr)
		stored->doubtful_size = cfs_min(stored->doubtful_size, t->size);
	if (t->size % CFS_ALLOC_BLOCK) /* the server may have added an extent for the last block */
		cfs_extcache_forget(&stored->map, t->size - 1, t->size);
	if (!t->exclusive || cfs_lease_breaks(d) != t->breaks)
		return false;
	if (!attr) {
		stored->size = t->stored_size;
		cfs_attrs_grow(d, stored->size);
		cfs_attrs_changed(d, t->size, INT64_MAX, NULL, 0);
		return true;
	}
	cfs_extcache_hole(&stored->map, t->size, INT64_MAX); /* some may have been learned again */
	take_version(d, attr);
	stored->is_inline = stored->flags & CFS_IF_INLINE;
	if (!cfs_time_cmp(&d->attrs.mtime, &t->mtime)) /* nothing was written meanwhile */
		cfs_attrs_were_set(d, attr, false);
	return true;
}

struct cfs_extcache cfs_attrs_take_extents(struct cfs_data *d)
{
	const struct cfs_extcache map = d->attrs.stored.map;

	d->attrs.stored.map = (struct cfs_extcache){ 0 };
	d->attrs.stored.seq++;
	return map;
}

void cfs_attrs_forget_extents(struct cfs_data *d)
{
	cfs_extcache_clear(&d->attrs.stored.map);
	d->attrs.stored.seq++;
}

void cfs_attrs_doubt(struct cfs_data *d, uint64_t size, struct cfs_time ctime)
{
	d->attrs.doubtful_ctime = ctime;
	d->attrs.stored.doubtful_size = cfs_max(d->attrs.stored.doubtful_size, size);
}

void cfs_attrs_demand_extent(struct cfs_data *d)
{
	d->attrs.stored.needs_extent = true;
	cfs_attrs_mark_dirty(d, false);
}

void cfs_attrs_accept_version(struct cfs_data *d, const struct cfs_attr *attr)
{
	d->attrs.stored.change = cfs_max(d->attrs.stored.change, cfs_le64_to_cpu(attr->change));
}

void cfs_attrs_forget_identity(struct cfs_data *d)
{
	d->attrs.stored.gen = d->attrs.size_change = 0;
}

void cfs_attrs_deleted(struct cfs_data *d)
{
	d->attrs.gone = true;
}

bool cfs_attrs_is_unchanged(const struct cfs_data *d, const struct cfs_attr *attr)
{
	uint64_t change = cfs_le64_to_cpu(attr->change), steps;

	steps = cfs_data_version(change) - cfs_data_version(cfs_stored(d)->change);
	/* A COMMIT of ours may have been applied without a reply. Its ctime identifies it. */
	return !steps || (steps == 1 && (!cfs_time_cmp(&attr->ctime, &d->attrs.sent_ctime) ||
					 !cfs_time_cmp(&attr->ctime, &d->attrs.doubtful_ctime)));
}

static uint64_t nanoseconds(const struct cfs_time *t)
{
	return cfs_le64_to_cpu(t->sec) * CFS_NSEC_PER_SEC + cfs_le32_to_cpu(t->nsec);
}

/*
 * A program can set an mtime again on other content, but every restore restarts the servers. Those of earlier releases do not show
 * their starts, so a round mtime, which a program has chosen, does not count.
 */
static uint64_t stamp(const struct cfs_data *d)
{
	return nanoseconds(cfs_le32_to_cpu(d->attrs.mtime.nsec) % 1000 ? &d->attrs.mtime :
									 &d->attrs.ctime) ^
	       cfs_client_starts(d->g->c);
}

bool cfs_attrs_key(const struct cfs_data *d, struct cfs_cache_key *ret_key)
{
	if (!d->g->p.cluster)
		return false;
	*ret_key = (struct cfs_cache_key){ .gen = cfs_stored(d)->gen,
					   .version = cfs_data_version(cfs_stored(d)->change),
					   .size = cfs_attrs_size(d),
					   .ctime_ns = nanoseconds(&d->attrs.ctime),
					   .stamp = stamp(d) };
	memcpy(ret_key->cluster, d->g->p.cluster, sizeof(ret_key->cluster));
	return true;
}
