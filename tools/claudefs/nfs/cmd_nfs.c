// SPDX-License-Identifier: MIT
/* cmd_nfs.c - `claudefs nfs`: exports mounts through the kernel's NFS server. */
#include "nfs_i.h"

#include "base/escape.h"
#include "client/mount/kernel_mount.h"
#include "tools/claudefs/nfs/nfs_mark.h"
#include "tools/claudefs/options.h"
#include "tools/claudefs/terminal.h"

#include <errno.h>
#include <jansson.h>
#include <limits.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

struct table {
	struct nfs_export *exports;
	size_t n;
};

static const char usage[] =
	"Usage: claudefs nfs export [OPTION]... DIR CLIENT...\n"
	"       claudefs nfs unexport [--json] DIR\n"
	"       claudefs nfs ls [--json]\n"
	"Exports the mount at DIR through the kernel's NFS server, also after a reboot.\n"
	"A CLIENT is a host, ADDRESS/BITS, a pattern such as '*.example.org', or\n"
	"@NETGROUP.\n"
	"Exporting DIR again replaces its clients and options. While there are exports,\n"
	"file leases and NFS delegations are off on this host (fs.leases-enable).\n"
	"While that server restarts, a mount can take its clients' locks. Use NFS-Ganesha\n"
	"where NFS clients and mounts share locks.\n"
	"  --read-only       refuse changes\n"
	"  --no-root-squash  do not map the clients' root to nobody\n"
	"  --security-label  let clients read and set SELinux labels\n"
	"  --json            print the result as JSON\n";

/* Why NFS clients cannot use the export, or not safely. NULL if they can. */
static const char *problem_of(const struct nfs_export *export, struct nfs_mount *ret_mount)
{
	const char *why = cmd_nfs_examine(export->dir, ret_mount);

	if (why)
		return why;
	if (strcmp(ret_mount->fsid, export->fsid))
		return "another directory or cluster is mounted there: export it again";
	if (cmd_nfs_grants_delegations())
		return "fs.leases-enable is on, so the server grants delegations: export it again";
	if (!cmd_nfs_server_runs())
		return "the NFS server is not running: start nfs-server.service";
	return cmd_nfs_is_active(export->dir, true) ? NULL : "not active: export it again";
}

static json_t *describe(const struct nfs_export *export)
{
	struct nfs_mount mount = { 0 };
	const char *problem = problem_of(export, &mount);
	json_t *clients = json_array(), *dir = json_string(export->dir);
	char printable[NFS_PATH_BYTES];

	snprintf(printable, sizeof(printable), "%s", export->dir);
	cfs_make_printable(printable);
	for (unsigned i = 0; i < export->n_clients; i++)
		json_array_append_new(clients, json_string(export->clients[i]));
	return json_pack("{s:o, s:s, s:o, s:b, s:b, s:b, s:b, s:b, s:s?}", "dir",
			 dir ? dir : json_string(printable), "fsid", export->fsid, "clients",
			 clients, "read_only", export->read_only, "root_squash",
			 !export->no_root_squash, "security_label", export->security_label,
			 "persistent", mount.persistent, "user_xattrs", cmd_nfs_offers_xattrs(),
			 "problem", problem);
}

static void print_text(const struct nfs_export *export)
{
	char dir[NFS_PATH_BYTES], options[NFS_TEXT_BYTES];
	struct nfs_mount mount = { 0 };
	const char *problem = problem_of(export, &mount);

	snprintf(dir, sizeof(dir), "%s", export->dir);
	cfs_make_printable(dir);
	cmd_nfs_options(export, options);
	printf("%s\n  clients", dir);
	for (unsigned i = 0; i < export->n_clients; i++)
		printf(" %s", export->clients[i]);
	printf("\n  options %s\n  state   %s\n", options, problem ? problem : "exported");
	if (!problem && !mount.persistent)
		puts("  note    without -o persist, NFS clients get errors if the mount's client dies");
	if (!problem && !cmd_nfs_offers_xattrs())
		puts("  note    no user xattrs: the kernel module " NFS_XATTR_MODULE
		     " is not loaded");
}

static int print(const struct nfs_export *exports, size_t n, bool json)
{
	json_t *list, *doc;

	if (!json) {
		terminal_wrap();
		for (size_t i = 0; i < n; i++)
			print_text(&exports[i]);
		return CMD_OK;
	}
	list = json_array();
	for (size_t i = 0; i < n; i++)
		json_array_append_new(list, describe(&exports[i]));
	doc = json_pack("{s:i, s:o}", "schema", 1, "exports", list);
	json_dumpf(doc, stdout, JSON_COMPACT);
	putchar('\n');
	json_decref(doc);
	return CMD_OK;
}

static const struct nfs_export *find(const struct table *table, const char *dir)
{
	for (size_t i = 0; i < table->n; i++)
		if (!strcmp(table->exports[i].dir, dir))
			return &table->exports[i];
	return NULL;
}

/* exportfs changes the options of an existing entry, but cannot take security_label away. */
static int replace(const struct nfs_export *old, const struct nfs_export *new)
{
	int rc = CMD_OK;

	if (old)
		rc = cmd_nfs_withdraw(old,
				      old->security_label && !new->security_label ? NULL : new);
	return rc ? rc : cmd_nfs_publish(new);
}

/* After a failure, whose message has been printed, and which may recur. */
static void roll_back(const struct nfs_export *failed, const struct nfs_export *old)
{
	if (!freopen("/dev/null", "w", stderr))
		return;
	cmd_nfs_withdraw(failed, old && old->security_label == failed->security_label ? old : NULL);
	if (old)
		cmd_nfs_publish(old);
}

/* A failure is only a warning: the export itself has changed. */
static void set_mark(const char *dir, bool exported)
{
	const int err = nfs_mark_set(dir, exported);

	if (err)
		cmd_nfs_fail(
			dir,
			"warning: volume move and rmdir will %s this directory: cannot %s it: %s",
			exported ? "not refuse" : "still refuse", exported ? "mark" : "unmark",
			strerror(err));
}

static int export_dir(const struct table *table, struct nfs_export *new, bool json)
{
	const struct nfs_export *old = find(table, new->dir);
	struct nfs_mount mount;
	const char *why = cmd_nfs_examine(new->dir, &mount);
	int rc;

	if (why)
		return cmd_nfs_fail(new->dir, "%s", why);
	memcpy(new->fsid, mount.fsid, sizeof(new->fsid));
	for (size_t i = 0; i < table->n; i++)
		if (&table->exports[i] != old && !strcmp(table->exports[i].fsid, new->fsid))
			return cmd_nfs_fail(new->dir, "the same directory is exported as %s",
					    table->exports[i].dir);
	if (!old && cmd_nfs_is_active(new->dir, true))
		return cmd_nfs_fail(new->dir, "exported by other means: remove that export first");
	rc = cmd_nfs_check_server();
	if (!rc)
		rc = cmd_nfs_disable_delegations();
	if (rc)
		return rc;
	rc = replace(old, new);
	if (!rc)
		rc = cmd_nfs_save(new);
	if (rc) {
		roll_back(new, old);
		if (!table->n)
			cmd_nfs_restore_delegations();
		return rc;
	}
	set_mark(new->dir, true);
	if (old && strcmp(old->fsid, new->fsid))
		rc = cmd_nfs_delete(old);
	return rc ? rc : print(new, 1, json);
}

static int unexport_dir(const struct table *table, const char *dir, bool json)
{
	const struct nfs_export *old = find(table, dir);
	struct cfs_mount_entry entry;
	int rc;

	if (!old)
		return cmd_nfs_fail(dir, "not exported by claudefs nfs");
	rc = cmd_nfs_is_active(dir, true) ? cmd_nfs_withdraw(old, NULL) : CMD_OK;
	if (!rc)
		rc = cmd_nfs_delete(old);
	if (rc)
		return rc;
	/* Clients can no longer close or unlock. The kernel revokes by file system, not by export. */
	if (!cfs_mount_find(dir, &entry) && !cmd_nfs_is_active(dir, false))
		cmd_nfs_revoke(dir);
	if (table->n == 1)
		rc = cmd_nfs_restore_delegations();
	if (!cfs_mount_find(dir, &entry))
		set_mark(dir, false);
	return rc ? rc : print(NULL, 0, json);
}

/* @operands: DIR CLIENT..., ended by NULL */
static int parse_operands(char *const *operands, struct nfs_export *export)
{
	char dir[PATH_MAX];

	if (!realpath(*operands, dir)) { /* a mount that is dead or gone can still be unexported */
		if (operands[1])
			return cmd_nfs_fail(*operands, "%s", strerror(errno));
		snprintf(dir, sizeof(dir), "%s", *operands);
	}
	if (strlen(dir) >= sizeof(export->dir))
		return cmd_nfs_fail(dir, "the NFS server's paths have at most %d bytes",
				    NFS_PATH_BYTES - 1);
	/* nfs-utils decodes an escaped backslash and the digits after it a second time. */
	if (strchr(dir, '\\'))
		return cmd_nfs_fail(dir, "the NFS server cannot export a path with a backslash");
	memcpy(export->dir, dir, strlen(dir) + 1);
	while (*++operands) {
		if (cmd_nfs_add_client(export, *operands))
			continue;
		if (export->n_clients == NFS_CLIENTS_MAX)
			cmd_nfs_fail(dir, "more than %d clients: name networks", NFS_CLIENTS_MAX);
		else
			cmd_nfs_fail(*operands, "not a host, ADDRESS/BITS, pattern or @NETGROUP");
		return CMD_USAGE;
	}
	return CMD_OK;
}

static int change(char *const *operands, struct nfs_export *export, bool json)
{
	struct table table = { 0 };
	int rc = parse_operands(operands, export);

	if (!rc && geteuid())
		rc = cmd_fail(CMD_FAIL, "nfs", "only root can change exports");
	if (!rc)
		rc = cmd_nfs_lock();
	if (!rc)
		rc = cmd_nfs_load(&table.exports, &table.n);
	if (!rc)
		rc = export->n_clients ? export_dir(&table, export, json) :
					 unexport_dir(&table, export->dir, json);
	free(table.exports);
	return rc;
}

static int list(bool json)
{
	struct table table = { 0 };
	int rc = cmd_nfs_load(&table.exports, &table.n);

	if (!rc)
		rc = print(table.exports, table.n, json);
	free(table.exports);
	return rc;
}

int cmd_nfs(int argc, char **argv)
{
	enum { EXPORT, UNEXPORT, LS };
	static const struct cmd_action actions[] = {
		[EXPORT] = { "export", "read-only no-root-squash security-label", 1,
			     CMD_ANY_NUMBER },
		[UNEXPORT] = { "unexport", "", 1, 1 },
		[LS] = { "ls", "", 0, 0 },
		{ 0 },
	};
	struct nfs_export export = { 0 };
	bool json = false;
	const struct cmd_option options[] = {
		{ "read-only", .flag = &export.read_only },
		{ "no-root-squash", .flag = &export.no_root_squash },
		{ "security-label", .flag = &export.security_label },
		{ "json", .flag = &json },
		{ 0 },
	};
	const struct cmd_syntax syntax = { "nfs", usage, options, .actions = actions };
	const struct cmd_line line = cmd_parse(argc, argv, &syntax);

	if (line.action == EXPORT && !line.optional)
		return cmd_fail(CMD_USAGE, "nfs", "name the clients, such as 10.0.0.0/24");
	return line.action == LS ? list(json) : change(line.operands, &export, json);
}
