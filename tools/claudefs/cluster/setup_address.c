// SPDX-License-Identifier: MIT
/* setup_address.c - see setup_address.h. */
#include "setup_address.h"

#include "base/addr.h"
#include "net/socket.h"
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

int cmd_setup_try_listen(const char *address)
{
	uint16_t port;
	const int fd = cfs_socket_listen(address, false, &port);

	if (fd < 0)
		return fd;
	close(fd);
	return 0;
}

/* Connecting a datagram socket chooses the route, and sends nothing. */
static bool find_source(const char *peer, struct cfs_addr *ret_source)
{
	struct cfs_addr addr;
	bool found;
	int fd;

	if (cfs_addr_parse(peer, false, &addr, 1) <= 0)
		return false;
	fd = socket(addr.ss.ss_family, SOCK_DGRAM | SOCK_CLOEXEC, 0);
	if (fd < 0)
		return false;
	found = !connect(fd, (const void *)&addr.ss, addr.len) &&
		!getsockname(fd, (void *)&addr.ss, &addr.len);
	close(fd);
	if (found)
		*ret_source = addr;
	return found;
}

int cmd_setup_choose_listen(struct cmd_setup *s)
{
	static char listen[CMD_ADDRESS_BYTES];
	char host[CFS_ADDR_MAX];
	struct cfs_addr source;

	if (!find_source(s->join[0], &source))
		return cmd_fail(CMD_USAGE, VERB,
				"cannot tell this machine's address: give --listen");
	cfs_addr_format((const void *)&source.ss, host, sizeof(host));
	*strrchr(host, ':') = 0;
	s->listen = listen;
	return cmd_setup_address("--listen", host, listen);
}

static int check_listen(const struct cmd_setup *s)
{
	const int rc = cmd_setup_try_listen(s->listen);

	if (rc == -EADDRNOTAVAIL)
		return cmd_fail(s->start ? CMD_FAIL : CMD_OK, VERB,
				"%s--listen %s is not an address of this machine, so the server "
				"cannot start here",
				s->start ? "" : "warning: ", s->listen);
	if (rc == -EADDRINUSE && s->start)
		return cmd_fail(
			CMD_FAIL, VERB,
			"%s is in use: stop the server that listens there, or give --listen "
			"another port",
			s->listen);
	return CMD_OK;
}

int cmd_setup_check_reachable(const struct cmd_setup *s)
{
	const char *self = cmd_setup_self(s), *peer;
	char text[CFS_ADDR_MAX];
	struct cfs_addr addr;

	if (check_listen(s))
		return CMD_FAIL;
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
