// SPDX-License-Identifier: MIT
/* message.c - see message.h. */
#include "server/cluster/vitals/message.h"

#include "rpc/codec.h"

#include <errno.h>

uint32_t cfs_vitals_encode(const struct cfs_vitals_msg *msg, uint8_t out[sizeof(*msg)])
{
	const struct cfs_vitals_head *head = &msg->head;
	struct cfs_builder b;

	cfs_builder_init(&b, out, sizeof(*msg));
	cfs_put_struct(&b, head);
	cfs_put(&b, msg->drives, cfs_le16_to_cpu(head->n_drives) * sizeof(msg->drives[0]),
		"drives");
	cfs_put(&b, msg->links, cfs_le16_to_cpu(head->n_links) * sizeof(msg->links[0]), "links");
	cfs_put(&b, msg->unreached, cfs_le16_to_cpu(head->n_unreached) * sizeof(cfs_le32), "nodes");
	CFS_ASSERT(cfs_builder_ok(&b) == 0);
	return (uint32_t)b.len;
}

int cfs_vitals_decode(const void *body, uint32_t len, struct cfs_vitals_msg *ret)
{
	struct cfs_cursor c;
	size_t n_drives, n_links, n_unreached;

	cfs_cursor_init(&c, body, len);
	cfs_take_struct(&c, &ret->head);
	if (c.err)
		return -EPROTO;
	n_drives = cfs_le16_to_cpu(ret->head.n_drives);
	n_links = cfs_le16_to_cpu(ret->head.n_links);
	n_unreached = cfs_le16_to_cpu(ret->head.n_unreached);
	if (n_drives > CFS_VITALS_DRIVES_MAX || n_links > CFS_VITALS_LINKS_MAX ||
	    n_unreached > CFS_VITALS_UNREACHED_MAX)
		return -EPROTO;
	cfs_take_copy(&c, ret->drives, n_drives * sizeof(ret->drives[0]), "drives");
	cfs_take_copy(&c, ret->links, n_links * sizeof(ret->links[0]), "links");
	cfs_take_copy(&c, ret->unreached, n_unreached * sizeof(cfs_le32), "nodes");
	return cfs_cursor_end(&c);
}
