// SPDX-License-Identifier: MIT
/* footprint_add.c - adds keys and lease breaks to the footprint of a request or a record. */
#include "server/meta/meta_i.h"
#include "server/meta/ops_i.h"

void cfs_ms_fp_key(struct cfs_footprint *fp, uint64_t ino, uint64_t name_hash, bool exclusive)
{
	for (unsigned i = 0; i < fp->n_keys; i++) {
		if (fp->keys[i].ino == ino && fp->keys[i].name_hash == name_hash) {
			fp->keys[i].exclusive |= exclusive;
			return;
		}
	}
	CFS_ASSERT(fp->n_keys < CFS_FP_KEYS_MAX);
	fp->keys[fp->n_keys++] = (struct cfs_fp_key){ ino, name_hash, exclusive };
}

void cfs_ms_fp_name_key(struct cfs_tx *t, struct cfs_footprint *fp, uint64_t dir, const char *name,
			uint32_t len)
{
	cfs_ms_fp_key(fp, dir, 0, false);
	cfs_ms_fp_key(fp, dir, cfs_meta_name_hash(t->m, name, len), true);
}

void cfs_ms_fp_break_name(struct cfs_footprint *fp, uint64_t dir, const char *name, uint32_t len)
{
	CFS_ASSERT(fp->n_breaks < CFS_FP_BREAKS_MAX && len <= CFS_NAME_MAX);
	fp->breaks[fp->n_breaks++] = (struct cfs_fp_break){
		.dir = dir,
		.governor = dir,
		.flags = CFS_BRK_NAME | CFS_BRK_DIRATTR,
		.name_len = (uint16_t)len,
		.name = name,
	};
}

struct cfs_fp_break cfs_ms_inode_break(const struct cfs_inode *in, uint32_t flags, unsigned to_mode)
{
	uint64_t governor = cfs_ms_inode_governor(in);

	return (struct cfs_fp_break){
		.dir = governor == in->ino && !S_ISDIR(in->mode) ? 0 : governor,
		.ino = in->ino,
		.governor = governor,
		.flags = flags,
		.to_mode = (uint8_t)to_mode,
	};
}

void cfs_ms_fp_break_inode(struct cfs_footprint *fp, const struct cfs_inode *in, uint32_t flags,
			   unsigned to_mode)
{
	CFS_ASSERT(fp->n_breaks < CFS_FP_BREAKS_MAX);
	fp->breaks[fp->n_breaks++] = cfs_ms_inode_break(in, flags, to_mode);
}

/* @in loses the name that the request takes away. */
void cfs_ms_fp_lose_name(struct cfs_footprint *fp, const struct cfs_inode *in)
{
	if (S_ISDIR(in->mode)) {
		fp->victim = in->ino;
		fp->victim_dir = true;
		cfs_ms_fp_break_inode(fp, in, CFS_BRK_DIR | CFS_BRK_ATTR | CFS_BRK_UNLINK,
				      CFS_LEASE_NONE);
	} else if (in->nlink == 1) {
		fp->victim = in->ino;
		cfs_ms_fp_break_inode(fp, in, CFS_BRK_ATTR | CFS_BRK_UNLINK, CFS_LEASE_NONE);
	} else {
		cfs_ms_fp_break_inode(fp, in, CFS_BRK_ATTR, CFS_LEASE_NONE);
	}
}
