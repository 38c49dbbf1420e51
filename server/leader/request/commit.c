// SPDX-License-Identifier: MIT
/* commit.c - the items of a COMMIT as the leader sees them before the log does. */
#include "server/leader/request/request.h"

void commit_first(struct shard_commit *c, const struct shard_op *op)
{
	commit_first_of(c, op->body, op->len);
}

void commit_first_of(struct shard_commit *c, const uint8_t *body, uint32_t len)
{
	struct cfs_commit_req req = { .n = 0 };

	c->len = len;
	cfs_cursor_init(&c->cur, body, len);
	cfs_take_struct(&c->cur, &req);
	c->left = cfs_le32_to_cpu(req.n);
}

bool commit_next(struct shard_commit *c)
{
	c->at = c->len - (uint32_t)c->cur.left;
	if (!c->left || !cfs_take_struct(&c->cur, &c->item))
		return false;
	c->left--;
	cfs_take(&c->cur, cfs_le32_to_cpu(c->item.inline_len), "inline data");
	c->extents = cfs_take_array(&c->cur, cfs_le32_to_cpu(c->item.n_extents),
				    sizeof(struct cfs_extent), "extents");
	if (cfs_le32_to_cpu(c->item.flags) & CFS_CI_WRITEBACK)
		cfs_take_struct(&c->cur, &c->writeback);
	return !c->cur.err;
}
