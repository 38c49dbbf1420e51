/* SPDX-License-Identifier: MIT */
/*
 * members_map.c - the cluster map, made by whoever leads of what the members say of their targets: the first one when all have been
 * heard of, later ones when a server is silent for a while or back, answers elsewhere, or has a new target.
 *
 * Each target has groups by its size. Those of the first map are for ever; a target that comes later gets new ones.
 *
 * A target that is down keeps its place: objects are never changed, so that all it has is still true when it is back. New ones
 * are written to groups whose targets are all up; deletions wait for it.
 */
#include "server/cluster/members_i.h"

#include <errno.h>
#include <inttypes.h>
#include <string.h>

#define PGS_PER_TARGET \
	CFS_MAP_PGS_DEFAULT /* of the largest one in the first map; others by their size */

static uint64_t now(const struct node_members *ms)
{
	return cfs_clock_boot_ns(ms->n->p.clock);
}

static struct cfs_map_target entry(const struct member *m, const struct cfs_target_info *t)
{
	struct cfs_map_target e = { .id = t->id, .state = t->state };

	snprintf(e.addr, sizeof(e.addr), "%s", m->said);
	return e;
}

int cfs_node_members_first_map(struct cfs_node *n, struct cfs_map **ret_map)
{
	struct cfs_map_target
		targets[CFS_ARRAY_SIZE(((struct node_members *)0)->m) * CFS_MEMBER_TARGETS_MAX];
	uint64_t bytes[CFS_ARRAY_SIZE(targets)], most = 1;
	uint32_t pgs[CFS_ARRAY_SIZE(targets)], count = 0, each;
	struct node_members *ms = n->members;

	cfs_members_refresh(ms);
	for (unsigned i = 0; i < ms->count; i++) {
		if (!ms->m[i].role)
			continue;
		if (!cfs_member_is_here(ms, &ms->m[i]) || !ms->m[i].n)
			return -EAGAIN;
		for (uint32_t k = 0; k < ms->m[i].n; k++) {
			bytes[count] = cfs_le64_to_cpu(ms->m[i].targets[k].total_bytes);
			most = cfs_max(most, bytes[count]);
			targets[count++] = entry(&ms->m[i], &ms->m[i].targets[k]);
		}
	}
	for (uint32_t i = 0; i < count; i++)
		for (uint32_t k = 0; k < i; k++)
			if (targets[k].id == targets[i].id) {
				snprintf(n->why, sizeof(n->why),
					 "%s and %s both have a target %" PRIu32, targets[k].addr,
					 targets[i].addr, cfs_le32_to_cpu(targets[i].id));
				return -EEXIST;
			}
	each = cfs_min(PGS_PER_TARGET,
		       CFS_MAP_PGS_MAX / 2 /
			       cfs_max(count, 1u)); /* half is for targets that join later */
	for (uint32_t i = 0; i < count; i++)
		pgs[i] = cfs_max(1u, (uint32_t)((double)bytes[i] / (double)most * each + 0.5));
	return cfs_map_create(targets, count, pgs, cfs_max(1u, n->p.copies), ret_map);
}

/* who has the target; NULL: nobody says so */
static const struct cfs_target_info *find(const struct node_members *ms, uint32_t id,
					  const struct member **ret_m)
{
	for (unsigned i = 0; i < ms->count; i++)
		for (uint32_t k = 0; k < ms->m[i].n; k++)
			if (cfs_le32_to_cpu(ms->m[i].targets[k].id) == id) {
				*ret_m = &ms->m[i];
				return &ms->m[i].targets[k];
			}
	return NULL;
}

bool cfs_node_target_info(const struct cfs_node *n, uint32_t id, struct cfs_target_info *ret_info)
{
	const struct cfs_target_info *info;
	const struct member *m;

	for (unsigned i = 0; i < n->n_targets; i++)
		if (n->targets[i].id == id) {
			*ret_info = cfs_member_own_target(&n->targets[i]);
			return true;
		}
	info = find(n->members, id, &m);
	if (info)
		*ret_info = *info;
	return info;
}

/* how many groups a new target gets, so that its share of new objects is that of its size */
static uint32_t share(const struct node_members *ms, const struct cfs_map *map, uint64_t bytes)
{
	uint64_t all_bytes = 0, all_pgs = 0;

	for (uint32_t i = 0; i < map->n_targets; i++) {
		const struct member *m;
		uint32_t id = cfs_le32_to_cpu(map->targets[i].id);
		const struct cfs_target_info *info = find(ms, id, &m);

		if (!info)
			continue; /* nobody knows how large it is */
		all_bytes += cfs_le64_to_cpu(info->total_bytes);
		all_pgs += cfs_map_pgs_of(map, id);
	}
	return all_bytes ?
		       (uint32_t)cfs_min((double)bytes / (double)all_bytes * (double)all_pgs + 0.5,
					 (double)CFS_MAP_PGS_MAX) :
		       PGS_PER_TARGET;
}

static int add_new(struct node_members *ms, struct cfs_map *map)
{
	int changed = 0;

	for (unsigned i = 0; i < ms->count; i++)
		for (uint32_t k = 0;
		     ms->m[i].role && !cfs_member_is_leaving(ms, &ms->m[i]) && k < ms->m[i].n;
		     k++) {
			struct cfs_map_target e = entry(&ms->m[i], &ms->m[i].targets[k]);
			uint32_t id = cfs_le32_to_cpu(e.id);
			int rc;

			if (cfs_map_target(map, id))
				continue;
			rc = cfs_map_add(map, &e,
					 share(ms, map,
					       cfs_le64_to_cpu(ms->m[i].targets[k].total_bytes)));
			if (rc == -ENOSPC) {
				if (!ms->told_full)
					cfs_warn("target %" PRIu32
						 " of %s is not used: the cluster map is full",
						 id, e.addr);
				ms->told_full = true;
				continue;
			}
			if (rc)
				return rc;
			cfs_info("target %" PRIu32 " of %s joins the cluster map with %" PRIu32
				 " of %" PRIu32 " placement groups",
				 id, e.addr, cfs_map_pgs_of(map, id), map->n_pgs);
			changed = 1;
		}
	return changed;
}

/* a server answers elsewhere than before: so do all its targets, those without a device, too. Its first one tells where it was */
static int follow(const struct member *m, struct cfs_map *map)
{
	const struct cfs_map_target *first = cfs_map_target(map, (uint32_t)(m->id - 1));
	char was[sizeof(first->addr)];

	if (!first || !m->role || !m->said[0] || !strcmp(first->addr, m->said))
		return 0;
	memcpy(was, first->addr, sizeof(was));
	for (uint32_t i = 0; i < map->n_targets; i++)
		if (!strcmp(map->targets[i].addr, was)) {
			memset(map->targets[i].addr, 0, sizeof(was));
			snprintf(map->targets[i].addr, sizeof(map->targets[i].addr), "%s", m->said);
		}
	return 1;
}

static int note_state(const struct node_members *ms, struct cfs_map_target *t)
{
	uint32_t id = cfs_le32_to_cpu(t->id), was = cfs_le32_to_cpu(t->state);
	const struct member *m = NULL;
	const struct cfs_target_info *info = find(ms, id, &m);
	bool up = info && cfs_member_is_here(ms, m) && cfs_le32_to_cpu(info->state);

	if (up == cfs_map_is_up(t) ||
	    (!up && !info && ms->count > 1 && now(ms) < ms->since_ns + CFS_MEMBER_AWAY_NS))
		return 0; /* as it was, or we have only just begun to listen */
	if (up)
		cfs_info("target %" PRIu32 " of %s is back", id, t->addr);
	else if (ms->count > 1)
		cfs_warn("target %" PRIu32 " of %s is away: new data goes to others", id, t->addr);
	else
		cfs_warn(
			"target %" PRIu32
			" is degraded: its device is not there; what it holds cannot be read until it is back",
			id);
	t->state = cfs_cpu_to_le32(was ^ CFS_TARGET_UP);
	return 1;
}

/* servers that have left Raft's list: their targets go, too */
static int drop_gone(const struct node_members *ms, struct cfs_map *map)
{
	char addr[sizeof(map->targets[0].addr)];
	int changed = 0;

	for (uint32_t i = map->n_targets; i-- > 0;) {
		bool member = false;

		if (i >= map->n_targets || !cfs_map_is_leaving(&map->targets[i]))
			continue;
		memcpy(addr, map->targets[i].addr, sizeof(addr));
		for (unsigned k = 0; k < ms->count; k++) {
			const struct cfs_map_target *first =
				cfs_map_target(map, (uint32_t)(ms->m[k].id - 1));

			member |= ms->m[k].role && first && !strcmp(first->addr, addr);
		}
		if (member)
			continue;
		cfs_info("server %s has left the cluster map", addr);
		cfs_map_drop(map, addr);
		changed = 1;
	}
	return changed;
}

int cfs_node_members_update(struct cfs_node *n, struct cfs_map *map)
{
	struct node_members *ms = n->members;
	int changed = 0, rc;

	cfs_members_refresh(ms);
	for (unsigned i = 0; i < ms->count; i++)
		changed |= follow(&ms->m[i], map);
	changed |= drop_gone(ms, map);
	for (uint32_t i = 0; i < map->n_targets; i++)
		changed |= note_state(ms, &map->targets[i]);
	rc = add_new(ms, map);
	return rc < 0 ? rc : changed | rc;
}
