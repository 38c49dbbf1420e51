// SPDX-License-Identifier: MIT
/*
 * overview.c - see overview.h. It has the status document and the cluster's tables. A node that does
 * not lead asks the leader for them at each request, and answers with the previous replies.
 */
#include "server/node/overview.h"

#include "server/cluster/shards/coordinator.h"
#include "server/cluster/nodes/members_i.h"
#include "server/node/node_i.h"
#include "server/member/clients.h"
#include "server/node/usage.h"

#include <jansson.h>
#include <stdlib.h>

#define COPY_VALID_NS (6 * CFS_NSEC_PER_SEC) /* the page asks every 2 s */

static uint64_t now(const struct cfs_node *n)
{
	return cfs_clock_boot_ns(n->host.p.clock);
}

static void fetched(struct cfs_peer_call *call, int err, struct cfs_msg *reply);

/* The targets of a large cluster do not fit one reply, so they are asked for in pages. */
static void ask(struct cfs_node *n, struct cfs_overview_copy *copy, uint16_t opcode,
		uint32_t action)
{
	char leader[CFS_ADDR_BYTES];

	copy->req = (struct cfs_member_req){ .action = cfs_cpu_to_le32(action),
					     .member = cfs_cpu_to_le64(json_array_size(copy->rows)),
					     .value = cfs_cpu_to_le32(action ==
								      CFS_MEMBER_TARGET_LIST) };
	copy->call =
		(struct cfs_peer_call){ .opcode = opcode,
					.body = &copy->req,
					.body_len = opcode == CFS_OP_MEMBER ? sizeof(copy->req) : 0,
					.done = fetched,
					.user = n };
	copy->calling = cfs_cluster_leader_addr(&n->cluster, leader) &&
			!cfs_peer_call(n->host.peers, leader, &copy->call);
}

static void fetched(struct cfs_peer_call *call, int err, struct cfs_msg *reply)
{
	struct cfs_overview_copy *copy = cfs_container_of(call, struct cfs_overview_copy, call);
	json_auto_t *value =
		err || reply->hdr.status ?
			NULL :
			json_loadb(reply->body, cfs_le32_to_cpu(reply->hdr.body_len), 0, NULL);
	json_t *page = copy->req.value ? json_object_get(value, "rows") : NULL;

	copy->calling = false;
	json_array_extend(copy->rows, page);
	if (json_array_size(page) && json_is_true(json_object_get(value, "more")) &&
	    json_array_size(copy->rows) < CFS_MAP_TARGETS_MAX) {
		ask(call->user, copy, CFS_OP_MEMBER, CFS_MEMBER_TARGET_LIST);
		return;
	}
	json_decref(copy->value);
	copy->value = json_incref(page ? copy->rows : value);
	copy->value_ns = copy->asked_ns;
}

/* Return: a new reference to the last reply, or NULL. @action counts only for CFS_OP_MEMBER. */
static json_t *from_leader(struct cfs_node *n, struct cfs_overview_copy *copy, uint16_t opcode,
			   uint32_t action)
{
	if (!copy->calling) {
		json_decref(copy->rows);
		copy->rows = action == CFS_MEMBER_TARGET_LIST ? json_array() : NULL;
		copy->asked_ns = now(n);
		ask(n, copy, opcode, action);
	}
	return now(n) < copy->value_ns + COPY_VALID_NS ? json_incref(copy->value) : NULL;
}

static json_t *tables(struct cfs_node *n)
{
	struct cfs_overview *o = &n->overview;

	if (cfs_node_is_leader(n) && n->host.map)
		return json_pack("{s:o?, s:o?, s:o?, s:o?}", "nodes",
				 cfs_membership_nodes_json(n->cluster.membership), "targets",
				 cfs_membership_targets_json(n->cluster.membership), "clients",
				 cfs_replica_clients_json(n->root, 0), "shards",
				 cfs_shards_json(n->cluster.coordinator, true));
	return json_pack("{s:o, s:o?, s:o?, s:o?}", "nodes",
			 from_leader(n, &o->nodes, CFS_OP_MEMBER, CFS_MEMBER_LIST), "targets",
			 from_leader(n, &o->targets, CFS_OP_MEMBER, CFS_MEMBER_TARGET_LIST),
			 "clients",
			 from_leader(n, &o->clients, CFS_OP_MEMBER, CFS_MEMBER_CLIENT_LIST),
			 "shards",
			 from_leader(n, &o->shards, CFS_OP_MEMBER, CFS_MEMBER_SHARD_LIST));
}

static json_t *usage(struct cfs_node *n)
{
	return cfs_node_usage_json(n) ?:
		       from_leader(n, &n->overview.usage, CFS_OP_USAGE_LIST, CFS_MEMBER_LIST);
}

char *cfs_node_measurements(struct cfs_node *n, bool with_jobs)
{
	json_auto_t *load = cfs_usage_publish(cfs_node_usage_json(n), with_jobs);
	char *text = cfs_node_status(n);
	json_auto_t *root = text && load ? json_loads(text, 0, NULL) : NULL;

	if (!root)
		return text;
	free(text);
	json_object_set(root, "load", load);
	return json_dumps(root, JSON_COMPACT);
}

/* Every local user can read the page. */
static void hide_file_names(const json_t *health)
{
	const json_t *files = json_object_get(health, "files");

	for (size_t i = 0; i < json_array_size(files); i++)
		json_object_del(json_array_get(files, i), "path");
}

char *cfs_node_overview(struct cfs_node *n, bool with_jobs)
{
	char *text = cfs_node_status(n);
	json_t *root = text ? json_loads(text, 0, NULL) : NULL;

	free(text);
	if (!root)
		return NULL;
	json_object_del(root, "links");
	/* A NULL value sets nothing. */
	json_object_set_new(root, "cluster", tables(n));
	json_object_set_new(root, "load", cfs_usage_publish(usage(n), with_jobs));
	if (n->host.p.storage)
		json_object_set_new(root, "health",
				    from_leader(n, &n->overview.health, CFS_OP_HEALTH_REPORT,
						CFS_MEMBER_LIST));
	else if (n->cluster.events)
		json_object_set_new(root, "events", cfs_events_newest_json(n->cluster.events));
	hide_file_names(json_object_get(root, "health"));
	text = json_dumps(root, JSON_COMPACT);
	json_decref(root);
	return text;
}

void cfs_overview_free(struct cfs_overview *o)
{
	json_decref(o->nodes.value);
	json_decref(o->targets.value);
	json_decref(o->targets.rows);
	json_decref(o->clients.value);
	json_decref(o->shards.value);
	json_decref(o->health.value);
	json_decref(o->usage.value);
}
