// SPDX-License-Identifier: MIT
/* setup_address.c - see setup_address.h. */
#include "setup_address.h"

#include "base/addr.h"
#include "tools/claudefs/cmd.h"

#include <errno.h>
#include <netinet/in.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#define VERB "cluster"
#define NAME_CHARS "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789._-"

int cmd_setup_address(const char *what, const char *given, char ret_address[CMD_ADDRESS_BYTES])
{
	struct cfs_config config = { .listen = NULL };
	const char *why = "an address is HOST[:PORT] or [V6][:PORT], of at most 63 bytes";

	if (given[strspn(given, "0123456789")] && !given[strspn(given, NAME_CHARS ":[]*%")] &&
	    !cfs_addr_full(given, ret_address, CMD_ADDRESS_BYTES) &&
	    !cfs_config_set(&config, "listen", ret_address, &why))
		why = strtoul(strrchr(ret_address, ':') + 1, NULL, 10) ? NULL :
									 "the port cannot be 0";
	cfs_config_free(&config);
	return why ? cmd_fail(CMD_USAGE, VERB, "%s: %s", what, why) : CMD_OK;
}

static bool is_loopback(const struct cfs_addr *addr)
{
	const struct sockaddr_in6 *v6 = (const void *)&addr->ss;
	const struct sockaddr_in *v4 = (const void *)&addr->ss;

	if (addr->ss.ss_family == AF_INET6)
		return IN6_IS_ADDR_LOOPBACK(&v6->sin6_addr);
	return ntohl(v4->sin_addr.s_addr) >> IN_CLASSA_NSHIFT == IN_LOOPBACKNET;
}

static bool is_local(const struct cfs_addr *addr)
{
	const int fd = socket(addr->ss.ss_family, SOCK_DGRAM | SOCK_CLOEXEC, 0);
	const bool foreign =
		fd >= 0 && bind(fd, (const void *)&addr->ss, addr->len) && errno == EADDRNOTAVAIL;

	if (fd >= 0)
		close(fd);
	return !foreign;
}

static const char *remote_peer(const struct cmd_setup *s)
{
	for (unsigned i = 0; i < s->n_members + s->n_join; i++) {
		const char *peer = i < s->n_members ? s->members[i] : s->join[i - s->n_members];
		struct cfs_addr addr;

		if (cfs_addr_parse(peer, false, &addr, 1) > 0 && !is_local(&addr))
			return peer;
	}
	return NULL;
}

int cmd_setup_check_reachable(const struct cmd_setup *s)
{
	const char *self = s->advertise ? s->advertise : s->listen, *peer;
	char text[CFS_ADDR_MAX];
	struct cfs_addr addr;

	if (cfs_addr_parse(s->listen, false, &addr, 1) > 0 && !is_local(&addr))
		cmd_fail(CMD_OK, VERB,
			 "warning: --listen %s is not an address of this machine, so the server "
			 "cannot start here",
			 s->listen);
	if (cfs_addr_parse(self, false, &addr, 1) <= 0 || !is_loopback(&addr))
		return CMD_OK;
	peer = remote_peer(s);
	if (!peer)
		return CMD_OK;
	cfs_addr_format((const void *)&addr.ss, text, sizeof(text));
	return cmd_fail(CMD_USAGE, VERB,
			"%s is the loopback address %s, which %s cannot reach: use this machine's "
			"network address, or correct /etc/hosts",
			self, text, peer);
}
