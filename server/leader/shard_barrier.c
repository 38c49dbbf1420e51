// SPDX-License-Identifier: MIT
/*
 * shard_barrier.c - recalls many leases for one request, in bounded rounds.
 *
 * A barrier first recalls the delegations below its inode, because their intents create files with
 * dirty data. Then `cache=cto` clients collect what their kernels have written. At last it lowers the
 * exclusive file leases that exist by that time. It runs before the request takes any key, and a new
 * leader repeats it when the client repeats the request.
 *
 * A rename or link could bring in dirty data behind its back. New ones are therefore refused until it
 * ends, and if any is already on its way to the log, the barrier covers the whole volume.
 */
#include "server/leader/shard_volume.h"

#define ROUND_SCAN 1024u
#define ROUND_RECALLS 128u

enum pass {
	PASS_DELEGATIONS,
	PASS_COLLECT,
	PASS_FILES,
	PASS_WRITERS, /* of a lossless barrier: asks for open passthrough writers */
	PASS_VIEWS,
	PASS_OUTDATED,
	PASS_DONE
};

/* Its markers are objects with inode number 0 in the lease table's lists. */
struct shard_barrier {
	struct cfs_list link; /* in shard.barriers */
	struct shard_op *op;
	uint64_t top;
	enum cfs_barrier_kind kind;
	bool lossless;
	uint64_t next_ino; /* of PASS_OUTDATED */
	uint32_t slot;
	bool found; /* a client knew that slot */
	bool verifying; /* this is the second pass, after the recalls */
	enum pass pass;
	struct cfs_lease_obj cursor, end;
};

static struct cfs_list *list_of(struct cfs_shard *s, enum pass pass)
{
	return pass == PASS_DELEGATIONS ? &s->leases.delegated :
	       pass == PASS_VIEWS	? &s->leases.viewed :
					  &s->leases.written;
}

/* Recalls can lead to further delegations, so that pass has no end marker. */
static void enter(struct cfs_shard *s, struct shard_barrier *b, enum pass pass)
{
	cfs_list_del(&b->cursor.kind_link);
	cfs_list_del(&b->end.kind_link);
	b->pass = pass;
	if (pass >= PASS_OUTDATED)
		return;
	cfs_list_add_head(list_of(s, pass), &b->cursor.kind_link);
	if (pass != PASS_DELEGATIONS)
		cfs_list_add_tail(list_of(s, pass), &b->end.kind_link);
}

static struct shard_barrier *begin(struct cfs_shard *s, struct shard_op *op, enum pass pass)
{
	struct shard_barrier *b = calloc(1, sizeof(*b));

	if (!b)
		return NULL;
	cfs_list_init(&b->cursor.kind_link);
	cfs_list_init(&b->end.kind_link);
	cfs_list_add_tail(&s->barriers, &b->link);
	enter(s, b, pass);
	b->op = op;
	op->barrier = b;
	return b;
}

void barrier_end(struct cfs_shard *s, struct shard_op *op)
{
	s->moves -= op->moves;
	op->moves = false;
	if (!op->barrier)
		return;
	enter(s, op->barrier, PASS_DONE);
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
	struct cfs_fp_break what = { .ino = obj->ino,
				     .governor = obj->ino,
				     .flags = CFS_BRK_DATA,
				     .to_mode = CFS_LEASE_SHARED };

	if (b->pass == PASS_VIEWS) {
		if (cfs_ino_slot(obj->ino) != b->slot || cfs_list_empty(&obj->holders))
			return 0;
		b->found = true;
		what.to_mode = CFS_LEASE_NONE;
		if (obj->dir)
			what = (struct cfs_fp_break){ .dir = obj->ino, .flags = CFS_BRK_DIR };
	} else if (!(b->pass == PASS_COLLECT || b->pass == PASS_WRITERS ?
			     cfs_lease_may_hide_writes(obj) :
			     obj->excl != NULL) ||
		   !cfs_meta_is_below(s->p.meta, obj->ino, b->top, true)) {
		return 0;
	}
	++*recalls;
	if (b->pass == PASS_COLLECT)
		return break_collectors(s, op, item, obj, CFS_BRK_COLLECT);
	if (b->pass == PASS_WRITERS)
		return break_collectors(s, op, item, obj, CFS_BRK_WRITERS | CFS_BRK_DATA);
	return b->pass == PASS_DELEGATIONS ? break_delegation(s, op, obj->excl) :
					     break_item(s, op, item, &what);
}

/* Ends a pass only when all its recalls have been answered. */
static int run_round(struct cfs_shard *s, struct shard_op *op)
{
	struct shard_barrier *b = op->barrier;
	unsigned recalls = 0;
	int rc = 0;

	for (unsigned i = 0;
	     !rc && b->pass != PASS_DONE && i < ROUND_SCAN && recalls < ROUND_RECALLS; i++) {
		struct cfs_list *next = b->cursor.kind_link.next;
		struct cfs_lease_obj *obj = cfs_list_entry(next, struct cfs_lease_obj, kind_link);

		if (next == list_of(s, b->pass) || obj == &b->end) {
			if (op->pending)
				break;
			enter(s, b,
			      b->pass < (b->lossless ? PASS_WRITERS : PASS_FILES) ? b->pass + 1 :
										    PASS_DONE);
			continue;
		}
		cfs_list_del(&b->cursor.kind_link);
		cfs_list_add_head(next, &b->cursor.kind_link);
		if (obj->ino)
			rc = recall(s, op, i, obj, &recalls);
	}
	break_send_built(s, op);
	return rc;
}

static int recall_outdated(struct cfs_shard *s, struct shard_op *op)
{
	struct shard_barrier *b = op->barrier;
	struct cfs_fp_break items[ROUND_RECALLS];
	const int n = cfs_meta_outdated(s->p.meta, b->top, &b->next_ino, items, ROUND_RECALLS);
	int rc = cfs_min(n, 0);

	for (int i = 0; !rc && i < n; i++)
		rc = break_item(s, op, (unsigned)i, &items[i]);
	break_send_built(s, op);
	if (b->next_ino == UINT64_MAX && !op->pending)
		enter(s, b, PASS_DONE);
	return rc;
}

static bool advance(struct cfs_shard *s, struct shard_op *op)
{
	int rc = op->barrier ? 0 : -ENOMEM;

	if (!rc && op->barrier->pass == PASS_DONE)
		return false;
	op->reach = CFS_REACH_ALL;
	if (!rc)
		rc = op->barrier->pass == PASS_OUTDATED ? recall_outdated(s, op) : run_round(s, op);
	if (rc) {
		op_abort(s, op, CFS_E_GRACE);
		return true;
	}
	if (op->barrier->pass == PASS_DONE)
		return false;
	op->restarts = true;
	if (op->pending)
		op->state = OP_BREAK;
	else
		op_yield(s, op);
	return true;
}

static uint64_t volume_of(struct cfs_shard *s, uint64_t ino)
{
	struct cfs_demand d;

	return cfs_meta_volumes(s->p.meta)->converting || !cfs_meta_account(s->p.meta, ino, &d) ||
			       !d.account.volume ?
		       CFS_INO_ROOT :
		       d.account.volume;
}

bool barrier_pass(struct cfs_shard *s, struct shard_op *op, const struct cfs_footprint *fp)
{
	const enum cfs_barrier_kind kind = fp->barrier_kind;

	if (!op->barrier &&
	    begin(s, op, kind == CFS_BARRIER_SWITCH ? PASS_OUTDATED : PASS_DELEGATIONS)) {
		op->barrier->top = s->moves && kind < CFS_BARRIER_FREEZE ?
					   volume_of(s, fp->barrier) :
					   fp->barrier;
		op->barrier->kind = kind;
		op->barrier->lossless = fp->lossless;
	}
	if (advance(s, op))
		return true;
	if (!op->barrier->lossless || !(op->has_writer || op->unstored))
		return false;
	op_fail(s, op, op->has_writer ? ETXTBSY : ENOLCK);
	return true;
}

void barrier_note_eviction(struct cfs_shard *s, struct shard_sess *sess)
{
	struct cfs_list *pos, *held;

	cfs_list_for_each(pos, &s->barriers) {
		const struct shard_barrier *b = cfs_list_entry(pos, struct shard_barrier, link);

		for (held = sess->leases.leases.next;
		     b->top && !b->op->unstored && held != &sess->leases.leases;
		     held = held->next) {
			const struct cfs_lease *l =
				cfs_list_entry(held, struct cfs_lease, owner_link);

			b->op->unstored = l->mode == CFS_LEASE_EXCL &&
					  cfs_meta_is_below(s->p.meta, l->obj->ino, b->top, true);
		}
	}
}

bool barrier_forget(struct cfs_shard *s, struct shard_op *op, uint32_t slot)
{
	if (!op->barrier && begin(s, op, PASS_VIEWS))
		op->barrier->slot = slot;
	if (advance(s, op))
		return true;
	if (!op->barrier->found)
		return false;
	if (!op->barrier->verifying) {
		op->barrier->found = false;
		op->barrier->verifying = op->restarts = true;
		enter(s, op->barrier, PASS_VIEWS);
		op_yield(s, op);
		return true;
	}
	op_abort(s, op, CFS_E_GRACE);
	return true;
}

bool barrier_covers(struct cfs_shard *s, uint64_t ino, bool policy_only)
{
	struct cfs_list *pos;

	cfs_list_for_each(pos, &s->barriers) {
		const struct shard_barrier *b = cfs_list_entry(pos, struct shard_barrier, link);

		if (b->top && (b->kind == CFS_BARRIER_POLICY || !policy_only) &&
		    cfs_meta_is_below(s->p.meta, ino, b->top, true))
			return true;
	}
	return false;
}

/* Collecting takes exclusive leases, so a freeze withholds them only afterwards. */
bool barrier_withholds(struct cfs_shard *s, uint64_t ino, enum cfs_lease_mode mode)
{
	struct cfs_list *pos;

	cfs_list_for_each(pos, &s->barriers) {
		const struct shard_barrier *b = cfs_list_entry(pos, struct shard_barrier, link);

		if ((b->kind == CFS_BARRIER_SWITCH ||
		     (b->kind == CFS_BARRIER_FREEZE && mode == CFS_LEASE_EXCL &&
		      b->pass >= PASS_FILES)) &&
		    cfs_meta_volume_of(s->p.meta, ino) == b->top)
			return true;
	}
	return false;
}

/* Both bodies begin with where the inode is, and the directory that it goes to. */
_Static_assert(offsetof(struct cfs_rename_req, new_dir) == sizeof(cfs_le64) &&
		       offsetof(struct cfs_link_req, dir) == sizeof(cfs_le64),
	       "the second field");

uint32_t barrier_admit(struct cfs_shard *s, struct shard_op *op)
{
	struct cfs_list *pos;
	uint64_t from, to;

	if ((op->opcode != CFS_OP_RENAME && op->opcode != CFS_OP_LINK) ||
	    op->len < 2 * sizeof(cfs_le64))
		return 0;
	from = cfs_get_le64(op->body);
	to = cfs_get_le64((const uint8_t *)op->body + sizeof(cfs_le64));
	if (from == to)
		return 0;
	cfs_list_for_each(pos, &s->barriers) {
		const uint64_t top = cfs_list_entry(pos, struct shard_barrier, link)->top;

		if (top && cfs_meta_is_below(s->p.meta, to, top, false) &&
		    !cfs_meta_is_below(s->p.meta, from, top, false))
			return CFS_E_GRACE;
	}
	op->moves = true;
	s->moves++;
	return 0;
}
