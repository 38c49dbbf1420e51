/* SPDX-License-Identifier: MIT */
/* lane: gate,long */
/*
 * Proves the one rule of docs/internals/lease-protocol.md against random clients: after every message and every log entry, whatever any
 * client may still believe (names, attributes, leases, data) is what the applied state says. The clients keep what V bits allow,
 * with break_gen as the page wants it; they answer recalls late, flush first, lose connections, fall silent, and the leader
 * changes. At the end of each seed nothing is left waiting. A seed that fails is printed, and --seed repeats it.
 */
#include "selftests/lib/c/lane.h"
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <cmocka.h>

#include "selftests/lib/c/shard_world.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>

#include "base/log.h"
#include "base/rng.h"
#include "rpc/codec.h"
#include "selftests/lib/c/search_seed.h"

#define CLIENTS	  4u
#define DIRS	  3u   /* the root and two below it */
#define NAMES	  5u   /* in each */
#define OPS_MAX	  5u   /* of a client at once, each with a slot of its own; the last one flushes */
#define FLUSH	  (OPS_MAX - 1)
#define INOS_MAX  4096u
#define GENS	  (1u << 16)
#define STEPS	  3000u

struct name {
	bool known;
	uint64_t ino; /* 0: absent */
};

struct file {
	bool attr_known;
	struct cfs_attr attr;
	unsigned lease;
	bool dirty;
	uint64_t size; /* of the data, with a lease */
	unsigned recalled; /* items to be answered after a flush */
};

struct pending {
	bool busy;
	bool mutates;
	uint16_t opcode;
	uint64_t tag, gen;
	uint64_t dir, dir2, ino;
	unsigned want;
	char name[16], name2[16];
	char body[512];
	size_t len;
	bool sent; /* on the present connection */
};

struct answer {
	struct brk b;
	bool due; /* else it waits for a flush */
};

struct mc { /* a model client */
	struct client *c;
	uint64_t deadline_ns, beat_ns, gen;
	uint64_t epoch; /* of the leader that knows its leases */
	bool silent;
	struct name names[DIRS][NAMES];
	bool dir_lease[DIRS];
	struct file files[INOS_MAX];
	struct pending ops[OPS_MAX];
	struct answer answers[64];
	unsigned n_answers;
	/* what was touched, and at which generation it was last */
	uint64_t dir_gen[DIRS], ino_gen[INOS_MAX];
};

struct model {
	struct world *w;
	struct mc m[CLIENTS];
	uint64_t dirs[DIRS];
	unsigned n_dirs, n_names; /* in use: few of them, and everybody meets */
	unsigned lazy;		  /* about recalls */
	struct cfs_rng rng;
	uint64_t newest; /* inode made */
	uint64_t replies, granted, kept;
};

static unsigned pick(struct model *md, unsigned n)
{
	return (unsigned)(cfs_rng_next(&md->rng) % n);
}

static unsigned slot_of(uint64_t ino)
{
	assert_true(ino < INOS_MAX);
	return (unsigned)ino;
}

static int dir_of(struct model *md, uint64_t dir)
{
	for (unsigned i = 0; i < DIRS; i++) {
		if (md->dirs[i] == dir)
			return (int)i;
	}
	return -1;
}

static bool alive(struct model *md, const struct mc *m)
{
	return md->w->clock.now_ns < m->deadline_ns;
}

/* ---- what a client forgets ---------------------------------------------------------------------------- */
static void touch_dir(struct model *md, struct mc *m, uint64_t dir)
{
	int d = dir_of(md, dir);

	m->gen++;
	if (d >= 0)
		m->dir_gen[d] = m->gen;
}

static void touch_ino(struct mc *m, uint64_t ino)
{
	m->ino_gen[slot_of(ino)] = ++m->gen;
}

static void forget_name(struct model *md, struct mc *m, uint64_t dir, const char *name)
{
	int d = dir_of(md, dir);

	if (d >= 0)
		m->names[d][name[1] - '0'].known = false;
	touch_dir(md, m, dir);
}

static void forget_attr(struct mc *m, uint64_t ino)
{
	m->files[slot_of(ino)].attr_known = false;
	touch_ino(m, ino);
}

static void forget_dir(struct model *md, struct mc *m, uint64_t dir)
{
	int d = dir_of(md, dir);

	forget_attr(m, dir);
	if (d < 0)
		return;
	memset(m->names[d], 0, sizeof(m->names[d]));
	m->dir_lease[d] = false;
	for (unsigned i = 0; i < INOS_MAX; i++) {
		if (m->files[i].attr_known && cfs_le64_to_cpu(m->files[i].attr.parent) == dir &&
		    m->files[i].lease != CFS_LEASE_EXCL)
			m->files[i].attr_known = false;
	}
	touch_dir(md, m, dir);
}

static void forget_all(struct mc *m)
{
	memset(m->names, 0, sizeof(m->names));
	memset(m->dir_lease, 0, sizeof(m->dir_lease));
	for (unsigned i = 0; i < INOS_MAX; i++) {
		m->files[i].attr_known = false;
		m->files[i].lease = CFS_LEASE_NONE;
		m->files[i].dirty = false;
		m->ino_gen[i] = m->gen + 1;
	}
	m->gen++;
	for (unsigned i = 0; i < DIRS; i++)
		m->dir_gen[i] = m->gen;
}

static void lower(struct mc *m, uint64_t ino, unsigned mode)
{
	struct file *f = &m->files[slot_of(ino)];

	if (f->lease > mode)
		f->lease = mode;
	f->attr_known = false; /* simplest: what governs it now may be another lease */
	touch_ino(m, ino);
}

/* ---- the rule ------------------------------------------------------------------------------------------ */
static bool own_change(const struct mc *m, uint64_t dir, uint64_t ino)
{
	for (unsigned i = 0; i < OPS_MAX; i++) {
		const struct pending *p = &m->ops[i];

		if (!p->busy || !p->mutates)
			continue;
		if ((dir && (p->dir == dir || p->dir2 == dir)) || (ino && p->ino == ino))
			return true;
		/* which inode these change it learns from the reply */
		if (ino && (p->opcode == CFS_OP_UNLINK || p->opcode == CFS_OP_RENAME))
			return true;
	}
	return false;
}

static void check_name(struct model *md, const struct mc *m, unsigned d, unsigned n)
{
	static uint8_t out[CFS_BODY_MAX] __attribute__((aligned(8)));
	char body[64], name[3] = { 'n', (char)('0' + n), 0 };
	uint32_t len = 0, status;
	uint64_t ino = 0;

	status = cfs_meta_read(md->w->meta, CFS_OP_LOOKUP, 0, body, (uint32_t)body_lookup(body, md->dirs[d], name, 0), out,
			       &len);
	assert_true(status == 0 || status == ENOENT);
	if (!status)
		ino = cfs_le64_to_cpu(((struct cfs_entry_rep *)(void *)out)->attr.ino);
	if (ino != m->names[d][n].ino)
		fail_msg("%s believes %llu/%s is %llu, it is %llu", m->c->name, (unsigned long long)md->dirs[d], name,
			 (unsigned long long)m->names[d][n].ino, (unsigned long long)ino);
}

static void check_file(struct model *md, const struct mc *m, uint64_t ino)
{
	const struct file *f = &m->files[ino];
	struct cfs_attr a;

	memset(&a, 0, sizeof(a));
	if (f->attr_known) {
		if (cfs_meta_getattr(md->w->meta, ino, &a))
			fail_msg("%s believes in inode %llu", m->c->name, (unsigned long long)ino);
		if (a.change != f->attr.change || a.nlink != f->attr.nlink || a.mode != f->attr.mode)
			fail_msg("%s has old attributes of %llu: change %llu, now %llu", m->c->name, (unsigned long long)ino,
				 (unsigned long long)f->attr.change, (unsigned long long)a.change);
	}
	if (f->lease == CFS_LEASE_SHARED && !cfs_meta_getattr(md->w->meta, ino, &a) &&
	    cfs_le64_to_cpu(a.size) != f->size)
		fail_msg("%s reads %llu bytes of %llu, there are %llu", m->c->name, (unsigned long long)f->size,
			 (unsigned long long)ino, (unsigned long long)cfs_le64_to_cpu(a.size));
	if (f->lease != CFS_LEASE_EXCL)
		return;
	for (unsigned i = 0; i < CLIENTS; i++) {
		const struct mc *o = &md->m[i];

		if (o != m && alive(md, o) && (o->files[ino].lease || o->files[ino].attr_known))
			fail_msg("%s has %llu exclusively, and %s has lease %u, attributes %d", m->c->name,
				 (unsigned long long)ino, o->c->name, o->files[ino].lease, o->files[ino].attr_known);
	}
}

static void check(struct model *md)
{
	for (unsigned i = 0; i < CLIENTS; i++) {
		struct mc *m = &md->m[i];

		if (!alive(md, m))
			continue;
		for (unsigned d = 0; d < DIRS; d++) {
			for (unsigned n = 0; n < NAMES && !own_change(m, md->dirs[d], 0); n++) {
				if (m->names[d][n].known)
					check_name(md, m, d, n);
			}
		}
		for (uint64_t ino = 0; ino < INOS_MAX; ino++) {
			const struct file *f = &m->files[ino];

			if (!f->attr_known && !f->lease)
				continue;
			md->kept++;
			/* a directory's attributes change with its names */
			if (!own_change(m, dir_of(md, ino) >= 0 ? ino : 0, ino))
				check_file(md, m, ino);
		}
	}
}

/* ---- sending --------------------------------------------------------------------------------------------- */
static void send_op(struct model *md, struct mc *m, unsigned i)
{
	struct pending *p = &m->ops[i];

	p->gen = m->gen;
	p->sent = true;
	p->tag = client_repeat(m->c, p->opcode, p->mutates ? (int)i : -1, p->body, p->len);
	check(md);
}

static void start_op(struct model *md, struct mc *m, unsigned i, uint16_t opcode, size_t len)
{
	struct pending *p = &m->ops[i];

	p->busy = true;
	p->opcode = opcode;
	p->len = len;
	p->mutates = cfs_op_mutates(opcode);
	if (p->mutates) {
		m->c->seq[i]++;
		/* what it will change is not believed meanwhile, and crossing replies do not count */
		if (p->dir)
			forget_name(md, m, p->dir, p->name), forget_attr(m, p->dir);
		if (p->dir2)
			forget_name(md, m, p->dir2, p->name2), forget_attr(m, p->dir2);
		if (p->ino)
			forget_attr(m, p->ino);
	}
	send_op(md, m, i);
}

/* a file that somebody has heard of, or one made lately, alive or not */
static uint64_t some_ino(struct model *md)
{
	uint64_t first = md->dirs[DIRS - 1] + 1;

	for (unsigned i = 0; i < 4; i++) {
		const struct name *n = &md->m[pick(md, CLIENTS)].names[pick(md, md->n_dirs)][pick(md, md->n_names)];

		if (n->known && n->ino >= first)
			return n->ino;
	}
	return md->newest > first + 10 ? md->newest - pick(md, 10) : first + pick(md, 10);
}

static void random_op(struct model *md, struct mc *m, unsigned i)
{
	struct pending *p = &m->ops[i];
	uint64_t ino;
	struct file *f;

	memset(p, 0, sizeof(*p));
	p->dir = md->dirs[pick(md, md->n_dirs)];
	snprintf(p->name, sizeof(p->name), "n%u", pick(md, md->n_names));
	ino = some_ino(md);
	f = &m->files[slot_of(ino)];
	switch (pick(md, 14)) {
	case 0: case 1: case 2:
		start_op(md, m, i, CFS_OP_LOOKUP, body_lookup(p->body, p->dir, p->name, pick(md, 2)));
		break;
	case 3:
		p->dir = 0;
		p->ino = pick(md, 4) ? ino : md->dirs[pick(md, md->n_dirs)];
		memcpy(p->body, &(cfs_le64){ cfs_cpu_to_le64(p->ino) }, 8);
		start_op(md, m, i, CFS_OP_GETATTR, 8);
		break;
	case 4: case 5:
		start_op(md, m, i, CFS_OP_MKNODE, body_mknode(p->body, p->dir, p->name, S_IFREG | 0644,
							      pick(md, 2) ? CFS_MK_LEASE : 0));
		break;
	case 6:
		if (pick(md, 2)) {
			p->busy = false;
			break;
		}
		start_op(md, m, i, CFS_OP_UNLINK, body_unlink(p->body, p->dir, p->name, false, 0, false));
		break;
	case 7:
		p->dir2 = md->dirs[pick(md, md->n_dirs)];
		snprintf(p->name2, sizeof(p->name2), "n%u", pick(md, md->n_names));
		start_op(md, m, i, CFS_OP_RENAME, body_rename(p->body, p->dir, p->name, p->dir2, p->name2, pick(md, 4) == 0 ? 2 : 0));
		break;
	case 8:
		p->ino = ino;
		start_op(md, m, i, CFS_OP_LINK, body_link(p->body, ino, p->dir, p->name));
		break;
	case 9:
		p->dir = 0;
		p->ino = ino;
		start_op(md, m, i, CFS_OP_SETATTR, body_chmod(p->body, ino, 0600 + pick(md, 0100)));
		break;
	case 10:
		p->dir = 0;
		p->ino = ino;
		if (f->lease == CFS_LEASE_EXCL) /* what is not committed yet is cut, too */
			f->dirty = false;
		start_op(md, m, i, CFS_OP_SETATTR, body_truncate(p->body, ino, pick(md, 100)));
		break;
	case 11: case 12:
		p->dir = 0;
		p->ino = ino;
		p->want = 1 + pick(md, 2);
		start_op(md, m, i, CFS_OP_OPEN, body_open(p->body, ino, p->want, 0));
		break;
	case 13: /* write into the cache; a flush by and by */
		p->busy = false;
		if (f->lease == CFS_LEASE_EXCL && !own_change(m, 0, ino)) {
			f->dirty = true;
			f->size += pick(md, 50);
		}
		break;
	}
}

static void flush(struct model *md, struct mc *m, uint64_t ino)
{
	struct pending *p = &m->ops[FLUSH];
	struct file *f = &m->files[slot_of(ino)];
	char data[CFS_INLINE_MAX];
	size_t n = cfs_min(f->size, (uint64_t)400);

	memset(p, 0, sizeof(*p));
	memset(data, 'x', n);
	data[n] = 0;
	f->size = n;
	f->dirty = false;
	p->ino = ino;
	start_op(md, m, FLUSH, CFS_OP_COMMIT, body_commit(p->body, ino, data));
}

/* ---- replies ------------------------------------------------------------------------------------------------ */
static bool dir_untouched(struct model *md, const struct mc *m, const struct pending *p, uint64_t dir)
{
	int d = dir_of(md, dir);

	return d >= 0 && m->dir_gen[d] <= p->gen;
}

static bool ino_untouched(const struct mc *m, const struct pending *p, uint64_t ino)
{
	return m->ino_gen[slot_of(ino)] <= p->gen;
}

static void keep_name(struct model *md, struct mc *m, const struct pending *p, uint64_t dir, const char *name, uint64_t ino)
{
	int d = dir_of(md, dir);

	if (!dir_untouched(md, m, p, dir) || own_change(m, dir, 0))
		return;
	m->names[d][name[1] - '0'] = (struct name){ true, ino };
	m->dir_lease[d] = true;
}

static void keep_attr(struct model *md, struct mc *m, const struct pending *p, const struct cfs_attr *a)
{
	uint64_t ino = cfs_le64_to_cpu(a->ino), parent = cfs_le64_to_cpu(a->parent);
	int d = parent ? dir_of(md, parent) : -1;

	if (!ino_untouched(m, p, ino) || own_change(m, dir_of(md, ino) >= 0 ? ino : 0, ino))
		return;
	if (parent && m->files[slot_of(ino)].lease != CFS_LEASE_EXCL && (d < 0 || !dir_untouched(md, m, p, parent)))
		return;
	m->files[slot_of(ino)].attr_known = true;
	m->files[slot_of(ino)].attr = *a;
	if (d >= 0)
		m->dir_lease[d] = true;
}

static void keep_lease(struct mc *m, const struct pending *p, const struct cfs_attr *a, unsigned lease)
{
	uint64_t ino = cfs_le64_to_cpu(a->ino);
	struct file *f = &m->files[slot_of(ino)];

	if (!ino_untouched(m, p, ino) || own_change(m, 0, ino) || S_ISDIR(cfs_le32_to_cpu(a->mode)))
		return;
	if (lease > f->lease) {
		if (!f->lease)
			f->size = cfs_le64_to_cpu(a->size);
		f->lease = lease;
	}
}

static void check_gone(struct model *md, uint32_t valid, uint64_t ino)
{
	struct cfs_attr a;

	assert_true(!(valid & CFS_V_GONE) || cfs_meta_getattr(md->w->meta, ino, &a) == -ENOENT);
}

static void success(struct model *md, struct mc *m, struct pending *p, const struct fake_sent *r)
{
	const struct cfs_entry_rep *e = (const void *)r->body;
	const struct cfs_attr_rep *ar = (const void *)r->body;
	const struct cfs_unlink_rep *u = (const void *)r->body;
	const struct cfs_rename_rep *rn = (const void *)r->body;
	const struct cfs_open_rep *o = (const void *)r->body;
	uint32_t status = cfs_le32_to_cpu(r->hdr.status), v;

	switch (p->opcode) {
	case CFS_OP_LOOKUP:
	case CFS_OP_MKNODE:
	case CFS_OP_LINK:
		v = cfs_le32_to_cpu(e->valid);
		if (!status)
			keep_lease(m, p, &e->attr, cfs_le32_to_cpu(e->lease));
		if (v & CFS_V_ENTRY)
			keep_name(md, m, p, p->dir, p->name, cfs_le64_to_cpu(e->attr.ino));
		if (v & CFS_V_ATTR)
			keep_attr(md, m, p, &e->attr);
		if (p->opcode != CFS_OP_LOOKUP && (v & CFS_V_DIRATTR))
			keep_attr(md, m, p, &((const struct cfs_make_rep *)(const void *)r->body)->dirattr);
		md->granted += !!v;
		md->newest = cfs_max(md->newest, cfs_le64_to_cpu(e->attr.ino));
		break;
	case CFS_OP_GETATTR:
	case CFS_OP_SETATTR:
		keep_lease(m, p, &ar->attr, cfs_le32_to_cpu(ar->lease));
		if (cfs_le32_to_cpu(ar->valid) & CFS_V_ATTR)
			keep_attr(md, m, p, &ar->attr);
		if (p->opcode == CFS_OP_SETATTR) /* whatever it was, it is this now */
			m->files[p->ino].size = cfs_le64_to_cpu(ar->attr.size);
		break;
	case CFS_OP_UNLINK:
		v = cfs_le32_to_cpu(u->valid);
		if (v & CFS_V_ENTRY)
			keep_name(md, m, p, p->dir, p->name, 0);
		if (v & CFS_V_DIRATTR)
			keep_attr(md, m, p, &u->dirattr);
		check_gone(md, v, cfs_le64_to_cpu(u->attr.ino));
		if (!u->attr.nlink) {
			m->files[slot_of(cfs_le64_to_cpu(u->attr.ino))].lease = CFS_LEASE_NONE;
			m->files[slot_of(cfs_le64_to_cpu(u->attr.ino))].dirty = false;
		}
		forget_attr(m, cfs_le64_to_cpu(u->attr.ino));
		break;
	case CFS_OP_RENAME:
		check_gone(md, cfs_le32_to_cpu(rn->valid), cfs_le64_to_cpu(rn->other.ino));
		if (rn->other.ino && !rn->other.nlink) {
			m->files[slot_of(cfs_le64_to_cpu(rn->other.ino))].lease = CFS_LEASE_NONE;
			m->files[slot_of(cfs_le64_to_cpu(rn->other.ino))].dirty = false;
			forget_attr(m, cfs_le64_to_cpu(rn->other.ino));
		}
		forget_attr(m, cfs_le64_to_cpu(rn->attr.ino));
		if (rn->other.ino)
			forget_attr(m, cfs_le64_to_cpu(rn->other.ino));
		break;
	case CFS_OP_OPEN:
		keep_lease(m, p, &o->attr, cfs_le32_to_cpu(o->lease));
		if (cfs_le32_to_cpu(o->valid) & CFS_V_ATTR)
			keep_attr(md, m, p, &o->attr);
		break;
	}
}

/* an own change is over: what was read meanwhile does not count, but its own reply does */
static void settle_own(struct model *md, struct mc *m, const struct pending *p)
{
	if (!p->mutates)
		return;
	if (p->dir)
		touch_dir(md, m, p->dir), touch_ino(m, p->dir);
	if (p->dir2)
		touch_dir(md, m, p->dir2), touch_ino(m, p->dir2);
	if (p->ino)
		touch_ino(m, p->ino);
}

static void new_session(struct model *md, struct mc *m)
{
	char name[16];
	static unsigned n;

	forget_all(m);
	for (unsigned i = 0; i < m->n_answers; i++)
		fake_sent_free(m->answers[i].b.msg);
	m->n_answers = 0;
	memset(m->ops, 0, sizeof(m->ops));
	if (m->c)
		client_free(m->c);
	snprintf(name, sizeof(name), "c%u", ++n);
	md->w->manual = false;
	m->c = client_new(md->w, name);
	md->w->manual = true;
	m->deadline_ns = m->beat_ns = md->w->clock.now_ns;
	m->deadline_ns += WORLD_LEASE_MS * CFS_NSEC_PER_MSEC;
	m->epoch = md->w->term;
}

static void take_reply(struct model *md, struct mc *m)
{
	struct fake_sent *r = fake_conn_take(m->c->worker);
	uint32_t status;

	assert_non_null(r);
	status = cfs_le32_to_cpu(r->hdr.status);
	for (unsigned i = 0; i < OPS_MAX; i++) {
		struct pending *p = &m->ops[i];
		struct pending done = *p;

		if (!p->busy || !p->sent || p->tag != cfs_le64_to_cpu(r->hdr.tag))
			continue;
		md->replies++;
		if (status == CFS_E_GRACE || status == CFS_E_NOTLEADER) {
			p->sent = false;
			break;
		}
		assert_int_not_equal(status, CFS_E_BADSEQ);
		assert_int_not_equal(status, CFS_E_PROTO);
		if (status == CFS_E_BADSESSION) {
			new_session(md, m);
			break;
		}
		p->busy = false;
		/* its own change is no reason to disbelieve its own reply; those of others after it was sent are */
		if (!status || (status == ENOENT && p->opcode == CFS_OP_LOOKUP && r->body_len))
			success(md, m, &done, r);
		settle_own(md, m, &done);
		break;
	}
	fake_sent_free(r);
}

/* ---- recalls ------------------------------------------------------------------------------------------------- */
static void take_callback(struct model *md, struct mc *m)
{
	struct fake_sent *first = cfs_list_first(&m->c->cb->sent, struct fake_sent, link);
	uint16_t opcode = cfs_le16_to_cpu(first->hdr.opcode);
	struct answer *an = &m->answers[m->n_answers];
	uint64_t tag, ino;

	if (first->hdr.flags & CFS_MSG_REPLY) {
		uint64_t epoch = opcode == CFS_OP_HEARTBEAT && !first->hdr.status ? cfs_get_le64(first->body) : 0;

		if (epoch == m->epoch)
			m->deadline_ns = m->beat_ns + WORLD_LEASE_MS * CFS_NSEC_PER_MSEC;
		if (cfs_le32_to_cpu(first->hdr.status) == CFS_E_BADSESSION)
			new_session(md, m);
		else
			fake_sent_free(fake_conn_take(m->c->cb));
		return;
	}
	if (opcode == CFS_OP_CB_ASK) {
		tag = client_ask(m->c, &ino);
		client_answer_ask(m->c, tag, m->files[slot_of(ino)].size, m->files[slot_of(ino)].lease == CFS_LEASE_EXCL);
		return;
	}
	assert_in_range(m->n_answers, 0, CFS_ARRAY_SIZE(m->answers) - 1);
	client_break(m->c, &an->b);
	an->due = true;
	for (unsigned i = 0; i < an->b.n; i++) {
		uint32_t flags = an->b.items[i].flags;

		if (flags & CFS_BRK_NAME)
			forget_name(md, m, an->b.items[i].dir, an->b.items[i].name);
		if (flags & CFS_BRK_DIRATTR)
			forget_attr(m, an->b.items[i].dir);
		if (flags & CFS_BRK_DIR)
			forget_dir(md, m, an->b.items[i].dir);
		if (flags & CFS_BRK_ATTR)
			forget_attr(m, an->b.items[i].ino);
		if ((flags & CFS_BRK_DATA) && m->files[slot_of(an->b.items[i].ino)].dirty)
			an->due = false;
	}
	m->n_answers++;
}

/* answer one, if its flushes are done; or start them */
static void give_answer(struct model *md, struct mc *m)
{
	unsigned k = pick(md, m->n_answers);
	struct answer an = m->answers[k];

	for (unsigned i = 0; i < an.b.n; i++) {
		uint64_t ino = an.b.items[i].ino;

		if (!(an.b.items[i].flags & CFS_BRK_DATA))
			continue;
		if (m->ops[FLUSH].busy)
			return;
		if (m->files[slot_of(ino)].dirty) {
			flush(md, m, ino);
			return;
		}
	}
	for (unsigned i = 0; i < an.b.n; i++) {
		if (an.b.items[i].flags & CFS_BRK_DATA)
			lower(m, an.b.items[i].ino, an.b.items[i].item.to_mode);
	}
	m->answers[k] = m->answers[--m->n_answers];
	client_answer(m->c, &an.b, pick(md, 2) ? CFS_BRKR_OPEN : 0);
	check(md);
}

/* ---- connections, leaders, time --------------------------------------------------------------------------------- */
static void reconnect(struct mc *m, uint32_t role)
{
	client_connect(m->c, role);
	if (role == CFS_ROLE_WORKER) {
		for (unsigned i = 0; i < OPS_MAX; i++)
			m->ops[i].sent = false;
		return;
	}
	/* unanswered recalls come again */
	for (unsigned i = 0; i < m->n_answers; i++)
		fake_sent_free(m->answers[i].b.msg);
	m->n_answers = 0;
}

static void reclaim(struct model *md, struct mc *m)
{
	char body[sizeof(struct cfs_lease_list) + 64 * sizeof(struct cfs_lease_item)];
	struct cfs_lease_list list = { .flags = cfs_cpu_to_le32(CFS_RECLAIM_LAST) };
	struct cfs_lease_item it[64];
	struct fake_sent *r;
	uint64_t tag;
	unsigned n = 0;

	memset(it, 0, sizeof(it));
	for (unsigned d = 0; d < DIRS; d++) {
		if (m->dir_lease[d])
			it[n].ino = cfs_cpu_to_le64(md->dirs[d]), it[n++].mode = CFS_LEASE_SHARED;
	}
	for (uint64_t i = 0; i < INOS_MAX && n < 64; i++) {
		if (m->files[i].lease)
			it[n].ino = cfs_cpu_to_le64(i), it[n++].mode = (uint8_t)m->files[i].lease;
	}
	assert_true(n < 64);
	list.n = cfs_cpu_to_le32(n);
	memcpy(body, &list, sizeof(list));
	memcpy(body + sizeof(list), it, n * sizeof(it[0]));
	tag = client_send(m->c, CFS_OP_RECLAIM, -1, body, sizeof(list) + n * sizeof(it[0]));
	if (client_reply(m->c, tag, &r)) {
		fake_sent_free(r);
		new_session(md, m);
		return;
	}
	memcpy(it, r->body + sizeof(list), n * sizeof(it[0]));
	fake_sent_free(r);
	for (unsigned i = 0; i < n; i++) {
		uint64_t ino = cfs_le64_to_cpu(it[i].ino);

		if (dir_of(md, ino) >= 0 && !it[i].mode)
			forget_dir(md, m, ino);
		else if (dir_of(md, ino) < 0)
			lower(m, ino, it[i].mode);
		if (!it[i].mode)
			m->files[slot_of(ino)].dirty = false;
	}
	m->epoch = md->w->term;
}

/* a client that hears of a new leader: what may have been broken under it is not to be believed, unless the leader agrees */
static void meet_leader(struct model *md, struct mc *m)
{
	reconnect(m, CFS_ROLE_WORKER);
	reconnect(m, CFS_ROLE_CALLBACK);
	if (!alive(md, m))
		forget_all(m);
	reclaim(md, m);
}

static void change_leader(struct model *md)
{
	/* what was proposed may have reached a majority, from the front, or not */
	unsigned survive = pick(md, md->w->log.n + 1);

	cfs_shard_lost_leadership(md->w->shard);
	while (survive--)
		fake_log_commit(&md->w->log);
	fake_log_drop(&md->w->log);
	check(md);
	cfs_shard_become_leader(md->w->shard, ++md->w->term, 0);
	fake_log_commit_all(&md->w->log);
	for (unsigned i = 0; i < CLIENTS; i++) {
		if (!md->m[i].silent)
			meet_leader(md, &md->m[i]);
	}
	check(md);
}

static void heartbeat(struct model *md, struct mc *m)
{
	/* one at a time: the deadline counts from when the answered one was sent */
	struct cfs_list *pos;

	cfs_list_for_each(pos, &m->c->cb->sent) {
		if (cfs_list_entry(pos, struct fake_sent, link)->hdr.flags & CFS_MSG_REPLY)
			return;
	}
	m->beat_ns = md->w->clock.now_ns;
	client_send_cb(m->c, CFS_OP_HEARTBEAT, NULL, 0);
}

static void pass_time(struct model *md, uint64_t ms)
{
	fake_clock_advance_ms(&md->w->clock, ms);
	for (unsigned i = 0; i < CLIENTS; i++) {
		struct mc *m = &md->m[i];

		if (!alive(md, m))
			forget_all(m);
		if (!m->silent && md->w->clock.now_ns - m->beat_ns > WORLD_LEASE_MS / 4 * CFS_NSEC_PER_MSEC)
			heartbeat(md, m);
	}
	check(md);
}

static void resend(struct model *md, struct mc *m)
{
	for (unsigned i = 0; i < OPS_MAX; i++) {
		if (m->ops[i].busy && !m->ops[i].sent)
			send_op(md, m, i);
	}
}

/* is the leader waiting for sessions to come back? Then time flies */
static bool waiting(struct model *md)
{
	struct cfs_shard_stat st;

	cfs_shard_stat(md->w->shard, &st);
	return st.grace;
}

static void step(struct model *md, bool wind_down)
{
	struct mc *m = &md->m[pick(md, CLIENTS)];
	unsigned i;

	switch (pick(md, 8)) {
	case 0:
	case 1:
		if (wind_down || m->silent)
			break;
		i = pick(md, OPS_MAX - 1);
		if (!m->ops[i].busy)
			random_op(md, m, i);
		break;
	case 2:
	case 3:
		if (m->c->worker->n_sent && !m->silent)
			take_reply(md, m);
		break;
	case 4:
		if (m->c->cb->n_sent && !m->silent && m->n_answers < CFS_ARRAY_SIZE(m->answers))
			take_callback(md, m);
		break;
	case 5:
		if (m->n_answers && !m->silent && (wind_down || !pick(md, md->lazy)))
			give_answer(md, m);
		break;
	case 6:
		fake_log_commit(&md->w->log);
		break;
	case 7:
		switch (pick(md, 60)) {
		case 0:
			if (!m->silent)
				reconnect(m, pick(md, 2) ? CFS_ROLE_WORKER : CFS_ROLE_CALLBACK);
			break;
		case 1:
			if (!wind_down && !pick(md, 2))
				change_leader(md);
			break;
		case 2:
			m->silent = !wind_down;
			break;
		case 3: case 4: case 5: case 6:
			if (!m->silent)
				break;
			m->silent = false;
			if (m->epoch != md->w->term)
				meet_leader(md, m);
			break;
		default:
			pass_time(md, 1 + pick(md, waiting(md) ? 1500 : 100));
		}
		break;
	}
	if (!m->silent)
		resend(md, m);
	check(md);
}

static bool busy(const struct model *md)
{
	for (unsigned i = 0; i < CLIENTS; i++) {
		const struct mc *m = &md->m[i];

		for (unsigned j = 0; j < OPS_MAX; j++) {
			if (m->ops[j].busy)
				return true;
		}
		if (m->n_answers || m->c->worker->n_sent)
			return true;
	}
	return md->w->log.n != 0;
}

static void run_seed(uint64_t seed, uint64_t *ret_kept, uint64_t *ret_granted)
{
	static struct model md;
	struct client *first;
	unsigned i;

	memset(&md, 0, sizeof(md));
	cfs_rng_seed(&md.rng, seed);
	md.n_dirs = 1 + seed % DIRS;
	md.n_names = 1 + seed / 2 % NAMES;
	md.lazy = 1 + seed % 5 * 3;
	md.w = world_new();
	for (i = 0; i < CLIENTS; i++)
		new_session(&md, &md.m[i]);
	first = md.m[0].c;
	md.w->manual = false;
	md.dirs[0] = CFS_INO_ROOT;
	for (i = 1; i < DIRS; i++)
		md.newest = md.dirs[i] = client_create(first, CFS_INO_ROOT, (char[]){ 'd', (char)('0' + i), 0 },
						       S_IFDIR | 0755, 0, NULL);
	md.w->manual = true;
	for (i = 0; i < STEPS; i++)
		step(&md, false);
	/* everybody is well again: all that waits must come to its end */
	for (i = 0; i < CLIENTS; i++) {
		md.m[i].silent = false;
		if (md.m[i].epoch != md.w->term)
			meet_leader(&md, &md.m[i]);
	}
	for (i = 0; i < 200000 && busy(&md); i++)
		step(&md, true);
	if (busy(&md))
		fail_msg("something waits for ever");
	*ret_kept += md.kept;
	*ret_granted += md.granted;
	for (i = 0; i < CLIENTS; i++)
		client_free(md.m[i].c);
	world_free(md.w);
}

static uint64_t seed_from = 1, seed_to;

static void test_random(void **state)
{
	const uint64_t seeds = seed_to - seed_from + 1;
	uint64_t kept = 0, granted = 0;

	(void)state;
	for (uint64_t seed = seed_from; seed <= seed_to; seed++) {
		printf("seed %llu\n", (unsigned long long)seed);
		fflush(stdout);
		run_seed(seed, &kept, &granted);
	}
	printf("%llu beliefs looked at, %llu replies with bits\n", (unsigned long long)kept, (unsigned long long)granted);
	/* a rule about nothing would be kept easily */
	assert_true(seed_from == seed_to || (kept / seeds > 1666 && granted > 10 * seeds));
}

int main(int argc, char **argv)
{
	const struct CMUnitTest tests[] = { cmocka_unit_test(test_random) };

	seed_to = by_lane(4, 30);
	cfs_log_set_level(CFS_LOG_ERR);
	search_select(argc, argv, "test_random");
	if (search_seed)
		seed_from = seed_to = search_seed;
	cfs_limit_set("shard_i.h:SHARD_OPS_MAX", 65536); /* client_new() does not repeat its request */
	return cmocka_run_group_tests(tests, NULL, NULL);
}
