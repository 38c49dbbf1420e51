// SPDX-License-Identifier: MIT
/* site.c - see site.h. */
#include "site.h"

#include "base/mount_table.h"
#include "client/mount/mount.h"
#include "placement/map.h"
#include "server/config/config.h"
#include "server/offline/offline.h"
#include "tools/claudefs/admin_call.h"
#include "tools/claudefs/cmd.h"
#include "tools/claudefs/doctor/ganesha.h"
#include "tools/claudefs/joined.h"
#include "tools/claudefs/node_probe.h"

#include <limits.h>
#include <stdlib.h>
#include <string.h>
#include <sys/vfs.h>
#include <unistd.h>

#define MOUNTS_MAX 16u
#define UPDATEDB_CONFIG "/etc/updatedb.conf"

#define ADD_LINE(lines, ...) json_array_append_new(lines, json_sprintf(__VA_ARGS__))

static const char *text_at(const json_t *object, const char *key)
{
	return json_string_value(json_object_get(object, key));
}

/* ---- updatedb ---- */

static void check_updatedb(struct doctor_site *site)
{
	static const char separators[] = " \t\r\n=\"'";
	FILE *file = fopen(UPDATEDB_CONFIG, "re");
	bool fuse = false, fuseblk = false;
	char line[8192];

	if (!file)
		return;
	while (fgets(line, sizeof(line), file)) {
		const char *word;
		char *rest;

		line[strcspn(line, "#")] = 0;
		word = strtok_r(line, separators, &rest);
		if (!word || strcmp(word, "PRUNEFS") != 0)
			continue;
		while ((word = strtok_r(NULL, separators, &rest))) {
			fuse |= strcasecmp(word, "fuse.claudefs") == 0;
			fuseblk |= strcasecmp(word, "fuseblk.claudefs") == 0;
		}
	}
	fclose(file);
	if (!fuse || !fuseblk)
		ADD_LINE(site->warnings, "updatedb walks every mount: add fuse.claudefs and "
					 "fuseblk.claudefs to PRUNEFS in " UPDATEDB_CONFIG);
}

/* ---- mounts ---- */

/* statfs(2) could wait for a live client, so it only confirms what an abandoned socket suggests. */
static bool client_has_died(const char *dir)
{
	char socket_path[PATH_MAX];
	struct statfs fs;

	return !cfs_mount_control_path(dir, socket_path, sizeof(socket_path)) &&
	       !access(socket_path, F_OK) && statfs(dir, &fs) && errno == ENOTCONN;
}

static void check_mount(struct doctor_site *site, const char *dir)
{
	json_t *status = NULL;
	const int rc = cmd_query_mount(dir, "status", &status);
	const json_t *unreachable = json_object_get(status, "unreachable");
	char *name = cmd_escape(dir);

	if (rc == -ETIMEDOUT)
		ADD_LINE(site->problems, "the client of %s does not answer", name);
	else if (rc == -ENOTCONN && client_has_died(dir))
		ADD_LINE(site->problems,
			 "the client of %s has died: run umount -l, and mount again", name);
	else if (rc)
		ADD_LINE(site->warnings, "the client of %s cannot be asked: %s", name,
			 rc == -ENOTCONN ? "its control socket was not found" : strerror(-rc));
	for (size_t i = 0; i < json_array_size(unreachable); i++) {
		const char *address, *reason;

		if (!json_unpack(json_array_get(unreachable, i), "{s:s, s:s}", "address", &address,
				 "reason", &reason))
			ADD_LINE(site->problems, "%s cannot reach %s: %s", name, address, reason);
	}
	json_object_set_new_nocheck(site->mounts, dir, status ? status : json_null());
	free(name);
}

/* Bind mounts share the client of the first mount of their file system. */
static bool is_first_mount(const struct cfs_mount_table *table, size_t index)
{
	for (size_t i = 0; i < index; i++)
		if (table->mounts[i].device == table->mounts[index].device)
			return false;
	return true;
}

static void check_mounts(struct doctor_site *site)
{
	struct cfs_mount_table *table;

	if (cfs_mount_table_read(CFS_MOUNTINFO, &table))
		return;
	for (size_t i = 0; i < table->n && json_object_size(site->mounts) < MOUNTS_MAX; i++)
		if (cfs_mount_is_claudefs(&table->mounts[i]) && is_first_mount(table, i))
			check_mount(site, table->mounts[i].target);
	cfs_mount_table_free(table);
}

/* ---- servers ---- */

/* Erasing it in place could overwrite stored data. */
static void check_signature(struct doctor_site *site, const char *path)
{
	char type[64], *name;

	if (cfs_offline_foreign_signature(path, type, sizeof(type)) <= 0)
		return;
	name = cmd_escape(path);
	ADD_LINE(site->warnings,
		 "target %s has a %s signature, so another program may claim it at boot: move its "
		 "data with 'claudefs target replace' or 'target drain', then format it again with "
		 "--force; never run wipefs on a target",
		 name, type);
	free(name);
}

static bool check_config(struct doctor_site *site)
{
	char why[PATH_MAX + 256] = "out of memory";
	struct cfs_config config;
	const bool valid = !cfs_config_init(&config) &&
			   !cfs_config_read(&config, site->access.config, why, sizeof(why)) &&
			   !cfs_config_check(&config, why, sizeof(why));

	if (!valid || cfs_config_has_empty_target(&config, why, sizeof(why))) {
		char *line = cmd_escape(why);

		ADD_LINE(valid ? site->warnings : site->problems, "%s", line);
		free(line);
	}
	for (unsigned i = 0; valid && i < CFS_NODE_TARGETS_MAX; i++)
		if (config.targets[i])
			check_signature(site, config.targets[i]);
	cfs_config_free(&config);
	return valid;
}

/* Also takes that mount's credentials. NULL if no mount has answered. */
static const char *server_of_a_mount(struct doctor_site *site)
{
	for (void *at = json_object_iter(site->mounts); at;
	     at = json_object_iter_next(site->mounts, at)) {
		const json_t *status = json_object_iter_value(at);
		const char *tls = text_at(json_object_get(status, "options"), "tls");

		if (!text_at(status, "leader"))
			continue;
		site->access.tls = tls && *tls ? tls : NULL;
		return text_at(status, "leader");
	}
	return NULL;
}

static void find_servers(struct doctor_site *site)
{
	const char *given = NULL;

	if (!site->access.config)
		given = cmd_joined_servers() ?: server_of_a_mount(site);
	if (site->access.config ? !check_config(site) : !given)
		return;
	site->servers = cmd_find_cluster("doctor", &site->access, given);
	if (site->servers)
		return;
	if (geteuid())
		ADD_LINE(site->warnings, "the servers were not checked: run this as root");
	else
		ADD_LINE(site->problems, "this machine's credentials cannot be used");
}

static int fetch_status(const char *server, json_t **ret_status)
{
	static char reply[CFS_BODY_MAX];
	uint32_t len = 0;
	const int rc = cmd_ask_server(server, reply, sizeof(reply), &len);

	if (!rc)
		*ret_status = json_loadb(reply, len, 0, NULL);
	return rc;
}

/* A storage node has no health report, and names the leader. */
static void check_health(struct doctor_site *site)
{
	const char *leader = text_at(json_object_get(site->status, "node"), "leader_address");
	json_auto_t *of_leader = NULL;
	const json_t *health;

	if (leader && !fetch_status(leader, &of_leader))
		json_object_set(site->status, "health", json_object_get(of_leader, "health"));
	health = json_object_get(site->status, "health");
	site->health = text_at(health, "state") ?: "unknown";
	json_array_extend(site->warnings, json_object_get(health, "warnings"));
	if (strcmp(site->health, "healthy") == 0)
		return;
	ADD_LINE(site->problems, "the cluster's health is %s", site->health);
	json_array_extend(site->problems, json_object_get(health, "problems"));
}

static void check_paths(struct doctor_site *site, const char *server)
{
	const char *uuid = text_at(json_object_get(site->status, "node"), "cluster");
	struct cfs_map *map = NULL;
	uint8_t cluster[16];

	if (!uuid || cmd_parse_uuid(uuid, cluster) || cmd_try_map(server, &map))
		return;
	cmd_probe_nodes(map, cluster, site->problems);
	cfs_map_put(map);
}

/* Once a server answers, the cluster map says which others should: a listed one may be retired. */
static void check_servers(struct doctor_site *site)
{
	char *list = strdup(site->servers), *rest = list;
	json_auto_t *failures = json_array();
	const char *server = NULL;
	int rc = -ENOMEM;

	while (rest && rc && rc != -CMD_E_CONFINED) {
		server = strsep(&rest, ",");
		rc = fetch_status(server, &site->status);
		if (rc)
			json_array_append_new(failures, cmd_unreachable_line(server, rc));
	}
	if (rc == -CMD_E_CONFINED) {
		site->health = "not shown to a confined client";
	} else if (rc) {
		json_array_extend(site->problems, failures);
	} else {
		check_health(site);
		check_paths(site, server);
	}
	free(list);
}

void doctor_site_check(struct doctor_site *site, const char *config)
{
	*site = (struct doctor_site){ .access.config = config,
				      .mounts = json_object(),
				      .problems = json_array(),
				      .warnings = json_array() };
	if (!config && !eaccess(CMD_DEFAULT_CONFIG, R_OK))
		site->access.config = CMD_DEFAULT_CONFIG;
	check_mounts(site);
	find_servers(site);
	if (site->servers)
		check_servers(site);
	check_updatedb(site);
	doctor_check_ganesha(site->warnings);
}

void doctor_site_free(struct doctor_site *site)
{
	json_decref(site->status);
	json_decref(site->mounts);
	json_decref(site->problems);
	json_decref(site->warnings);
}
