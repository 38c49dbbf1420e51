// SPDX-License-Identifier: MIT
/* range.c - see range.h. */
#include "server/leader/lease/range.h"

#include <sys/stat.h>

#include "base/limit.h"
#include "base/test_assert.h"

CFS_LIMIT(FILES_MAX, 256u, 1); /* each snapshot looks at all of them */
CFS_LIMIT(RANGES_OF_FILE_MAX, 16384u,
	  1); /* each grant and each uncached write looks at all of them */

struct range_file {
	struct cfs_hnode node;
	struct cfs_list link; /* in cfs_shard.range_list */
	struct cfs_list holders; /* never empty */
	struct cfs_list waiters; /* shard_op.wait_link; until no holder is being recalled */
	uint64_t ino;
	uint32_t n_ranges, n_recalled;
};

struct range_holder {
	struct cfs_list file_link, sess_link;
	struct range_file *file;
	struct shard_sess *sess;
	struct shard_hold *hold; /* NULL without a quota */
	uint64_t wanted_until_ns; /* a request that lacks the hold is being repeated */
	struct cfs_stride *ranges;
	uint32_t n_ranges;
	bool recalled;
};

static const struct cfs_stride whole_file = { .end = CFS_FILE_SIZE_MAX, .len = 1, .step = 1 };

/* ---- the table ---- */

static struct range_file *file_find(const struct cfs_shard *s, uint64_t ino)
{
	return cfs_htable_find(&s->range_files, ino, struct range_file, node);
}

bool range_is_held(const struct cfs_shard *s, uint64_t ino)
{
	return file_find(s, ino);
}

static struct range_holder *holder_find(const struct shard_sess *sess, uint64_t ino)
{
	struct cfs_list *pos;

	cfs_list_for_each(pos, &sess->ranges)
		if (cfs_list_entry(pos, struct range_holder, sess_link)->file->ino == ino)
			return cfs_list_entry(pos, struct range_holder, sess_link);
	return NULL;
}

static struct range_file *file_new(struct cfs_shard *s, uint64_t ino)
{
	struct range_file *f = calloc(1, sizeof(*f));

	if (!f)
		return NULL;
	f->ino = ino;
	cfs_list_init(&f->holders);
	cfs_list_init(&f->waiters);
	cfs_list_add_tail(&s->range_list, &f->link);
	cfs_htable_add(&s->range_files, &f->node, ino);
	return f;
}

static struct range_holder *holder_new(struct cfs_shard *s, struct shard_sess *sess, uint64_t ino)
{
	struct range_holder *h = calloc(1, sizeof(*h));
	struct range_file *f = file_find(s, ino);

	if (!h || (!f && !(f = file_new(s, ino)))) {
		free(h);
		return NULL;
	}
	h->file = f;
	h->sess = sess;
	cfs_list_add_tail(&f->holders, &h->file_link);
	cfs_list_add_tail(&sess->ranges, &h->sess_link);
	return h;
}

static void wake_waiters(struct cfs_shard *s, struct range_file *f)
{
	while (!cfs_list_empty(&f->waiters))
		request_wake(s, cfs_list_first(&f->waiters, struct shard_op, wait_link));
}

static void holder_free(struct cfs_shard *s, struct range_holder *h)
{
	struct range_file *f = h->file;

	f->n_recalled -= h->recalled;
	f->n_ranges -= h->n_ranges;
	s->n_ranges -= h->n_ranges;
	cfs_list_del(&h->file_link);
	cfs_list_del(&h->sess_link);
	s->range_quota->release(s, h->hold);
	free(h->ranges);
	free(h);
	if (!f->n_recalled)
		wake_waiters(s, f);
	if (!cfs_list_empty(&f->holders))
		return;
	cfs_list_del(&f->link);
	cfs_htable_del(&s->range_files, &f->node);
	free(f);
}

static bool add_range(struct cfs_shard *s, struct shard_sess *sess, uint64_t ino,
		      const struct cfs_stride *range)
{
	struct range_holder *h = holder_find(sess, ino);
	struct cfs_stride *ranges;

	if (!h && !(h = holder_new(s, sess, ino)))
		return false;
	ranges = realloc(h->ranges, (h->n_ranges + 1) * sizeof(*ranges));
	if (!ranges) {
		if (!h->n_ranges)
			holder_free(s, h);
		return false;
	}
	h->ranges = ranges;
	h->ranges[h->n_ranges++] = *range;
	h->file->n_ranges++;
	s->n_ranges++;
	return true;
}

void range_answered(struct cfs_shard *s, struct shard_sess *sess, uint64_t ino)
{
	struct range_holder *h = holder_find(sess, ino);
	struct cfs_lease_obj *obj = cfs_lease_obj(&s->leases, ino);

	CFS_ASSERT(h && h->recalled);
	if (obj && !obj->excl)
		cfs_lease_stay_contended(&s->leases, obj, s->now_ns);
	holder_free(s, h);
}

void range_returned(struct cfs_shard *s, struct shard_sess *sess, uint64_t ino)
{
	struct range_holder *h = range_is_held(s, ino) ? holder_find(sess, ino) : NULL;

	if (h && !h->recalled)
		holder_free(s, h);
}

bool range_is_held_by(const struct shard_sess *sess, uint64_t ino)
{
	return holder_find(sess, ino);
}

bool range_is_awaited(const struct cfs_shard *s, const struct shard_sess *sess, uint64_t ino)
{
	const struct range_holder *h = holder_find(sess, ino);

	return h && (s->now_ns < h->wanted_until_ns || !cfs_list_empty(&h->file->waiters));
}

struct shard_hold **range_hold(const struct shard_sess *sess, uint64_t ino)
{
	struct range_holder *h = holder_find(sess, ino);

	return h ? &h->hold : NULL;
}

void range_revoke(struct cfs_shard *s, struct shard_sess *sess, uint64_t ino)
{
	struct range_holder *h = holder_find(sess, ino);

	if (h)
		holder_free(s, h);
}

void range_wake_waiters(struct cfs_shard *s, const struct shard_sess *sess)
{
	struct cfs_list *pos;

	cfs_list_for_each(pos, &sess->ranges)
		wake_waiters(s, cfs_list_entry(pos, struct range_holder, sess_link)->file);
}

void range_drop_session(struct cfs_shard *s, struct shard_sess *sess)
{
	struct cfs_list *pos, *next;

	cfs_list_for_each_safe(pos, next, &sess->ranges)
		holder_free(s, cfs_list_entry(pos, struct range_holder, sess_link));
}

bool range_files_of(struct cfs_shard *s, struct shard_sess *sess,
		    bool (*fn)(struct cfs_shard *s, struct shard_sess *sess, uint64_t ino))
{
	struct cfs_list *pos;

	cfs_list_for_each(pos, &sess->ranges)
		if (!fn(s, sess, cfs_list_entry(pos, struct range_holder, sess_link)->file->ino))
			return false;
	return true;
}

/* ---- grants ---- */

/* Privileges would need a check before each write. */
static bool accepts_data(struct cfs_shard *s, uint64_t ino, const struct cfs_attr *attr)
{
	return !(cfs_le32_to_cpu(attr->flags) & (CFS_IF_INLINE | CFS_IF_IMMUTABLE | CFS_IF_CAPS)) &&
	       !(cfs_le32_to_cpu(attr->mode) & (S_ISUID | S_ISGID)) &&
	       cfs_le64_to_cpu(attr->size) > CFS_INLINE_MAX &&
	       !cfs_meta_is_read_only(s->p.meta, ino) && !barrier_covers(s, ino, false);
}

/* The requester may have given up a shared lease without saying so. */
static bool has_only_writers(struct cfs_shard *s, const struct shard_sess *sess, uint64_t ino)
{
	const struct cfs_lease_obj *obj = cfs_lease_obj(&s->leases, ino);
	const struct cfs_list *pos;

	if (!obj || obj->excl || (!cfs_lease_through(obj, s->now_ns) && !range_is_held(s, ino)) ||
	    open_queued(s, ino) || keys_busy_beyond_commits(s, ino))
		return false;
	cfs_list_for_each(pos, &obj->holders) {
		const struct cfs_lease *l = cfs_list_entry(pos, struct cfs_lease, obj_link);

		if (l->breaking || (l->mode && l->owner != &sess->leases))
			return false;
	}
	return true;
}

static bool has_capacity(const struct cfs_shard *s, const struct shard_sess *sess, uint64_t ino)
{
	const struct range_file *f = file_find(s, ino);
	const struct range_holder *h = holder_find(sess, ino);

	return s->n_ranges < SHARD_RANGES_MAX && (!h || h->n_ranges < CFS_RANGES_MAX) &&
	       (f ? f->n_ranges < RANGES_OF_FILE_MAX : s->range_files.n < FILES_MAX);
}

/* Ends a dense range before the first byte of another session. False if nothing is left of it. */
static bool avoid_others(const struct range_file *f, const struct shard_sess *sess,
			 struct cfs_stride *range)
{
	const struct cfs_list *pos;

	cfs_list_for_each(pos, &f->holders) {
		const struct range_holder *h = cfs_list_entry(pos, struct range_holder, file_link);

		for (uint32_t i = 0; h->sess != sess && i < h->n_ranges; i++)
			if (cfs_stride_is_dense(range))
				range->end = cfs_min(range->end,
						     cfs_stride_next(&h->ranges[i], range->off));
			else if (cfs_strides_meet(range, &h->ranges[i]))
				return false;
	}
	return range->off < range->end;
}

uint32_t range_check(struct cfs_shard *s, struct shard_sess *sess, uint64_t ino,
		     const struct cfs_attr *writable, struct cfs_stride *range)
{
	const struct range_file *f = file_find(s, ino);
	const struct cfs_lease *own = cfs_lease_get(&s->leases, &sess->leases, ino);

	if (range->off >= range->end || range->end > CFS_FILE_SIZE_MAX || !range->len ||
	    range->len > range->step || range->step > CFS_FILE_SIZE_MAX)
		return CFS_E_PROTO;
	/* This leader would not take the COMMITs of a late session. */
	if (!sess->leases_known || !own || !own->open || !writable ||
	    !accepts_data(s, ino, writable) || !has_only_writers(s, sess, ino) ||
	    !has_capacity(s, sess, ino) || (f && (f->n_recalled || !avoid_others(f, sess, range))))
		return EBUSY;
	return 0;
}

static bool meets_others(const struct range_file *f, const struct shard_sess *sess,
			 const struct cfs_stride *range)
{
	const struct cfs_list *pos;

	cfs_list_for_each(pos, &f->holders) {
		const struct range_holder *h = cfs_list_entry(pos, struct range_holder, file_link);

		for (uint32_t i = 0; h->sess != sess && i < h->n_ranges; i++)
			if (cfs_strides_meet(range, &h->ranges[i]))
				return true;
	}
	return false;
}

bool range_grant(struct cfs_shard *s, struct shard_sess *sess, uint64_t ino,
		 const struct cfs_stride *range)
{
	if (!add_range(s, sess, ino, range))
		return false;
	CFS_TEST_ASSERT(!meets_others(file_find(s, ino), sess, range));
	cfs_lease_lower(&s->leases, cfs_lease_get(&s->leases, &sess->leases, ino), CFS_LEASE_NONE,
			true);
	return true;
}

bool range_grant_whole(struct cfs_shard *s, struct shard_sess *sess, uint64_t ino)
{
	struct range_holder *h;

	if (s->n_ranges >= SHARD_RANGES_MAX || !add_range(s, sess, ino, &whole_file))
		return false;
	h = holder_find(sess, ino);
	if (!h->hold)
		h->hold = s->range_quota->presume(s, sess, ino);
	return true;
}

/* ---- recalls ---- */

static int recall_holder(struct cfs_shard *s, struct range_holder *h)
{
	const int rc = h->recalled ? 0 : break_ranges(s, h->sess, h->file->ino);

	h->file->n_recalled += !rc && !h->recalled;
	h->recalled = !rc;
	return rc;
}

void range_recall_hold(struct cfs_shard *s, const struct shard_sess *sess, uint64_t ino,
		       uint64_t wanted_until_ns)
{
	struct range_holder *h = holder_find(sess, ino);

	h->wanted_until_ns = cfs_max(h->wanted_until_ns, wanted_until_ns);
	(void)recall_holder(s, h); /* The request's next attempt repeats it. */
}

static int recall_file(struct cfs_shard *s, struct range_file *f)
{
	struct cfs_list *pos;
	int rc = 0;

	for (pos = f->holders.next; !rc && pos != &f->holders; pos = pos->next)
		rc = recall_holder(s, cfs_list_entry(pos, struct range_holder, file_link));
	return rc;
}

/* @rc: of the recalls. The request begins again when they are answered. */
static enum verdict await(struct cfs_shard *s, struct shard_op *op, struct range_file *f, int rc)
{
	if (rc)
		return VERDICT_RETRY;
	return f ? request_park(s, op, WAIT_RANGES, &f->waiters) : VERDICT_NEXT;
}

enum verdict range_recall(struct cfs_shard *s, struct shard_op *op, uint64_t ino)
{
	struct range_file *f = file_find(s, ino);

	return await(s, op, f, f ? recall_file(s, f) : 0);
}

static bool writes_into(const struct cfs_extent *extent, const struct range_holder *h)
{
	const uint64_t off = cfs_le64_to_cpu(extent->file_off);

	for (uint32_t i = 0; off < CFS_FILE_SIZE_MAX && i < h->n_ranges; i++)
		if (cfs_stride_next(&h->ranges[i], off) < off + cfs_le32_to_cpu(extent->len))
			return true;
	return false;
}

/* A client commits its own cached bytes before it writes them through. */
static enum verdict recall_for_item(struct cfs_shard *s, struct shard_op *op,
				    const struct shard_commit *c)
{
	const uint32_t flags = cfs_le32_to_cpu(c->item.flags);
	struct range_file *f = file_find(s, cfs_le64_to_cpu(c->item.ino));
	struct cfs_extent extent;
	struct cfs_list *pos;
	bool any = false;
	int rc = 0;

	if (!f || (flags & CFS_CI_WRITEBACK && op->sess && holder_find(op->sess, f->ino)))
		return VERDICT_NEXT;
	if (flags & (CFS_CI_INLINE | CFS_CI_APPEND | CFS_CI_PATCH) ||
	    cfs_le32_to_cpu(c->item.n_extents) != 1)
		return range_recall(s, op, f->ino);
	cfs_copy_elem(&extent, c->extents, 0);
	for (pos = f->holders.next; !rc && pos != &f->holders; pos = pos->next) {
		struct range_holder *h = cfs_list_entry(pos, struct range_holder, file_link);

		if (h->sess != op->sess && writes_into(&extent, h)) {
			rc = recall_holder(s, h);
			any = true;
		}
	}
	return await(s, op, any ? f : NULL, rc);
}

/* Does the request only give files other names? A replaced file, or one that replaces, needs its data. */
static bool only_names(const struct shard_op *op, const struct cfs_footprint *fp)
{
	if ((op->opcode != CFS_OP_RENAME && op->opcode != CFS_OP_LINK) || fp->victim)
		return false;
	for (unsigned i = 0; i < fp->n_breaks; i++)
		if (fp->breaks[i].flags & CFS_BRK_DATA)
			return false;
	return true;
}

enum verdict range_recall_footprint(struct cfs_shard *s, struct shard_op *op,
				    const struct cfs_footprint *fp)
{
	enum verdict verdict = VERDICT_NEXT;
	struct shard_commit c;

	if (!s->range_files.n || only_names(op, fp))
		return VERDICT_NEXT;
	if (op->opcode == CFS_OP_COMMIT) {
		for (commit_first(&c, op); !verdict && commit_next(&c);)
			verdict = recall_for_item(s, op, &c);
		return verdict;
	}
	for (unsigned i = 0; i < fp->n_keys && !verdict; i++)
		if (!fp->keys[i].name_hash)
			verdict = range_recall(s, op, fp->keys[i].ino);
	return verdict;
}

static bool is_spared(struct shard_op *op, const struct range_file *f)
{
	const struct cfs_list *pos;

	cfs_list_for_each(pos, &f->holders)
		if (revoke_spares(op, cfs_list_entry(pos, struct range_holder, file_link)->sess))
			return true;
	return false;
}

enum verdict range_recall_below(struct cfs_shard *s, struct shard_op *op,
				const struct shard_barrier *b)
{
	struct range_file *last = NULL;
	int rc = 0;

	for (struct cfs_list *pos = s->range_list.next; !rc && pos != &s->range_list;
	     pos = pos->next) {
		struct range_file *f = cfs_list_entry(pos, struct range_file, link);

		if (barrier_includes(b, f->ino) && !is_spared(op, f)) {
			rc = recall_file(s, f);
			last = f;
		}
	}
	return await(s, op, last, rc);
}

static const struct shard_sess *recalled_holder(const struct range_file *f)
{
	struct cfs_list *pos;

	cfs_list_for_each(pos, &f->holders)
		if (cfs_list_entry(pos, struct range_holder, file_link)->recalled)
			return cfs_list_entry(pos, struct range_holder, file_link)->sess;
	return NULL;
}

const struct shard_sess *range_blocker(const struct cfs_shard *s, const struct shard_op *op,
				       uint64_t *ret_ino)
{
	struct cfs_list *file, *waiter;

	cfs_list_for_each(file, &s->range_list) {
		const struct range_file *f = cfs_list_entry(file, struct range_file, link);

		cfs_list_for_each(waiter, &f->waiters) {
			if (waiter == &op->wait_link) {
				*ret_ino = f->ino;
				return recalled_holder(f);
			}
		}
	}
	return NULL;
}
