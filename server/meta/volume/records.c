// SPDX-License-Identifier: MIT
/* records.c - reads and writes the records of records.h. */
#include "server/meta/volume/inherit.h"
#include "server/meta/volume/slices_i.h"

uint64_t cfs_ms_new_id(struct cfs_tx *t)
{
	struct cfs_volumes_state *s = cfs_ms_volumes(t);

	s->last_id = cfs_max(s->last_id + 1, t->index);
	return s->last_id;
}

int cfs_ms_volumes_load(struct cfs_tx *t)
{
	struct cfs_volumes_state *s = cfs_ms_volumes(t);
	struct cfs_key k;
	int rc;

	cfs_key_init(&k, CFS_KEY_VOLUMES);
	rc = cfs_ms_optional(cfs_ms_words_at(t, &k, s, sizeof(*s), NULL));
	return !rc && s->phase > CFS_COUNT_READY ? -EUCLEAN : rc;
}

int cfs_ms_volumes_store(struct cfs_tx *t)
{
	const struct cfs_volumes_state *s = cfs_ms_volumes(t);
	const int rc = cfs_ms_totals_flush(t);
	struct cfs_key k;

	cfs_key_init(&k, CFS_KEY_VOLUMES);
	return rc || s->phase == CFS_COUNT_ABSENT ? rc :
						    cfs_ms_words_put(t, &k, s, sizeof(*s), NULL);
}

int cfs_ms_volumes_ready(const struct cfs_tx *t)
{
	const uint64_t phase = cfs_ms_volumes(t)->phase;

	return phase == CFS_COUNT_READY ? 0 : phase == CFS_COUNT_ABSENT ? EOPNOTSUPP : EINPROGRESS;
}

const struct cfs_volumes_state *cfs_meta_volumes(const struct cfs_meta *m)
{
	return &m->st.volumes;
}

static size_t volume_bytes(bool has_arrived, bool has_nowsync)
{
	if (has_nowsync)
		return sizeof(struct cfs_volume);
	return has_arrived ? offsetof(struct cfs_volume, nowsync) :
			     offsetof(struct cfs_volume, arrived_s);
}

int cfs_ms_volume_get(struct cfs_tx *t, uint64_t root, struct cfs_volume *ret)
{
	struct cfs_key k;
	MDB_val v;
	int rc;

	*ret = (struct cfs_volume){ 0 };
	cfs_key_u64(&k, CFS_KEY_VOLUME, root);
	rc = cfs_ms_db_get(t, &k, &v);
	if (rc)
		return rc;
	return cfs_ms_words_decode(&v, ret,
				   volume_bytes(v.mv_size >= offsetof(struct cfs_volume, nowsync),
						v.mv_size >= sizeof(*ret)),
				   NULL);
}

int cfs_ms_volume_put(struct cfs_tx *t, uint64_t root, const struct cfs_volume *volume)
{
	struct cfs_key k;

	cfs_key_u64(&k, CFS_KEY_VOLUME, root);
	return cfs_ms_words_put(t, &k, volume, volume_bytes(volume->arrived_s, volume->nowsync),
				NULL);
}

int cfs_ms_dirsum_get(struct cfs_tx *t, uint64_t dir, struct cfs_dirsum *ret,
		      struct cfs_tail *ret_name)
{
	return cfs_ms_words_get(t, CFS_KEY_DIRSUM, dir, ret, sizeof(*ret), ret_name);
}

int cfs_ms_dirsum_put(struct cfs_tx *t, uint64_t dir, const struct cfs_dirsum *sum,
		      const struct cfs_tail *name)
{
	static const struct cfs_totals nothing;
	struct cfs_key k;
	int rc;

	cfs_key_u64(&k, CFS_KEY_DIRSUM, dir);
	if (sum->flags & CFS_DIRSUM_GONE && !memcmp(&sum->total, &nothing, sizeof(nothing))) {
		rc = sum->up == CFS_DIR_ANCHORS ? cfs_ms_enrol(t, dir, &nothing, NULL) : 0;
		return rc ? rc : cfs_ms_vol_del(t, sum->volume, &k);
	}
	rc = cfs_ms_preserve(t, sum->volume, &k);
	return rc ? rc : cfs_ms_words_put(t, &k, sum, sizeof(*sum), name);
}

void cfs_ms_usage_key(struct cfs_key *k, uint64_t volume, enum cfs_limit_kind kind, uint64_t id)
{
	cfs_key_u64x2(k, CFS_KEY_USAGE, volume, kind);
	cfs_key_add_u64(k, id);
}

int cfs_ms_usage_get(struct cfs_tx *t, const struct cfs_key *k, struct cfs_usage *ret)
{
	return cfs_ms_optional(cfs_ms_words_at(t, k, ret, sizeof(*ret), NULL));
}

int cfs_ms_usage_put(struct cfs_tx *t, const struct cfs_key *k, const struct cfs_usage *usage)
{
	MDB_val v;
	int rc;

	if (usage->bytes || usage->inodes || usage->limit_bytes || usage->limit_inodes)
		return cfs_ms_words_put(t, k, usage, sizeof(*usage), NULL);
	rc = cfs_ms_db_get(t, k, &v);
	return rc ? cfs_ms_optional(rc) : cfs_ms_db_del(t, k);
}

int cfs_ms_snapshot_get(struct cfs_tx *t, uint64_t epoch, struct cfs_snapshot *ret,
			struct cfs_tail *ret_name)
{
	return cfs_ms_words_get(t, CFS_KEY_SNAP, epoch, ret, sizeof(*ret), ret_name);
}

int cfs_ms_snapshot_put(struct cfs_tx *t, uint64_t epoch, const struct cfs_snapshot *snap,
			const struct cfs_tail *name)
{
	struct cfs_key k;

	cfs_key_u64(&k, CFS_KEY_SNAP, epoch);
	return cfs_ms_words_put(t, &k, snap, sizeof(*snap), name);
}

int cfs_ms_snapshot_before(struct cfs_tx *t, uint64_t volume, uint64_t epoch, uint64_t *ret_epoch,
			   struct cfs_snapshot *ret)
{
	struct cfs_key k;
	MDB_val key, v;
	int rc;

	*ret_epoch = 0;
	*ret = (struct cfs_snapshot){ 0 };
	cfs_key_u64x2(&k, CFS_KEY_VOLUME_SNAP, volume, epoch - 1);
	rc = cfs_ms_db_seek_le(t, &k, CFS_KEY_ID_LEN, &key, &v);
	if (rc || key.mv_size != k.len)
		return rc ? cfs_ms_optional(rc) : -EUCLEAN;
	*ret_epoch = cfs_key_get_u64(key.mv_data, CFS_KEY_ID_LEN);
	return cfs_ms_required(cfs_ms_snapshot_get(t, *ret_epoch, ret, NULL));
}

int cfs_ms_job_get(struct cfs_tx *t, uint64_t id, struct cfs_tree_job *ret,
		   struct cfs_tail *ret_tail)
{
	return cfs_ms_words_get(t, CFS_KEY_JOB, id, ret, sizeof(*ret), ret_tail);
}

int cfs_ms_job_put(struct cfs_tx *t, uint64_t id, const struct cfs_tree_job *job,
		   const struct cfs_tail *tail)
{
	struct cfs_key k;

	cfs_key_u64(&k, CFS_KEY_JOB, id);
	return cfs_ms_words_put(t, &k, job, sizeof(*job), tail);
}

int cfs_ms_settings_get(struct cfs_tx *t, uint64_t dir, struct cfs_dir_settings *ret)
{
	struct cfs_key k;
	MDB_val v;

	*ret = (struct cfs_dir_settings){ 0 };
	cfs_key_u64(&k, CFS_KEY_SETTINGS, dir);
	const int rc = cfs_ms_db_get(t, &k, &v);

	return rc ? cfs_ms_optional(rc) :
		    cfs_ms_words_decode(&v, ret, cfs_settings_bytes(v.mv_size >= sizeof(*ret)),
					NULL);
}

void cfs_ms_note_changed_tree(struct cfs_tx *t, uint64_t top)
{
	uint64_t *changed = &t->m->changed_tree;

	if (t->m->st.level >= CFS_LEVEL_6)
		*changed = !*changed || *changed == top ? top : CFS_MANY_TREES;
}
