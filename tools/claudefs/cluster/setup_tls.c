// SPDX-License-Identifier: MIT
/* setup_tls.c - see setup_tls.h. */
#include "setup_tls.h"

#include "tools/claudefs/cmd.h"
#include "tools/claudefs/cert/join_token.h"
#include "tools/claudefs/cert/server_name.h"
#include "server_setup.h"
#include "tls/ca.h"

#include <ftw.h>
#include <string.h>
#include <sys/stat.h>

#define VERB "cluster"
#define CA_DAYS 7305 /* as `claudefs cert` */
#define ISSUE_DAYS 1096

int cmd_new_tls_plan(struct cmd_new_tls *tls, const char *config)
{
	static const char *const names[CMD_TLS_DIRS] = { "ca", "tls", "admin" };

	*tls = (struct cmd_new_tls){ 0 };
	if (cmd_setup_absolute(config, tls->base, sizeof(tls->base)))
		return CMD_FAIL;
	*strrchr(tls->base, '/') = 0;
	if (strchr(tls->base, ','))
		return cmd_fail(CMD_USAGE, VERB,
				"%s: a mount option cannot name credentials in a path with a comma",
				tls->base);
	for (unsigned i = 0; i < CMD_TLS_DIRS; i++)
		snprintf(tls->dirs[i], sizeof(tls->dirs[i]), "%s/%s", tls->base, names[i]);
	return CMD_OK;
}

static int issue(const struct cmd_new_tls *tls, const char *address, char why[CFS_CREDS_WHY_MAX])
{
	const time_t expires = time(NULL) + (time_t)ISSUE_DAYS * CFS_DAY_S;
	const struct cfs_identity admin = { .role = CFS_CERT_ADMIN,
					    .expires = expires,
					    .name = "admin" };
	struct cfs_identity server = { .role = CFS_CERT_SERVER, .expires = expires };
	struct cfs_ca *ca = NULL;
	int rc = cfs_ca_open(tls->dirs[CMD_TLS_CA], why, &ca);

	snprintf(server.name, sizeof(server.name), "%s", cmd_cert_name_of_address(address).text);
	if (!rc)
		rc = cfs_ca_issue(ca, &server, tls->dirs[CMD_TLS_SERVER]);
	if (!rc)
		rc = cfs_ca_issue(ca, &admin, tls->dirs[CMD_TLS_ADMIN]);
	cfs_ca_close(ca);
	return rc;
}

int cmd_new_tls_create(struct cmd_new_tls *tls, const char *address, bool force)
{
	char why[CFS_CREDS_WHY_MAX];
	bool exists[CMD_TLS_DIRS];
	struct stat st;

	for (unsigned i = 0; i < CMD_TLS_DIRS; i++) {
		exists[i] = !lstat(tls->dirs[i], &st);
		if (exists[i] && !(force && exists[CMD_TLS_CA]))
			return cmd_fail(
				CMD_FAIL, VERB, "%s exists: %s", tls->dirs[i],
				i == CMD_TLS_CA ?
					"--force issues new credentials from this authority" :
					"move it away, or give the server's credentials with --tls");
	}
	for (unsigned i = 0; i < CMD_TLS_DIRS; i++)
		tls->created[i] = !exists[i];
	if ((!exists[CMD_TLS_CA] &&
	     cfs_ca_create(tls->dirs[CMD_TLS_CA], time(NULL) + (time_t)CA_DAYS * CFS_DAY_S, why)) ||
	    issue(tls, address, why))
		return cmd_fail(CMD_FAIL, VERB, "%s", why);
	return CMD_OK;
}

int cmd_new_tls_token(const struct cmd_new_tls *tls, enum cfs_cert_role role, const char *name,
		      char ret_token[CFS_TOKEN_TEXT_BYTES])
{
	struct cfs_invitation invitation = {
		.who = { .role = role, .expires = time(NULL) + (time_t)ISSUE_DAYS * CFS_DAY_S },
		.expires = time(NULL) + CMD_TOKEN_SECONDS,
	};
	char why[CFS_CREDS_WHY_MAX];

	snprintf(invitation.who.name, sizeof(invitation.who.name), "%s", name);
	if (cfs_token_create(tls->dirs[CMD_TLS_CA], &invitation, why, ret_token))
		return cmd_fail(CMD_FAIL, VERB, "%s", why);
	return CMD_OK;
}

static int remove_entry(const char *path, const struct stat *st, int type, struct FTW *ftw)
{
	(void)st, (void)type, (void)ftw;
	return remove(path);
}

void cmd_new_tls_undo(const struct cmd_new_tls *tls)
{
	for (unsigned i = 0; i < CMD_TLS_DIRS; i++)
		if (tls->created[i])
			nftw(tls->dirs[i], remove_entry, 2, FTW_DEPTH | FTW_PHYS | FTW_MOUNT);
}
