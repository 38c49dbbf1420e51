// SPDX-License-Identifier: MIT
/* links.c - see links.h. */
#include "server/node/links.h"

#include "server/node/node_i.h"

static const char *use_of(const struct cfs_member_conn *nc)
{
	switch (nc->role) {
	case CFS_ROLE_CALLBACK:
		return "callback";
	case CFS_ROLE_ADMIN:
		return "admin";
	case CFS_ROLE_PEER:
		return "peer";
	default:
		return "control";
	}
}

void cfs_node_visit_links(const struct cfs_node *n, cfs_link_visit_fn *visit, void *arg)
{
	struct cfs_list *pos;

	cfs_list_for_each(pos, &n->member.conns) {
		const struct cfs_member_conn *nc =
			cfs_list_entry(pos, struct cfs_member_conn, link);
		const struct cfs_conn *conn = nc->caller.conn;

		if (nc->greeted && conn && conn->net->ops->describe) {
			const struct cfs_link_desc desc = cfs_link_desc(
				conn->net->ops->describe(conn), use_of(nc), conn->peer, conn->who);

			visit(arg, &desc);
		}
	}
	cfs_link_table_visit(cfs_service_links(n->host.service), visit, arg);
}
