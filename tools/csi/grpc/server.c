// SPDX-License-Identifier: MIT
/* server.c - see server.h. */
#include "tools/csi/grpc/server.h"

#include "base/boottime.h"
#include "tools/csi/grpc/connection.h"

#include <errno.h>
#include <poll.h>
#include <sys/eventfd.h>
#include <sys/socket.h>
#include <unistd.h>

#define TICK_MS 1000
#define STOP_NS (10 * CFS_NSEC_PER_SEC)

/* Indexes of the poll set. Further connections wait in the listen queue. */
enum { CONNECTIONS = 128, WAKE = CONNECTIONS, STOP, LISTEN, FDS = LISTEN + GRPC_LISTENERS };

struct server {
	const struct grpc_method *methods;
	struct pollfd fds[FDS];
	struct grpc_connection *connections[CONNECTIONS];
};

static void admit(struct server *server, struct pollfd *listener)
{
	unsigned slot = 0;
	int fd;

	while (slot < CONNECTIONS && server->connections[slot])
		slot++;
	listener->events = slot < CONNECTIONS ? POLLIN : 0;
	if (slot == CONNECTIONS || !listener->revents)
		return;
	fd = accept4(listener->fd, NULL, NULL, SOCK_CLOEXEC | SOCK_NONBLOCK);
	if (fd < 0)
		return;
	server->connections[slot] =
		grpc_connection_create(fd, server->fds[WAKE].fd, server->methods);
	if (server->connections[slot])
		server->fds[slot] = (struct pollfd){ .fd = fd, .events = POLLOUT };
	else
		close(fd);
}

static bool advance(struct grpc_connection *connection, struct pollfd *fd)
{
	if (fd->revents & ~POLLOUT) {
		uint8_t data[16384];
		const ssize_t size = read(fd->fd, data, sizeof(data));

		if (size <= 0 || !grpc_connection_receive(connection, data, (size_t)size))
			return false;
	}
	fd->events = grpc_connection_send(connection);
	return fd->events;
}

static void turn(struct server *server, int timeout_ms)
{
	eventfd_t count;

	if (poll(server->fds, FDS, timeout_ms) < 0)
		return;
	eventfd_read(server->fds[WAKE].fd, &count);
	for (unsigned i = 0; i < CONNECTIONS; i++) {
		if (!server->connections[i] || advance(server->connections[i], &server->fds[i]))
			continue;
		grpc_connection_destroy(server->connections[i]);
		close(server->fds[i].fd);
		server->connections[i] = NULL;
		server->fds[i].fd = -1;
	}
	for (unsigned i = LISTEN; i < FDS; i++)
		admit(server, &server->fds[i]);
}

int grpc_serve(const int listeners[GRPC_LISTENERS], int stop_fd, const struct grpc_method *methods)
{
	struct server server = { .methods = methods };
	uint64_t end_ns;

	for (unsigned i = 0; i < FDS; i++)
		server.fds[i] =
			(struct pollfd){ i < LISTEN ? -1 : listeners[i - LISTEN], POLLIN, 0 };
	server.fds[STOP].fd = stop_fd;
	server.fds[WAKE].fd = eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK);
	if (server.fds[WAKE].fd < 0)
		return -errno;
	while (!server.fds[STOP].revents)
		turn(&server, TICK_MS);
	for (unsigned i = STOP; i < FDS; i++)
		server.fds[i].fd = -1;
	end_ns = cfs_boot_ns() + STOP_NS;
	while (grpc_calls_running() && cfs_boot_ns() < end_ns)
		turn(&server, TICK_MS);
	turn(&server, 0);
	return 0;
}
