/* SPDX-License-Identifier: MIT */
/* cmd_cert.c - `claudefs cert`: a cluster's certificate authority (tls/ca.h). Only revoke and publish ask servers. */
#include "tools/claudefs/cmd.h"

#include "cert_publish.h"
#include "join_token.h"
#include "server/config/config.h"
#include "server_name.h"
#include "tls/ca.h"
#include "tools/claudefs/options.h"
#include "tools/claudefs/table.h"

#include <ctype.h>
#include <jansson.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#define CA_DAYS 7305
#define ISSUE_DAYS 1096
#define DAYS_MAX 36525
#define SECONDS_MAX (7L * CFS_DAY_S)

struct job {
	const char *args[4]; /* the authority's directory, and what follows it */
	uint64_t days, seconds, uses; /* 0: as usual */
	struct cmd_access access;
	bool json, force;
	struct cfs_rights rights;
	struct cfs_ca *ca;
	char why[CFS_CREDS_WHY_MAX];
};

static const char usage[] =
	"Usage: claudefs cert init [--days N] CA\n"
	"       claudefs cert issue [--days N] CA server|admin NAME DIR\n"
	"       claudefs cert issue [--days N] [RESTRICTION...] CA client NAME DIR\n"
	"       claudefs cert token [--seconds N] [--days N] [--uses N] [RESTRICTION...]\n"
	"                           [CA] ROLE NAME\n"
	"       claudefs cert revoke [--json] [--force] NAME | CA NAME [SERVER]\n"
	"       claudefs cert publish [--json] [CA|FILE [SERVER]]\n"
	"       claudefs cert ls [--json] [CA]\n"
	"Runs a cluster's certificate authority in the directory CA, which is secret.\n"
	"The default is ca beside the server's configuration.\n"
	"  init    create it, valid for 20 years or N days\n"
	"  issue   write credentials to DIR, valid for 3 years or N days\n"
	"  token   make a token for claudefs cluster join, valid for 1 h or N seconds;\n"
	"          it works once, or with --uses for N clients: NAME-1, NAME-2, ...\n"
	"  revoke  revoke every certificate and token of NAME, and publish that;\n"
	"          NAME may be a node, unless --force is given\n"
	"  publish send the revocation list to all nodes, and show which have it\n"
	"  ls      list the issued certificates\n" CMD_ACCESS_HELP
	"Restrictions, which the servers enforce:\n"
	"  --read-only     no changes\n"
	"  --root-squash   no requests as user or group 0\n"
	"  --confine PATH  only the files below this directory of the file system\n";

static int failed(const struct job *j)
{
	return cmd_fail(CMD_FAIL, "cert", "%s", j->why);
}

static int check_has_ca(const char *dir)
{
	char key[PATH_MAX + sizeof("/ca.key")];

	snprintf(key, sizeof(key), "%s/ca.key", dir);
	if (!access(key, F_OK) || errno != ENOENT)
		return CMD_OK;
	return cmd_fail(
		CMD_FAIL, "cert",
		"%s has no certificate authority: run this on the server where 'claudefs cluster init' made it, "
		"or copy that directory or its backup here (ca.key is missing)",
		dir);
}

static const char *config_of(const struct job *j)
{
	return j->access.config ?: CMD_DEFAULT_CONFIG;
}

static time_t expiry(const struct job *j, uint64_t usual_days)
{
	return time(NULL) + (time_t)(j->days ?: usual_days) * CFS_DAY_S;
}

static int init(struct job *j)
{
	return cfs_ca_create(j->args[0], expiry(j, CA_DAYS), j->why) ? failed(j) : CMD_OK;
}

static bool is_name(const char *text)
{
	size_t n = 0;

	while (text[n] && (isalnum((unsigned char)text[n]) || strchr(".-_@", text[n])))
		n++;
	return n && n <= CFS_CERT_NAME_MAX && !text[n];
}

/* from the operands ROLE and NAME */
static int describe(const struct job *j, struct cfs_identity *who)
{
	*who = (struct cfs_identity){ .role = cfs_cert_role_parse(j->args[1]),
				      .expires = expiry(j, ISSUE_DAYS),
				      .rights = j->rights };
	if (!who->role)
		return cmd_fail(CMD_USAGE, "cert", "role '%s': must be server, admin or client",
				j->args[1]);
	if (who->role != CFS_CERT_CLIENT && cfs_rights_restrict(&who->rights))
		return cmd_fail(CMD_USAGE, "cert", "only a client certificate can be restricted");
	if (!is_name(j->args[2]))
		return cmd_fail(CMD_USAGE, "cert",
				"name '%s': must be 1 to %u letters, digits and .-_@", j->args[2],
				CFS_CERT_NAME_MAX);
	snprintf(who->name, sizeof(who->name), "%s", j->args[2]);
	return CMD_OK;
}

static int issue(struct job *j)
{
	struct cfs_identity who;

	if (describe(j, &who))
		return CMD_USAGE;
	return cfs_ca_issue(j->ca, &who, j->args[3]) ? failed(j) : CMD_OK;
}

static void print_join(const struct job *j, const struct cfs_identity *who, const char *token)
{
	char why[CFS_CREDS_WHY_MAX];
	struct cfs_config config;
	const bool known = !cfs_config_init(&config) &&
			   !cfs_config_read(&config, config_of(j), why, sizeof(why)) &&
			   !cfs_config_check(&config, why, sizeof(why));
	const bool server = who->role == CFS_CERT_SERVER;

	printf("Run this on %s%s:\n  claudefs cluster join --token %s%s %s%s\n",
	       j->uses ? "each client" : who->name,
	       server ? "; add --storage for a node without metadata" : "", token,
	       server ? " --start" : "", known ? config.advertise : "SERVER",
	       server			    ? " TARGET..." :
	       who->role == CFS_CERT_CLIENT ? " /mnt/data" :
					      "");
	cfs_config_free(&config);
}

static int make_token(struct job *j)
{
	struct cfs_invitation invitation = { .expires = time(NULL) +
							(time_t)(j->seconds ?: CMD_TOKEN_SECONDS),
					     .uses = (unsigned)j->uses };
	char token[CFS_TOKEN_TEXT_BYTES];

	if (describe(j, &invitation.who))
		return CMD_USAGE;
	if (j->uses && invitation.who.role != CFS_CERT_CLIENT)
		return cmd_fail(CMD_USAGE, "cert", "--uses: only clients can share a token");
	if (j->uses && strlen(invitation.who.name) > CFS_TOKEN_PREFIX_MAX)
		return cmd_fail(CMD_USAGE, "cert", "--uses: the name has at most %u characters",
				CFS_TOKEN_PREFIX_MAX);
	if (check_has_ca(j->args[0]))
		return CMD_FAIL;
	if (cfs_token_create(j->args[0], &invitation, j->why, token))
		return failed(j);
	if (isatty(STDOUT_FILENO))
		print_join(j, &invitation.who, token);
	else
		puts(token);
	return CMD_OK;
}

/* Sets @ret_choice if the operand is a node. A client's, admin's or token's name hits no server. */
static int resolve(struct job *j, struct cmd_cert_cluster *cluster, bool had_tokens,
		   struct cmd_cert_choice *ret_choice)
{
	const char *text = j->args[1], *servers;
	int rc = CMD_OK;

	if (j->force || !cmd_cert_cluster_is_known(cluster, j->args[0]))
		return CMD_OK;
	if (cfs_ca_open(j->args[0], j->why, &j->ca))
		return failed(j);
	servers = cmd_cert_servers(cluster);
	if (cmd_cert_is_issued(j->ca, text, CFS_CERT_SERVER) ||
	    (!had_tokens && !cmd_cert_is_issued(j->ca, text, 0)))
		rc = servers ? cmd_cert_resolve(j->ca, servers, text, ret_choice) : CMD_FAIL;
	else if (servers)
		rc = cmd_cert_check_is_no_node(j->ca, servers, text);
	cfs_ca_close(j->ca);
	j->ca = NULL;
	return rc;
}

/* The tokens go first, so that none is redeemed after the revocation. */
static int revoke_name(struct job *j)
{
	struct cmd_cert_cluster cluster = { .access = j->access, .given = j->args[2] };
	int n, tokens = cfs_token_cancel(j->args[0], j->args[1], j->why);
	struct cmd_cert_choice of_node = { .name.text = "" };
	const char *name = j->args[1];

	if (tokens >= 0 && resolve(j, &cluster, tokens, &of_node))
		return CMD_FAIL;
	if (of_node.name.text[0] && strcmp(of_node.name.text, name) != 0) {
		name = of_node.name.text;
		tokens = cfs_token_cancel(j->args[0], name, j->why);
	}
	if (tokens < 0 || cfs_ca_open(j->args[0], j->why, &j->ca))
		return failed(j);
	n = cfs_ca_revoke(j->ca, name);
	cfs_ca_close(j->ca);
	j->ca = NULL;
	if (n < 0 && !(n == -ENOENT && tokens))
		return failed(j);
	if (!j->json)
		printf("%d of %s revoked%s\n", cfs_max(n, 0), name,
		       tokens ? ", and its join tokens" : "");
	else if (n < 0)
		puts("[]");
	fflush(stdout);
	if (n >= 0 && cmd_cert_publish_if_known(&cluster, j->args[0], j->json))
		return CMD_FAIL;
	if (!of_node.alternative.text[0])
		return CMD_OK;
	return cmd_fail(CMD_FAIL, "cert",
			"%s does not answer, and may have the newer certificate %s instead: "
			"check claudefs cert ls, and revoke that too if so",
			j->args[1], of_node.alternative.text);
}

static int publish(struct job *j)
{
	struct cmd_cert_cluster cluster = { .access = j->access, .given = j->args[1] };

	return cmd_cert_publish(&cluster, j->args[0], j->json);
}

static int list(struct job *j)
{
	static const struct table_column columns[] = {
		{ "role", 7, TABLE_LEFT },
		{ "until", 11, TABLE_LEFT },
		{ "state", 8, TABLE_LEFT },
		{ "name", 0, TABLE_WRAP },
		{ 0 },
	};
	json_t *all = json_array();
	struct cfs_identity who;
	char date[16], name[sizeof(who.name) + sizeof(who.rights.dir) + 32];
	bool revoked;

	if (!j->json)
		table_begin(columns);
	for (unsigned i = 0; cfs_ca_issued(j->ca, i, &who, &revoked); i++) {
		const char *state = revoked		     ? "revoked" :
				    who.expires < time(NULL) ? "expired" :
							       "valid";

		if (j->json) {
			json_array_append_new(all, cfs_identity_json(&who));
			json_object_set_new(json_array_get(all, i), "state", json_string(state));
		} else {
			snprintf(name, sizeof(name), "%s%s%s%s%s", who.name,
				 who.rights.read_only ? " read-only" : "",
				 who.rights.root_squash ? " root-squash" : "",
				 who.rights.dir[0] ? " " : "", who.rights.dir);
			TABLE_ROW(cfs_cert_role_name(who.role), cmd_date(who.expires, date), state,
				  name);
		}
	}
	table_end();
	if (j->json) {
		json_dumpf(all, stdout, JSON_INDENT(1));
		putchar('\n');
	}
	json_decref(all);
	return CMD_OK;
}

/* The authority that `cluster init` has made, beside the configuration. */
static const char *default_ca(const struct job *j)
{
	static char dir[PATH_MAX];
	const char *config = config_of(j), *slash = strrchr(config, '/');

	snprintf(dir, sizeof(dir), "%.*sca", slash ? (int)(slash + 1 - config) : 0, config);
	return dir;
}

enum action { INIT, ISSUE, TOKEN, REVOKE, PUBLISH, LIST };

static const struct cmd_action actions[] = {
	[INIT] = { "init", "days", 1, 1 },
	[ISSUE] = { "issue", "days read-only root-squash confine", 4, 4 },
	[TOKEN] = { "token", "days read-only root-squash confine seconds uses config", 2, 3 },
	[REVOKE] = { "revoke", "json force config tls", 1, 3 },
	[PUBLISH] = { "publish", "json config tls", 0, 2 },
	[LIST] = { "ls", "json config", 0, 1 },
	{ 0 },
};

static int run(struct job *j, const struct cmd_line *line)
{
	static int (*const handlers[])(struct job *j) = {
		[INIT] = init,		[ISSUE] = issue,     [TOKEN] = make_token,
		[REVOKE] = revoke_name, [PUBLISH] = publish, [LIST] = list,
	};
	const enum action action = (enum action)line->action;
	const bool implies_ca = action != INIT && action != ISSUE && !line->optional;
	int rc;

	j->args[0] = default_ca(j);
	for (int i = 0; i < line->count; i++)
		j->args[i + implies_ca] = line->operands[i];
	if ((action == ISSUE || action == LIST) && cfs_ca_open(j->args[0], j->why, &j->ca))
		return failed(j);
	rc = handlers[action](j);
	cfs_ca_close(j->ca);
	return rc;
}

static bool confine(struct cfs_rights *rights, const char *dir)
{
	size_t len = strlen(dir);

	while (len && dir[len - 1] == '/')
		len--;
	if (len > CFS_RIGHTS_DIR_MAX)
		return false;
	*(char *)mempcpy(rights->dir, dir, len) = 0;
	return cfs_rights_dir_valid(rights->dir);
}

static bool parse_confine(const char *text, void *arg)
{
	struct cfs_rights *rights = arg;

	if (!rights->dir[0] && confine(rights, text))
		return true;
	cmd_fail(CMD_USAGE, "cert",
		 "--confine takes one absolute path other than /, of at most %u "
		 "letters, digits and /.-_@",
		 CFS_RIGHTS_DIR_MAX);
	return false;
}

int cmd_cert(int argc, char **argv)
{
	struct job j = { 0 };
	const struct cmd_option options[] = {
		{ "days", .number = &j.days, .min = 1, .max = DAYS_MAX },
		{ "seconds", .number = &j.seconds, .min = 1, .max = SECONDS_MAX },
		{ "uses", .number = &j.uses, .min = 1, .max = CFS_TOKEN_USES_MAX },
		{ "json", .flag = &j.json },
		{ "force", .flag = &j.force },
		{ "read-only", .flag = &j.rights.read_only },
		{ "root-squash", .flag = &j.rights.root_squash },
		{ "confine", .parse = parse_confine, .arg = &j.rights },
		CMD_ACCESS_OPTIONS(&j.access),
		{ 0 },
	};
	const struct cmd_syntax syntax = { "cert", usage, options, .actions = actions };
	const struct cmd_line line = cmd_parse(argc, argv, &syntax);

	return run(&j, &line);
}
