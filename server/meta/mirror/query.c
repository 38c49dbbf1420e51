// SPDX-License-Identifier: MIT
/* query.c - answers the queries about one end of a mirror. */
#include "server/meta/mirror/mirror_i.h"
#include "server/meta/volume/kept.h"

bool cfs_meta_next_mirror(struct cfs_meta *m, uint64_t *root, struct cfs_mirror *ret,
			  char error[CFS_MIRROR_ERROR_MAX + 1])
{
	struct cfs_meta_end end;
	struct cfs_tx *t;
	MDB_val v;

	if (cfs_ms_state_rd(m, &t) || cfs_ms_next_id(t, CFS_KEY_MIRROR, root, &v) ||
	    cfs_ms_end_get(t, *root, &end) || cfs_ms_check_agent(t, &end.m))
		return false;
	*ret = end.m;
	memcpy(error, end.error.bytes, end.error.len);
	error[end.error.len] = '\0';
	return true;
}

/* The leader fills in the time. */
static int describe(struct cfs_tx *t, const struct cfs_meta_end *end, struct cfs_ms_out *o)
{
	struct cfs_mirror_rep rep = { .mirror = end->m, .error_len = end->error.len };
	struct cfs_key k;
	MDB_val config;
	int rc = cfs_ms_check_agent(t, &rep.mirror);

	cfs_key_u64(&k, CFS_KEY_MIRROR_CONFIG, end->root);
	if (!rc)
		rc = cfs_ms_required(cfs_ms_db_get(t, &k, &config));
	if (rc || config.mv_size > CFS_MIRROR_CONFIG_MAX)
		return rc ? rc : -EUCLEAN;
	rep.config_len = config.mv_size;
	cfs_words_convert(&rep, &rep, sizeof(rep));
	cfs_ms_out_add(o, &rep, sizeof(rep));
	cfs_ms_out_add(o, end->error.bytes, end->error.len);
	cfs_ms_out_add(o, config.mv_data, config.mv_size);
	return 0;
}

static int diff(struct cfs_tx *t, const struct cfs_meta_end *end,
		const struct cfs_volume_call *call, struct cfs_ms_out *o)
{
	const struct cfs_mirror *m = &end->m;
	struct cfs_diff_cursor cursor;

	if (call->name_len != sizeof(cursor))
		return EINVAL;
	if (m->role == CFS_MIRROR_REPLICA || !m->next.serial || call->count != m->base.serial ||
	    call->cursor != m->next.serial)
		return ESTALE;
	cfs_words_convert(&cursor, call->name, sizeof(cursor));
	return cfs_ms_diff(t, end, m->base.epoch, m->next.epoch, &cursor, o);
}

static int name_inode(struct cfs_tx *t, const struct cfs_volume_call *call, struct cfs_ms_out *o)
{
	char path[CFS_ROW_PATH_MAX];
	uint64_t cursor = call->cursor;
	const int rc = cfs_meta_kept_path(t->m, call->source, &cursor, path, sizeof(path));
	const struct cfs_rows_rep rep = { .cursor = cfs_cpu_to_le64(rc == -EAGAIN ? cursor : 0) };

	cfs_ms_out_add(o, &rep, sizeof(rep));
	cfs_ms_out_add(o, path, rc ? 0 : strlen(path));
	return rc == -EAGAIN || rc == -ENOENT ? 0 : rc;
}

int cfs_ms_query_mirror(struct cfs_tx *t, const struct cfs_volume_call *call, struct cfs_ms_out *o)
{
	struct cfs_meta_end end;
	const int rc = cfs_ms_end_get(t, call->ino, &end);

	if (rc || call->action == CFS_QUERY_MIRROR)
		return rc ? rc : describe(t, &end, o);
	return call->action == CFS_QUERY_MIRROR_DIFF ? diff(t, &end, call, o) :
						       name_inode(t, call, o);
}
