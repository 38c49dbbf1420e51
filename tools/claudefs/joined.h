/* SPDX-License-Identifier: MIT */
/*
 * joined.h - the credentials that `cluster join` has stored on a client, and the servers that they
 * are for. A machine with a server's configuration is no such client.
 */
#ifndef CFS_TOOLS_JOINED_H
#define CFS_TOOLS_JOINED_H

#include <stdbool.h>

#define CMD_JOINED_TLS "/etc/claudefs/tls"
#define CMD_JOINED_SERVERS CMD_JOINED_TLS "/servers"

/*
 * Stores @members, and those of @given that are not among them, beside the credentials in @dir.
 * Both are HOST[:PORT][,...]. Return: an exit code, after a message.
 */
int cmd_joined_store(const char *verb, const char *dir, const char *members, const char *given);
/* That list, or NULL. */
const char *cmd_joined_servers(void);
/* Whether @servers, which may be a mount's source, require TLS or are among @known (or NULL). */
bool cmd_needs_tls(const char *servers, const char *known);
/*
 * Whether to use CMD_JOINED_TLS for @servers: the same with the stored list. A joined client that is
 * about to use plaintext gets a warning.
 */
bool cmd_joined_applies(const char *verb, const char *servers);

#endif
