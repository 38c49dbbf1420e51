// SPDX-License-Identifier: MIT
/*
 * bucket_clone.c - a copy of the metadata servers, made from images of their disks. It runs in a
 * simulation of its own, as on an isolated network, and shares only the bucket with the original.
 */
#include "bucket.h"

#define BLOCK 4096u
#define TICK_NS (5 * MS)

static void copy_disk(const struct server *from, struct server *to, unsigned disk)
{
	static const uint8_t zeros[BLOCK];
	const uint8_t *bytes = cfs_sim_disk_bytes(from->disks[disk]);
	struct cfs_dev *dev;

	to->disk_bytes[disk] = from->disk_bytes[disk];
	CFS_ASSERT(
		!cfs_sim_disk_create(to->machine, to->disk_bytes[disk], BLOCK, &to->disks[disk]));
	CFS_ASSERT(!cfs_sim_disk_open(to->disks[disk], &dev));
	for (uint64_t at = 0; at < to->disk_bytes[disk]; at += BLOCK)
		if (memcmp(bytes + at, zeros, BLOCK) != 0)
			CFS_ASSERT(!dev->ops->write_sync(dev, at, bytes + at, BLOCK));
	cfs_dev_close(dev);
}

void clone_create(void)
{
	struct clone *c = &world->bucket->clone;

	trace("the metadata servers are cloned");
	CFS_ASSERT(!cfs_sim_create(cfs_sim_random(world->sim), NULL, &c->sim));
	for (unsigned i = 0; i < world->shape.metadata; i++) {
		const struct server *from = &world->servers[i];
		struct server *to = &c->servers[i];

		*to = (struct server){ .index = i,
				       .n_disks = from->n_disks,
				       .dir = "/dev/shm/claudefs-fleet.XXXXXX" };
		memcpy(to->addr, from->addr, sizeof(to->addr));
		memcpy(to->rack, from->rack, sizeof(to->rack));
		CFS_ASSERT(mkdtemp(to->dir) &&
			   !cfs_sim_node_create(c->sim, to->addr, &to->machine));
		for (unsigned disk = 0; disk < to->n_disks; disk++)
			copy_disk(from, to, disk);
	}
}

static void tick(void *arg)
{
	struct clone *c = arg;

	c->ticking = c->sim;
	if (!c->ticking)
		return;
	cfs_sim_run(c->sim, now());
	cfs_sim_at(world->sim, now() + TICK_NS, tick, c);
}

void clone_restart(void)
{
	struct clone *c = &world->bucket->clone;

	trace("the clone starts");
	if (!c->ticking)
		tick(c);
	for (unsigned i = 0; i < world->shape.metadata; i++) {
		server_crash(&c->servers[i], CFS_SIM_KILL);
		server_start(&c->servers[i]);
	}
}

bool clone_leads(void)
{
	const struct clone *c = &world->bucket->clone;

	for (unsigned i = 0; i < world->shape.metadata; i++)
		if (is_reachable(&c->servers[i]) && cfs_node_is_leader(c->servers[i].node))
			return true;
	return false;
}

void clone_destroy(void)
{
	struct clone *c = &world->bucket->clone;

	if (!c->sim)
		return;
	trace("the clone is shut down");
	for (unsigned i = 0; i < world->shape.metadata; i++)
		server_destroy(&c->servers[i]);
	cfs_sim_destroy(c->sim);
	c->sim = NULL;
}
