// SPDX-License-Identifier: MIT
/* warmup.c - see warmup.h. */
#include "client/mount/warmup.h"

#include "client/data/data_warm.h"
#include "client/fs/ioctl/file_warm.h"
#include "client/mount/control/control.h"

#include <errno.h>
#include <jansson.h>
#include <stdlib.h>
#include <sys/socket.h>
#include <unistd.h>

#define REQUEST_MAX 80u

static void send_doc(int fd, json_t *doc)
{
	cfs_control_send(fd, doc);
	json_decref(doc);
}

/* False at the end of the connection, or if the line is too long. */
static bool read_request(int fd, char line[REQUEST_MAX])
{
	size_t len = 0;

	while (len < REQUEST_MAX - 1) {
		const ssize_t n = recv(fd, line + len, REQUEST_MAX - 1 - len, 0);

		if (n <= 0)
			return false;
		len += (size_t)n;
		line[len] = 0;
		if (line[len - 1] == '\n')
			return true;
	}
	return false;
}

static int serve_request(struct cfs_client *c, char *line, uint64_t *ret_fetched)
{
	struct cfs_op op = { .c = c, .t = cfs_thread_self(c) };
	const uint64_t ino = strtoull(line, &line, 10);
	const uint64_t offset = strtoull(line, &line, 10);
	struct cfs_ioc_warm warm = { offset, .end = strtoull(line, &line, 10) };
	const int err = *line == '\n' ? cfs_fs_file_warm(&op, ino, &warm) : EINVAL;

	cfs_op_finish(&op);
	cfs_op_end(&op);
	*ret_fetched = warm.fetched_bytes;
	return -err;
}

static void *serve(void *arg)
{
	const struct cfs_warmup_conn *conn = arg;
	const struct cfs_data_warm_limits limits = cfs_data_warm_limits(conn->c);
	char line[REQUEST_MAX];

	send_doc(conn->fd, json_pack("{s:I, s:I, s:b}", "limit_bytes", (json_int_t)limits.bytes,
				     "limit_files", (json_int_t)limits.files, "persistent",
				     limits.persistent));
	while (read_request(conn->fd, line)) {
		uint64_t fetched = 0;
		const int rc = serve_request(conn->c, line, &fetched);

		send_doc(conn->fd, json_pack("{s:i, s:I}", "errno", -rc, "fetched_bytes",
					     (json_int_t)fetched));
	}
	shutdown(conn->fd, SHUT_RDWR);
	return NULL;
}

int cfs_warmup_add(struct cfs_warmup *w, struct cfs_client *c, int fd)
{
	for (unsigned i = 0; i < CFS_WARMUP_CONNECTIONS; i++) {
		struct cfs_warmup_conn *conn = &w->conns[i];
		int rc;

		if (conn->used && pthread_tryjoin_np(conn->thread, NULL))
			continue;
		if (conn->used)
			close(conn->fd);
		conn->c = c;
		conn->fd = fd;
		rc = -pthread_create(&conn->thread, NULL, serve, conn);
		conn->used = !rc;
		return rc;
	}
	return -EBUSY;
}

void cfs_warmup_stop(struct cfs_warmup *w)
{
	for (unsigned i = 0; i < CFS_WARMUP_CONNECTIONS; i++) {
		struct cfs_warmup_conn *conn = &w->conns[i];

		if (!conn->used)
			continue;
		shutdown(conn->fd, SHUT_RDWR);
		pthread_join(conn->thread, NULL);
		close(conn->fd);
		conn->used = false;
	}
}
