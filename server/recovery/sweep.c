// SPDX-License-Identifier: MIT
/*
 * sweep.c - lists what targets store, a page at a time, and asks each object's shard about it.
 *
 * Garbage is deleted: what a session wrote and never committed before it ended. So are strays,
 * whose group has moved elsewhere and is clean. Objects that may still be committed are in no
 * table, so only a sweep can give them their missing replicas.
 */
#include "server/recovery/recovery_i.h"

#include "base/limit.h"
#include "base/log.h"
#include "base/test_assert.h"
#include "rpc/codec.h"
#include "server/meta/generation.h"

#include <errno.h>
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

CFS_LIMIT(PAGE, CFS_OWNER_BATCH, 4);
#define TRIES_MAX 50u /* for one page */
#define CURSOR_END 0x1p63 /* a cursor is a hash below this, so it shows the progress */

struct sweep {
	struct audit audit;
	struct cfs_task task;
	bool busy, for_groups;
	enum cfs_list_filter filter;
	uint64_t term, epoch;
	uint64_t started_ns, limit_ns; /* limit_ns 0: none */
	uint32_t targets[CFS_MAP_TARGETS_MAX], n_targets, at;
	uint64_t cursor, next_cursor, garbage;
	unsigned tries;
	struct cfs_peer_call call;
	struct cfs_obj_list_req list;
	struct {
		struct cfs_obj_delete_req head;
		struct cfs_oid oids[PAGE_FULL];
	} doomed;
	unsigned n_garbage; /* of those */
	struct cfs_obj_list_entry pending[PAGE_FULL];
	unsigned n_pending;
	struct cfs_obj_list_entry page[PAGE_FULL];
	struct cfs_inquiry inquiry; /* about those */
};

static struct cfs_recovery *recovery_of(const struct sweep *s)
{
	return s->audit.recovery;
}

static bool is_current(const struct sweep *s)
{
	return recovery_of(s)->meta && recovery_of(s)->term == s->term;
}

static bool is_holder(const struct cfs_placement *group, uint32_t target,
		      const struct cfs_oid *stored)
{
	for (uint32_t i = 0; i < group->n_holders; i++)
		if (group->holders[i].target == target &&
		    (!stored || cfs_holder_keeps(&group->holders[i], stored)))
			return true;
	return false;
}

static void next_target(struct sweep *s)
{
	if (s->garbage)
		cfs_info("deleted %" PRIu64 " objects on target %" PRIu32
			 " that dead clients never committed",
			 s->garbage, s->targets[s->at]);
	s->at++;
	s->cursor = s->garbage = s->tries = 0;
	cfs_task_run(&s->task, 0, 0);
}

static void come_again(const struct sweep *s)
{
	if (s->filter == CFS_LIST_ALL)
		cfs_recovery_note_strays(recovery_of(s), s->targets[s->at]);
	else
		cfs_recovery_note_vacated(recovery_of(s), s->targets[s->at]);
}

/* Its groups stay unswept, and its garbage waits for a later sweep. */
static void skip_target(struct sweep *s)
{
	struct cfs_recovery *r = recovery_of(s);
	struct cfs_placement group;

	if (s->for_groups)
		for_each_active(pg, r) if (cfs_map_locate(r->map, pg, &group) &&
					   is_holder(&group, s->targets[s->at], NULL))
			group_of(r, pg)
				->sweeping = false;
	come_again(s);
	next_target(s);
}

static void retry_page(struct sweep *s)
{
	if (is_current(s) && ++s->tries == TRIES_MAX)
		skip_target(s);
	else
		cfs_task_run(&s->task, RECOVERY_RETRY_NS, 0);
}

static void call_target(struct sweep *s)
{
	const struct cfs_recovery *r = recovery_of(s);
	const struct cfs_target *t = cfs_map_target(r->map, s->targets[s->at]);

	if (!t || !t->up)
		skip_target(s);
	else if (cfs_peer_call(r->p.peers, r->map->nodes[t->node].addr, &s->call))
		retry_page(s);
}

/* A sweep waits for that, because targets refuse repairs while the backlog is long. */
static uint64_t backlog_ns(const struct sweep *s)
{
	return cfs_tasks_backlog_ns(recovery_of(s)->p.tasks, recovery_now(recovery_of(s)));
}

static bool is_late(const struct sweep *s)
{
	const uint64_t taken_ns = recovery_now(recovery_of(s)) - s->started_ns;

	return s->limit_ns &&
	       (double)taken_ns / (double)s->limit_ns > (double)s->cursor / CURSOR_END;
}

/* Audits the next pending object of the page, or goes on to the next page. */
static void next_pending(struct sweep *s)
{
	struct audit *a = &s->audit;
	const struct cfs_obj_list_entry *entry;

	if (!s->n_pending || !is_current(s)) {
		s->tries = 0;
		s->cursor = s->next_cursor;
		if (s->cursor && is_late(s))
			cfs_task_run(&s->task, 0, 0);
		else if (s->cursor)
			cfs_task_run(&s->task, backlog_ns(s), PAGE * CFS_TASKS_ENTRY_COST);
		else
			next_target(s);
		return;
	}
	entry = &s->pending[--s->n_pending];
	a->pg = cfs_map_group(recovery_of(s)->map, &entry->oid);
	a->version = group_of(recovery_of(s), a->pg)->version;
	a->repair = true;
	a->count = 1;
	a->items[0] = (struct audit_item){ .oid = cfs_oid_object(&entry->oid),
					   .len = cfs_le32_to_cpu(entry->len) };
	cfs_audit_start(a);
}

/* An uncommitted object may be older than a rise in the number of replicas. */
static uint32_t least_write_quorum(const struct audit *a)
{
	return a->group.pool == CFS_POOL_REPLICATED ?
		       a->recovery->least_write_quorum :
		       cfs_map_write_quorum(a->recovery->map, a->group.pool);
}

/*
 * Whether an uncommitted object lacks good copies because reads have failed. With fewer copies than
 * a write needs, it will not be committed: it was never written completely, or has been deleted
 * everywhere but on a failing drive. But the group's other drives may also have been replaced, so
 * a corrupt copy on one of its own targets counts while commits are @expected.
 */
static bool is_misread(const struct audit *a, const struct audit_item *item, bool expected)
{
	bool failed = item->unreadable, on_own_target = false;
	uint32_t copies = 0, hidden;

	for (uint32_t i = 0; i < a->group.n_holders; i++) {
		const bool present = item->states[i] != CFS_REPLICA_MISSING;
		const bool corrupt =
			item->states[i] == CFS_REPLICA_CORRUPT || (present && item->unreadable);

		copies += !a->group.holders[i].up || present;
		failed |= corrupt;
		on_own_target |= expected && corrupt && i < a->group.width;
	}
	return failed && cfs_audit_good(a, item, &hidden) < a->group.data &&
	       (on_own_target || copies >= least_write_quorum(a));
}

/*
 * A failed write can leave a corrupt copy that is never committed, and its session may last for
 * months. A clean group deletes nothing on its own targets, so they are keepers only for a while.
 */
static uint32_t pending_keepers(const struct audit *a, const struct group *g)
{
	const bool expected = cfs_recovery_awaits_writers(a->recovery, g);
	const uint32_t candidates = expected ? UINT32_MAX : UINT32_MAX << a->group.width;

	return is_misread(a, a->items, expected) ? cfs_audit_keepers(a, a->items) & candidates : 0;
}

static void audited(struct audit *a, bool ok)
{
	struct sweep *s = cfs_container_of(a, struct sweep, audit);
	struct group *g = group_of(a->recovery, a->pg);
	uint32_t hidden;

	if (!ok ||
	    (cfs_audit_gaps(a, a->items) && cfs_audit_good(a, a->items, &hidden) >= a->group.data))
		g->sweeping = false;
	else
		g->sweep_keepers |= pending_keepers(a, g);
	next_pending(s);
}

static void deleted(struct cfs_peer_call *call, int err, struct cfs_msg *reply)
{
	struct sweep *s = cfs_container_of(call, struct sweep, call);
	const uint32_t status = err ? 0 : cfs_le32_to_cpu(reply->hdr.status);

	if (err || status == CFS_E_MAPEPOCH || status == CFS_E_GRACE) {
		retry_page(s);
		return;
	}
	if (!status) {
		s->garbage += s->n_garbage;
		recovery_of(s)->garbage_deleted += s->n_garbage;
	} else if (is_current(s)) {
		/* A failing drive cannot delete, but its groups must move on. */
		come_again(s);
	}
	next_pending(s);
}

static bool is_placed_and_live(const struct sweep *s, const struct cfs_oid *stored)
{
	const struct cfs_recovery *r = recovery_of(s);
	const struct cfs_oid oid = cfs_oid_object(stored);
	struct cfs_placement group;

	return !cfs_oid_shard(&oid) &&
	       cfs_map_locate(r->map, cfs_map_group(r->map, &oid), &group) &&
	       is_holder(&group, s->targets[s->at], stored) &&
	       cfs_meta_object_state(r->meta, &oid) == CFS_OBJECT_LIVE;
}

static void doom(struct sweep *s, const struct cfs_oid *stored)
{
	const uint32_t n = cfs_le32_to_cpu(s->doomed.head.n);

	CFS_TEST_ASSERT(!is_placed_and_live(s, stored));
	s->doomed.oids[n] = *stored;
	s->doomed.head.n = cfs_cpu_to_le32(n + 1);
}

/* Whether it may belong to a damaged object, and be no fragment that the group's targets have. */
static bool may_repair(const struct group *g, const struct cfs_oid *stored)
{
	const struct cfs_oid oid = cfs_oid_object(stored);
	const struct damaged_object *object = cfs_damaged_find(&g->damaged, &oid);

	if (!object)
		return g->damaged.truncated;
	return oid.seq == stored->seq || !(object->good_slots >> cfs_oid_slot(stored) & 1);
}

/* Whether a copy on a target that is no holder can be deleted. */
static bool is_spare(const struct cfs_recovery *r, uint32_t pg, const struct cfs_oid *stored)
{
	return (!cfs_map_is_dirty(r->map, pg) || cfs_recovery_is_complete(r, pg)) &&
	       cfs_recovery_is_intact(r, pg) && !may_repair(group_of(r, pg), stored);
}

/* False if only digests say that the group is intact. That has it listed. */
static bool was_listed(struct cfs_recovery *r, uint32_t pg)
{
	struct group *g = group_of(r, pg);

	if (!g->presumed)
		return true;
	g->has_strays = true;
	cfs_recovery_activate(r, pg);
	return false;
}

/* After a restore, a target that the map does not name may have what the holders lack. */
static void offer_as_holder(struct cfs_recovery *r, uint32_t target, const struct cfs_oid *stored)
{
	const uint32_t pg = cfs_map_group(r->map, stored);
	const struct cfs_found_holder found = {
		pg, cfs_pg_pool(pg) == CFS_POOL_REPLICATED ? 0 : cfs_oid_slot(stored), target
	};

	if (!cfs_generation_of(r->map->epoch) || !may_repair(group_of(r, pg), stored) ||
	    target_set_has(&r->abandoned, target))
		return;
	for (uint32_t i = 0; i < r->n_found; i++)
		if (!memcmp(&r->found[i], &found, sizeof(found)))
			return;
	if (r->n_found < FOUND_MAX)
		r->found[r->n_found++] = found;
}

static void classify(struct sweep *s, const struct cfs_obj_list_entry *entry,
		     const struct cfs_object_answer *answer)
{
	struct cfs_recovery *r = recovery_of(s);
	const struct cfs_oid oid = cfs_oid_object(&entry->oid);
	const uint32_t pg = cfs_map_group(r->map, &oid), target = s->targets[s->at];
	const enum cfs_object_state state = (enum cfs_object_state)answer->state;
	struct cfs_placement group;

	if (answer->known == CFS_ANSWER_PROVISIONAL)
		cfs_recovery_note_strays(r, target);
	if (!answer->known) {
		if (s->for_groups && cfs_map_locate(r->map, pg, &group))
			group_of(r, pg)->sweeping = false;
		come_again(s);
	} else if (state == CFS_OBJECT_GARBAGE || state == CFS_OBJECT_EVICTED) {
		if (answer->kept)
			return;
		doom(s, &entry->oid);
		s->n_garbage += state == CFS_OBJECT_GARBAGE;
	} else if (!cfs_map_locate(r->map, pg, &group)) {
		return;
	} else if (is_holder(&group, target, &entry->oid)) {
		if (state == CFS_OBJECT_PENDING && s->for_groups && group_of(r, pg)->sweeping)
			s->pending[s->n_pending++] = *entry;
	} else if (!answer->kept && is_spare(r, pg, &entry->oid) && was_listed(r, pg)) {
		doom(s, &entry->oid);
	} else {
		if (state == CFS_OBJECT_LIVE)
			offer_as_holder(r, target, &entry->oid);
		come_again(s);
	}
}

static int take_page(struct sweep *s, const struct cfs_msg *reply)
{
	struct cfs_obj_list_rep rep;
	struct cfs_cursor c;
	const void *entries;

	cfs_cursor_init(&c, reply->body, cfs_le32_to_cpu(reply->hdr.body_len));
	cfs_take_struct(&c, &rep);
	entries = cfs_take_array(&c, cfs_le32_to_cpu(rep.n), sizeof(struct cfs_obj_list_entry),
				 "objects");
	if (reply->hdr.status || cfs_cursor_end(&c) || cfs_le32_to_cpu(rep.n) > PAGE)
		return -EPROTO;
	s->next_cursor = cfs_le64_to_cpu(rep.cursor);
	s->doomed.head = (struct cfs_obj_delete_req){ .target = s->list.target };
	s->n_garbage = s->n_pending = s->inquiry.count = 0;
	for (uint32_t i = 0; i < cfs_le32_to_cpu(rep.n); i++) {
		struct cfs_obj_list_entry entry;

		cfs_copy_elem(&entry, entries, i);
		if (entry.oid.owner == CFS_OID_OWNER_META)
			continue;
		s->page[s->inquiry.count] = entry;
		s->inquiry.questions[s->inquiry.count++] =
			(struct cfs_object_question){ .oid = cfs_oid_object(&entry.oid),
						      .deletes = cfs_cpu_to_le32(1) };
	}
	return 0;
}

static void listed(struct cfs_peer_call *call, int err, struct cfs_msg *reply)
{
	struct sweep *s = cfs_container_of(call, struct sweep, call);

	if (err || !is_current(s) || take_page(s, reply))
		retry_page(s);
	else
		cfs_inquire(recovery_of(s)->p.directory, &s->inquiry);
}

static void inquired(struct cfs_inquiry *inquiry)
{
	struct sweep *s = cfs_container_of(inquiry, struct sweep, inquiry);

	if (!is_current(s)) {
		retry_page(s);
		return;
	}
	cfs_recovery_answer(recovery_of(s), inquiry);
	for (unsigned i = 0; i < inquiry->count; i++)
		classify(s, &s->page[i], &inquiry->answers[i]);
	if (!s->doomed.head.n || cfs_meta_holds_deletion(recovery_of(s)->meta)) {
		next_pending(s);
	} else {
		/* The target refuses this if a newer map may have given it the group back. */
		s->call = (struct cfs_peer_call){
			.opcode = CFS_OP_OBJ_DELETE,
			.map_epoch = recovery_of(s)->map->epoch,
			.body = &s->doomed,
			.body_len = (uint32_t)(sizeof(s->doomed.head) +
					       cfs_le32_to_cpu(s->doomed.head.n) *
						       sizeof(struct cfs_oid)),
			.done = deleted
		};
		call_target(s);
	}
}

static void mark_swept(struct cfs_recovery *r, struct group *g)
{
	/* An object may have been committed since the last sweep, so earlier scans do not count. */
	if (g->swept && g->pending_keepers != g->sweep_keepers) {
		g->version = ++r->versions;
		g->verified = false;
	}
	if (g->sweep_keepers & ~g->pending_keepers)
		g->damaged_ns = recovery_now(r);
	g->pending_keepers = g->sweep_keepers;
	g->resweep_ns = recovery_now(r) + cfs_scan_refresh_ns(g);
	g->swept = g->unverified = true;
}

static void finish(struct sweep *s)
{
	struct cfs_recovery *r = recovery_of(s);

	s->busy = false;
	cfs_recovery_kick(r);
	if (!s->for_groups || !is_current(s))
		return;
	for_each_active(pg, r)
	{
		struct group *g = group_of(r, pg);

		if (g->sweeping)
			mark_swept(r, g);
		g->sweeping = false;
	}
}

static void step(struct cfs_task *task)
{
	struct sweep *s = cfs_container_of(task, struct sweep, task);

	if (s->at == s->n_targets || !is_current(s)) {
		finish(s);
		return;
	}
	s->list = (struct cfs_obj_list_req){
		.target = cfs_cpu_to_le32(s->targets[s->at]),
		.max = cfs_cpu_to_le32(PAGE | (uint32_t)s->filter << CFS_LIST_FILTER_SHIFT),
		.cursor = cfs_cpu_to_le64(s->cursor)
	};
	s->call = (struct cfs_peer_call){ .opcode = CFS_OP_OBJ_LIST,
					  .map_epoch = s->epoch,
					  .body = &s->list,
					  .body_len = sizeof(s->list),
					  .done = listed };
	call_target(s);
}

void cfs_sweep_start(struct sweep *s, const uint32_t *targets, uint32_t count,
		     enum cfs_list_filter filter)
{
	s->busy = true;
	s->for_groups = filter == CFS_LIST_DIRTY;
	s->filter = recovery_of(s)->map->large ? filter : CFS_LIST_ALL;
	s->term = recovery_of(s)->term;
	s->epoch = recovery_of(s)->map->epoch;
	memcpy(s->targets, targets, count * sizeof(*targets));
	s->n_targets = count;
	s->at = s->tries = 0;
	s->cursor = s->garbage = s->limit_ns = 0;
	cfs_task_run(&s->task, 0, 0);
}

void cfs_sweep_start_timed(struct sweep *s, uint32_t target, uint64_t limit_ns)
{
	cfs_sweep_start(s, &target, 1, CFS_LIST_ALL);
	s->started_ns = recovery_now(recovery_of(s));
	s->limit_ns = limit_ns;
}

bool cfs_sweep_busy(const struct sweep *s)
{
	return s->busy;
}

struct sweep *cfs_sweep_new(struct cfs_recovery *r)
{
	struct sweep *s = calloc(1, sizeof(*s));

	if (s) {
		s->inquiry.done = inquired;
		cfs_audit_init(&s->audit, r, audited);
		cfs_task_init(&s->task, r->p.tasks, r->p.clock, step);
	}
	return s;
}

void cfs_sweep_free(struct sweep *s)
{
	if (!s)
		return;
	cfs_task_close(&s->task);
	cfs_task_close(&s->audit.task);
	free(s);
}
