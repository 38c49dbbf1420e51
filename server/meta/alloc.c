// SPDX-License-Identifier: MIT
/* alloc.c - the space that files account for: blocks (st_blocks) and reservations. See meta_i.h. */
#include "server/meta/meta_i.h"

#include "base/limit.h"

CFS_LIMIT(USAGE_BATCH, 64u, 1);

static int any_extent(struct cfs_tx *t, const struct cfs_inode *in, uint64_t off, uint64_t end,
		      bool *ret_any)
{
	struct cfs_ext e;
	unsigned n = 0;
	int rc = in->n_extents ? cfs_ms_ext_collect(t, in->map, off, end, &e, 1, &n) : 0;

	*ret_any = n;
	return rc;
}

int cfs_ms_alloc_gap(struct cfs_tx *t, const struct cfs_inode *in, uint64_t off, uint64_t end,
		     uint64_t *ret_bytes)
{
	uint64_t unit = cfs_alloc_unit(in->flags);
	uint64_t first = cfs_align_down(off, unit), last = cfs_align_up(end, unit);
	bool before, after = false;
	int rc = any_extent(t, in, first, off, &before);

	if (!rc)
		rc = any_extent(t, in, end, last, &after);
	first += before ? unit : 0;
	last -= after ? unit : 0;
	*ret_bytes = last > first ? last - first : 0;
	return rc;
}

int cfs_ms_block_used(struct cfs_tx *t, const struct cfs_inode *in, uint64_t pos, bool *ret_used)
{
	uint64_t first = cfs_align_down(pos, CFS_ALLOC_BLOCK);

	*ret_used = in->flags & CFS_IF_BLOCKS && in->inline_len && !first;
	if (!(in->flags & CFS_IF_BLOCKS) || in->inline_len)
		return 0;
	return any_extent(t, in, first, first + CFS_ALLOC_BLOCK, ret_used);
}

int cfs_ms_block_keep(struct cfs_tx *t, struct cfs_inode *in, uint64_t pos)
{
	const struct cfs_ext marker = { .off = pos, .len = 1, .flags = CFS_EXT_UNWRITTEN };
	struct cfs_purge_rec dying;
	bool used;
	int rc = cfs_ms_block_used(t, in, pos, &used);

	if (rc || used)
		return rc;
	rc = cfs_ms_ext_dying(t, in, &dying);
	return rc == ENOENT ? cfs_ms_ext_insert(t, in, &marker, false) : rc;
}

int cfs_ms_reserved_store(struct cfs_tx *t)
{
	cfs_le64 value = cfs_cpu_to_le64(t->m->st.reserved);
	struct cfs_key k;

	cfs_key_init(&k, CFS_KEY_RESERVED);
	return cfs_ms_db_put(t, &k, &value, sizeof(value));
}

int cfs_ms_reserved_load(struct cfs_tx *t)
{
	cfs_le64 value = 0;
	struct cfs_key k;
	int rc;

	cfs_key_init(&k, CFS_KEY_RESERVED);
	rc = cfs_ms_db_get_fixed(t, &k, &value, sizeof(value));
	t->m->st.reserved = cfs_le64_to_cpu(value);
	return rc == ENOENT ? 0 : rc;
}

int cfs_ms_reserved_add(struct cfs_tx *t, const struct cfs_ext *e, int64_t bytes)
{
	if (!(e->flags & CFS_EXT_RESERVED))
		return 0;
	t->m->st.reserved += (uint64_t)bytes;
	return cfs_ms_reserved_store(t);
}

uint64_t cfs_meta_reserved(const struct cfs_meta *m)
{
	return m->st.reserved;
}

struct cfs_meta_usage cfs_meta_usage(struct cfs_meta *m, uint64_t ino, uint64_t off, uint64_t len)
{
	struct cfs_meta_usage use = { 0 };
	struct cfs_ext e[USAGE_BATCH_FULL];
	uint64_t end = off + len;
	struct cfs_inode in;
	struct cfs_tx *t;
	unsigned n;

	if (cfs_ms_state_rd(m, &t) || cfs_ms_inode_get(t, ino, &in))
		return use;
	while (off < end && !cfs_ms_ext_read(t, &in, off, end, e, USAGE_BATCH, &n) && n) {
		for (unsigned i = 0; i < n; i++) {
			uint64_t bytes = cfs_min(e[i].off + e[i].len, end) - cfs_max(e[i].off, off);

			use.reserved += e[i].flags & CFS_EXT_RESERVED ? bytes : 0;
			use.written += e[i].flags & CFS_EXT_UNWRITTEN ? 0 : bytes;
		}
		off = e[n - 1].off + e[n - 1].len;
	}
	return use;
}
