/* SPDX-License-Identifier: MIT */
/* setup_address.h - the addresses of a new server. */
#ifndef CFS_TOOLS_SETUP_ADDRESS_H
#define CFS_TOOLS_SETUP_ADDRESS_H

#include "server_setup.h"

/*
 * Adds the default port. Refuses what is malformed, or unsafe in a configuration file.
 * Returns an exit code.
 */
int cmd_setup_address(const char *what, const char *given, char ret_address[CMD_ADDRESS_BYTES]);

/* 0 if a server could listen there now; -ENOENT for an unknown name; or the error of bind(2). */
int cmd_setup_try_listen(const char *address);

/* Sets `listen` to the address from which this machine reaches `join`. Returns an exit code. */
int cmd_setup_choose_listen(struct cmd_setup *s);

/*
 * Refuses a loopback address that remote servers would have to reach. A `listen` address that this
 * machine lacks is refused if the server is to start now, and otherwise gets a warning. Names that
 * do not resolve yet are accepted. Returns an exit code.
 */
int cmd_setup_check_reachable(const struct cmd_setup *s);

#endif
