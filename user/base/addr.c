/* SPDX-License-Identifier: MIT */
/* addr.c - see addr.h. */
#include "base/addr.h"

#include <arpa/inet.h>
#include <errno.h>
#include <netdb.h>
#include <netinet/in.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/base.h"

#include <claudefs/wire.h>

/* split "host:port" or "[v6]:port"; host without brackets */
static int split(const char *text, char *host, size_t host_size, const char **ret_port)
{
	const char *end, *port = strrchr(text, ':');
	char *stop;
	long n;

	if (!port)
		return -EINVAL;
	end = port++;
	if (*text == '[') {
		if (end == text || end[-1] != ']')
			return -EINVAL;
		text++;
		end--;
	} else if (memchr(text, ':', (size_t)(end - text))) {
		return -EINVAL;	/* a bare v6 address: where would its port begin? */
	}
	if ((size_t)(end - text) >= host_size)
		return -EINVAL;
	memcpy(host, text, (size_t)(end - text));
	host[end - text] = '\0';
	n = strtol(port, &stop, 10);
	if (*port < '0' || *port > '9' || *stop || n > 65535)
		return -EINVAL;
	*ret_port = port;
	return 0;
}

int cfs_addr_parse(const char *text, bool numeric, struct cfs_addr *ret_addrs, unsigned max)
{
	struct addrinfo hints = {
		.ai_family = AF_UNSPEC,
		.ai_socktype = SOCK_STREAM,
		.ai_flags = AI_NUMERICSERV | (numeric ? AI_NUMERICHOST : 0),
	}, *list = NULL, *ai;
	char host[256];
	const char *port;
	unsigned n = 0;
	int rc = split(text, host, sizeof(host), &port);

	if (rc)
		return rc;
	if (!host[0])
		hints.ai_flags |= AI_PASSIVE;
	rc = getaddrinfo(host[0] ? host : NULL, port, &hints, &list);
	if (rc)
		return rc == EAI_AGAIN || rc == EAI_MEMORY || rc == EAI_SYSTEM ? -EAGAIN : -ENOENT;
	for (ai = list; ai && n < max; ai = ai->ai_next) {
		if (ai->ai_addrlen > sizeof(ret_addrs[n].ss))
			continue;
		memcpy(&ret_addrs[n].ss, ai->ai_addr, ai->ai_addrlen);
		ret_addrs[n++].len = ai->ai_addrlen;
	}
	freeaddrinfo(list);
	return n ? (int)n : -ENOENT;
}

int cfs_addr_full(const char *text, char *out, size_t size)
{
	const char *colon = strrchr(text, ':');
	bool has_port = colon && !strchr(colon, ']');
	int n = has_port ? snprintf(out, size, "%s", text) : snprintf(out, size, "%s:%u", text, CFS_DEFAULT_PORT);

	return (size_t)n < size ? 0 : -EINVAL;
}

void cfs_addr_format(const struct sockaddr *sa, char *text, size_t size)
{
	char host[INET6_ADDRSTRLEN] = "?";

	if (sa->sa_family == AF_INET) {
		const struct sockaddr_in *in = (const void *)sa;

		inet_ntop(AF_INET, &in->sin_addr, host, sizeof(host));
		snprintf(text, size, "%s:%u", host, ntohs(in->sin_port));
	} else if (sa->sa_family == AF_INET6) {
		const struct sockaddr_in6 *in6 = (const void *)sa;

		inet_ntop(AF_INET6, &in6->sin6_addr, host, sizeof(host));
		snprintf(text, size, "[%s]:%u", host, ntohs(in6->sin6_port));
	} else {
		snprintf(text, size, "family %u", sa->sa_family);
	}
}
