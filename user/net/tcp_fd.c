// SPDX-License-Identifier: MIT
/* tcp_fd.c - the socket of a TCP connection, for a net that wraps the TCP net. */
#include "net/tcp_i.h"

int cfs_net_tcp_fd(struct cfs_conn *conn)
{
	return tcp_conn_of(conn)->fd;
}
