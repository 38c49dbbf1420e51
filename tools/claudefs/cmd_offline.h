/* SPDX-License-Identifier: MIT */
/* cmd_offline.h - what the verbs that call server/offline share. */
#ifndef CFS_TOOLS_CMD_OFFLINE_H
#define CFS_TOOLS_CMD_OFFLINE_H

#include "server/offline/offline.h"

/* The process's only console. Its errors begin with @verb, which is borrowed. */
const struct cfs_console *cmd_console(const char *verb);
/* For a result of offline.h. */
int cmd_exit_code(int rc);
/* Reads and checks a server's configuration. Return: an exit code. Free @config in any case. */
int cmd_load_config(const char *verb, const char *path, struct cfs_config *config);
/* The same for a command that writes metadata to the drives, which may have to be encrypted. */
int cmd_load_config_to_write(const char *verb, const char *path, struct cfs_config *config);
void cmd_target_print(const struct cfs_new_target *t, const uint8_t cluster[16], uint32_t id);

#endif
