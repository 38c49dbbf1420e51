// SPDX-License-Identifier: MIT
/* translate.c - see translate.h. */
#include "tools/mirror-agent/translate.h"

#include <errno.h>
#include <linux/capability.h>
#include <linux/posix_acl.h>
#include <linux/posix_acl_xattr.h>
#include <linux/xattr.h>
#include <stdlib.h>

static int map_id(struct cfs_translation *t, const char *what, bool is_group, cfs_le32 *id)
{
	t->what = what;
	t->is_group = is_group;
	t->id = cfs_le32_to_cpu(*id);
	if (!cfs_idmap_translate(is_group ? t->gids : t->uids, t->from_side, &t->id))
		return -ENOENT;
	*id = cfs_cpu_to_le32(t->id);
	return 0;
}

static int map_inode(struct cfs_translation *t, struct cfs_diff_inode *inode)
{
	const uint32_t omissions = cfs_le32_to_cpu(inode->flags) >> CFS_DIFF_OMISSIONS_SHIFT;

	if (omissions & CFS_OMIT_OWNER)
		inode->uid = cfs_cpu_to_le32(CFS_OVERFLOW_ID);
	else if (map_id(t, "owner", false, &inode->uid))
		return -ENOENT;
	if (!(omissions & CFS_OMIT_GROUP))
		return map_id(t, "group", true, &inode->gid);
	inode->gid = cfs_cpu_to_le32(CFS_OVERFLOW_ID);
	return 0;
}

static uint64_t acl_rank(const struct posix_acl_xattr_entry *entry)
{
	return (uint64_t)cfs_le16_to_cpu(entry->e_tag) << 32 | cfs_le32_to_cpu(entry->e_id);
}

static int compare_acl_entries(const void *a, const void *b)
{
	return (acl_rank(a) > acl_rank(b)) - (acl_rank(a) < acl_rank(b));
}

static int map_acl(struct cfs_translation *t, struct posix_acl_xattr_header *acl, size_t len)
{
	struct posix_acl_xattr_entry *entries = (struct posix_acl_xattr_entry *)(acl + 1);
	const size_t n = len / sizeof(*entries);

	t->what = "ACL";
	if (len != sizeof(*acl) + n * sizeof(*entries))
		return -EINVAL;
	for (size_t i = 0; i < n; i++) {
		const uint16_t tag = cfs_le16_to_cpu(entries[i].e_tag);

		if ((tag == ACL_USER && map_id(t, "ACL user", false, &entries[i].e_id)) ||
		    (tag == ACL_GROUP && map_id(t, "ACL group", true, &entries[i].e_id)))
			return -ENOENT;
	}
	qsort(entries, n, sizeof(*entries), compare_acl_entries);
	return 0;
}

/* Revisions before 3 imply the root ID 0; see capabilities(7). The record may grow to @space. */
static int map_capability(struct cfs_translation *t, struct cfs_diff_rec *rec, size_t space)
{
	uint32_t len = cfs_le32_to_cpu(rec->value_len), flags;
	struct vfs_ns_cap_data caps = { .rootid = 0 };
	uint8_t *value = (uint8_t *)(rec + 1);

	t->what = "capability";
	if (len != XATTR_CAPS_SZ_1 && len != XATTR_CAPS_SZ_2 && len != XATTR_CAPS_SZ_3)
		return -EINVAL;
	memcpy(&caps, value, len);
	if (map_id(t, "capability root ID", false, &caps.rootid))
		return -ENOENT;
	flags = cfs_le32_to_cpu(caps.magic_etc) & VFS_CAP_FLAGS_MASK;
	caps.magic_etc =
		cfs_cpu_to_le32(flags | (caps.rootid ? VFS_CAP_REVISION_3 : VFS_CAP_REVISION_2));
	len = caps.rootid ? XATTR_CAPS_SZ_3 : XATTR_CAPS_SZ_2;
	rec->value_len = cfs_cpu_to_le32(len);
	if (cfs_diff_rec_size(rec) > space)
		return -EMSGSIZE;
	memset(value, 0, cfs_diff_rec_size(rec) - sizeof(*rec));
	memcpy(value, &caps, len);
	memcpy(value + len, XATTR_NAME_CAPS, cfs_le16_to_cpu(rec->name_len));
	return 0;
}

static bool is_xattr(const struct cfs_diff_rec *rec, const char *name)
{
	return cfs_le16_to_cpu(rec->kind) == CFS_DIFF_REC_XATTR &&
	       cfs_le16_to_cpu(rec->name_len) == strlen(name) &&
	       !memcmp((const char *)(rec + 1) + cfs_le32_to_cpu(rec->value_len), name,
		       strlen(name));
}

static int map_record(struct cfs_translation *t, struct cfs_diff_rec *rec, size_t space)
{
	void *value = rec + 1;

	t->ino = cfs_le64_to_cpu(rec->other);
	if (cfs_le16_to_cpu(rec->kind) == CFS_DIFF_REC_INODE)
		return map_inode(t, value);
	if (is_xattr(rec, XATTR_NAME_POSIX_ACL_ACCESS) ||
	    is_xattr(rec, XATTR_NAME_POSIX_ACL_DEFAULT))
		return map_acl(t, value, cfs_le32_to_cpu(rec->value_len));
	return t->uids->n && is_xattr(rec, XATTR_NAME_CAPS) ? map_capability(t, rec, space) : 0;
}

static void list_mapped(const struct cfs_idmap *map, unsigned side, struct cfs_mapped_ids *ret)
{
	_Static_assert(CFS_IDMAP_RANGES_MAX == CFS_MAPPED_RANGES_MAX, "all ranges fit");
	*ret = (struct cfs_mapped_ids){ .n = map->n };
	for (unsigned i = 0; i < map->n; i++)
		ret->ranges[i] = (struct cfs_mapped_range){ map->ranges[i].first[side],
							    map->ranges[i].count };
}

void cfs_translate_ids(const struct cfs_translation *t, struct cfs_diff_ids *ret_ids)
{
	list_mapped(t->uids, t->from_side, &ret_ids->users);
	list_mapped(t->gids, t->from_side, &ret_ids->groups);
}

int cfs_translate_page(struct cfs_translation *t, const struct cfs_page *page, uint8_t *to)
{
	size_t len = sizeof(page->span);

	memcpy(to, page->bytes, len);
	for (unsigned i = 0; i < page->n_records; i++) {
		const size_t size = cfs_diff_rec_size(page->records[i]),
			     space = CFS_PAGE_BYTES_MAX - len;
		struct cfs_diff_rec *rec = (struct cfs_diff_rec *)(to + len);
		int rc;

		if (size > space)
			return -EMSGSIZE;
		memcpy(rec, page->records[i], size);
		rc = t->uids->n || t->gids->n ? map_record(t, rec, space) : 0;
		if (rc)
			return rc;
		len += cfs_diff_rec_size(rec);
	}
	return (int)len;
}
