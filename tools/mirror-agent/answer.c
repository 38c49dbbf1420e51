// SPDX-License-Identifier: MIT
/* answer.c - see answer.h. */
#include "tools/mirror-agent/answer.h"

#include "base/log.h"
#include "tools/mirror-agent/dialogue.h"
#include "tools/mirror-agent/lane.h"
#include "tools/mirror-agent/wait.h"
#include "net/socket.h"

#include <errno.h>
#include <fcntl.h>
#include <unistd.h>

enum { KEYS_MAX = 4096, ACCEPT_WAIT_MS = 60000, ACCEPT_RETRY_MS = 50 };

/* Bounds connections in all, and for each key. */
struct limit {
	unsigned total, per_key;
	unsigned n;
	uint64_t keys[KEYS_MAX];
};

static pthread_mutex_t limits_lock = PTHREAD_MUTEX_INITIALIZER;
static struct limit handshakes = { .total = 256, .per_key = 32 }; /* by host */
static struct limit dialogues = { .total = KEYS_MAX,
				  .per_key = 4 + CFS_LANES_ACTIVE + CFS_LANES_MAX }; /* by mirror */

struct caller {
	struct cfs_agent *agent;
	struct cfs_agent_socket socket;
	struct sockaddr_storage address;
	struct cfs_site site;
};

struct listener {
	struct cfs_agent *agent;
	int fd;
};

static bool limit_enter(struct limit *limit, uint64_t key)
{
	unsigned same = 0;
	bool admitted;

	pthread_mutex_lock(&limits_lock);
	for (unsigned i = 0; i < limit->n; i++)
		same += limit->keys[i] == key;
	admitted = limit->n < limit->total && same < limit->per_key;
	if (admitted)
		limit->keys[limit->n++] = key;
	pthread_mutex_unlock(&limits_lock);
	return admitted;
}

static void limit_leave(struct limit *limit, uint64_t key)
{
	unsigned i = 0;

	pthread_mutex_lock(&limits_lock);
	while (limit->keys[i] != key)
		i++;
	limit->keys[i] = limit->keys[--limit->n];
	pthread_mutex_unlock(&limits_lock);
}

static void serve(void *arg)
{
	struct caller *caller = arg;
	const bool admitted = limit_enter(&dialogues, caller->site.id);

	if (admitted && !cfs_agent_connect(caller->agent, &caller->site.fs)) {
		cfs_dialogue_run(caller->agent, &caller->site, &caller->socket, NULL);
		claudefs_disconnect(caller->site.fs, NULL, 0);
	} else {
		cfs_agent_socket_close(&caller->socket);
	}
	if (admitted)
		limit_leave(&dialogues, caller->site.id);
}

static int find_config(void *arg, uint64_t id, struct cfs_mirror_config *ret_config)
{
	struct caller *caller = arg;
	struct cfs_site_record record;
	const int rc = cfs_agent_find_side_1(caller->agent, id, &caller->site) ?
			       cfs_site_read(&caller->site, &record) :
			       -ENOKEY;

	return rc ? rc : cfs_mirror_config_decode(record.config, record.config_len, ret_config);
}

static void authenticate_and_serve(void *arg)
{
	struct caller *caller = arg;
	const char *why = cfs_handshake_accept(&caller->socket, find_config, caller);
	char address[CFS_ADDR_MAX];

	limit_leave(&handshakes, cfs_socket_hash_host(&caller->address, 0));
	cfs_addr_format((const struct sockaddr *)&caller->address, address, sizeof(address));
	if (why)
		cfs_warn("refused a connection from %s: %s", address, why);
	else
		serve(caller);
}

static void admit(const struct caller *caller)
{
	const uint64_t host = cfs_socket_hash_host(&caller->address, 0);

	if (limit_enter(&handshakes, host)) {
		if (cfs_agent_spawn(caller->agent, authenticate_and_serve, caller, sizeof(*caller)))
			return;
		limit_leave(&handshakes, host);
	}
	cfs_warn("refused a connection: too many handshakes are in progress");
	close(caller->socket.fd);
}

static void accept_all(void *arg)
{
	const struct listener *listener = arg;
	const int exit_fd = listener->agent->exit_fd;

	while (cfs_agent_sleep(exit_fd, 0)) {
		struct caller caller = { .agent = listener->agent };
		socklen_t len = sizeof(caller.address);

		caller.socket.fd = accept4(listener->fd, (struct sockaddr *)&caller.address, &len,
					   SOCK_NONBLOCK | SOCK_CLOEXEC);
		if (caller.socket.fd >= 0)
			admit(&caller);
		else if (errno == EAGAIN)
			cfs_agent_poll(listener->fd, POLLIN, exit_fd,
				       cfs_agent_now_ms() + ACCEPT_WAIT_MS);
		else
			cfs_agent_sleep(exit_fd, ACCEPT_RETRY_MS);
	}
	close(listener->fd);
}

int cfs_answer_listen(struct cfs_agent *agent, const char *address)
{
	uint16_t port;
	const struct listener listener = { agent, cfs_socket_listen(address, false, &port) };

	if (listener.fd < 0)
		return listener.fd;
	if (fcntl(listener.fd, F_SETFL, O_NONBLOCK) ||
	    !cfs_agent_spawn(agent, accept_all, &listener, sizeof(listener))) {
		close(listener.fd);
		return -EAGAIN;
	}
	return 0;
}

int cfs_answer_locally(struct cfs_agent *agent, struct cfs_agent_socket *ret_socket)
{
	struct caller caller = { .agent = agent };
	int fds[2];

	if (!cfs_agent_find_side_1(agent, agent->local_id, &caller.site))
		return -ENOKEY;
	if (socketpair(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0, fds))
		return -errno;
	caller.socket.fd = fds[1];
	if (!cfs_agent_spawn(agent, serve, &caller, sizeof(caller))) {
		close(fds[0]);
		close(fds[1]);
		return -EAGAIN;
	}
	*ret_socket = (struct cfs_agent_socket){ .fd = fds[0] };
	return 0;
}
