// SPDX-License-Identifier: MIT
/* migration.c - see migration.h. */
#include "server/cluster/migration.h"

#include "server/cluster/cluster.h"
#include "server/cluster/nodes/membership.h"
#include "server/meta/history.h"

#include <fcntl.h>
#include <inttypes.h>
#include <unistd.h>

/* The state cannot record the migration, because the previous release must be able to open it. */
#define MIGRATED_FILE "migrated"
#define WARN_EVERY_NS (30 * CFS_NSEC_PER_SEC)

bool cfs_migration_is_due(const struct cfs_cluster_node *n)
{
	return cfs_meta_level(n->root->meta) < CFS_LEVEL_SERVED;
}

const struct cfs_map_node *cfs_migration_obstacle(const struct cfs_cluster_node *n,
						  const struct cfs_map *map)
{
	const struct cfs_roster *roster = &n->membership->roster;
	const struct cfs_map_node *older = NULL;

	for (uint32_t i = 0; map && i < map->n_nodes; i++) {
		const struct cfs_roster_entry *entry = cfs_roster_find(roster, map->nodes[i].addr);

		if (cfs_roster_node_live(roster, entry) == CFS_LIVE_UP &&
		    cfs_report_level(&entry->report) < CFS_LEVEL_SERVED &&
		    (!older || !older->metadata))
			older = &map->nodes[i];
	}
	return older;
}

/* A node counts as down after a few seconds. Until then, its first report may be on its way. */
static bool awaits_report(const struct cfs_cluster_node *n, const struct cfs_map *map)
{
	const struct cfs_roster *roster = &n->membership->roster;

	for (uint32_t i = 0; i < map->n_nodes; i++)
		if (cfs_roster_node_live(roster, cfs_roster_find(roster, map->nodes[i].addr)) ==
		    CFS_LIVE_UNKNOWN)
			return true;
	return false;
}

/* An older voter can still lead, and the administrator can then go back to its release. */
static void give_way(struct cfs_cluster_node *n, const struct cfs_map_node *older)
{
	struct cfs_migration *m = &n->membership->migration;
	const uint64_t now_ns = cfs_clock_boot_ns(n->host->p.clock);

	if (!m->warned_ns || now_ns >= m->warned_ns + WARN_EVERY_NS) {
		m->warned_ns = now_ns;
		cfs_warn("the metadata is not migrated while node %" PRIu32
			 " (%s) runs an older release: upgrade or stop it",
			 older->id, cfs_node_name(n, older->addr));
	}
	if (older->metadata)
		cfs_raft_log_yield(n->root->raft, (uint64_t)older->id + 1);
}

bool cfs_migration_may_begin(struct cfs_cluster_node *n, const struct cfs_map *map)
{
	const struct cfs_map_node *older = cfs_migration_obstacle(n, map);

	if (older)
		give_way(n, older);
	/* fsck only replays the log: the release that wrote it must still be able to start. */
	return !older && !n->host->p.offline && !awaits_report(n, map);
}

void cfs_migration_observe(struct cfs_cluster_node *n)
{
	struct cfs_migration *m = &n->membership->migration;
	int fd;

	if (m->is_noted || !cfs_migration_is_due(n) || !cfs_meta_founded_ns(n->root->meta))
		return;
	fd = openat(n->host->state_fd, MIGRATED_FILE, O_WRONLY | O_CREAT | O_CLOEXEC, 0600);
	if (fd < 0)
		return;
	m->is_noted = !fsync(n->host->state_fd);
	close(fd);
}

void cfs_migration_notes(const struct cfs_cluster_node *n, struct cfs_notes *notes)
{
	if (!n->root->meta || cfs_meta_level(n->root->meta) != CFS_LEVEL_SERVED ||
	    faccessat(n->host->state_fd, MIGRATED_FILE, F_OK, 0))
		return;
	cfs_notes_add(
		notes, CFS_NOTE_WARNING,
		"its metadata was migrated: before you finalize, repeat 'claudefs nfs export' "
		"for each existing export%s",
		n->host->p.luks_required ? ", and 'claudefs cluster enable encryption'" : "");
}
