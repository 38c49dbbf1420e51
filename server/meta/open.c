// SPDX-License-Identifier: MIT
/* open.c - opens and closes a shard's state, and loads the counters of all its parts. */
#include "server/meta/scrub.h"
#include "server/meta/db/checksum.h"
#include "server/meta/file.h"
#include "server/meta/tier/tally.h"
#include "server/meta/tier/tier_i.h"
#include "server/meta/volume/volume_i.h"

#include <stdio.h>
#include <stdlib.h>

#include "base/limit.h"

CFS_LIMIT(ENTRY_EXTENTS, CFS_META_PURGE_MAX, 4);

static void state_decode(struct cfs_state *s, const struct cfs_state_rec *r)
{
	s->level = CFS_LEVEL_1 + cfs_max(cfs_le32_to_cpu(r->version), CFS_STATE_VERSION_LEVEL_1) -
		   CFS_STATE_VERSION_LEVEL_1;
	s->applied = cfs_le64_to_cpu(r->applied);
	s->time = cfs_ts_get(&r->time);
	s->next_ino = cfs_le64_to_cpu(r->next_ino);
	s->next_session = cfs_le64_to_cpu(r->next_session);
	s->next_dead = cfs_le64_to_cpu(r->next_dead);
	s->inodes = cfs_le64_to_cpu(r->inodes);
	s->dirs = cfs_le64_to_cpu(r->dirs);
	s->extents = cfs_le64_to_cpu(r->extents);
	s->data_bytes = cfs_le64_to_cpu(r->data_bytes);
	s->dead_objects = cfs_le64_to_cpu(r->dead_objects);
	s->orphans = cfs_le64_to_cpu(r->orphans);
	s->sessions = cfs_le64_to_cpu(r->sessions);
	s->locks = cfs_le64_to_cpu(r->locks);
	s->purging = cfs_le64_to_cpu(r->purging);
}

static int fill_empty(struct cfs_meta *m, struct cfs_tx *t)
{
	struct cfs_inode root = {
		.ino = CFS_INO_ROOT,
		.map = CFS_INO_ROOT,
		.parent = CFS_INO_ROOT,
		.change = 1,
		.mode = S_IFDIR | 0755,
		.nlink = 2,
	};

	m->st = (struct cfs_state){ .level = CFS_LEVEL_1,
				    .next_ino = CFS_INO_ROOT + 1,
				    .next_session =
					    (uint64_t)m->shard << CFS_INO_SHARD_SHIFT | 1000,
				    .next_dead = 1 };
	if (m->shard) {
		m->st.level = CFS_LEVEL_2;
		m->st.volumes.phase = CFS_COUNT_READY;
		return 0;
	}
	m->st.inodes = m->st.dirs = 1;
	return cfs_ms_inode_put(t, &root);
}

/* Reads the STATE record, or makes the first state. */
static int load(struct cfs_meta *m, char *errbuf, size_t errlen)
{
	struct cfs_state_rec rec;
	struct cfs_tx t;
	struct cfs_key k;
	int rc;

	rc = cfs_ms_state_begin(m, &t);
	if (rc)
		return rc;
	cfs_key_init(&k, CFS_KEY_STATE);
	rc = cfs_ms_db_get_fixed(&t, &k, &rec, sizeof(rec));
	if (rc == ENOENT) {
		MDB_val key, v;

		if (mdb_cursor_get(t.cur, &key, &v, MDB_FIRST) == 0)
			rc = -EUCLEAN;
		else
			rc = fill_empty(m, &t);
		m->db.has_digest = true;
		if (!rc)
			return cfs_ms_state_commit(m, &t);
	}
	if (!rc)
		rc = cfs_db_load_digest(&m->db, &t);
	if (!rc)
		rc = cfs_checksums_load(&t);
	if (!rc)
		rc = cfs_ms_clocks_load(&t);
	if (!rc)
		rc = cfs_ms_reserved_load(&t);
	if (!rc)
		rc = cfs_ms_staged_load(&t);
	if (!rc)
		rc = cfs_ms_objects_load(&t);
	if (!rc)
		rc = cfs_ms_tier_load(&t);
	if (!rc)
		rc = cfs_ms_volumes_load(&t);
	if (!rc)
		rc = cfs_ms_shards_load(&t);
	if (!rc)
		rc = cfs_ms_enrolled_load(&t);
	if (!rc)
		rc = cfs_ms_mirrors_load(&t);
	cfs_ms_state_abort(m, &t);
	if (rc) {
		snprintf(errbuf, errlen, "%s: the state record is damaged (%s)", m->db.path,
			 strerror(rc > 0 ? rc : -rc));
		return rc > 0 ? -rc : rc;
	}
	if (cfs_le32_to_cpu(rec.magic) != CFS_STATE_MAGIC) {
		snprintf(errbuf, errlen, "%s: the state record has no magic", m->db.path);
		return -EUCLEAN;
	}
	if (!rec.version || cfs_le32_to_cpu(rec.version) > CFS_STATE_VERSION) {
		snprintf(errbuf, errlen, "%s: format version %u, this program knows %u", m->db.path,
			 cfs_le32_to_cpu(rec.version), CFS_STATE_VERSION);
		return -EPROTONOSUPPORT;
	}
	if (memcmp(rec.cluster, m->cluster, sizeof(rec.cluster)) ||
	    cfs_le32_to_cpu(rec.shard) != m->shard) {
		snprintf(errbuf, errlen, "%s: belongs to another cluster or shard (%u)", m->db.path,
			 cfs_le32_to_cpu(rec.shard));
		return -EMEDIUMTYPE;
	}
	state_decode(&m->st, &rec);
	/* A new state stores no digest before it knows its level, and must not lose it by a restart. */
	return m->db.has_digest || m->st.applied ? 0 : cfs_meta_verify(m);
}

int cfs_meta_open(const struct cfs_meta_params *p, struct cfs_meta **ret_meta, char *errbuf,
		  size_t errlen)
{
	struct cfs_meta *m = calloc(1, sizeof(*m));
	uint64_t seed;
	int rc = -ENOMEM;

	errbuf[0] = 0;
	if (!m)
		goto out;
	rc = -EINVAL;
	if (strlen(p->path) > 4000 || p->shard > UINT64_MAX >> CFS_INO_SHARD_SHIFT)
		goto out;
	memcpy(m->cluster, p->cluster, sizeof(m->cluster));
	memcpy(&seed, p->cluster, sizeof(seed));
	m->name_seed = le64toh(seed);
	m->shard = p->shard;
	m->entry_extents = p->entry_extents ? p->entry_extents : ENTRY_EXTENTS;
	rc = cfs_db_open(&m->db, p->path, p->map_bytes, errbuf, errlen);
	if (rc)
		goto out;
	rc = load(m, errbuf, errlen);
	/* A checkpoint can be larger than map_bytes. The map grows until memory runs out. */
	while (rc == -CFS_EMAPFULL) {
		rc = cfs_db_grow(&m->db);
		if (!rc)
			rc = load(m, errbuf, errlen);
	}
	if (rc)
		cfs_db_close(&m->db, false);
out:
	if (rc) {
		if (!errbuf[0])
			snprintf(errbuf, errlen, "%s: cannot open the metadata state: %s", p->path,
				 strerror(-rc));
		free(m);
		return rc;
	}
	cfs_db_trust(&m->db);
	*ret_meta = m;
	return 0;
}

static void close_state(struct cfs_meta *m, bool seal)
{
	if (!m)
		return;
	cfs_ms_group_close(m);
	cfs_db_close(&m->db, seal);
	cfs_verdicts_free(&m->scrub.verdicts);
	free(m->arena);
	free(m->hints);
	cfs_ms_tally_forget(m);
	cfs_ms_created_forget(m);
	free(m);
}

void cfs_meta_close(struct cfs_meta *m)
{
	close_state(m, true);
}

void cfs_meta_close_unsealed(struct cfs_meta *m)
{
	close_state(m, false);
}
