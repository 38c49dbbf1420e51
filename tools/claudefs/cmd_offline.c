// SPDX-License-Identifier: MIT
/* cmd_offline.c - see cmd_offline.h. */
#include "cmd_offline.h"

#include "cmd.h"
#include "tools/claudefs/s3/s3_verbs.h"

#include <unistd.h>

static const char *console_verb;
static struct s3_progress transfer;

static void print_line(enum cfs_console_line kind, const char *line)
{
	if (kind == CFS_CONSOLE_RESULT)
		puts(line);
	else if (kind == CFS_CONSOLE_ERROR)
		cmd_fail(CMD_FAIL, console_verb, "%s", line);
	else if (kind == CFS_CONSOLE_DETAIL || isatty(STDERR_FILENO))
		fprintf(stderr, "%s\n", line);
}

static void show_progress(uint64_t pending_bytes)
{
	s3_progress(&transfer, pending_bytes, false);
}

static void end_progress(void)
{
	s3_progress_end(&transfer);
	transfer = (struct s3_progress){ 0 };
}

const struct cfs_console *cmd_console(const char *verb)
{
	static const struct cfs_console console = { .print = print_line,
						    .progress = show_progress,
						    .progress_end = end_progress };

	console_verb = verb;
	return &console;
}

int cmd_exit_code(int rc)
{
	if (rc == CFS_OFFLINE_USAGE)
		return CMD_USAGE;
	return rc ? CMD_FAIL : CMD_OK;
}

int cmd_load_config(const char *verb, const char *path, struct cfs_config *config)
{
	char why[512] = "out of memory";

	if (cfs_config_init(config) || cfs_config_read(config, path, why, sizeof(why)) ||
	    cfs_config_check(config, why, sizeof(why)))
		return cmd_fail(CMD_FAIL, verb, "%s", why);
	return CMD_OK;
}

int cmd_load_config_to_write(const char *verb, const char *path, struct cfs_config *config)
{
	char why[512];

	if (cmd_load_config(verb, path, config))
		return CMD_FAIL;
	if (cfs_config_check_luks(config, why, sizeof(why)))
		return cmd_fail(CMD_FAIL, verb, "%s", why);
	return CMD_OK;
}

void cmd_target_print(const struct cfs_new_target *t, const uint8_t cluster[16], uint32_t id)
{
	char uuid[37], human[32];

	cmd_print_uuid(uuid, cluster);
	cmd_print_text(t->name);
	printf(": target %u of cluster %s, %s\n", id, uuid,
	       cmd_human(t->dev->info.size_bytes, human, sizeof(human)));
}
