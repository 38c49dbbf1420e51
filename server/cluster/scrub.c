/* SPDX-License-Identifier: MIT */
/*
 * scrub.c - finds rot while there is another copy, and mends it.
 *
 * Every object on this server's targets is read once in `scrub_ms`, evenly over that time, and its checksums compared. A pass begins
 * anywhere, so that a server that is often started anew gets round, too. Clients' requests go first.
 *
 * A copy that does not match, found here, by a client's read or when the store was to move it, is made anew where objects have several: another one is read and checked, and
 * only then the rotten one is deleted, and written again. Killed in between, the server lacks that copy, and refill.c brings it. The objects of a
 * checkpoint are this server's alone, though others have some of the same names: it takes another checkpoint.
 */
#include "server/cluster/copies.h"
#include "server/cluster/node_i.h"

#include "base/rng.h"
#include "server/store/codec.h"

#include <errno.h>
#include <inttypes.h>
#include <jansson.h>
#include <stdlib.h>

#define BATCH		256u
#define ROTTEN_MAX	64u		/* more are found again */
#define IDLE_NS		(60 * CFS_NSEC_PER_SEC)
#define PAUSE_MIN_NS	CFS_NSEC_PER_MSEC

struct rotten {
	struct cfs_oid oid;
	struct node_target *target;
};

struct node_scrub {
	struct cfs_node *n;
	struct cfs_timer timer;
	bool closed, io;
	unsigned yields;
	/* the pass */
	unsigned target;
	uint64_t cursor;
	uint64_t live_bytes;		/* of all targets, when this batch was listed */
	struct cfs_oid oids[BATCH];
	uint32_t lens[BATCH], n_oids, at;
	struct cfs_store_read rd;
	/* mending */
	struct rotten rotten[ROTTEN_MAX];
	unsigned n_rotten;
	struct cfs_copy_read good;
	struct cfs_store_delete del;
	struct cfs_store_write wr;
	/* figures */
	uint64_t passes, objects, bytes, found, mended;
};

static void step(struct cfs_timer *t);

static void later(struct node_scrub *s, uint64_t ns)
{
	if (s->closed)
		return;
	s->timer.fn = step;
	cfs_timer_set(s->n->p.clock, &s->timer, cfs_clock_boot_ns(s->n->p.clock) + ns);
}

/* ---- mending --------------------------------------------------------------------------------- */
static bool has_others(const struct cfs_node *n)
{
	return n->map && n->map->replicas > 1;
}

static void mend_over(struct node_scrub *s, const char *what, int err)
{
	const struct rotten *r = &s->rotten[0];
	uint64_t owner = cfs_le64_to_cpu(r->oid.owner), seq = cfs_le64_to_cpu(r->oid.seq);

	s->io = false;
	if (!err)
		cfs_warn("object %" PRIx64 ".%" PRIx64 " on %s was damaged, and is whole again: another server had a good copy", owner, seq,
			 r->target->path);
	else if (!s->closed)
		cfs_err("object %" PRIx64 ".%" PRIx64 " on %s stays damaged: %s: %s", owner, seq, r->target->path, what, strerror(-err));
	s->mended += !err;
	if (!err)
		cfs_health_note_rewritten(s->n->health, (unsigned)(r->target - s->n->targets), &r->oid);
	s->rotten[0] = s->rotten[--s->n_rotten];
	later(s, PAUSE_MIN_NS);
}

static void rewritten(struct cfs_store_write *w, int err)
{
	struct node_scrub *s = w->user;

	cfs_copy_read_release(&s->good);
	mend_over(s, "it cannot be written", err);
}

static void deleted(struct cfs_store_delete *d, int err)
{
	struct node_scrub *s = d->user;

	if (err) {
		cfs_copy_read_release(&s->good);
		mend_over(s, "it cannot be deleted", err);
		return;
	}
	s->wr = (struct cfs_store_write){ .oid = s->rotten[0].oid, .data = s->good.data, .len = s->good.ret_len, .crcs = s->good.crcs,
					  .n_crcs = cfs_crc_blocks(s->good.ret_len), .done = rewritten, .user = s };
	cfs_store_write(s->rotten[0].target->store, &s->wr);
}

static void found_good(struct cfs_copy_read *r, int err)
{
	struct node_scrub *s = r->user;

	if (err) {
		mend_over(s, "no other copy can be had", err);
		return;
	}
	s->del = (struct cfs_store_delete){ .oids = &s->rotten[0].oid, .n = 1, .done = deleted, .user = s };
	cfs_store_delete(s->rotten[0].target->store, &s->del);
}

static void mend(struct node_scrub *s)
{
	s->io = true;
	s->good = (struct cfs_copy_read){ .oid = s->rotten[0].oid, .len = CFS_OBJECT_MAX, .elsewhere = true, .done = found_good, .user = s };
	cfs_copy_read(s->n, &s->good);
}

void cfs_node_rotten(void *arg, const struct cfs_store *store, const struct cfs_oid *oid)
{
	struct cfs_node *n = arg;
	struct node_scrub *s = n->scrub;
	struct node_target *t = n->targets;

	if (n->phase != NODE_SERVING || s->closed)
		return;
	while (t->store != store)
		t++;
	if (t->dev->stat.gone)
		return;
	if (cfs_le64_to_cpu(oid->owner) == CFS_OID_OWNER_META) {
		cfs_warn("a part of the checkpoint on %s is damaged: taking another one", t->path);
		cfs_node_checkpoint(n);
		return;
	}
	cfs_health_note_corrupt(n->health, (unsigned)(t - n->targets), oid);
	if (!has_others(n) || s->n_rotten == ROTTEN_MAX)
		return;
	for (unsigned i = 0; i < s->n_rotten; i++)
		if (cfs_oid_eq(&s->rotten[i].oid, oid) && s->rotten[i].target == t)
			return;
	s->rotten[s->n_rotten++] = (struct rotten){ *oid, t };
	if (!s->io)
		later(s, 0);
}

/* ---- reading everything ---------------------------------------------------------------------- */
/* before a pass, and after one */
static uint64_t idle_ns(const struct node_scrub *s)
{
	return cfs_min(IDLE_NS, s->n->p.scrub_ms * CFS_NSEC_PER_MSEC / 16);
}

/* so that all of it takes scrub_ms */
static uint64_t pause_ns(const struct node_scrub *s, uint32_t len)
{
	double share = (double)len / (double)cfs_max(s->live_bytes, (uint64_t)len);

	return cfs_max((uint64_t)((double)s->n->p.scrub_ms * CFS_NSEC_PER_MSEC * share), PAUSE_MIN_NS);
}

static void read_done(struct cfs_store_read *r, int err)
{
	struct node_scrub *s = r->user;
	struct cfs_store *store = s->n->targets[s->target].store;

	s->io = false;
	if (!err)
		cfs_store_read_release(store, r);
	if (s->closed)
		return;
	s->at++;
	s->objects += !err;
	s->bytes += err ? 0 : r->ret_len;
	s->found += err == -EBADMSG || err == -EIO;
	later(s, s->n_rotten ? 0 : pause_ns(s, s->lens[s->at - 1]));
}

/* false: nothing is to be read now */
static bool list_more(struct node_scrub *s)
{
	struct cfs_node *n = s->n;
	int got = 0;

	s->live_bytes = 0;
	for (unsigned i = 0; i < n->n_targets; i++) {
		struct cfs_store_stat st;

		cfs_store_stat(n->targets[i].store, &st);
		s->live_bytes += st.live_bytes;
	}
	if (!n->targets[s->target].dev->stat.gone)
		got = cfs_store_list(n->targets[s->target].store, &s->cursor, s->oids, s->lens, BATCH);
	s->at = 0;
	s->n_oids = got > 0 ? (uint32_t)got : 0;
	if (s->n_oids)
		return true;
	s->cursor = 0;
	s->target = (s->target + 1) % n->n_targets;
	s->passes += !s->target;
	if (!s->target)
		cfs_health_note_scrub_pass(n->health);
	return false;
}

static void step(struct cfs_timer *t)
{
	struct node_scrub *s = cfs_container_of(t, struct node_scrub, timer);

	if (s->n_rotten && has_others(s->n)) {
		mend(s);
		return;
	}
	if (!s->n->p.scrub_ms)
		return;
	if (cfs_node_gives_way(s->n, &s->yields)) {
		later(s, CFS_NODE_YIELD_NS);
		return;
	}
	if (s->at == s->n_oids && !list_more(s)) {
		later(s, idle_ns(s));
		return;
	}
	s->io = true;
	s->rd = (struct cfs_store_read){ .oid = s->oids[s->at], .len = s->lens[s->at], .done = read_done, .user = s };
	cfs_store_read(s->n->targets[s->target].store, &s->rd);
}

/* ---- a node's life --------------------------------------------------------------------------- */
int cfs_node_scrub_init(struct cfs_node *n)
{
	n->scrub = calloc(1, sizeof(*n->scrub));
	if (!n->scrub)
		return -ENOMEM;
	n->scrub->n = n;
	return 0;
}

void cfs_node_scrub_start(struct cfs_node *n)
{
	struct node_scrub *s = n->scrub;
	struct cfs_rng rng;

	cfs_rng_seed(&rng, cfs_clock_real_ns(n->p.clock));
	s->target = (unsigned)(cfs_rng_next(&rng) % n->n_targets);
	s->cursor = cfs_rng_next(&rng);
	later(s, idle_ns(s));
}

void cfs_node_scrub_close(struct cfs_node *n)
{
	n->scrub->closed = true;
	cfs_timer_cancel(n->p.clock, &n->scrub->timer);
}

void cfs_node_scrub_abandon(struct cfs_node *n)
{
	n->scrub->io = false;
}

bool cfs_node_scrub_busy(const struct cfs_node *n)
{
	return n->scrub && n->scrub->io;
}

void cfs_node_scrub_free(struct cfs_node *n)
{
	cfs_timer_cancel(n->p.clock, &n->scrub->timer);
	cfs_msg_free(n->scrub->good.msg);
	free(n->scrub->good.staged);
	free(n->scrub);
	n->scrub = NULL;
}

uint64_t cfs_node_mended(const struct cfs_node *n)
{
	return n->scrub ? n->scrub->mended : 0;
}

json_t *cfs_node_scrub_json(const struct cfs_node *n)
{
	const struct node_scrub *s = n->scrub;

	if (!s)
		return json_null();
	return json_pack("{s:I, s:I, s:I, s:I, s:I, s:I}", "period_ms", (json_int_t)n->p.scrub_ms, "passes", (json_int_t)s->passes, "objects",
			 (json_int_t)s->objects, "bytes", (json_int_t)s->bytes, "damaged", (json_int_t)s->found, "mended",
			 (json_int_t)s->mended);
}
