// SPDX-License-Identifier: MIT
/* tcp_packets.c - see tcp_packets.h. */
#include "net/tcp_packets.h"

#include "base/base.h"

#include <linux/tcp.h>
#include <netinet/in.h>

struct cfs_packet_counts cfs_tcp_packets(int fd)
{
	struct tcp_info info = { 0 };
	socklen_t len = sizeof(info);

	if (getsockopt(fd, IPPROTO_TCP, TCP_INFO, &info, &len))
		return (struct cfs_packet_counts){ 0 };
	return (struct cfs_packet_counts){
		.sent = info.tcpi_data_segs_out,
		.lost = info.tcpi_total_retrans -
			cfs_min(info.tcpi_dsack_dups, info.tcpi_total_retrans),
	};
}
