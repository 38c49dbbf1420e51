/* SPDX-License-Identifier: MIT */
/* cmd_cert.c - `claudefs cert`: a cluster's certificate authority (tls/ca.h). Files only: no server is asked. */
#include "cmd.h"

#include "tls/ca.h"

#include <ctype.h>
#include <getopt.h>
#include <jansson.h>
#include <stdlib.h>
#include <string.h>

#define CA_DAYS 7305
#define ISSUE_DAYS 1096
#define DAYS_MAX 36525

struct job {
	char **args; /* the authority's directory, and what follows it */
	long days; /* 0: as usual */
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
	      "       claudefs cert revoke CA NAME\n"
	      "       claudefs cert ls [--json] CA\n"
	      "Runs a cluster's certificate authority in the directory CA. Keep that directory secret.\n"
	      "  init    create it, valid for 20 years or N days\n"
	      "  issue   write credentials for the tls option to DIR, valid for 3 years or N days\n"
	      "  revoke  revoke every certificate of NAME; then copy CA/ca.crl to the servers\n"
	      "  ls      list the issued certificates\n"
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

static int issue(struct job *j)
{
	struct cfs_identity who = { .role = cfs_cert_role_parse(j->args[1]),
				    .expires = expiry(j, ISSUE_DAYS),
				    .rights = j->rights };

	if (!who.role)
		return cmd_fail(CMD_USAGE, "cert", "role '%s': must be server, admin or client",
				j->args[1]);
	if (who.role != CFS_CERT_CLIENT && cfs_rights_restrict(&who.rights))
		return cmd_fail(CMD_USAGE, "cert", "only a client certificate can be restricted");
	if (!is_name(j->args[2]))
		return cmd_fail(CMD_USAGE, "cert",
				"name '%s': must be 1 to %u letters, digits and .-_@", j->args[2],
				CFS_CERT_NAME_MAX);
	snprintf(who.name, sizeof(who.name), "%s", j->args[2]);
	return cfs_ca_issue(j->ca, &who, j->args[3]) ? failed(j) : CMD_OK;
}

static int revoke_name(struct job *j)
{
	int n = cfs_ca_revoke(j->ca, j->args[1]);

	if (n < 0)
		return failed(j);
	printf("%d of %s revoked. Copy %s/ca.crl to the credentials of all servers, and reload them; for a server's, to those of all others, too\n",
	       n, j->args[1], j->args[0]);
	return CMD_OK;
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

static int run(struct job *j, const char *what, int n_args)
{
	static const struct action {
		const char *name;
		int (*run)(struct job *j);
		int n_args;
		bool days, json; /* may be given */
	} actions[] = {
		{ "init", init, 1, true, false },
		{ "issue", issue, 4, true, false },
		{ "revoke", revoke_name, 2, false, false },
		{ "ls", list, 1, false, true },
	};

	for (const struct action *a = actions; a < actions + CFS_ARRAY_SIZE(actions); a++) {
		int rc;

		if (n_args != a->n_args || strcmp(what, a->name) || (j->days && !a->days) ||
		    (j->json && !a->json) || (cfs_rights_restrict(&j->rights) && a->run != issue))
			continue;
		rc = a->run != init && cfs_ca_open(j->args[0], j->why, &j->ca) ? failed(j) :
										 a->run(j);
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
		{ "confine", required_argument, NULL, 'c' },
		{ "help", no_argument, NULL, 'h' },
		{ 0 },
	};
	struct job j = { 0 };
	char *end;
	int c;

	while ((c = getopt_long(argc, argv, "h", opts, NULL)) != -1) {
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
		case 'c':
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
	j.args = argv + optind + 1;
	return run(&j, argv[optind], argc - optind - 1);
}
