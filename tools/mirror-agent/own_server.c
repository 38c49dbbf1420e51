// SPDX-License-Identifier: MIT
/* own_server.c - see own_server.h. */
#include "tools/mirror-agent/own_server.h"

#include "base/addr.h"
#include "base/log.h"
#include "server/config/config.h"

#include <errno.h>
#include <limits.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#define SERVERS_MAX 16u /* of claudefs_config */

static char servers[SERVERS_MAX * (CFS_ADDR_MAX + 1)], tls_dir[PATH_MAX];
static unsigned n_servers;

static void add_server(const char *host, const char *rest)
{
	const size_t length = strlen(servers);

	if (n_servers < SERVERS_MAX && strlen(host) + strlen(rest) < CFS_ADDR_MAX)
		snprintf(servers + length, sizeof(servers) - length, "%s%s%s",
			 n_servers++ ? "," : "", host, rest);
}

static void add_self(const char *listen)
{
	static const char *const wildcards[] = { ":", "*:", "0.0.0.0:", "[::]:" };

	for (size_t i = 0; i < CFS_ARRAY_SIZE(wildcards); i++) {
		if (!strncmp(listen, wildcards[i], strlen(wildcards[i]))) {
			add_server(*listen == '[' ? "[::1]" : "127.0.0.1", strrchr(listen, ':'));
			return;
		}
	}
	add_server(listen, "");
}

static void take(const struct cfs_config *config, struct cfs_agent *agent, bool credentials)
{
	add_self(config->listen);
	for (unsigned i = 0; i < config->n_members; i++)
		if (strcmp(config->members[i].addr, config->listen) != 0)
			add_server(config->members[i].addr, "");
	for (unsigned i = 0; i < config->n_join; i++)
		add_server(config->join[i], "");
	if (n_servers)
		agent->servers = servers;
	/* During a migration, some servers may not accept TLS yet. */
	if (credentials && config->tls && config->link.migration == CFS_TLS_MIGRATION_OFF) {
		snprintf(tls_dir, sizeof(tls_dir), "%s", config->tls);
		agent->tls_dir = tls_dir;
	}
}

void cfs_agent_use_own_server(struct cfs_agent *agent, bool credentials)
{
	char why[PATH_MAX + 256] = "out of memory";
	struct cfs_config config;

	if (access(CFS_AGENT_SERVER_CONFIG, F_OK) && errno == ENOENT)
		return;
	if (cfs_config_init(&config) ||
	    cfs_config_read(&config, CFS_AGENT_SERVER_CONFIG, why, sizeof(why)))
		cfs_warn("%s; trying %s", why, agent->servers);
	else
		take(&config, agent, credentials);
	cfs_config_free(&config);
}
