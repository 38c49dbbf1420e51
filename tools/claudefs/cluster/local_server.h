/* SPDX-License-Identifier: MIT */
/*
 * local_server.h - this machine's server, as its configuration, its disks, its process and the
 * leader describe it. Functions that return int return an exit code, after a message.
 */
#ifndef CFS_TOOLS_LOCAL_SERVER_H
#define CFS_TOOLS_LOCAL_SERVER_H

#include "tools/claudefs/access.h"
#include "base/addr.h"
#include "config_edit.h"

#define CMD_NO_ID (-1LL)

struct json_t;

struct cmd_local_server {
	struct cmd_config_file file;
	char self[CFS_ADDR_MAX];
	char servers[4 * CFS_NODE_MEMBERS_MAX * CFS_ADDR_MAX]; /* through which the leader is found */
	uint8_t cluster[16];
	bool running;
	bool storage, only_voter;
	uint32_t node;
	struct json_t *reload; /* the server's last reply; NULL if it is not running */
	struct json_t *targets; /* the leader's list */
};

/* @given: a server of the cluster, or NULL. Call cmd_local_close() after a failure too. */
int cmd_local_open(struct cmd_local_server *s, const struct cmd_access *access, const char *given);
void cmd_local_close(struct cmd_local_server *s);

/* Has a running server follow the configuration file, and updates `running` and `reload`. */
int cmd_local_reload(struct cmd_local_server *s);
/* Updates `targets`. */
int cmd_local_list(struct cmd_local_server *s);
/* A request to the leader about a node or target. @ret_reply may be NULL. */
int cmd_local_call(const struct cmd_local_server *s, enum cfs_member_action action, uint32_t id,
		   bool force, struct json_t **ret_reply);

/* These return NULL if there is none. The first is a row of `targets`, the second one of `reload`. */
const struct json_t *cmd_local_target(const struct cmd_local_server *s, long long id);
const struct json_t *cmd_local_section(const struct cmd_local_server *s, unsigned section);
/* The path of a section, as the server resolves it. */
const char *cmd_local_path(const struct cmd_local_server *s, unsigned section);
/* The target that the server has open there or, if it is not running, that the label names. */
long long cmd_local_id(const struct cmd_local_server *s, unsigned section);

#endif
