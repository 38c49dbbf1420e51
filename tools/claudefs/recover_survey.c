// SPDX-License-Identifier: MIT
/* recover_survey.c - see recover_i.h. A node that does not answer costs up to 12 s. */
#include "recover_i.h"

#include "base/uuid.h"
#include "rpc/conn.h"
#include "server/cluster/nodes/contacts.h"
#include "tls/creds.h"

#include <errno.h>
#include <jansson.h>
#include <string.h>

#define STORAGE_NODES_MAX 16u
#define CONNECT_MS 2000u
#define ASKED_MAX (STORAGE_NODES_MAX + 3 * CFS_RAFT_SERVERS_MAX)

static char reply[CFS_BODY_MAX];

struct addresses {
	char items[ASKED_MAX][CFS_ADDR_BYTES];
	unsigned count;
};

void recover_offer_map(struct recover *r, struct cfs_map *map)
{
	const struct cfs_map_node *self = cfs_map_node(map, r->journal_disk->peek.target_id);

	recover_note_mark(r, 0, 0, cfs_generation_of(map->epoch));
	if (!self || !self->metadata || (r->map && map->epoch <= r->map->epoch))
		return;
	for (unsigned i = 0; r->map && i < CFS_POOLS; i++)
		if (map->pools[i].n_pgs < r->map->pools[i].n_pgs)
			return;
	cfs_map_put(r->map);
	r->map = cfs_map_get(map);
}

static void ask_for_map(struct recover *r, const char *addr)
{
	const cfs_le32 version = cfs_cpu_to_le32(CFS_MAP_VERSION);
	struct cfs_map *map;
	const char *why;
	uint32_t len;

	if (cmd_call_server(addr, CFS_OP_MAP, &version, sizeof(version), reply, sizeof(reply),
			    &len) ||
	    cfs_map_decode(reply, len, &map, &why))
		return;
	recover_offer_map(r, map);
	cfs_map_put(map);
}

static uint64_t number(const json_t *object, const char *key)
{
	return (uint64_t)json_integer_value(json_object_get(object, key));
}

static void note_peer(struct recover *r, const char *addr, const json_t *status)
{
	const char *state =
		json_string_value(json_object_get(json_object_get(status, "node"), "state"));
	const json_t *raft = json_object_get(status, "raft");
	struct recover_peer *peer = &r->peers[r->n_peers];

	for (unsigned i = 0; i < r->n_peers; i++)
		if (r->peers[i].id == number(raft, "id"))
			return;
	if (!number(raft, "last_index") || r->n_peers == CFS_ARRAY_SIZE(r->peers))
		return;
	*peer = (struct recover_peer){
		.id = number(raft, "id"),
		.last_term = number(raft, "last_term"),
		.last_index = number(raft, "last_index"),
		.has_leader = number(raft, "leader") && state && !strcmp(state, "serving"),
		.leads = number(raft, "leader") == number(raft, "id"),
		.can_be_fenced = json_object_get(json_object_get(status, "node"), "generation"),
		.rejoining = json_is_true(json_object_get(raft, "rejoining")),
	};
	snprintf(peer->addr, sizeof(peer->addr), "%s", addr);
	r->n_peers++;
}

/* The kernel does this for a process that hangs. */
static bool accepts_connections(const char *addr)
{
	const struct cfs_link_opts link = { .transport = CFS_TRANSPORT_TCP };
	struct cfs_rpc_conn *conn;

	if (cfs_rpc_connect(addr, &link, CONNECT_MS, &conn))
		return false;
	cfs_rpc_close(conn);
	return true;
}

static int ask(struct recover *r, const char *addr)
{
	char uuid[CFS_UUID_TEXT_BYTES];
	const json_t *node;
	const char *cluster;
	json_t *status;
	uint32_t len;
	const int rc = cmd_ask_server(addr, reply, sizeof(reply), &len);

	if (cfs_tls_is_error(rc) || rc == -EPROTO ||
	    (rc && rc != -ECONNREFUSED && accepts_connections(addr)))
		return recover_fail(r,
				    "%s is running, but cannot be asked (%s): fix that, or stop it",
				    addr, cmd_server_strerror(rc));
	if (rc) {
		printf("%s does not answer: %s\n", addr, cmd_server_strerror(rc));
		return CMD_OK;
	}
	status = json_loadb(reply, len, 0, NULL);
	node = json_object_get(status, "node");
	cluster = json_string_value(json_object_get(node, "cluster"));
	cfs_uuid_text(uuid, r->journal_disk->peek.cluster);
	if (cluster && !strcmp(cluster, uuid)) {
		recover_note_mark(r, number(node, "mark_index"), number(node, "mark_time_ns"),
				  (uint32_t)number(node, "generation"));
		note_peer(r, addr, status);
		ask_for_map(r, addr);
	} else {
		printf("%s belongs to another cluster\n", addr);
	}
	json_decref(status);
	return CMD_OK;
}

static void add(struct addresses *list, const char *addr)
{
	for (unsigned i = 0; i < list->count; i++)
		if (!strcmp(list->items[i], addr))
			return;
	if (list->count < ASKED_MAX)
		snprintf(list->items[list->count++], CFS_ADDR_BYTES, "%s", addr);
}

static void add_nodes(struct addresses *list, const struct cfs_map *map)
{
	unsigned storage = 0;

	for (uint32_t i = 0; map && i < map->n_nodes; i++)
		if (map->nodes[i].metadata || storage++ < STORAGE_NODES_MAX)
			add(list, map->nodes[i].addr);
}

/* An answer may bring a newer map, with further nodes. */
int recover_survey(struct recover *r)
{
	const struct cfs_address_list remembered =
		cfs_contacts_read(r->config.state_dir, r->journal_disk->peek.cluster);
	struct addresses list = { .count = 0 };
	int rc = CMD_OK;

	add(&list, r->config.advertise);
	for (unsigned i = 0; i < r->config.n_members; i++)
		add(&list, r->config.members[i].addr);
	for (unsigned i = 0; i < r->config.n_join; i++)
		add(&list, r->config.join[i]);
	for (unsigned i = 0; i < remembered.count; i++)
		add(&list, remembered.items[i]);
	add_nodes(&list, r->map);
	for (unsigned i = 1; i < list.count && !rc; i++) {
		rc = ask(r, list.items[i]);
		add_nodes(&list, r->map);
	}
	return rc;
}
