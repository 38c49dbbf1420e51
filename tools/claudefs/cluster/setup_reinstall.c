// SPDX-License-Identifier: MIT
/* setup_reinstall.c - see setup_reinstall.h. */
#include "setup_reinstall.h"

#include "server/offline/offline.h"
#include "tools/claudefs/cmd.h"

#include <inttypes.h>
#include <string.h>

#define VERB "cluster"

/* NULL if the disk is blank, unreadable, replaced, or not in use in this cluster. */
static const struct cfs_target *identify(const struct cmd_setup *s, const struct cfs_map *map,
					 const char *path)
{
	struct cfs_target_identity disk;
	const struct cfs_target *target;

	if (cfs_offline_identify_at(path, &disk) || !disk.opened ||
	    memcmp(disk.cluster, s->cluster, sizeof(disk.cluster)) != 0)
		return NULL;
	target = cfs_map_target(map, disk.target_id);
	return target && !cfs_offline_is_replaced(&disk, target) ? target : NULL;
}

static int adopt(struct cmd_setup *s, const struct cfs_map_node *node, bool has_first_target)
{
	static char rack[CFS_RACK_BYTES];

	if (node->metadata && s->storage)
		return cmd_fail(CMD_USAGE, VERB,
				"--storage: these are the targets of metadata server %" PRIu32,
				node->id);
	if (!node->metadata && s->journal)
		return cmd_fail(CMD_USAGE, VERB,
				"--journal: these are the targets of storage node %" PRIu32,
				node->id);
	memcpy(rack, node->rack, sizeof(rack));
	if (!s->rack && rack[0])
		s->rack = rack;
	s->storage = !node->metadata;
	s->first_id = node->id;
	s->keeps_targets = true;
	s->lacks_journal = node->metadata && !has_first_target;
	return CMD_OK;
}

int cmd_setup_recognize(struct cmd_setup *s, const struct cfs_map *map)
{
	const struct cfs_map_node *node = NULL;
	const char *known = NULL, *unknown = NULL;
	bool has_first_target = false;

	for (unsigned i = 0; i < s->n_targets; i++) {
		const struct cfs_target *t = identify(s, map, s->targets[i]);

		if (!t) {
			unknown = s->targets[i];
			continue;
		}
		if (node && node != &map->nodes[t->node])
			return cmd_fail(CMD_FAIL, VERB,
					"%s belongs to node %" PRIu32 ", and %s to node %" PRIu32
					": give the targets of one node",
					known, node->id, s->targets[i], map->nodes[t->node].id);
		node = &map->nodes[t->node];
		known = s->targets[i];
		has_first_target |= t->id == node->id;
	}
	if (node && unknown)
		return cmd_fail(CMD_FAIL, VERB,
				"%s is a target of node %" PRIu32
				", and %s is not: leave that out, "
				"and give it to claudefs target replace or target add afterwards",
				known, node->id, unknown);
	return node ? adopt(s, node, has_first_target) : CMD_OK;
}
