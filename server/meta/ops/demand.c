// SPDX-License-Identifier: MIT
/*
 * demand.c - what a request would add to the usage that quotas limit. A request that is seen to fail
 * adds nothing, so that it gets its own error.
 */
#include "server/meta/rollback/rollback_i.h"

#include <linux/falloc.h>
#include <linux/fs.h>
#include <stdckdint.h>

#include "base/limit.h"

CFS_LIMIT(EXTENT_BATCH, 64u, 1);

static struct cfs_demand demand_of(const struct cfs_inode *in)
{
	if (S_ISDIR(in->mode))
		return (struct cfs_demand){ .account = { in->ino, in->volume, CFS_NO_OWNER,
							 CFS_NO_OWNER } };
	return (struct cfs_demand){ .account = { in->home, in->volume, in->uid, in->gid },
				    .ino = in->ino,
				    .alloc = in->alloc };
}

bool cfs_meta_account(struct cfs_meta *m, uint64_t ino, struct cfs_demand *ret)
{
	struct cfs_inode in;
	struct cfs_tx *t;

	if (cfs_ms_state_rd(m, &t) || cfs_ms_inode_get(t, ino, &in))
		return false;
	*ret = demand_of(&in);
	return true;
}

/* No lease is recalled when a conversion is undone, or when a file is charged to another of its names. */
static bool may_change_account(struct cfs_tx *t, uint64_t ino)
{
	struct cfs_inode in;

	return !cfs_ms_inode_get(t, ino, &in) &&
	       ((in.nlink && !in.parent) ||
		(in.volume && in.volume == cfs_ms_volumes(t)->converting));
}

uint32_t cfs_meta_policy(struct cfs_meta *m, uint64_t ino)
{
	const struct cfs_volumes_state *s = &m->st.volumes;
	struct cfs_volume volume;
	struct cfs_demand demand;
	struct cfs_tx *t;
	bool limited;

	if ((!cfs_meta_has_limits(m) && !s->trash_volumes) || !cfs_meta_account(m, ino, &demand) ||
	    cfs_ms_state_rd(m, &t) || cfs_ms_volume_get(t, demand.account.volume, &volume) < 0)
		return 0;
	limited = (demand.account.dir == ino && volume.owner_limits) ||
		  cfs_meta_limits(m, &demand.account, NULL, 0) ||
		  (s->limits && may_change_account(t, ino));
	return (limited ? CFS_V_LIMITED : 0) | (volume.trash_on ? CFS_V_TRASH : 0);
}

/* ---- data ---- */

struct growth {
	const struct cfs_inode *in;
	uint64_t bytes;
	uint64_t last_off, last_end; /* neighbouring ranges can share a block */
};

/* Adds the blocks of a range that the file lacks. What cannot be read counts as a hole. */
static void add_range(struct cfs_tx *t, struct growth *g, uint64_t off, uint64_t len)
{
	const uint64_t unit = cfs_alloc_unit(g->in->flags);
	struct cfs_ext e[EXTENT_BATCH_FULL];
	uint64_t end;
	unsigned n;

	if (off > CFS_FILE_SIZE_MAX || len > CFS_FILE_SIZE_MAX - off)
		return;
	end = cfs_align_up(off + len, unit);
	off = cfs_align_down(off, unit);
	if (off >= g->last_off)
		off = cfs_max(off, g->last_end);
	g->last_off = cfs_min(off, end - unit);
	g->last_end = end;
	off = cfs_max(off, cfs_align_up(g->in->inline_len, unit));
	while (off < end && g->in->n_extents &&
	       !cfs_ms_ext_collect(t, g->in->map, off, end, e, EXTENT_BATCH, &n) && n) {
		for (unsigned i = 0; i < n; i++) {
			g->bytes += cfs_max(cfs_align_down(e[i].off, unit), off) - off;
			off = cfs_max(off, cfs_align_up(e[i].off + e[i].len, unit));
		}
	}
	g->bytes += off < end ? end - off : 0;
}

static uint64_t inline_growth(const struct cfs_inode *in, uint64_t off, uint64_t len)
{
	uint64_t end, bytes;

	if (ckd_add(&end, off, len) || end > CFS_INLINE_MAX)
		end = CFS_INLINE_MAX;
	bytes = cfs_align_up(end, cfs_alloc_unit(in->flags));
	return bytes > in->alloc ? bytes - in->alloc : 0;
}

bool cfs_meta_commit_demand(struct cfs_meta *m, const struct cfs_commit_item *item,
			    const uint8_t *extents, struct cfs_demand *ret)
{
	const uint32_t flags = cfs_le32_to_cpu(item->flags),
		       len = cfs_le32_to_cpu(item->inline_len);
	struct cfs_inode in;
	struct growth g = { .in = &in };
	struct cfs_tx *t;
	uint64_t base;

	if (cfs_ms_state_rd(m, &t) || cfs_ms_inode_get(t, cfs_le64_to_cpu(item->ino), &in) ||
	    !S_ISREG(in.mode))
		return false;
	base = flags & CFS_CI_APPEND ? in.size : 0;
	if (flags & CFS_CI_PATCH)
		g.bytes = inline_growth(
			&in, flags & CFS_CI_APPEND ? base : cfs_le64_to_cpu(item->size), len);
	else if (flags & CFS_CI_INLINE)
		g.bytes = inline_growth(&in, 0, len);
	for (uint32_t i = 0; i < cfs_le32_to_cpu(item->n_extents); i++) {
		struct cfs_extent e;
		uint64_t off;

		cfs_copy_elem(&e, extents, i);
		if (!ckd_add(&off, base, cfs_le64_to_cpu(e.file_off)))
			add_range(t, &g, off, cfs_le32_to_cpu(e.len));
	}
	*ret = demand_of(&in);
	ret->bytes = g.bytes;
	return g.bytes;
}

static void fallocate_demand(struct cfs_tx *t, const uint8_t *body, uint32_t len,
			     struct cfs_demand *ret)
{
	struct cfs_fallocate_req req;
	struct cfs_inode in;
	struct growth g = { .in = &in };

	if (cfs_ms_req_fixed(body, len, &req, sizeof(req)) ||
	    cfs_le32_to_cpu(req.mode) & ~(uint32_t)(FALLOC_FL_KEEP_SIZE | FALLOC_FL_ZERO_RANGE) ||
	    cfs_ms_inode_get(t, cfs_le64_to_cpu(req.ino), &in) || !S_ISREG(in.mode) || !req.len)
		return;
	add_range(t, &g, cfs_le64_to_cpu(req.off), cfs_le64_to_cpu(req.len));
	*ret = demand_of(&in);
	ret->bytes = g.bytes;
}

static void copy_demand(struct cfs_tx *t, const uint8_t *body, uint32_t len, struct cfs_demand *ret)
{
	struct cfs_ext *e = t->m->ext_buf;
	struct cfs_inode src, dst;
	struct growth g = { .in = &dst };
	struct cfs_copy_req req;
	struct cfs_view view;
	uint64_t ino, from, to, end;
	unsigned n = 0;

	if (cfs_ms_req_fixed(body, len, &req, sizeof(req)) ||
	    cfs_ms_inode_get(t, cfs_le64_to_cpu(req.dst), &dst) || !S_ISREG(dst.mode))
		return;
	ino = cfs_le64_to_cpu(req.src);
	from = cfs_le64_to_cpu(req.src_off);
	to = cfs_le64_to_cpu(req.dst_off);
	if (cfs_ms_view_enter(t, &ino, &view) || cfs_ms_inode_get(t, ino, &src) ||
	    from >= src.size) {
		cfs_ms_view_leave(t);
		return;
	}
	end = from + cfs_min(src.size - from, req.len ? cfs_le64_to_cpu(req.len) : UINT64_MAX);
	(void)cfs_ms_ext_read(t, &src, from, end, e, CFS_META_COPY_EXT_MAX, &n);
	cfs_ms_view_leave(t);
	if (src.inline_len > from)
		g.bytes = inline_growth(&dst, to, cfs_min(end, (uint64_t)src.inline_len) - from);
	for (unsigned i = 0; i < n; i++) {
		const uint64_t off = cfs_max(e[i].off, from);

		if (!(e[i].flags & CFS_EXT_UNWRITTEN))
			add_range(t, &g, to + off - from, cfs_min(e[i].off + e[i].len, end) - off);
	}
	*ret = demand_of(&dst);
	ret->bytes = g.bytes;
}

/* ---- inodes ---- */

static void new_inode(struct cfs_tx *t, uint64_t ino, const struct cfs_cred *cred,
		      struct cfs_demand *ret)
{
	struct cfs_inode dir;

	if (cfs_ms_inode_get(t, ino, &dir) || !S_ISDIR(dir.mode))
		return;
	ret->account =
		(struct cfs_account){ dir.ino, dir.volume, cfs_le32_to_cpu(cred->uid),
				      dir.mode & S_ISGID ? dir.gid : cfs_le32_to_cpu(cred->gid) };
	ret->inodes = 1;
}

static void mknode_demand(struct cfs_tx *t, const uint8_t *body, uint32_t len,
			  struct cfs_demand *ret)
{
	struct cfs_mknode_req req;
	const char *name, *target;
	struct cfs_dent d;

	if (!cfs_ms_req_mknode(body, len, &req, &name, &target) &&
	    cfs_ms_dent_find(t, cfs_le64_to_cpu(req.dir), name, cfs_le32_to_cpu(req.name_len), &d))
		new_inode(t, cfs_le64_to_cpu(req.dir), &req.cred, ret);
}

static void whiteout_demand(struct cfs_tx *t, const uint8_t *body, uint32_t len,
			    struct cfs_demand *ret)
{
	struct cfs_rename_req req;
	const char *from, *to;
	struct cfs_cred cred;

	if (!cfs_ms_req_rename(body, len, &req, &from, &to, &cred) &&
	    cfs_le32_to_cpu(req.flags) & RENAME_WHITEOUT)
		new_inode(t, cfs_le64_to_cpu(req.old_dir), &cred, ret);
}

static void chown_demand(struct cfs_tx *t, const uint8_t *body, uint32_t len,
			 struct cfs_demand *ret)
{
	struct cfs_setattr_req req;
	struct cfs_inode in;

	if (cfs_ms_req_fixed(body, len, &req, sizeof(req)) ||
	    cfs_ms_inode_get(t, cfs_le64_to_cpu(req.ino), &in) ||
	    !cfs_ms_chown_is_limited(t, &req, &in, &ret->account))
		return;
	ret->bytes = cfs_ms_charged_bytes(&in);
	ret->inodes = 1;
}

/* @in has been changed, but still has its old charge. */
static void metadata_demand(const struct cfs_tx *t, const struct cfs_inode *in,
			    struct cfs_demand *ret)
{
	const uint32_t blocks = cfs_ms_meta_blocks(t, in);

	ret->account = (struct cfs_account){ in->home, in->volume, in->uid, in->gid };
	if (blocks > in->meta_blocks)
		ret->bytes = (uint64_t)(blocks - in->meta_blocks) * CFS_ALLOC_BLOCK;
}

static void link_demand(struct cfs_tx *t, const uint8_t *body, uint32_t len, struct cfs_demand *ret)
{
	struct cfs_link_req req;
	struct cfs_inode in;
	const char *name;

	if (cfs_ms_req_link(body, len, &req, &name) ||
	    cfs_ms_inode_get(t, cfs_le64_to_cpu(req.ino), &in))
		return;
	in.nlink++;
	metadata_demand(t, &in, ret);
}

static void xattr_demand(struct cfs_tx *t, const uint8_t *body, uint32_t len,
			 struct cfs_demand *ret)
{
	struct cfs_setxattr_req req;
	const uint8_t *value;
	struct cfs_inode in;
	const char *name;
	struct cfs_key k;
	uint32_t name_len;
	MDB_val old;
	bool exists;

	if (cfs_ms_req_setxattr(body, len, &req, &name, &value) ||
	    cfs_le32_to_cpu(req.flags) & CFS_XATTR_REMOVE ||
	    cfs_ms_inode_get(t, cfs_le64_to_cpu(req.ino), &in))
		return;
	name_len = cfs_le32_to_cpu(req.name_len);
	if (cfs_ms_xattr_name_check(name, name_len))
		return;
	cfs_key_xattr(&k, in.ino, name, name_len);
	exists = !cfs_ms_db_get(t, &k, &old);
	cfs_ms_xattr_resized(t, &in, exists ? old.mv_size : 0, cfs_le32_to_cpu(req.value_len));
	in.n_xattrs += !exists;
	in.xattr_list_len += exists ? 0 : name_len + 1;
	metadata_demand(t, &in, ret);
}

static void control_demand(struct cfs_tx *t, const uint8_t *body, uint32_t len,
			   struct cfs_demand *ret)
{
	struct cfs_volume_call call;
	struct cfs_trash_entry entry;
	struct cfs_inode dir, in;
	struct cfs_totals total;
	uint64_t volume;

	if (cfs_ms_req_volume(body, len, &call) || cfs_ms_live_dir(t, call.ino, &dir))
		return;
	*ret = demand_of(&dir);
	if (!call.caller.privileged) {
		ret->account.uid = call.caller.uid;
		ret->account.gid = call.caller.gid;
	}
	ret->inodes = call.action == CFS_CONTROL_NEW_VOLUME;
	ret->verify = call.action == CFS_CONTROL_CLONE_FINISH;
	if (call.action == CFS_CONTROL_CLONE && !cfs_ms_clone_size(t, call.source, &in, &total)) {
		ret->account.gid = CFS_NO_OWNER; /* the copies may keep their groups */
		ret->bytes = total.v[CFS_TOTAL_BYTES];
		ret->inodes = total.v[CFS_TOTAL_FILES] + total.v[CFS_TOTAL_DIRS];
	} else if (call.action == CFS_CONTROL_UNDELETE &&
		   !cfs_ms_trash_find(t, &call, &volume, &entry) && !entry.link &&
		   !cfs_ms_inode_get_any(t, entry.ino, &in)) {
		ret->account.uid = in.uid;
		ret->account.gid = in.gid;
		ret->bytes = cfs_ms_charged_bytes(&in);
		ret->inodes = 1;
	} else if (call.action == CFS_CONTROL_ROLLBACK) {
		cfs_ms_rollback_demand(t, &call, ret);
	} else if (call.action == CFS_CONTROL_MIRROR) {
		cfs_ms_mirror_demand(t, &call, ret);
	}
}

bool cfs_meta_demand(struct cfs_meta *m, uint16_t opcode, const void *body, uint32_t len,
		     struct cfs_demand *ret)
{
	static void (*const rules[])(struct cfs_tx *, const uint8_t *, uint32_t,
				     struct cfs_demand *) = {
		[CFS_OP_SETATTR] = chown_demand,       [CFS_OP_MKNODE] = mknode_demand,
		[CFS_OP_RENAME] = whiteout_demand,     [CFS_OP_COPY] = copy_demand,
		[CFS_OP_FALLOCATE] = fallocate_demand, [CFS_OP_CONTROL] = control_demand,
		[CFS_OP_LINK] = link_demand,	       [CFS_OP_SETXATTR] = xattr_demand,
	};
	struct cfs_tx *t;

	*ret = (struct cfs_demand){ .bytes = 0 };
	if (opcode == CFS_LOG_ROLLBACK && !cfs_ms_state_rd(m, &t))
		cfs_ms_rollback_action_demand(t, body, len, ret);
	else if (opcode < CFS_ARRAY_SIZE(rules) && rules[opcode] && !cfs_ms_state_rd(m, &t))
		rules[opcode](t, body, len, ret);
	return ret->bytes || ret->inodes || ret->verify;
}
