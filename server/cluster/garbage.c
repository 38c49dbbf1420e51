/* SPDX-License-Identifier: MIT */
/*
 * garbage.c - deletes the objects that clients wrote and never committed before they died.
 *
 * A pass begins when sessions have ended since the last one began, and after a start. A helper
 * thread notes which objects the files have (cfs_meta_used_make()). Then the node's own targets are
 * listed, a batch at a time between requests, and of each batch those objects are deleted that
 * nobody has or will have. So a pass looks once at each extent and at each object. Every node does
 * this with its own replica: it may lag, but an ended session in it has its last commit in it, too.
 * With several shards all of them will have to be asked.
 */
#include "server/cluster/node_i.h"

#include <errno.h>
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#define GARBAGE_BATCH 512u
#define GARBAGE_PAUSE_NS (20 * CFS_NSEC_PER_MSEC) /* between batches */
#define GARBAGE_IDLE_NS (10 * CFS_NSEC_PER_SEC) /* between looks whether sessions have ended */
#define GARBAGE_RETRY_NS (60 * CFS_NSEC_PER_SEC)

struct node_garbage {
	struct cfs_node *n;
	struct cfs_timer timer;
	bool closed, held;
	bool working, deleting; /* a helper thread has the state; the store has oids */
	uint64_t ended; /* cfs_meta_sessions_ended() when the last pass began */
	unsigned target;
	uint64_t cursor;
	struct cfs_meta_used *used; /* while a pass is under way */
	struct cfs_oid oids[GARBAGE_BATCH];
	int err;
	struct cfs_store_delete del;
	uint64_t deleted, here; /* ever; by this pass on this target */
};

static void step(struct cfs_timer *t);

static void later(struct node_garbage *s, uint64_t ns)
{
	s->timer.fn = step;
	cfs_timer_set(s->n->p.clock, &s->timer, cfs_clock_boot_ns(s->n->p.clock) + ns);
}

static void pass_over(struct node_garbage *s, int err)
{
	cfs_meta_used_free(s->used);
	s->used = NULL;
	if (s->closed)
		return;
	if (err) {
		cfs_warn(
			"cannot delete the uncommitted objects of dead clients: %s; trying again in a minute",
			strerror(-err));
		s->ended = 0;
	}
	later(s, err ? GARBAGE_RETRY_NS : GARBAGE_IDLE_NS);
}

/* ---- listing and deleting -------------------------------------------------------------------- */

static void deleted(struct cfs_store_delete *d, int err)
{
	struct node_garbage *s = d->user;

	s->deleting = false;
	if (err || s->closed) {
		pass_over(s, err);
		return;
	}
	s->deleted += d->n;
	s->here += d->n;
	later(s, GARBAGE_PAUSE_NS);
}

static void next_target(struct node_garbage *s)
{
	if (s->here)
		cfs_info("deleted %" PRIu64 " objects on %s that dead clients never committed",
			 s->here, s->n->targets[s->target].path);
	s->here = s->cursor = 0;
	if (++s->target < s->n->n_targets)
		later(s, GARBAGE_PAUSE_NS);
	else
		pass_over(s, 0);
}

static void list_some(struct node_garbage *s)
{
	struct cfs_store *store = s->n->targets[s->target].store;
	uint32_t lens[GARBAGE_BATCH];
	unsigned n = 0;
	int got = cfs_store_list(store, &s->cursor, s->oids, lens, GARBAGE_BATCH);

	for (int i = 0; i < got; i++)
		if (cfs_meta_used_garbage(s->used, &s->oids[i]))
			s->oids[n++] = s->oids[i];
	if (got < 0) {
		pass_over(s, got);
	} else if (!got) {
		next_target(s);
	} else if (!n) {
		later(s, GARBAGE_PAUSE_NS);
	} else {
		s->del = (struct cfs_store_delete){
			.oids = s->oids,
			.n = n,
			.done = deleted,
			.user = s,
		};
		s->deleting = true;
		cfs_store_delete(store, &s->del);
	}
}

/* ---- a pass ---------------------------------------------------------------------------------- */

static void look(void *arg)
{
	struct node_garbage *s = arg;

	s->err = cfs_meta_used_make(s->n->meta, s->ended, &s->used);
}

static void looked(void *arg)
{
	struct node_garbage *s = arg;

	s->working = false;
	if (s->err || s->closed)
		pass_over(s, s->err);
	else
		list_some(s);
}

static void step(struct cfs_timer *t)
{
	struct node_garbage *s = cfs_container_of(t, struct node_garbage, timer);
	uint64_t ended;
	int rc;

	if (s->used) {
		list_some(s);
		return;
	}
	ended = cfs_meta_sessions_ended(s->n->meta);
	if (ended == s->ended || s->held) {
		later(s, GARBAGE_IDLE_NS);
		return;
	}
	s->ended = ended;
	s->target = 0;
	s->cursor = s->here = 0;
	s->working = true;
	rc = s->n->p.clock->ops->offload(s->n->p.clock, look, looked, s);
	if (rc) {
		s->working = false;
		pass_over(s, rc);
	}
}

/* ---- a node's life ----------------------------------------------------------------------------------- */

int cfs_node_garbage_init(struct cfs_node *n)
{
	n->garbage = calloc(1, sizeof(*n->garbage));
	if (!n->garbage)
		return -ENOMEM;
	n->garbage->n = n;
	return 0;
}

void cfs_node_garbage_start(struct cfs_node *n)
{
	later(n->garbage, GARBAGE_IDLE_NS);
}

bool cfs_node_garbage_hold(struct cfs_node *n, bool hold)
{
	n->garbage->held = hold;
	return !n->garbage->working;
}

void cfs_node_garbage_close(struct cfs_node *n)
{
	struct node_garbage *s = n->garbage;

	s->closed = true;
	cfs_timer_cancel(n->p.clock, &s->timer);
	if (!cfs_node_garbage_busy(n))
		pass_over(s, 0);
}

void cfs_node_garbage_abandon(struct cfs_node *n)
{
	CFS_ASSERT(n->garbage->closed);
	n->garbage->working = n->garbage->deleting = false;
	pass_over(n->garbage, 0);
}

bool cfs_node_garbage_busy(const struct cfs_node *n)
{
	return n->garbage && (n->garbage->working || n->garbage->deleting);
}

bool cfs_node_garbage_pending(const struct cfs_node *n)
{
	const struct node_garbage *s = n->garbage;

	return s && n->meta &&
	       (s->held || s->working || s->used || cfs_meta_sessions_ended(n->meta) != s->ended);
}

uint64_t cfs_node_garbage_deleted(const struct cfs_node *n)
{
	return n->garbage ? n->garbage->deleted : 0;
}

void cfs_node_garbage_free(struct cfs_node *n)
{
	CFS_ASSERT(!cfs_node_garbage_busy(n));
	cfs_timer_cancel(n->p.clock, &n->garbage->timer);
	cfs_meta_used_free(n->garbage->used);
	free(n->garbage);
	n->garbage = NULL;
}
