/* SPDX-License-Identifier: MIT */
/* cluster_verbs.h - the verbs of `claudefs cluster`. Each returns an exit code, after a message. */
#ifndef CFS_TOOLS_CLUSTER_VERBS_H
#define CFS_TOOLS_CLUSTER_VERBS_H

#include "tools/claudefs/access.h"
#include "tools/claudefs/recover.h"
#include "server_setup.h"

struct cfs_token;

/* The command line, with each option's value checked. */
struct cmd_cluster_args {
	struct cmd_setup setup;
	struct cmd_access access;
	struct recover_options recover;
	const char *size_text;
	const struct cfs_token *token; /* or NULL */
	bool has_cluster, has_first_id, no_tls;
	char *const *operands; /* those after the verb */
	unsigned n_operands;
};

int cmd_cluster_init(struct cmd_cluster_args *args);
int cmd_cluster_join(struct cmd_cluster_args *args);
/* cluster_token.c: the same, after obtaining credentials with args->token. */
int cmd_cluster_init_with_token(struct cmd_cluster_args *args);
int cmd_cluster_join_with_token(struct cmd_cluster_args *args);

/* cluster_setup.c: prints a blank and one shell word. */
void cmd_print_word(const char *word);

#endif
