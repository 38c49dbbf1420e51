// SPDX-License-Identifier: MIT
/* elsewhere.c - finds what a request needs to know from other shards; see elsewhere.h. */
#include "server/meta/volume/elsewhere.h"

#include "server/meta/volume/volume_i.h"

#include <linux/fs.h>

/* Return: 1 if the entry is a junction with a root, which completes @junction; else 0. */
static unsigned find_junction(struct cfs_tx *t, const char *name, cfs_le32 len,
			      struct cfs_named_junction *junction)
{
	struct cfs_inode in;
	struct cfs_dent d;

	if (cfs_ms_dent_name_check(name, cfs_le32_to_cpu(len)) ||
	    cfs_ms_dent_find(t, junction->dir, name, cfs_le32_to_cpu(len), &d) ||
	    !S_ISDIR(d.mode) || cfs_ms_inode_get(t, d.ino, &in) ||
	    cfs_ms_junction_error(&in) != EREMOTE)
		return 0;
	junction->root = in.size;
	return 1;
}

static unsigned renamed_junctions(struct cfs_tx *t, const uint8_t *body, uint32_t len,
				  struct cfs_named_junction ret[2])
{
	const char *old_name, *new_name;
	struct cfs_rename_req req;
	struct cfs_cred who;

	if (cfs_ms_req_rename(body, len, &req, &old_name, &new_name, &who))
		return 0;
	const bool exchanges = cfs_le32_to_cpu(req.flags) & RENAME_EXCHANGE;
	const bool changes_parent = req.old_dir != req.new_dir;

	ret[0] = (struct cfs_named_junction){ .dir = cfs_le64_to_cpu(req.old_dir),
					      .stays = true,
					      .changes_parent = changes_parent };
	const unsigned n = find_junction(t, old_name, req.old_len, &ret[0]);

	ret[n] = (struct cfs_named_junction){ .dir = cfs_le64_to_cpu(req.new_dir),
					      .stays = exchanges,
					      .changes_parent = exchanges && changes_parent };
	return n + find_junction(t, new_name, req.new_len, &ret[n]);
}

unsigned cfs_meta_named_junctions(struct cfs_meta *m, uint16_t opcode, const void *body,
				  uint32_t len, struct cfs_named_junction ret[2])
{
	struct cfs_unlink_req req;
	const char *name;
	struct cfs_tx *t;

	if (!m->st.shards.junctions || cfs_ms_state_rd(m, &t))
		return 0;
	if (opcode == CFS_OP_RENAME)
		return renamed_junctions(t, body, len, ret);
	if (opcode != CFS_OP_UNLINK || cfs_ms_req_unlink(body, len, &req, &name) || !req.rmdir)
		return 0;
	ret[0] = (struct cfs_named_junction){ .dir = cfs_le64_to_cpu(req.dir) };
	return find_junction(t, name, req.name_len, &ret[0]);
}

static int snapshot_taker(struct cfs_tx *t, uint16_t opcode, const uint8_t *body, uint32_t len,
			  uint64_t *ret_dir, struct cfs_taker *ret_taker)
{
	struct cfs_mknode_req req;
	const char *name, *target;

	if (opcode == CFS_LOG_SNAPSHOT)
		return cfs_ms_scheduled_taker(t, body, len, ret_dir, ret_taker);
	if (cfs_ms_req_mknode(body, len, &req, &name, &target))
		return ENOENT;
	*ret_dir = cfs_ino_live(cfs_le64_to_cpu(req.dir));
	*ret_taker = cfs_snapdir_taker(&req);
	return 0;
}

bool cfs_meta_user_snapshot(struct cfs_meta *m, uint16_t opcode, const void *body, uint32_t len,
			    uint64_t *ret_dir, uint32_t *ret_uid)
{
	const bool in_snapdir = opcode == CFS_OP_MKNODE && len >= sizeof(cfs_le64) &&
				cfs_ino_slot(cfs_get_le64(body)) == CFS_SLOT_SNAPDIR;
	struct cfs_taker taker;
	struct cfs_tx *t;

	if ((!in_snapdir && opcode != CFS_LOG_SNAPSHOT) || cfs_ms_state_rd(m, &t) ||
	    snapshot_taker(t, opcode, body, len, ret_dir, &taker))
		return false;
	*ret_uid = taker.uid;
	return !taker.admin;
}
