// SPDX-License-Identifier: MIT
/*
 * omit.c - reduces an inode to what a mirror's identity maps can express.
 *
 * The shard does this, because the mode, the ACL and the digest of an inode must agree, and may be in
 * different pages. The agent then only replaces IDs.
 */
#include "server/meta/mirror/diff_i.h"

#include <linux/capability.h>
#include <linux/posix_acl.h>
#include <linux/posix_acl_xattr.h>

#define ALL_RIGHTS (ACL_READ | ACL_WRITE | ACL_EXECUTE)
#define GROUP_SHIFT 3 /* of its rights in a mode */
#define FIRST_ENTRY sizeof(struct posix_acl_xattr_header)
#define ENTRY_BYTES sizeof(struct posix_acl_xattr_entry)

static bool is_mapped(const struct cfs_mapped_ids *ids, uint32_t id)
{
	for (uint64_t i = 0; i < ids->n; i++)
		if (id - ids->ranges[i].first < ids->ranges[i].count)
			return true;
	return !ids->n;
}

/* ---- ACLs ---- */

struct entry {
	uint16_t tag, rights;
	bool omitted;
};

/* Whoever loses an entry is judged by the later ones (acl(5)), so those may grant no more. */
struct ceiling {
	uint16_t groups, others;
	bool omits;
};

static struct entry entry_at(const struct cfs_diff_ids *ids, const MDB_val *acl, size_t at)
{
	struct posix_acl_xattr_entry e;
	uint16_t tag;

	memcpy(&e, (const uint8_t *)acl->mv_data + at, sizeof(e));
	tag = cfs_le16_to_cpu(e.e_tag);
	return (struct entry){ tag, cfs_le16_to_cpu(e.e_perm),
			       (tag == ACL_USER || tag == ACL_GROUP) &&
				       !is_mapped(tag == ACL_USER ? &ids->users : &ids->groups,
						  cfs_le32_to_cpu(e.e_id)) };
}

/* With @loses_group, the members of the file's group lose their entry too. */
static struct ceiling ceiling_of(const struct cfs_diff_ids *ids, const MDB_val *acl,
				 bool loses_group)
{
	struct ceiling c = { ALL_RIGHTS, ALL_RIGHTS, false };

	for (size_t at = FIRST_ENTRY; at + ENTRY_BYTES <= acl->mv_size; at += ENTRY_BYTES) {
		const struct entry e = entry_at(ids, acl, at);

		c.omits |= e.omitted;
		if (e.omitted && e.tag == ACL_USER)
			c.groups &= e.rights;
		if (e.omitted || (loses_group && e.tag == ACL_GROUP_OBJ) ||
		    ((c.omits || loses_group) && e.tag == ACL_MASK))
			c.others &= e.rights;
	}
	return c;
}

static size_t reduce_acl(const struct cfs_diff_ids *ids, const MDB_val *acl, bool loses_group,
			 uint8_t *to)
{
	const struct ceiling c = ceiling_of(ids, acl, loses_group);
	size_t len = cfs_min(FIRST_ENTRY, acl->mv_size);

	memcpy(to, acl->mv_data, len);
	for (size_t at = FIRST_ENTRY; at + ENTRY_BYTES <= acl->mv_size; at += ENTRY_BYTES) {
		const struct entry e = entry_at(ids, acl, at);
		const uint16_t most = e.tag == ACL_GROUP_OBJ || e.tag == ACL_GROUP ? c.groups :
				      e.tag == ACL_OTHER			   ? c.others :
										     ALL_RIGHTS;
		const cfs_le16 rights = cfs_cpu_to_le16(e.rights & most);

		if (e.omitted)
			continue;
		memcpy(to + len, (const uint8_t *)acl->mv_data + at, ENTRY_BYTES);
		memcpy(to + len + offsetof(struct posix_acl_xattr_entry, e_perm), &rights,
		       sizeof(rights));
		len += ENTRY_BYTES;
	}
	return len;
}

static int examine_acl(struct cfs_tx *t, const struct cfs_diff_ids *ids, uint64_t ino,
		       const char *name, bool loses_group, struct ceiling *ret)
{
	MDB_val acl;
	const int rc = cfs_ms_xattr_get(t, ino, name, &acl);

	*ret = ceiling_of(ids, rc ? &(MDB_val){ 0, NULL } : &acl, loses_group);
	return cfs_ms_optional(rc);
}

/* ---- capabilities ---- */

/* Revisions before 3 imply the root ID 0; see capabilities(7). */
static bool keeps_capability(const struct cfs_diff_ids *ids, const MDB_val *v)
{
	struct vfs_ns_cap_data caps = { .rootid = 0 };

	if (v->mv_size != XATTR_CAPS_SZ_1 && v->mv_size != XATTR_CAPS_SZ_2 &&
	    v->mv_size != XATTR_CAPS_SZ_3)
		return !ids->users.n;
	memcpy(&caps, v->mv_data, v->mv_size);
	return is_mapped(&ids->users, cfs_le32_to_cpu(caps.rootid));
}

/* ---- inodes ---- */

static int omit_from_xattrs(struct cfs_tx *t, const struct cfs_diff_ids *ids, struct cfs_inode *in,
			    uint32_t *omissions)
{
	struct ceiling access, inherited;
	MDB_val v;
	int rc = examine_acl(t, ids, in->ino, CFS_XATTR_ACL_ACCESS, *omissions & CFS_OMIT_GROUP,
			     &access);

	if (!rc)
		rc = examine_acl(t, ids, in->ino, CFS_XATTR_ACL_DEFAULT, false, &inherited);
	if (rc)
		return rc;
	if (access.omits || inherited.omits)
		*omissions |= CFS_OMIT_ACL;
	in->mode &= ~(uint32_t)S_IRWXO | access.others;
	rc = cfs_ms_xattr_get(t, in->ino, CFS_XATTR_CAPS, &v);
	if (rc || keeps_capability(ids, &v))
		return cfs_ms_optional(rc);
	*omissions |= CFS_OMIT_CAPABILITY;
	in->n_xattrs--;
	in->xattr_list_len -= (uint32_t)sizeof(CFS_XATTR_CAPS);
	return 0;
}

int cfs_ms_omit(struct cfs_tx *t, const struct cfs_diff_ids *ids, struct cfs_inode *in,
		uint32_t *ret_omissions)
{
	*ret_omissions = (is_mapped(&ids->users, in->uid) ? 0 : CFS_OMIT_OWNER) |
			 (is_mapped(&ids->groups, in->gid) ? 0 : CFS_OMIT_GROUP);
	if (*ret_omissions)
		in->mode &= ~(uint32_t)(S_ISUID | S_ISGID);
	if (*ret_omissions & CFS_OMIT_GROUP)
		in->mode &= ~(uint32_t)S_IRWXO | (in->mode & S_IRWXG) >> GROUP_SHIFT;
	return in->n_xattrs ? omit_from_xattrs(t, ids, in, ret_omissions) : 0;
}

static bool has_name(const struct cfs_diff_item *item, const char *name)
{
	return item->name_len == strlen(name) && !memcmp(item->name, name, item->name_len);
}

bool cfs_ms_omit_xattr(struct cfs_tx *t, const struct cfs_diff_ids *ids, uint32_t omissions,
		       struct cfs_diff_item *item)
{
	const bool is_access = has_name(item, CFS_XATTR_ACL_ACCESS);
	const MDB_val v = { item->value_len, (void *)item->value };

	if ((is_access || has_name(item, CFS_XATTR_ACL_DEFAULT)) &&
	    v.mv_size <= sizeof(t->m->xattr_buf)) {
		item->value_len = reduce_acl(ids, &v, is_access && omissions & CFS_OMIT_GROUP,
					     t->m->xattr_buf);
		item->value = t->m->xattr_buf;
	}
	return has_name(item, CFS_XATTR_CAPS) && !keeps_capability(ids, &v);
}
