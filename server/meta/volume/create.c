// SPDX-License-Identifier: MIT
/* create.c - directories that are volumes from the start, by request or automatically. */
#include "server/meta/volume/volume_i.h"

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

/* A plain directory will do, unless it would evade the default quota. */
static int without_volume(struct cfs_tx *t, const struct cfs_inode *dir)
{
	struct cfs_dir_settings settings;
	const int rc = cfs_ms_settings_get(t, dir->ino, &settings);

	return !rc && (settings.default_bytes || settings.default_inodes) ? EDQUOT : rc;
}

int cfs_ms_may_adopt(struct cfs_tx *t, const struct cfs_inode *dir, const struct cfs_inode *in)
{
	const int rc = dir->flags & CFS_IF_AUTO_VOLUMES && S_ISDIR(in->mode) &&
				       !(in->flags & CFS_IF_VOLUME) ?
			       without_volume(t, dir) :
			       0;

	return rc == EDQUOT ? EXDEV : rc;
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
	rc = t->makes_volume ? 0 : cfs_ms_user_may_add_volume(t, in->uid);
	if (rc)
		return rc < 0 ? rc : without_volume(t, dir);
	in->flags |= CFS_IF_VOLUME;
	return cfs_ms_volumes(t)->volumes < CFS_VOLUMES_MAX ? 0 : EMLINK;
}

int cfs_ms_volume_nest(struct cfs_tx *t, const struct cfs_inode *dir, struct cfs_inode *root)
{
	struct cfs_volume outer;
	const int rc = cfs_ms_optional(cfs_ms_volume_get(t, dir->volume, &outer));

	if (rc)
		return rc;
	outer.nowsync = cfs_ms_inherits_nowsync(dir, &outer);
	return cfs_ms_volume_begin(t, &outer, root);
}

int cfs_ms_mkdir(struct cfs_tx *t, const struct cfs_volume_call *call)
{
	const struct cfs_mknode_req req = {
		.dir = cfs_cpu_to_le64(call->ino),
		.cred = { .uid = cfs_cpu_to_le32(call->caller.uid),
			  .gid = cfs_cpu_to_le32(call->caller.gid),
			  .umask = cfs_cpu_to_le32((uint32_t)call->args.new_volume.umask) },
		.mode = cfs_cpu_to_le32(S_IFDIR | ACCESSPERMS),
		.name_len = cfs_cpu_to_le32(call->name_len),
	};
	uint8_t body[sizeof(req) + CFS_NAME_MAX];

	CFS_ASSERT(call->name_len <= CFS_NAME_MAX);
	memcpy(body, &req, sizeof(req));
	memcpy(body + sizeof(req), call->name, call->name_len);
	return cfs_ms_op_mknode(t, body, (uint32_t)sizeof(req) + call->name_len);
}

int cfs_ms_control_new_volume(struct cfs_tx *t, const struct cfs_volume_call *call,
			      struct cfs_inode *dir, union cfs_control_rep *rep)
{
	struct cfs_dent d;
	int rc = cfs_ms_may_add(t, call, dir, &d);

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

int cfs_ms_control_auto(struct cfs_tx *t, const struct cfs_volume_call *call, struct cfs_inode *dir,
			union cfs_control_rep *rep)
{
	const int rc = cfs_ms_inode_may_change(dir);

	(void)rep;
	if (rc)
		return rc;
	dir->flags = (dir->flags & ~CFS_IF_AUTO_VOLUMES) |
		     (call->args.auto_volumes.enable ? CFS_IF_AUTO_VOLUMES : 0);
	cfs_ms_inode_touch(t, dir);
	return cfs_ms_inode_put(t, dir);
}
