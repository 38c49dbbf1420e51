/* SPDX-License-Identifier: MIT */
/*
 * locks.c - file locks: asked of the leader, or, under a lock lease, granted by the client itself with the product's table of locks. What a client
 * believes while its deadline lies ahead must be what the log says: then nobody else has a lock there (witness.c).
 */
#include "sim_i.h"

static struct lock_lease *lease_find(struct client_s *c, uint64_t ino)
{
	for (unsigned i = 0; i < LOCK_LEASES; i++)
		if (c->locks[i].ino == ino && ino)
			return &c->locks[i];
	return NULL;
}

static void lease_drop(struct lock_lease *l)
{
	cfs_locktab_free(&l->tab);
	*l = (struct lock_lease){ 0 };
}

void locks_lost(struct client_s *c)
{
	for (unsigned i = 0; i < LOCK_LEASES; i++)
		lease_drop(&c->locks[i]);
}

/* does a LOCK about this file wait for its answer? asks: one that wants the lease */
static bool under_way(struct client_s *c, uint64_t ino, bool asks)
{
	for (unsigned t = 0; t < SLOTS; t++) {
		const struct cfs_lock_req *q = (const void *)c->th[t].r.body;

		if (c->th[t].job == JOB_LOCK && c->th[t].lock_ino == ino && (!asks || q->flags))
			return true;
	}
	return false;
}

/* room for those that are asked for, too */
static bool has_room(struct client_s *c)
{
	unsigned n = 0;

	for (unsigned i = 0; i < LOCK_LEASES; i++)
		n += !c->locks[i].ino;
	return n > THREADS;
}

static void lock_here(struct client_s *c, struct thread *th, struct lock_lease *l,
		      const struct cfs_held_lock *want)
{
	const struct inode *in = inode_of(l->ino);

	if (l->returning || (want->kind != CFS_LOCK_UNLOCK && !client_live(c)))
		return;
	if (client_live(c) && !c->leaves && in->exists && in->lock_lease != c->session)
		fail("client %u grants locks on inode %" PRIu64 ", which session %" PRIu64 " may",
		     c->i, l->ino, in->lock_lease);
	if (cfs_locktab_conflict(&l->tab, want))
		return;
	CFS_ASSERT(!cfs_locktab_set(&l->tab, want));
	trace("client %u: owner %" PRIu64 " has lock %u of inode %" PRIu64 " from %" PRIu64
	      " to %" PRIu64 " by itself",
	      c->i, want->owner, want->kind, l->ino, want->start, want->end);
	th->has_locks = want->kind != CFS_LOCK_UNLOCK;
	th->lock_ino = l->ino;
	W->st.locks_here++;
}

void locks_ask(struct client_s *c, unsigned t, uint64_t ino)
{
	struct thread *th = &c->th[t];
	struct cfs_lock_req *q = (void *)th->r.body;
	unsigned a = pick(CELLS), b = a + pick(CELLS - a);
	uint8_t kind = pick(2) ? CFS_LOCK_READ : CFS_LOCK_WRITE;
	struct cfs_held_lock want;
	struct lock_lease *l;
	uint32_t len;

	if (th->has_locks)
		ino = th->lock_ino;
	if (!ino)
		return;
	if (th->has_locks && (W->calm || pick(3))) {
		a = 0;
		b = CELLS - 1;
		kind = CFS_LOCK_UNLOCK;
	}
	len = (uint32_t)body_lock(th->r.body, ino, t + 1, 8 * a, 8 * b + 7, kind,
				  kind != CFS_LOCK_UNLOCK && pick(2));
	want = cfs_held_lock_of(q);
	l = lease_find(c, ino);
	if (l) {
		lock_here(c, th, l, &want);
		return;
	}
	if (kind != CFS_LOCK_UNLOCK && pick(3) && has_room(c) && !under_way(c, ino, false))
		q->flags = CFS_LF_LEASE;
	trace("client %u/%u: lock %u of inode %" PRIu64 " cells %u to %u%s%s", c->i, t, kind, ino,
	      a, b, q->wait ? ", waits" : "", q->flags ? ", wants the lease" : "");
	th->dir = 0;
	th->lock_ino = ino;
	th->cancelled = false;
	th->job = JOB_LOCK;
	req_start(c, t, CFS_OP_LOCK, len);
}

void locks_answered(struct client_s *c, unsigned t, struct cfs_msg *msg)
{
	uint32_t status = cfs_le32_to_cpu(msg->hdr.status);
	struct thread *th = &c->th[t];
	struct cfs_held_lock lock;
	struct cfs_lock_req q;

	memcpy(&q, th->r.body, sizeof(q));
	th->job = JOB_NONE;
	if (!status && cfs_le32_to_cpu(msg->hdr.body_len) == sizeof(struct cfs_lock_rep) &&
	    cfs_get_le32(msg->body)) {
		struct lock_lease *l = c->locks;

		while (l->ino)
			l++;
		l->ino = th->lock_ino;
		lock = cfs_held_lock_of(&q);
		CFS_ASSERT(!cfs_locktab_set(&l->tab, &lock));
	}
	if (!status)
		th->has_locks = q.kind != CFS_LOCK_UNLOCK;
	else if (status == ENOENT || status == ESTALE)
		th->has_locks = false;
	else if (q.kind == CFS_LOCK_UNLOCK)
		fail("client %u: unlocking inode %" PRIu64 " gives %u", c->i, th->lock_ino, status);
}

/* in parts, at times; the last one has the RETURN */
static void tell(struct client_s *c, unsigned t, struct lock_lease *l)
{
	struct thread *th = &c->th[t];
	struct cfs_lock_req *q = (void *)th->r.body;
	unsigned n = 0;

	l->returning = true;
	while (l->told < l->tab.n && (n < 2 || pick(4))) {
		q[n] = cfs_held_lock_req(l->ino, &l->tab.v[l->told++]);
		q[n++].flags = CFS_LF_TELL;
	}
	if (l->told == l->tab.n)
		q[n++] = (struct cfs_lock_req){ .ino = cfs_cpu_to_le64(l->ino),
						.kind = CFS_LOCK_RETURN,
						.flags = CFS_LF_TELL };
	th->ino = l->ino;
	th->dir = 0;
	th->job = JOB_TELL;
	req_start(c, t, CFS_OP_LOCK, n * (uint32_t)sizeof(*q));
}

void locks_told(struct client_s *c, unsigned t, struct cfs_msg *msg)
{
	struct thread *th = &c->th[t];
	struct lock_lease *l = lease_find(c, th->ino);
	const struct cfs_lock_req *q = (const void *)th->r.body;

	th->job = JOB_NONE;
	if (msg->hdr.status)
		fail("client %u: telling the locks on inode %" PRIu64 " gives %u", c->i, th->ino,
		     cfs_le32_to_cpu(msg->hdr.status));
	else if (q[th->r.len / sizeof(*q) - 1].kind == CFS_LOCK_RETURN)
		lease_drop(l);
	else
		tell(c, t, l);
}

bool locks_return(struct client_s *c, unsigned t)
{
	struct lock_lease *l = &c->locks[pick(LOCK_LEASES)];

	if (!l->ino || l->returning)
		return false;
	tell(c, t, l);
	return true;
}

bool locks_owed(struct client_s *c, uint64_t ino)
{
	struct lock_lease *l = lease_find(c, ino);

	for (unsigned t = THREADS; t < SLOTS && l && !l->returning; t++)
		if (!c->th[t].r.busy && c->th[t].job == JOB_NONE)
			tell(c, t, l);
	return l || under_way(c, ino, true);
}
