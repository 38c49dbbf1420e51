// SPDX-License-Identifier: MIT
/* out.c - builds the reply to a read within the size limits of a message and of READDIR. */
#include "server/meta/meta_i.h"
#include "server/meta/ops_i.h"

#define OUT_MAX CFS_BODY_MAX

uint32_t cfs_ms_out_free_bytes(const struct cfs_ms_out *o)
{
	return OUT_MAX - o->len;
}

void cfs_ms_out_add(struct cfs_ms_out *o, const void *p, size_t len)
{
	CFS_ASSERT(len <= cfs_ms_out_free_bytes(o));
	memcpy(o->p + o->len, p, len);
	o->len += (uint32_t)len;
}

bool cfs_ms_out_dirent(struct cfs_ms_out *o, uint32_t max, const struct cfs_dent_view *e,
		       const struct cfs_attr *attr)
{
	struct cfs_dirent d = {
		.cookie = cfs_cpu_to_le64(e->d.cookie),
		.ino = cfs_cpu_to_le64(e->d.ino),
		.mode = cfs_cpu_to_le32(e->d.mode),
		.name_len = cfs_cpu_to_le16((uint16_t)e->name_len),
	};
	static const uint8_t zeros[8];
	size_t size = sizeof(d) + (attr ? sizeof(*attr) : 0) + e->name_len,
	       pad = cfs_align_up(size, 8) - size;

	if (o->len + size + pad > max)
		return false;
	cfs_ms_out_add(o, &d, sizeof(d));
	if (attr)
		cfs_ms_out_add(o, attr, sizeof(*attr));
	cfs_ms_out_add(o, e->name, e->name_len);
	cfs_ms_out_add(o, zeros, pad);
	return true;
}

int cfs_ms_readdir_check(const struct cfs_readdir_req *req, uint32_t *ret_max)
{
	const size_t least = sizeof(struct cfs_readdir_rep) + sizeof(struct cfs_dirent) +
			     sizeof(struct cfs_attr) + CFS_NAME_MAX + 8;

	*ret_max = cfs_min(cfs_le32_to_cpu(req->max_bytes), OUT_MAX);
	if (cfs_le32_to_cpu(req->flags) & ~(CFS_READDIR_PLUS | CFS_READDIR_LEASES) ||
	    cfs_le64_to_cpu(req->cookie) > INT64_MAX)
		return EINVAL;
	return *ret_max < least ? EINVAL : 0;
}
