// SPDX-License-Identifier: MIT
/* tcp_fd.c - access to the TCP net, for rdma_net.c. */
#include "net/tcp_i.h"

int cfs_net_tcp_fd(struct cfs_conn *conn)
{
	return tcp_conn_of(conn)->fd;
}

void cfs_net_tcp_set_no_rdma(struct cfs_net *net, enum cfs_no_rdma reason)
{
	cfs_container_of(net, struct tcp_net, net)->no_rdma = reason;
}
