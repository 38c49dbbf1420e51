// SPDX-License-Identifier: MIT
/*
 * server_setup.c - see server_setup.h. The configuration is written to a temporary file and checked
 * by the server's own parser before any target is formatted. Renaming it is the last step.
 */
#include "server_setup.h"

#include "tools/claudefs/cmd.h"
#include "tools/claudefs/cmd_offline.h"
#include "crypt/luks.h"
#include "dev/nvme.h"
#include "setup_address.h"
#include "setup_tls.h"
#include "tls/creds.h"
#include "unit_sandbox.h"

#include <ctype.h>
#include <errno.h>
#include <fcntl.h>
#include <jansson.h>
#include <libgen.h>
#include <signal.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <unistd.h>

#define VERB "cluster"

/* A quoted value is literal and has no escapes, so it cannot hold its own quote or a line break. */
static int put_path(FILE *file, const char *key, const char *path)
{
	const char quote = strchr(path, '"') ? '\'' : '"';

	for (const char *p = path; *p; p++)
		if (iscntrl((unsigned char)*p) || *p == quote)
			return cmd_fail(
				CMD_USAGE, VERB,
				"%s: a name cannot contain control characters, or both kinds of quotes",
				key);
	fprintf(file, "%s = %c%s%c\n", key, quote, path, quote);
	return CMD_OK;
}

int cmd_setup_absolute(const char *path, char *ret, size_t size)
{
	char cwd[PATH_MAX] = "";

	if ((path[0] != '/' && !getcwd(cwd, sizeof(cwd))) ||
	    (size_t)snprintf(ret, size, "%s%s%s", cwd, *cwd ? "/" : "", path) >= size)
		return cmd_fail(CMD_FAIL, VERB, "%s: cannot make the path absolute", path);
	return CMD_OK;
}

/* The server runs in another working directory. @dir need not exist yet. */
static int put_directory(FILE *file, const char *key, const char *dir)
{
	char absolute[PATH_MAX] = "";
	struct stat st;

	if (!dir)
		return CMD_OK;
	if (!stat(dir, &st) && !S_ISDIR(st.st_mode))
		return cmd_fail(CMD_FAIL, VERB, "%s: not a directory", dir);
	if (cmd_setup_absolute(dir, absolute, sizeof(absolute)))
		return CMD_FAIL;
	return put_path(file, key, absolute);
}

static void put_cluster(FILE *file, const struct cmd_setup *s)
{
	fputs("\n[cluster]\n", file);
	if (s->n_join) {
		fputs("join =", file);
		for (unsigned i = 0; i < s->n_join; i++)
			fprintf(file, " %s", s->join[i]);
		fputc('\n', file);
		return;
	}
	fputs("erasure = on\n", file);
	if (s->n_members) {
		fputs("members =", file);
		for (unsigned i = 0; i < s->n_members; i++)
			fprintf(file, " %u@%s", cmd_setup_first_id(i), s->members[i]);
		fputc('\n', file);
	}
	if (s->copies)
		fprintf(file, "copies = %u\n", s->copies);
}

static int put_config(FILE *file, const struct cmd_setup *s, const struct cfs_new_target *targets)
{
	char uuid[37];
	int rc;

	cmd_print_uuid(uuid, s->cluster);
	fprintf(file, "# A server of cluster %s; see claudefsd.conf(5).\n\n", uuid);
	fprintf(file, "[server]\nlisten = %s\n", s->listen);
	if (s->advertise)
		fprintf(file, "advertise = %s\n", s->advertise);
	if (s->storage)
		fputs("role = storage\n", file);
	if (s->journal)
		fputs("dedicated_journal = on\n", file);
	if (s->luks_required)
		fputs("encryption = required\n", file);
	if (s->rack)
		fprintf(file, "rack = %s\n", s->rack);
	rc = put_directory(file, "state_dir", s->state_dir);
	if (!rc)
		rc = put_directory(file, "tls", s->tls);
	put_cluster(file, s);
	for (unsigned i = 0; !rc && i < s->n_targets; i++) {
		fprintf(file, "\n[target.%u]\n", i);
		rc = put_path(file, "path", targets[i].name);
	}
	return rc;
}

/* Creates the last directory of the configuration's path if needed, as /etc/claudefs often is. */
static FILE *create_draft(const char *config, char draft[PATH_MAX])
{
	FILE *file;
	int fd;

	snprintf(draft, PATH_MAX, "%s", config);
	if (mkdir(dirname(draft), 0755) && errno != EEXIST)
		return NULL;
	if (snprintf(draft, PATH_MAX, "%s.XXXXXX", config) >= PATH_MAX) {
		errno = ENAMETOOLONG;
		return NULL;
	}
	fd = mkostemp(draft, O_CLOEXEC);
	if (fd < 0)
		return NULL;
	file = fchmod(fd, 0644) ? NULL : fdopen(fd, "w");
	if (!file) {
		close(fd);
		unlink(draft);
	}
	return file;
}

static int check_draft(const char *draft, char ret_address[CMD_ADDRESS_BYTES])
{
	struct cfs_config config;
	char why[PATH_MAX + 256] = "out of memory";
	int rc = cfs_config_init(&config);

	if (!rc)
		rc = cfs_config_read(&config, draft, why, sizeof(why));
	if (!rc)
		rc = cfs_config_check(&config, why, sizeof(why));
	if (!rc)
		snprintf(ret_address, CMD_ADDRESS_BYTES, "%s", config.advertise);
	cfs_config_free(&config);
	return rc ? cmd_fail(CMD_FAIL, VERB, "the server would refuse this configuration: %s",
			     why) :
		    CMD_OK;
}

/* link(2) fails if the name has been taken meanwhile, for example by one of the targets. */
static int publish(const struct cmd_setup *s, const char *draft)
{
	if (s->force ? rename(draft, s->config) : link(draft, s->config))
		return cmd_fail(CMD_FAIL, VERB, "%s: %s", s->config, strerror(errno));
	return CMD_OK;
}

static int configure_and_format(struct cmd_setup *s, struct cfs_new_target *targets,
				char ret_address[CMD_ADDRESS_BYTES])
{
	char draft[PATH_MAX];
	FILE *file = create_draft(s->config, draft);
	int rc;

	if (!file)
		return cmd_fail(CMD_FAIL, VERB, "%s: cannot create: %s", s->config,
				strerror(errno));
	rc = put_config(file, s, targets);
	if (!rc && (fflush(file) || ferror(file) || fsync(fileno(file))))
		rc = cmd_fail(CMD_FAIL, VERB, "%s: cannot write: %s", s->config, strerror(errno));
	fclose(file);
	if (!rc)
		rc = check_draft(draft, ret_address);
	if (!rc && s->new_tls)
		rc = cmd_new_tls_create(s->new_tls, ret_address, s->force);
	if (!rc && s->obtain_ids)
		rc = s->obtain_ids(s);
	for (unsigned i = 0; !rc && !s->keeps_targets && i < s->n_targets; i++)
		rc = cmd_exit_code(
			cfs_new_target_format(&targets[i], s->cluster, cmd_setup_target_id(s, i)));
	if (!rc)
		rc = publish(s, draft);
	if (rc && s->new_tls)
		cmd_new_tls_undo(s->new_tls);
	unlink(draft);
	return rc;
}

static bool same_file(const char *a, const char *b)
{
	struct stat sa, sb;

	return !stat(a, &sa) && !stat(b, &sb) && sa.st_dev == sb.st_dev && sa.st_ino == sb.st_ino;
}

/* The sparse stores on one file system share its free space. */
static void warn_of_sparse_stores(const struct cmd_setup *s)
{
	for (unsigned i = 0; i < s->n_targets; i++) {
		char need[32], have[32];
		struct stat own, other;
		uint64_t missing = 0;
		struct statvfs fs;
		bool first = true;

		if (stat(s->targets[i], &own) || !S_ISREG(own.st_mode) ||
		    statvfs(s->targets[i], &fs))
			continue;
		for (unsigned k = 0; k < s->n_targets; k++) {
			if (stat(s->targets[k], &other) || !S_ISREG(other.st_mode) ||
			    other.st_dev != own.st_dev)
				continue;
			first &= k >= i;
			if (other.st_size > other.st_blocks * 512)
				missing += (uint64_t)(other.st_size - other.st_blocks * 512);
		}
		if (first && missing > fs.f_bavail * fs.f_frsize)
			cmd_fail(
				CMD_OK, VERB,
				"warning: the sparse stores on the file system of %s can grow by %s, but it has %s free: writes fail when it is full",
				s->targets[i], cmd_human(missing, need, sizeof(need)),
				cmd_human(fs.f_bavail * fs.f_frsize, have, sizeof(have)));
	}
}

static int open_target(const struct cmd_setup *s, struct cfs_new_target *targets, unsigned i)
{
	const char *path = s->targets[i];
	int rc;

	targets[i].console = cmd_console(VERB);
	targets[i].path = path;
	for (unsigned j = 0; j < i; j++)
		if (strcmp(path, s->targets[j]) == 0 || same_file(path, s->targets[j]))
			return cmd_fail(CMD_USAGE, VERB, "%s is given twice", path);
	rc = cmd_exit_code(cfs_new_target_open(&targets[i], s->size, s->force || s->keeps_targets));
	if (!rc && same_file(path, s->config))
		return cmd_fail(CMD_USAGE, VERB, "%s is both a target and the configuration", path);
	return rc;
}

int cmd_setup_refuse_repeat(const struct cmd_setup *s)
{
	return cmd_fail(CMD_FAIL, VERB,
			"%s exists: --force overwrites it, and erases all data on the targets",
			s->config);
}

static int check_files(const struct cmd_setup *s)
{
	char why[CFS_CREDS_WHY_MAX];
	struct cfs_creds *creds = NULL;
	struct stat st;

	if (!lstat(s->config, &st)) {
		if (!S_ISREG(st.st_mode) && !S_ISLNK(st.st_mode))
			return cmd_fail(CMD_FAIL, VERB, "%s: not a regular file", s->config);
		if (!s->force)
			return cmd_setup_refuse_repeat(s);
	}
	if (s->tls && !s->new_tls && cfs_creds_open(s->tls, CFS_CERT_SERVER, why, &creds))
		return cmd_fail(CMD_FAIL, VERB, "%s", why);
	cfs_creds_close(creds);
	return CMD_OK;
}

void cmd_setup_take_encryption(struct cmd_setup *s, const json_t *status)
{
	const json_t *needs = json_object_get(status, "encryption");

	s->luks_required |= json_is_true(json_object_get(needs, "required"));
	s->needs_key_file |= json_is_true(json_object_get(needs, "key_file"));
}

static int check_on_luks(const char *kind, const char *path)
{
	return cfs_is_on_luks(path) ?
		       CMD_OK :
		       cmd_fail(CMD_FAIL, VERB, "%s %s is not on LUKS2, which the cluster requires",
				kind, path);
}

/* Names every drive that has to change. */
static int check_encryption(const struct cmd_setup *s)
{
	struct cfs_config defaults;
	int rc = cfs_config_init(&defaults) ?
			 cmd_fail(CMD_FAIL, VERB, "out of memory") :
			 check_on_luks("state directory", s->state_dir ?: defaults.state_dir);

	cfs_config_free(&defaults);
	for (unsigned i = 0; i < s->n_targets; i++)
		rc = check_on_luks("target", s->targets[i]) ?: rc;
	return rc;
}

static int check_sandbox(const struct cmd_setup *s)
{
	int rc = s->state_dir ? cmd_unit_check_path(VERB, s->config, s->start, s->state_dir) :
				CMD_OK;

	for (unsigned i = 0; !rc && i < s->n_targets; i++)
		rc = cmd_unit_check_path(VERB, s->config, s->start, s->targets[i]);
	return rc;
}

int cmd_setup_server(struct cmd_setup *setup, char ret_address[CMD_ADDRESS_BYTES])
{
	static struct cfs_new_target targets[CFS_NODE_TARGETS_MAX];
	sigset_t deferred, old;
	int rc = check_files(setup);

	if (!rc)
		rc = check_sandbox(setup);
	if (!rc && setup->luks_required)
		rc = check_encryption(setup);
	if (!rc)
		rc = cmd_setup_check_reachable(setup);

	/* An interrupt takes effect once the work is either complete or undone. */
	sigemptyset(&deferred);
	sigaddset(&deferred, SIGINT);
	sigaddset(&deferred, SIGTERM);
	sigaddset(&deferred, SIGHUP);
	sigprocmask(SIG_BLOCK, &deferred, &old);
	for (unsigned i = 0; !rc && i < setup->n_targets; i++)
		rc = open_target(setup, targets, i);
	if (!rc)
		rc = configure_and_format(setup, targets, ret_address);
	for (unsigned i = 0; i < setup->n_targets; i++) {
		if (!rc && !setup->keeps_targets)
			cmd_target_print(&targets[i], setup->cluster,
					 cmd_setup_target_id(setup, i));
		cfs_new_target_close(&targets[i], rc != CMD_OK);
	}
	if (!rc)
		warn_of_sparse_stores(setup);
	if (!rc && setup->needs_key_file)
		cmd_fail(CMD_OK, VERB,
			 "warning: this server lacks the cluster's key: copy the key file from "
			 "another server, and set key_file in %s",
			 setup->config);
	sigprocmask(SIG_SETMASK, &old, NULL);
	return rc;
}

/* ---- a repeated command ---- */

static bool differs(const char *given, const char *configured)
{
	return given && (!configured || strcmp(given, configured) != 0);
}

/* An NVMe namespace is configured under its stable name, which is no path. */
static bool has_same_targets(const struct cmd_setup *s, const struct cfs_config *c)
{
	for (unsigned i = 0; i < s->n_targets; i++) {
		const char *given = s->targets[i], *configured = c->targets[i];

		if (!configured)
			return false;
		if (given[0] == '/' && cfs_dev_is_nvme(configured))
			continue;
		if (differs(given, configured) && !same_file(given, configured))
			return false;
	}
	return s->n_targets == c->n_targets;
}

static bool has_same_size(const struct cmd_setup *s)
{
	struct stat st;

	for (unsigned i = 0; s->size && i < s->n_targets; i++)
		if (!stat(s->targets[i], &st) && S_ISREG(st.st_mode) &&
		    (uint64_t)st.st_size != s->size)
			return false;
	return true;
}

static bool has_same_members(const struct cmd_setup *s, const struct cfs_config *c)
{
	unsigned common = 0;

	for (unsigned i = 0; i < s->n_members; i++)
		for (unsigned k = 0; k < c->n_members; k++)
			common += strcmp(s->members[i], c->members[k].addr) == 0;
	return common == s->n_members && common == c->n_members;
}

const char *cmd_setup_difference(const struct cmd_setup *s, const struct cfs_config *c)
{
	char state_dir[PATH_MAX] = "";

	if (differs(s->listen, c->listen))
		return "--listen";
	if (differs(s->advertise, c->advertise))
		return "--advertise";
	if (differs(s->rack, c->rack))
		return "--rack";
	if (s->state_dir && (cmd_setup_absolute(s->state_dir, state_dir, sizeof(state_dir)) ||
			     differs(state_dir, c->state_dir)))
		return "--state-dir";
	if (s->storage != c->storage)
		return "--storage";
	if ((s->journal != NULL) != c->dedicated_journal)
		return "--journal";
	if (s->copies && s->copies != c->copies)
		return "--copies";
	if (s->n_members && !has_same_members(s, c))
		return "--members";
	if (!has_same_targets(s, c))
		return "the targets";
	return has_same_size(s) ? NULL : "--size";
}
