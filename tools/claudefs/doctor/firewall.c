// SPDX-License-Identifier: MIT
/* firewall.c - see firewall.h. */
#include "firewall.h"

#include <fcntl.h>
#include <spawn.h>
#include <stdio.h>
#include <string.h>
#include <sys/wait.h>
#include <unistd.h>

#include "claudefs/wire.h"

static bool firewalld_confirms(const char *query)
{
	const char *const argv[] = { "timeout", "5", "firewall-cmd", query, NULL };
	posix_spawn_file_actions_t quiet;
	int status = -1;
	pid_t pid;

	if (posix_spawn_file_actions_init(&quiet))
		return false;
	for (int fd = STDIN_FILENO; fd <= STDERR_FILENO; fd++)
		posix_spawn_file_actions_addopen(&quiet, fd, "/dev/null", O_RDWR, 0);
	if (!posix_spawnp(&pid, argv[0], &quiet, NULL, (char *const *)argv, environ))
		waitpid(pid, &status, 0);
	posix_spawn_file_actions_destroy(&quiet);
	return !status;
}

static bool has_line(const char *path, const char *start)
{
	FILE *file = fopen(path, "re");
	bool found = false;
	char line[512];

	if (!file)
		return false;
	while (!found && fgets(line, sizeof(line), file))
		found = !strncmp(line, start, strlen(start));
	fclose(file);
	return found;
}

struct cmd_firewall cmd_firewall_probe(unsigned port)
{
	const bool is_default = port == CFS_DEFAULT_PORT;
	struct cmd_firewall f = { .name = NULL };
	char tcp[64], any[64];

	if (firewalld_confirms("--state")) {
		f.name = "firewalld";
		snprintf(tcp, sizeof(tcp), "--query-port=%u/tcp", port);
		f.has_rule = (is_default && firewalld_confirms("--query-service=claudefs")) ||
			     firewalld_confirms(tcp);
		snprintf(tcp, sizeof(tcp), "port=%u/tcp", port);
		snprintf(f.remedy, sizeof(f.remedy),
			 "firewall-cmd --permanent --add-%s; firewall-cmd --reload",
			 is_default ? "service=claudefs" : tcp);
	} else if (has_line("/etc/ufw/ufw.conf", "ENABLED=yes")) {
		f.name = "ufw";
		snprintf(tcp, sizeof(tcp), "### tuple ### allow tcp %u ", port);
		snprintf(any, sizeof(any), "### tuple ### allow any %u ", port);
		f.has_rule = has_line("/etc/ufw/user.rules", tcp) ||
			     has_line("/etc/ufw/user.rules", any);
		snprintf(f.remedy, sizeof(f.remedy), "ufw allow %u/tcp", port);
	}
	return f;
}
