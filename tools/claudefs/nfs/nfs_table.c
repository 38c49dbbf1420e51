// SPDX-License-Identifier: MIT
/*
 * nfs_table.c - our exports, as files in the format of exports(5), each with one entry:
 * "DIR -OPTIONS CLIENT...". Unusual bytes in DIR are octal escapes.
 */
#include "nfs_i.h"

#include "base/escape.h"
#include "client/mount/kernel_mount.h"

#include <arpa/inet.h>
#include <errno.h>
#include <fcntl.h>
#include <glob.h>
#include <poll.h>
#include <stdarg.h>
#include <stdlib.h>
#include <string.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <unistd.h>

#define TABLE_DIR "/etc/exports.d"
#define TABLE_FILE(fsid) TABLE_DIR "/claudefs-" fsid ".exports"
#define ACTIVE_TABLE "/var/lib/nfs/etab"
#define HEADER "# Written by claudefs nfs export. Use that command to change it.\n"
#define ALNUM "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789"

enum {
	FILE_BYTES = 4 * NFS_PATH_BYTES + NFS_CLIENTS_MAX * NFS_CLIENT_BYTES + 2 * NFS_TEXT_BYTES,
	LOCK_TRIES = 1200,
	LOCK_PAUSE_MS = 100,
};

int cmd_nfs_fail(const char *subject, const char *fmt, ...)
{
	char line[PATH_MAX + 2 * NFS_TEXT_BYTES];
	const int n = snprintf(line, sizeof(line), "%.*s: ", PATH_MAX, subject);
	va_list ap;

	va_start(ap, fmt);
	vsnprintf(line + n, sizeof(line) - (size_t)n, fmt, ap);
	va_end(ap);
	cfs_make_printable(line);
	return cmd_fail(CMD_FAIL, "nfs", "%s", line);
}

/* ADDRESS or ADDRESS/BITS */
static bool is_network(const char *client)
{
	const bool v6 = strchr(client, ':');
	const size_t len = strcspn(client, "/");
	const char *bits = client + len + 1;
	char text[NFS_CLIENT_BYTES];
	struct in6_addr address;

	snprintf(text, sizeof(text), "%.*s", (int)len, client);
	if (inet_pton(v6 ? AF_INET6 : AF_INET, text, &address) != 1)
		return false;
	return !client[len] || (*bits && strlen(bits) <= 3 && !bits[strspn(bits, "0123456789")] &&
				strtol(bits, NULL, 10) <= (v6 ? 128 : 32));
}

/* The resolver would read "10.1" as the address 10.0.0.1, and "10.0.*" matches by name. */
static bool is_name(const char *name)
{
	if (!strcmp(name, "*"))
		return true;
	name += *name == '@';
	return *name != '-' && name[strspn(name, "0123456789.*?")] &&
	       !name[strspn(name, ALNUM "._-*?")];
}

bool cmd_nfs_add_client(struct nfs_export *export, const char *client)
{
	if (strlen(client) >= NFS_CLIENT_BYTES || !(is_network(client) || is_name(client)))
		return false;
	for (unsigned i = 0; i < export->n_clients; i++)
		if (!strcasecmp(export->clients[i], client))
			return true;
	if (export->n_clients == NFS_CLIENTS_MAX)
		return false;
	snprintf(export->clients[export->n_clients++], NFS_CLIENT_BYTES, "%s", client);
	return true;
}

/* With "mountpoint", NFS clients wait while nothing is mounted, and never see the directory below. */
void cmd_nfs_options(const struct nfs_export *export, char text[NFS_TEXT_BYTES])
{
	snprintf(text, NFS_TEXT_BYTES, "%s,%s,sync,no_subtree_check,mountpoint,fsid=%s%s",
		 export->read_only ? "ro" : "rw",
		 export->no_root_squash ? "no_root_squash" : "root_squash", export->fsid,
		 export->security_label ? ",security_label" : "");
}

int cmd_nfs_lock(void)
{
	int fd;

	if (mkdir(TABLE_DIR, 0755) && errno != EEXIST)
		return cmd_nfs_fail(TABLE_DIR, "%s", strerror(errno));
	fd = open(TABLE_DIR, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
	if (fd < 0)
		return cmd_nfs_fail(TABLE_DIR, "%s", strerror(errno));
	for (unsigned i = 0; i < LOCK_TRIES; i++) {
		if (!flock(fd, LOCK_EX | LOCK_NB))
			return CMD_OK;
		poll(NULL, 0, LOCK_PAUSE_MS);
	}
	close(fd);
	return cmd_nfs_fail(TABLE_DIR, "another process has locked it for two minutes");
}

static bool unescape(const char *text, char dir[NFS_PATH_BYTES])
{
	size_t n = 0;

	for (; *text && n < NFS_PATH_BYTES - 1; text++) {
		if (*text == '\\' && strspn(text + 1, "01234567") >= 3) {
			dir[n++] = (char)((text[1] - '0') << 6 | (text[2] - '0') << 3 |
					  (text[3] - '0'));
			text += 3;
		} else {
			dir[n++] = *text;
		}
	}
	dir[n] = 0;
	return !*text && *dir == '/';
}

static bool parse(char *text, struct nfs_export *export)
{
	const char *dir = strsep(&text, " "), *options = strsep(&text, " ");
	const char *fsid = options ? strstr(options, ",fsid=") : NULL;
	char expected[NFS_TEXT_BYTES];
	uint8_t uuid[16];

	if (!text || !fsid || !unescape(dir, export->dir))
		return false;
	snprintf(export->fsid, sizeof(export->fsid), "%s", fsid + strlen(",fsid="));
	export->read_only = !strncmp(options, "-ro,", 4);
	export->no_root_squash = strstr(options, ",no_root_squash");
	export->security_label = strstr(options, ",security_label");
	cmd_nfs_options(export, expected);
	if (*options != '-' || strcmp(options + 1, expected) || cmd_parse_uuid(export->fsid, uuid))
		return false;
	while (text && *text)
		if (!cmd_nfs_add_client(export, strsep(&text, " \n")))
			return false;
	return export->n_clients;
}

static int load_file(const char *path, struct nfs_export *export)
{
	char text[FILE_BYTES], own_path[sizeof(TABLE_FILE("")) + NFS_FSID_BYTES];
	FILE *file = fopen(path, "re");
	size_t n;

	if (!file)
		return cmd_nfs_fail(path, "%s", strerror(errno));
	n = fread(text, 1, sizeof(text) - 1, file);
	fclose(file);
	text[n] = 0;
	if (!strncmp(text, HEADER, strlen(HEADER)) && parse(text + strlen(HEADER), export)) {
		snprintf(own_path, sizeof(own_path), TABLE_FILE("%s"), export->fsid);
		if (!strcmp(path, own_path))
			return CMD_OK;
	}
	return cmd_nfs_fail(path, "changed by hand: delete it, or give it another name");
}

int cmd_nfs_load(struct nfs_export **ret_exports, size_t *ret_n)
{
	glob_t files = { 0 };
	const int found = glob(TABLE_FILE("*-*-*-*-*"), 0, NULL, &files);
	struct nfs_export *exports = calloc(files.gl_pathc + 1, sizeof(*exports));
	int rc = CMD_OK;

	if (!exports || (found && found != GLOB_NOMATCH))
		rc = cmd_nfs_fail(TABLE_DIR, "%s", strerror(ENOMEM));
	for (size_t i = 0; exports && !rc && i < files.gl_pathc; i++)
		rc = load_file(files.gl_pathv[i], &exports[i]);
	if (rc) {
		free(exports);
	} else {
		*ret_exports = exports;
		*ret_n = files.gl_pathc;
	}
	globfree(&files);
	return rc;
}

static int sync_parent(const char *path)
{
	char dir[PATH_MAX];
	int fd, err;

	snprintf(dir, sizeof(dir), "%.*s", (int)(strrchr(path, '/') - path), path);
	fd = open(dir, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
	err = fd < 0 || fsync(fd) ? errno : 0;
	if (fd >= 0)
		close(fd);
	return err ? cmd_nfs_fail(dir, "%s", strerror(err)) : CMD_OK;
}

int cmd_nfs_write_file(const char *path, const char *text)
{
	char temporary[PATH_MAX];
	FILE *file;
	int err = 0;

	snprintf(temporary, sizeof(temporary), "%s.new", path);
	file = fopen(temporary, "we");
	if (!file)
		return cmd_nfs_fail(path, "%s", strerror(errno));
	if (fchmod(fileno(file), 0644) || fputs(text, file) < 0 || fflush(file) ||
	    fsync(fileno(file)) || rename(temporary, path))
		err = errno;
	fclose(file);
	if (!err)
		return sync_parent(path);
	unlink(temporary);
	return cmd_nfs_fail(path, "%s", strerror(err));
}

int cmd_nfs_save(const struct nfs_export *export)
{
	char text[FILE_BYTES], options[NFS_TEXT_BYTES], path[PATH_MAX];
	char *end = stpcpy(text, HEADER);

	for (const char *at = export->dir; *at; at++)
		end += sprintf(end, strchr(ALNUM "/._-", *at) ? "%c" : "\\%03o",
			       (unsigned char)*at);
	cmd_nfs_options(export, options);
	end += sprintf(end, " -%s", options);
	for (unsigned i = 0; i < export->n_clients; i++)
		end += sprintf(end, " %s", export->clients[i]);
	stpcpy(end, "\n");
	snprintf(path, sizeof(path), TABLE_FILE("%s"), export->fsid);
	return cmd_nfs_write_file(path, text);
}

int cmd_nfs_delete(const struct nfs_export *export)
{
	char path[PATH_MAX];

	snprintf(path, sizeof(path), TABLE_FILE("%s"), export->fsid);
	return unlink(path) ? cmd_nfs_fail(path, "%s", strerror(errno)) : sync_parent(path);
}

static bool on_same_device(const char *a, const char *b)
{
	uint32_t device_a, device_b;

	return !cfs_mount_connection(a, &device_a) && !cfs_mount_connection(b, &device_b) &&
	       device_a == device_b;
}

bool cmd_nfs_is_active(const char *dir, bool exact)
{
	FILE *table = fopen(ACTIVE_TABLE, "re");
	char other[NFS_PATH_BYTES], *line = NULL;
	bool found = false;
	size_t size = 0;

	if (!table)
		return false;
	while (!found && getline(&line, &size, table) > 0) {
		line[strcspn(line, " \t")] = 0;
		found = unescape(line, other) &&
			(exact ? !strcmp(dir, other) : on_same_device(dir, other));
	}
	free(line);
	fclose(table);
	return found;
}
