// SPDX-License-Identifier: MIT
/* atime.c - see atime.h. */
#include "server/meta/atime.h"

#include "server/meta/volume/volume_i.h"

static int get_file(struct cfs_tx *t, cfs_le64 ino, struct cfs_inode *ret_in)
{
	const int rc = cfs_ms_inode_get_any(t, cfs_le64_to_cpu(ino), ret_in);

	if (rc)
		return rc;
	if (!S_ISREG(ret_in->mode) || ret_in->flags & CFS_IF_HIDDEN)
		return ENOENT;
	return cfs_ms_writable(t, ret_in->volume);
}

/* Whether utimes(2) has come after the access. Only that changes both of these fields. */
static bool is_superseded(const struct cfs_atime_item *seen, const struct cfs_inode *in)
{
	const uint64_t change = cfs_le64_to_cpu(seen->change);

	return change != CFS_ATIME_CHANGE_UNKNOWN && change != in->change &&
	       cfs_ts_cmp(cfs_ts_get(&seen->atime), in->atime);
}

static bool moves(const struct cfs_atime_item *seen, const struct cfs_inode *in, int64_t now_s)
{
	return in->atime.sec < now_s - CFS_ATIME_STALE_S && !is_superseded(seen, in);
}

bool cfs_meta_atime_moves(struct cfs_meta *m, const struct cfs_atime_item *seen, int64_t now_s,
			  struct cfs_atime_item *ret_stored)
{
	struct cfs_inode in;
	struct cfs_tx *t;

	if (cfs_ms_state_rd(m, &t) || get_file(t, seen->ino, &in))
		return false;
	ret_stored->ino = seen->ino;
	ret_stored->change = cfs_cpu_to_le64(in.change);
	cfs_ts_put(&ret_stored->atime, in.atime);
	return moves(seen, &in, now_s);
}

static int record(struct cfs_tx *t, const struct cfs_atime_item *seen)
{
	struct cfs_inode in;
	int rc = get_file(t, seen->ino, &in);

	if (!rc && moves(seen, &in, t->now.sec))
		rc = cfs_ms_inode_accessed(t, &in);
	return cfs_min(rc, 0);
}

int cfs_ms_op_atimes(struct cfs_tx *t, const uint8_t *body, uint32_t len)
{
	if (t->version < CFS_LOG_VERSION_LEVEL_4 || !cfs_atime_body_is_valid(len))
		return CFS_E_PROTO;
	for (size_t at = 0; at < len; at += sizeof(struct cfs_atime_item)) {
		struct cfs_atime_item seen;
		int rc;

		memcpy(&seen, body + at, sizeof(seen));
		rc = record(t, &seen);
		if (rc)
			return rc;
	}
	return 0;
}

int cfs_ms_atime_read(struct cfs_tx *t, uint64_t ino)
{
	const struct cfs_atime_item seen = { .ino = cfs_cpu_to_le64(ino),
					     .change = cfs_cpu_to_le64(CFS_ATIME_CHANGE_UNKNOWN) };

	return t->m->st.level >= CFS_LEVEL_5 ? record(t, &seen) : 0;
}

uint64_t cfs_ms_atimes_since_s(const struct cfs_tx *t, const struct cfs_volume *volume)
{
	const struct cfs_clocks_state *clocks = &t->m->st.clocks;

	if (!clocks->atimes_base_s)
		return clocks->atimes_since_s;
	/* The clock has stepped back since the volume arrived, which has moved the base. */
	if (volume->arrived_s > clocks->atimes_since_s + CFS_ATIME_STALE_S)
		return clocks->atimes_base_s;
	return cfs_max(clocks->atimes_base_s, volume->arrived_s);
}
