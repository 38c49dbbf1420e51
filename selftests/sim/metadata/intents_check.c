// SPDX-License-Identifier: MIT
/*
 * intents_check.c - checks the guarantees of nowsync (docs/guide/tuning.md) against the history of
 * all locally completed operations. A pending intent may be ignored by others only once its session
 * is closed in the log. No intent of an open session is refused.
 */
#include "sim_i.h"

#include "server/leader/shard_i.h"

struct intent *intent_of(uint32_t id)
{
	CFS_ASSERT(id && id <= W->intents.n);
	return &W->intents.all[id - 1];
}

uint64_t inode_index(uint64_t ino)
{
	uint64_t before = W->intents.n_ranges;

	for (uint64_t low = 0; low < before;) {
		const uint64_t middle = (low + before) / 2;

		if (ino < W->intents.ranges[middle] + CFS_RESERVE_INODES)
			before = middle;
		else
			low = middle + 1;
	}
	return ino - before * (CFS_RESERVE_INODES - RANGE_USED);
}

void check_reserved(const struct cfs_reserve_rep *range)
{
	const uint64_t first = cfs_le64_to_cpu(range->first);
	struct intent_history *h = &W->intents;
	const struct inode *in = inode_of(first);

	if (cfs_le64_to_cpu(range->end) != first + CFS_RESERVE_INODES || !in || in->born ||
	    (h->n_ranges && first < h->ranges[h->n_ranges - 1] + CFS_RESERVE_INODES))
		fail("RESERVE returns a range at %" PRIu64 " that is in use or short", first);
	h->ranges = xrealloc(h->ranges, (h->n_ranges + 1) * sizeof(*h->ranges));
	h->ranges[h->n_ranges++] = first;
}

static const struct cfs_shard *ready_shard(unsigned server)
{
	const struct cfs_node *node = W->servers[server].node;

	return node && node->root->shard && cfs_shard_is_leader(node->root->shard) &&
			       node->root->shard->ready ?
		       node->root->shard :
		       NULL;
}

void check_batch(void)
{
	for (unsigned i = 0; i < W->n_servers; i++)
		W->st.grace_batches += ready_shard(i) && ready_shard(i)->grace;
}

static bool is_binding(const struct intent *it)
{
	return it->state == INTENT_PENDING && session_of(it->session)->open;
}

static bool caches_entries(struct client_s *c, uint64_t dir)
{
	for (unsigned name = 0; name < NAMES; name++)
		if (name_find(c, dir, name))
			return true;
	return false;
}

static bool leases_a_file_in(const struct client_s *c, uint64_t dir)
{
	for (unsigned i = 0; i < CACHE; i++)
		if (c->files[i].lease && inode_of(c->files[i].ino)->exists &&
		    inode_of(c->files[i].ino)->parent == dir)
			return true;
	return false;
}

void check_granted(struct client_s *c, uint64_t dir)
{
	W->st.delegations++;
	trace("client %u gets the delegation of %" PRIu64, c->i, dir);
	for (unsigned i = 0; i < W->n_clients; i++) {
		struct client_s *other = &W->clients[i];

		if (other != c && client_live(other) &&
		    (intents_holds(other, dir) || caches_entries(other, dir) ||
		     (!own_request(c, dir, 0) && leases_a_file_in(other, dir))))
			fail("client %u gets the delegation of %" PRIu64 ", which client %u caches",
			     c->i, dir, i);
	}
}

uint32_t check_completed(const struct client_s *c, const struct intent *intent)
{
	struct intent_history *h = &W->intents;
	struct intent *it;

	if (h->n % 1024 == 0)
		h->all = xrealloc(h->all, (h->n + 1024) * sizeof(*h->all));
	it = &h->all[h->n++];
	*it = *intent;
	it->session = c->session;
	it->completed_ns = now();
	it->previous = c->nowsync.last;
	inode_of(it->dir)->has_intents = inode_of(it->ino)->has_intents = true;
	if (it->victim)
		inode_of(it->victim)->has_intents = true;
	trace("client %u completes intent %u: opcode %u, %" PRIu64 "/%s, inode %" PRIu64
	      ", victim %" PRIu64,
	      c->i, h->n, it->opcode, it->dir, name_text(it->name), it->ino, it->victim);
	return h->n;
}

void check_applied(uint64_t session, const struct cfs_intent_view *view)
{
	const uint32_t id = (uint32_t)cfs_le64_to_cpu(view->time.sec);
	struct intent *it = intent_of(id);

	if (it->session != session || it->state != INTENT_PENDING)
		fail("intent %u is applied twice, after its refusal or for another session", id);
	else if (it->previous && intent_of(it->previous)->state == INTENT_PENDING)
		fail("intent %u is applied before intent %u", id, it->previous);
	it->state = INTENT_APPLIED;
	it->visible_ns = now();
	W->st.intents++;
}

void check_discarded(uint32_t id, uint32_t status)
{
	fail("intent %u of an open session is refused with %u", id, status);
}

void check_fsync(uint32_t id)
{
	if (intent_of(id)->state != INTENT_APPLIED) /* check_applied() covers its predecessors */
		fail("an fsync returns before intent %u is in the log", id);
	W->st.fsyncs++;
}

static bool changes(const struct intent *it, enum read_kind kind, uint64_t ino, unsigned name)
{
	const bool in_dir = it->dir == ino && it->opcode != CFS_OP_SETATTR;

	if (kind == READ_ATTR)
		return in_dir || it->ino == ino || it->victim == ino;
	return in_dir && (kind == READ_LISTING || it->name == name ||
			  (it->opcode == CFS_OP_RENAME && it->new_name == name));
}

void check_logged_change(uint64_t session, uint64_t ino)
{
	const struct inode *in = inode_of(ino);

	for (uint32_t id = W->intents.n; in && in->has_intents && id; id--) {
		const struct intent *it = intent_of(id);

		if (it->session != session && changes(it, READ_ATTR, ino, 0) && is_binding(it))
			fail("session %" PRIu64 " changes inode %" PRIu64 " ahead of intent %u",
			     session, ino, id);
	}
}

uint64_t check_read(enum read_kind kind, uint64_t ino, unsigned name, uint64_t from)
{
	const struct inode *in = inode_of(ino);
	uint64_t earliest = from;

	for (uint32_t id = W->intents.n; in && in->has_intents && id; id--) {
		const struct intent *it = intent_of(id);

		if (it->completed_ns >= from || !changes(it, kind, ino, name))
			continue;
		if (is_binding(it))
			fail("a read of inode %" PRIu64 " that began at %" PRIu64
			     " misses intent %u, completed at %" PRIu64,
			     ino, from, id, it->completed_ns);
		if (it->visible_ns)
			earliest = cfs_max(earliest, it->visible_ns + 1);
	}
	return earliest;
}
