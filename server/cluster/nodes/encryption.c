// SPDX-License-Identifier: MIT
/* encryption.c - see encryption.h. */
#include "server/cluster/nodes/encryption.h"

#include "server/meta/ops/encryption.h"

#include <jansson.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define WATCH_NS (5 * CFS_NSEC_PER_SEC)
#define KEY_FLAGS (CFS_REPORT_KEY_FILE | UINT32_MAX << CFS_REPORT_KEY_SHIFT)

static void key_read(void *arg, const struct cfs_key_result *result)
{
	struct cfs_key_watch *watch = arg;

	watch->reading = NULL;
	watch->flags = CFS_REPORT_KEY_FILE;
	if (result->rc) {
		memcpy(watch->warning, result->why, sizeof(watch->warning));
		return;
	}
	watch->flags |= (uint32_t)(strtoull(result->ring.keys->id, NULL, 16) >> 32) & KEY_FLAGS;
	snprintf(watch->warning, sizeof(watch->warning), "%s",
		 result->ring.exposed ?
			 "every user has access to its key file: run chmod 600 on it" :
			 "");
}

void cfs_key_watch_end(struct cfs_key_watch *watch)
{
	cfs_key_reading_cancel(watch->reading);
}

void cfs_key_watch_update(struct cfs_key_watch *watch, const struct cfs_node_params *p,
			  struct cfs_notes *notes)
{
	if (p->key_file && !watch->reading && cfs_clock_boot_ns(p->clock) >= watch->due_ns) {
		watch->flags |= CFS_REPORT_KEY_FILE;
		watch->due_ns = cfs_clock_boot_ns(p->clock) + WATCH_NS;
		watch->reading = cfs_key_reading_start(p->clock, p->key_file, key_read, watch);
	}
	for (uint32_t i = 0; i < notes->count; i++)
		if (!strcmp(notes->items[i].text, watch->warning))
			return; /* the S3 tier has reported it */
	if (watch->warning[0])
		cfs_notes_add(notes, CFS_NOTE_WARNING, "%s", watch->warning);
}

bool cfs_encryption_is_required(const struct cfs_cluster_node *n)
{
	return n->root->meta && !n->root->restoring && cfs_meta_requires_encryption(n->root->meta);
}

bool cfs_encryption_refuses(const struct cfs_cluster_node *n, const struct cfs_report *report)
{
	return !cfs_report_has(report, CFS_REPORT_LUKS_REQUIRED) && cfs_encryption_is_required(n);
}

const struct cfs_map_node *cfs_encryption_find_plain(const struct cfs_cluster_node *n,
						     const struct cfs_map *map)
{
	const struct cfs_roster *roster = &n->membership->roster;

	for (uint32_t i = 0; i < map->n_nodes; i++) {
		const struct cfs_roster_entry *entry = cfs_roster_find(roster, map->nodes[i].addr);

		if (cfs_roster_node_live(roster, entry) != CFS_LIVE_UP ||
		    !cfs_report_has(&entry->report, CFS_REPORT_LUKS_REQUIRED))
			return &map->nodes[i];
	}
	return NULL;
}

bool cfs_encryption_is_due(const struct cfs_cluster_node *n, const struct cfs_map *map)
{
	return (!n->host->map || n->membership->wants_encryption) &&
	       !cfs_encryption_find_plain(n, map) && !cfs_encryption_is_required(n);
}

/* Until the cluster has formed, the other founders follow this one. */
json_t *cfs_encryption_needs_json(const struct cfs_cluster_node *n)
{
	const struct cfs_node_params *p = &n->host->p;
	const bool founds = !p->storage && !n->host->map;

	return json_pack("{s:b, s:b}", "required",
			 founds ? p->luks_required : cfs_encryption_is_required(n), "key_file",
			 p->key_file != NULL);
}

bool cfs_encryption_is_known(const struct cfs_cluster_node *n)
{
	const struct cfs_roster *roster = &n->membership->roster;

	for (uint32_t i = 0; n->host->map && i < n->host->map->n_nodes; i++) {
		const char *addr = n->host->map->nodes[i].addr;

		if (strcmp(addr, n->host->advertise) != 0 && !cfs_roster_find(roster, addr))
			return cfs_roster_node_live(roster, NULL) != CFS_LIVE_UNKNOWN;
	}
	return n->host->map;
}

const char *cfs_encryption_key_holder(const struct cfs_cluster_node *n)
{
	for (uint32_t i = 0; n->host->map && i < n->host->map->n_nodes; i++) {
		const char *addr = n->host->map->nodes[i].addr;
		const struct cfs_roster_entry *entry =
			cfs_roster_find(&n->membership->roster, addr);

		if (entry && cfs_report_has(&entry->report, CFS_REPORT_KEY_FILE))
			return cfs_node_name(n, addr);
	}
	return NULL;
}

static uint32_t key_flags(const struct cfs_roster_entry *entry)
{
	return cfs_le32_to_cpu(entry->report.head.flags) & KEY_FLAGS;
}

/* A node that has not read its file reports no id, and warns by itself if it cannot. */
static bool keys_differ(uint32_t a, uint32_t b)
{
	if (a == CFS_REPORT_KEY_FILE || b == CFS_REPORT_KEY_FILE)
		return !a || !b;
	return a != b;
}

static void compare_keys(const struct cfs_cluster_node *n, json_t *warnings)
{
	const struct cfs_membership *ms = n->membership;
	const struct cfs_roster_entry *own = cfs_roster_find(&ms->roster, n->host->advertise);
	const char *example = NULL;
	unsigned others = 0;

	for (uint32_t i = 0; own && i < n->host->map->n_nodes; i++) {
		const struct cfs_roster_entry *entry = ms->survey.nodes[i];

		if (entry && keys_differ(key_flags(entry), key_flags(own))) {
			example = n->host->map->nodes[i].addr;
			others++;
		}
	}
	if (others)
		json_array_append_new(
			warnings,
			json_sprintf("servers whose encryption key differs from the leader's: %u, "
				     "such as %s; give all servers the same key_file",
				     others, cfs_node_name(n, example)));
}

static void compare_settings(const struct cfs_cluster_node *n, json_t *warnings)
{
	const char *example = NULL;
	unsigned with = 0, without = 0;

	for (uint32_t i = 0; i < n->host->map->n_nodes; i++) {
		const struct cfs_roster_entry *entry = n->membership->survey.nodes[i];

		if (entry && cfs_report_has(&entry->report, CFS_REPORT_LUKS_REQUIRED)) {
			with++;
		} else if (entry) {
			example = n->host->map->nodes[i].addr;
			without++;
		}
	}
	if (with && without)
		json_array_append_new(
			warnings,
			json_sprintf("nodes that may store plain data, although others require "
				     "encryption: %u, such as %s",
				     without, cfs_node_name(n, example)));
}

void cfs_encryption_report(const struct cfs_cluster_node *n, json_t *report)
{
	const struct cfs_survey *survey = &n->membership->survey;
	const bool keyed = n->host->p.key_file;
	int targets = 0, luks_targets = 0, nodes = 0, luks_nodes = 0;
	json_t *bucket = json_null();

	for (uint32_t i = 0; i < n->host->map->n_targets; i++) {
		const struct cfs_target_report *said = survey->targets[i];

		targets += said != NULL;
		luks_targets += said && cfs_le32_to_cpu(said->flags) & CFS_TARGET_REPORT_ON_LUKS;
	}
	for (uint32_t i = 0; i < n->host->map->n_nodes; i++) {
		const struct cfs_roster_entry *entry = survey->nodes[i];

		nodes += entry != NULL;
		luks_nodes += entry && cfs_report_has(&entry->report, CFS_REPORT_STATE_ON_LUKS);
	}
	if (n->tier && cfs_tier_has_access(n->tier))
		bucket = json_boolean(keyed);
	json_object_set_new(report, "encryption",
			    json_pack("{s:i, s:i, s:i, s:i, s:b, s:o, s:b}", "targets", targets,
				      "encrypted_targets", luks_targets, "state_dirs", nodes,
				      "encrypted_state_dirs", luks_nodes, "backups", keyed,
				      "bucket", bucket, "required", cfs_encryption_is_required(n)));
	if (!cfs_encryption_is_required(n))
		compare_settings(n, json_object_get(report, "warnings"));
	compare_keys(n, json_object_get(report, "warnings"));
}
