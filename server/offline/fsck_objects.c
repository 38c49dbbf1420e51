// SPDX-License-Identifier: MIT
/* fsck_objects.c - compares extents with the objects on the targets; see fsck_i.h. */
#include "server/offline/fsck_i.h"

#include "server/meta/staged.h"
#include "server/meta/tier/tier.h"

#include <stdlib.h>
#include <string.h>

#define LIST_BATCH 4096u

static int object_cmp(const void *a, const void *b)
{
	return memcmp(&((const struct cfs_fsck_object *)a)->oid,
		      &((const struct cfs_fsck_object *)b)->oid, sizeof(struct cfs_oid));
}

static int object_add(struct cfs_fsck *f, const struct cfs_oid *oid, uint32_t len, unsigned target)
{
	if (f->n_objects == f->cap_objects) {
		size_t cap = f->cap_objects ? f->cap_objects * 2 : 1024;
		struct cfs_fsck_object *o = realloc(f->objects, cap * sizeof(*o));

		if (!o)
			return -ENOMEM;
		f->objects = o;
		f->cap_objects = cap;
	}
	f->objects[f->n_objects++] =
		(struct cfs_fsck_object){ .oid = *oid, .len = len, .target = target };
	return 0;
}

static int list_store(struct cfs_fsck *f, struct cfs_store *st, unsigned target)
{
	struct cfs_oid *oids = malloc(LIST_BATCH * sizeof(*oids));
	uint32_t *lens = malloc(LIST_BATCH * sizeof(*lens));
	uint64_t cursor = 0;
	int n, rc = oids && lens ? 0 : -ENOMEM;

	while (!rc && (n = cfs_store_list(st, &cursor, oids, lens, LIST_BATCH)) > 0)
		for (int i = 0; i < n && !rc; i++)
			rc = object_add(f, &oids[i], lens[i], target);
	free(oids);
	free(lens);
	return rc;
}

int cfs_fsck_list_objects(struct cfs_fsck *f)
{
	int rc = 0;

	for (unsigned i = 0; i < CFS_NODE_TARGETS_MAX && !rc; i++)
		rc = f->stores[i] ? list_store(f, f->stores[i], i) : 0;
	f->totals->objects = f->n_objects;
	if (rc)
		return fsck_fail(f, "the objects cannot be listed: %s", strerror(-rc));
	if (f->n_objects)
		qsort(f->objects, f->n_objects, sizeof(*f->objects), object_cmp);
	return 0;
}

struct cfs_fsck_object *cfs_fsck_find_object(const struct cfs_fsck *f, const struct cfs_oid *oid)
{
	struct cfs_fsck_object key = { .oid = *oid };

	return f->n_objects ? bsearch(&key, f->objects, f->n_objects, sizeof(key), object_cmp) :
			      NULL;
}

/* Finding a path is slow, so it is done only for findings that are reported. */
const char *cfs_fsck_file_name(struct cfs_fsck_shard *s, uint64_t ino)
{
	if (s->named == ino && s->name[0])
		return s->name;
	s->named = ino;
	if (s->fsck->reported >= CFS_FSCK_REPORTED_MAX ||
	    cfs_meta_path(s->meta, ino, s->name, sizeof(s->name)))
		snprintf(s->name, sizeof(s->name), "inode %" PRIu64 "%s", ino,
			 ino ? "" : " (deleted)");
	return s->name;
}

/* Whether a target of this server should have a replica, and under which id. */
static bool belongs_here(const struct cfs_fsck *f, const struct cfs_oid *oid,
			 struct cfs_oid *ret_stored)
{
	struct cfs_placement group;

	*ret_stored = *oid;
	if (!f->map || !cfs_map_locate(f->map, cfs_map_group(f->map, oid), &group))
		return !f->map;
	for (uint32_t slot = 0; slot < group.width; slot++)
		for (unsigned t = 0; t < CFS_NODE_TARGETS_MAX; t++)
			if (f->stores[t] && f->target_ids[t] == group.holders[slot].target) {
				*ret_stored = cfs_oid_stored(oid, slot);
				return true;
			}
	return false;
}

static int on_extent(void *arg, uint64_t ino, const struct cfs_extent *e)
{
	uint64_t off = cfs_le64_to_cpu(e->file_off), owner = cfs_le64_to_cpu(e->oid.owner),
		 seq = cfs_le64_to_cpu(e->oid.seq);
	uint32_t len = cfs_stored_len(&e->oid, cfs_le32_to_cpu(e->obj_len));
	struct cfs_fsck_shard *s = arg;
	struct cfs_fsck *f = s->fsck;
	struct cfs_oid stored;
	bool here = belongs_here(f, &e->oid, &stored);
	struct cfs_tier_object tier = { .residence = CFS_UNTRACKED };
	const char *elsewhere;
	struct cfs_fsck_object *o;

	f->totals->extents++;
	if (cfs_le32_to_cpu(e->flags) & CFS_EXT_UNWRITTEN)
		return 0;
	o = cfs_fsck_find_object(f, &stored);
	if (o)
		o->used = true;
	if (!o && cfs_meta_is_staged(s->meta, &e->oid))
		return 0;
	if (!cfs_meta_tier_object(s->meta, &e->oid, &tier) && cfs_is_evicted(tier.residence)) {
		f->left_over += o != NULL;
		return 0;
	}
	elsewhere = tier.blob ? "; S3 has a copy" : "";
	if (cfs_fsck_need_object(f, &stored))
		cfs_fsck_report(f, CFS_FSCK_ERROR,
				"%s, offset %" PRIu64 ": object %" PRIx64 ".%" PRIx64
				" cannot be read%s",
				cfs_fsck_file_name(s, ino), off, owner, seq,
				f->map && cfs_map_replicas(f->map) > 1 ?
					" here; other servers have copies" :
					elsewhere);
	else if (!o && (f->map || f->config->storage))
		f->missing += f->map && here;
	else if (!o)
		cfs_fsck_report(f, CFS_FSCK_ERROR,
				"%s, offset %" PRIu64 ": object %" PRIx64 ".%" PRIx64
				" is on no target%s",
				cfs_fsck_file_name(s, ino), off, owner, seq, elsewhere);
	else if (o->len != len)
		cfs_fsck_report(f, CFS_FSCK_ERROR,
				"%s, offset %" PRIu64 ": object %" PRIx64 ".%" PRIx64
				" has %u bytes, the extent says %u",
				cfs_fsck_file_name(s, ino), off, owner, seq, o->len, len);
	return 0;
}

int cfs_fsck_check_extents(struct cfs_fsck_shard *s)
{
	const int rc = cfs_meta_walk_extents(s->meta, on_extent, s);

	if (rc < 0)
		return rc;
	s->fsck->shards_checked |= 1ull << s->id;
	return 0;
}
