// SPDX-License-Identifier: MIT
/* cert_publish.c - see cert_publish.h. */
#include "cert_publish.h"

#include "base/escape.h"
#include "tools/claudefs/admin_call.h"
#include "tools/claudefs/cmd.h"
#include "tls/ca.h"
#include "placement/map.h"
#include "server/config/config.h"
#include "tls/lists.h"

#include <claudefs/wire_tls.h>
#include <jansson.h>
#include <libgen.h>
#include <limits.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#define VERB "cert"
#define PROBES_MAX 15u
#define PROBE_PAUSE_US 200000u

static const struct cmd_column columns[] = {
	{ "node", "id", CMD_COLUMN_NUMBER, 6 },
	{ "address", "address", CMD_COLUMN_TEXT, 22 },
	{ "list", "state", CMD_COLUMN_TEXT, 8 },
	{ "detail", "detail", CMD_COLUMN_TEXT, 0 },
	{ 0 },
};

enum outcome { STORED, PENDING, REVOKED, REFUSED, OUTCOMES };

struct publication {
	const char *path;
	char *lists;
	const char *server; /* that was asked for the map */
	unsigned probes;
	bool revokes_us;
	json_t *rows;
	unsigned count[OUTCOMES];
	char reply[CFS_BODY_MAX + 1];
};

/*
 * Whether this very list has revoked our credentials, which were good for the map. A node that
 * refuses them then has the list, and may have closed the connection before its reply.
 */
static bool has_revoked_us(struct publication *p)
{
	for (; p->probes < PROBES_MAX && !p->revokes_us; p->probes++) {
		uint32_t len = 0;

		p->revokes_us = cmd_call_server(p->server, CFS_OP_MAP, NULL, 0, p->reply,
						CFS_BODY_MAX, &len) == -CFS_TLS_E_OWN_REVOKED;
		if (!p->revokes_us)
			usleep(PROBE_PAUSE_US);
	}
	return p->revokes_us;
}

static int read_lists(const char *path, char **ret_lists)
{
	char dir[PATH_MAX], name[PATH_MAX], why[CFS_CREDS_WHY_MAX];
	struct stat st;
	const bool is_dir = !stat(path, &st) && S_ISDIR(st.st_mode);

	snprintf(dir, sizeof(dir), "%s", path);
	snprintf(name, sizeof(name), "%s", path);
	if (cfs_lists_read(is_dir ? dir : dirname(dir), is_dir ? "ca.crl" : basename(name), why,
			   ret_lists))
		return cmd_fail(CMD_FAIL, VERB, "%s", why);
	return CMD_OK;
}

/* If the lists are those of a CA, it adopts its own later revocations from a node. True if any. */
static bool catch_up(struct publication *p, const char *address)
{
	static char theirs[CFS_BODY_MAX + 1];
	char why[CFS_CREDS_WHY_MAX], *lists = NULL;
	struct cfs_ca *ca;
	uint32_t len = 0;
	int added;

	if (cmd_call_server(address, CFS_OP_REVOCATIONS, NULL, 0, theirs, CFS_BODY_MAX, &len) ||
	    !len || cfs_ca_open(p->path, why, &ca))
		return false;
	theirs[len] = 0;
	added = cfs_ca_catch_up(ca, theirs);
	cfs_ca_close(ca);
	if (added < 0)
		cmd_fail(CMD_OK, VERB, "%s", why);
	if (added <= 0 || read_lists(p->path, &lists))
		return false;
	cmd_fail(CMD_OK, VERB, "the CA lacked %d of the cluster's revocations, and has them now",
		 added);
	free(p->lists);
	p->lists = lists;
	return true;
}

/* Leaves the detail in p->reply. */
static enum outcome send_lists(struct publication *p, const char *address)
{
	uint32_t len = 0;
	int rc;

	do {
		rc = cmd_call_server(address, CFS_OP_REVOCATIONS, p->lists,
				     (uint32_t)strlen(p->lists), p->reply, CFS_BODY_MAX, &len);
	} while (rc == ESTALE && catch_up(p, address) && strlen(p->lists) <= CFS_BODY_MAX);
	p->reply[rc > 0 ? len : 0] = 0;
	if (!rc || (rc == -CFS_TLS_E_OWN_REVOKED && (p->count[STORED] || has_revoked_us(p)))) {
		p->reply[0] = 0;
		return STORED;
	}
	if (rc == CFS_TLS_E_REVOKED || rc == -CFS_TLS_E_REVOKED) {
		snprintf(p->reply, CFS_BODY_MAX, "its own certificate is revoked: stop it");
		return REVOKED;
	}
	if (rc < 0) {
		const bool down = !cfs_tls_is_error(rc) || rc == -CFS_TLS_E_ABSENT;

		snprintf(p->reply, CFS_BODY_MAX, "%s%s", cmd_server_strerror(rc),
			 down ? "; it gets the list when it is back" : "");
		return down ? PENDING : REFUSED;
	}
	if (!len)
		snprintf(p->reply, CFS_BODY_MAX, "it refuses the list: see its log");
	return REFUSED;
}

static void publish_to(struct publication *p, const struct cfs_map_node *node)
{
	static const char *const names[OUTCOMES] = { "stored", "pending", "revoked", "refused" };
	const enum outcome outcome = send_lists(p, node->addr);
	size_t at = json_array_size(p->rows);

	while (at && json_integer_value(json_object_get(json_array_get(p->rows, at - 1), "id")) >
			     node->id)
		at--;
	p->count[outcome]++;
	cfs_make_printable(p->reply);
	json_array_insert_new(p->rows, at,
			      json_pack("{s:I, s:s, s:s, s:s}", "id", (json_int_t)node->id,
					"address", node->addr, "state", names[outcome], "detail",
					p->reply));
}

static int publish(struct publication *p, const char *server, bool json)
{
	struct cfs_map *map = NULL;

	p->server = server;
	if (cmd_fetch_map(VERB, server, &map))
		return CMD_FAIL;
	catch_up(p, server);
	if (strlen(p->lists) > CFS_BODY_MAX) {
		cfs_map_put(map);
		return cmd_fail(CMD_FAIL, VERB,
				"the lists exceed %u KiB: copy them to each node, and reload it",
				CFS_BODY_MAX >> 10);
	}
	for (uint32_t i = 0; i < map->n_nodes; i++)
		publish_to(p, &map->nodes[i]);
	cmd_print_rows(columns, p->rows, json);
	fflush(stdout);
	cfs_map_put(map);
	if (p->count[REFUSED])
		return cmd_fail(CMD_FAIL, VERB, "%u of %zu nodes refused the list",
				p->count[REFUSED], json_array_size(p->rows));
	return p->count[STORED] ? CMD_OK : cmd_fail(CMD_FAIL, VERB, "no node has taken the list");
}

const char *cmd_cert_servers(struct cmd_cert_cluster *cluster)
{
	if (!cluster->servers)
		cluster->servers = cmd_find_cluster(VERB, &cluster->access, cluster->given);
	return cluster->servers;
}

int cmd_cert_publish(struct cmd_cert_cluster *cluster, const char *path, bool json)
{
	static struct publication p;
	const char *server;
	int rc = read_lists(path, &p.lists);

	if (rc)
		return rc;
	p.path = path;
	p.rows = json_array();
	server = cmd_cert_servers(cluster);
	rc = server ? publish(&p, server, json) : CMD_FAIL;
	json_decref(p.rows);
	free(p.lists);
	return rc;
}

static bool local_server_trusts(const char *ca_dir)
{
	char why[CFS_CREDS_WHY_MAX], *lists = NULL;
	struct cfs_creds *creds = NULL;
	struct cfs_config config;
	const bool trusts =
		!cfs_config_init(&config) &&
		!cfs_config_read(&config, CMD_DEFAULT_CONFIG, why, sizeof(why)) && config.tls &&
		!cfs_creds_open(config.tls, CFS_CERT_SERVER, why, &creds) &&
		!cfs_lists_read(ca_dir, "ca.crl", why, &lists) && cfs_lists_are_ours(creds, lists);

	free(lists);
	cfs_creds_close(creds);
	cfs_config_free(&config);
	return trusts;
}

bool cmd_cert_cluster_is_known(struct cmd_cert_cluster *cluster, const char *ca_dir)
{
	if (!cluster->given && !cluster->access.config && local_server_trusts(ca_dir))
		cluster->access.config = CMD_DEFAULT_CONFIG;
	return cluster->given || cluster->access.config || cluster->access.tls;
}

int cmd_cert_publish_if_known(struct cmd_cert_cluster *cluster, const char *ca_dir, bool json)
{
	if (!cmd_cert_cluster_is_known(cluster, ca_dir)) {
		if (json)
			puts("[]");
		return cmd_fail(CMD_OK, VERB,
				"no server knows of this yet: run claudefs cert publish %s SERVER",
				ca_dir);
	}
	if (!cmd_cert_publish(cluster, ca_dir, json))
		return CMD_OK;
	return cmd_fail(
		CMD_FAIL, VERB,
		"the revocation is recorded in the CA; send it again with claudefs cert publish");
}
