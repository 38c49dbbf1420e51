/* SPDX-License-Identifier: MIT */
/*
 * access.h - which servers an administrative command asks, and with which credentials.
 *
 * Address: the operand, which may be a path in a mount; else the server's configuration file; else
 * the servers that this client has joined; else CMD_DEFAULT_SERVER.
 * Credentials: --tls, else the file of --config, else $CLAUDEFS_TLS, else CMD_DEFAULT_CONFIG,
 * else those of joined.h.
 */
#ifndef CFS_TOOLS_ACCESS_H
#define CFS_TOOLS_ACCESS_H

#include <stdbool.h>

#define CMD_DEFAULT_SERVER "127.0.0.1:9510"
#define CMD_DEFAULT_CONFIG "/etc/claudefs/claudefsd.conf"

/* The values of --tls and --config; NULL if not given. */
struct cmd_access {
	const char *tls, *config;
};

#define CMD_ACCESS_HELP                                                                     \
	"  --config FILE  take the default server and credentials from this file\n"         \
	"                 (default: " CMD_DEFAULT_CONFIG ", else " CMD_DEFAULT_SERVER ")\n" \
	"  --tls DIR      credentials (default: $CLAUDEFS_TLS, else this server's)\n"

/* The entries for a table of options.h. */
#define CMD_ACCESS_OPTIONS(access)                  \
	{ "tls", .text = &(access)->tls },          \
	{                                           \
		"config", .text = &(access)->config \
	}

/**
 * cmd_find_cluster() - load the credentials, and choose the servers. Once in a process.
 * @given: the SERVER operand, or NULL
 * Return: HOST:PORT[,...], with this machine's server first; NULL after a message.
 */
const char *cmd_find_cluster(const char *verb, const struct cmd_access *access, const char *given);
/* The same for a question about one server, which no other may answer. */
const char *cmd_find_server(const char *verb, const struct cmd_access *access, const char *given);

/**
 * cmd_find_public_mount() - the mount that answers for a caller who may read no credentials.
 * Return: the mount of the working directory or else the first one, after a line that names it;
 * NULL if the caller has named or may read credentials, or if no mount answers ordinary users.
 */
const char *cmd_find_public_mount(const char *verb, const struct cmd_access *access);

/* For a mount without the option tls: this server's or joined client's directory, or NULL. */
const char *cmd_mount_credentials(const char *source);

/* cmd_server.c: @dir is loaded only if a server turns out to require TLS. It is borrowed. */
void cmd_use_tls_on_demand(const char *dir);

#endif
