/* SPDX-License-Identifier: MIT */
/*
 * config_edit.h - changes one [target.N] section of a server's configuration file, atomically, and
 * leaves all other lines as they are. Functions that return int return an exit code, after a message.
 */
#ifndef CFS_TOOLS_CONFIG_EDIT_H
#define CFS_TOOLS_CONFIG_EDIT_H

#include "server/config/config.h"

#include <limits.h>

struct cmd_config_file {
	char path[PATH_MAX]; /* with links resolved */
	int fd; /* has the lock */
	char *text;
	char *previous; /* before the last change; NULL: there was none */
	struct cfs_config config;
};

/* Locks and reads it. Call cmd_config_close() after a failure too. */
int cmd_config_open(struct cmd_config_file *f, const char *path);
void cmd_config_close(struct cmd_config_file *f);

/* Whether the file can hold this path. */
int cmd_config_check_name(const char *device);
/* Replaces the section with one for @device, which has the comment @note. NULL removes it. */
int cmd_config_set_target(struct cmd_config_file *f, unsigned section, const char *device,
			  const char *note);
/* Undoes the last change, if there was one. */
int cmd_config_undo(struct cmd_config_file *f);
bool cmd_config_has_note(const struct cmd_config_file *f, unsigned section, const char *note);

#endif
