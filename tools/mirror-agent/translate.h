/* SPDX-License-Identifier: MIT */
/* translate.h - applies identity maps to a page: owners, groups, ACLs and capabilities. Pure. */
#ifndef CFS_MIRROR_TRANSLATE_H
#define CFS_MIRROR_TRANSLATE_H

#include "mirror_config/idmap.h"
#include "tools/mirror-agent/page.h"

struct cfs_translation {
	const struct cfs_idmap *uids, *gids;
	unsigned from_side;
	/* Set by a failure: */
	uint64_t ino; /* in the sender's snapshot */
	const char *what; /* such as "owner" */
	uint32_t id;
	bool is_group;
};

/* What the shard must know to omit everything that cannot be translated. */
void cfs_translate_ids(const struct cfs_translation *t, struct cfs_diff_ids *ret_ids);

/*
 * Writes the translated page to @to, which has CFS_PAGE_BYTES_MAX bytes. Returns its length; -ENOENT
 * for an unmapped ID that the shard has not omitted; -EINVAL for a malformed xattr; or -EMSGSIZE.
 */
int cfs_translate_page(struct cfs_translation *t, const struct cfs_page *page, uint8_t *to);

#endif
