// SPDX-License-Identifier: MIT
/* main.c - claudefs-mirror(8): options, start and exit. docs/internals/mirror.md has the design. */
#include "base/escape.h"
#include "base/log.h"
#include "base/manager.h"
#include "base/version.h"
#include "tools/mirror-agent/answer.h"
#include "tools/mirror-agent/discover.h"
#include "tools/mirror-agent/own_server.h"
#include "tools/mirror-agent/wait.h"

#include <errno.h>
#include <getopt.h>
#include <inttypes.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/eventfd.h>
#include <sys/resource.h>
#include <unistd.h>

#define PROGRAM "claudefs-mirror"

enum {
	EXIT_USAGE = 2,
	NICENESS = 10,
	TICK_MS = 20,
	IDLE_MS = 60000,
	FIND_LOCAL_MS = 15000,
	EXIT_MS = 5000
};

static const char usage[] =
	"usage: " PROGRAM " [--listen ADDRESS[:PORT]] [--tls DIR] [SERVERS]\n"
	"       " PROGRAM " --local ID [--tls DIR] [SERVERS]\n"
	"\n"
	"Carries the mirrors of the cluster at SERVERS to and from other sites.\n"
	"Without SERVERS, it takes them and the credentials from " CFS_AGENT_SERVER_CONFIG ",\n"
	"or else uses localhost.\n"
	"\n"
	"  --listen ADDRESS[:PORT]  where other sites connect (default: *:9530)\n"
	"  --tls DIR                unrestricted client credentials (default: $CLAUDEFS_TLS)\n"
	"  --local ID               serve only this mirror within the cluster, for `volume move`\n"
	"  --help, --version\n";

static struct cfs_agent agent = {
	.servers = "localhost",
	.lock = PTHREAD_MUTEX_INITIALIZER,
	.ends = CFS_LIST_INIT(agent.ends),
};

static CFS_NORETURN void usage_error(const char *text)
{
	cfs_print_line(STDERR_FILENO, PROGRAM ": %s; see --help", text);
	exit(EXIT_USAGE);
}

static uint64_t parse_id(const char *text)
{
	const size_t digits = strspn(text, "0123456789abcdefABCDEF");
	const uint64_t id = strtoull(text, NULL, 16);

	if (!id || digits > 16 || text[digits])
		usage_error("--local needs a mirror's id, in hexadecimal");
	return id;
}

/* Returns the address to listen on. */
static const char *parse_options(int argc, char **argv)
{
	static const struct option options[] = {
		{ "listen", required_argument, NULL, 'l' }, { "tls", required_argument, NULL, 't' },
		{ "local", required_argument, NULL, 'L' },  { "help", no_argument, NULL, 'h' },
		{ "version", no_argument, NULL, 'V' },	    { 0 },
	};
	const char *address = NULL;

	agent.tls_dir = getenv("CLAUDEFS_TLS");
	for (int option; (option = getopt_long(argc, argv, "hV", options, NULL)) != -1;) {
		switch (option) {
		case 'l':
			address = optarg;
			break;
		case 't':
			agent.tls_dir = optarg;
			break;
		case 'L':
			agent.local_id = parse_id(optarg);
			break;
		case 'h':
			fputs(usage, stdout);
			exit(EXIT_SUCCESS);
		case 'V':
			puts(PROGRAM " " CFS_VERSION);
			exit(EXIT_SUCCESS);
		default:
			exit(EXIT_USAGE);
		}
	}
	if (argc - optind > 1)
		usage_error("separate the servers with commas");
	if (address && agent.local_id)
		usage_error("--local and --listen exclude each other");
	if (optind < argc)
		agent.servers = argv[optind];
	else
		cfs_agent_use_own_server(&agent, !agent.tls_dir);
	if (agent.tls_dir && !*agent.tls_dir)
		agent.tls_dir = NULL;
	return address ? address : "*";
}

static void request_exit(int signal_number)
{
	(void)signal_number;
	eventfd_write(agent.exit_fd, 1);
}

/* Before any thread starts, because each inherits its priority. */
static bool prepare_process(void)
{
	const struct sigaction action = { .sa_handler = request_exit, .sa_flags = SA_RESTART };
	struct rlimit files;

	cfs_log_set_level(CFS_LOG_ERR);
	if (!getpriority(PRIO_PROCESS, 0))
		setpriority(PRIO_PROCESS, 0, NICENESS);
	if (!getrlimit(RLIMIT_NOFILE, &files)) {
		files.rlim_cur = files.rlim_max;
		setrlimit(RLIMIT_NOFILE, &files);
	}
	agent.exit_fd = eventfd(0, EFD_CLOEXEC);
	if (agent.exit_fd < 0) {
		cfs_err("cannot start: %s", strerror(errno));
		return false;
	}
	signal(SIGPIPE, SIG_IGN);
	sigaction(SIGTERM, &action, NULL);
	sigaction(SIGINT, &action, NULL);
	return true;
}

static bool is_permitted(void)
{
	struct cfs_site ends[CFS_MIRRORS_MAX];
	const int rc = cfs_site_list(agent.fs, 0, ends);

	if (rc != -EPERM && rc != -EACCES)
		return true;
	cfs_err("the certificate is restricted; issue one without restrictions for the agent");
	return false;
}

static bool serve_sites(const char *given)
{
	const char *colon = strrchr(given, ':');
	char address[512];
	int rc;

	if (colon && !strchr(colon, ']'))
		snprintf(address, sizeof(address), "%s", given);
	else
		snprintf(address, sizeof(address), "%s:%u", given, CFS_MIRROR_PORT);
	rc = cfs_answer_listen(&agent, address);
	if (rc) {
		cfs_err("cannot listen on %s: %s", address, strerror(-rc));
		return false;
	}
	cfs_log_set_level(CFS_LOG_INFO);
	cfs_info("listening on %s", address);
	if (!cfs_discover_start(&agent))
		return false;
	cfs_manager_notify("READY=1");
	while (cfs_agent_sleep(agent.exit_fd, IDLE_MS))
		;
	return true;
}

static bool serve_local(void)
{
	const uint64_t until_ms = cfs_agent_now_ms() + FIND_LOCAL_MS;

	if (!cfs_discover_start(&agent))
		return false;
	while (!cfs_agent_has_ends(&agent) && cfs_agent_sleep(agent.exit_fd, TICK_MS)) {
		if (cfs_agent_now_ms() >= until_ms) {
			cfs_err("the cluster has no mirror %016" PRIx64, agent.local_id);
			return false;
		}
	}
	while (cfs_agent_has_ends(&agent) && cfs_agent_sleep(agent.exit_fd, TICK_MS))
		;
	return true;
}

/* Closing the sessions lets another agent take over at once. Nothing else depends on it. */
static int shut_down(int status)
{
	const uint64_t until_ms = cfs_agent_now_ms() + EXIT_MS;

	request_exit(0);
	while (agent.n_threads) {
		if (cfs_agent_now_ms() >= until_ms)
			_Exit(status);
		cfs_agent_sleep(-1, TICK_MS);
	}
	claudefs_disconnect(agent.fs, NULL, 0);
	return status;
}

int main(int argc, char **argv)
{
	const char *address;
	bool served;

	cfs_log_init(PROGRAM, NULL, CFS_LOG_WARN);
	address = parse_options(argc, argv);
	if (!prepare_process() || cfs_agent_connect(&agent, &agent.fs))
		return EXIT_FAILURE;
	served = is_permitted() && (agent.local_id ? serve_local() : serve_sites(address));
	return shut_down(served ? EXIT_SUCCESS : EXIT_FAILURE);
}
