// SPDX-License-Identifier: MIT
/* zerocopy.c - see zerocopy.h. */
#include "net/zerocopy.h"

#include <time.h>
#include <linux/errqueue.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <string.h>
#include <sys/socket.h>

#define RTT_MAX_US 500u

void cfs_zerocopy_start(struct cfs_zerocopy *z, int fd)
{
	struct tcp_info info;
	socklen_t len = sizeof(info);

	z->on = !getsockopt(fd, IPPROTO_TCP, TCP_INFO, &info, &len) &&
		info.tcpi_rtt <= RTT_MAX_US &&
		!setsockopt(fd, SOL_SOCKET, SO_ZEROCOPY, &(int){ 1 }, sizeof(int));
}

bool cfs_zerocopy_reap(struct cfs_zerocopy *z, int fd)
{
	const uint32_t before = z->outstanding;

	while (z->outstanding) {
		struct sock_extended_err note;
		_Alignas(struct cmsghdr)
			uint8_t control[CMSG_SPACE(sizeof(note) + sizeof(struct sockaddr_in6))];
		struct msghdr msg = { .msg_control = control, .msg_controllen = sizeof(control) };

		if (recvmsg(fd, &msg, MSG_ERRQUEUE | MSG_DONTWAIT) < 0 || !CMSG_FIRSTHDR(&msg))
			break;
		memcpy(&note, CMSG_DATA(CMSG_FIRSTHDR(&msg)), sizeof(note));
		if (note.ee_origin != SO_EE_ORIGIN_ZEROCOPY)
			continue;
		z->outstanding -= note.ee_data - note.ee_info + 1;
		if (note.ee_code & SO_EE_CODE_ZEROCOPY_COPIED)
			z->on = false;
	}
	return z->outstanding != before;
}

void cfs_zerocopy_abort(int fd)
{
	const struct sockaddr nowhere = { .sa_family = AF_UNSPEC };

	(void)connect(fd, &nowhere, sizeof(nowhere));
}
