// SPDX-License-Identifier: MIT
/* elapsed.c - see elapsed.h. */
#include "server/meta/elapsed.h"

#include "server/meta/volume/volume_i.h"

#include <claudefs/wire_atime.h>
#include <stdlib.h>

/* After a smaller step back, such as the skew between two leaders, wall time waits for the clock. */
#define SKEW_NS (250 * CFS_NSEC_PER_MSEC)

const struct cfs_clocks_state *cfs_meta_clocks(const struct cfs_meta *m)
{
	return &m->st.clocks;
}

uint64_t cfs_meta_elapsed_ns(const struct cfs_meta *m)
{
	return m->st.level < CFS_LEVEL_3 ? 0 : cfs_max(m->st.clocks.elapsed_ns, (uint64_t)1);
}

uint64_t cfs_ms_elapsed_ns(const struct cfs_tx *t)
{
	return cfs_meta_elapsed_ns(t->m);
}

struct cfs_ts cfs_meta_wall(const struct cfs_meta *m)
{
	return (struct cfs_ts){ m->st.time.sec - (int64_t)m->st.clocks.ahead_s, m->st.time.nsec };
}

uint64_t cfs_meta_wall_ns(const struct cfs_meta *m)
{
	return cfs_ts_ns(cfs_meta_wall(m));
}

uint64_t cfs_log_hdr_stamp(struct cfs_log_hdr *hdr, uint64_t wall_ns, uint64_t last_ns)
{
	uint64_t ahead_s = 0, stamp_ns;

	if (cfs_le16_to_cpu(hdr->version) >= CFS_LOG_VERSION_LEVEL_3 && last_ns > wall_ns + SKEW_NS)
		ahead_s = cfs_min((last_ns - wall_ns - SKEW_NS) / CFS_NSEC_PER_SEC + 1,
				  (uint64_t)UINT32_MAX);
	stamp_ns = cfs_max(wall_ns + ahead_s * CFS_NSEC_PER_SEC, last_ns + 1);
	cfs_ts_put(&hdr->time, cfs_ns_ts(stamp_ns));
	hdr->time.pad = cfs_cpu_to_le32((uint32_t)ahead_s);
	return stamp_ns;
}

/*
 * A leader whose clock is behind takes old access times for recent ones. The stamp's lead shows both
 * the step back and its correction.
 */
static bool has_stepped(uint64_t old_ahead_s, uint64_t ahead_s)
{
	return llabs((int64_t)ahead_s - (int64_t)old_ahead_s) > CFS_ATIME_STALE_S;
}

/* A leader's first entry, and a cluster map, may be dated without knowledge of the one before. */
void cfs_ms_clocks_advance(struct cfs_tx *t, const struct cfs_log_hdr *hdr)
{
	const bool has_clocks = cfs_le16_to_cpu(hdr->version) >= CFS_LOG_VERSION_LEVEL_3;
	const struct cfs_ts stamp = cfs_ts_get(&hdr->time);
	struct cfs_state *s = &t->m->st;
	const uint64_t old_ahead_s = s->clocks.ahead_s;

	t->previous = s->time;
	if (cfs_ts_cmp(stamp, s->time) > 0) {
		s->time = stamp;
		s->clocks.ahead_s = has_clocks ? cfs_le32_to_cpu(hdr->time.pad) : 0;
		s->clocks.ahead_s = cfs_min(s->clocks.ahead_s, (uint64_t)stamp.sec);
	}
	if (has_clocks)
		s->clocks.elapsed_ns =
			cfs_max(s->clocks.elapsed_ns, cfs_le64_to_cpu(hdr->elapsed_ns));
	t->now = cfs_meta_wall(t->m);
	if (s->level >= CFS_LEVEL_4 &&
	    (!s->clocks.atimes_since_s || has_stepped(old_ahead_s, s->clocks.ahead_s))) {
		s->clocks.atimes_since_s = (uint64_t)t->now.sec;
		s->clocks.atimes_base_s = 0;
	}
	if (s->level >= CFS_LEVEL_5 && !s->clocks.atimes_base_s)
		s->clocks.atimes_base_s = s->clocks.atimes_since_s;
}

int cfs_ms_shortage_set(struct cfs_tx *t, struct cfs_shortage_ages ages)
{
	if (t->version < CFS_LOG_VERSION_LEVEL_4)
		return CFS_E_PROTO;
	t->m->st.clocks.shortage = ages;
	return 0;
}

static size_t record_bytes(enum cfs_level level)
{
	if (level >= CFS_LEVEL_5)
		return sizeof(struct cfs_clocks_state);
	return level == CFS_LEVEL_4 ? offsetof(struct cfs_clocks_state, atimes_base_s) :
				      offsetof(struct cfs_clocks_state, shortage);
}

int cfs_ms_clocks_load(struct cfs_tx *t)
{
	struct cfs_clocks_state *s = &t->m->st.clocks;
	struct cfs_key k;
	MDB_val v;
	int rc;

	*s = (struct cfs_clocks_state){ 0 };
	cfs_key_init(&k, CFS_KEY_CLOCKS);
	rc = cfs_ms_db_get(t, &k, &v);
	if (rc)
		return cfs_ms_optional(rc);
	if (v.mv_size < record_bytes(CFS_LEVEL_3) || v.mv_size % sizeof(uint64_t))
		return -EUCLEAN;
	return cfs_ms_words_decode(&v, s, cfs_min(v.mv_size, sizeof(*s)), NULL);
}

int cfs_ms_clocks_store(struct cfs_tx *t)
{
	const struct cfs_clocks_state *s = &t->m->st.clocks;
	struct cfs_key k;

	if (t->m->st.level < CFS_LEVEL_3)
		return 0;
	cfs_key_init(&k, CFS_KEY_CLOCKS);
	return cfs_ms_words_put(t, &k, s, record_bytes(t->m->st.level), NULL);
}
