/* SPDX-License-Identifier: MIT */
/* setup_start.h - what follows the set-up of a machine. Each function returns an exit code. */
#ifndef CFS_TOOLS_SETUP_START_H
#define CFS_TOOLS_SETUP_START_H

#include <limits.h>

/* Starts the server: through systemd for the default configuration, otherwise as a daemon. */
int cmd_setup_start(const char *config);
/* Waits up to 20 s until the cluster of @servers has heard of the node, and adds it. */
int cmd_setup_add_node(const char *address, const char *servers);
/* Creates @dir if it is absent, and runs `claudefs mount`. */
int cmd_setup_mount(const char *options, const char *source, const char *dir);

/* Where the server logs if cmd_setup_start() has started it without systemd. */
void cmd_setup_log_file(const char *config, char ret_path[PATH_MAX]);
/* The program that was built or installed with this one; otherwise a name for $PATH. */
const char *cmd_find_program(const char *name, char path[PATH_MAX]);

#endif
