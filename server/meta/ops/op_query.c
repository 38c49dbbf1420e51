// SPDX-License-Identifier: MIT
/* op_query.c - answers QUERY: the totals of a directory, and the lists of wire_volume.h. */
#include "server/meta/atime.h"
#include "server/meta/cover/cover_i.h"
#include "server/meta/junction/junction_i.h"
#include "server/meta/mirror/mirror_i.h"
#include "server/meta/pack/pack_i.h"
#include "server/meta/rollback/rollback_i.h"
#include "server/meta/scrub.h"
#include "server/meta/volume/below.h"
#include "server/meta/volume/slices_i.h"
#include "server/meta/volume/trash_i.h"

#include <claudefs/wire_trash.h>
#include <unistd.h>

#define SCAN_KEYS 1024u /* that one request examines */

struct listing {
	struct cfs_tx *t;
	const struct cfs_volume_call *call;
	struct cfs_inode top;
	bool one_volume; /* no other volume of this shard is below the top */
	bool descended; /* `below` has all ids that can have a row */
	struct cfs_id_list below;
	struct cfs_dir_path path;
	struct cfs_tail name;
};

/*
 * Describes the first record at or after *cursor, and moves the cursor to it. ENOENT: the list ends.
 * EAGAIN: the caller is not to see this one.
 */
typedef int row_fn(struct listing *l, uint64_t *cursor, struct cfs_volume_row *row);

static int locate(struct listing *l, uint64_t dir)
{
	const int rc = cfs_ms_dir_path(l->t, l->top.ino, dir, &l->call->caller, &l->path);

	return rc == ENOENT ? EAGAIN : rc;
}

static void set_usage(struct cfs_volume_row *row, const struct cfs_usage *usage)
{
	row->info.quota.bytes = cfs_cpu_to_le64(usage->bytes);
	row->info.quota.inodes = cfs_cpu_to_le64(usage->inodes);
	row->info.quota.limit_bytes = cfs_cpu_to_le64(usage->limit_bytes);
	row->info.quota.limit_inodes = cfs_cpu_to_le64(usage->limit_inodes);
}

static int note_inherited(struct listing *l, uint64_t dir, struct cfs_volume_row *row)
{
	uint32_t flags;
	const int rc = cfs_ms_inherited_flags(l->t, dir, &flags);

	row->flags |= cfs_cpu_to_le32(flags);
	return rc;
}

static int dir_row(struct listing *l, enum cfs_key_type type, uint64_t *cursor,
		   struct cfs_volume_row *row)
{
	struct cfs_dirsum sum;
	struct cfs_limit limit;
	MDB_val v;
	int rc = cfs_ms_next_id(l->t, type, cursor, &v);

	if (!rc)
		rc = locate(l, *cursor);
	if (!rc)
		rc = cfs_ms_required(cfs_ms_dirsum_get(l->t, *cursor, &sum, NULL));
	if (rc)
		return rc;
	limit = cfs_ms_dir_limit(*cursor, &sum);
	if (type == CFS_KEY_LIMITED) {
		rc = cfs_ms_span_complete(l->t, &limit) ?: note_inherited(l, *cursor, row);
		row->info.quota.trash_bytes = cfs_cpu_to_le64(sum.total.v[CFS_TOTAL_TRASH_BYTES]);
	}
	row->info.quota.dir = row->info.quota.id = cfs_cpu_to_le64(*cursor);
	set_usage(row, &limit.usage);
	return rc;
}

/* The flags of a volume's row that follow from its root. */
static int root_flags(struct listing *l, uint64_t ino, uint32_t *ret_flags)
{
	struct cfs_dirsum above = { .volume = l->top.volume };
	struct cfs_inode root;
	int rc = cfs_ms_inode_get(l->t, ino, &root);

	if (!rc && ino != l->top.ino)
		rc = cfs_ms_dirsum_get(l->t, root.home, &above, NULL);
	if (rc)
		return cfs_ms_required(rc);
	*ret_flags = cfs_ms_auto_depth(&root) << CFS_DEPTH_SHIFT |
		     (above.volume == l->top.volume ? 0 : CFS_ROW_INNER);
	return 0;
}

static int volume_row(struct listing *l, uint64_t *cursor, struct cfs_volume_row *row)
{
	struct cfs_volume volume;
	uint32_t flags = 0;
	int rc = dir_row(l, CFS_KEY_VOLUME, cursor, row);

	if (!rc)
		rc = root_flags(l, *cursor, &flags);
	if (!rc)
		rc = cfs_ms_volume_get(l->t, *cursor, &volume);
	if (rc)
		return rc;
	row->info.volume.trash_s = cfs_cpu_to_le64(volume.trash_on ? volume.trash_seconds : 0);
	row->info.volume.snapshots = cfs_cpu_to_le64(volume.snapshots);
	flags |= cfs_ms_pack_applies(l->t, *cursor) ? 0 : CFS_ROW_PACKED;
	row->flags = cfs_cpu_to_le32(flags | (volume.nowsync ? CFS_ROW_NOWSYNC : 0));
	rc = cfs_ms_writable(l->t, *cursor); /* a replica records no accesses */
	row->info.volume.atimes_since_s =
		cfs_cpu_to_le64(rc ? 0 : cfs_ms_atimes_since_s(l->t, &volume));
	return rc == EROFS ? 0 : rc;
}

/* The root's permissions are on its own shard, so only those above the junction are checked. */
static int junction_row(struct listing *l, uint64_t *cursor, struct cfs_volume_row *row)
{
	struct cfs_junction junction;
	struct cfs_inode in;
	struct cfs_key k;
	MDB_val key, v;
	int rc;

	cfs_key_u64x2(&k, CFS_KEY_JUNCTION, *cursor >> CFS_INO_SHARD_SHIFT, *cursor);
	rc = cfs_ms_db_seek(l->t, &k, 1, &key, &v);
	if (!rc)
		rc = key.mv_size == k.len ?
			     cfs_ms_words_decode(&v, &junction, sizeof(junction), NULL) :
			     -EUCLEAN;
	if (!rc)
		rc = cfs_ms_required(cfs_ms_inode_get(l->t, junction.ino, &in));
	if (rc)
		return rc;
	*cursor = cfs_key_get_u64(key.mv_data, CFS_KEY_ID_LEN);
	row->info.junction.dir = row->info.junction.root = cfs_cpu_to_le64(*cursor);
	row->info.junction.parent = cfs_cpu_to_le64(in.parent);
	row->flags = cfs_cpu_to_le32(in.volume == l->top.volume ? 0 : CFS_ROW_INNER);
	rc = locate(l, in.parent);
	return rc ? rc : cfs_ms_dir_path(l->t, l->top.ino, in.ino, NULL, &l->path);
}

/* The cursor is an entry's cookie, so the cost does not depend on the shard's other volumes. */
static int subvolume_row(struct listing *l, uint64_t *cursor, struct cfs_volume_row *row)
{
	struct cfs_inode in;
	MDB_val v;
	int rc = cfs_ms_permit(l->t, &l->call->caller, &l->top, R_OK | X_OK);

	if (rc)
		return rc < 0 ? rc : ENOENT;
	rc = cfs_ms_next_pair(l->t, CFS_KEY_DENTRY, l->top.ino, cursor, &v);
	if (rc || v.mv_size < CFS_DENT_REC_LEN)
		return rc ? rc : -EUCLEAN;
	rc = cfs_ms_required(cfs_ms_inode_get(l->t, cfs_get_le64(v.mv_data), &in));
	if (rc || !(in.flags & (CFS_IF_VOLUME | CFS_IF_JUNCTION)))
		return rc ? rc : EAGAIN;
	row->info.junction.root = cfs_cpu_to_le64(in.flags & CFS_IF_JUNCTION ? in.size : in.ino);
	row->info.junction.dir = row->info.junction.root;
	row->info.junction.parent = cfs_cpu_to_le64(l->top.ino);
	return cfs_ms_required(cfs_ms_dir_path(l->t, l->top.ino, in.ino, NULL, &l->path));
}

static int mirror_row(struct listing *l, uint64_t *cursor, struct cfs_volume_row *row)
{
	struct cfs_mirror mirror;
	MDB_val v;
	int rc = cfs_ms_next_id(l->t, CFS_KEY_MIRROR, cursor, &v);

	if (!rc)
		rc = cfs_ms_words_decode(&v, &mirror, sizeof(mirror), NULL);
	if (rc)
		return rc;
	row->info.mirror.id = cfs_cpu_to_le64(mirror.id);
	row->info.mirror.root = cfs_cpu_to_le64(*cursor);
	return cfs_ms_optional(cfs_ms_dir_path(l->t, CFS_DIR_ABSOLUTE, *cursor, NULL, &l->path));
}

static int limit_row(struct listing *l, uint64_t *cursor, struct cfs_volume_row *row)
{
	return dir_row(l, CFS_KEY_LIMITED, cursor, row);
}

/* A confined client could otherwise learn what other tenants of its volume use. */
static int owner_row(struct listing *l, uint64_t *cursor, struct cfs_volume_row *row)
{
	const struct cfs_meta_caller *caller = &l->call->caller;
	const bool users = l->call->action == CFS_QUERY_USERS;
	struct cfs_usage usage;
	struct cfs_key k;
	MDB_val key, v;
	int rc;

	cfs_ms_usage_key(&k, l->top.volume, users ? CFS_LIMIT_USER : CFS_LIMIT_GROUP, *cursor);
	rc = cfs_ms_db_seek(l->t, &k, k.len - (unsigned)sizeof(*cursor), &key, &v);
	if (!rc)
		rc = key.mv_size == k.len ? cfs_ms_words_decode(&v, &usage, sizeof(usage), NULL) :
					    -EUCLEAN;
	if (rc)
		return rc;
	*cursor = cfs_key_get_u64(key.mv_data, k.len - (unsigned)sizeof(*cursor));
	row->info.quota.id = cfs_cpu_to_le64(*cursor);
	row->info.quota.dir = cfs_cpu_to_le64(l->top.volume);
	set_usage(row, &usage);
	if (caller->admin || (caller->privileged && l->top.volume == l->top.ino))
		return 0;
	return (users ? caller->uid == *cursor : cfs_ms_in_group(caller, (uint32_t)*cursor)) ?
		       0 :
		       EAGAIN;
}

static int snapshot_row(struct listing *l, uint64_t *cursor, struct cfs_volume_row *row)
{
	struct cfs_snapshot snap;
	MDB_val v;
	int rc = l->one_volume ?
			 cfs_ms_next_pair(l->t, CFS_KEY_VOLUME_SNAP, l->top.volume, cursor, &v) :
			 cfs_ms_next_id(l->t, CFS_KEY_SNAP, cursor, &v);

	if (!rc)
		rc = cfs_ms_required(cfs_ms_snapshot_get(l->t, *cursor, &snap, &l->name));
	if (rc || snap.deleting || !l->name.len)
		return rc ? rc : EAGAIN;
	*row = (struct cfs_volume_row){
		.info.snapshot.epoch = cfs_cpu_to_le64(*cursor),
		.info.snapshot.dir = cfs_cpu_to_le64(snap.dir),
		.info.snapshot.held_bytes = cfs_cpu_to_le64(snap.held_bytes),
		.info.snapshot.inodes = cfs_cpu_to_le64(snap.inodes),
		.info.snapshot.interval_s = cfs_cpu_to_le64(snap.seconds),
		.info.snapshot.taken_ns = cfs_cpu_to_le64(snap.time_ns),
	};
	row->flags = cfs_cpu_to_le32((snap.uid & CFS_SNAP_INCOMPLETE ? CFS_ROW_INCOMPLETE : 0) |
				     (snap.uid & CFS_SNAP_PROTECTED ? CFS_ROW_PROTECTED : 0) |
				     (snap.uid & CFS_SNAP_PARTIAL ? CFS_ROW_PARTIAL : 0));
	if (snap.uid & CFS_SNAP_COVERS && cfs_ms_is_covering(l->t, *cursor, &(uint64_t){ 0 }))
		row->flags |= cfs_cpu_to_le32(CFS_ROW_PARTIAL);
	return locate(l, snap.dir);
}

/* The cursor is the directory's number times CFS_DIR_SCHEDULES_MAX, plus the rule's position there. */
static int schedule_row(struct listing *l, uint64_t *cursor, struct cfs_volume_row *row)
{
	uint64_t dir = *cursor / CFS_DIR_SCHEDULES_MAX, seconds = 0;
	struct cfs_schedule rule;
	MDB_val v;
	int rc = cfs_ms_next_id(l->t, CFS_KEY_SCHEDULE, &dir, &v);

	if (rc)
		return rc;
	*cursor = cfs_max(*cursor, dir * CFS_DIR_SCHEDULES_MAX);
	for (uint64_t i = 0; !rc && i <= *cursor % CFS_DIR_SCHEDULES_MAX; i++) {
		seconds++;
		rc = cfs_ms_next_pair(l->t, CFS_KEY_SCHEDULE, dir, &seconds, &v);
	}
	if (!rc)
		rc = cfs_ms_schedule_decode(&v, &rule);
	if (rc)
		return rc == ENOENT ? EAGAIN : rc;
	*row = (struct cfs_volume_row){
		.info.schedule.id = cfs_cpu_to_le64(dir),
		.info.schedule.dir = cfs_cpu_to_le64(dir),
		.info.schedule.interval_s = cfs_cpu_to_le64(seconds),
		.info.schedule.keep = cfs_cpu_to_le64(rule.keep),
		.info.schedule.last_run_ns = cfs_cpu_to_le64(rule.last_ns),
	};
	row->flags = cfs_cpu_to_le32(rule.author == CFS_AUTHOR_ADMIN ? CFS_ROW_PROTECTED : 0);
	row->uid =
		cfs_cpu_to_le32(rule.author == CFS_AUTHOR_USER ? (uint32_t)rule.uid : UINT32_MAX);
	return locate(l, dir);
}

static bool lists_defaults(const struct listing *l)
{
	return l->call->action == CFS_QUERY_SETTINGS && l->call->args.settings.only_defaults == 1 &&
	       l->t->m->st.level >= CFS_LEVEL_6;
}

static int settings_row(struct listing *l, uint64_t *cursor, struct cfs_volume_row *row)
{
	struct cfs_dir_settings settings;
	MDB_val v;
	int rc = cfs_ms_next_id(l->t, lists_defaults(l) ? CFS_KEY_DEFAULTED : CFS_KEY_SETTINGS,
				cursor, &v);

	if (!rc)
		rc = cfs_ms_settings_get(l->t, *cursor, &settings);
	if (rc || (l->call->args.settings.only_top == 1 && *cursor != l->top.ino))
		return rc ? rc : ENOENT;
	*row = (struct cfs_volume_row){
		.info.settings.id = cfs_cpu_to_le64(*cursor),
		.info.settings.dir = cfs_cpu_to_le64(*cursor),
		.info.settings.default_bytes = cfs_cpu_to_le64(settings.default_bytes),
		.info.settings.default_inodes = cfs_cpu_to_le64(settings.default_inodes),
		.info.settings.policy = cfs_cpu_to_le64(settings.policy),
	};
	return locate(l, *cursor) ?: note_inherited(l, *cursor, row);
}

static int packed_row(struct listing *l, uint64_t *cursor, struct cfs_volume_row *row)
{
	MDB_val v;
	const int rc = cfs_ms_next_id(l->t, CFS_KEY_PACK_TREE, cursor, &v);

	*row = (struct cfs_volume_row){ .info.settings.id = cfs_cpu_to_le64(*cursor),
					.info.settings.dir = cfs_cpu_to_le64(*cursor) };
	return rc ?: locate(l, *cursor) ?: note_inherited(l, *cursor, row);
}

static int trash_row(struct listing *l, uint64_t *cursor, struct cfs_volume_row *row)
{
	const bool only_volumes = l->call->args.trash_list.only_volumes == 1;
	struct cfs_trash_entry e;
	int rc = cfs_ms_trash_next(l->t, l->top.volume, cursor, &e, &l->name);

	if (rc || (only_volumes && !S_ISDIR(e.mode)))
		return rc ?: EAGAIN;
	*row = (struct cfs_volume_row){ .info.trash_entry.id = cfs_cpu_to_le64(*cursor),
					.info.trash_entry.ino = cfs_cpu_to_le64(e.ino),
					.info.trash_entry.bytes = cfs_cpu_to_le64(e.bytes),
					.info.trash_entry.dir = cfs_cpu_to_le64(e.dir),
					.info.trash_entry.size = cfs_cpu_to_le64(e.size),
					.info.trash_entry.deleted_ns = cfs_cpu_to_le64(e.time_ns),
					.uid = cfs_cpu_to_le32((uint32_t)e.uid),
					.gid = cfs_cpu_to_le32((uint32_t)e.gid),
					.mode = cfs_cpu_to_le32((uint32_t)e.mode),
					.flags = cfs_cpu_to_le32(e.link ? CFS_ROW_LINK : 0) };
	rc = cfs_ms_trash_describe(l->t, l->call, &l->top, &e, row);
	const bool is_junction = cfs_le32_to_cpu(row->flags) & CFS_ROW_JUNCTION;

	if (!rc && only_volumes && !is_junction)
		return EAGAIN;
	if (cfs_le32_to_cpu(row->flags) & CFS_ROW_WITHHELD && !is_junction)
		l->name.len = 0;
	else if (!rc)
		rc = cfs_ms_dir_path(l->t, l->top.ino, e.dir, NULL, &l->path);
	return rc == ENOENT ? EAGAIN : rc;
}

/* NOLINTNEXTLINE(readability-non-const-parameter): all lists have this signature */
static int loss_row(struct listing *l, uint64_t *cursor, struct cfs_volume_row *row)
{
	return *cursor ? ENOENT : cfs_ms_trash_loss_row(l->t, l->call, &l->top, row);
}

/* NOLINTNEXTLINE(readability-non-const-parameter): all lists have this signature */
static int clone_row(struct listing *l, uint64_t *cursor, struct cfs_volume_row *row)
{
	struct cfs_tree_job job;
	struct cfs_dent top;
	int rc;

	if (*cursor)
		return ENOENT;
	rc = cfs_ms_clone_find(l->t, l->call, &job, &l->name);
	if (rc)
		return rc;
	*row = (struct cfs_volume_row){
		.info.clone.job = cfs_cpu_to_le64(l->call->args.clone.job),
		.info.clone.copied_bytes = cfs_cpu_to_le64(job.bytes),
		.info.clone.copied_inodes = cfs_cpu_to_le64(job.inodes),
		.info.clone.total_inodes = cfs_cpu_to_le64(job.total_inodes),
		.clone_state = cfs_cpu_to_le32((uint32_t)job.state),
		.status = cfs_cpu_to_le32((uint32_t)job.status),
	};
	if (job.state != CFS_CLONE_FAILED)
		l->name.len = 0;
	if (!l->name.len)
		return 0;
	rc = cfs_ms_dent_find(l->t, l->call->args.clone.job, CFS_CLONE_TOP,
			      sizeof(CFS_CLONE_TOP) - 1, &top);
	return cfs_ms_optional(rc ? rc : cfs_ms_dir_path(l->t, top.ino, job.to, NULL, &l->path));
}

static bool add_row(const struct listing *l, struct cfs_volume_row *row, struct cfs_ms_out *o)
{
	static const uint8_t zeros[8];
	const uint32_t path_len = (uint32_t)sizeof(l->path.bytes) - l->path.start;
	const size_t size = sizeof(*row) + path_len + l->name.len;

	if (o->len + cfs_align_up(size, 8) > CFS_ROWS_BYTES_MAX)
		return false;
	row->flags |= cfs_cpu_to_le32(l->path.truncated ? CFS_ROW_TRUNCATED : 0);
	row->path_len = cfs_cpu_to_le16((uint16_t)path_len);
	row->name_len = cfs_cpu_to_le16((uint16_t)l->name.len);
	cfs_ms_out_add(o, row, sizeof(*row));
	cfs_ms_out_add(o, l->path.bytes + l->path.start, path_len);
	cfs_ms_out_add(o, l->name.bytes, l->name.len);
	cfs_ms_out_add(o, zeros, -size & 7);
	return true;
}

static int descend(struct listing *l)
{
	switch (l->call->action) {
	case CFS_QUERY_VOLUMES:
		return cfs_ms_find_below(l->t, &l->top, CFS_BELOW_VOLUMES, &l->below);
	case CFS_QUERY_JUNCTIONS:
		return cfs_ms_find_below(l->t, &l->top, CFS_BELOW_JUNCTIONS, &l->below);
	case CFS_QUERY_SNAPSHOTS:
		return cfs_ms_find_below(l->t, &l->top, CFS_BELOW_SNAPSHOTS, &l->below);
	default:
		return E2BIG;
	}
}

/*
 * The last cursor that can have a row; may advance *cursor. A command lists each anchored volume
 * separately, so that must not scan the records of all the others.
 */
static uint64_t narrow(struct listing *l, uint64_t *cursor)
{
	const enum cfs_volume_action action = l->call->action;
	struct cfs_anchor anchor;
	struct cfs_totals total;

	if (action == CFS_QUERY_SETTINGS && l->call->args.settings.only_top == 1) {
		*cursor = cfs_max(*cursor, l->top.ino);
		return l->top.ino;
	}
	if (!l->top.ino || cfs_ms_tree_totals(l->t, &l->top, &total))
		return UINT64_MAX;
	l->one_volume = total.v[CFS_TOTAL_VOLUMES] % CFS_TOTAL_JUNCTION_UNIT ==
			!!(l->top.flags & CFS_IF_VOLUME);
	l->descended = descend(l) == 0;
	if ((action != CFS_QUERY_LIMITS && !lists_defaults(l)) || !cfs_ms_is_anchored(&l->top) ||
	    cfs_ms_anchor_get(l->t, &l->top, &anchor))
		return UINT64_MAX;
	*cursor = cfs_max(*cursor, anchor.first_limited);
	return anchor.last_limited;
}

static int list(struct listing *l, row_fn *next, struct cfs_ms_out *o)
{
	uint64_t cursor = l->call->args.list.cursor;
	const uint64_t last = narrow(l, &cursor);
	struct cfs_rows_rep rep = { .n = 0 };
	uint32_t n = 0;
	int rc = 0;

	cfs_ms_out_add(o, &rep, sizeof(rep));
	for (uint32_t left = SCAN_KEYS; left; left--, cursor++) {
		struct cfs_volume_row row = { 0 };

		l->path.start = sizeof(l->path.bytes);
		l->path.truncated = false;
		l->name.len = 0;
		rc = l->descended ? cfs_id_list_next(&l->below, &cursor) : 0;
		if (!rc)
			rc = cursor > last ? ENOENT : next(l, &cursor, &row);
		l->t->m->scanned++;
		if (rc == EAGAIN)
			continue;
		if (rc || !add_row(l, &row, o))
			break;
		n++;
	}
	if (rc < 0 || (next == clone_row && !n))
		return rc;
	rep.cursor = cfs_cpu_to_le64(rc == ENOENT ? 0 : cursor);
	rep.n = cfs_cpu_to_le32(n);
	memcpy(o->p, &rep, sizeof(rep));
	return 0;
}

uint64_t cfs_meta_scanned(const struct cfs_meta *m)
{
	return m->scanned;
}

static int totals(struct cfs_tx *t, const struct cfs_inode *dir, struct cfs_ms_out *o)
{
	const struct cfs_volumes_state *s = cfs_ms_volumes(t);
	const bool converting = s->converting == dir->ino, live = !cfs_ms_below_snapdir(t);
	struct cfs_volume volume = { 0 };
	enum cfs_snap_policy policy = CFS_SNAP_POLICY_INHERIT;
	struct cfs_totals_rep rep;
	uint32_t inherited = 0;
	struct cfs_dirsum sum = { 0 };
	const uint64_t *v = sum.total.v;
	int rc = dir->volume ? cfs_ms_dirsum_get(t, dir->ino, &sum, NULL) : 0;
	const uint64_t junctions = v[CFS_TOTAL_VOLUMES] / CFS_TOTAL_JUNCTION_UNIT;

	if (!rc && live)
		rc = cfs_ms_volume_get(t, dir->volume, &volume);
	if (!rc && live)
		rc = cfs_ms_snap_policy(t, dir->ino, &policy);
	if (!rc && live)
		rc = cfs_ms_inherited_flags(t, dir->ino, &inherited);
	/* A shard that has never logged an intent has had no junction. */
	const bool may_have_removed = live && v[CFS_TOTAL_TRASH_ENTRIES] &&
				      t->m->st.shards.last_intent && t->m->st.level >= CFS_LEVEL_6;
	const bool has_snapshots =
		live && (v[CFS_TOTAL_SNAPSHOT_DIRS] || dir->flags & CFS_IF_SNAPSHOTS);

	rep = (struct cfs_totals_rep){
		.bytes = cfs_cpu_to_le64(v[CFS_TOTAL_BYTES]),
		.files = cfs_cpu_to_le64(v[CFS_TOTAL_FILES]),
		.dirs = cfs_cpu_to_le64(v[CFS_TOTAL_DIRS]),
		.detached_bytes = cfs_cpu_to_le64(v[CFS_TOTAL_DETACHED_BYTES]),
		.detached_inodes = cfs_cpu_to_le64(v[CFS_TOTAL_DETACHED_INODES]),
		.trash_bytes = cfs_cpu_to_le64(v[CFS_TOTAL_TRASH_BYTES]),
		.trash_entries = cfs_cpu_to_le64(v[CFS_TOTAL_TRASH_ENTRIES]),
		.volumes =
			cfs_cpu_to_le64(v[CFS_TOTAL_VOLUMES] % CFS_TOTAL_JUNCTION_UNIT + junctions),
		.limit_bytes = cfs_cpu_to_le64(sum.limit_bytes),
		.limit_inodes = cfs_cpu_to_le64(sum.limit_inodes),
		.volume = cfs_cpu_to_le64(dir->volume),
		.trash_seconds = cfs_cpu_to_le64(volume.trash_seconds),
		.junctions = cfs_cpu_to_le64(live ? junctions : 0),
		.converted = cfs_cpu_to_le64(converting ? s->converted : 0),
		.flags = cfs_cpu_to_le64(
			(dir->volume == dir->ino && live ? CFS_TOTALS_VOLUME : 0) |
			(dir->flags & CFS_IF_AUTO_VOLUMES && live ? CFS_TOTALS_AUTO_VOLUMES : 0) |
			(dir->flags & CFS_IF_DEPTH_MASK && live ? CFS_TOTALS_SPREAD : 0) |
			(live ? cfs_ms_auto_depth(dir) << CFS_DEPTH_SHIFT : 0) |
			(cfs_ms_covers(t, dir) && live ? CFS_TOTALS_COVERS : 0) |
			(uint32_t)policy << CFS_TOTALS_POLICY_SHIFT |
			(converting ? CFS_TOTALS_CONVERTING : 0) | inherited |
			(live && dir->flags & CFS_IF_AUTO_VOLUMES && t->m->st.level >= CFS_LEVEL_6 ?
				 CFS_TOTALS_CLONES_VOLUMES :
				 0) |
			(may_have_removed ? CFS_TOTALS_MAY_HAVE_REMOVED : 0) |
			(has_snapshots ? 0 : CFS_TOTALS_NO_SNAPSHOTS) |
			(volume.nowsync ? CFS_TOTALS_NOWSYNC : 0) |
			(live && !cfs_ms_pack_applies(t, dir->ino) ? CFS_TOTALS_PACKED : 0) |
			(volume.trash_on ? CFS_TOTALS_TRASH_ON : 0)),
	};
	cfs_ms_out_add(o, &rep, sizeof(rep));
	return cfs_ms_optional(rc);
}

static int answer(struct cfs_tx *t, struct cfs_volume_call call, struct cfs_ms_out *o)
{
	static row_fn *const lists[] = {
		[CFS_QUERY_VOLUMES] = volume_row,      [CFS_QUERY_LIMITS] = limit_row,
		[CFS_QUERY_USERS] = owner_row,	       [CFS_QUERY_GROUPS] = owner_row,
		[CFS_QUERY_SNAPSHOTS] = snapshot_row,  [CFS_QUERY_SCHEDULES] = schedule_row,
		[CFS_QUERY_TRASH] = trash_row,	       [CFS_QUERY_CLONE] = clone_row,
		[CFS_QUERY_JUNCTIONS] = junction_row,  [CFS_QUERY_TRASH_TREE] = trash_row,
		[CFS_QUERY_TRASH_LOSS] = loss_row,     [CFS_QUERY_SETTINGS] = settings_row,
		[CFS_QUERY_PACKED] = packed_row,       [CFS_QUERY_SUBVOLUMES] = subvolume_row,
		[CFS_QUERY_REMOVED_TRASH] = trash_row, [CFS_QUERY_REMOVED_LOSS] = loss_row,
	};
	struct listing l = { .t = t, .call = &call };
	struct cfs_view view;
	int rc;

	if (call.action == CFS_QUERY_ROLLBACK)
		return cfs_ms_query_rollback(t, &call, o);
	if ((call.action >= CFS_QUERY_MIRRORS && call.action <= CFS_QUERY_MIRROR_PATH) ||
	    (call.action >= CFS_QUERY_MIRROR_STATUS && call.action <= CFS_QUERY_MIRROR_WRITER) ||
	    (call.action >= CFS_QUERY_MIRROR_INEXACT && call.action <= CFS_QUERY_MIRROR_SETTINGS)) {
		if (!call.caller.admin)
			return EPERM;
		return call.action == CFS_QUERY_MIRRORS ? list(&l, mirror_row, o) :
							  cfs_ms_query_mirror(t, &call, o);
	}
	if (call.action != CFS_QUERY_TOTALS) {
		if (call.action >= CFS_ARRAY_SIZE(lists) || !lists[call.action])
			return EINVAL;
		rc = cfs_ms_trash_top(t, &call, &l.top);
		return rc ? rc : list(&l, lists[call.action], o);
	}
	rc = cfs_ino_slot(call.ino) == CFS_SLOT_SNAPDIR ? EINVAL :
							  cfs_ms_view_enter(t, &call.ino, &view);
	if (!rc)
		rc = cfs_ms_inode_get(t, call.ino, &l.top);
	if (!rc)
		rc = cfs_ms_junction_error(&l.top);
	if (!rc)
		rc = S_ISDIR(l.top.mode) ? totals(t, &l.top, o) : ENOTDIR;
	cfs_ms_view_leave(t);
	return rc;
}

/* An agent asks every shard for a tree's members. An empty list deletes no replica. */
static bool may_have_members(struct cfs_tx *t)
{
	uint64_t root = 0;
	MDB_val v;

	return t->m->st.mirrors.ends || cfs_ms_next_id(t, CFS_KEY_MIRROR_TREE, &root, &v) != ENOENT;
}

/* A replica keeps what these say, or is deleted for it. A move then deletes the original, side 0. */
static bool needs_check(struct cfs_tx *t, const struct cfs_volume_call *call)
{
	struct cfs_meta_end end;

	switch (call->action) {
	case CFS_QUERY_MIRROR_DIFF:
	case CFS_QUERY_MIRROR_RANGES:
		return call->caller.admin;
	case CFS_QUERY_MIRROR_MEMBERS:
		return call->caller.admin && may_have_members(t);
	case CFS_QUERY_LIMITS:
	case CFS_QUERY_USERS:
	case CFS_QUERY_GROUPS:
	case CFS_QUERY_SCHEDULES:
	case CFS_QUERY_SETTINGS:
	case CFS_QUERY_PACKED:
	case CFS_QUERY_JUNCTIONS:
		return !cfs_ms_end_get(t, call->ino, &end) && end.extra.move && !end.m.side;
	default:
		return false;
	}
}

int cfs_ms_read_query(struct cfs_tx *t, const uint8_t *body, uint32_t len, struct cfs_ms_out *o)
{
	struct cfs_db *db = &t->m->db;
	struct cfs_volume_call call;
	int status, rc = cfs_ms_req_volume(body, len, &call) ?: cfs_ms_volumes_ready(t);

	if (rc)
		return rc;
	if (db->has_digest && needs_check(t, &call))
		cfs_ranges_begin_check(t, &db->ranges, db->digest + t->digest_change);
	rc = answer(t, call, o);
	status = cfs_ranges_end_check(t);
	if (status == -EUCLEAN)
		cfs_meta_suspect(t->m);
	if (status == -EAGAIN)
		return call.polls ? EINPROGRESS : CFS_E_GRACE;
	return status ?: rc;
}
