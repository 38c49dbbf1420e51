// SPDX-License-Identifier: MIT
/*
 * bind_address.c - preloaded by scripts/nfs-ganesha.sh, so that Bind_Addr = 127.0.0.1 works.
 *
 * Ganesha resolves Bind_Addr with AI_ADDRCONFIG, which ignores loopback addresses. Without
 * another address it does not start, and with only IPv4 ones it listens on all interfaces.
 */
#include <dlfcn.h>
#include <netdb.h>
#include <unistd.h>

int getaddrinfo(const char *host, const char *service, const struct addrinfo *given,
		struct addrinfo **ret_list)
{
	__typeof__(getaddrinfo) *next = dlsym(RTLD_NEXT, "getaddrinfo");
	struct addrinfo hints;
	int fd;

	if (!given || !(given->ai_flags & AI_ADDRCONFIG))
		return next(host, service, given, ret_list);
	/* Ganesha listens with the first family that the kernel supports. */
	hints = *given;
	fd = socket(hints.ai_family, SOCK_STREAM | SOCK_CLOEXEC, 0);
	if (fd >= 0) {
		close(fd);
		hints.ai_flags &= ~AI_ADDRCONFIG;
	}
	return next(host, service, &hints, ret_list);
}
