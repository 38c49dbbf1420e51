// SPDX-License-Identifier: MIT
/* answer.c - applies the sessions' answers to recalls, and wakes the requests that wait for them. */
#include "server/leader/serve/serve.h"

#include "base/errname.h"
#include "server/leader/lease/crowd.h"

static void op_one_answer(struct cfs_shard *s, struct shard_op *op)
{
	CFS_ASSERT(op->pending);
	if (--op->pending == 0)
		request_wake(s, op);
}

static bool is_declined(const struct cfs_break_item *it, unsigned how)
{
	return it->may_decline && (how & CFS_BRKR_DECLINED);
}

/* The holder has done what the item says. @how is a set of CFS_BRKR_ flags. */
static void item_done(struct cfs_shard *s, struct shard_brk *b, const struct cfs_break_item *it,
		      unsigned how)
{
	uint32_t flags = cfs_le32_to_cpu(it->flags);
	uint64_t ino = cfs_le64_to_cpu(it->ino), dir = cfs_le64_to_cpu(it->dir);
	bool open = how & CFS_BRKR_OPEN;
	struct cfs_lease *l;

	if (flags & CFS_BRK_RANGES)
		range_answered(s, b->sess, ino);
	if (flags & CFS_BRK_DELEGATION) {
		l = cfs_lease_get(&s->leases, &b->sess->leases, dir);
		if (l && l->breaking)
			cfs_lease_break_end(&s->leases, l, CFS_LEASE_SHARED, l->open);
	}
	if (flags & CFS_BRK_DIR) {
		l = cfs_lease_get(&s->leases, &b->sess->leases, dir);
		if (l && l->breaking && (flags & CFS_BRK_ABSENT) && (how & CFS_BRKR_KEPT)) {
			cfs_lease_set_lacks(l, l->lacks | CFS_DIR_ATTR | CFS_DIR_ACCESS |
						       CFS_DIR_ABSENT);
			cfs_lease_break_end(&s->leases, l, CFS_LEASE_SHARED, l->open);
		} else if (l && l->breaking) {
			cfs_lease_break_end(&s->leases, l, CFS_LEASE_NONE, false);
		}
	} else if (b->op && ((flags & CFS_BRK_DIRATTR) || ((flags & CFS_BRK_ATTR) && ino == dir))) {
		/* The request holds the directory's key, so no attributes were granted since. */
		l = cfs_lease_get(&s->leases, &b->sess->leases, dir);
		if (l && l->mode == CFS_LEASE_SHARED && b->op->n_keys &&
		    cfs_lease_storm(l->obj, s->now_ns))
			cfs_lease_set_lacks(l, l->lacks | CFS_DIR_ATTR |
						       (flags & CFS_BRK_ATTR && ino == dir ?
								CFS_DIR_ACCESS :
								0));
	}
	if (flags & (CFS_BRK_DATA | CFS_BRK_UNLINK)) {
		l = cfs_lease_get(&s->leases, &b->sess->leases, ino);
		if (l && b->shed && (how & CFS_BRKR_KEPT) && l->breaking)
			cfs_lease_break_end(&s->leases, l, CFS_LEASE_SHARED, open);
		else if (l && is_declined(it, how) && l->breaking)
			cfs_lease_break_declined(&s->leases, l, s->now_ns);
		else if (l && (flags & CFS_BRK_DATA) && l->breaking)
			cfs_lease_break_end(&s->leases, l, it->to_mode, open);
		else if (l)
			cfs_lease_lower(&s->leases, l, l->mode, open);
		open_kick(s, ino);
	}
	if (b->op && (flags & CFS_BRK_DATA) && (how & CFS_BRKR_UNSTORED))
		b->op->unstored = true;
	if (b->op && (flags & CFS_BRK_WRITERS) && !(how & CFS_BRKR_NO_WRITER) && open)
		b->op->has_writer = true;
	if (b->op && (flags & CFS_BRK_UNLINK) && ino == b->op->victim && open) {
		/* Beyond 65,534 sessions, the others lose the open file. */
		if (request_add_holder(b->op, b->sess->id))
			cfs_warn("inode %llu: session %llu cannot be noted as holding it open",
				 (unsigned long long)ino, (unsigned long long)b->sess->id);
	}
}

/* While a request waits for a lock lease, nobody gets it anew, so one that exists was kept. */
static bool keeps_lease(struct cfs_shard *s, const struct shard_brk *b)
{
	uint64_t id;

	return b->op && cfs_le32_to_cpu(b->items[0].flags) & CFS_BRK_LOCKS &&
	       !cfs_meta_lock_lease(s->p.meta, cfs_le64_to_cpu(b->items[0].ino), CFS_LOCK_WRITE,
				    &id) &&
	       id == b->sess->id;
}

/* An invalid answer counts as none, so its session will be fenced. */
void break_answer(struct cfs_shard *s, struct shard_conn *c, const struct cfs_msg *msg)
{
	struct shard_brk *b = brk_find(s, cfs_le64_to_cpu(msg->hdr.tag));
	uint32_t len = cfs_le32_to_cpu(msg->hdr.body_len);
	struct cfs_break_rep rep;
	struct cfs_ask_rep ask;
	struct cfs_cursor cur;
	struct shard_op *op;
	uint64_t held;
	bool shed, declined = false;
	const uint8_t *how;

	if (!b || b->sess != c->sess)
		return; /* It was answered on a connection that has broken since. */
	cfs_cursor_init(&cur, msg->body, len);
	op = b->op;
	if (b->ask_ino) {
		cfs_take_struct(&cur, &ask);
		if (cfs_le16_to_cpu(msg->hdr.opcode) != CFS_OP_CB_ASK || msg->hdr.status ||
		    cfs_cursor_end(&cur))
			goto refuse;
		if (b->trim)
			quota_trimmed(s, b, &ask);
		brk_free(s, b);
		if (op) {
			op->getattr.answer = ask;
			op_one_answer(s, op);
		}
		return;
	}
	cfs_take_struct(&cur, &rep);
	how = cfs_take(&cur, b->n, "answers");
	if (cfs_le16_to_cpu(msg->hdr.opcode) != CFS_OP_CB_BREAK || msg->hdr.status ||
	    cfs_cursor_end(&cur) || cfs_le32_to_cpu(rep.n) != b->n || keeps_lease(s, b))
		goto refuse;
	held = c->sess->leases.n;
	for (unsigned i = 0; i < b->n; i++) {
		item_done(s, b, &b->items[i], how[i]);
		declined |= is_declined(&b->items[i], how[i]);
	}
	shed = b->shed;
	brk_free(s, b);
	if (op && declined)
		request_cancel(s, op, CFS_E_GRACE);
	else if (op)
		op_one_answer(s, op);
	if (shed)
		share_answered(s, c->sess, held - c->sess->leases.n);
	return;
refuse:
	cfs_warn("session %llu, %s: bad answer to a %s: %s, %u bytes, %s",
		 (unsigned long long)b->sess->id, c->conn->peer, b->ask_ino ? "question" : "recall",
		 cfs_error_name(cfs_le32_to_cpu(msg->hdr.status)), len,
		 cur.err ? cur.err : "does not fit it");
}

/* Frees a recall that will not be answered. Its request goes on. */
static void brk_cancel(struct cfs_shard *s, struct shard_brk *b)
{
	struct shard_op *op = b->op;

	brk_free(s, b);
	if (op)
		op_one_answer(s, op);
}

void break_presume(struct cfs_shard *s, struct shard_brk *b)
{
	if (b->trim)
		quota_trimmed(s, b, &(struct cfs_ask_rep){ .known = 0 });
	for (unsigned i = 0; !b->ranges && i < b->n; i++) {
		const struct cfs_lease *l = cfs_lease_get(&s->leases, &b->sess->leases,
							  cfs_le64_to_cpu(b->items[i].ino));
		const bool open = l && !l->obj->dir && (l->open || !b->shed);

		item_done(s, b, &b->items[i], open ? CFS_BRKR_OPEN : 0);
	}
	if (b->op && b->op->n_holders && cfs_list_empty(&b->op->presume_link))
		cfs_list_add_tail(&s->presuming, &b->op->presume_link);
	brk_cancel(s, b);
}

void break_release_op(struct cfs_shard *s, struct shard_brk *b)
{
	struct shard_op *op = b->op;

	crowd_unshare(s, b);
	b->op = NULL;
	cfs_list_del(&b->op_link);
	op_one_answer(s, op);
}

/* A session that has ended holds nothing, so nobody waits for it. */
void break_drop_session(struct cfs_shard *s, struct shard_sess *sess)
{
	while (!cfs_list_empty(&sess->brks))
		brk_cancel(s, cfs_list_first(&sess->brks, struct shard_brk, sess_link));
}
