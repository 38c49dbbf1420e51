// SPDX-License-Identifier: MIT
/* nic.c - see nic.h. Only ethtool's netlink interface reports header split. */
#include "net/nic.h"

#include <net/if.h>
#include <linux/ethtool_netlink.h>
#include <linux/genetlink.h>
#include <linux/sockios.h>
#include <stdio.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/socket.h>
#include <unistd.h>

#include "base/base.h"
#include "base/compat.h"

struct message {
	struct nlmsghdr netlink;
	struct genlmsghdr generic;
	uint8_t attributes[4096];
};

struct query {
	uint16_t family;
	uint8_t command;
	const void *attributes;
	size_t len;
	uint16_t wanted; /* the type of an attribute in the reply */
};

/* Copies @size bytes of the wanted attribute to @value, which stays unchanged if there is none. */
static void ask(int fd, const struct query *q, void *value, size_t size)
{
	const size_t head = offsetof(struct message, attributes);
	struct message m = {
		.netlink = { .nlmsg_len = (uint32_t)(head + q->len),
			     .nlmsg_type = q->family,
			     .nlmsg_flags = NLM_F_REQUEST },
		.generic = { .cmd = q->command, .version = 1 },
	};
	struct nlattr attr;
	ssize_t n;

	memcpy(m.attributes, q->attributes, q->len);
	if (send(fd, &m, m.netlink.nlmsg_len, 0) < 0)
		return;
	n = recv(fd, &m, sizeof(m), MSG_DONTWAIT);
	if (n < (ssize_t)head || m.netlink.nlmsg_type != q->family)
		return;
	for (size_t at = 0, end = (size_t)n - head; at + sizeof(attr) <= end;
	     at += NLA_ALIGN(attr.nla_len)) {
		memcpy(&attr, m.attributes + at, sizeof(attr));
		if (attr.nla_len < sizeof(attr) || attr.nla_len > end - at)
			return;
		if (attr.nla_type == q->wanted && attr.nla_len >= sizeof(attr) + size)
			memcpy(value, m.attributes + at + sizeof(attr), size);
	}
}

bool cfs_nic_splits_headers(unsigned index)
{
	const struct {
		struct nlattr attr;
		char text[sizeof(ETHTOOL_GENL_NAME)];
	} name = { { sizeof(name), CTRL_ATTR_FAMILY_NAME }, ETHTOOL_GENL_NAME };
	const struct {
		struct nlattr nest, attr;
		uint32_t index;
	} device = { { sizeof(device), NLA_F_NESTED | ETHTOOL_A_RINGS_HEADER },
		     { sizeof(device) - sizeof(device.nest), ETHTOOL_A_HEADER_DEV_INDEX },
		     index };
	const struct query family = { GENL_ID_CTRL, CTRL_CMD_GETFAMILY, &name, sizeof(name),
				      CTRL_ATTR_FAMILY_ID };
	struct query rings = { 0, ETHTOOL_MSG_RINGS_GET, &device, sizeof(device),
			       CFS_ETHTOOL_A_RINGS_TCP_DATA_SPLIT };
	const int fd = socket(AF_NETLINK, SOCK_RAW | SOCK_CLOEXEC, NETLINK_GENERIC);
	uint8_t split = 0;

	if (fd < 0)
		return false;
	ask(fd, &family, &rings.family, sizeof(rings.family));
	if (rings.family)
		ask(fd, &rings, &split, sizeof(split));
	close(fd);
	return split == CFS_ETHTOOL_TCP_DATA_SPLIT_ENABLED;
}

bool cfs_nic_steers_flows(const char *name)
{
	struct ethtool_value flags = { .cmd = ETHTOOL_GFLAGS };
	struct ifreq request = { .ifr_data = (char *)&flags };
	const int fd = socket(AF_INET, SOCK_DGRAM | SOCK_CLOEXEC, 0);
	bool steers;

	if (fd < 0)
		return false;
	snprintf(request.ifr_name, sizeof(request.ifr_name), "%s", name);
	steers = !ioctl(fd, SIOCETHTOOL, &request) && flags.data & ETH_FLAG_NTUPLE;
	close(fd);
	return steers;
}
