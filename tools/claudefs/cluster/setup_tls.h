/* SPDX-License-Identifier: MIT */
/* setup_tls.h - a new cluster's authority and first credentials, beside its configuration file. */
#ifndef CFS_TOOLS_SETUP_TLS_H
#define CFS_TOOLS_SETUP_TLS_H

#include "tls/token.h"

#include <limits.h>
#include <stdbool.h>

enum cmd_tls_dir { CMD_TLS_CA, CMD_TLS_SERVER, CMD_TLS_ADMIN, CMD_TLS_DIRS };

struct cmd_new_tls {
	char base[PATH_MAX - 64]; /* the configuration's directory, absolute */
	char dirs[CMD_TLS_DIRS][PATH_MAX];
	bool created[CMD_TLS_DIRS];
};

/* These two return an exit code, after a message. The first only chooses the names. */
int cmd_new_tls_plan(struct cmd_new_tls *tls, const char *config);
/* With @force an existing authority is kept, and issues new credentials. */
int cmd_new_tls_create(struct cmd_new_tls *tls, const char *address, bool force);
/* Makes a join token for @name. Returns an exit code, after a message. */
int cmd_new_tls_token(const struct cmd_new_tls *tls, enum cfs_cert_role role, const char *name,
		      char ret_token[CFS_TOKEN_TEXT_BYTES]);
/* Removes the directories that did not exist before. */
void cmd_new_tls_undo(const struct cmd_new_tls *tls);

#endif
