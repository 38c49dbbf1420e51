// SPDX-License-Identifier: MIT
/* check_links.c - no LINK key may count more names than its directory has. */
#include "server/meta/check/check_i.h"

#include <inttypes.h>
#include <stdlib.h>

static int compare(const void *left, const void *right)
{
	const struct cfs_ck_link *a = left, *b = right;

	if (a->ino != b->ino)
		return a->ino < b->ino ? -1 : 1;
	return (a->dir > b->dir) - (a->dir < b->dir);
}

int cfs_ck_link_seen(struct cfs_ck *c, uint64_t ino, uint64_t dir)
{
	struct cfs_ck_link *links =
		cfs_ck_grow(c->links, c->n_links, &c->cap_links, sizeof(*links));

	if (!links)
		return -ENOMEM;
	c->links = links;
	links[c->n_links++] = (struct cfs_ck_link){ ino, dir };
	return 0;
}

int cfs_ck_links(struct cfs_ck *c)
{
	struct cfs_ck_iter it;
	size_t at = 0;
	int rc;

	if (c->n_links)
		qsort(c->links, c->n_links, sizeof(*c->links), compare);
	cfs_ck_iter_init(&it, CFS_KEY_LINK);
	while (!(rc = cfs_ck_iter_next(c, &it))) {
		struct cfs_ck_link key = { 0 };
		uint64_t count = 0, names = 0;

		if (it.key.mv_size == 17 && it.v.mv_size == sizeof(cfs_le64)) {
			key.ino = cfs_key_get_u64(it.key.mv_data, 1);
			key.dir = cfs_key_get_u64(it.key.mv_data, 9);
			count = cfs_get_le64(it.v.mv_data);
		}
		for (; at < c->n_links && compare(&c->links[at], &key) <= 0; at++)
			names += !compare(&c->links[at], &key);
		if (count && count <= names)
			continue;
		cfs_ck_say(c,
			   "inode %" PRIu64 ": %" PRIu64
			   " hard links are recorded in directory %" PRIu64 ", which has %" PRIu64,
			   key.ino, count, key.dir, names);
		rc = cfs_ck_iter_del(c, &it);
		if (rc)
			return rc;
	}
	return rc == ENOENT ? 0 : rc;
}
