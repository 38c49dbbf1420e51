// SPDX-License-Identifier: MIT
/*
 * cluster_token.c - `claudefs cluster init` and `join` with --token: credentials first, and then the
 * usual set-up. The join stays begun (tls/token.h) until all has worked, so that it can be repeated.
 */
#include "cluster_verbs.h"

#include "tools/claudefs/admin_call.h"
#include "tools/claudefs/cmd.h"
#include "tools/claudefs/cert/join_token.h"
#include "tools/claudefs/joined.h"
#include "tools/claudefs/node_probe.h"
#include "placement/map.h"
#include "setup_address.h"
#include "tools/claudefs/mount/fast_paths.h"
#include "setup_start.h"

#include <libgen.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#define VERB "cluster"
#define LIST_BYTES (CFS_NODE_MEMBERS_MAX * CMD_ADDRESS_BYTES)

/* Afterwards `tls` is an absolute path whose parent exists. */
static int choose_directory(struct cmd_setup *s, bool for_server)
{
	static char dir[PATH_MAX];
	char parent[PATH_MAX];

	if (cmd_setup_absolute(s->tls ? s->tls : s->config, dir, sizeof(dir) - sizeof("tls")))
		return CMD_FAIL;
	if (!s->tls)
		memcpy(strrchr(dir, '/') + 1, "tls", sizeof("tls"));
	s->tls = dir;
	if (cfs_join_state(dir) == CFS_JOIN_OCCUPIED && !s->force) {
		if (for_server && !access(s->config, F_OK))
			return cmd_setup_refuse_repeat(s);
		return cmd_fail(
			CMD_FAIL, VERB,
			"%s has credentials: give another --tls DIR, or --force to replace them",
			dir);
	}
	memcpy(parent, dir, sizeof(parent));
	if (mkdir(dirname(parent), 0755) && errno != EEXIST)
		return cmd_fail(CMD_FAIL, VERB, "%s: %s", parent, strerror(errno));
	return CMD_OK;
}

static void append(char list[LIST_BYTES], const char *address)
{
	const size_t len = strlen(list);

	snprintf(list + len, LIST_BYTES - len, "%s%s", len ? "," : "", address);
}

/* ---- servers ---- */

/* An earlier attempt has written the configuration, and failed to start or add the server. */
static bool was_configured(const struct cmd_setup *s, struct cfs_config *config)
{
	char why[CFS_CREDS_WHY_MAX];

	return !s->force && cfs_join_state(s->tls) == CFS_JOIN_BEGUN &&
	       !cfs_config_read(config, s->config, why, sizeof(why)) &&
	       !cfs_config_check(config, why, sizeof(why)) && config->tls &&
	       strcmp(config->tls, s->tls) == 0;
}

static bool is_running(const char *address)
{
	char *status = malloc(CFS_BODY_MAX);
	uint32_t len = 0;
	const bool answers = status && !cmd_ask_server(address, status, CFS_BODY_MAX, &len);

	free(status);
	return answers;
}

static int resume(const struct cmd_setup *s, const struct cfs_config *config, const char *servers)
{
	const char *difference = cmd_setup_difference(s, config), *address = config->advertise;

	if (difference)
		return cmd_fail(
			CMD_FAIL, VERB,
			"%s is from an earlier attempt that differs in %s: --force sets the "
			"server up again, and erases its targets",
			s->config, difference);
	printf("%s is already set up.\n", s->config);
	if (!s->start)
		return CMD_OK;
	if (cmd_use_tls(VERB, s->tls) || (!is_running(address) && cmd_setup_start(s->config)))
		return CMD_FAIL;
	return config->n_members ? CMD_OK : cmd_setup_add_node(address, servers);
}

static int set_up_server(struct cmd_cluster_args *args, const char *servers,
			 int (*set_up)(struct cmd_cluster_args *args))
{
	struct cmd_setup *s = &args->setup;
	struct cfs_config config;
	int rc = choose_directory(s, true);

	if (rc)
		return rc;
	if (cfs_config_init(&config)) {
		rc = cmd_fail(CMD_FAIL, VERB, "out of memory");
	} else if (was_configured(s, &config)) {
		rc = resume(s, &config, servers);
	} else if (!s->force && !access(s->config, F_OK)) {
		rc = cmd_setup_refuse_repeat(s);
	} else {
		rc = cmd_token_redeem(args->token, servers, s->tls, s->cluster);
		args->has_cluster = true;
		if (!rc)
			rc = set_up(args);
	}
	cfs_config_free(&config);
	/* After the warning about a foreign address, a corrected command needs the token again. */
	if (!rc && (!s->listen || cmd_setup_try_listen(s->listen) != -EADDRNOTAVAIL))
		cfs_join_end(s->tls);
	return rc;
}

static int wrong_role(const struct cfs_token *token)
{
	return cmd_fail(
		CMD_USAGE, VERB,
		"this token is for the role %s, and cannot set up a server: see claudefs cert token",
		cfs_cert_role_name(token->role));
}

int cmd_cluster_init_with_token(struct cmd_cluster_args *args)
{
	const struct cmd_setup *s = &args->setup;
	const char *self = cmd_setup_self(s);
	char others[LIST_BYTES] = "";

	if (args->token->role != CFS_CERT_SERVER)
		return wrong_role(args->token);
	if (!s->n_members || !s->listen)
		return cmd_fail(
			CMD_USAGE, VERB,
			"init --token needs --members and --listen; claudefs cluster join --token "
			"TOKEN SERVER TARGET... needs neither");
	if (args->has_cluster || args->no_tls)
		return cmd_fail(CMD_USAGE, VERB, "init --token excludes --cluster and --no-tls");
	for (unsigned i = 0; i < s->n_members; i++)
		if (strcmp(s->members[i], self) != 0)
			append(others, s->members[i]);
	return set_up_server(args, others, cmd_cluster_init);
}

/* ---- clients and admins ---- */

static int find_source(const struct cmd_cluster_args *args, char *ret_source, size_t size)
{
	const char *tls = args->setup.tls, *server = args->operands[0];
	char why[CFS_CREDS_WHY_MAX], list[LIST_BYTES] = "";
	struct cfs_creds *creds = NULL;
	struct cfs_map *map = NULL;
	struct cfs_identity who;

	if (cfs_creds_open(tls, CFS_CERT_CLIENT, why, &creds))
		return cmd_fail(CMD_FAIL, VERB, "%s", why);
	who = cfs_creds_identity(creds);
	cfs_creds_close(creds);
	if (cmd_use_tls(VERB, tls) || cmd_fetch_map(VERB, server, &map))
		return CMD_FAIL;
	for (uint32_t i = 0; i < map->n_nodes; i++)
		if (map->nodes[i].metadata && !map->nodes[i].leaving)
			append(list, map->nodes[i].addr);
	snprintf(ret_source, size, "%s:%s", map->n_nodes > 1 ? list : server,
		 who.rights.dir[0] ? who.rights.dir : "/");
	if (args->n_operands == 1) /* otherwise the mount does this */
		cmd_warn_of_unreachable(VERB, map, args->setup.cluster);
	cfs_map_put(map);
	printf("Wrote the credentials of %s %s to %s.\n", cfs_cert_role_name(who.role), who.name,
	       tls);
	return cmd_joined_store(VERB, tls, list, server);
}

static int set_up_client(struct cmd_cluster_args *args)
{
	char source[LIST_BYTES + CFS_RIGHTS_DIR_MAX + 2], options[PATH_MAX + 8];
	const char *dir = args->n_operands > 1 ? args->operands[1] : NULL;
	struct cmd_setup *s = &args->setup;

	if (s->listen || s->storage || s->journal || s->size || s->start || args->n_operands > 2)
		return wrong_role(args->token);
	if (choose_directory(s, false))
		return CMD_FAIL;
	if (strchr(s->tls, ','))
		return cmd_fail(CMD_USAGE, VERB, "%s: a mount option cannot have a comma", s->tls);
	snprintf(options, sizeof(options), "tls=%s", s->tls);
	if (cmd_token_redeem(args->token, args->operands[0], s->tls, s->cluster) ||
	    find_source(args, source, sizeof(source)))
		return CMD_FAIL;
	cmd_offer_uring();
	if (dir && cmd_setup_mount(options, source, dir))
		return CMD_FAIL;
	cfs_join_end(s->tls);
	cmd_suggest_uring();
	printf("%s\n  mount -t claudefs -o", dir ? "Mounted. To mount again:" : "To mount:");
	cmd_print_word(options);
	cmd_print_word(source);
	cmd_print_word(dir ? dir : "/mnt");
	putchar('\n');
	return CMD_OK;
}

int cmd_cluster_join_with_token(struct cmd_cluster_args *args)
{
	if (args->token->role != CFS_CERT_SERVER)
		return set_up_client(args);
	return set_up_server(args, args->operands[0], cmd_cluster_join);
}
