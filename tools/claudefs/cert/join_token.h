/* SPDX-License-Identifier: MIT */
/* join_token.h - obtains credentials with a join token. Both return an exit code. */
#ifndef CFS_TOOLS_JOIN_TOKEN_H
#define CFS_TOOLS_JOIN_TOKEN_H

#include "tls/token.h"

#define CMD_TOKEN_SECONDS 3600 /* the default lifetime */

/* Reads "-" from standard input. Overwrites @argument, so that ps(1) no longer shows it. */
int cmd_token_parse(char *argument, struct cfs_token *ret_token);

/*
 * Asks each of @servers, HOST:PORT[,...], until one redeems the token, and writes the credentials
 * to @dir. The caller calls cfs_join_end() once it need not be repeated.
 */
int cmd_token_redeem(const struct cfs_token *token, const char *servers, const char *dir,
		     uint8_t ret_cluster[16]);

#endif
