// SPDX-License-Identifier: MIT
/* data_stage.c - a small write-back in one round trip. */
#include "client/data/writeback/job_i.h"

CFS_LIMIT(EXTENTS_MAX, 16u, 1);

struct staged_object {
	struct cfs_extent ext[EXTENTS_MAX_FULL];
	unsigned char data[CFS_STAGE_MAX];
};

static bool fits(const struct cfs_data_job *j)
{
	return !j->inl && j->flight->n && j->flight->n <= EXTENTS_MAX &&
	       !cfs_layout_exceeds_replicas(j->pool) && j->flight->bytes <= CFS_STAGE_MAX;
}

static int pack(struct cfs_data_job *j, struct staged_object *o)
{
	const struct cfs_oid oid = cfs_client_new_oid(j->d->g->c, j->d->ino);
	uint32_t used = 0;

	for (uint32_t i = 0; i < j->flight->n; i++) {
		const struct cfs_range r = j->flight->v[i];
		const uint32_t len = (uint32_t)(r.end - r.off);
		const int rc = cfs_data_job_read(j, o->data + used, len, r.off);

		if (rc)
			return rc;
		o->ext[i] = (struct cfs_extent){
			.file_off = cfs_cpu_to_le64(r.off),
			.len = cfs_cpu_to_le32(len),
			.obj_off = cfs_cpu_to_le32(used),
			.oid = oid,
			.obj_len = cfs_cpu_to_le32((uint32_t)j->flight->bytes),
		};
		used += len;
	}
	return 0;
}

static bool commit(struct cfs_data_job *j, const struct staged_object *o)
{
	cfs_data_job_commit(j, true);
	j->ci.flags |= CFS_CI_STAGE;
	j->ci.inl = o->data;
	j->ci.inline_len = (uint32_t)j->flight->bytes;
	j->ci.ext = o->ext;
	j->ci.n_ext = j->flight->n;
	cfs_data_commit_alone(j->d->g, &j->ci);
	if (j->ci.rc == -EMSGSIZE)
		return false;
	cfs_data_job_committed(j, true);
	return true;
}

bool cfs_data_stage(struct cfs_data_job *j)
{
	struct staged_object *o = fits(j) ? malloc(sizeof(*o)) : NULL;
	bool done;

	if (!o)
		return false;
	j->rc = pack(j, o);
	cfs_data_job_check_lost(j);
	done = j->rc || commit(j, o);
	free(o);
	return done;
}
