// SPDX-License-Identifier: MIT
/* history.c - see history.h. */
#include "server/meta/history.h"

#include "base/hash.h"
#include "server/meta/meta_i.h"

static uint64_t nanoseconds(struct cfs_ts time)
{
	return (uint64_t)time.sec * CFS_NSEC_PER_SEC + time.nsec;
}

uint64_t cfs_meta_founded_ns(struct cfs_meta *m)
{
	struct cfs_inode root;
	struct cfs_tx *t;

	if (cfs_ms_state_rd(m, &t) || cfs_ms_inode_get(t, CFS_INO_ROOT, &root))
		return 0;
	return nanoseconds(root.btime);
}

uint64_t cfs_meta_time_ns(const struct cfs_meta *m)
{
	return nanoseconds(m->st.time);
}

struct gap {
	uint64_t from_ns, to_ns, number;
};

typedef int seek_fn(struct cfs_tx *t, const struct cfs_key *k, unsigned prefix_len, MDB_val *ret_k,
		    MDB_val *ret_v);

/* The gap that @seek finds from the end time @to_ns. Return: 0, ENOENT or -errno. */
static int find_gap(struct cfs_tx *t, seek_fn *seek, uint64_t to_ns, struct gap *ret)
{
	struct cfs_gap_rec rec;
	struct cfs_key k;
	MDB_val key, value;
	int rc;

	cfs_key_u64(&k, CFS_KEY_GAP, to_ns);
	rc = seek(t, &k, 1, &key, &value);
	if (rc)
		return rc;
	if (key.mv_size != k.len || value.mv_size != sizeof(rec))
		return -EUCLEAN;
	memcpy(&rec, value.mv_data, sizeof(rec));
	*ret = (struct gap){ cfs_le64_to_cpu(rec.from_ns), cfs_key_get_u64(key.mv_data, 1),
			     cfs_le64_to_cpu(rec.number) };
	return 0;
}

int cfs_ms_op_noop(struct cfs_tx *t)
{
	struct gap oldest = { .number = 1 }, newest = { .number = 0 };
	struct cfs_gap_rec rec;
	struct cfs_key k;
	int rc;

	if (t->version < CFS_LOG_VERSION_LEVEL_2 || !t->m->st.applied ||
	    cfs_ts_cmp(t->m->st.time, t->previous) <= 0)
		return 0;
	rc = find_gap(t, cfs_ms_db_seek_le, UINT64_MAX, &newest);
	if (!rc)
		rc = find_gap(t, cfs_ms_db_seek, 0, &oldest);
	if (rc < 0)
		return rc;
	rec = (struct cfs_gap_rec){ cfs_cpu_to_le64(nanoseconds(t->previous)),
				    cfs_cpu_to_le64(newest.number + 1) };
	t->previous = t->m->st.time;
	cfs_key_u64(&k, CFS_KEY_GAP, nanoseconds(t->m->st.time));
	rc = cfs_ms_db_put(t, &k, &rec, sizeof(rec));
	if (rc || newest.number + 1 - oldest.number < CFS_META_GAPS_MAX)
		return rc;
	cfs_key_u64(&k, CFS_KEY_GAP, oldest.to_ns);
	return cfs_ms_db_del(t, &k);
}

int cfs_meta_in_gap(struct cfs_meta *m, uint64_t time_ns)
{
	struct gap gap = { .number = 0 };
	struct cfs_tx *t;
	int rc = cfs_ms_state_rd(m, &t);

	if (!rc)
		rc = find_gap(t, cfs_ms_db_seek, time_ns, &gap);
	if (rc)
		return rc == ENOENT ? 0 : rc;
	return gap.from_ns < time_ns && time_ns < gap.to_ns;
}

uint64_t cfs_meta_objects_version(const struct cfs_meta *m)
{
	const struct cfs_state *s = &m->st;
	const uint64_t counters[] = { s->objects.live, s->next_dead,
				      s->tier.residences[CFS_EVICTED].objects };

	if (s->sessions || s->staged || s->objects.phase != CFS_OBJECTS_READY)
		return 0;
	return cfs_hash64(counters, sizeof(counters), 0) | 1;
}
