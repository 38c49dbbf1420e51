// SPDX-License-Identifier: MIT
/* limits.c - sets and finds quotas. The leader enforces them at admission (admit/quota.c). */
#include "server/meta/volume/slices_i.h"

/* A limit on bytes alone also bounds the metadata of empty files. */
#define BYTES_PER_INODE 1024u
#define IMPLIED_INODES_MIN 16384u

static bool has_limit(const struct cfs_usage *usage)
{
	return usage->limit_bytes || usage->limit_inodes;
}

struct cfs_limit cfs_ms_dir_limit(uint64_t dir, const struct cfs_dirsum *sum)
{
	const uint64_t *v = sum->total.v;
	const struct cfs_amount here = cfs_totals_usage(&sum->total);

	return (struct cfs_limit){
		.kind = CFS_LIMIT_DIR,
		.id = dir,
		.usage = { .bytes = here.v[CFS_MEASURE_BYTES],
			   .inodes = here.v[CFS_MEASURE_INODES],
			   .limit_bytes = sum->limit_bytes,
			   .limit_inodes = sum->limit_inodes },
		.changing = v[CFS_TOTAL_DETACHED_INODES],
		.spans = v[CFS_TOTAL_VOLUMES] >= CFS_TOTAL_JUNCTION_UNIT,
		.here = here,
	};
}

static void add_span(struct cfs_limit *limit, const struct cfs_quota_span *span)
{
	struct cfs_amount whole;

	cfs_amount_add(&limit->here, &span->used, 1);
	whole = limit->here;
	cfs_amount_add(&whole, &span->used_by_borrowers, 1);
	cfs_amount_add(&whole, &span->slice.elsewhere, 1);
	limit->usage.bytes = whole.v[CFS_MEASURE_BYTES];
	limit->usage.inodes = whole.v[CFS_MEASURE_INODES];
	limit->changing |= span->detached != 0;
	limit->spans |= span->volumes || span->loans;
}

int cfs_ms_span_complete(struct cfs_tx *t, struct cfs_limit *limit)
{
	const struct cfs_state *st = &t->m->st;
	struct cfs_quota_span span;
	int rc;

	if (st->level < CFS_LEVEL_5 || (!st->shards.junctions && !st->has_enrolled))
		return 0;
	rc = cfs_ms_span_get(t, limit->id, &span);
	if (!rc)
		add_span(limit, &span);
	return cfs_ms_optional(rc);
}

int cfs_ms_quota(struct cfs_tx *t, uint64_t dir, struct cfs_limit *ret,
		 struct cfs_quota_span *ret_span)
{
	const struct cfs_slice *slice = &ret_span->slice;
	const bool is_home = cfs_shard_of(dir) == t->m->shard;
	struct cfs_dirsum sum = { 0 };
	int rc = cfs_ms_optional(cfs_ms_span_get(t, dir, ret_span));

	if (!rc && is_home)
		rc = cfs_ms_optional(cfs_ms_dirsum_get(t, dir, &sum, NULL));
	if (rc)
		return rc;
	*ret = cfs_ms_dir_limit(dir, &sum);
	add_span(ret, ret_span);
	if (is_home)
		return 0;
	ret->borrowed = true;
	ret->slice = slice->amount;
	ret->usage.limit_bytes = slice->limit.v[CFS_MEASURE_BYTES];
	ret->usage.limit_inodes = slice->limit.v[CFS_MEASURE_INODES];
	return 0;
}

static void imply_inodes(const struct cfs_tx *t, struct cfs_usage *usage)
{
	if (usage->limit_bytes && !usage->limit_inodes && cfs_ms_level_3(t))
		usage->limit_inodes =
			cfs_max(usage->limit_bytes / BYTES_PER_INODE, (uint64_t)IMPLIED_INODES_MIN);
}

int cfs_meta_quota(struct cfs_meta *m, uint64_t dir, struct cfs_limit *ret,
		   struct cfs_quota_span *ret_span)
{
	struct cfs_tx *t;
	int rc = cfs_ms_state_rd(m, &t);

	if (!rc)
		rc = cfs_ms_quota(t, dir, ret, ret_span);
	if (!rc)
		imply_inodes(t, &ret->usage);
	return rc;
}

static void collect(const struct cfs_tx *t, struct cfs_limit *limit, struct cfs_limit *ret,
		    unsigned max, unsigned *n)
{
	imply_inodes(t, &limit->usage);
	if ((*n)++ < max)
		ret[*n - 1] = *limit;
}

/* One without a limit counts too, because no barrier reaches this volume if it gets one again. */
static int collect_enrolled(struct cfs_tx *t, uint64_t root, struct cfs_limit *ret, unsigned max,
			    unsigned *n)
{
	struct cfs_quota_list list;
	struct cfs_limit limit;
	struct cfs_quota_span span;
	int rc = cfs_ms_enrolled_get(t, root, &list);

	for (uint32_t i = 0; !rc && i < list.n; i++) {
		rc = cfs_ms_quota(t, cfs_le64_to_cpu(list.dirs[i]), &limit, &span);
		if (!rc)
			collect(t, &limit, ret, max, n);
	}
	return rc;
}

int cfs_ms_limits(struct cfs_tx *t, const struct cfs_account *account, struct cfs_limit *ret,
		  unsigned max, unsigned *ret_n)
{
	struct cfs_dirsum sum = { .up = account->dir };
	struct cfs_limit limit;
	struct cfs_key k;
	int rc = 0;

	*ret_n = 0;
	if (!cfs_meta_has_limits(t->m))
		return 0;
	for (uint32_t left = CFS_DEPTH_MAX; !rc && sum.up; left--) {
		const uint64_t dir = sum.up;

		rc = left ? cfs_ms_optional(cfs_ms_dirsum_get(t, dir, &sum, NULL)) : -EUCLEAN;
		limit = cfs_ms_dir_limit(dir, &sum);
		if (!rc && has_limit(&limit.usage)) {
			rc = cfs_ms_span_complete(t, &limit);
			collect(t, &limit, ret, max, ret_n);
		}
		if (!rc && sum.up == CFS_DIR_ANCHORS)
			rc = collect_enrolled(t, dir, ret, max, ret_n);
	}
	for (enum cfs_limit_kind kind = CFS_LIMIT_USER; !rc && kind <= CFS_LIMIT_GROUP; kind++) {
		limit = (struct cfs_limit){ .kind = kind,
					    .volume = account->volume,
					    .id = kind == CFS_LIMIT_USER ? account->uid :
									   account->gid };
		cfs_ms_usage_key(&k, limit.volume, kind, limit.id);
		rc = cfs_ms_usage_get(t, &k, &limit.usage);
		if (!rc && has_limit(&limit.usage) && cfs_ms_volumes(t)->jobs) {
			rc = cfs_ms_optional(cfs_ms_dirsum_get(t, limit.volume, &sum, NULL));
			limit.changing = sum.total.v[CFS_TOTAL_DETACHED_INODES];
		}
		if (has_limit(&limit.usage))
			collect(t, &limit, ret, max, ret_n);
	}
	return rc;
}

int cfs_meta_limits(struct cfs_meta *m, const struct cfs_account *account, struct cfs_limit *ret,
		    unsigned max)
{
	struct cfs_tx *t;
	unsigned n = 0;
	int rc = cfs_ms_state_rd(m, &t);

	if (!rc)
		rc = cfs_ms_limits(t, account, ret, max, &n);
	return rc ? rc : (int)n;
}

bool cfs_ms_chown_is_limited(struct cfs_tx *t, const struct cfs_setattr_req *req,
			     const struct cfs_inode *in, struct cfs_account *ret)
{
	const uint32_t valid = cfs_le32_to_cpu(req->valid);
	const uint32_t uid = cfs_le32_to_cpu(req->uid), gid = cfs_le32_to_cpu(req->gid);
	unsigned n = 0;

	*ret = (struct cfs_account){
		.volume = in->volume,
		.uid = valid & CFS_SA_UID && uid != in->uid ? uid : CFS_NO_OWNER,
		.gid = valid & CFS_SA_GID && gid != in->gid ? gid : CFS_NO_OWNER,
	};
	return valid & (CFS_SA_UID | CFS_SA_GID) && !cfs_ms_limits(t, ret, NULL, 0, &n) && n;
}

/* ---- setting ---- */

/* Return: by how much the number of limits changes. */
static int change(const struct cfs_limit_args *args, struct cfs_usage *usage)
{
	const bool had = has_limit(usage);

	if (args->bytes != CFS_LIMIT_KEEP)
		usage->limit_bytes = args->bytes;
	if (args->inodes != CFS_LIMIT_KEEP)
		usage->limit_inodes = args->inodes;
	return has_limit(usage) - had;
}

int cfs_ms_limit_dir(struct cfs_tx *t, uint64_t dir, const struct cfs_limit_args *limit)
{
	struct cfs_dirsum sum;
	struct cfs_usage usage;
	struct cfs_tail name;
	struct cfs_key k;
	int more, rc = cfs_ms_dirsum_get(t, dir, &sum, &name);

	usage = cfs_ms_dir_limit(dir, &sum).usage;
	if (rc || (!has_limit(&usage) && !limit->bytes && !limit->inodes))
		return cfs_ms_optional(rc);
	more = change(limit, &usage);
	if (more > 0 && cfs_ms_dir_limit(dir, &sum).spans && t->m->st.level < CFS_LEVEL_5)
		return EXDEV;
	sum.limit_bytes = usage.limit_bytes;
	sum.limit_inodes = usage.limit_inodes;
	cfs_ms_volumes(t)->limits += (uint64_t)more;
	cfs_key_u64(&k, CFS_KEY_LIMITED, dir);
	if (more)
		rc = more > 0 ? cfs_ms_db_put(t, &k, "", 0) : cfs_ms_db_del(t, &k);
	if (!rc && more > 0)
		rc = cfs_ms_anchor_note_limit(t, dir);
	return rc ? rc : cfs_ms_dirsum_put(t, dir, &sum, &name);
}

int cfs_ms_limit_new_volume(struct cfs_tx *t, uint64_t root, const struct cfs_dir_settings *parent)
{
	const struct cfs_limit_args limit = { .bytes = parent->default_bytes,
					      .inodes = parent->default_inodes };

	return cfs_ms_limit_dir(t, root, &limit);
}

static int limit_owner(struct cfs_tx *t, const struct cfs_volume_call *call, uint64_t root,
		       const struct cfs_key *k)
{
	struct cfs_volume volume;
	struct cfs_usage usage;
	int more, rc = cfs_ms_required(cfs_ms_volume_get(t, root, &volume));

	if (!rc)
		rc = cfs_ms_usage_get(t, k, &usage);
	if (rc)
		return rc;
	more = change(&call->args.limit, &usage);
	if (more > 0 && volume.owner_limits >= CFS_OWNER_LIMITS_MAX)
		return EMLINK;
	volume.owner_limits += (uint64_t)more;
	cfs_ms_volumes(t)->limits += (uint64_t)more;
	rc = cfs_ms_usage_put(t, k, &usage);
	return rc ? rc : cfs_ms_volume_put(t, root, &volume);
}

static void owner_key(struct cfs_key *k, const struct cfs_volume_call *call)
{
	cfs_ms_usage_key(k, call->ino,
			 call->action == CFS_CONTROL_LIMIT_USER ? CFS_LIMIT_USER : CFS_LIMIT_GROUP,
			 call->args.limit.owner);
}

static bool is_tighter(uint64_t limit, uint64_t old)
{
	return limit && limit != CFS_LIMIT_KEEP && (!old || limit < old);
}

bool cfs_ms_limit_tightens(struct cfs_tx *t, const struct cfs_volume_call *call)
{
	struct cfs_dirsum sum;
	struct cfs_usage old;
	struct cfs_key k;

	if (call->action == CFS_CONTROL_LIMIT_DIR) {
		if (cfs_ms_dirsum_get(t, call->ino, &sum, NULL))
			return true;
		old = cfs_ms_dir_limit(call->ino, &sum).usage;
	} else {
		owner_key(&k, call);
		if (cfs_ms_usage_get(t, &k, &old))
			return true;
	}
	return is_tighter(call->args.limit.bytes, old.limit_bytes) ||
	       is_tighter(call->args.limit.inodes, old.limit_inodes);
}

/* What the leader has to do about the volumes behind the directory's junctions. */
static int describe_change(struct cfs_tx *t, const struct cfs_volume_call *call,
			   struct cfs_limit_result *ret)
{
	const bool only_waits = call->args.limit.bytes == CFS_LIMIT_KEEP &&
				call->args.limit.inodes == CFS_LIMIT_KEEP;
	struct cfs_limit limit;
	struct cfs_quota_span span;
	struct cfs_usage old;
	bool tightens;
	int more, rc;

	if (t->m->st.level < CFS_LEVEL_5)
		return 0;
	rc = cfs_ms_quota(t, call->ino, &limit, &span);
	if (rc || !limit.spans)
		return rc;
	old = limit.usage;
	more = change(&call->args.limit, &limit.usage);
	imply_inodes(t, &old);
	imply_inodes(t, &limit.usage);
	tightens = is_tighter(limit.usage.limit_bytes, old.limit_bytes) ||
		   is_tighter(limit.usage.limit_inodes, old.limit_inodes);
	ret->enrols = cfs_cpu_to_le64(more || only_waits);
	ret->awaited = cfs_cpu_to_le64(tightens || only_waits);
	return 0;
}

int cfs_ms_control_limit(struct cfs_tx *t, const struct cfs_volume_call *call,
			 struct cfs_inode *dir, union cfs_control_rep *rep)
{
	const struct cfs_limit_args *limit = &call->args.limit;
	struct cfs_key k;

	if (call->action == CFS_CONTROL_LIMIT_DIR)
		return describe_change(t, call, &rep->limit) ?:
							       cfs_ms_limit_dir(t, dir->ino, limit);
	if (dir->volume != dir->ino || call->args.limit.owner > UINT32_MAX)
		return EINVAL;
	if (cfs_ms_volumes(t)->converting == dir->ino)
		return EBUSY;
	owner_key(&k, call);
	return limit_owner(t, call, dir->ino, &k);
}

int cfs_ms_limits_drop(struct cfs_tx *t, const struct cfs_inode *dir)
{
	const struct cfs_volume_call none = { .args.limit.bytes = 0 };
	struct cfs_key k;
	MDB_val key, v;
	int rc = cfs_ms_volumes(t)->limits ? cfs_ms_limit_dir(t, dir->ino, &none.args.limit) : 0;

	if (rc || !(dir->flags & CFS_IF_VOLUME))
		return rc;
	cfs_ms_usage_key(&k, dir->ino, CFS_LIMIT_DIR, 0);
	while (!rc && !(rc = cfs_ms_db_seek(t, &k, CFS_KEY_ID_LEN, &key, &v))) {
		if (key.mv_size > k.len)
			return -EUCLEAN;
		k.len = 0;
		cfs_key_add_bytes(&k, key.mv_data, key.mv_size);
		rc = limit_owner(t, &none, dir->ino, &k);
		cfs_key_add_u8(&k, 0);
	}
	return cfs_ms_optional(rc);
}
