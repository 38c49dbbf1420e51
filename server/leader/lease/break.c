/* SPDX-License-Identifier: MIT */
/*
 * break.c - recalls (CB_BREAK) and questions (CB_ASK) to the sessions that hold something.
 *
 * A recall belongs to the session that must answer it (until it does, or ends) and to the request that
 * waits for it (which may go away first). It is sent on the session's CALLBACK connection, and
 * again on the next one if that breaks, with the same tag.
 */
#include "base/limit.h"
#include "server/leader/lease/crowd.h"
#include "server/leader/lease/range.h"

CFS_LIMIT(RECALLS_MAX, 256u << 10, 32); /* recalls not answered: about 100 MiB */

static struct shard_brk *brk_new(struct cfs_shard *s, struct shard_op *op, struct shard_sess *to)
{
	struct shard_brk *b = s->brks.n < RECALLS_MAX ? calloc(1, sizeof(*b)) : NULL;

	if (!b)
		return NULL;
	b->sess = to;
	b->op = op;
	b->tag = ++s->next_tag;
	b->sent_ns = s->now_ns;
	b->stale_ns = s->now_ns + s->lease_ns / 2;
	cfs_htable_add(&s->brks, &b->node, b->tag);
	cfs_list_add_tail(&to->brks, &b->sess_link);
	revoke_schedule(s, to);
	cfs_list_init(&b->op_link);
	if (op) {
		cfs_list_add_tail(&op->brks, &b->op_link);
		op->pending++;
	}
	return b;
}

void brk_free(struct cfs_shard *s, struct shard_brk *b)
{
	crowd_unshare(s, b);
	if (b->data) {
		b->sess->data_breaks--;
		s->data_breaks--;
	}
	if (b->shed) {
		b->sess->shedding -= b->n;
		s->shedding -= b->n;
	}
	cfs_htable_del(&s->brks, &b->node);
	cfs_list_del(&b->sess_link);
	cfs_list_del(&b->op_link);
	free(b->names);
	free(b);
}

struct shard_brk *brk_find(struct cfs_shard *s, uint64_t tag)
{
	return cfs_htable_find(&s->brks, tag, struct shard_brk, node);
}

static void brk_send(struct cfs_shard *s, struct shard_brk *b)
{
	struct cfs_break_req req = { .n = cfs_cpu_to_le32(b->n) };
	struct cfs_trim_req ask = { .ino = cfs_cpu_to_le64(b->ask_ino) };
	struct cfs_send msg = { .body = s->cb_out };
	struct cfs_builder body;
	const char *name = b->names;

	if (!b->sess->cb)
		return;
	cfs_builder_init(&body, s->cb_out, CFS_BODY_MAX);
	if (b->ask_ino) {
		cfs_put(&body, &ask, b->trim ? sizeof(ask) : sizeof(struct cfs_ask_req), "question");
	} else {
		cfs_put_struct(&body, &req);
		for (unsigned i = 0; i < b->n; i++) {
			unsigned len = cfs_le16_to_cpu(b->items[i].name_len);

			cfs_put_struct(&body, &b->items[i]);
			cfs_put(&body, name, len, "name");
			name += len;
		}
	}
	CFS_ASSERT(!cfs_builder_ok(&body));
	cfs_hdr_init(&msg.hdr, b->ask_ino ? CFS_OP_CB_ASK : CFS_OP_CB_BREAK);
	msg.hdr.tag = cfs_cpu_to_le64(b->tag);
	msg.hdr.session = cfs_cpu_to_le64(b->sess->id);
	msg.hdr.map_epoch = cfs_cpu_to_le64(s->map_epoch);
	msg.body_len = (uint32_t)body.len;
	/* refused (its queue is full, or it is closing): the sweep or the next connection sends it */
	b->sent = cfs_conn_send(b->sess->cb->conn, &msg) == 0;
	if (b->sent && b->ask_ino)
		s->st.asks_sent++;
	else if (b->sent)
		s->st.breaks_sent++;
}

/* all: the connection is new, nothing was sent on it yet */
void break_resend(struct cfs_shard *s, struct shard_sess *sess, bool all)
{
	struct cfs_list *pos;

	cfs_list_for_each(pos, &sess->brks) {
		struct shard_brk *b = cfs_list_entry(pos, struct shard_brk, sess_link);

		if (all || !b->sent)
			brk_send(s, b);
	}
}

/* ---- building ---------------------------------------------------------------------------------- */
/* room for one more item of footprint item `i` to this session, or its present one */
static struct cfs_break_item *item_get(struct cfs_shard *s, struct shard_op *op, struct shard_sess *to, unsigned i,
				       const struct cfs_fp_break *fb, bool fresh)
{
	struct shard_brk *b = to->brk;
	struct cfs_break_item *it;

	if (b && b->cur == i && !fresh)
		return &b->items[b->n - 1];
	if (!b || b->n == CFS_BREAK_MAX) {
		if (b)
			brk_send(s, b);
		b = to->brk = brk_new(s, op, to);
		if (!b)
			return NULL;
	}
	it = &b->items[b->n++];
	b->cur = i;
	it->ino = cfs_cpu_to_le64(fb->ino);
	return it;
}

static int item_name(struct shard_brk *b, struct cfs_break_item *it, const struct cfs_fp_break *fb)
{
	char *names;

	if (it->name_len || !fb->name_len)
		return 0;
	names = realloc(b->names, b->names_len + fb->name_len);
	if (!names)
		return -ENOMEM;
	memcpy(names + b->names_len, fb->name, fb->name_len);
	b->names = names;
	b->names_len += fb->name_len;
	it->name_len = cfs_cpu_to_le16(fb->name_len);
	return 0;
}

static void item_data(struct cfs_shard *s, struct shard_brk *b)
{
	if (b->data)
		return;
	b->data = true;
	b->sess->data_breaks++;
	s->data_breaks++;
	/* what it has under way may be that flush, stuck behind requests that wait for it */
	for (struct cfs_list *pos = b->sess->ops.next; pos != &b->sess->ops; pos = pos->next) {
		struct shard_op *op = cfs_list_entry(pos, struct shard_op, sess_link);

		if ((op->opcode == CFS_OP_COMMIT || op->opcode == CFS_OP_SETATTR) && op->wait == WAIT_KEY)
			request_wake(s, op);
	}
}

/* In doubt, it is everything. */
unsigned break_changed_parts(const struct shard_op *op, const struct cfs_fp_break *fb, const struct cfs_lease_obj *obj,
			     uint32_t flags)
{
	if (flags == CFS_BRK_ATTR)
		return fb->ino == obj->ino ? CFS_DIR_ATTR | CFS_DIR_ACCESS : CFS_DIR_FILES;
	if (flags != (CFS_BRK_NAME | CFS_BRK_DIRATTR) || cfs_ino_is_view(obj->ino))
		return CFS_DIR_ALL;
	switch (op->opcode) {
	case CFS_OP_MKNODE:
	case CFS_OP_LINK:
		return CFS_DIR_ATTR | CFS_DIR_ABSENT;
	case CFS_OP_UNLINK:
		return CFS_DIR_ATTR | (op->takes_dir ? CFS_DIR_SUBDIRS : CFS_DIR_FILES);
	case CFS_OP_RENAME:
		return op->takes_dir ? CFS_DIR_ALL : CFS_DIR_ATTR | CFS_DIR_ABSENT | CFS_DIR_FILES;
	default:
		return CFS_DIR_ALL;
	}
}

/*
 * The recall for a holder that may have `cached` some of what changes. It gives up the parts that a storm keeps changing, and does
 * not hear of them again.
 */
static uint32_t narrow(const struct cfs_shard *s, const struct cfs_lease *l, unsigned cached, uint32_t flags)
{
	const unsigned withheld = cached & cfs_lease_withheld(l->obj, l->owner, s->now_ns);

	if (withheld & ~CFS_DIR_ABSENT)
		return CFS_BRK_DIR;
	if (withheld && (cached & CFS_DIR_NAMES) == CFS_DIR_ABSENT)
		return CFS_BRK_DIR | CFS_BRK_ABSENT;
	return cached & CFS_DIR_NAMES ? flags : flags & ~CFS_BRK_NAME;
}

static bool requester_has_declined(const struct cfs_shard *s, const struct shard_op *op, uint64_t ino)
{
	const struct cfs_lease *own = op->sess ? cfs_lease_get(&s->leases, &op->sess->leases, ino) : NULL;

	return own && own->declines;
}

/* Only a client repeats a request. Two mounts that both write mappings back would decline each other's recalls. */
static bool may_decline(const struct cfs_shard *s, const struct shard_op *op, const struct cfs_lease *l)
{
	return op->sess && l->owner != &op->sess->leases && !op->barrier && !(op->opcode == CFS_OP_OPEN && op->open.mapped) &&
	       !requester_has_declined(s, op, l->obj->ino) && l->declines < CFS_DECLINES_MAX;
}

/* one more thing that the holder of `l` must forget */
static int item_add(struct cfs_shard *s, struct shard_op *op, unsigned i, const struct cfs_fp_break *fb,
		    struct cfs_lease *l, uint32_t flags)
{
	struct shard_sess *to = cfs_container_of(l->owner, struct shard_sess, leases);
	uint64_t dir = flags & CFS_BRK_DIR ? l->obj->ino : fb->dir;
	const bool declinable = (flags & CFS_BRK_DATA) && fb->to_mode == CFS_LEASE_NONE && may_decline(s, op, l);
	struct cfs_break_item *it;

	if (declinable && cfs_lease_has_respite(&s->leases, l, s->now_ns))
		return -EAGAIN;
	it = item_get(s, op, to, i, fb, false);
	if (it && it->flags && cfs_le64_to_cpu(it->dir) != dir && (flags & CFS_BRK_DIR))
		it = item_get(s, op, to, i, fb, true);
	if (!it)
		return -ENOMEM;
	if (!it->flags || (flags & CFS_BRK_DIR))
		it->dir = cfs_cpu_to_le64(dir);
	if (flags & CFS_BRK_DIR) {
		if (cfs_le32_to_cpu(it->flags) & CFS_BRK_DIR)
			return 0;
		cfs_lease_break_begin(l, CFS_LEASE_NONE);
	}
	if (flags & CFS_BRK_DATA) {
		cfs_lease_break_begin(l, fb->to_mode);
		it->to_mode = fb->to_mode;
		l->overtaken = requester_has_declined(s, op, fb->ino);
		it->may_decline = declinable;
	}
	it->flags = cfs_cpu_to_le32(cfs_le32_to_cpu(it->flags) | flags);
	if ((flags & CFS_BRK_NAME) && item_name(to->brk, it, fb))
		return -ENOMEM;
	/* who holds it exclusively may flush before it answers that it is not open */
	if ((flags & (CFS_BRK_DATA | CFS_BRK_COLLECT)) || ((flags & CFS_BRK_UNLINK) && l->mode == CFS_LEASE_EXCL))
		item_data(s, to->brk);
	return 0;
}

/* does the requester have to forget this, too? */
static bool reaches_own(const struct shard_op *op, uint32_t flags)
{
	return op->reach == CFS_REACH_ALL || (op->recalls_own && flags == CFS_BRK_DATA) ||
	       (flags == CFS_BRK_ATTR && ((op->opcode == CFS_OP_OPEN && op->open.recalled_own) || op->reach == CFS_REACH_OWN_ATTR));
}

/* all holders of an object but the requester */
static int item_add_all(struct cfs_shard *s, struct shard_op *op, unsigned i, const struct cfs_fp_break *fb,
			uint64_t ino, uint32_t flags)
{
	struct cfs_lease_obj *obj = cfs_lease_obj(&s->leases, ino);
	struct cfs_list *pos;
	bool noted = false, partial;
	unsigned changed, scanners = 0;
	uint32_t unseen; /* of the changing parts that holders have; those come first in the list */
	int rc = 0;

	if (!obj)
		return 0;
	changed = obj->dir ? break_changed_parts(op, fb, obj, flags) : 0;
	partial = obj->dir && !(flags & ~(CFS_BRK_NAME | CFS_BRK_DIRATTR | CFS_BRK_ATTR));
	unseen = partial ? cfs_lease_sum_cached(obj, changed) : UINT32_MAX;
	for (pos = obj->holders.next; unseen && pos != &obj->holders; pos = pos->next) {
		struct cfs_lease *l = cfs_list_entry(pos, struct cfs_lease, obj_link);

		unseen -= (uint32_t)__builtin_popcount(changed & ~l->lacks);
		if (op->sess && l->owner == &op->sess->leases && !reaches_own(op, flags))
			continue;
		if ((flags & CFS_BRK_DATA) && l->mode <= fb->to_mode)
			continue;
		if (!(flags & CFS_BRK_UNLINK) && l->mode == CFS_LEASE_NONE)
			continue;
		if (partial && !(changed & ~l->lacks))
			continue;
		if (!noted && !(flags & (CFS_BRK_UNLINK | CFS_BRK_DRAIN))) {
			noted = true;
			cfs_lease_note_break(&s->leases, obj, changed, s->now_ns);
		}
		rc = item_add(s, op, i, fb, l, partial ? narrow(s, l, changed & ~l->lacks, flags) : flags);
		if (rc)
			break;
		if (flags & CFS_BRK_NAME && ino == op->crowd.dir)
			crowd_share(cfs_container_of(l->owner, struct shard_sess, leases)->brk);
		if (cfs_lease_is_scanning(l->owner, ino))
			cfs_lease_charge_scan(l->owner, ++scanners);
	}
	return rc;
}

/**
 * break_item() - add what footprint item `i` asks for to the recalls being built for `op`.
 * The session that holds a file exclusively recalls nobody's data or attributes of it: nobody has them.
 */
int break_item(struct cfs_shard *s, struct shard_op *op, unsigned i, const struct cfs_fp_break *fb)
{
	const uint32_t dir_flags = CFS_BRK_NAME | CFS_BRK_DIRATTR | CFS_BRK_DIR;
	struct cfs_lease_obj *obj;
	struct cfs_lease *excl;
	int rc = 0;

	if (fb->flags & dir_flags)
		rc = item_add_all(s, op, i, fb, fb->dir, fb->flags & dir_flags);
	obj = fb->ino ? cfs_lease_obj(&s->leases, fb->ino) : NULL;
	excl = obj ? obj->excl : NULL;
	if (!rc && (fb->flags & CFS_BRK_UNLINK))
		rc = item_add_all(s, op, i, fb, fb->ino, CFS_BRK_UNLINK);
	if (excl && op->sess && excl->owner == &op->sess->leases && op->reach == CFS_REACH_OTHERS)
		return !rc && op->recalls_own && (fb->flags & CFS_BRK_DATA) ? item_add_all(s, op, i, fb, fb->ino, CFS_BRK_DATA) : rc;
	if (!rc && (fb->flags & CFS_BRK_DATA))
		rc = item_add_all(s, op, i, fb, fb->ino, fb->flags & (CFS_BRK_DATA | CFS_BRK_DRAIN));
	/* of a file that is written through nobody has the attributes; but inherited ranges may have ended */
	if (!rc && (fb->flags & CFS_BRK_ATTR) && !cfs_lease_through(obj, s->now_ns) &&
	    (!range_is_held(s, fb->ino) || s->marks.n_inherited))
		rc = item_add_all(s, op, i, fb, fb->governor, CFS_BRK_ATTR);
	/* who holds it exclusively has its attributes too, whatever governs them */
	if (!rc && (fb->flags & CFS_BRK_ATTR) && excl && fb->governor != fb->ino)
		rc = item_add(s, op, i, fb, excl, CFS_BRK_ATTR);
	return rc;
}

int break_collectors(struct cfs_shard *s, struct shard_op *op, unsigned i, struct cfs_lease_obj *obj, uint32_t flags)
{
	const struct cfs_fp_break fb = { .ino = obj->ino, .to_mode = CFS_LEASE_SHARED };
	struct cfs_list *pos;
	int rc = 0;

	cfs_list_for_each(pos, &obj->holders) {
		struct cfs_lease *l = cfs_list_entry(pos, struct cfs_lease, obj_link);

		if (op->sess && l->owner == &op->sess->leases && !reaches_own(op, CFS_BRK_DATA))
			continue;
		if (!rc && l->owner->collects)
			rc = item_add(s, op, i, &fb, l, flags);
	}
	return rc;
}

/* send the last message of each session for which break_item() built one */
void break_send_built(struct cfs_shard *s, struct shard_op *op)
{
	struct cfs_list *pos;

	cfs_list_for_each(pos, &op->brks) {
		struct shard_brk *b = cfs_list_entry(pos, struct shard_brk, op_link);

		if (b->data) /* A flush can take long, and concerns no other name. */
			crowd_unshare(s, b);
		if (b->sess->brk == b) {
			b->sess->brk = NULL;
			brk_send(s, b);
		}
	}
}

bool break_takes_dir(const struct cfs_footprint *fp)
{
	for (const struct cfs_fp_break *b = fp->breaks; b < fp->breaks + fp->n_breaks; b++)
		if (b->ino && b->ino == b->dir)
			return true;
	return false;
}

/**
 * break_footprint() - send the recalls of a footprint. op->pending says how many answers are waited for.
 * Return: 0, -ENOMEM, or -EAGAIN if a holder has just declined (what was sent before is answered into the void).
 */
int break_footprint(struct cfs_shard *s, struct shard_op *op, const struct cfs_footprint *fp)
{
	int rc = 0;

	op->takes_dir = break_takes_dir(fp);
	op->crowd.dir = 0;
	crowd_choose(s, op, fp);
	if (op->sess && fp->n_breaks && (fp->breaks[0].flags & CFS_BRK_NAME))
		cfs_lease_note_change(cfs_lease_obj(&s->leases, fp->breaks[0].dir), &op->sess->leases, op->sess->id, s->now_ns);
	for (unsigned i = 0; i < fp->n_breaks && !rc; i++)
		rc = break_item(s, op, i, &fp->breaks[i]);
	break_send_built(s, op);
	return rc;
}

int break_locks(struct cfs_shard *s, struct shard_op *op, struct shard_sess *to, uint64_t ino, uint32_t flags)
{
	struct shard_brk *b = brk_new(s, op, to);

	if (!b)
		return -ENOMEM;
	b->items[0] = (struct cfs_break_item){ .ino = cfs_cpu_to_le64(ino), .flags = cfs_cpu_to_le32(flags) };
	b->n = 1;
	brk_send(s, b);
	return 0;
}

int break_delegation(struct cfs_shard *s, struct shard_op *op, struct cfs_lease *l)
{
	struct shard_brk *b = brk_new(s, op, cfs_container_of(l->owner, struct shard_sess, leases));

	if (!b)
		return -ENOMEM;
	cfs_lease_break_begin(l, CFS_LEASE_SHARED);
	b->items[0] = (struct cfs_break_item){ .dir = cfs_cpu_to_le64(l->obj->ino), .flags = cfs_cpu_to_le32(CFS_BRK_DELEGATION) };
	b->n = 1;
	brk_send(s, b);
	return 0;
}

int break_ranges(struct cfs_shard *s, struct shard_sess *to, uint64_t ino)
{
	struct shard_brk *b = brk_new(s, NULL, to);

	if (!b)
		return -ENOMEM;
	b->items[b->n++] = (struct cfs_break_item){ .ino = cfs_cpu_to_le64(ino), .flags = cfs_cpu_to_le32(CFS_BRK_RANGES) };
	b->ranges = true;
	item_data(s, b);
	brk_send(s, b);
	return 0;
}

void break_idle_holders(struct cfs_shard *s, const struct shard_sess *sess, struct cfs_lease_obj *dir)
{
	struct cfs_list *pos;

	cfs_list_for_each(pos, &dir->holders) {
		struct cfs_lease *l = cfs_list_entry(pos, struct cfs_lease, obj_link);
		struct shard_brk *b;

		if (l->owner == &sess->leases || !l->mode || l->breaking || !(l->lacks & CFS_DIR_ATTR))
			continue;
		b = s->brks.n < RECALLS_MAX / 2 ? brk_new(s, NULL, cfs_container_of(l->owner, struct shard_sess, leases)) : NULL;
		if (!b)
			return;
		cfs_lease_break_begin(l, CFS_LEASE_NONE);
		b->items[b->n++] = (struct cfs_break_item){ .dir = cfs_cpu_to_le64(dir->ino), .flags = cfs_cpu_to_le32(CFS_BRK_DIR) };
		brk_send(s, b);
	}
}

int break_shed(struct cfs_shard *s, struct shard_sess *to, struct cfs_lease *const *leases, unsigned n,
	       uint32_t flags)
{
	struct shard_brk *b = s->brks.n < RECALLS_MAX / 2 ? brk_new(s, NULL, to) : NULL;

	if (!b)
		return -ENOMEM;
	for (; b->n < n; b->n++) {
		struct cfs_lease *l = leases[b->n];
		struct cfs_break_item *it = &b->items[b->n];

		*(l->obj->dir ? &it->dir : &it->ino) = cfs_cpu_to_le64(l->obj->ino);
		it->flags = cfs_cpu_to_le32(flags | (l->obj->dir ? CFS_BRK_DIR : CFS_BRK_DATA));
		cfs_lease_break_begin(l, CFS_LEASE_NONE);
		if (l->mode == CFS_LEASE_EXCL)
			item_data(s, b);
	}
	b->shed = true;
	to->shedding += n;
	s->shedding += n;
	brk_send(s, b);
	return 0;
}

bool break_is_awaited(const struct cfs_shard *s, const struct shard_brk *b)
{
	return b->op || s->now_ns < b->wanted_until_ns ||
	       (b->ranges && range_is_awaited(s, b->sess, cfs_le64_to_cpu(b->items[0].ino)));
}

/* a request goes away: its recalls stay, because their holders act on them */
void break_drop_op(struct cfs_shard *s, struct shard_op *op)
{
	while (!cfs_list_empty(&op->brks)) {
		struct shard_brk *b = cfs_list_first(&op->brks, struct shard_brk, op_link);

		crowd_unshare(s, b);
		b->op = NULL;
		cfs_list_del(&b->op_link);
		if (b->ask_ino)
			brk_free(s, b);
	}
	op->pending = 0;
}

/* a COMMIT has come: whoever flushes is alive, for a while */
void break_alive(struct cfs_shard *s, struct shard_sess *sess)
{
	struct cfs_list *pos;

	cfs_list_for_each(pos, &sess->brks) {
		struct shard_brk *b = cfs_list_entry(pos, struct shard_brk, sess_link);

		if (b->data)
			b->stale_ns = cfs_min(s->now_ns + s->lease_ns / 2,
					      b->sent_ns + SHARD_LEASE_LIVES * s->lease_ns);
	}
}

/* CB_ASK; the answer goes to op->getattr */
int ask_send(struct cfs_shard *s, struct shard_op *op, struct shard_sess *to, uint64_t ino)
{
	struct shard_brk *b = brk_new(s, op, to);

	if (!b)
		return -ENOMEM;
	b->ask_ino = ino;
	brk_send(s, b);
	return 0;
}

uint64_t trim_send(struct cfs_shard *s, struct shard_sess *to, uint64_t ino)
{
	struct shard_brk *b = brk_new(s, NULL, to);

	if (!b)
		return 0;
	b->ask_ino = ino;
	b->trim = true;
	brk_send(s, b);
	return b->tag;
}

void trim_want(struct cfs_shard *s, uint64_t tag, uint64_t until_ns)
{
	struct shard_brk *b = brk_find(s, tag);

	if (b)
		b->wanted_until_ns = cfs_max(b->wanted_until_ns, until_ns);
}
