/* SPDX-License-Identifier: MIT */
/* tcp_packets.h - a socket's packet counts. They need linux/tcp.h, which excludes netinet/tcp.h. */
#ifndef CFS_NET_TCP_PACKETS_H
#define CFS_NET_TCP_PACKETS_H

#include "net/net.h"

/* Zeros on error. A retransmission that the receiver has reported as a duplicate is no loss. */
struct cfs_packet_counts cfs_tcp_packets(int fd);

#endif
