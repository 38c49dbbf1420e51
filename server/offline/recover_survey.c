// SPDX-License-Identifier: MIT
/* recover_survey.c - see recover_i.h. */
#include "server/offline/recover_i.h"

#include "server/cluster/nodes/contacts.h"

#include <string.h>

#define STORAGE_NODES_MAX 16u
#define ASKED_MAX (STORAGE_NODES_MAX + 3 * CFS_RAFT_SERVERS_MAX)

struct addresses {
	char items[ASKED_MAX][CFS_ADDR_BYTES];
	unsigned count;
};

void cfs_recover_offer_map(struct cfs_recover *r, struct cfs_map *map)
{
	const struct cfs_map_node *self = cfs_map_node(map, r->journal_disk->peek.target_id);

	cfs_recover_note_mark(r, 0, 0, cfs_generation_of(map->epoch));
	if (!self || !self->metadata || (r->map && map->epoch <= r->map->epoch))
		return;
	for (unsigned i = 0; r->map && i < CFS_POOLS; i++)
		if (map->pools[i].n_pgs < r->map->pools[i].n_pgs)
			return;
	cfs_map_put(r->map);
	r->map = cfs_map_get(map);
}

static void note_peer(struct cfs_recover *r, const struct cfs_recover_peer *peer)
{
	for (unsigned i = 0; i < r->n_peers; i++)
		if (r->peers[i].id == peer->id)
			return;
	if (peer->last_index && r->n_peers < CFS_ARRAY_SIZE(r->peers))
		r->peers[r->n_peers++] = *peer;
}

static int ask(struct cfs_recover *r, const char *addr)
{
	struct cfs_node_survey node = { .map = NULL };

	if (r->params->ask_node(r->params, addr, r->journal_disk->peek.cluster, &node))
		return CFS_OFFLINE_FAILED;
	cfs_recover_note_mark(r, node.mark_index, node.mark_time_ns, node.generation);
	note_peer(r, &node.peer);
	if (node.map)
		cfs_recover_offer_map(r, node.map);
	cfs_map_put(node.map);
	return 0;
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
int cfs_recover_survey(struct cfs_recover *r)
{
	const struct cfs_address_list remembered =
		cfs_contacts_read(r->config->state_dir, r->journal_disk->peek.cluster);
	struct addresses list = { .count = 0 };
	int rc = 0;

	add(&list, r->config->advertise);
	for (unsigned i = 0; i < r->config->n_members; i++)
		add(&list, r->config->members[i].addr);
	for (unsigned i = 0; i < r->config->n_join; i++)
		add(&list, r->config->join[i]);
	for (unsigned i = 0; i < remembered.count; i++)
		add(&list, remembered.items[i]);
	add_nodes(&list, r->map);
	for (unsigned i = 1; i < list.count && !rc; i++) {
		rc = ask(r, list.items[i]);
		add_nodes(&list, r->map);
	}
	return rc;
}
