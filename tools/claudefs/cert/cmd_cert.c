/* SPDX-License-Identifier: MIT */
/* cmd_cert.c - `claudefs cert`: a cluster's certificate authority (tls/ca.h). Only revoke and publish ask servers. */
#include "tools/claudefs/cmd.h"

#include "cert_publish.h"
#include "join_token.h"
#include "server/config/config.h"
#include "tls/ca.h"

#include <ctype.h>
#include <getopt.h>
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
	long days, seconds; /* 0: as usual */
	char given[16]; /* the letters of the options */
	struct cmd_access access;
	bool json;
	struct cfs_rights rights;
	struct cfs_ca *ca;
	char why[CFS_CREDS_WHY_MAX];
};

static void usage(FILE *f)
{
	fputs("Usage: claudefs cert init [--days N] CA\n"
	      "       claudefs cert issue [--days N] CA server|admin NAME DIR\n"
	      "       claudefs cert issue [--days N] [RESTRICTION...] CA client NAME DIR\n"
	      "       claudefs cert token [--seconds N] [--days N] [RESTRICTION...] [CA] ROLE NAME\n"
	      "       claudefs cert revoke [--json] NAME | CA NAME [SERVER]\n"
	      "       claudefs cert publish [--json] [CA|FILE [SERVER]]\n"
	      "       claudefs cert ls [--json] [CA]\n"
	      "Runs a cluster's certificate authority in the directory CA. Keep that directory secret.\n"
	      "The default is ca beside the server's configuration.\n"
	      "  init    create it, valid for 20 years or N days\n"
	      "  issue   write credentials for the tls option to DIR, valid for 3 years or N days\n"
	      "  token   make a single-use token for claudefs cluster join, valid for 1 h or N seconds\n"
	      "  revoke  revoke every certificate and token of NAME, and publish that\n"
	      "  publish send the revocation list to all nodes, and show which have it\n"
	      "  ls      list the issued certificates\n" CMD_ACCESS_HELP
	      "Restrictions, which the servers enforce:\n"
	      "  --read-only     no changes\n"
	      "  --root-squash   no requests as user or group 0\n"
	      "  --confine PATH  only the files below this directory of the file system\n",
	      f);
}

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

static time_t expiry(const struct job *j, long usual_days)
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

	printf("Run this on %s%s:\n  claudefs cluster join --token %s%s %s%s\n", who->name,
	       server ? "; add --storage for a node without metadata" : "", token,
	       server ? " --listen HOST --start" : "", known ? config.advertise : "SERVER",
	       server			    ? " TARGET..." :
	       who->role == CFS_CERT_CLIENT ? " /mnt/data" :
					      "");
	cfs_config_free(&config);
}

static int make_token(struct job *j)
{
	struct cfs_invitation invitation = { .expires = time(NULL) +
							(j->seconds ?: CMD_TOKEN_SECONDS) };
	char token[CFS_TOKEN_TEXT_BYTES];

	if (describe(j, &invitation.who))
		return CMD_USAGE;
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

/* The tokens go first, so that none is redeemed after the revocation. */
static int revoke_name(struct job *j)
{
	const int tokens = cfs_token_cancel(j->args[0], j->args[1], j->why);
	int n;

	if (tokens < 0 || cfs_ca_open(j->args[0], j->why, &j->ca))
		return failed(j);
	n = cfs_ca_revoke(j->ca, j->args[1]);
	cfs_ca_close(j->ca);
	j->ca = NULL;
	if (n < 0 && !(n == -ENOENT && tokens))
		return failed(j);
	if (!j->json)
		printf("%d of %s revoked%s\n", cfs_max(n, 0), j->args[1],
		       tokens ? ", and its join tokens" : "");
	else if (n < 0)
		puts("[]");
	fflush(stdout);
	return n < 0 ? CMD_OK :
		       cmd_cert_publish_if_known(&j->access, j->args[0], j->args[2], j->json);
}

static int publish(struct job *j)
{
	return cmd_cert_publish(&j->access, j->args[0], j->args[1], j->json);
}

static int list(struct job *j)
{
	json_t *all = json_array();
	struct cfs_identity who;
	char date[16];
	bool revoked;

	if (!j->json)
		printf("%-7s %-11s %-8s %s\n", "role", "until", "state", "name");
	for (unsigned i = 0; cfs_ca_issued(j->ca, i, &who, &revoked); i++) {
		const char *state = revoked		     ? "revoked" :
				    who.expires < time(NULL) ? "expired" :
							       "valid";

		if (j->json) {
			json_array_append_new(all, cfs_identity_json(&who));
			json_object_set_new(json_array_get(all, i), "state", json_string(state));
		} else {
			printf("%-7s %-11s %-8s %s%s%s%s%s\n", cfs_cert_role_name(who.role),
			       cmd_date(who.expires, date), state, who.name,
			       who.rights.read_only ? " read-only" : "",
			       who.rights.root_squash ? " root-squash" : "",
			       who.rights.dir[0] ? " " : "", who.rights.dir);
		}
	}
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

static const struct action {
	const char *name;
	int (*run)(struct job *j);
	int args_min, args_max; /* with CA */
	bool ca_optional, opens_ca;
	const char *options; /* the letters of those that it takes */
} actions[] = {
	{ "init", init, 1, 1, false, false, "d" },
	{ "issue", issue, 4, 4, false, true, "drsC" },
	{ "token", make_token, 3, 3, true, false, "drsCSc" },
	{ "revoke", revoke_name, 2, 3, true, false, "jct" },
	{ "publish", publish, 1, 2, true, false, "jct" },
	{ "ls", list, 1, 1, true, true, "jc" },
};

static int run(struct job *j, char **operands, int n_args)
{
	for (const struct action *a = actions; n_args >= 0 && a < actions + CFS_ARRAY_SIZE(actions);
	     a++) {
		const bool implied = a->ca_optional && n_args == a->args_min - 1;
		int rc;

		if (strcmp(operands[0], a->name) || (n_args < a->args_min && !implied) ||
		    n_args > a->args_max || j->given[strspn(j->given, a->options)])
			continue;
		j->args[0] = default_ca(j);
		for (int i = 0; i < n_args; i++)
			j->args[i + implied] = operands[i + 1];
		rc = a->opens_ca && cfs_ca_open(j->args[0], j->why, &j->ca) ? failed(j) : a->run(j);
		cfs_ca_close(j->ca);
		return rc;
	}
	usage(stderr);
	return CMD_USAGE;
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

int cmd_cert(int argc, char **argv)
{
	static const struct option opts[] = {
		{ "days", required_argument, NULL, 'd' },
		{ "json", no_argument, NULL, 'j' },
		{ "read-only", no_argument, NULL, 'r' },
		{ "root-squash", no_argument, NULL, 's' },
		{ "confine", required_argument, NULL, 'C' },
		{ "seconds", required_argument, NULL, 'S' },
		{ "tls", required_argument, NULL, 't' },
		{ "config", required_argument, NULL, 'c' },
		{ "help", no_argument, NULL, 'h' },
		{ 0 },
	};
	struct job j = { 0 };
	char *end;
	int c;

	while ((c = getopt_long(argc, argv, "h", opts, NULL)) != -1) {
		if (!strchr(j.given, c))
			j.given[strlen(j.given)] = (char)c;
		switch (c) {
		case 'd':
			j.days = strtol(optarg, &end, 10);
			if (*end || j.days < 1 || j.days > DAYS_MAX)
				return cmd_fail(CMD_USAGE, "cert", "--days %s: must be 1 to %d",
						optarg, DAYS_MAX);
			break;
		case 'j':
			j.json = true;
			break;
		case 'r':
			j.rights.read_only = true;
			break;
		case 's':
			j.rights.root_squash = true;
			break;
		case 'S':
			j.seconds = strtol(optarg, &end, 10);
			if (*end || j.seconds < 1 || j.seconds > SECONDS_MAX)
				return cmd_fail(CMD_USAGE, "cert", "--seconds %s: must be 1 to %ld",
						optarg, SECONDS_MAX);
			break;
		case 't':
		case 'c':
			cmd_access_option(&j.access, c);
			break;
		case 'C':
			if (j.rights.dir[0] || !confine(&j.rights, optarg))
				return cmd_fail(
					CMD_USAGE, "cert",
					"--confine takes one absolute path other than /, of at most %u letters, digits and /.-_@",
					CFS_RIGHTS_DIR_MAX);
			break;
		case 'h':
			usage(stdout);
			return CMD_OK;
		default:
			usage(stderr);
			return CMD_USAGE;
		}
	}
	return run(&j, argv + optind, argc - optind - 1);
}
