// SPDX-License-Identifier: MIT
/* access.c - see access.h. */
#include "access.h"

#include "base/addr.h"
#include "client/mount/kernel_mount.h"
#include "cmd.h"
#include "joined.h"
#include "net/direct.h"
#include "public_status.h"
#include "server/config/config.h"

#include <errno.h>
#include <limits.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#define PROBE_MS 1000u

/* What a configuration file says. */
struct local {
	char self[CFS_ADDR_MAX];
	char servers[(CFS_NODE_MEMBERS_MAX + 1) * CFS_ADDR_MAX];
	char tls[PATH_MAX]; /* empty: none */
	bool migrating; /* the servers still accept plaintext */
};

static void own_address(const char *listen, char ret_address[CFS_ADDR_MAX])
{
	static const struct {
		const char *wildcard, *loopback;
	} hosts[] = { { ":", "127.0.0.1:" },
		      { "*:", "127.0.0.1:" },
		      { "0.0.0.0:", "127.0.0.1:" },
		      { "[::]:", "[::1]:" } };

	snprintf(ret_address, CFS_ADDR_MAX, "%s", listen);
	for (size_t i = 0; i < CFS_ARRAY_SIZE(hosts); i++) {
		const size_t len = strlen(hosts[i].wildcard);

		if (strncmp(listen, hosts[i].wildcard, len) == 0)
			snprintf(ret_address, CFS_ADDR_MAX, "%s%s", hosts[i].loopback,
				 listen + len);
	}
}

static void add_server(struct local *local, const char *address)
{
	const size_t len = strlen(local->servers);

	if (strcmp(address, local->self) != 0 && len + strlen(address) + 1 < sizeof(local->servers))
		snprintf(local->servers + len, sizeof(local->servers) - len, ",%s", address);
}

static bool read_local(const char *path, struct local *local, char *why, size_t why_size)
{
	struct cfs_config config;
	const bool valid =
		!cfs_config_init(&config) && !cfs_config_read(&config, path, why, why_size);

	if (valid) {
		own_address(config.listen, local->self);
		snprintf(local->servers, sizeof(local->servers), "%s", local->self);
		for (unsigned i = 0; i < config.n_members; i++)
			add_server(local, config.members[i].addr);
		for (unsigned i = 0; i < config.n_join; i++)
			add_server(local, config.join[i]);
		snprintf(local->tls, sizeof(local->tls), "%s", config.tls ? config.tls : "");
		local->migrating = config.link.migration != CFS_TLS_MIGRATION_OFF;
	}
	cfs_config_free(&config);
	return valid;
}

/* A second server on the default address keeps getting the commands that name no address. */
static bool default_is_another(const struct local *local)
{
	struct cfs_direct probe;

	if (strcmp(local->self, CMD_DEFAULT_SERVER) == 0 ||
	    strcmp(local->self, "[::1]:9510") == 0 || strcmp(local->self, "localhost:9510") == 0 ||
	    cfs_direct_connect(&probe, CMD_DEFAULT_SERVER, NULL, PROBE_MS))
		return false;
	cfs_direct_close(&probe);
	return true;
}

static bool use_credentials(const char *verb, const struct cmd_access *access,
			    const struct local *local, bool asks_local, const char *given)
{
	if (access->tls || (!access->config && getenv("CLAUDEFS_TLS")))
		return !cmd_use_tls(verb, access->tls);
	if (asks_local && !local->migrating)
		return !cmd_use_tls(verb, local->tls);
	if (given && !access->config && cmd_joined_applies(verb, given))
		return !cmd_use_tls(verb, CMD_JOINED_TLS);
	cmd_use_tls_on_demand(local->tls);
	return true;
}

static bool is_unreadable(const char *path)
{
	return eaccess(path, R_OK) && errno == EACCES;
}

/* Whether the caller may not read a file that names the servers. True after a message. */
static bool is_denied(const char *verb)
{
	static const char *const paths[] = { CMD_DEFAULT_CONFIG, CMD_JOINED_SERVERS };

	for (size_t i = 0; i < CFS_ARRAY_SIZE(paths); i++)
		if (is_unreadable(paths[i])) {
			cmd_fail(CMD_FAIL, verb, "%s: %s: run this as root", paths[i],
				 strerror(EACCES));
			return true;
		}
	return false;
}

static const char *find(const char *verb, const struct cmd_access *access, const char *given,
			bool any_server)
{
	static struct local local;
	const char *path = access->config ? access->config : CMD_DEFAULT_CONFIG;
	char why[PATH_MAX + 256] = "out of memory";
	const bool found = read_local(path, &local, why, sizeof(why));
	const bool asks_local =
		found && (access->config || (!given && !default_is_another(&local)));

	if (!found && access->config) {
		cmd_fail(CMD_FAIL, verb, "%s", why);
		return NULL;
	}
	if (!found && !given && !eaccess(path, R_OK))
		cmd_fail(CMD_OK, verb, "warning: %s; asking " CMD_DEFAULT_SERVER, why);
	if (!found && !given && !default_is_another(&local)) {
		given = cmd_joined_servers();
		if (!given && is_denied(verb))
			return NULL;
	}
	if (!use_credentials(verb, access, &local, asks_local, given))
		return NULL;
	if (given || !asks_local)
		return given ? given : CMD_DEFAULT_SERVER;
	return any_server ? local.servers : local.self;
}

static bool lacks_credentials(void)
{
	static struct local local;
	char text[PATH_MAX + 256];
	bool denied;

	if (read_local(CMD_DEFAULT_CONFIG, &local, text, sizeof(text))) {
		snprintf(text, sizeof(text), "%s/tls.key", local.tls);
		denied = local.tls[0] && !local.migrating && is_unreadable(text);
	} else {
		denied = is_unreadable(CMD_DEFAULT_CONFIG) || is_unreadable(CMD_JOINED_SERVERS);
	}
	return denied && !default_is_another(&local);
}

const char *cmd_find_public_mount(const char *verb, const struct cmd_access *access)
{
	static char dir[PATH_MAX];

	if (access->tls || access->config || getenv("CLAUDEFS_TLS") || !lacks_credentials() ||
	    !public_find_mount(dir, sizeof(dir)))
		return NULL;
	cmd_fail(CMD_OK, verb, "asking the mount %s", dir);
	return dir;
}

const char *cmd_mount_credentials(const char *source)
{
	static struct local local;
	char why[PATH_MAX + 256];

	if (!read_local(CMD_DEFAULT_CONFIG, &local, why, sizeof(why)))
		return cmd_joined_applies("mount", source) ? CMD_JOINED_TLS : NULL;
	return local.tls[0] && cmd_needs_tls(source, local.migrating ? NULL : local.servers) ?
		       local.tls :
		       NULL;
}

/* NULL after a message. */
static const char *servers_of_mount(const char *verb, const char *path)
{
	static struct cfs_mount_entry entry;
	char dir[PATH_MAX], *end;

	if (!realpath(path, dir)) {
		cmd_fail(CMD_FAIL, verb, "%s: %s", path, strerror(errno));
		return NULL;
	}
	while (cfs_mount_find(dir, &entry)) {
		end = strrchr(dir, '/');
		if (!end) {
			cmd_fail(CMD_FAIL, verb, "%s: not on a ClaudeFS mount", path);
			return NULL;
		}
		*end = 0;
	}
	end = strstr(entry.source, ":/");
	if (!end)
		end = strrchr(entry.source, ':'); /* the table may omit the last slash */
	if (end && (!end[1] || end[1] == '/'))
		*end = 0;
	return entry.source;
}

const char *cmd_find_cluster(const char *verb, const struct cmd_access *access, const char *given)
{
	if (given && (*given == '.' || (strchr(given, '/') && !strstr(given, ":/")))) {
		given = servers_of_mount(verb, given);
		if (!given)
			return NULL;
	}
	return find(verb, access, given, true);
}

const char *cmd_find_server(const char *verb, const struct cmd_access *access, const char *given)
{
	return find(verb, access, given, false);
}
