// SPDX-License-Identifier: MIT
/* caller.c - the credentials of QUERY and CONTROL, whose permissions no kernel has checked. */
#include "server/meta/volume/volume_i.h"

#include <linux/posix_acl.h>
#include <linux/posix_acl_xattr.h>
#include <unistd.h>

int cfs_ms_req_volume(const uint8_t *body, uint32_t len, struct cfs_volume_call *ret)
{
	struct cfs_volume_req req = { .ino = 0 };
	struct cfs_cursor cur;

	cfs_cursor_init(&cur, body, len);
	cfs_take_struct(&cur, &req);
	*ret = (struct cfs_volume_call){
		.action = (enum cfs_volume_action)cfs_le32_to_cpu(req.action),
		.ino = cfs_le64_to_cpu(req.ino),
		.source = cfs_le64_to_cpu(req.source),
		.args = cfs_volume_args_convert(req.args),
		.caller = { .uid = cfs_le32_to_cpu(req.uid),
			    .gid = cfs_le32_to_cpu(req.gid),
			    .privileged = cfs_le32_to_cpu(req.flags) & CFS_VOLUME_PRIVILEGED,
			    .admin = cfs_le32_to_cpu(req.flags) & CFS_VOLUME_ADMIN,
			    .n_groups = cfs_le32_to_cpu(req.n_groups) },
		.name_len = cfs_le32_to_cpu(req.name_len),
		.polls = cfs_le32_to_cpu(req.flags) & CFS_VOLUME_POLLS,
	};
	ret->caller.groups = cfs_take_array(&cur, ret->caller.n_groups, sizeof(cfs_le32), "groups");
	ret->name = cfs_take(&cur, ret->name_len, "name");
	return cfs_cursor_end(&cur) || ret->caller.n_groups > CFS_VOLUME_GROUPS_MAX ? CFS_E_PROTO :
										      0;
}

bool cfs_ms_in_group(const struct cfs_meta_caller *caller, uint32_t gid)
{
	for (uint32_t i = 0; i < caller->n_groups; i++)
		if (cfs_get_le32(caller->groups + i * sizeof(cfs_le32)) == gid)
			return true;
	return caller->gid == gid;
}

/* For a caller who is not the owner. The mode's group bits are the mask, and named users come first. */
static bool acl_allows(const struct cfs_meta_caller *caller, const struct cfs_inode *in,
		       const MDB_val *acl, uint32_t wanted)
{
	struct posix_acl_xattr_entry entry;
	bool matched = false;

	for (size_t at = sizeof(struct posix_acl_xattr_header); at + sizeof(entry) <= acl->mv_size;
	     at += sizeof(entry)) {
		uint32_t tag, id;
		bool enough;

		memcpy(&entry, (const uint8_t *)acl->mv_data + at, sizeof(entry));
		tag = cfs_le16_to_cpu(entry.e_tag);
		id = tag == ACL_GROUP_OBJ ? in->gid : cfs_le32_to_cpu(entry.e_id);
		enough = !(wanted & ~(cfs_le16_to_cpu(entry.e_perm) & in->mode >> 3));
		if (tag == ACL_USER && id == caller->uid)
			return enough;
		if ((tag != ACL_GROUP_OBJ && tag != ACL_GROUP) || !cfs_ms_in_group(caller, id))
			continue;
		if (enough)
			return true;
		matched = true;
	}
	return !matched && !(wanted & ~in->mode);
}

int cfs_ms_permit(struct cfs_tx *t, const struct cfs_meta_caller *caller,
		  const struct cfs_inode *in, uint32_t wanted)
{
	int rc = ENOENT;
	MDB_val acl;

	if (caller->privileged)
		return 0;
	if (caller->uid == in->uid)
		return wanted & ~(in->mode >> 6) ? EACCES : 0;
	if (in->flags & CFS_IF_ACL && in->mode & S_IRWXG)
		rc = cfs_ms_xattr_get(t, in->ino, CFS_XATTR_ACL_ACCESS, &acl);
	if (rc == ENOENT)
		return wanted & ~(in->mode >> (cfs_ms_in_group(caller, in->gid) ? 3 : 0)) ? EACCES :
											    0;
	return rc ? rc : acl_allows(caller, in, &acl, wanted) ? 0 : EACCES;
}

int cfs_ms_may_add(struct cfs_tx *t, const struct cfs_volume_call *call,
		   const struct cfs_inode *dir, struct cfs_dent *ret_d)
{
	int rc = cfs_ms_dent_name_check(call->name, call->name_len);

	if (!rc)
		rc = cfs_ms_permit(t, &call->caller, dir, W_OK | X_OK);
	if (!rc)
		rc = cfs_ms_inode_may_write(t, dir);
	if (rc == EROFS && call->action == CFS_CONTROL_NEW_VOLUME && call->caller.admin)
		rc = cfs_ms_may_arrange(t, dir, false);
	if (rc)
		return rc;
	rc = cfs_ms_dent_find(t, dir->ino, call->name, call->name_len, ret_d);
	return rc == ENOENT ? (ret_d->cookie ? 0 : ENOSPC) : rc ? rc : EEXIST;
}
