// SPDX-License-Identifier: MIT
/*
 * delay_relay.c PORT TO_PORT MS: relays loopback TCP connections, and holds back the start of each
 * request, which is what a client sends first or after a reply. It needs no netem, and copies nothing.
 */
#include <arpa/inet.h>
#include <fcntl.h>
#include <netinet/tcp.h>
#include <poll.h>
#include <signal.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#define PIPE_BYTES (1 << 20)

static struct sockaddr_in loopback(const char *port)
{
	return (struct sockaddr_in){ .sin_family = AF_INET,
				     .sin_port = htons((uint16_t)strtoul(port, NULL, 10)),
				     .sin_addr.s_addr = htonl(INADDR_LOOPBACK) };
}

/* False at the end of either connection. */
static bool pass(int from, const int pipe_fds[2], int to)
{
	ssize_t left = splice(from, NULL, pipe_fds[1], NULL, PIPE_BYTES, 0), sent = left;

	while (left > 0 && (sent = splice(pipe_fds[0], NULL, to, NULL, (size_t)left, 0)) > 0)
		left -= sent;
	return sent > 0;
}

static void relay(int client, struct sockaddr_in to, unsigned delay_ms)
{
	const int server = socket(AF_INET, SOCK_STREAM, 0), on = 1;
	struct pollfd fds[2] = { { client, POLLIN, 0 }, { server, POLLIN, 0 } };
	bool answered = true, open = true;
	int pipe_fds[2];

	if (connect(server, (const struct sockaddr *)&to, sizeof(to)) || pipe(pipe_fds))
		return;
	fcntl(pipe_fds[0], F_SETPIPE_SZ, PIPE_BYTES);
	setsockopt(client, IPPROTO_TCP, TCP_NODELAY, &on, sizeof(on));
	setsockopt(server, IPPROTO_TCP, TCP_NODELAY, &on, sizeof(on));
	while (open && poll(fds, 2, -1) > 0) {
		if (fds[0].revents && answered)
			usleep(delay_ms * 1000);
		answered = !fds[0].revents;
		open = answered ? pass(server, pipe_fds, client) : pass(client, pipe_fds, server);
	}
}

int main(int argc, char **argv)
{
	const int listener = socket(AF_INET, SOCK_STREAM, 0);
	struct sockaddr_in at;

	if (argc != 4) {
		fputs("usage: delay_relay PORT TO_PORT MS\n", stderr);
		return 2;
	}
	at = loopback(argv[1]);
	if (bind(listener, (const struct sockaddr *)&at, sizeof(at)) || listen(listener, 256)) {
		perror("delay_relay");
		return 1;
	}
	signal(SIGCHLD, SIG_IGN);
	for (int client; (client = accept(listener, NULL, NULL)) >= 0; close(client))
		if (!fork()) {
			relay(client, loopback(argv[2]), (unsigned)strtoul(argv[3], NULL, 10));
			return 0;
		}
	perror("delay_relay");
	return 1;
}
