// SPDX-License-Identifier: MIT
/* http.c - see http.h. */
#include "obs/http.h"

#include "base/addr.h"

#include <errno.h>
#include <microhttpd.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#define CONNECTIONS_MAX	64u
#define IDLE_S		5u
#define REQUEST_BYTES	((size_t)32 << 10)
#define POLICY		"default-src 'self'; frame-ancestors 'none'"

struct cfs_http {
	struct MHD_Daemon *daemon;
	const struct cfs_http_route *routes;
	void *arg;
};

static enum MHD_Result reply(struct MHD_Connection *conn, unsigned status, const char *type, const char *body, size_t len)
{
	struct MHD_Response *r = MHD_create_response_from_buffer(len, (void *)body, MHD_RESPMEM_MUST_COPY);
	enum MHD_Result result = MHD_NO;

	if (!r)
		return MHD_NO;
	if (MHD_add_response_header(r, MHD_HTTP_HEADER_CONTENT_TYPE, type) &&
	    MHD_add_response_header(r, MHD_HTTP_HEADER_CACHE_CONTROL, "no-store") &&
	    MHD_add_response_header(r, "Content-Security-Policy", POLICY) &&
	    MHD_add_response_header(r, "X-Content-Type-Options", "nosniff"))
		result = MHD_queue_response(conn, status, r);
	MHD_destroy_response(r);
	return result;
}

static enum MHD_Result refuse(struct MHD_Connection *conn, unsigned status)
{
	char body[128];
	const int len = snprintf(body, sizeof(body), "%u %s\n", status, MHD_get_reason_phrase_for(status));

	return reply(conn, status, "text/plain", body, (size_t)len);
}

/* A reply that is queued at the first call makes the library discard a request body, and close the connection. */
static enum MHD_Result on_request(void *arg, struct MHD_Connection *conn, const char *path, const char *method,
				  const char *version, const char *upload, size_t *upload_len, void **state)
{
	const struct cfs_http *h = arg;
	const struct cfs_http_route *route = h->routes;
	enum MHD_Result result;
	size_t len = 0;
	char *page;

	(void)version, (void)upload, (void)upload_len, (void)state;
	if (strcmp(method, MHD_HTTP_METHOD_GET))
		return refuse(conn, MHD_HTTP_METHOD_NOT_ALLOWED);
	while (route->path && strcmp(route->path, path))
		route++;
	if (!route->path)
		return refuse(conn, MHD_HTTP_NOT_FOUND);
	if (!route->page)
		return reply(conn, MHD_HTTP_OK, route->type, route->text, strlen(route->text));
	page = route->page(h->arg, &len);
	result = page ? reply(conn, MHD_HTTP_OK, route->type, page, len) : refuse(conn, MHD_HTTP_SERVICE_UNAVAILABLE);
	free(page);
	return result;
}

/* The library would not say why a port cannot be used. Return: the socket, or -errno */
static int listen_on(const char *address, uint16_t port)
{
	const int one = 1;
	char text[CFS_ADDR_MAX];
	struct cfs_addr addr;
	int fd, rc;

	snprintf(text, sizeof(text), strchr(address, ':') ? "[%s]:%u" : "%s:%u", address, port);
	rc = cfs_addr_parse(text, true, &addr, 1);
	if (rc < 0)
		return rc;
	fd = socket(addr.ss.ss_family, SOCK_STREAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);
	if (fd < 0)
		return -errno;
	if (!setsockopt(fd, SOL_SOCKET, SO_REUSEADDR, &one, sizeof(one)) &&
	    !bind(fd, (struct sockaddr *)&addr.ss, addr.len) && !listen(fd, CONNECTIONS_MAX))
		return fd;
	rc = -errno;
	close(fd);
	return rc;
}

int cfs_http_start(const char *address, uint16_t port, const struct cfs_http_route *routes, void *arg,
		   struct cfs_http **ret_h)
{
	struct cfs_http *h = calloc(1, sizeof(*h));
	const int fd = h ? listen_on(address, port) : -ENOMEM;

	if (fd < 0) {
		free(h);
		return fd;
	}
	h->routes = routes;
	h->arg = arg;
	h->daemon = MHD_start_daemon(MHD_USE_POLL_INTERNAL_THREAD | MHD_USE_ITC, 0, NULL, NULL, on_request, h,
				     MHD_OPTION_LISTEN_SOCKET, fd, MHD_OPTION_CONNECTION_LIMIT, CONNECTIONS_MAX,
				     MHD_OPTION_CONNECTION_TIMEOUT, IDLE_S, MHD_OPTION_CONNECTION_MEMORY_LIMIT,
				     REQUEST_BYTES, MHD_OPTION_END);
	if (!h->daemon) { /* the library may have closed the socket; the caller exits */
		free(h);
		return -ENOMEM;
	}
	*ret_h = h;
	return 0;
}

void cfs_http_stop(struct cfs_http *h)
{
	if (!h)
		return;
	MHD_stop_daemon(h->daemon);
	free(h);
}
