// SPDX-License-Identifier: MIT
/* tally_read.c - counts a named group for its tally, and answers from that; see tally.h. */
#include "server/meta/tier/tally_i.h"

#include <stdlib.h>

#include "base/limit.h"

CFS_LIMIT(BATCH, 256u, 1);
CFS_LIMIT(STEP_BATCHES, 64u, 1);

/* A failed read may forget all tallies, so they are looked up again after each. */
static int count_batch(struct cfs_meta *m, uint32_t name)
{
	struct cfs_oid cursor = m->tallies[name]->cursor;
	struct cfs_object objects[BATCH_FULL];
	bool end;
	const int count = cfs_meta_objects_after(m, name, &cursor, objects, BATCH, &end);
	struct cfs_tally *tally = m->tallies ? m->tallies[name] : NULL;

	if (count < 0 || !tally)
		return count < 0 ? count : -EAGAIN;
	for (int i = 0; i < count; i++)
		++*count_of(tally, &objects[i].oid);
	tally->cursor = cursor;
	tally->complete = end;
	return 0;
}

static int complete(struct cfs_meta *m, uint32_t name)
{
	int rc = 0;

	if (!m->tallies)
		m->tallies = (struct cfs_tally **)calloc((size_t)NAMES, sizeof(struct cfs_tally *));
	if (m->tallies && !m->tallies[name])
		m->tallies[name] = calloc(1, sizeof(struct cfs_tally));
	if (!m->tallies || !m->tallies[name])
		return -ENOMEM;
	for (unsigned i = 0; !rc && !m->tallies[name]->complete; i++)
		rc = i < STEP_BATCHES ? count_batch(m, name) : -EAGAIN;
	return rc;
}

/* A shard has at most CFS_META_STAGED_SMALL_MAX of them. */
static int count_staged(struct cfs_meta *m, uint32_t pg, uint32_t *ret_count)
{
	struct cfs_tier_object o;
	uint32_t count = 0;
	struct cfs_key k;
	struct cfs_tx *t;
	MDB_val key, v;
	int rc = cfs_ms_state_rd(m, &t);

	if (rc)
		return rc;
	cfs_key_init(&k, CFS_KEY_STAGED);
	for (rc = cfs_ms_db_seek(t, &k, 1, &key, &v); !rc;
	     rc = cfs_ms_db_next(t, &k, 1, &key, &v)) {
		struct cfs_oid oid;

		if (key.mv_size < 1 + sizeof(oid)) /* At level 5, a checksum follows. */
			return -EUCLEAN;
		oid.owner = cfs_cpu_to_le64(cfs_key_get_u64(key.mv_data, 1));
		oid.seq = cfs_cpu_to_le64(cfs_key_get_u64(key.mv_data, 1 + sizeof(oid.owner)));
		if (cfs_oid_pg(&oid) == (uint16_t)pg && cfs_group_has(pg, &oid))
			count += !cfs_ms_object_get(t, &oid, &o) && is_on_flash(&o);
	}
	if (rc < 0)
		return rc;
	*ret_count = count;
	return 0;
}

int cfs_meta_tally(struct cfs_meta *m, uint32_t pg, uint32_t *ret_objects)
{
	const uint32_t name = (uint16_t)pg, part = pg >> CFS_PG_PART_SHIFT;
	const uint32_t parts = 1u << (31 - __builtin_clz(part | 1));
	uint32_t objects = 0, staged = 0;
	int rc = name < NAMES && parts <= PARTS ? complete(m, name) : -EINVAL;

	if (rc)
		return rc;
	for (uint32_t i = part % parts; i < PARTS; i += parts)
		objects += m->tallies[name]->objects[i];
	rc = count_staged(m, pg, &staged);
	if (!rc)
		*ret_objects = objects - staged;
	return rc;
}
