/* SPDX-License-Identifier: MIT */
/* server_setup.h - formats a new server's targets and writes its configuration, all or nothing. */
#ifndef CFS_TOOLS_SERVER_SETUP_H
#define CFS_TOOLS_SERVER_SETUP_H

#include "server/config/config.h"

#define CMD_ADDRESS_BYTES 64u

struct cmd_new_tls;
struct json_t;

/* Optional strings are NULL if absent, and numbers 0. */
struct cmd_setup {
	const char *config, *listen, *advertise, *state_dir, *rack, *tls;
	struct cmd_new_tls *new_tls; /* creates `tls`; NULL: that exists, or there is none */
	char join[CFS_NODE_MEMBERS_MAX][CMD_ADDRESS_BYTES];
	unsigned n_join; /* 0: a new cluster */
	const char *members[CFS_NODE_MEMBERS_MAX];
	const char *journal; /* the first of `targets`, if it is to hold no file data */
	const char *targets[CFS_NODE_TARGETS_MAX];
	unsigned n_members, n_targets;
	uint32_t copies, first_id;
	uint64_t size;
	uint8_t cluster[16];
	bool storage, force, start;
	bool luks_required, needs_key_file; /* as the cluster says */
	bool keeps_targets, lacks_journal; /* of a reinstalled node: nothing is formatted */
	/* If set, it replaces `first_id` once all checks have passed. Returns an exit code. */
	int (*obtain_ids)(struct cmd_setup *s);
	const char *servers; /* for that, as given */
};

/* The address that others connect to; NULL while it is not known. */
static inline const char *cmd_setup_self(const struct cmd_setup *s)
{
	return s->advertise ? s->advertise : s->listen;
}

static inline uint32_t cmd_setup_first_id(unsigned position)
{
	return position * CFS_TARGET_ID_BLOCK;
}

/* Founding members take blocks of ids in turn, so that none needs to know the others' drives. */
static inline uint32_t cmd_setup_target_id(const struct cmd_setup *s, unsigned index)
{
	const unsigned others = s->n_members && !s->n_join ? s->n_members - 1 : 0;

	return s->first_id + index + index / CFS_TARGET_ID_BLOCK * others * CFS_TARGET_ID_BLOCK;
}

/*
 * Addresses and the rack must already be free of quotes, blanks and control characters.
 * @ret_address is where others reach the server. Returns an exit code, after a message.
 */
int cmd_setup_server(struct cmd_setup *setup, char ret_address[CMD_ADDRESS_BYTES]);

/* Takes what a server's status says about encryption. */
void cmd_setup_take_encryption(struct cmd_setup *s, const struct json_t *status);

/* The first of the given options that the configuration @c does not have, or NULL. */
const char *cmd_setup_difference(const struct cmd_setup *s, const struct cfs_config *c);

/* @path need not exist. Returns an exit code, after a message. */
int cmd_setup_absolute(const char *path, char *ret, size_t size);

/* Says that the configuration exists, and what --force would destroy. Returns CMD_FAIL. */
int cmd_setup_refuse_repeat(const struct cmd_setup *s);

#endif
