/* SPDX-License-Identifier: MIT */
/*
 * refill.c - brings the copies that this node should have and has not: its target was replaced, or has taken the place of another one in its
 * groups, or objects are to have more copies.
 *
 * After each start of a member, and when groups have got other targets, once its state is up to date, a pass looks at all extents, some at a time
 * between requests. An object whose group has a target of ours that does not hold it is read from another copy, checked, and written. One at a time,
 * with a pause as long as it took. Servers that are leaving are asked last. What no other copy could be had of is looked for again in a minute; by then it
 * may have been deleted, too. All are there when two passes, one after the other, have found nothing.
 *
 * What a client has written and not committed yet no file names. Servers that stay have it still when it is committed; those that are leaving would take
 * it with them. So at the end of a pass their objects are listed, and what may still come into a file is brought, too. Once they know that they are
 * leaving they take nothing new from clients, so a list from then on is complete.
 *
 * What a client wrote by an old map it may commit long after the last pass, and then one of the copies is where nobody looks for it, or has left with its
 * server. So each object that an entry of the log brings into a file is looked for when that is applied: if a target of ours should have it and has not, there
 * is another pass. And there is one each hour in any case.
 */
#include "server/cluster/copies.h"
#include "server/cluster/node_i.h"

#include <errno.h>
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#define BATCH		128u
#define WAIT_NS		CFS_NSEC_PER_SEC		/* for the state to be up to date */
#define PAUSE_NS	CFS_NSEC_PER_MSEC		/* between batches */
#define RETRY_NS	(60 * CFS_NSEC_PER_SEC)
#define RARELY_NS	(3600 * CFS_NSEC_PER_SEC)
#define QUIET		2u				/* passes that find nothing: all is there */

struct node_refill {
	struct cfs_node *n;
	struct cfs_timer timer;
	bool closed, calling, writing;
	bool again;				/* groups have changed since this pass began */
	struct cfs_extent_pos pos;
	struct cfs_extent ext[BATCH];
	unsigned n_ext, at;
	bool listing;				/* all extents have been seen: ext is what a leaving target has */
	uint64_t leaver, cursor;		/* its number, or that of the last one plus one; how far its list was read */
	struct cfs_obj_list_req list;
	struct cfs_peer_call call;
	/* the object that is being brought */
	unsigned target;			/* of ours, by its place */
	uint64_t begun_ns;
	struct cfs_copy_read rd;
	struct cfs_store_write wr;
	uint64_t brought, missing;		/* in this pass */
	unsigned quiet;				/* passes with nothing to do, one after the other */
	uint64_t all;				/* ever */
};

static void step(struct cfs_timer *t);

static uint64_t now(const struct node_refill *r)
{
	return cfs_clock_boot_ns(r->n->p.clock);
}

static void later(struct node_refill *r, uint64_t ns)
{
	if (r->closed)
		return;
	r->timer.fn = step;
	cfs_timer_set(r->n->p.clock, &r->timer, now(r) + ns);
}

static void next_object(struct node_refill *r, uint64_t pause_ns)
{
	r->at++;
	later(r, pause_ns);
}

static void written(struct cfs_store_write *w, int err)
{
	struct node_refill *r = w->user;

	r->writing = false;
	cfs_copy_read_release(&r->rd);
	r->brought += !err;
	r->all += !err;
	r->missing += err != 0;
	if (!err)
		cfs_health_note_rewritten(r->n->health, r->target, &w->oid);
	if (err && !r->closed)
		cfs_warn("a copy cannot be written to %s: %s", r->n->targets[r->target].path, strerror(-err));
	next_object(r, now(r) - r->begun_ns);
}

static void had(struct cfs_copy_read *rd, int err)
{
	struct node_refill *r = rd->user;
	uint32_t len = cfs_le32_to_cpu(r->ext[r->at].obj_len);

	r->calling = false;
	if (err || rd->ret_len != len) {	/* it is missing for now */
		if (!err)
			cfs_copy_read_release(rd);
		r->missing++;
		next_object(r, PAUSE_NS);
		return;
	}
	r->writing = true;
	r->wr = (struct cfs_store_write){ .oid = rd->oid, .data = rd->data, .len = len, .n_crcs = cfs_crc_blocks(len), .crcs = rd->crcs,
					  .done = written, .user = r };
	cfs_store_write(r->n->targets[r->target].store, &r->wr);
}

static void bring(struct node_refill *r)
{
	r->begun_ns = now(r);
	r->calling = true;
	r->rd = (struct cfs_copy_read){ .oid = r->ext[r->at].oid, .len = cfs_le32_to_cpu(r->ext[r->at].obj_len), .elsewhere = true,
					.done = had, .user = r };
	cfs_copy_read(r->n, &r->rd);
}

/* a target of ours, by its place, that should have it, and has not; n_targets: none */
static unsigned who_lacks(const struct cfs_node *n, const struct cfs_oid *oid)
{
	const uint32_t *row = cfs_map_pg(n->map, oid);

	for (uint32_t i = 0; row && i < n->map->replicas; i++)
		for (unsigned k = 0; k < n->n_targets; k++)
			if (n->targets[k].id == row[i] && !n->targets[k].dev->stat.gone && !cfs_store_has(n->targets[k].store, oid))
				return k;
	return n->n_targets;
}

static bool lacks(struct node_refill *r, const struct cfs_extent *x)
{
	if (cfs_le32_to_cpu(x->flags) & CFS_EXT_UNWRITTEN)
		return false;
	r->target = who_lacks(r->n, &x->oid);
	return r->target < r->n->n_targets && (!r->listing || cfs_meta_may_commit(r->n->meta, &x->oid));
}

/* this replica has all that was committed, as far as anybody has told it */
static bool up_to_date(const struct cfs_node *n)
{
	struct cfs_raft_stat st;

	cfs_raft_log_stat(n->raft, &st);
	return n->map && n->meta && !n->restoring && st.leader && !st.rejoining && st.commit && st.applied >= st.commit;
}

static void pass_over(struct node_refill *r)
{
	if (r->brought || r->missing)
		cfs_info("%" PRIu64 " objects were copied back to this server's targets, %" PRIu64 " could not be", r->brought,
			 r->missing);
	r->quiet = r->brought || r->missing || r->again ? 0 : r->quiet + 1;
	later(r, r->missing ? RETRY_NS : r->quiet < QUIET ? r->n->p.lease_ms * CFS_NSEC_PER_MSEC : RARELY_NS);
	r->again = false;
	r->pos = (struct cfs_extent_pos){ 0 };
	r->brought = r->missing = 0;
	r->n_ext = r->at = 0;
	r->listing = false;
	r->leaver = r->cursor = 0;
}

/* ---- what leaving servers have and no file yet ------------------------------------------------------- */

/* of the leaving targets that are up and not ours the next one */
static const struct cfs_map_target *next_leaver(const struct node_refill *r)
{
	const struct cfs_map_target *next = NULL;

	for (uint32_t i = 0; i < r->n->map->n_targets; i++) {
		const struct cfs_map_target *t = &r->n->map->targets[i];
		uint32_t id = cfs_le32_to_cpu(t->id);

		if (cfs_map_is_leaving(t) && cfs_map_is_up(t) && id >= r->leaver && !cfs_node_store(r->n, id) &&
		    (!next || id < cfs_le32_to_cpu(next->id)))
			next = t;
	}
	return next;
}

/* are so many leaving servers away that all copies of something may be there? */
static bool leavers_are_missed(const struct cfs_map *map)
{
	uint32_t away = 0;

	for (uint32_t i = 0; i < map->n_targets; i++) {
		const struct cfs_map_target *t = &map->targets[i];
		bool first = cfs_map_is_leaving(t) && !cfs_map_is_up(t);

		for (uint32_t k = 0; k < i && first; k++)
			first = cfs_map_is_up(&map->targets[k]) || strcmp(map->targets[k].addr, t->addr) != 0;
		away += first;
	}
	return away >= map->replicas;
}

/* 0, or why this is not the list that we need */
static int take_list(struct node_refill *r, const struct cfs_msg *reply)
{
	struct cfs_obj_list_rep rep;
	struct cfs_cursor c;
	const void *entries;
	uint32_t n;

	if (reply->hdr.status || cfs_le64_to_cpu(reply->hdr.map_epoch) < r->n->map->epoch)	/* it may not know yet that it is leaving */
		return -EAGAIN;
	cfs_cursor_init(&c, reply->body, cfs_le32_to_cpu(reply->hdr.body_len));
	cfs_take_struct(&c, &rep);
	n = cfs_le32_to_cpu(rep.n);
	if (!c.err && n > BATCH)
		cfs_cursor_fail(&c, "number of objects");
	entries = cfs_take_array(&c, n, sizeof(struct cfs_obj_list_entry), "objects");
	if (cfs_cursor_end(&c))
		return -EPROTO;
	for (uint32_t i = 0; i < n; i++) {
		struct cfs_obj_list_entry e;

		cfs_copy_elem(&e, entries, i);
		r->ext[i] = (struct cfs_extent){ .oid = e.oid, .obj_len = e.len };
	}
	r->n_ext = n;
	r->cursor = cfs_le64_to_cpu(rep.cursor);
	return 0;
}

static void listed(struct cfs_peer_call *call, int err, struct cfs_msg *reply)
{
	struct node_refill *r = call->user;

	r->calling = false;
	if (r->closed)
		return;
	if (err || take_list(r, reply)) {
		r->again = true;
		r->cursor = 0;
	}
	if (!r->cursor)
		r->leaver++;
	later(r, PAUSE_NS);
}

/* some of what the next one has; none is left: the pass is over */
static void list_leavers(struct node_refill *r)
{
	const struct cfs_map_target *t = next_leaver(r);

	if (!t) {
		bool missed = leavers_are_missed(r->n->map);

		r->again |= missed;
		pass_over(r);
		if (missed)
			later(r, RETRY_NS);
		return;
	}
	r->cursor = cfs_le32_to_cpu(t->id) == r->leaver ? r->cursor : 0;
	r->leaver = cfs_le32_to_cpu(t->id);
	r->list = (struct cfs_obj_list_req){ .target = t->id, .max = cfs_cpu_to_le32(BATCH), .cursor = cfs_cpu_to_le64(r->cursor) };
	r->call = (struct cfs_peer_call){ .opcode = CFS_OP_OBJ_LIST, .body = &r->list, .body_len = sizeof(r->list), .done = listed, .user = r };
	r->calling = !cfs_peer_call(r->n->peers, t->addr, &r->call);
	if (!r->calling)
		later(r, WAIT_NS);
}

static void step(struct cfs_timer *t)
{
	struct node_refill *r = cfs_container_of(t, struct node_refill, timer);
	int got;

	if (!up_to_date(r->n)) {
		later(r, WAIT_NS);
		return;
	}
	if (r->n->map->replicas < 2) {	/* there are no other copies: until there are (cfs_node_refill_again()) */
		r->quiet = QUIET;
		r->again = false;
		return;
	}
	for (; r->at < r->n_ext; r->at++)
		if (lacks(r, &r->ext[r->at])) {
			bring(r);
			return;
		}
	got = r->listing ? 0 : cfs_meta_extents_from(r->n->meta, &r->pos, r->ext, BATCH);
	r->at = 0;
	r->n_ext = got > 0 ? (unsigned)got : 0;
	r->listing |= !got;
	if (got > 0)
		later(r, PAUSE_NS);
	else if (got < 0)
		later(r, RETRY_NS);
	else
		list_leavers(r);
}

/* ---- a node's life --------------------------------------------------------------------------------- */

int cfs_node_refill_init(struct cfs_node *n)
{
	n->refill = calloc(1, sizeof(*n->refill));
	if (!n->refill)
		return -ENOMEM;
	n->refill->n = n;
	return 0;
}

void cfs_node_refill_start(struct cfs_node *n)
{
	later(n->refill, WAIT_NS);
}

void cfs_node_refill_again(struct cfs_node *n)
{
	struct node_refill *r = n->refill;

	r->again = true;
	r->quiet = 0;
	if (n->phase == NODE_SERVING && !r->calling && !r->writing)
		later(r, WAIT_NS);
}

static void look_for(void *arg, const struct cfs_oid *oid)
{
	struct cfs_node *n = arg;

	if (who_lacks(n, oid) == n->n_targets)
		return;
	cfs_health_note_missing(n->health);
	if (!n->refill->again)
		cfs_node_refill_again(n);
}

void cfs_node_refill_applied(struct cfs_node *n, const void *entry, size_t len)
{
	if (n->map && n->map->replicas > 1)
		cfs_meta_entry_objects(entry, len, look_for, n);
}

uint64_t cfs_node_filled(const struct cfs_node *n)
{
	return n->refill && n->map && n->refill->quiet >= QUIET && !n->refill->again ? n->map->epoch : 0;
}

void cfs_node_refill_close(struct cfs_node *n)
{
	n->refill->closed = true;
	cfs_timer_cancel(n->p.clock, &n->refill->timer);
}

bool cfs_node_refill_busy(const struct cfs_node *n)
{
	return n->refill && (n->refill->calling || n->refill->writing);
}

uint64_t cfs_node_refilled(const struct cfs_node *n)
{
	return n->refill ? n->refill->all : 0;
}

void cfs_node_refill_abandon(struct cfs_node *n)
{
	n->refill->calling = n->refill->writing = false;
}

void cfs_node_refill_free(struct cfs_node *n)
{
	CFS_ASSERT(!cfs_node_refill_busy(n));
	cfs_timer_cancel(n->p.clock, &n->refill->timer);
	cfs_msg_free(n->refill->rd.msg);
	free(n->refill->rd.staged);
	free(n->refill);
	n->refill = NULL;
}
