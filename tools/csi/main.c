// SPDX-License-Identifier: MIT
/* main.c - claudefs-csi(8): starts one of its three roles. See docs/guide/kubernetes.md. */
#include "base/log.h"
#include "tools/csi/config.h"
#include "tools/csi/controller/controller.h"
#include "tools/csi/grpc/server.h"
#include "tools/csi/mounter.h"
#include "tools/csi/node/node.h"
#include "tools/csi/probe.h"
#include "tools/csi/services.h"

#include <err.h>
#include <errno.h>
#include <pthread.h>
#include <signal.h>
#include <string.h>
#include <sys/resource.h>
#include <sys/signalfd.h>
#include <sys/socket.h>
#include <unistd.h>

#define RETRY_S 10u

static int need(int rc, const char *what)
{
	if (rc < 0)
		errx(1, "%s: %s", what, strerror(-rc));
	return rc;
}

/* Returns a descriptor that becomes readable when the process is to stop. */
static int set_up_process(void)
{
	struct rlimit files;
	sigset_t signals;
	int fd;

	if (!getrlimit(RLIMIT_NOFILE, &files))
		setrlimit(RLIMIT_NOFILE, &(struct rlimit){ files.rlim_max, files.rlim_max });
	signal(SIGPIPE, SIG_IGN);
	sigemptyset(&signals);
	sigaddset(&signals, SIGTERM);
	sigaddset(&signals, SIGINT);
	sigprocmask(SIG_BLOCK, &signals, NULL);
	fd = signalfd(-1, &signals, SFD_CLOEXEC);
	return need(fd < 0 ? -errno : fd, "signalfd");
}

/* The sweep comes first, because it needs no server. */
static enum grpc_code maintain_node(struct grpc_call *call)
{
	const enum grpc_code code = csi_sweep(call);

	return csi_renew_keys(call) ?: code;
}

static void *maintain(void *arg)
{
	for (;;) {
		struct grpc_call call = { 0 };
		const enum grpc_code code = csi_config.role == CSI_NODE ?
						    maintain_node(&call) :
						    csi_controller_maintain(&call);

		if (code)
			cfs_warn("maintenance: %s", call.error);
		sleep((unsigned)(code ? cfs_min(csi_config.period_s, RETRY_S) :
					csi_config.period_s));
	}
	return arg;
}

static void run_driver(int stop_fd)
{
	const char *const paths[GRPC_LISTENERS] = { csi_config.endpoint, csi_config.registration };
	const bool is_node = csi_config.role == CSI_NODE;
	int listeners[GRPC_LISTENERS];
	pthread_t thread;

	signal(SIGCHLD, SIG_IGN);
	claudefs_set_log(CLAUDEFS_LOG_WARNING, NULL);
	if (is_node)
		need(csi_make_dir(csi_config.cache_dir), csi_config.cache_dir);
	for (int i = 0; i < GRPC_LISTENERS; i++)
		listeners[i] = paths[i] ? need(csi_listen(paths[i], SOCK_STREAM), paths[i]) : -1;
	need(-pthread_create(&thread, NULL, maintain, NULL), "starting a thread");
	cfs_info("serving on %s", csi_config.endpoint);
	need(grpc_serve(listeners, stop_fd, is_node ? csi_node_methods : csi_controller_methods),
	     "serving");
	for (int i = 0; i < GRPC_LISTENERS; i++)
		if (paths[i])
			unlink(paths[i]);
}

int main(int argc, char **argv)
{
	int stop_fd;

	csi_config_parse(argc, argv);
	if (csi_config.role == CSI_PROBE)
		return need(csi_probe(), csi_config.endpoint ?: "the mounter");
	cfs_log_init("claudefs-csi", NULL, CFS_LOG_INFO);
	stop_fd = set_up_process();
	need(csi_make_dir(csi_config.run_dir), csi_config.run_dir);
	if (csi_config.role == CSI_MOUNTER)
		need(csi_mounter_serve(stop_fd), "the mounter");
	else
		run_driver(stop_fd);
	_exit(0); /* other threads may still be inside the libraries */
}
