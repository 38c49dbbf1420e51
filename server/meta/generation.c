// SPDX-License-Identifier: MIT
/* generation.c - see generation.h. */
#include "server/meta/generation.h"

#include "base/limit.h"
#include "placement/map_delta.h"
#include "server/meta/retention.h"
#include "server/meta/rewrite_i.h"

#include <stdlib.h>

#define INO_SCALE \
	16u /* inode numbers advance less than other counters, because they have fewer bits */
CFS_LIMIT(INODE_BATCH, 4096u, 1);

static int find_hold(struct cfs_tx *t, struct cfs_key *k)
{
	MDB_val value;

	cfs_key_init(k, CFS_KEY_HOLD);
	return cfs_ms_db_get(t, k, &value);
}

bool cfs_meta_awaits_accept(struct cfs_meta *m)
{
	struct cfs_key k;
	struct cfs_tx *t;

	return m->st.level > CFS_LEVEL_1 && (cfs_ms_state_rd(m, &t) || find_hold(t, &k) != ENOENT);
}

void cfs_meta_impose_hold(struct cfs_meta *m, bool held)
{
	m->hold_imposed = held;
}

bool cfs_meta_holds_deletion(struct cfs_meta *m)
{
	return m->hold_imposed || cfs_meta_awaits_accept(m);
}

uint32_t cfs_meta_replaced_generation(struct cfs_meta *m)
{
	struct cfs_key k;
	struct cfs_tx *t;
	cfs_le32 replaced;
	MDB_val value;

	cfs_key_init(&k, CFS_KEY_HOLD);
	if (cfs_ms_state_rd(m, &t) || cfs_ms_db_get(t, &k, &value) ||
	    value.mv_size != sizeof(replaced))
		return UINT32_MAX;
	memcpy(&replaced, value.mv_data, sizeof(replaced));
	return cfs_le32_to_cpu(replaced);
}

int cfs_meta_count_changed(struct cfs_meta *m, uint64_t time_ns, uint64_t *ret_count)
{
	struct cfs_inode_rec rec;
	uint64_t count = 0;
	struct cfs_key k;
	struct cfs_tx *t;
	MDB_val key, value;
	int rc = cfs_ms_state_rd(m, &t);

	cfs_key_init(&k, CFS_KEY_INODE);
	while (!rc && !(rc = cfs_ms_db_seek(t, &k, 1, &key, &value))) {
		if (value.mv_size < sizeof(rec))
			return -EUCLEAN;
		memcpy(&rec, value.mv_data, sizeof(rec));
		count += cfs_le64_to_cpu(rec.ctime_sec) * CFS_NSEC_PER_SEC +
				 cfs_le32_to_cpu(rec.ctime_nsec) >
			 time_ns;
		cfs_key_u64(&k, CFS_KEY_INODE, cfs_key_get_u64(key.mv_data, 1) + 1);
	}
	if (rc != ENOENT)
		return rc;
	*ret_count = count;
	return 0;
}

int cfs_ms_op_accept(struct cfs_tx *t, const uint8_t *body, uint32_t len)
{
	struct cfs_key k;
	const int rc = len ? CFS_E_PROTO : find_hold(t, &k);

	(void)body;
	return rc ? rc : cfs_ms_db_del(t, &k);
}

uint32_t cfs_meta_min_generation(const struct cfs_meta *m)
{
	const uint64_t highest =
		cfs_max(cfs_max(m->st.applied, m->st.next_session & CFS_INO_COUNTER_MASK),
			m->st.next_ino * INO_SCALE);

	return (uint32_t)(highest / cfs_generation_first_number(1) + 1);
}

void cfs_ms_advance_counters(struct cfs_meta *m, uint32_t generation)
{
	const uint64_t first = cfs_generation_first_number(generation);
	struct cfs_state *s = &m->st;

	s->next_session =
		cfs_max(s->next_session, (uint64_t)m->shard << CFS_INO_SHARD_SHIFT | first);
	s->next_ino = cfs_max(s->next_ino, first / INO_SCALE);
	s->clocks.atimes_since_s = 0; /* the accesses after this state are lost */
}

/* Caches identify a file's content by its version, and may hold later ones than the state. */
static int advance_version(struct cfs_tx *t, const struct cfs_key *k, const MDB_val *v)
{
	const uint32_t generation = (uint32_t)(t->index / cfs_generation_first_number(1));
	struct {
		struct cfs_inode_rec rec;
		struct cfs_inode_home home;
		struct cfs_inode_extra extra;
	} in;

	if (v->mv_size > sizeof(in) || v->mv_size < sizeof(in.rec))
		return -EUCLEAN;
	memcpy(&in, v->mv_data, v->mv_size);
	in.rec.change = cfs_cpu_to_le64(
		cfs_max(cfs_le64_to_cpu(in.rec.change), cfs_generation_start(generation)));
	return cfs_ms_db_put(t, k, &in, v->mv_size);
}

static int store_map_and_hold(struct cfs_tx *t, void *arg)
{
	const struct cfs_generation *g = arg;
	const cfs_le32 replaced = cfs_cpu_to_le32(g->replaced);
	struct cfs_map_bytes *bytes = g->map ? cfs_map_pack(NULL, g->map) : NULL;
	struct cfs_key k;
	int rc = g->map ? -ENOMEM : 0;

	if (bytes)
		rc = cfs_ms_op_map(t, bytes->data, bytes->len);
	cfs_map_bytes_put(bytes);
	cfs_key_init(&k, CFS_KEY_HOLD);
	return rc ? rc : cfs_ms_db_put(t, &k, &replaced, sizeof(replaced));
}

int cfs_meta_begin_generation(struct cfs_meta *m, const struct cfs_generation *g)
{
	struct cfs_state *s = &m->st;
	int rc = cfs_meta_group(m, false);

	if (!rc)
		rc = cfs_ms_retention_restored(m, false);
	if (rc)
		return rc;
	CFS_ASSERT(g->number >= cfs_meta_min_generation(m) &&
		   (!g->map || cfs_generation_of(g->map->epoch) == g->number));
	if (s->level < CFS_LEVEL_2) /* which has generations */
		s->level = CFS_LEVEL_2;
	s->applied = cfs_generation_first_number(g->number);
	cfs_ms_advance_counters(m, g->number);
	s->time = (struct cfs_ts){ (int64_t)(g->time_ns / CFS_NSEC_PER_SEC),
				   (uint32_t)(g->time_ns % CFS_NSEC_PER_SEC) };
	if (s->tier.epoch) {
		s->tier.epoch = cfs_max(s->tier.epoch + 1, g->tier_epoch);
		s->tier.changed_index = s->applied;
	}
	rc = cfs_ms_end_sessions(m);
	if (!rc)
		rc = cfs_ms_mirrors_restored(m);
	if (!rc)
		rc = cfs_ms_slices_restored(m);
	if (!rc)
		rc = cfs_ms_for_each(m, CFS_KEY_INODE, INODE_BATCH, advance_version);
	return rc ? rc : cfs_ms_transact(m, store_map_and_hold, (void *)(uintptr_t)g);
}
