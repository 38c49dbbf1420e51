// SPDX-License-Identifier: MIT
/* setup_start.c - see setup_start.h. */
#include "setup_start.h"

#include "cluster_verbs.h"
#include "tools/claudefs/admin_call.h"
#include "tools/claudefs/cluster/preview.h"
#include "tools/claudefs/cmd.h"
#include "unit_sandbox.h"

#include <errno.h>
#include <jansson.h>
#include <libgen.h>
#include <limits.h>
#include <spawn.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

#define VERB "cluster"
#define LISTED_TRIES 100u
#define LISTED_PAUSE_US 200000u

/* A program that fails has said why. */
static int run(const char *const argv[])
{
	int status = 0, err;
	pid_t pid;

	fflush(stdout);
	err = posix_spawnp(&pid, argv[0], NULL, NULL, (char *const *)argv, environ);
	if (!err && waitpid(pid, &status, 0) < 0)
		err = errno;
	if (err)
		return cmd_fail(CMD_FAIL, VERB, "cannot run %s: %s", argv[0], strerror(err));
	return status ? CMD_FAIL : CMD_OK;
}

const char *cmd_find_program(const char *name, char path[PATH_MAX])
{
	static const char *const places[] = { "", "/../sbin" };
	char self[PATH_MAX];
	const char *dir = realpath("/proc/self/exe", self) ? dirname(self) : NULL;

	for (size_t i = 0; dir && i < CFS_ARRAY_SIZE(places); i++)
		if (snprintf(path, PATH_MAX, "%s%s/%s", dir, places[i], name) < PATH_MAX &&
		    !access(path, X_OK))
			return path;
	return name;
}

void cmd_setup_log_file(const char *config, char ret_path[PATH_MAX])
{
	snprintf(ret_path, PATH_MAX, "%s.log",
		 strcmp(config, CMD_DEFAULT_CONFIG) == 0 ? "/var/log/claudefsd" : config);
}

int cmd_setup_start(const char *config)
{
	const bool is_default = strcmp(config, CMD_DEFAULT_CONFIG) == 0;
	char path[PATH_MAX], log_file[PATH_MAX], pid_file[PATH_MAX];
	const char *const unit[] = { "systemctl", "enable", "--now", "claudefsd", NULL };
	const char *const by_hand[] = { cmd_find_program("claudefsd", path),
					"--daemon",
					"--config",
					config,
					"--log-file",
					log_file,
					"--pid-file",
					pid_file,
					NULL };
	const bool managed = cmd_unit_applies(config);

	/* Without a log file, the daemon would hold our standard error open. */
	cmd_setup_log_file(config, log_file);
	snprintf(pid_file, sizeof(pid_file), "%s.pid", is_default ? "/run/claudefsd" : config);
	if (run(managed ? unit : by_hand))
		return cmd_fail(CMD_FAIL, VERB, "the server is set up, but did not start; %s%s",
				managed ? "see journalctl -u claudefsd" :
					  "start it with claudefsd --daemon --config ",
				managed ? "" : config);
	if (managed) {
		puts("Started and enabled claudefsd.service.\n"
		     "To see its log: journalctl -u claudefsd\n"
		     "To stop it: systemctl stop claudefsd");
		return CMD_OK;
	}
	printf("Started claudefsd, which logs to %s and does not start at boot.\n"
	       "To stop it: kill $(cat",
	       log_file);
	cmd_print_word(pid_file);
	fputs(")\nTo start it again:", stdout);
	for (const char *const *word = by_hand; *word; word++)
		cmd_print_word(*word);
	putchar('\n');
	return CMD_OK;
}

static bool lists_address(const json_t *rows, const char *address)
{
	for (size_t i = 0; i < json_array_size(rows); i++) {
		const char *listed =
			json_string_value(json_object_get(json_array_get(rows, i), "address"));

		if (listed && strcmp(listed, address) == 0)
			return true;
	}
	return false;
}

int cmd_setup_add_node(const char *address, const char *servers)
{
	const struct cfs_member_req list = { .action = cfs_cpu_to_le32(CFS_MEMBER_LIST) };
	struct cfs_member_req add = { .action = cfs_cpu_to_le32(CFS_MEMBER_ADD) };
	bool listed = false;

	for (unsigned i = 0; !listed && i < LISTED_TRIES; i++) {
		json_t *rows = NULL;

		if (i)
			usleep(LISTED_PAUSE_US);
		if (cmd_admin_call(VERB, servers, &list, "not added: ", &rows))
			return CMD_FAIL;
		listed = lists_address(rows, address);
		json_decref(rows);
	}
	snprintf(add.addr, sizeof(add.addr), "%s", address);
	if (cmd_admin_change(VERB, servers, &add, "not added: ", NULL))
		return CMD_FAIL;
	printf("Added %s to the cluster.\n", address);
	return CMD_OK;
}

int cmd_setup_mount(const char *options, const char *source, const char *dir)
{
	char path[PATH_MAX];
	const char *const argv[] = {
		cmd_find_program("claudefs", path), "mount", "-o", options, "--", source, dir, NULL
	};

	if (mkdir(dir, 0755) && errno != EEXIST)
		return cmd_fail(CMD_FAIL, VERB, "%s: %s", dir, strerror(errno));
	return run(argv);
}
