// SPDX-License-Identifier: MIT
/* health_warnings.c - what needs attention but is no fault yet: expiry, revocation and TLS migration. */
#include "server/cluster/health/health_i.h"
#include "server/cluster/map/maintenance.h"
#include "server/cluster/nodes/target_ids.h"

#include <inttypes.h>
#include <jansson.h>

#define LISTED_MAX 16u /* nodes, and clients, that get a line each */

struct expiring {
	json_t *lines;
	time_t now;
	unsigned count;
};

/* @expires 0: there is no such certificate. */
static void check_expiry(struct expiring *e, const char *what, const char *name, time_t expires)
{
	char date[32];
	struct tm tm;

	if (!expires || expires > e->now + CFS_CERT_RENEW_S || !gmtime_r(&expires, &tm) ||
	    !strftime(date, sizeof(date), "%F %R UTC", &tm) || e->count++ >= LISTED_MAX)
		return;
	json_array_append_new(e->lines,
			      json_sprintf("%s %s %s on %s", what, name,
					   expires < e->now ? "expired" : "expires", date));
}

static void end_list(struct expiring *e, const char *holders)
{
	if (e->count > LISTED_MAX)
		json_array_append_new(
			e->lines,
			json_sprintf("the certificates of %u more %s expire within 30 days",
				     e->count - LISTED_MAX, holders));
	e->count = 0;
}

static void check_nodes(const struct cfs_cluster_node *n, struct expiring *e)
{
	const char *authority_at = NULL, *migrating_at = NULL;
	time_t first_authority = 0;
	unsigned migrating = 0;

	for (uint32_t i = 0; i < n->host->map->n_nodes; i++) {
		const struct cfs_roster_entry *entry = n->membership->survey.nodes[i];
		const char *name = cfs_node_name(n, n->host->map->nodes[i].addr);
		time_t authority;

		if (!entry)
			continue;
		check_expiry(e, "the certificate of server", name,
			     (time_t)cfs_le64_to_cpu(entry->report.head.cert_expires));
		authority = (time_t)cfs_le64_to_cpu(entry->report.head.authority_expires);
		if (authority && (!first_authority || authority < first_authority)) {
			first_authority = authority;
			authority_at = name;
		}
		if (cfs_report_has(&entry->report, CFS_REPORT_TLS_MIGRATION) && !migrating++)
			migrating_at = name;
	}
	end_list(e, "servers");
	check_expiry(e, "a CA certificate of server", authority_at, first_authority);
	end_list(e, "authorities");
	if (migrating)
		json_array_append_new(
			e->lines,
			json_sprintf(
				"plaintext is accepted: tls_migration is set on %u server(s), including %s",
				migrating, migrating_at));
}

static void check_revocations(const struct cfs_cluster_node *n, json_t *lines)
{
	const struct cfs_report *first = NULL;

	for (uint32_t i = 0; i < n->host->map->n_nodes; i++) {
		const struct cfs_roster_entry *entry = n->membership->survey.nodes[i];

		if (cfs_roster_node_live(&n->membership->roster, entry) != CFS_LIVE_UP ||
		    !entry->report.facts.revocations)
			continue;
		first = first ? first : &entry->report;
		if (entry->report.facts.revocations == first->facts.revocations)
			continue;
		json_array_append_new(
			lines, json_sprintf("servers %s and %s revoke different certificates: "
					    "claudefs cert publish shows why",
					    cfs_node_name(n, first->head.addr),
					    cfs_node_name(n, entry->report.head.addr)));
		return;
	}
}

/* Each session has one callback connection, to the leader, and reopens it after a renewal. */
static void check_client(void *arg, const struct cfs_identity *who)
{
	check_expiry(arg, "the certificate of client", who->name, who->expires);
}

static void check_clients(const struct cfs_cluster_node *n, struct expiring *e)
{
	n->hooks->visit_clients(n->arg, check_client, e);
	end_list(e, "clients");
}

static void check_reservations(const struct cfs_cluster_node *n, json_t *lines)
{
	const struct cfs_map *map = n->host->map;
	unsigned count = 0;

	for (const struct cfs_target *t = map->targets; t < map->targets + map->n_targets; t++)
		if (cfs_target_is_reserved(t) && count++ < LISTED_MAX)
			json_array_append_new(
				lines,
				json_sprintf("target %" PRIu32
					     " of %s is being added: if that was interrupted, "
					     "repeat the command, or remove the target",
					     t->id, cfs_node_name(n, map->nodes[t->node].addr)));
}

static void check_keepers(const struct cfs_cluster_node *n, json_t *lines)
{
	const struct cfs_map *map = n->host->map;
	bool named[CFS_MAP_TARGETS_MAX] = { false };
	unsigned count = 0;

	for (uint32_t i = 0; i < map->n_moves && count < LISTED_MAX; i++) {
		const struct cfs_move *move = &map->moves[i];
		const struct cfs_target *t = &map->targets[move->target];

		if (t->state < CFS_TARGET_DRAINED || named[move->target] ||
		    !cfs_recovery_keeps_damage(n->recovery, move))
			continue;
		named[move->target] = true;
		count++;
		json_array_append_new(
			lines,
			json_sprintf("target %" PRIu32 " of %s keeps data that it cannot read: "
				     "restore or delete the files of 'claudefs meta lost', or give "
				     "the data up with remove --force",
				     t->id, cfs_node_name(n, map->nodes[t->node].addr)));
	}
}

void cfs_health_add_warnings(const struct cfs_health *h, json_t *lines)
{
	struct expiring e = { .lines = lines, .now = time(NULL) };

	check_nodes(h->node, &e);
	check_revocations(h->node, e.lines);
	check_clients(h->node, &e);
	check_reservations(h->node, e.lines);
	check_keepers(h->node, e.lines);
	cfs_maintenance_warn(h->node->host->map, h->node, e.lines);
}
