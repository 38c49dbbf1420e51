/* SPDX-License-Identifier: MIT */
/* socket.c - see socket.h. */
#include "net/socket.h"

#include <endian.h>
#include <errno.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <linux/mptcp.h>
#include <linux/sockios.h>
#include <stdio.h>
#include <string.h>
#include <sys/ioctl.h>
#include <unistd.h>
#include <xxhash.h>

#include "base/base.h"
#include "base/compat.h"

#define LISTEN_BACKLOG 1024
#define KEEPALIVE_IDLE_S 10
#define KEEPALIVE_EVERY_S 5
#define KEEPALIVE_PROBES 4
#define USER_TIMEOUT_MS 30000u

int cfs_socket_open(const struct cfs_addr *addr, int flags, bool mptcp)
{
	const int type = SOCK_STREAM | SOCK_CLOEXEC | flags;
	int fd = mptcp ? socket(addr->ss.ss_family, type, IPPROTO_MPTCP) : -1;

	if (fd < 0)
		fd = socket(addr->ss.ss_family, type, 0);
	return fd < 0 ? -errno : fd;
}

static int listen_on(const struct cfs_addr *a, bool dual_stack, bool mptcp, uint16_t *ret_port)
{
	union {
		struct sockaddr any;
		struct sockaddr_in v4;
		struct sockaddr_in6 v6;
	} bound = { .v6 = { 0 } };
	socklen_t len = sizeof(bound);
	const int one = 1, zero = 0;
	int fd, rc;

	fd = cfs_socket_open(a, 0, mptcp);
	if (fd < 0)
		return fd;
	if (setsockopt(fd, SOL_SOCKET, SO_REUSEADDR, &one, sizeof(one)) ||
	    (dual_stack && setsockopt(fd, IPPROTO_IPV6, IPV6_V6ONLY, &zero, sizeof(zero))) ||
	    bind(fd, (const struct sockaddr *)&a->ss, a->len) || listen(fd, LISTEN_BACKLOG) ||
	    getsockname(fd, &bound.any, &len)) {
		rc = -errno;
		close(fd);
		return rc;
	}
	*ret_port = be16toh(a->ss.ss_family == AF_INET6 ? bound.v6.sin6_port : bound.v4.sin_port);
	return fd;
}

/* "*" is handled here because glibc resolves it to loopback. */
int cfs_socket_listen(const char *addr, bool mptcp, uint16_t *ret_port)
{
	bool everywhere = !strncmp(addr, "*:", 2);
	char any[CFS_ADDR_MAX];
	struct cfs_addr a;
	int rc;

	if (everywhere) {
		snprintf(any, sizeof(any), "[::]%s", addr + 1);
		rc = cfs_addr_parse(any, true, &a, 1);
		if (rc > 0)
			rc = listen_on(&a, true, mptcp, ret_port);
		if (rc != -EAFNOSUPPORT)
			return rc;
		snprintf(any, sizeof(any), "0.0.0.0%s", addr + 1);
	}
	rc = cfs_addr_parse(everywhere ? any : addr, false, &a, 1);
	return rc < 0 ? rc : listen_on(&a, false, mptcp, ret_port);
}

bool cfs_socket_is_local(int fd)
{
	struct sockaddr_storage a, b;
	socklen_t la = sizeof(a), lb = sizeof(b);

	memset(&a, 0, sizeof(a));
	memset(&b, 0, sizeof(b));
	if (getsockname(fd, (struct sockaddr *)&a, &la) ||
	    getpeername(fd, (struct sockaddr *)&b, &lb))
		return false;
	if (a.ss_family != b.ss_family)
		return false;
	/* Traffic to any local address uses the loopback device. */
	if (a.ss_family == AF_INET)
		return ((struct sockaddr_in *)&a)->sin_addr.s_addr ==
			       ((struct sockaddr_in *)&b)->sin_addr.s_addr ||
		       ntohl(((struct sockaddr_in *)&b)->sin_addr.s_addr) >> 24 == IN_LOOPBACKNET;
	return a.ss_family == AF_INET6 && !memcmp(&((struct sockaddr_in6 *)&a)->sin6_addr,
						  &((struct sockaddr_in6 *)&b)->sin6_addr, 16);
}

int cfs_socket_tune(int fd)
{
	static const struct {
		int level, name, value;
	} options[] = {
		{ IPPROTO_TCP, TCP_NODELAY, 1 },
		{ SOL_SOCKET, SO_KEEPALIVE, 1 },
		{ IPPROTO_TCP, TCP_KEEPIDLE, KEEPALIVE_IDLE_S },
		{ IPPROTO_TCP, TCP_KEEPINTVL, KEEPALIVE_EVERY_S },
		{ IPPROTO_TCP, TCP_KEEPCNT, KEEPALIVE_PROBES },
		{ IPPROTO_TCP, TCP_USER_TIMEOUT, USER_TIMEOUT_MS },
	};

	/* MPTCP lacks some of them, depending on the kernel. */
	for (unsigned i = 0; i < CFS_ARRAY_SIZE(options); i++)
		if (setsockopt(fd, options[i].level, options[i].name, &options[i].value,
			       sizeof(options[i].value)) &&
		    errno != EOPNOTSUPP && errno != ENOPROTOOPT)
			return -errno;
	return 0;
}

bool cfs_socket_is_tcp(int fd)
{
	int protocol = 0;
	socklen_t len = sizeof(protocol);

	return !getsockopt(fd, SOL_SOCKET, SO_PROTOCOL, &protocol, &len) && protocol == IPPROTO_TCP;
}

bool cfs_socket_is_multipath(int fd)
{
	struct mptcp_info info = { 0 };
	socklen_t len = sizeof(info);

	return !getsockopt(fd, SOL_MPTCP, CFS_MPTCP_INFO, &info, &len) &&
	       !(info.mptcpi_flags & MPTCP_INFO_FLAG_FALLBACK);
}

uint64_t cfs_socket_hash_host(const struct sockaddr_storage *addr, uint64_t seed)
{
	const struct in6_addr *v6 = &((const struct sockaddr_in6 *)addr)->sin6_addr;

	if (addr->ss_family != AF_INET6)
		return XXH64(&((const struct sockaddr_in *)addr)->sin_addr, sizeof(struct in_addr),
			     seed);
	return XXH64(v6, IN6_IS_ADDR_V4MAPPED(v6) ? sizeof(*v6) : sizeof(*v6) / 2, seed);
}

unsigned cfs_socket_unsent(int fd)
{
	int bytes = 0;

	return ioctl(fd, SIOCOUTQNSD, &bytes) ? 0 : (unsigned)bytes;
}
