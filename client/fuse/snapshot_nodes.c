// SPDX-License-Identifier: MIT
/* snapshot_nodes.c - see snapshot_nodes.h. It remembers 65,536 directories, and prefers roots. */
#include "client/fuse/snapshot_nodes.h"

#include "base/cond.h"
#include "base/hash.h"

#include <claudefs/wire_volume.h>
#include <pthread.h>
#include <sys/stat.h>

enum { SETS = 8192, WAYS = 8 };

static pthread_mutex_t lock = PTHREAD_MUTEX_INITIALIZER;
static struct set {
	struct node {
		uint64_t ino, gen;
	} nodes[WAYS];
	uint8_t roots; /* a bit for each way */
	uint8_t turn;
} sets[SETS];

static struct set *set_of(const struct cfs_attr *attr)
{
	const uint64_t ino = cfs_le64_to_cpu(attr->ino);

	if (!S_ISDIR(cfs_le32_to_cpu(attr->mode)) || cfs_ino_slot(ino) < CFS_SLOT_FIRST)
		return NULL;
	return &sets[cfs_hash_u64(ino) % SETS];
}

static unsigned find(const struct set *set, const struct cfs_attr *attr)
{
	unsigned way = 0;

	while (way < WAYS && set->nodes[way].ino != cfs_le64_to_cpu(attr->ino))
		way++;
	return way;
}

/* A root is replaced only if the set has nothing else. */
static unsigned evict(struct set *set)
{
	do
		set->turn = (set->turn + 1) % WAYS;
	while (set->roots >> set->turn & 1 && set->roots != UINT8_MAX);
	return set->turn;
}

void cfs_snapshot_node_given(const struct cfs_attr *attr)
{
	const bool is_root = cfs_ino_slot(cfs_le64_to_cpu(attr->dotdot)) == CFS_SLOT_SNAPDIR;
	struct set *set = set_of(attr);
	unsigned way;

	if (!set)
		return;
	CFS_LOCKED(&lock);
	way = find(set, attr);
	if (way == WAYS)
		way = evict(set);
	set->nodes[way] = (struct node){ cfs_le64_to_cpu(attr->ino), cfs_le64_to_cpu(attr->gen) };
	set->roots = (uint8_t)((set->roots & ~(1u << way)) | (unsigned)is_root << way);
}

bool cfs_snapshot_node_is_stale(const struct cfs_attr *attr)
{
	const struct set *set = set_of(attr);
	unsigned way;

	if (!set)
		return false;
	CFS_LOCKED(&lock);
	way = find(set, attr);
	return way < WAYS && set->nodes[way].gen != cfs_le64_to_cpu(attr->gen);
}
