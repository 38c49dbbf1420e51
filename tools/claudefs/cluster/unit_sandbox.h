/* SPDX-License-Identifier: MIT */
/* unit_sandbox.h - the places that claudefsd.service hides from the server, or makes read-only. */
#ifndef CFS_TOOLS_UNIT_SANDBOX_H
#define CFS_TOOLS_UNIT_SANDBOX_H

#include <stdbool.h>

/* Whether systemd runs this machine, and @config is the one that the unit reads. */
bool cmd_unit_applies(const char *config);
/*
 * Refuses a @path, which need not exist, that the server of @config could not write under the unit.
 * @enables: the caller is about to enable the unit; otherwise only an enabled unit counts.
 * Return: an exit code, after a message.
 */
int cmd_unit_check_path(const char *verb, const char *config, bool enables, const char *path);

#endif
