// SPDX-License-Identifier: MIT
/* query.c - answers the queries about one end of a mirror. */
#include "mirror_config/config.h"
#include "mirror_config/summary.h"
#include "server/meta/mirror/mirror_i.h"
#include "server/meta/volume/kept.h"

#include <claudefs/wire_mirror_age.h>
#include <stdlib.h>

static int config_get(struct cfs_tx *t, uint64_t root, MDB_val *ret)
{
	struct cfs_key k;
	int rc;

	cfs_key_u64(&k, CFS_KEY_MIRROR_CONFIG, root);
	rc = cfs_ms_required(cfs_ms_db_get(t, &k, ret));
	return !rc && ret->mv_size > CFS_MIRROR_CONFIG_MAX ? -EUCLEAN : rc;
}

static int status_of(struct cfs_tx *t, const struct cfs_meta_end *end,
		     struct cfs_mirror_status *ret)
{
	const struct cfs_mirror *m = &end->m;
	const bool shows_other = m->shown != m->base.epoch && m->shown != m->next.epoch;
	const uint64_t epochs[] = { m->base.epoch, m->next.epoch, shows_other ? m->shown : 0 };
	const size_t n_own = CFS_ARRAY_SIZE(epochs);
	struct cfs_snapshot snap;
	int rc = 0;

	*ret = (struct cfs_mirror_status){
		.data_ns = m->base.serial ? m->base.serial : end->extra.kept.serial,
		.move = end->extra.move,
		.life = t->m->st.shards.life,
	};
	if (m->orders & CFS_ORDER_TOP)
		ret->data_ns = end->tree.data_ns;
	for (size_t i = 0; !rc && i < n_own + end->previous.n; i++) {
		const uint64_t epoch = i < n_own ? epochs[i] : end->previous.epochs[i - n_own];

		rc = cfs_ms_optional(cfs_ms_snapshot_get(t, epoch, &snap, NULL));
		ret->held_bytes += snap.held_bytes;
	}
	return rc;
}

bool cfs_meta_next_mirror(struct cfs_meta *m, uint64_t *root, struct cfs_mirror_view *ret)
{
	const uint64_t now_ns = cfs_meta_elapsed_ns(m);
	struct cfs_mirror_config config;
	struct cfs_meta_end end;
	struct cfs_tx *t;
	MDB_val v;

	if (cfs_ms_state_rd(m, &t) || cfs_ms_next_id(t, CFS_KEY_MIRROR, root, &v) ||
	    cfs_ms_end_get(t, *root, &end) || cfs_ms_check_agent(t, &end.m) ||
	    config_get(t, *root, &v))
		return false;
	*ret = (struct cfs_mirror_view){
		.mirror = end.m,
		.has_ages = now_ns,
		.lag_ns = now_ns - cfs_mirror_data_elapsed_ns(&end),
		.silent_ns = now_ns - end.extra.contact_ns,
		.stalled_ns = now_ns - end.extra.progress_ns,
		.frozen_ns = now_ns - end.extra.frozen_ns,
		.local = !cfs_mirror_config_decode(v.mv_data, v.mv_size, &config) && config.local,
		.incomplete = cfs_mirror_is_incomplete(&end),
	};
	memcpy(ret->error, end.error.bytes, end.error.len);
	return !status_of(t, &end, &ret->status);
}

/* The leader adds the time since the last entry, or below format level 3 fills in its clock. */
static int describe(struct cfs_tx *t, const struct cfs_meta_end *end, struct cfs_ms_out *o)
{
	struct cfs_mirror_rep rep = { .mirror = end->m, .error_len = end->error.len };
	const uint64_t now_ns = cfs_ms_elapsed_ns(t);
	MDB_val config = { 0, "" };
	int rc = cfs_ms_check_agent(t, &rep.mirror);

	if (!rc && !(end->m.orders & CFS_ORDER_MEMBER))
		rc = config_get(t, end->root, &config);
	if (rc)
		return rc;
	if (now_ns)
		rep.now_ns = cfs_mirror_lag_origin_ns(&end->m) +
			     (now_ns - cfs_mirror_data_elapsed_ns(end));
	rep.config_len = config.mv_size;
	cfs_words_convert(&rep, &rep, sizeof(rep));
	cfs_ms_out_add(o, &rep, sizeof(rep));
	cfs_ms_out_add(o, end->error.bytes, end->error.len);
	cfs_ms_out_add(o, config.mv_data, config.mv_size);
	return 0;
}

static int add_mark(struct cfs_tx *t, const struct cfs_meta_end *end, struct cfs_ms_out *o)
{
	bool base, next = false;
	cfs_le64 marks;
	int rc = cfs_ms_point_is_marked(t, &end->m.base, &base);

	if (!rc)
		rc = cfs_ms_point_is_marked(t, &end->m.next, &next);
	if (end->m.orders & CFS_ORDER_TOP)
		base = end->tree.marked;
	marks = cfs_cpu_to_le64((base ? CFS_MIRROR_MARK_BASE : 0) |
				(next ? CFS_MIRROR_MARK_NEXT : 0));
	cfs_ms_out_add(o, &marks, sizeof(marks));
	return rc;
}

static int status(struct cfs_tx *t, const struct cfs_meta_end *end, uint64_t flags,
		  struct cfs_ms_out *o)
{
	const uint64_t now_ns = end->m.next.serial ? cfs_ms_elapsed_ns(t) : 0;
	const cfs_le64 age_ns = cfs_cpu_to_le64(now_ns ? now_ns - end->extra.next_ns : 0);
	struct cfs_mirror_status rep;
	struct cfs_tree_status tree = { end->tree.top, end->tree.pass_ns - end->tree.complete_ns };
	int rc = status_of(t, end, &rep);

	cfs_words_convert(&rep, &rep, sizeof(rep));
	cfs_ms_out_add(o, &rep, sizeof(rep));
	if (flags & CFS_MIRROR_STATUS_AGE)
		cfs_ms_out_add(o, &age_ns, sizeof(age_ns));
	if (!rc && flags & CFS_MIRROR_STATUS_MARK)
		rc = add_mark(t, end, o);
	cfs_words_convert(&tree, &tree, sizeof(tree));
	if (flags & CFS_MIRROR_STATUS_TREE)
		cfs_ms_out_add(o, &tree, sizeof(tree));
	return rc;
}

static int diff(struct cfs_tx *t, const struct cfs_meta_end *end,
		const struct cfs_volume_call *call, struct cfs_ms_out *o)
{
	const struct cfs_mirror *m = &end->m;
	struct cfs_diff_cursor cursor;
	struct cfs_diff_ids ids = { .users.n = 0 };
	const bool has_ids = call->name_len == sizeof(cursor) + sizeof(ids);
	int rc;

	if (has_ids)
		cfs_words_convert(&ids, call->name + sizeof(cursor), sizeof(ids));
	if ((!has_ids && call->name_len != sizeof(cursor)) ||
	    cfs_max(ids.users.n, ids.groups.n) > CFS_MAPPED_RANGES_MAX)
		return EINVAL;
	if (m->role == CFS_MIRROR_REPLICA || !m->next.serial ||
	    call->args.mirror_diff.base_serial != m->base.serial ||
	    call->args.mirror_diff.next_serial != m->next.serial)
		return ESTALE;
	cfs_words_convert(&cursor, call->name, sizeof(cursor));
	rc = cfs_ms_diff_round(t, end, &cursor, has_ids ? &ids : NULL, o);
	return rc ? rc : cfs_ms_complete_page(t, end, m->next.epoch, o);
}

static int name_inode(struct cfs_tx *t, const struct cfs_volume_call *call, struct cfs_ms_out *o)
{
	char path[CFS_ROW_PATH_MAX];
	uint64_t cursor = call->args.mirror_path.cursor;
	const int rc =
		cfs_meta_kept_path(t->m, call->source ? call->source : call->args.mirror_path.ino,
				   &cursor, path, sizeof(path));
	const struct cfs_rows_rep rep = { .cursor = cfs_cpu_to_le64(rc == -EAGAIN ? cursor : 0) };

	cfs_ms_out_add(o, &rep, sizeof(rep));
	cfs_ms_out_add(o, path, rc ? 0 : strlen(path));
	return rc == -EAGAIN || rc == -ENOENT ? 0 : rc;
}

static int name_live_dir(struct cfs_tx *t, uint64_t root, uint64_t dir, struct cfs_ms_out *o)
{
	struct cfs_dir_path path;
	const int rc = cfs_ms_dir_path(t, root, dir, NULL, &path);

	if (rc || path.truncated)
		return rc ?: ENAMETOOLONG;
	cfs_ms_out_add(o, &(struct cfs_rows_rep){}, sizeof(struct cfs_rows_rep));
	cfs_ms_out_add(o, path.bytes + path.start, sizeof(path.bytes) - path.start);
	return 0;
}

int cfs_ms_query_mirror(struct cfs_tx *t, const struct cfs_volume_call *call, struct cfs_ms_out *o)
{
	struct cfs_meta_end end;
	int rc;

	if (call->action == CFS_QUERY_MIRROR_MEMBERS)
		return cfs_ms_list_members(t, &call->args.mirror_members, o);
	if (call->action == CFS_QUERY_MIRROR_SETTINGS)
		return cfs_ms_list_settings(t, call, o);
	rc = cfs_ms_end_get(t, call->ino, &end);
	if (rc)
		return rc;
	switch (call->action) {
	case CFS_QUERY_MIRROR:
		return describe(t, &end, o);
	case CFS_QUERY_MIRROR_STATUS:
		return status(t, &end, call->args.mirror_status.flags, o);
	case CFS_QUERY_MIRROR_DIFF:
		return diff(t, &end, call, o);
	case CFS_QUERY_MIRROR_PATH:
		return call->args.mirror_path.live_dir ?
			       name_live_dir(t, end.root, call->args.mirror_path.ino, o) :
			       name_inode(t, call, o);
	case CFS_QUERY_MIRROR_DAMAGE:
		return cfs_ms_list_damage(t, &end, call, o);
	case CFS_QUERY_MIRROR_RANGES:
		return cfs_ms_list_ranges(t, &end, call, o);
	case CFS_QUERY_MIRROR_INEXACT:
		return cfs_ms_list_inexact(t, &end, call->args.list.cursor, o);
	case CFS_QUERY_MIRROR_WRITER: /* Only the leader knows. */
		return 0;
	default:
		return EINVAL;
	}
}

static int list_outdated(struct cfs_tx *t, struct cfs_changes *changes, uint64_t *ino,
			 struct cfs_fp_break *ret, unsigned max)
{
	struct cfs_inode in;
	int n = 0;

	while (max--) {
		struct cfs_change change = { .ino = *ino };
		int rc = cfs_ms_changes_next(t, changes, CFS_CHANGED_INODES, &change);

		*ino = rc ? UINT64_MAX : change.ino + 1;
		if (rc)
			return rc < 0 ? rc : n;
		rc = cfs_ms_inode_get(t, change.ino, &in);
		if (rc < 0)
			return rc;
		if (!rc)
			ret[n++] = cfs_ms_inode_break(
				&in, CFS_BRK_ATTR | (S_ISDIR(in.mode) ? CFS_BRK_DIR : CFS_BRK_DATA),
				CFS_LEASE_NONE);
	}
	return n;
}

int cfs_meta_outdated(struct cfs_meta *m, uint64_t root, uint64_t *ino, struct cfs_fp_break *ret,
		      unsigned max)
{
	struct cfs_changes changes;
	struct cfs_view view;
	struct cfs_tx *t;
	int rc = cfs_ms_state_rd(m, &t);

	if (!rc)
		rc = cfs_ms_shown_open(t, root, &view);
	if (rc)
		return cfs_ms_required(rc);
	rc = cfs_ms_changes_open(t, root, view.epoch, UINT64_MAX, &changes);
	t->view = &view;
	if (!rc)
		rc = list_outdated(t, &changes, ino, ret, max);
	cfs_ms_view_leave(t);
	free(changes.epochs);
	return rc;
}
