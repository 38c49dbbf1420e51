// SPDX-License-Identifier: MIT
/* probe.c - see probe.h. Each check returns why the feature is missing, or NULL. */
#include "net/probe.h"

#include <errno.h>
#include <liburing.h>
#include <net/if.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <stdio.h>
#include <unistd.h>

#include "net/nic.h"

#ifndef SO_DEVMEM_DONTNEED
#define SO_DEVMEM_DONTNEED 80
#endif

#define NO_RING "io_uring is disabled or missing"

/* The errno of setting an option on an unconnected TCP socket, or 0. */
static int try_option(int level, int name, const void *value, socklen_t len)
{
	const int fd = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
	int err;

	if (fd < 0)
		return errno;
	err = setsockopt(fd, level, name, value, len) ? errno : 0;
	close(fd);
	return err;
}

static const char *check_ktls(void)
{
	const int err = try_option(IPPROTO_TCP, TCP_ULP, "tls", sizeof("tls"));

	return !err || err == ENOTCONN ? NULL :
					 "the kernel's tls module is not loaded (modprobe tls)";
}

static const char *check_mptcp(void)
{
	const int fd = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, IPPROTO_MPTCP);

	if (fd < 0)
		return errno == ENOPROTOOPT ? "the sysctl net.mptcp.enabled is 0" :
					      "the kernel has no MPTCP";
	close(fd);
	return NULL;
}

static const char *check_opcode(int opcode, const char *missing)
{
	struct io_uring_probe *probe = io_uring_get_probe();
	bool supported;

	if (!probe)
		return NO_RING;
	supported = io_uring_opcode_supported(probe, opcode);
	io_uring_free_probe(probe);
	return supported ? NULL : missing;
}

static const char *check_send_zc(void)
{
	return check_opcode(IORING_OP_SENDMSG_ZC, "io_uring has no zero-copy send (Linux 6.1)");
}

static const char *check_napi(void)
{
	struct io_uring_napi napi = { .busy_poll_to = 1 };
	struct io_uring ring;
	int rc;

	if (io_uring_queue_init(1, &ring, 0))
		return NO_RING;
	rc = io_uring_register_napi(&ring, &napi);
	io_uring_queue_exit(&ring);
	return rc ? "io_uring has no NAPI busy polling (Linux 6.9)" : NULL;
}

static const char *check_receive_zc(void)
{
	return check_opcode(IORING_OP_RECV_ZC, "io_uring has no zero-copy receive (Linux 6.15)");
}

static const char *check_devmem(void)
{
	const uint32_t no_tokens[2] = { 0, 0 };

	return try_option(SOL_SOCKET, SO_DEVMEM_DONTNEED, no_tokens, sizeof(no_tokens)) ?
		       "the kernel has no device-memory TCP (Linux 6.12)" :
		       NULL;
}

/* Receiving into chosen memory needs an interface that splits headers and steers flows. */
static void find_interface(struct cfs_net_probe *p)
{
	struct if_nameindex *all = if_nameindex();

	p->available = false;
	snprintf(p->detail, sizeof(p->detail),
		 "no interface has header split on (ethtool -G DEVICE tcp-data-split on)");
	for (const struct if_nameindex *i = all; i && i->if_index && !p->available; i++) {
		if (!cfs_nic_splits_headers(i->if_index))
			continue;
		p->available = cfs_nic_steers_flows(i->if_name);
		snprintf(p->detail, sizeof(p->detail), "%s%s", i->if_name,
			 p->available ? "" : " has no flow steering (ethtool -K DEVICE ntuple on)");
	}
	if (all)
		if_freenameindex(all);
}

struct cfs_net_probe cfs_net_probe(enum cfs_net_feature feature)
{
	static const struct {
		const char *name;
		const char *(*check)(void);
		bool needs_interface;
	} features[CFS_NET_FEATURES] = {
		[CFS_NET_KTLS] = { "ktls", check_ktls, false },
		[CFS_NET_MPTCP] = { "mptcp", check_mptcp, false },
		[CFS_NET_SEND_ZC] = { "zero_copy_send", check_send_zc, false },
		[CFS_NET_NAPI] = { "busy_poll", check_napi, false },
		[CFS_NET_ZERO_COPY_RECEIVE] = { "zero_copy_receive", check_receive_zc, true },
		[CFS_NET_DEVMEM_TCP] = { "devmem_tcp", check_devmem, true },
	};
	const char *why = features[feature].check();
	struct cfs_net_probe p = { .name = features[feature].name, .available = !why };

	if (why)
		snprintf(p.detail, sizeof(p.detail), "%s", why);
	else if (features[feature].needs_interface)
		find_interface(&p);
	return p;
}
