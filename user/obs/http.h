/* SPDX-License-Identifier: MIT */
/*
 * http.h - a read-only HTTP server on libmicrohttpd: one thread answers GET for a fixed list of paths.
 * It has no authentication. It accepts 64 connections, and closes one that is idle for 5 s.
 */
#ifndef CFS_USER_OBS_HTTP_H
#define CFS_USER_OBS_HTTP_H

#include <stddef.h>
#include <stdint.h>

#define CFS_HTTP_LOOPBACK "127.0.0.1"
#define CFS_HTTP_PROMETHEUS "text/plain; version=0.0.4; charset=utf-8"

struct cfs_http;

/* the page, malloc()ed, or NULL: answered with 503. On the thread of cfs_http */
typedef char *(*cfs_http_page_fn)(void *arg, size_t *ret_len);

struct cfs_http_route {
	const char *path;	/* NULL ends the list */
	const char *type;
	cfs_http_page_fn page;	/* NULL: the reply is `text` */
	const char *text;
};

/**
 * cfs_http_start() - listen on a numeric IPv4 or IPv6 address. @routes must outlive the server.
 * Return: 0, or -errno (-EADDRINUSE, -EACCES, -EADDRNOTAVAIL)
 */
int cfs_http_start(const char *address, uint16_t port, const struct cfs_http_route *routes, void *arg,
		   struct cfs_http **ret_h);
/* ends the thread; waits for a page that is being made. NULL is fine */
void cfs_http_stop(struct cfs_http *h);

#endif
