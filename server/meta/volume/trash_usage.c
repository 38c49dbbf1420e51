// SPDX-License-Identifier: MIT
/*
 * trash_usage.c - charges trash entries to their owners.
 *
 * Deleting must always work, so nothing is refused here. A usage that passes its bound is listed,
 * and the leader then expires its oldest entries.
 */
#include "base/hash.h"
#include "server/meta/volume/elsewhere.h"
#include "server/meta/volume/trash_i.h"

#define ENTRY_BYTES 512u /* of metadata: the entry's records, the name and the inode */
#define EXTENT_BYTES 64u
#define LOOKAHEAD 64u /* entries of other scopes that are skipped to find the oldest one */

int cfs_ms_trash_pair(struct cfs_tx *t, enum cfs_key_type type, uint64_t first, uint64_t second,
		      void *words, size_t size)
{
	struct cfs_key k;

	cfs_key_u64x2(&k, type, first, second);
	return cfs_ms_words_at(t, &k, words, size, NULL);
}

int cfs_ms_trash_info_decode(const MDB_val *v, struct cfs_trash_info *ret)
{
	*ret = (struct cfs_trash_info){ 0 };
	if (v->mv_size < offsetof(struct cfs_trash_info, outer) || v->mv_size > sizeof(*ret) ||
	    v->mv_size % sizeof(uint64_t))
		return -EUCLEAN;
	return cfs_ms_words_decode(v, ret, v->mv_size, NULL);
}

/* The @i-th scope from the innermost one, or 0 after the last. */
static uint64_t scope_at(const struct cfs_trash_info *info, unsigned i)
{
	if (i == CFS_TRASH_SCOPES_MAX)
		return 0;
	return i ? info->outer[i - 1] : info->scope;
}

int cfs_ms_trash_info_put(struct cfs_tx *t, const struct cfs_trash_item *item)
{
	size_t size = offsetof(struct cfs_trash_info, outer);

	for (unsigned i = 1; scope_at(&item->info, i); i++)
		size += sizeof(uint64_t);
	return cfs_ms_put_pair(t, CFS_KEY_TRASH_INFO, item->entry.uid, item->id, &item->info, size,
			       NULL);
}

bool cfs_trash_in_scope(const struct cfs_trash_info *info, uint64_t scope)
{
	for (unsigned i = 0; scope_at(info, i); i++)
		if (scope_at(info, i) == scope)
			return true;
	return !scope;
}

int cfs_ms_trash_weigh(struct cfs_tx *t, const struct cfs_inode *in, struct cfs_trash_item *item)
{
	struct cfs_trash_info *info = &item->info;
	struct cfs_key k;
	MDB_val key, v;
	int rc;

	info->data_bytes = 0;
	info->state_bytes = ENTRY_BYTES;
	if (item->entry.link)
		return 0;
	info->data_bytes = in->n_extents ? in->alloc : 0;
	info->state_bytes +=
		in->n_extents * EXTENT_BYTES + (S_ISLNK(in->mode) ? in->size : in->inline_len);
	cfs_key_u64(&k, CFS_KEY_XATTR, in->ino);
	for (rc = in->n_xattrs ? cfs_ms_db_seek(t, &k, k.len, &key, &v) : ENOENT; !rc;
	     rc = cfs_ms_db_next(t, &k, k.len, &key, &v))
		info->state_bytes += key.mv_size + v.mv_size;
	return cfs_ms_optional(rc);
}

bool cfs_trash_exceeds(const struct cfs_trash_usage *usage)
{
	return (usage->max_entries && usage->entries > usage->max_entries) ||
	       (usage->max_bytes && usage->data_bytes + usage->state_bytes > usage->max_bytes);
}

int cfs_ms_trash_usage_put(struct cfs_tx *t, uint64_t uid, uint64_t scope,
			   const struct cfs_trash_usage *usage)
{
	struct cfs_key k;
	int rc;

	cfs_key_u64x2(&k, CFS_KEY_TRASH_USAGE, uid, scope);
	rc = usage->entries ? cfs_ms_words_put(t, &k, usage, sizeof(*usage), NULL) :
			      cfs_ms_clear_key(t, &k);
	if (rc || !scope)
		return rc;
	cfs_key_u64x2(&k, CFS_KEY_TRASH_EXCESS, uid, scope);
	return cfs_trash_exceeds(usage) ? cfs_ms_db_put(t, &k, "", 0) : cfs_ms_clear_key(t, &k);
}

/* @bounds: new ones, or NULL. */
static int charge(struct cfs_tx *t, const struct cfs_trash_item *item, uint64_t scope,
		  const struct cfs_trash_usage *bounds, int sign)
{
	struct cfs_trash_usage usage;
	const int rc = cfs_ms_trash_pair(t, CFS_KEY_TRASH_USAGE, item->entry.uid, scope, &usage,
					 sizeof(usage));

	if (rc < 0)
		return rc;
	if (!usage.entries)
		usage.first_id = item->id;
	if (bounds) {
		usage.max_entries = bounds->max_entries;
		usage.max_bytes = bounds->max_bytes;
	}
	usage.entries += (uint64_t)sign;
	usage.data_bytes += (uint64_t)sign * item->info.data_bytes;
	usage.state_bytes += (uint64_t)sign * item->info.state_bytes;
	return cfs_ms_trash_usage_put(t, item->entry.uid, scope, &usage);
}

/* @bounds: new ones for each scope, or NULL. */
static int account(struct cfs_tx *t, const struct cfs_trash_item *item,
		   const struct cfs_trash_usage *bounds, int sign)
{
	int rc = charge(t, item, 0, NULL, sign);

	for (unsigned i = 0; !rc && scope_at(&item->info, i); i++)
		rc = charge(t, item, scope_at(&item->info, i), bounds ? &bounds[i] : NULL, sign);
	if (rc)
		return rc;
	return sign < 0 ? cfs_ms_del_pair(t, CFS_KEY_TRASH_INFO, item->entry.uid, item->id) :
			  cfs_ms_trash_info_put(t, item);
}

int cfs_ms_trash_account(struct cfs_tx *t, const struct cfs_trash_item *item, int sign)
{
	return account(t, item, NULL, sign);
}

static void tighten(uint64_t *bound, uint64_t limit)
{
	const uint64_t max =
		cfs_min(limit, UINT64_MAX / CFS_TRASH_QUOTA_FACTOR) * CFS_TRASH_QUOTA_FACTOR;

	if (max && (!*bound || max < *bound))
		*bound = max;
}

int cfs_ms_trash_admit(struct cfs_tx *t, uint64_t volume, struct cfs_trash_item *item)
{
	const struct cfs_trash_entry *e = &item->entry;
	const struct cfs_account where = {
		.dir = e->dir, .volume = volume, .uid = e->uid, .gid = e->gid
	};
	struct cfs_limit limits[CFS_TRASH_SCOPES_MAX];
	struct cfs_trash_usage bounds[CFS_TRASH_SCOPES_MAX] = { 0 };
	unsigned n;
	const int rc = cfs_ms_limits(t, &where, limits, CFS_TRASH_SCOPES_MAX, &n);

	for (unsigned i = 0; !rc && i < cfs_min(n, CFS_TRASH_SCOPES_MAX); i++) {
		const struct cfs_limit *l = &limits[i];
		const unsigned at = t->m->st.level >= CFS_LEVEL_6 ? i : 0;
		uint64_t *scope = at ? &item->info.outer[at - 1] : &item->info.scope;

		*scope = cfs_hash_u64(cfs_hash_u64(*scope + l->volume * 4 + l->kind) + l->id) | 1;
		tighten(&bounds[at].max_entries, l->usage.limit_inodes);
		tighten(&bounds[at].max_bytes, l->usage.limit_bytes);
	}
	return rc ? rc : account(t, item, bounds, 1);
}

int cfs_ms_trash_index(struct cfs_tx *t, struct cfs_trash_item *item)
{
	struct cfs_inode in;
	int rc;

	if (item->indexed)
		return 0;
	item->indexed = true;
	rc = cfs_ms_inode_get_any(t, item->entry.ino, &in);
	if (rc == ENOENT)
		in = (struct cfs_inode){ .ino = item->entry.ino };
	if (rc >= 0)
		rc = cfs_ms_trash_weigh(t, &in, item);
	return rc ? rc : account(t, item, NULL, 1);
}

bool cfs_meta_next_trash_owner(struct cfs_meta *m, uint64_t *uid, struct cfs_trash_usage *ret)
{
	struct cfs_tx *t;
	MDB_val v;

	return !cfs_ms_state_rd(m, &t) && !cfs_ms_next_id(t, CFS_KEY_TRASH_USAGE, uid, &v) &&
	       !cfs_ms_words_decode(&v, ret, sizeof(*ret), NULL);
}

bool cfs_meta_next_trash_holder(struct cfs_meta *m, struct cfs_trash_holder *holder,
				uint64_t *ret_newest)
{
	struct cfs_key k;
	struct cfs_tx *t;
	MDB_val key, v;

	cfs_key_u64x2(&k, CFS_KEY_TRASH_USAGE, holder->uid, holder->scope);
	if (cfs_ms_state_rd(m, &t) || cfs_ms_db_seek(t, &k, 1, &key, &v) || key.mv_size != k.len)
		return false;
	*holder = (struct cfs_trash_holder){ cfs_key_get_u64(key.mv_data, 1),
					     cfs_key_get_u64(key.mv_data, CFS_KEY_ID_LEN) };
	cfs_key_u64x2(&k, CFS_KEY_TRASH_INFO, holder->uid, UINT64_MAX);
	const bool has_quota = holder->scope &&
			       !cfs_ms_db_seek_le(t, &k, CFS_KEY_ID_LEN, &key, &v) &&
			       key.mv_size == k.len;

	*ret_newest = has_quota ? cfs_key_get_u64(key.mv_data, CFS_KEY_ID_LEN) : 0;
	return true;
}

struct cfs_trash_holding cfs_meta_trash_holding(struct cfs_meta *m, struct cfs_trash_holder holder)
{
	struct cfs_trash_usage usage;
	struct cfs_trash_item item;
	struct cfs_tx *t;
	int rc = cfs_ms_state_rd(m, &t) ?:
			 cfs_ms_trash_pair(t, CFS_KEY_TRASH_USAGE, holder.uid, holder.scope, &usage,
					   sizeof(usage));

	if (!rc)
		rc = cfs_ms_trash_first_of(t, holder.uid, usage.first_id, &item);
	for (unsigned left = LOOKAHEAD;
	     !rc && left && !cfs_trash_in_scope(&item.info, holder.scope); left--)
		rc = cfs_ms_trash_first_of(t, holder.uid, item.id + 1, &item);
	if (rc)
		return (struct cfs_trash_holding){ 0 };
	return (struct cfs_trash_holding){ .bytes = usage.data_bytes + usage.state_bytes,
					   .entries = usage.entries,
					   .max_bytes = usage.max_bytes,
					   .max_entries = usage.max_entries,
					   .oldest_ns = item.info.elapsed_ns };
}
