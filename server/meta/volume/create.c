// SPDX-License-Identifier: MIT
/* create.c - directories that are volumes from the start, by request or automatically. */
#include "server/meta/volume/volume_i.h"

uint32_t cfs_ms_auto_depth(const struct cfs_inode *dir)
{
	const uint32_t depth = (dir->flags & CFS_IF_DEPTH_MASK) >> CFS_IF_DEPTH_SHIFT;

	return dir->flags & CFS_IF_AUTO_VOLUMES ? cfs_max(depth, 1u) : 0;
}

static uint32_t depth_flags(uint32_t depth)
{
	return CFS_IF_AUTO_VOLUMES | depth << CFS_IF_DEPTH_SHIFT;
}

uint32_t cfs_ms_inherited_depth(const struct cfs_inode *dir)
{
	const uint32_t depth = cfs_ms_auto_depth(dir);

	return depth > 1 ? depth_flags(depth - 1) : 0;
}

int cfs_ms_user_may_add_volume(struct cfs_tx *t, uint32_t uid)
{
	const int rc = uid ? cfs_ms_owned_below(t, CFS_OWNED_VOLUME, uid, CFS_USER_VOLUMES_MAX) : 0;

	return rc == EMLINK ? EDQUOT : rc;
}

int cfs_ms_volume_made(struct cfs_tx *t, const struct cfs_inode *root,
		       const struct cfs_dir_settings *parent)
{
	const int rc = root->uid && root->flags & CFS_IF_VOLUME ?
			       cfs_ms_owned_add(t, CFS_OWNED_VOLUME, root->uid, root->ino) :
			       0;

	return rc ? rc : cfs_ms_limit_new_volume(t, root->ino, parent);
}

/* EDQUOT if the directory has a default quota. */
static int without_default_quota(struct cfs_tx *t, const struct cfs_inode *dir)
{
	struct cfs_dir_settings settings;
	const int rc = cfs_ms_settings_get(t, dir->ino, &settings);

	return !rc && cfs_has_default_quota(&settings) ? EDQUOT : rc;
}

int cfs_ms_may_adopt(struct cfs_tx *t, const struct cfs_inode *dir, const struct cfs_inode *in)
{
	const int rc = dir->flags & CFS_IF_AUTO_VOLUMES && S_ISDIR(in->mode) &&
				       !(in->flags & (CFS_IF_VOLUME | CFS_IF_JUNCTION)) ?
			       without_default_quota(t, dir) :
			       0;

	return rc == EDQUOT ? EXDEV : rc;
}

/* Beyond a limit, an automatic volume becomes a plain directory, which gets the default quota too. */
static int flag_volume(struct cfs_tx *t, const struct cfs_inode *dir, struct cfs_inode *in)
{
	const bool may_be_plain = !t->makes_volume && t->m->st.level >= CFS_LEVEL_5;
	const int rc = t->makes_volume ? 0 : cfs_ms_user_may_add_volume(t, in->uid);

	if (rc < 0)
		return rc;
	if (rc)
		return may_be_plain ? 0 : without_default_quota(t, dir);
	if (cfs_ms_volumes(t)->volumes >= CFS_VOLUMES_MAX)
		return may_be_plain ? 0 : EMLINK;
	in->flags |= CFS_IF_VOLUME;
	return 0;
}

int cfs_ms_classify_subdir(struct cfs_tx *t, const struct cfs_inode *dir, struct cfs_inode *in)
{
	uint64_t job;
	int rc;

	if (!t->remote_root && !t->makes_volume && !(dir->flags & CFS_IF_AUTO_VOLUMES))
		return 0;
	rc = cfs_ms_unless_moving(t, dir->volume, EBUSY);
	if (rc)
		return rc;
	rc = cfs_ms_may_nest(t, dir);
	if (rc) /* an automatic volume becomes a plain directory */
		return rc < 0 || t->remote_root || t->makes_volume ? rc : 0;
	if (t->remote_root) {
		in->flags |= CFS_IF_JUNCTION;
		in->size = t->remote_root;
		return 0;
	}
	rc = cfs_ms_container_of(t, dir->ino, &job);
	if (rc != ENOENT) /* a volume could stall the removal of that tree */
		return rc;
	if (!(in->flags & CFS_IF_AUTO_VOLUMES)) /* a restored directory keeps its own depth */
		in->flags |= cfs_ms_inherited_depth(dir);
	return flag_volume(t, dir, in);
}

int cfs_ms_volume_nest(struct cfs_tx *t, const struct cfs_inode *dir, struct cfs_inode *root)
{
	struct cfs_volume outer;
	const int rc = cfs_ms_optional(cfs_ms_volume_get(t, dir->volume, &outer));

	if (rc)
		return rc;
	outer.nowsync = cfs_ms_inherits_nowsync(t, dir, &outer);
	return cfs_ms_volume_begin(t, &outer, root);
}

uint32_t cfs_ms_new_volume_mode(const struct cfs_tx *t, const struct cfs_volume_call *call)
{
	return call->args.new_volume.is_private && t->m->st.level >= CFS_LEVEL_6 ? S_IRWXU :
										   ACCESSPERMS;
}

int cfs_ms_mkdir(struct cfs_tx *t, const struct cfs_volume_call *call)
{
	const struct cfs_mknode_req req = {
		.dir = cfs_cpu_to_le64(call->ino),
		.cred = { .uid = cfs_cpu_to_le32(call->caller.uid),
			  .gid = cfs_cpu_to_le32(call->caller.gid),
			  .umask = cfs_cpu_to_le32((uint32_t)call->args.new_volume.umask) },
		.mode = cfs_cpu_to_le32(S_IFDIR | cfs_ms_new_volume_mode(t, call)),
		.name_len = cfs_cpu_to_le32(call->name_len),
	};
	uint8_t body[sizeof(req) + CFS_NAME_MAX];

	CFS_ASSERT(call->name_len <= CFS_NAME_MAX);
	memcpy(body, &req, sizeof(req));
	memcpy(body + sizeof(req), call->name, call->name_len);
	return cfs_ms_op_mknode(t, body, (uint32_t)sizeof(req) + call->name_len);
}

bool cfs_ms_makes_clone_volume(struct cfs_tx *t, const struct cfs_volume_call *call)
{
	struct cfs_inode dir;

	return call->action == CFS_CONTROL_NEW_VOLUME && call->args.new_volume.for_clone &&
	       t->m->st.level >= CFS_LEVEL_6 && !cfs_ms_live_dir(t, call->ino, &dir) &&
	       dir.flags & CFS_IF_AUTO_VOLUMES;
}

int cfs_ms_control_new_volume(struct cfs_tx *t, const struct cfs_volume_call *call,
			      struct cfs_inode *dir, union cfs_control_rep *rep)
{
	struct cfs_dent d;
	int rc = cfs_ms_may_add(t, call, dir, &d);

	if (!rc && !t->remote_root && cfs_ms_makes_clone_volume(t, call))
		rc = cfs_ms_user_may_add_volume(t, call->caller.uid);
	if (rc)
		return rc;
	if (!t->remote_root && call->args.new_volume.shard != CFS_VOLUME_ANY_SHARD &&
	    call->args.new_volume.shard != t->m->shard)
		return EBUSY;
	t->makes_volume = true;
	rc = cfs_ms_mkdir(t, call);
	t->makes_volume = false;
	if (!rc)
		rep->new_volume.root = cfs_cpu_to_le64(cfs_get_le64(t->rep));
	return rc;
}

static int set_automatic(struct cfs_tx *t, struct cfs_inode *dir, uint32_t flags)
{
	const int rc = cfs_ms_inode_may_change(dir);

	if (rc)
		return rc;
	dir->flags = (dir->flags & ~CFS_IF_AUTOMATIC) | flags;
	cfs_ms_inode_touch(t, dir);
	return cfs_ms_inode_put(t, dir);
}

int cfs_ms_control_auto(struct cfs_tx *t, const struct cfs_volume_call *call, struct cfs_inode *dir,
			union cfs_control_rep *rep)
{
	(void)rep;
	return set_automatic(t, dir, call->args.auto_volumes.enable ? CFS_IF_AUTO_VOLUMES : 0);
}

int cfs_ms_control_auto_depth(struct cfs_tx *t, const struct cfs_volume_call *call,
			      struct cfs_inode *dir, union cfs_control_rep *rep)
{
	const uint64_t depth = call->args.auto_depth.depth;

	(void)rep;
	if (depth < 2 || depth > CFS_AUTO_DEPTH_MAX)
		return EINVAL;
	return set_automatic(t, dir, depth_flags((uint32_t)depth));
}
