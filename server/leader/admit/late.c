// SPDX-License-Identifier: MIT
/*
 * late.c - refuses to commit objects whose copies may have gone since they were written
 * (docs/internals/deletion.md, "Late commits").
 *
 * Recovery can neither copy nor report an uncommitted object that no running target has. Such losses
 * are rare, so one epoch covers all groups, and the writers simply store their data again.
 */
#include "server/leader/admit/admit.h"

#include "placement/map.h"

/* Marks the targets that are down, and that groups leave. Those may forget them unasked. */
static void find_departing(const struct cfs_map *map, bool ret_departing[CFS_MAP_TARGETS_MAX])
{
	for (uint32_t i = 0; i < map->n_targets; i++)
		ret_departing[i] = !map->targets[i].up && map->targets[i].state != CFS_TARGET_IN;
	for (const struct cfs_move *move = map->moves; move < map->moves + map->n_moves; move++)
		ret_departing[move->target] = !map->targets[move->target].up;
}

static bool may_have_lost_copies(const struct cfs_map *old, const struct cfs_map *map)
{
	bool was_departing[CFS_MAP_TARGETS_MAX], is_departing[CFS_MAP_TARGETS_MAX];

	find_departing(old, was_departing);
	find_departing(map, is_departing);
	for (uint32_t i = 0; i < old->n_targets; i++) {
		const struct cfs_target *was = &old->targets[i], *is = cfs_map_target(map, was->id);

		if (!is)
			return true;
		if (is_departing[is - map->targets] && !was_departing[i])
			return true;
		if (is->state == CFS_TARGET_LOST && was->state != CFS_TARGET_LOST)
			return true;
		if (!was->incarnation || was->incarnation == is->incarnation)
			continue;
		/* A disk that is opened again may be an old image, which other replicas repair. */
		if (!cfs_same_disk(was->incarnation, is->incarnation) || cfs_map_replicas(old) == 1)
			return true;
	}
	return false;
}

void late_follow_map(struct cfs_shard *s, struct cfs_map *map)
{
	if (s->map && s->map->epoch == map->epoch)
		return;
	if (!s->map || may_have_lost_copies(s->map, map))
		s->loss_epoch = map->epoch;
	cfs_map_put(s->map);
	s->map = cfs_map_get(map);
}

void late_forget_map(struct cfs_shard *s)
{
	cfs_map_put(s->map);
	s->map = NULL;
}

/* Its targets may never return, and the writer still has the data. */
static bool names_unreadable_object(const struct cfs_map *map, const struct shard_op *op)
{
	struct shard_commit c;

	for (commit_first(&c, op); commit_next(&c);) {
		if (cfs_le32_to_cpu(c.item.flags) & CFS_CI_STAGE)
			continue;
		for (uint32_t i = 0; i < cfs_le32_to_cpu(c.item.n_extents); i++) {
			struct cfs_extent extent;
			uint32_t pg;

			cfs_copy_elem(&extent, c.extents, i);
			pg = cfs_map_group(map, &extent.oid);
			if (cfs_map_has_group(map, pg) &&
			    cfs_map_group_up(map, pg) < cfs_pool_code(cfs_pg_pool(pg)).data)
				return true;
		}
	}
	return false;
}

bool commit_is_late(const struct cfs_shard *s, const struct shard_op *op)
{
	const uint64_t epoch = cfs_le64_to_cpu(op->hdr.map_epoch);

	if (!epoch || !s->map || epoch >= s->map->epoch)
		return false;
	if (op->opcode == CFS_OP_COMMIT)
		return epoch < s->loss_epoch || names_unreadable_object(s->map, op);
	return op->opcode == CFS_OP_CONTROL && epoch < s->loss_epoch;
}
