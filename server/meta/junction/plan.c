// SPDX-License-Identifier: MIT
/*
 * plan.c - decides what a client's request needs from another shard.
 *
 * Nothing is locked while the other shard works. The plan is computed again when the request is
 * applied, and the intent commits only if its digest is unchanged.
 */
#include "base/hash.h"
#include "server/meta/junction/junction_i.h"
#include "server/meta/pack/pack_i.h"
#include "server/meta/volume/slices_i.h"
#include "server/meta/volume/trash_i.h"

_Static_assert(CFS_JUNCTION_DEPTH_MAX + 2 <= CFS_FP_KEYS_MAX, "a key for each ancestor");

/* Checks the depth of a new junction, and below level 5 that no quota applies. @fp may be NULL. */
int cfs_ms_pin_ancestors(struct cfs_tx *t, uint64_t dir, struct cfs_footprint *fp)
{
	struct cfs_dirsum sum;

	for (unsigned depth = 0; dir && dir != CFS_DIR_ANCHORS; dir = sum.up, depth++) {
		const int rc = depth < CFS_JUNCTION_DEPTH_MAX ?
				       cfs_ms_dirsum_get(t, dir, &sum, NULL) :
				       ENAMETOOLONG;

		if (rc)
			return rc;
		if ((sum.limit_bytes || sum.limit_inodes) && t->m->st.level < CFS_LEVEL_5)
			return EXDEV;
		if (fp)
			cfs_ms_fp_key(fp, dir, 0, false);
	}
	return 0;
}

int cfs_meta_pin_ancestors(struct cfs_meta *m, uint64_t dir, struct cfs_footprint *fp)
{
	struct cfs_tx *t;
	const int rc = cfs_ms_state_rd(m, &t);

	return rc ? rc : cfs_ms_pin_ancestors(t, dir, fp);
}

static int may_add(struct cfs_tx *t, const struct cfs_volume_call *call, struct cfs_inode *ret_dir)
{
	struct cfs_dent d;
	int rc = cfs_ms_volumes_ready(t);

	if (!rc)
		rc = cfs_ms_live_dir(t, call->ino, ret_dir);
	if (!rc)
		rc = cfs_ms_may_nest(t, ret_dir);
	return rc ? rc : cfs_ms_may_add(t, call, ret_dir, &d);
}

/* EAGAIN while the path is in doubt. */
static int find_obstacle(struct cfs_tx *t, const struct cfs_volume_call *call,
			 struct cfs_junction_place *ret_place)
{
	bool in_transit = false;
	const int rc = cfs_ms_place_of(t, call->ino, call->name, call->name_len, ret_place) ?:
			       cfs_ms_in_transit(t, call->ino, &in_transit);

	if (in_transit)
		return EAGAIN;
	return rc ? rc : cfs_ms_pin_ancestors(t, call->ino, NULL);
}

int cfs_ms_may_attach(struct cfs_tx *t, uint64_t dir, const char *name, uint32_t len)
{
	const struct cfs_volume_call call = {
		.ino = dir, .caller.privileged = true, .name = name, .name_len = len
	};
	struct cfs_junction_place place;
	struct cfs_inode in;
	const int rc = may_add(t, &call, &in);

	return rc ? rc : find_obstacle(t, &call, &place);
}

bool cfs_meta_may_attach(struct cfs_meta *m, uint64_t dir, const char *name, uint32_t len)
{
	struct cfs_tx *t;

	return !cfs_ms_state_rd(m, &t) && !cfs_ms_may_attach(t, dir, name, len);
}

/* @call is a CFS_CONTROL_NEW_VOLUME. */
static int plan_create(struct cfs_tx *t, const struct cfs_volume_call *call, uint32_t mode,
		       struct cfs_junction_plan *plan)
{
	struct cfs_inode dir, root = { .mode = S_IFDIR | (mode & 07777), .gid = call->caller.gid };
	size_t access_len, default_len;
	enum cfs_snap_policy policy = CFS_SNAP_POLICY_INHERIT;
	struct cfs_dir_settings settings;
	struct cfs_volume outer;
	MDB_val acl = { 0, "" };
	int rc = may_add(t, call, &dir);

	if (!rc)
		rc = cfs_ms_volume_get(t, dir.volume, &outer);
	if (!rc)
		rc = cfs_ms_settings_get(t, dir.ino, &settings);
	if (!rc && cfs_ms_level_3(t))
		rc = cfs_ms_snap_policy(t, dir.ino, &policy);
	if (!rc)
		rc = cfs_ms_inherit(t, &dir, &root, (uint32_t)call->args.new_volume.umask,
				    &access_len, &default_len);
	if (!rc && default_len)
		rc = cfs_ms_xattr_get(t, dir.ino, CFS_XATTR_ACL_DEFAULT, &acl);
	if (rc)
		return rc;
	*plan = (struct cfs_junction_plan){ .kind = CFS_JUNCTION_CREATE,
					    .shard = call->args.new_volume.shard,
					    .limit_bytes = settings.default_bytes,
					    .limit_inodes = settings.default_inodes,
					    .acl = acl.mv_data,
					    .acl_len = (uint32_t)acl.mv_size };
	rc = find_obstacle(t, call, &plan->place);
	if (!rc)
		rc = cfs_ms_quotas_above(t, dir.ino, &plan->quotas);
	if (rc < 0)
		return rc;
	plan->obstacle = (uint32_t)rc;
	plan->seed = (struct cfs_root_seed){
		.mode = cfs_cpu_to_le32(root.mode),
		.uid = cfs_cpu_to_le32(call->caller.uid),
		.gid = cfs_cpu_to_le32(root.gid),
		.flags = cfs_cpu_to_le32(
			(dir.flags & CFS_IF_INHERITED) | cfs_ms_inherited_depth(&dir) |
			(cfs_ms_inherits_nowsync(t, &dir, &outer) ? CFS_IF_NOWSYNC : 0) |
			(cfs_ms_pack_applies(t, dir.ino) ? 0 : CFS_SEED_PACKED) |
			(uint32_t)policy << CFS_SEED_POLICY_SHIFT),
		.trash_seconds = cfs_cpu_to_le64(outer.trash_seconds),
		.trash_on = cfs_cpu_to_le16((uint16_t)outer.trash_on),
		.n_quotas = cfs_cpu_to_le16((uint16_t)plan->quotas.n),
		.path_len = cfs_cpu_to_le32(plan->place.path_len),
	};
	plan->digest = cfs_junction_place_digest(&plan->place) + plan->obstacle;
	plan->digest += plan->limit_bytes + plan->limit_inodes * UINT32_MAX;
	plan->digest = cfs_hash64(&plan->seed, sizeof(plan->seed), plan->digest);
	plan->digest = cfs_hash64(plan->acl, plan->acl_len, plan->digest);
	if (plan->quotas.n)
		plan->digest = cfs_hash64(plan->quotas.dirs, plan->quotas.n * sizeof(cfs_le64),
					  plan->digest);
	return 0;
}

static int plan_mkdir(struct cfs_tx *t, const uint8_t *body, uint32_t len,
		      struct cfs_junction_plan *plan)
{
	struct cfs_volume_call call;
	struct cfs_mknode_req req;
	const char *name, *target;
	struct cfs_inode dir;
	int rc = cfs_ms_req_mknode(body, len, &req, &name, &target);

	if (rc || !S_ISDIR(cfs_le32_to_cpu(req.mode)) || req.target_len)
		return ENOENT;
	rc = cfs_ms_inode_get(t, cfs_le64_to_cpu(req.dir), &dir);
	if (rc || !(dir.flags & CFS_IF_AUTO_VOLUMES))
		return rc ? rc : ENOENT;
	call = (struct cfs_volume_call){
		.ino = dir.ino,
		.args.new_volume.shard = CFS_VOLUME_ANY_SHARD,
		.args.new_volume.umask = cfs_le32_to_cpu(req.cred.umask),
		.caller = { .uid = cfs_le32_to_cpu(req.cred.uid),
			    .gid = cfs_le32_to_cpu(req.cred.gid),
			    .privileged = true },
		.name = name,
		.name_len = cfs_le32_to_cpu(req.name_len),
	};
	return plan_create(t, &call, cfs_le32_to_cpu(req.mode), plan);
}

static int plan_control(struct cfs_tx *t, const uint8_t *body, uint32_t len,
			struct cfs_junction_plan *plan)
{
	struct cfs_volume_call call;

	if (cfs_ms_req_volume(body, len, &call) || call.action != CFS_CONTROL_NEW_VOLUME ||
	    (!cfs_ms_trash_restores_volume(t, &call) && !cfs_ms_makes_clone_volume(t, &call) &&
	     !call.caller.admin))
		return ENOENT;
	return plan_create(t, &call, cfs_ms_new_volume_mode(t, &call), plan);
}

static int plan_seal(struct cfs_tx *t, uint64_t dir, const char *name, uint32_t len,
		     struct cfs_junction_plan *plan)
{
	struct cfs_trash_host host = {};
	struct cfs_junction junction;
	struct cfs_inode in;
	struct cfs_dent d;
	int rc = cfs_ms_dent_name_check(name, len) ?: cfs_ms_dent_find(t, dir, name, len, &d);

	if (!rc)
		rc = cfs_ms_inode_get(t, d.ino, &in);
	if (rc || cfs_ms_junction_error(&in) != EREMOTE)
		return rc ? rc : ENOENT;
	rc = cfs_ms_get_pair(t, CFS_KEY_JUNCTION, cfs_shard_of(in.size), in.size, &junction,
			     sizeof(junction));
	*plan = (struct cfs_junction_plan){ .kind = CFS_JUNCTION_SEAL,
					    .digest = in.ino,
					    .junction = in.ino,
					    .shard = cfs_shard_of(in.size),
					    .life = junction.life,
					    .root = in.size };
	if (!rc)
		rc = cfs_ms_trash_host_of(t, dir, &host);
	plan->trash_seconds = host.seconds;
	plan->trash_terms = host.terms;
	plan->digest += host.seconds + (host.terms << 56);
	return rc;
}

static int plan_rmdir(struct cfs_tx *t, const uint8_t *body, uint32_t len,
		      struct cfs_junction_plan *plan)
{
	struct cfs_unlink_req req;
	const char *name;

	if (!t->m->st.shards.junctions || cfs_ms_req_unlink(body, len, &req, &name) || !req.rmdir)
		return ENOENT;
	return plan_seal(t, cfs_le64_to_cpu(req.dir), name, cfs_le32_to_cpu(req.name_len), plan);
}

/* A directory that replaces a junction removes its volume, as rmdir does. */
static int plan_rename(struct cfs_tx *t, const uint8_t *body, uint32_t len,
		       struct cfs_junction_plan *plan)
{
	const char *old_name, *new_name;
	struct cfs_rename_req req;
	struct cfs_dent moved;
	struct cfs_cred who;
	uint64_t from, to;
	uint32_t old_len;
	int rc;

	if (!t->m->st.shards.junctions || t->m->st.level < CFS_LEVEL_5 ||
	    cfs_ms_req_rename(body, len, &req, &old_name, &new_name, &who) || req.flags)
		return ENOENT;
	from = cfs_le64_to_cpu(req.old_dir);
	to = cfs_le64_to_cpu(req.new_dir);
	old_len = cfs_le32_to_cpu(req.old_len);
	rc = plan_seal(t, to, new_name, cfs_le32_to_cpu(req.new_len), plan);
	if (!rc)
		rc = cfs_ms_dent_name_check(old_name, old_len);
	if (!rc)
		rc = cfs_ms_dent_find(t, from, old_name, old_len, &moved);
	if (rc)
		return rc;
	if (!S_ISDIR(moved.mode) || moved.ino == plan->junction)
		return ENOENT;
	return cfs_ms_may_cross(t, from, to, false);
}

int cfs_ms_junction_plan(struct cfs_tx *t, uint16_t opcode, const uint8_t *body, uint32_t len,
			 struct cfs_junction_plan *ret)
{
	switch (opcode) {
	case CFS_OP_MKNODE:
		return plan_mkdir(t, body, len, ret);
	case CFS_OP_CONTROL:
		return plan_control(t, body, len, ret);
	case CFS_OP_UNLINK:
		return plan_rmdir(t, body, len, ret);
	case CFS_OP_RENAME:
		return plan_rename(t, body, len, ret);
	default:
		return CFS_E_PROTO;
	}
}

bool cfs_meta_junction_plan(struct cfs_meta *m, uint16_t opcode, const void *body, uint32_t len,
			    struct cfs_junction_plan *ret)
{
	struct cfs_tx *t;

	return !cfs_ms_state_rd(m, &t) && !cfs_ms_junction_plan(t, opcode, body, len, ret);
}
