// SPDX-License-Identifier: MIT
/*
 * barrier.c - recalls many leases for one request, in bounded rounds.
 *
 * A barrier first recalls the delegations below its inode, because their intents create files with
 * dirty data, and the range leases. Then `cache=cto` clients collect what their kernels have written. At last it lowers the
 * exclusive file leases that exist by that time. It runs before the request takes any key, and a new
 * leader repeats it when the client repeats the request.
 *
 * A cut or a freeze must leave no writer. Exclusive leases are listed in the order of their grants, so
 * it catches up with the new ones in laps, and withholds further ones only during the last.
 *
 * A rename or link could bring in dirty data behind its back. Those that cross the boundary of its
 * tree are therefore refused, and if one is already on its way to the log, it covers the whole volume.
 * A cut admits them until its first lap ends, which may take long, and then starts again.
 */
#include "base/limit.h"
#include "server/leader/volume/junction.h"
#include "server/meta/cover/cover.h"
#include "server/meta/rollback/rollback.h"

CFS_LIMIT(ROUND_SCAN, 1024u, 1);
CFS_LIMIT(ROUND_SKIPS, 16384u, 1); /* leases that are known to be in another volume */
CFS_LIMIT(ROUND_RECALLS, 128u, 1);
CFS_LIMIT(LAPS_MAX, 4u, 1); /* before the last one */
#define COVER_LEASES 3u /* lease times from the request for a cover to its last cut */
#define SHORT_LAP_NS (50 * CFS_NSEC_PER_MSEC) /* has left little to catch up with */

/* ---- its tree ---- */

static uint64_t volume_of(struct cfs_shard *s, uint64_t ino)
{
	struct cfs_demand d;

	return cfs_meta_volumes(s->p.meta)->converting || !cfs_meta_account(s->p.meta, ino, &d) ||
			       !d.account.volume ?
		       CFS_INO_ROOT :
		       d.account.volume;
}

/* Both bodies begin with where the inode is, and the directory that it goes to. */
_Static_assert(offsetof(struct cfs_rename_req, new_dir) == sizeof(cfs_le64) &&
		       offsetof(struct cfs_link_req, dir) == sizeof(cfs_le64),
	       "the second field");

static uint64_t move_source(const struct shard_op *op)
{
	return cfs_get_le64(op->body);
}

static uint64_t move_target(const struct shard_op *op)
{
	return cfs_get_le64((const uint8_t *)op->body + sizeof(cfs_le64));
}

/* In either direction, since an exchange moves both ways. */
static bool crosses(const struct shard_barrier *b, const struct shard_op *move)
{
	struct cfs_meta *m = b->shard->p.meta;

	return b->top && cfs_meta_is_below(m, move_source(move), b->top, false) !=
				 cfs_meta_is_below(m, move_target(move), b->top, false);
}

static bool is_being_crossed(const struct shard_barrier *b)
{
	struct cfs_list *pos;

	cfs_list_for_each(pos, &b->shard->moves)
		if (crosses(b, cfs_list_entry(pos, struct shard_op, move_link)))
			return true;
	return false;
}

static void cover_moves(struct shard_barrier *b)
{
	if (is_being_crossed(b))
		b->top = volume_of(b->shard, b->top);
}

uint32_t barrier_admit(struct cfs_shard *s, struct shard_op *op)
{
	struct cfs_list *pos;

	if ((op->opcode != CFS_OP_RENAME && op->opcode != CFS_OP_LINK &&
	     op->opcode != CFS_LOG_ROLLBACK) ||
	    op->len < 2 * sizeof(cfs_le64) || move_source(op) == move_target(op))
		return 0;
	cfs_list_for_each(pos, &s->barriers) {
		struct shard_barrier *b = cfs_list_entry(pos, struct shard_barrier, link);

		if (!crosses(b, op))
			continue;
		if (!b->admits_moves)
			return CFS_E_GRACE;
		b->disturbed = true;
	}
	cfs_list_add_tail(&s->moves, &op->move_link);
	return 0;
}

/* ---- passes ---- */

static struct cfs_list *list_of(const struct shard_barrier *b)
{
	struct cfs_leases *leases = &b->shard->leases;

	return b->pass == PASS_DELEGATIONS ? &leases->delegated :
	       b->pass == PASS_VIEWS	   ? &leases->viewed[b->slot] :
					     &leases->written;
}

/* Recalls can lead to further delegations, so that pass has no end marker. */
void barrier_enter(struct shard_barrier *b, enum barrier_pass pass)
{
	cfs_list_del(&b->cursor.kind_link);
	cfs_list_del(&b->end.kind_link);
	b->pass = pass;
	b->lap_ns = b->shard->now_ns;
	if (pass >= PASS_OUTDATED)
		return;
	cfs_list_add_head(list_of(b), &b->cursor.kind_link);
	if (pass != PASS_DELEGATIONS)
		cfs_list_add_tail(list_of(b), &b->end.kind_link);
}

void barrier_next_lap(struct shard_barrier *b)
{
	b->pass = PASS_FILES;
	b->lap_ns = b->shard->now_ns;
	cfs_list_del(&b->end.kind_link);
	cfs_list_add_tail(list_of(b), &b->end.kind_link);
}

static void end_lap(struct shard_barrier *b)
{
	const bool catches_up =
		!b->closed && (b->kind == CFS_BARRIER_CUT || b->kind == CFS_BARRIER_FREEZE);

	b->admits_moves = false;
	if (b->disturbed) {
		b->disturbed = false;
		cover_moves(b);
		barrier_enter(b, PASS_DELEGATIONS);
	} else if (!catches_up) {
		barrier_enter(b, b->lossless ? PASS_WRITERS : PASS_DONE);
	} else if (++b->laps < LAPS_MAX && b->shard->now_ns - b->lap_ns > SHORT_LAP_NS) {
		barrier_next_lap(b);
	} else if (b->kind == CFS_BARRIER_CUT) {
		b->pass = PASS_READY;
	} else {
		b->closed = true;
		barrier_next_lap(b);
	}
}

static struct shard_barrier *begin(struct cfs_shard *s, struct shard_op *op, enum barrier_pass pass)
{
	struct shard_barrier *b = calloc(1, sizeof(*b));

	if (!b)
		return NULL;
	b->shard = s;
	b->op = op;
	cfs_list_init(&b->cursor.kind_link);
	cfs_list_init(&b->end.kind_link);
	cfs_list_add_tail(&s->barriers, &b->link);
	barrier_enter(b, pass);
	op->barrier = b;
	return b;
}

void barrier_end(struct shard_op *op)
{
	cfs_list_del(&op->move_link);
	if (!op->barrier)
		return;
	cut_resume(op->barrier);
	barrier_enter(op->barrier, PASS_DONE);
	cfs_list_del(&op->barrier->link);
	free(op->barrier);
	op->barrier = NULL;
}

void barrier_note_open(struct cfs_shard *s, uint64_t ino)
{
	struct cfs_lease_obj *obj = cfs_lease_obj(&s->leases, ino);

	if (obj && !obj->dir && !cfs_ino_is_view(ino)) {
		obj->collected = true;
		cfs_lease_note_written(&s->leases, obj);
	}
}

static int recall(struct cfs_shard *s, struct shard_op *op, unsigned item,
		  struct cfs_lease_obj *obj, unsigned *recalls)
{
	struct shard_barrier *b = op->barrier;
	const bool to_collectors = b->pass == PASS_COLLECT || b->pass == PASS_WRITERS;
	struct cfs_fp_break what = { .ino = obj->ino,
				     .governor = obj->ino,
				     .flags = CFS_BRK_DATA,
				     .to_mode = CFS_LEASE_SHARED };

	if (b->pass == PASS_VIEWS) {
		const uint64_t epoch = cfs_meta_epoch_of(s->p.meta, obj->ino);

		if ((epoch && epoch != b->epoch) || cfs_list_empty(&obj->holders))
			return 0;
		/* No later snapshot can have an inode that is gone, so that need not keep the slot. */
		b->found |= epoch != 0;
		what.to_mode = CFS_LEASE_NONE;
		if (obj->dir)
			what = (struct cfs_fp_break){ .dir = obj->ino, .flags = CFS_BRK_DIR };
	} else if (!(to_collectors ? cfs_lease_may_hide_writes(obj) : obj->excl != NULL) ||
		   !barrier_includes(b, obj->ino) || revoke_spares_lease(op, obj->excl)) {
		return 0;
	} else if (b->kind != CFS_BARRIER_POLICY) {
		what.flags |= CFS_BRK_DRAIN;
	}
	++*recalls;
	if (b->pass == PASS_COLLECT)
		return break_collectors(s, op, item, obj, CFS_BRK_COLLECT);
	if (b->pass == PASS_WRITERS)
		return break_collectors(s, op, item, obj, CFS_BRK_WRITERS | CFS_BRK_DATA);
	return b->pass == PASS_DELEGATIONS ? break_delegation(s, op, obj->excl) :
					     break_item(s, op, item, &what);
}

/* The only volume that the barrier covers, or 0. Volumes change only during a conversion. */
static uint64_t sole_volume(const struct shard_barrier *b)
{
	struct cfs_meta *m = b->shard->p.meta;

	return b->kind == CFS_BARRIER_CUT && b->top && !cfs_meta_volumes(m)->converting ?
		       cfs_meta_volume_of(m, b->top) :
		       0;
}

/* The record in which the object's volume is noted; NULL for a marker. */
static struct cfs_lease *first_holder(const struct cfs_lease_obj *obj)
{
	return obj->ino && !cfs_list_empty(&obj->holders) ?
		       cfs_list_first(&obj->holders, struct cfs_lease, obj_link) :
		       NULL;
}

static void note_volume(struct cfs_shard *s, const struct cfs_lease_obj *obj)
{
	struct cfs_lease *l = first_holder(obj);
	const uint64_t volume = l && l->conversions != s->leases.conversions ?
					cfs_meta_volume_of(s->p.meta, obj->ino) :
					0;

	if (!volume)
		return;
	l->volume_hash = (uint32_t)cfs_hash_u64(volume);
	l->conversions = s->leases.conversions;
}

/* A round over thousands of homes must not look up every lease for each. False if *skips ran out. */
static bool skip_other_volumes(struct shard_barrier *b, uint64_t volume, unsigned *skips)
{
	struct cfs_list *const end = list_of(b), *last = &b->cursor.kind_link;
	const uint32_t hash = (uint32_t)cfs_hash_u64(volume);

	for (; *skips && last->next != end; --*skips, last = last->next) {
		const struct cfs_lease *l =
			first_holder(cfs_list_entry(last->next, struct cfs_lease_obj, kind_link));

		if (!l || l->conversions != b->shard->leases.conversions || l->volume_hash == hash)
			break;
	}
	if (last != &b->cursor.kind_link) {
		cfs_list_del(&b->cursor.kind_link);
		cfs_list_add_head(last, &b->cursor.kind_link);
	}
	return *skips;
}

/* Ends a pass only when all its recalls have been answered. */
static int run_round(struct cfs_shard *s, struct shard_op *op)
{
	struct shard_barrier *b = op->barrier;
	const uint64_t volume = sole_volume(b);
	unsigned scanned = 0, recalls = 0, skips = ROUND_SKIPS;
	int rc = 0;

	while (!rc && b->pass < PASS_READY && scanned < ROUND_SCAN && recalls < ROUND_RECALLS) {
		struct cfs_lease_obj *obj;
		struct cfs_list *next;

		if (volume && !skip_other_volumes(b, volume, &skips))
			break;
		next = b->cursor.kind_link.next;
		obj = cfs_list_entry(next, struct cfs_lease_obj, kind_link);
		if (next == list_of(b) || obj == &b->end) {
			if (op->pending)
				break;
			if (b->pass == PASS_FILES)
				end_lap(b);
			else
				barrier_enter(b, b->pass < PASS_FILES ? b->pass + 1 : PASS_DONE);
			continue;
		}
		cfs_list_del(&b->cursor.kind_link);
		cfs_list_add_head(next, &b->cursor.kind_link);
		if (volume)
			note_volume(s, obj);
		/* If markers counted, barriers could spend all their rounds on passing each other. */
		if (obj->ino)
			rc = recall(s, op, scanned++, obj, &recalls);
	}
	break_send_built(s, op);
	return rc;
}

static int recall_outdated(struct cfs_shard *s, struct shard_op *op)
{
	struct shard_barrier *b = op->barrier;
	struct cfs_fp_break items[ROUND_RECALLS_FULL];
	const int n = cfs_meta_outdated(s->p.meta, b->top, &b->next_ino, items, ROUND_RECALLS);
	int rc = cfs_min(n, 0);

	for (int i = 0; !rc && i < n; i++)
		rc = break_item(s, op, (unsigned)i, &items[i]);
	break_send_built(s, op);
	if (b->next_ino == UINT64_MAX && !op->pending)
		barrier_enter(b, PASS_DONE);
	return rc;
}

enum verdict barrier_advance(struct shard_barrier *b)
{
	struct cfs_shard *s = b->shard;
	struct shard_op *op = b->op;

	if (b->pass >= PASS_READY)
		return VERDICT_NEXT;
	op->reach = CFS_REACH_ALL;
	if (b->pass == PASS_OUTDATED ? recall_outdated(s, op) : run_round(s, op))
		return VERDICT_RETRY;
	if (b->pass >= PASS_READY)
		return VERDICT_NEXT;
	return op->pending ? request_park(s, op, WAIT_RECALL, NULL) : request_yield(s, op);
}

/* ---- requests ---- */

const struct shard_sess *barrier_missed_session(struct cfs_shard *s, uint64_t top)
{
	const struct shard_sess *doubted = revoke_find_doubt(s, top);
	const struct cfs_list *pos;

	if (doubted || !s->n_absent ||
	    s->now_ns > s->grace_end_ns + (SHARD_LEASE_LIVES + 1) * s->lease_ns)
		return doubted;
	cfs_list_for_each(pos, &s->sess_list)
		if (!cfs_list_entry(pos, struct shard_sess, link)->reclaimed)
			break;
	return cfs_list_entry(pos, struct shard_sess, link);
}

enum verdict barrier_pass(struct cfs_shard *s, struct shard_op *op, const struct cfs_footprint *fp)
{
	const enum cfs_barrier_kind kind = fp->barrier_kind;
	enum verdict verdict;

	if (!op->barrier &&
	    begin(s, op, kind == CFS_BARRIER_SWITCH ? PASS_OUTDATED : PASS_DELEGATIONS)) {
		struct shard_barrier *b = op->barrier;

		b->top = fp->barrier;
		b->kind = kind;
		b->lossless = fp->lossless;
		b->admits_moves = kind == CFS_BARRIER_CUT;
		b->disturbed = b->admits_moves && is_being_crossed(b);
		if (kind == CFS_BARRIER_POLICY)
			cover_moves(b);
	}
	if (!op->barrier)
		return VERDICT_RETRY; /* no memory */
	/* None is granted meanwhile, but a rename may have brought some in. */
	verdict = range_recall_below(s, op, op->barrier) ?: barrier_advance(op->barrier);
	if (verdict || !(op->barrier->lossless || kind == CFS_BARRIER_TREE) ||
	    !(op->has_writer || op->unstored || barrier_missed_session(s, op->barrier->top)))
		return verdict;
	return request_fail(op, op->has_writer ? ETXTBSY : ENOLCK);
}

static uint64_t *evicted_writer_ns(struct cfs_shard *s, uint64_t ino)
{
	return &s->evicted_writer_ns[cfs_hash_u64(cfs_meta_volume_of(s->p.meta, ino)) %
				     SHARD_EVICTION_BUCKETS];
}

/* Whoever stalled the cuts before this one has been evicted by now. */
bool barrier_follows_eviction(struct shard_barrier *b)
{
	struct cfs_shard *s = b->shard;
	const uint64_t evicted_ns = *evicted_writer_ns(s, b->top);

	return b->op->opcode == CFS_LOG_COVER && evicted_ns &&
	       s->now_ns - evicted_ns < COVER_LEASES * s->lease_ns;
}

static bool note_evicted_writer(struct cfs_shard *s, struct shard_sess *sess, uint64_t ino)
{
	struct cfs_list *pos;

	(void)sess;
	*evicted_writer_ns(s, ino) = s->now_ns;
	cfs_list_for_each(pos, &s->barriers) {
		const struct shard_barrier *b = cfs_list_entry(pos, struct shard_barrier, link);

		if (b->top && !b->op->unstored)
			b->op->unstored = barrier_includes(b, ino);
	}
	return true;
}

void barrier_note_eviction(struct cfs_shard *s, struct shard_sess *sess)
{
	struct cfs_list *held;

	cfs_list_for_each(held, &sess->leases.leases) {
		const struct cfs_lease *l = cfs_list_entry(held, struct cfs_lease, owner_link);

		if (l->mode == CFS_LEASE_EXCL && !l->clean)
			note_evicted_writer(s, sess, l->obj->ino);
	}
	range_files_of(s, sess, note_evicted_writer);
}

enum verdict barrier_forget(struct cfs_shard *s, struct shard_op *op, uint32_t slot)
{
	enum verdict verdict;

	if (!op->barrier && begin(s, op, PASS_DONE)) {
		op->barrier->slot = slot;
		op->barrier->epoch =
			cfs_get_le64((const uint8_t *)op->body + offsetof(struct cfs_step, id));
		barrier_enter(op->barrier, PASS_VIEWS);
	}
	verdict = op->barrier ? barrier_advance(op->barrier) : VERDICT_RETRY;
	if (verdict || !op->barrier->found)
		return verdict;
	if (op->barrier->verifying)
		return VERDICT_RETRY;
	op->barrier->found = false;
	op->barrier->verifying = true;
	barrier_enter(op->barrier, PASS_VIEWS);
	return request_yield(s, op);
}
