// SPDX-License-Identifier: MIT
/* joined.c - see joined.h. */
#include "joined.h"

#include "access.h"
#include "base/addr.h"
#include "cmd.h"
#include "rpc/conn.h"
#include "tls/creds.h"

#include <errno.h>
#include <limits.h>
#include <string.h>
#include <unistd.h>

#define FILE_NAME "/servers"
#define LIST_BYTES 4096u
#define NAME_BYTES 300u

static bool has_joined(void)
{
	return !access(CMD_JOINED_TLS, F_OK) && access(CMD_DEFAULT_CONFIG, F_OK);
}

const char *cmd_joined_servers(void)
{
	static char list[LIST_BYTES];
	FILE *file = has_joined() ? fopen(CMD_JOINED_SERVERS, "re") : NULL;

	if (!file)
		return NULL;
	if (!fgets(list, sizeof(list), file))
		list[0] = 0;
	fclose(file);
	list[strcspn(list, "\n")] = 0;
	return list[0] ? list : NULL;
}

/* Takes the first server off @list, as HOST:PORT. False at the end. */
static bool next_server(const char **list, char ret_name[NAME_BYTES])
{
	const size_t len = strcspn(*list, ",");
	char given[NAME_BYTES];

	snprintf(given, sizeof(given), "%.*s", (int)len, *list);
	*list += len + ((*list)[len] != 0);
	return len && !cfs_addr_full(given, ret_name, NAME_BYTES);
}

static bool is_same_server(const char *a, const char *b)
{
	struct cfs_addr of_a[CFS_ADDRS_MAX], of_b[CFS_ADDRS_MAX];
	int n_a, n_b;

	if (!strcmp(a, b))
		return true;
	n_a = cfs_addr_parse(a, false, of_a, CFS_ADDRS_MAX);
	n_b = cfs_addr_parse(b, false, of_b, CFS_ADDRS_MAX);
	for (int i = 0; i < n_a; i++)
		for (int k = 0; k < n_b; k++)
			if (of_a[i].len == of_b[k].len &&
			    !memcmp(&of_a[i].ss, &of_b[k].ss, of_a[i].len))
				return true;
	return false;
}

static bool overlaps(const char *servers, const char *joined)
{
	char a[NAME_BYTES], b[NAME_BYTES];

	while (joined && next_server(&servers, a))
		for (const char *rest = joined; next_server(&rest, b);)
			if (is_same_server(a, b))
				return true;
	return false;
}

static bool write_servers(FILE *file, const char *members, const char *given)
{
	char name[NAME_BYTES];

	fputs(members, file);
	while (next_server(&given, name))
		if (!overlaps(name, members))
			fprintf(file, ",%s", name);
	fputc('\n', file);
	return !fflush(file) && !ferror(file) && !fsync(fileno(file));
}

int cmd_joined_store(const char *verb, const char *dir, const char *members, const char *given)
{
	char path[PATH_MAX + sizeof(FILE_NAME)];
	bool failed;
	FILE *file;

	snprintf(path, sizeof(path), "%s" FILE_NAME, dir);
	file = fopen(path, "we");
	failed = !file || !write_servers(file, members, given);
	if (failed)
		cmd_fail(CMD_FAIL, verb, "cannot write %s: %s", path, strerror(errno));
	if (file)
		fclose(file);
	return failed ? CMD_FAIL : CMD_OK;
}

/* Without the directory that a mount's source has. */
static void copy_servers(const char *source, char ret_list[LIST_BYTES])
{
	const char *subdir = strstr(source, ":/");

	snprintf(ret_list, LIST_BYTES, "%.*s",
		 (int)(subdir ? (size_t)(subdir - source) : strlen(source)), source);
}

bool cmd_needs_tls(const char *servers, const char *known)
{
	char list[LIST_BYTES];
	struct cmd_link link;
	int rc;

	copy_servers(servers, list);
	if (overlaps(list, known))
		return true;
	rc = cmd_link_open(&link, list, CFS_ROLE_ADMIN);
	if (!rc)
		cfs_rpc_close(link.conn);
	return rc == -CFS_TLS_E_REQUIRED;
}

bool cmd_joined_applies(const char *verb, const char *servers)
{
	char list[LIST_BYTES];

	if (!has_joined())
		return false;
	if (cmd_needs_tls(servers, cmd_joined_servers()))
		return true;
	copy_servers(servers, list);
	cmd_fail(CMD_OK, verb, "warning: not using TLS: %s is not listed in " CMD_JOINED_SERVERS,
		 list);
	return false;
}
