// SPDX-License-Identifier: MIT
/* mounter.c - see mounter.h. One thread for each client relays its log. */
#include "tools/csi/mounter.h"

#include "base/log.h"
#include "tools/csi/config.h"
#include "tools/csi/local.h"

#include <errno.h>
#include <fcntl.h>
#include <jansson.h>
#include <poll.h>
#include <pthread.h>
#include <signal.h>
#include <spawn.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/wait.h>
#include <unistd.h>

#define CLIENTS_MAX 1024u
#define REQUEST_BYTES 16384u
#define REQUEST_FORMAT "{s:s,s:s,s:s,s:s}"
#define REPLY_OK "ok"
#define WAIT_MS 60000
#define STOP_S 280u /* within the chart's grace period */

static struct client {
	atomic_bool used;
	int socket;
	pid_t pid; /* under the mutex; 0: not running */
} clients[CLIENTS_MAX];
static pthread_mutex_t mutex = PTHREAD_MUTEX_INITIALIZER;
static bool stopping;

static struct csi_path socket_path(void)
{
	return csi_path("%s/mounter.sock", csi_config.run_dir);
}

int csi_mounter_connect(void)
{
	return csi_connect(socket_path().text, SOCK_SEQPACKET);
}

enum grpc_code csi_mounter_call(struct grpc_call *call, const char *id, const char *source,
				const char *target, const char *options)
{
	json_auto_t *request = json_pack(REQUEST_FORMAT, "id", id, "source", source, "target",
					 target, "options", options);
	char packet[REQUEST_BYTES], reply[GRPC_ERROR_BYTES] = "";
	const size_t size = json_dumpb(request, packet, sizeof(packet), 0);
	CSI_FD fd = csi_mounter_connect();

	if (!size || size > sizeof(packet))
		return grpc_fail(call, GRPC_INVALID_ARGUMENT, "the path is not UTF-8");
	if (fd < 0)
		return grpc_fail(call, GRPC_UNAVAILABLE,
				 "the mounter is not running on this node: %s", strerror(-fd));
	call->activity = "the volume's client is starting";
	if (write(fd, packet, size) >= 0 && !csi_await_input(fd, WAIT_MS))
		return grpc_fail(call, GRPC_UNAVAILABLE,
				 "the client has not mounted in %d s: see the mounter's log",
				 WAIT_MS / 1000);
	if (read(fd, reply, sizeof(reply) - 1) <= 0)
		return grpc_fail(call, GRPC_UNAVAILABLE, "the mounter has ended during the mount");
	return strcmp(reply, REPLY_OK) ? grpc_fail(call, GRPC_UNAVAILABLE, "%s", reply) : GRPC_OK;
}

/* Only the first answer is sent. */
static void answer(struct client *client, const char *text)
{
	if (client->socket < 0)
		return;
	send(client->socket, text, strlen(text), MSG_DONTWAIT);
	close(client->socket);
	client->socket = -1;
}

/* Returns the client's standard error, or NULL with errno. */
static FILE *spawn(struct client *client, char *source, char *target, char *options)
{
	char *const argv[] = {
		"claudefs", "mount", "-f", "-o", options, "--", source, target, NULL
	};
	posix_spawn_file_actions_t actions;
	int ends[2], err;
	FILE *log;

	if (pipe2(ends, O_CLOEXEC))
		return NULL;
	log = fdopen(ends[0], "r");
	posix_spawn_file_actions_init(&actions);
	err = log ? posix_spawn_file_actions_adddup2(&actions, ends[1], STDERR_FILENO) : ENOMEM;
	pthread_mutex_lock(&mutex);
	if (!err)
		err = stopping ? ESHUTDOWN :
				 posix_spawnp(&client->pid, argv[0], &actions, NULL, argv, environ);
	pthread_mutex_unlock(&mutex);
	posix_spawn_file_actions_destroy(&actions);
	close(ends[1]);
	if (!err)
		return log;
	if (log)
		fclose(log);
	else
		close(ends[0]);
	errno = err;
	return NULL;
}

/* An error is only noted: the client still has to undo its mount before the driver may go on. */
static void relay(struct client *client, const char *id, FILE *log, char error[GRPC_ERROR_BYTES])
{
	char line[2 * PATH_MAX];

	while (fgets(line, sizeof(line), log)) {
		line[strcspn(line, "\n")] = 0;
		fprintf(stderr, "%s: %s\n", id, line);
		if (strstr(line, "claudefs: ") == line)
			snprintf(error, GRPC_ERROR_BYTES, "%.500s", line);
		else if (strstr(line, " is mounted at "))
			answer(client, REPLY_OK);
	}
}

static void reap(struct client *client, const char *id, char error[GRPC_ERROR_BYTES])
{
	const pid_t pid = client->pid;
	int status = 0;

	pthread_mutex_lock(&mutex);
	client->pid = 0;
	pthread_mutex_unlock(&mutex);
	waitpid(pid, &status, 0);
	if (WIFSIGNALED(status))
		snprintf(error, GRPC_ERROR_BYTES, "the client was ended by a signal: %s",
			 strsignal(WTERMSIG(status)));
	if (status)
		cfs_err("the client of %s has ended: %s", id,
			WIFSIGNALED(status) ? strsignal(WTERMSIG(status)) : "it reported an error");
}

static void *supervise(void *arg)
{
	struct client *client = arg;
	char packet[REQUEST_BYTES], *id, *source, *target, *options;
	const ssize_t size = csi_await_input(client->socket, WAIT_MS) ?
				     read(client->socket, packet, sizeof(packet)) :
				     0;
	json_auto_t *request = size > 0 ? json_loadb(packet, (size_t)size, 0, NULL) : NULL;
	FILE *log = NULL;

	errno = EPROTO;
	if (!json_unpack(request, REQUEST_FORMAT, "id", &id, "source", &source, "target", &target,
			 "options", &options))
		log = spawn(client, source, target, options);
	if (log) {
		char error[GRPC_ERROR_BYTES] = "the client has ended: see the mounter's log";

		relay(client, id, log, error);
		fclose(log);
		reap(client, id, error);
		answer(client, error);
	} else {
		answer(client, csi_path("cannot start claudefs: %s", strerror(errno)).text);
	}
	client->used = false;
	return NULL;
}

static void admit(int socket)
{
	struct client *client = clients;
	pthread_t thread;

	while (client < clients + CLIENTS_MAX && client->used)
		client++;
	if (client < clients + CLIENTS_MAX) {
		client->used = true;
		client->socket = socket;
		if (!pthread_create(&thread, NULL, supervise, client)) {
			pthread_detach(thread);
			return;
		}
		client->used = false;
	}
	answer(&(struct client){ .socket = socket }, "the node has too many mounts");
}

/* On SIGTERM a client writes its dirty data back, or moves it to its recovery directory. */
static int stop_clients(void)
{
	unsigned ticks = 0;

	pthread_mutex_lock(&mutex);
	stopping = true;
	for (unsigned i = 0; i < CLIENTS_MAX; i++)
		if (clients[i].pid)
			kill(clients[i].pid, SIGTERM);
	pthread_mutex_unlock(&mutex);
	for (unsigned i = 0; i < CLIENTS_MAX; i++)
		for (; clients[i].used; poll(NULL, 0, 100))
			if (++ticks > STOP_S * 10)
				return -ETIMEDOUT;
	return 0;
}

int csi_mounter_serve(int stop_fd)
{
	const int listener = csi_listen(socket_path().text, SOCK_SEQPACKET);
	struct pollfd fds[] = { { stop_fd, POLLIN, 0 }, { listener, POLLIN, 0 } };

	if (listener < 0)
		return listener;
	cfs_info("serving on %s", socket_path().text);
	while (!fds[0].revents) {
		const int socket = accept4(listener, NULL, NULL, SOCK_CLOEXEC);

		if (socket >= 0)
			admit(socket);
		poll(fds, CFS_ARRAY_SIZE(fds), -1);
	}
	close(listener);
	return stop_clients();
}
