/* SPDX-License-Identifier: MIT */
/* upgrade_check.h - whether a cluster that has older servers can be upgraded one server at a time. */
#ifndef CFS_TOOLS_CLUSTER_UPGRADE_CHECK_H
#define CFS_TOOLS_CLUSTER_UPGRADE_CHECK_H

/*
 * The command checks this itself, because an older leader would approve.
 * @refusal: put before the reason. Return: an exit code, after a message.
 */
[[nodiscard]] int cmd_check_upgrade(const char *verb, const char *server, const char *refusal);

#endif
