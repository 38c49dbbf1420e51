// SPDX-License-Identifier: MIT
/*
 * intents.c - the client side of docs/internals/lease-protocol.md: delegations, inode ranges, local
 * completion and batches. A holder's view of a delegated directory is the model with its pending
 * intents on top. All its other requests wait for the intents that precede them.
 */
#include "sim_i.h"

#include <linux/fs.h>

enum {
	BURST_MAX = 6,
	DELAY_MAX_MS = 50,
	INODES_MAX = 600, /* a checkpoint must fit into half of a simulated disk's segment */
};

bool intents_enabled(const struct client_s *c)
{
	return (W->seed & 2) && c->i % 2 == 0;
}

static const struct intent *pending(const struct client_s *c, uint64_t number)
{
	return intent_of(c->nowsync.pending[number % PENDING_MAX]);
}

/* ---- delegations ---- */

bool intents_holds(const struct client_s *c, uint64_t dir)
{
	for (unsigned i = 0; i < DELEGATIONS_MAX; i++)
		if (c->nowsync.held[i] == dir)
			return true;
	return false;
}

static void hold(struct client_s *c, uint64_t dir)
{
	unsigned slot = pick(DELEGATIONS_MAX);

	for (unsigned i = 0; i < DELEGATIONS_MAX; i++)
		if (!c->nowsync.held[i])
			slot = i;
	if (!intents_holds(c, dir))
		c->nowsync.held[slot] = dir;
}

void intents_revoke(struct client_s *c, uint64_t dir)
{
	c->nowsync.revocations++;
	for (unsigned i = 0; i < DELEGATIONS_MAX; i++)
		if (!dir || c->nowsync.held[i] == dir)
			c->nowsync.held[i] = 0;
}

static uint64_t some_held(const struct client_s *c)
{
	const unsigned first = pick(DELEGATIONS_MAX);

	for (unsigned i = 0; i < DELEGATIONS_MAX; i++)
		if (c->nowsync.held[(first + i) % DELEGATIONS_MAX])
			return c->nowsync.held[(first + i) % DELEGATIONS_MAX];
	return 0;
}

uint64_t intents_delegated_dir(void)
{
	const uint64_t dir = some_held(&W->clients[pick(W->n_clients)]);

	return dir && inode_of(dir)->born ? dir : 0;
}

static void request_delegation(struct client_s *c, unsigned t, uint64_t dir)
{
	const struct cfs_ino_req req = { .ino = cfs_cpu_to_le64(dir) };
	struct thread *th = &c->th[t];

	th->job = JOB_NOWSYNC;
	th->dir = dir;
	th->revocations = c->nowsync.revocations;
	memcpy(th->r.body, &req, sizeof(req));
	req_start(c, t, CFS_OP_DELEGATE, sizeof(req));
}

static void delegated(struct client_s *c, const struct thread *th, const struct cfs_msg *msg)
{
	const uint32_t status = cfs_le32_to_cpu(msg->hdr.status);

	if (status && status != EBUSY && status != ENOENT)
		fail("client %u: DELEGATE of %" PRIu64 " fails with %u", c->i, th->dir, status);
	if (status || th->revocations != c->nowsync.revocations || !client_live(c) ||
	    cfs_get_le64(msg->body) != c->epoch || c->epoch != c->seen_epoch)
		return;
	check_granted(c, th->dir);
	hold(c, th->dir);
}

/* ---- the holder's view ---- */

static uint64_t view_entry(const struct client_s *c, uint64_t dir, unsigned name)
{
	for (uint64_t n = c->nowsync.logged; n > c->nowsync.settled; n--) {
		const struct intent *it = pending(c, n);

		if (it->dir != dir || it->opcode == CFS_OP_SETATTR)
			continue;
		if (it->opcode == CFS_OP_RENAME && it->new_name == name)
			return it->ino;
		if (it->name == name)
			return it->opcode == CFS_OP_MKNODE ? it->ino : 0;
	}
	return inode_of(dir)->ents[name];
}

static bool view_is_dir(const struct client_s *c, uint64_t ino)
{
	for (uint64_t n = c->nowsync.logged; n > c->nowsync.settled; n--)
		if (pending(c, n)->opcode == CFS_OP_MKNODE && pending(c, n)->ino == ino)
			return S_ISDIR(pending(c, n)->mode);
	return S_ISDIR(inode_of(ino)->mode);
}

static bool view_is_empty(const struct client_s *c, uint64_t dir)
{
	for (unsigned name = 0; name < NAMES; name++)
		if (view_entry(c, dir, name))
			return false;
	return true;
}

/* Whether the client's delegations cover the entry @ino of @dir. */
static bool covers(struct client_s *c, uint64_t dir, uint64_t ino)
{
	const struct inode *in = inode_of(ino);

	if (own_request(c, ino, ino) || in->is_volume || in->n_snapshots)
		return false;
	return view_is_dir(c, ino) ? intents_holds(c, ino) : !in->born || in->parent == dir;
}

bool intents_change(const struct client_s *c, uint64_t ino)
{
	for (uint64_t n = c->nowsync.logged; ino && n > c->nowsync.settled; n--) {
		const struct intent *it = pending(c, n);

		if (it->dir == ino || it->ino == ino || it->victim == ino)
			return true;
	}
	return false;
}

/* ---- local completion ---- */

static void invalidate(struct client_s *c, const struct intent *it)
{
	cfs_breaks_note(&c->breaks, CFS_BRK_NAME | CFS_BRK_DIRATTR, it->dir, 0, NULL, 0);
	cfs_breaks_note(&c->breaks, CFS_BRK_ATTR, 0, it->ino, NULL, 0);
	forget_name(c, it->dir, it->name);
	forget_name(c, it->dir, it->new_name);
	forget_attr(c, it->dir);
	forget_attr(c, it->ino);
	if (!it->victim)
		return;
	cfs_breaks_note(&c->breaks, CFS_BRK_DIR | CFS_BRK_ATTR | CFS_BRK_DATA, it->victim,
			it->victim, NULL, 0);
	forget_dir(c, it->victim);
}

static void complete(struct client_s *c, struct intent *it)
{
	struct file_ent *victim = it->victim ? file_find(c, it->victim) : NULL;
	struct nowsync *x = &c->nowsync;

	if (victim)
		it->open = victim->orphan = true;
	if (x->logged == x->settled)
		x->due_ns = client_clock(c) + pick(DELAY_MAX_MS) * MS;
	W->intents.inodes += (it->opcode == CFS_OP_MKNODE) - (it->victim != 0);
	x->last = check_completed(c, it);
	x->pending[++x->logged % PENDING_MAX] = x->last;
	invalidate(c, it);
	if (it->opcode == CFS_OP_MKNODE && S_ISDIR(it->mode))
		hold(c, it->ino);
}

static bool plan_create(struct client_s *c, struct intent *it)
{
	if (c->nowsync.next_ino == c->nowsync.end_ino ||
	    W->intents.inodes >= (W->volumes.on ? INODES_MAX / 10 : INODES_MAX))
		return false;
	it->opcode = CFS_OP_MKNODE;
	it->ino = c->nowsync.next_ino++;
	it->mode = pick(3) ? S_IFREG | 0600 | pick(64) : S_IFDIR | 0755;
	it->open = S_ISREG(it->mode) && pick(2);
	return true;
}

static bool plan_rename(struct client_s *c, struct intent *it)
{
	it->opcode = CFS_OP_RENAME;
	it->new_name = pick(NAMES);
	it->victim = view_entry(c, it->dir, it->new_name);
	return !it->victim || (it->victim != it->ino && covers(c, it->dir, it->victim) &&
			       view_is_dir(c, it->victim) == view_is_dir(c, it->ino) &&
			       view_is_empty(c, it->victim));
}

/* Chooses an operation on it->name that succeeds in the holder's view. */
static bool plan(struct client_s *c, struct intent *it)
{
	it->ino = view_entry(c, it->dir, it->name);
	if (!it->ino)
		return plan_create(c, it);
	if (!covers(c, it->dir, it->ino))
		return false;
	switch (pick(4)) {
	case 0:
		it->opcode = CFS_OP_SETATTR;
		it->mode = 0600 + pick(0100);
		if (view_is_dir(c, it->ino))
			it->dir = it->ino;
		return true;
	case 1:
		return plan_rename(c, it);
	default:
		it->opcode = CFS_OP_UNLINK;
		it->victim = it->ino;
		it->rmdir = view_is_dir(c, it->ino);
		return view_is_empty(c, it->ino);
	}
}

static void complete_some(struct client_s *c, uint64_t dir)
{
	const struct inode *in = inode_of(dir);

	if (own_request(c, dir, dir) || !client_live(c))
		return;
	if (c->nowsync.next_ino == c->nowsync.end_ino) /* every intent needs a reserved range */
		return;
	if (in->born && !in->nlink) { /* by this client's synchronous rmdir */
		intents_revoke(c, dir);
		return;
	}
	for (unsigned n = 1 + pick(BURST_MAX); n; n--) {
		struct intent it = { .dir = dir, .name = pick(NAMES) };

		if (c->nowsync.logged - c->nowsync.settled < PENDING_MAX && plan(c, &it))
			complete(c, &it);
	}
}

static bool needs_range(const struct client_s *c)
{
	for (unsigned t = 0; t < THREADS; t++)
		if (c->th[t].r.busy && c->th[t].r.op == CFS_OP_RESERVE)
			return false;
	return c->nowsync.next_ino == c->nowsync.end_ino;
}

/* Other clients soon use every directory, so only a new one is likely to be granted. */
static void seek_delegation(struct client_s *c, unsigned t)
{
	struct thread *th = &c->th[t];

	if (c->made_dir || pick(2)) {
		request_delegation(c, t, c->made_dir ? c->made_dir : th->dir);
		c->made_dir = 0;
		return;
	}
	th->name = pick(NAMES);
	mutate(c, t, CFS_OP_MKNODE,
	       body_mknode(th->r.body, th->dir, name_text(th->name), S_IFDIR | 0755, 0));
}

bool intents_work(struct client_s *c, unsigned t)
{
	struct nowsync *x = &c->nowsync;
	uint64_t dir;

	/* Thread 0 does no ordinary work, in which it could wait long for other clients. */
	if (!intents_enabled(c) || (t && pick(4)))
		return false;
	dir = some_held(c);
	if (needs_range(c)) {
		c->th[t].dir = 0;
		c->th[t].job = JOB_NOWSYNC;
		req_start(c, t, CFS_OP_RESERVE, 0);
	} else if (!dir || (t && !pick(4))) {
		seek_delegation(c, t);
	} else if (!pick(8) && !x->fsync_id && !intents_await(c, x->logged)) {
		x->fsync_id = x->last;
	} else {
		complete_some(c, dir);
	}
	return true;
}

/* ---- batches ---- */

static size_t encode_request(uint8_t *body, const struct intent *it)
{
	const char *name = name_text(it->name);
	struct cfs_rename_req req;
	size_t len;

	if (it->opcode == CFS_OP_MKNODE)
		return body_mknode(body, it->dir, name, it->mode, it->open ? CFS_MK_LEASE : 0);
	if (it->opcode == CFS_OP_UNLINK)
		return body_unlink(body, it->dir, name, it->rmdir, it->ino, it->open);
	if (it->opcode == CFS_OP_SETATTR)
		return body_chmod(body, it->ino, it->mode);
	len = body_rename(body, it->dir, name, it->dir, name_text(it->new_name),
			  !it->victim && it->name % 2 ? RENAME_NOREPLACE : 0);
	memcpy(&req, body, sizeof(req));
	req.hint_ino = cfs_cpu_to_le64(it->victim);
	req.hint_open = it->open;
	memcpy(body, &req, sizeof(req));
	return len;
}

/* The time of an intent carries its id, by which the checker recognizes it in the log. */
static void encode(struct cfs_builder *batch, uint32_t id)
{
	const struct intent *it = intent_of(id);
	_Alignas(8) uint8_t body[1024];
	const size_t len = encode_request(body, it);
	const struct cfs_intent head = { .dir = cfs_cpu_to_le64(it->dir),
					 .ino = cfs_cpu_to_le64(it->ino),
					 .time.sec = cfs_cpu_to_le64(id),
					 .opcode = cfs_cpu_to_le32(it->opcode),
					 .len = cfs_cpu_to_le32((uint32_t)len) };

	cfs_put_struct(batch, &head);
	cfs_put(batch, body, len, "intent");
}

bool intents_await(struct client_s *c, uint64_t number)
{
	c->nowsync.wanted = cfs_max(c->nowsync.wanted, number);
	return c->nowsync.settled >= number;
}

/* Some clients miss the grace period, while their heartbeats keep the session open. */
void intents_new_leader(struct client_s *c)
{
	intents_revoke(c, 0);
	if (c->nowsync.settled < c->nowsync.logged && !pick(3))
		c->nowsync.stalled_ns = client_clock(c) + (LEASE_MS + pick(LEASE_MS)) * MS;
}

bool intents_may_send(struct client_s *c, unsigned t)
{
	if (t == SENDER) /* also before RECLAIM */
		return client_clock(c) >= c->nowsync.stalled_ns;
	return c->epoch == c->seen_epoch && intents_await(c, c->th[t].r.after);
}

void intents_tick(struct client_s *c)
{
	struct thread *th = &c->th[SENDER];
	struct nowsync *x = &c->nowsync;
	struct cfs_intents_req req = { .n = 0 };
	struct cfs_builder batch;

	if (th->r.busy || x->settled == x->logged ||
	    (x->wanted <= x->settled && client_clock(c) < x->due_ns))
		return;
	x->in_flight = (unsigned)(x->logged - x->settled);
	if (!pick(3)) /* as if the rest did not fit */
		x->in_flight = 1 + pick(x->in_flight);
	req.n = cfs_cpu_to_le32(x->in_flight);
	cfs_builder_init(&batch, th->r.body, sizeof(th->r.body));
	cfs_put_struct(&batch, &req);
	for (unsigned i = 1; i <= x->in_flight; i++)
		encode(&batch, x->pending[(x->settled + i) % PENDING_MAX]);
	CFS_ASSERT(!cfs_builder_ok(&batch));
	th->job = JOB_NOWSYNC;
	req_start(c, SENDER, CFS_OP_INTENTS, (uint32_t)batch.len);
}

static void batch_answered(struct client_s *c, const struct cfs_msg *msg)
{
	struct cfs_intents_rep rep = { .status = msg->hdr.status };
	struct nowsync *x = &c->nowsync;

	if (!rep.status)
		memcpy(&rep, msg->body, sizeof(rep));
	if ((cfs_le32_to_cpu(rep.applied) == x->in_flight) != !rep.status) {
		fail("client %u: %u of %u intents are applied, with status %u", c->i,
		     cfs_le32_to_cpu(rep.applied), x->in_flight, cfs_le32_to_cpu(rep.status));
		return;
	}
	for (uint32_t n = cfs_le32_to_cpu(rep.applied); n; n--) {
		invalidate(c, pending(c, ++x->settled));
		if (x->pending[x->settled % PENDING_MAX] == x->fsync_id) {
			check_fsync(x->fsync_id);
			x->fsync_id = 0;
		}
	}
	if (rep.status)
		check_discarded(x->pending[(x->settled + 1) % PENDING_MAX],
				cfs_le32_to_cpu(rep.status));
}

void intents_reply(struct client_s *c, unsigned t, const struct cfs_msg *msg)
{
	struct thread *th = &c->th[t];

	th->job = JOB_NONE;
	if (th->r.op == CFS_OP_DELEGATE) {
		delegated(c, th, msg);
	} else if (th->r.op == CFS_OP_INTENTS) {
		batch_answered(c, msg);
	} else if (!msg->hdr.status) {
		c->nowsync.next_ino = cfs_get_le64(msg->body);
		c->nowsync.end_ino = c->nowsync.next_ino + RANGE_USED;
	}
}

void intents_abandon(struct client_s *c)
{
	for (uint64_t n = c->nowsync.logged; n > c->nowsync.settled; n--)
		W->st.intents_abandoned += pending(c, n)->state == INTENT_PENDING;
	c->nowsync = (struct nowsync){ .logged = 0 };
}
