/* SPDX-License-Identifier: MIT */
/* setup_address.h - the addresses of a new server. Each function returns an exit code. */
#ifndef CFS_TOOLS_SETUP_ADDRESS_H
#define CFS_TOOLS_SETUP_ADDRESS_H

#include "server_setup.h"

/* Adds the default port. Refuses what is malformed, or unsafe in a configuration file. */
int cmd_setup_address(const char *what, const char *given, char ret_address[CMD_ADDRESS_BYTES]);

/*
 * Refuses a loopback address that remote servers would have to reach, and warns about a `listen`
 * address that this machine lacks. Names that do not resolve yet are accepted.
 */
int cmd_setup_check_reachable(const struct cmd_setup *s);

#endif
