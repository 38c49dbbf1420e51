// SPDX-License-Identifier: MIT
/* local_server.c - see local_server.h. */
#include "local_server.h"

#include "dev/nvme.h"
#include "tools/claudefs/admin_call.h"
#include "tools/claudefs/cmd.h"
#include "rpc/connect_error.h"
#include "server/offline/offline.h"

#include <errno.h>
#include <jansson.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#define VERB "target"
#define START_TRIES 150u /* for a server that is starting */
#define PAUSE_US 200000u

static const json_t *find_row(const json_t *rows, const char *key, long long value)
{
	for (size_t i = 0; i < json_array_size(rows); i++) {
		const json_t *row = json_array_get(rows, i), *field = json_object_get(row, key);

		if (json_is_integer(field) && json_integer_value(field) == value)
			return row;
	}
	return NULL;
}

const json_t *cmd_local_target(const struct cmd_local_server *s, long long id)
{
	return find_row(s->targets, "id", id);
}

const json_t *cmd_local_section(const struct cmd_local_server *s, unsigned section)
{
	return find_row(json_object_get(s->reload, "targets"), "section", section);
}

const char *cmd_local_path(const struct cmd_local_server *s, unsigned section)
{
	const char *path = s->file.config.targets[section];
	const char *resolved =
		json_string_value(json_object_get(cmd_local_section(s, section), "path"));

	return path && path[0] != '/' && resolved ? resolved : path;
}

long long cmd_local_id(const struct cmd_local_server *s, unsigned section)
{
	const json_t *id = json_object_get(cmd_local_section(s, section), "id");
	const char *path = cmd_local_path(s, section);
	struct cfs_target_identity peek;

	if (path && s->running)
		return id ? json_integer_value(id) : CMD_NO_ID;
	return path && !cfs_offline_identify_at(path, &peek) ? peek.target_id : CMD_NO_ID;
}

int cmd_local_call(const struct cmd_local_server *s, enum cfs_member_action action, uint32_t id,
		   bool force, json_t **ret_reply)
{
	const struct cfs_member_req req = { .member = cfs_cpu_to_le64((uint64_t)id + 1),
					    .action = cfs_cpu_to_le32(action),
					    .value = cfs_cpu_to_le32(force) };

	return cmd_admin_call(VERB, s->servers, &req, "", ret_reply);
}

int cmd_local_list(struct cmd_local_server *s)
{
	json_decref(s->targets);
	s->targets = NULL;
	return cmd_local_call(s, CFS_MEMBER_TARGET_LIST, 0, false, &s->targets);
}

/* ---- the process ---- */

static bool reads_our_file(const struct cmd_local_server *s)
{
	json_int_t device = 0, inode = 0;
	struct stat st;

	return !json_unpack(s->reload, "{s:I, s:I}", "config_device", &device, "config_inode",
			    &inode) &&
	       !stat(s->file.path, &st) && (dev_t)device == st.st_dev && (ino_t)inode == st.st_ino;
}

static int take_reply(struct cmd_local_server *s, int status, const char *reply)
{
	s->running = status != -ECONNREFUSED && status != -ECONNRESET && status != -EPIPE &&
		     status != -CFS_CONNECT_E_CLOSED;
	if (!s->running)
		return CMD_OK;
	if (status < 0)
		return cmd_fail_server(VERB, s->self, status);
	if (status == EAGAIN)
		return cmd_fail(CMD_FAIL, VERB,
				"%s has not finished starting, or opening a disk: see its log",
				s->self);
	if (status)
		return cmd_fail(CMD_FAIL, VERB, "%s: %s", s->self,
				*reply ? reply : "it refuses the request; it may need an upgrade");
	s->reload = json_loads(reply, 0, NULL);
	if (!reads_our_file(s))
		return cmd_fail(CMD_FAIL, VERB,
				"the server at %s was not started with %s: run this on that "
				"machine, and give its --config",
				s->self, s->file.path);
	return CMD_OK;
}

int cmd_local_reload(struct cmd_local_server *s)
{
	const struct cfs_member_req req = { .action = cfs_cpu_to_le32(CFS_MEMBER_TARGET_RELOAD) };
	char *reply = malloc(CFS_BODY_MAX + 1);
	uint32_t len = 0;
	int rc = EAGAIN;

	if (!reply)
		return cmd_fail(CMD_FAIL, VERB, "out of memory");
	json_decref(s->reload);
	s->reload = NULL;
	for (unsigned i = 0; i < START_TRIES && rc == EAGAIN; i++) {
		usleep(i ? PAUSE_US : 0);
		rc = cmd_call_server(s->self, CFS_OP_MEMBER, &req, sizeof(req), reply, CFS_BODY_MAX,
				     &len);
	}
	reply[rc < 0 ? 0 : len] = 0;
	rc = take_reply(s, rc, reply);
	free(reply);
	return rc;
}

/* ---- who it is ---- */

static int read_status(const struct cmd_local_server *s, const char *server, uint8_t cluster[16],
		       char address[CFS_ADDR_MAX])
{
	char *buf = malloc(CFS_BODY_MAX);
	const char *uuid = NULL, *advertised = NULL;
	uint32_t len = 0;
	int rc = buf ? cmd_ask_server(server, buf, CFS_BODY_MAX, &len) : -ENOMEM;
	json_t *root = rc ? NULL : json_loadb(buf, len, 0, NULL);

	if (!rc && (json_unpack(root, "{s:{s:s, s:s}}", "node", "cluster", &uuid, "address",
				&advertised) ||
		    cmd_parse_uuid(uuid, cluster)))
		rc = -EPROTO;
	if (!rc)
		snprintf(address, CFS_ADDR_MAX, "%s", advertised);
	json_decref(root);
	free(buf);
	if (rc == -ECONNREFUSED && !s->running)
		return cmd_fail(CMD_FAIL, VERB,
				"no server of the cluster answers: start this one (take a new disk "
				"out of its configuration first), or name another as SERVER");
	return rc ? cmd_fail_server(VERB, server, rc) : CMD_OK;
}

/* Return: an exit code. @ret_known: whether any disk is readable, and so has set `cluster`. */
static int read_labels(struct cmd_local_server *s, bool *ret_known)
{
	for (unsigned i = 0; i < CFS_NODE_TARGETS_MAX; i++) {
		const char *path = s->file.config.targets[i];

		if (path && path[0] != '/' && !cfs_dev_is_nvme(path))
			return cmd_fail(
				CMD_FAIL, VERB,
				"[target.%u] has a relative path: make it absolute, or start "
				"the server",
				i);
		if (path && !*ret_known &&
		    !cfs_offline_find_cluster(path, s->file.config.state_dir, s->servers,
					      sizeof(s->servers), s->cluster))
			*ret_known = true;
	}
	return CMD_OK;
}

static int identify(struct cmd_local_server *s, char address[CFS_ADDR_MAX])
{
	char why[PATH_MAX + 256] = "out of memory", other[CFS_ADDR_MAX];
	bool known = s->running;
	uint8_t cluster[16];

	if (s->running ? read_status(s, s->self, s->cluster, address) : read_labels(s, &known))
		return CMD_FAIL;
	if (!s->running) {
		if (cfs_config_check(&s->file.config, why, sizeof(why)))
			return cmd_fail(CMD_FAIL, VERB, "%s", why);
		snprintf(address, CFS_ADDR_MAX, "%s", s->file.config.advertise);
	}
	if (read_status(s, s->servers, cluster, other))
		return CMD_FAIL;
	if (known && memcmp(cluster, s->cluster, sizeof(cluster)) != 0)
		return cmd_fail(CMD_FAIL, VERB, "%s belongs to another cluster", other);
	memcpy(s->cluster, cluster, sizeof(cluster));
	return CMD_OK;
}

static int find_node(struct cmd_local_server *s, const char *address)
{
	json_t *rows = NULL;
	unsigned voters = 0;
	bool found = false;

	if (cmd_local_call(s, CFS_MEMBER_LIST, 0, false, &rows))
		return CMD_FAIL;
	for (size_t i = 0; i < json_array_size(rows); i++) {
		const char *addr = "", *role = "", *placement = "";
		json_int_t id = 0;

		json_unpack(json_array_get(rows, i), "{s:I, s:s, s:s, s:s}", "id", &id, "address",
			    &addr, "role", &role, "placement", &placement);
		voters += !strcmp(role, "voter");
		if (strcmp(addr, address) != 0 || !strcmp(placement, "waiting"))
			continue;
		found = true;
		s->node = (uint32_t)id;
		s->storage = !strcmp(role, "storage");
		s->only_voter = !strcmp(role, "voter");
	}
	s->only_voter &= voters == 1;
	json_decref(rows);
	return found ? CMD_OK :
		       cmd_fail(CMD_FAIL, VERB, "%s is not a member; see claudefs node ls",
				address);
}

int cmd_local_open(struct cmd_local_server *s, const struct cmd_access *access, const char *given)
{
	struct cmd_access local = *access;
	char address[CFS_ADDR_MAX] = "";
	const char *servers;

	*s = (struct cmd_local_server){ .running = false };
	if (!local.config) {
		local.config = CMD_DEFAULT_CONFIG;
		local.tls = local.tls ? local.tls : getenv("CLAUDEFS_TLS");
	}
	if (cmd_config_open(&s->file, local.config))
		return CMD_FAIL;
	servers = cmd_find_cluster(VERB, &local, NULL);
	if (!servers)
		return CMD_FAIL;
	snprintf(s->self, sizeof(s->self), "%.*s", (int)strcspn(servers, ","), servers);
	snprintf(s->servers, sizeof(s->servers), "%s", given ? given : servers);
	if (cmd_local_reload(s) || identify(s, address) || find_node(s, address))
		return CMD_FAIL;
	return cmd_local_list(s);
}

void cmd_local_close(struct cmd_local_server *s)
{
	cmd_config_close(&s->file);
	json_decref(s->reload);
	json_decref(s->targets);
}
