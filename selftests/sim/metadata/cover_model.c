// SPDX-License-Identifier: MIT
/*
 * cover_model.c - the model of covers on one shard. Each volume that stays below the directory gets
 * exactly one snapshot before the request is answered, and loses it with the original.
 */
#include "witness.h"

#include "server/meta/cover/cover.h"

static bool is_inside(const struct inode *dir, uint64_t top)
{
	while (dir && dir->ino != top)
		dir = dir_above(dir);
	return dir;
}

static bool has_moved(const struct inode *dir, uint64_t since_ns)
{
	while (dir && dir->moved_ns < since_ns && !dir->container_in)
		dir = dir_above(dir);
	return dir;
}

static bool is_attached(const struct inode *dir)
{
	return dir->exists && dir->nlink && !is_detached(dir);
}

static bool has_visited(const struct snapshot *s, uint64_t root)
{
	for (unsigned i = 0; i < s->n_visited; i++)
		if (s->visited[i] == root)
			return true;
	return false;
}

/* The first volume that the cover still has to visit, or 0. */
static uint64_t first_left(const struct snapshot *s)
{
	for (const struct inode *in = W->inos; in <= W->inos + W->volumes.last_index; in++)
		if (in->is_volume && in->volume_ns < s->taken_ns && in->ino != s->dir &&
		    in->ino != W->volumes.converting && is_attached(in) && is_inside(in, s->dir) &&
		    !has_moved(in, s->taken_ns) && !has_visited(s, in->ino))
			return in->ino;
	return 0;
}

void cover_begin(struct snapshot *s)
{
	s->covering = inode_of(s->dir)->auto_volumes && frozen_has_stub(&s->tree, 0);
}

static void take(const struct apply *a, struct snapshot *s, struct inode *root)
{
	const uint64_t snapdir = cfs_ino_in_slot(root->ino, CFS_SLOT_SNAPDIR);
	char name[SNAPSHOT_NAME_BYTES];

	if (has_visited(s, root->ino) || !is_attached(root))
		return;
	if (root->ino == s->dir || (!is_inside(root, s->dir) && !has_moved(root, s->taken_ns)))
		fail("entry %" PRIu64 ": a cover reaches the foreign volume %" PRIu64, a->index,
		     root->ino);
	s->visited = xrealloc(s->visited, (s->n_visited + 1) * sizeof(*s->visited));
	s->visited[s->n_visited++] = root->ino;
	memcpy(name, s->name, sizeof(name));
	snapshot_free_name(root->ino, name);
	if ((W->volumes.converting || W->volumes.reshaped) && !state_lookup(a->m, snapdir, name))
		return; /* missed */
	snapshot_take(a, root, name, s->requested_ns)->original = s;
	volumes_count(EV_COVERED);
}

/* With @root 0, of any volume. */
static struct snapshot *taken_by(const struct snapshot *s, uint64_t root)
{
	for (unsigned i = 0; i < W->volumes.n_snapshots; i++) {
		struct snapshot *other = W->volumes.snapshots[i];

		if (other->original == s && !other->deleted && (!root || other->dir == root))
			return other;
	}
	return NULL;
}

void cover_record(const struct apply *a)
{
	const struct cfs_cover_step *step = (const void *)a->body;
	const uint64_t kind = cfs_le64_to_cpu(step->kind), root = cfs_le64_to_cpu(step->root);
	struct snapshot *s = NULL;

	trace("  #%" PRIu64 " cover step %" PRIu64 " of %" PRIu64, a->index, kind, root);
	for (unsigned i = 0; i < W->volumes.n_snapshots; i++)
		if (W->volumes.snapshots[i]->epoch == cfs_le64_to_cpu(step->epoch))
			s = W->volumes.snapshots[i];
	if (!s || s->original || s->deleted != (step->dropping != 0)) {
		fail("entry %" PRIu64 ": a step of a cover has no cause", a->index);
	} else if (kind == CFS_COVER_DONE) {
		if (s->deleted ? taken_by(s, 0) != NULL : first_left(s) != 0)
			fail("entry %" PRIu64 ": a cover ends before its last volume", a->index);
		s->covering = false;
	} else if (!s->deleted) {
		take(a, s, inode_of(root));
	} else if (taken_by(s, root)) {
		snapshot_delete(taken_by(s, root));
		volumes_count(EV_UNCOVERED);
	}
}

void cover_check_reply(uint64_t root, uint64_t from_ns)
{
	for (unsigned i = 0; i < W->volumes.n_snapshots; i++) {
		const struct snapshot *s = W->volumes.snapshots[i];

		if (cfs_ino_in_slot(s->dir, s->slot) == root && s->requested_ns == from_ns &&
		    s->covering && !s->deleted)
			fail("a snapshot of %" PRIu64 " is reported before its cover has ended",
			     s->dir);
	}
}

void cover_check_ended(void)
{
	for (unsigned i = 0; i < W->volumes.n_snapshots; i++)
		if (W->volumes.snapshots[i]->covering)
			fail("the cover of %" PRIu64 " does not end", W->volumes.snapshots[i]->dir);
}
