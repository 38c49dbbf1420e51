// SPDX-License-Identifier: MIT
/* audit.c - asks a group's holders about a batch of objects, and has them pull what they lack. */
#include "server/recovery/recovery_i.h"

#include "base/errname.h"
#include "base/limit.h"
#include "base/log.h"

#include <errno.h>
#include <inttypes.h>

CFS_LIMIT(PULLS, AUDIT_PULLS, 1);
#define PULL_TRIES_MAX 100u /* while the target is throttled or lacks the map */

bool cfs_audit_is_current(const struct audit *a)
{
	return a->recovery->meta && group_of(a->recovery, a->pg)->version == a->version;
}

uint32_t cfs_audit_good(const struct audit *a, const struct audit_item *item, uint32_t *ret_hidden)
{
	uint32_t good = 0, down = 0;

	for (uint32_t i = 0; i < a->group.n_holders; i++) {
		const struct cfs_holder *holder = &a->group.holders[i];
		const uint32_t bit = 1u
				     << (a->group.pool == CFS_POOL_REPLICATED ? i : holder->slot);

		if (!holder->up)
			down |= bit;
		else if (item->states[i] == CFS_REPLICA_GOOD)
			good |= bit;
	}
	*ret_hidden = (uint32_t)__builtin_popcount(down & ~good);
	return cfs_min((uint32_t)__builtin_popcount(good),
		       item->unreadable ? a->group.data - 1 : UINT32_MAX);
}

static bool is_gap(const struct audit *a, const struct audit_item *item, uint32_t slot)
{
	return a->group.holders[slot].up && item->states[slot] != CFS_REPLICA_GOOD;
}

uint32_t cfs_audit_gaps(const struct audit *a, const struct audit_item *item)
{
	uint32_t gaps = 0;

	for (uint32_t slot = 0; slot < a->group.width; slot++)
		gaps += is_gap(a, item, slot);
	return gaps;
}

/* The good fragments of a lost object move with its group, because the others may read again. */
static bool is_open_gap(const struct audit *a, const struct audit_item *item, uint32_t slot)
{
	uint32_t hidden;

	if (!is_gap(a, item, slot) || item->unreadable)
		return false;
	for (uint32_t i = a->group.width; i < a->group.n_holders; i++)
		if (a->group.holders[i].slot == slot && item->states[i] == CFS_REPLICA_GOOD)
			return true;
	return cfs_audit_good(a, item, &hidden) >= a->group.data;
}

uint32_t cfs_audit_open_gaps(const struct audit *a, const struct audit_item *item)
{
	uint32_t gaps = 0;

	for (uint32_t slot = 0; slot < a->group.width; slot++)
		gaps += is_open_gap(a, item, slot);
	return gaps;
}

uint32_t cfs_audit_good_slots(const struct audit *a, const struct audit_item *item)
{
	uint32_t slots = 0;

	for (uint32_t slot = 0; slot < a->group.width && !item->unreadable; slot++)
		if (item->states[slot] == CFS_REPLICA_GOOD)
			slots |= 1u << slot;
	return slots;
}

uint32_t cfs_audit_keepers(const struct audit *a, const struct audit_item *item)
{
	const uint32_t good_slots = cfs_audit_good_slots(a, item);
	uint32_t keepers = 0;

	for (uint32_t i = 0; i < a->group.n_holders; i++) {
		const struct cfs_holder *holder = &a->group.holders[i];
		const bool may_have = !holder->up || item->states[i] != CFS_REPLICA_MISSING;

		if (may_have && !(good_slots >> holder->slot & 1))
			keepers |= 1u << i;
	}
	return keepers;
}

void cfs_recovery_answer(const struct cfs_recovery *r, struct cfs_inquiry *inquiry)
{
	for (unsigned i = 0; i < inquiry->count; i++)
		if (!cfs_oid_shard(&inquiry->questions[i].oid))
			inquiry->answers[i] =
				cfs_owner_answer(r->meta, r->p.tier, &inquiry->questions[i]);
}

/* The map may be newer than a->group, and number its targets differently. */
int cfs_audit_call(struct audit *a, uint32_t holder, struct cfs_peer_call *call)
{
	const struct cfs_recovery *r = a->recovery;
	const struct cfs_target *t = cfs_map_target(r->map, a->group.holders[holder].target);

	call->map_epoch = group_of(r, a->pg)->epoch;
	return t ? cfs_peer_call(r->p.peers, r->map->nodes[t->node].addr, call) : -ENODEV;
}

/* ---- pulling ---- */

static bool is_wanted(const struct audit *a, const struct audit_item *item)
{
	const enum cfs_object_state state = cfs_meta_object_state(a->recovery->meta, &item->oid);

	return state == CFS_OBJECT_LIVE || state == CFS_OBJECT_PENDING;
}

static void pull_succeeded(struct pull *p)
{
	struct audit *a = p->audit;
	struct cfs_recovery *r = a->recovery;
	struct cfs_replica_counts *counts = &group_of(r, a->pg)->found.counts;

	a->items[p->item].states[p->slot] = CFS_REPLICA_GOOD;
	if (!r->meta)
		return;
	if (counts->repairable) {
		r->rebuilt += counts->degraded != 0;
		counts->repairable--;
		r->repaired++;
	}
	if (!is_wanted(a, &a->items[p->item])) /* the copy may have arrived after the deletion */
		target_set_add(&r->strays, a->group.holders[p->slot].target);
}

static void pull_done(struct cfs_peer_call *call, int err, struct cfs_msg *reply)
{
	struct pull *p = cfs_container_of(call, struct pull, call);
	struct audit *a = p->audit;
	const uint32_t status = err ? (uint32_t)-err : cfs_le32_to_cpu(reply->hdr.status);

	p->state = (status == EBUSY || status == EAGAIN) && ++p->tries < PULL_TRIES_MAX ?
			   PULL_WAITING :
			   PULL_IDLE;
	if (!status) {
		pull_succeeded(p);
	} else if (status == CFS_E_CORRUPT) {
		a->items[p->item].unreadable = true;
	} else if (status == ENOSPC) {
		a->repair = false;
		a->recovery->blocked_ns = recovery_now(a->recovery);
		a->recovery->blocked_target = a->group.holders[p->slot].target;
	} else if (p->state == PULL_IDLE) {
		cfs_debug("target %" PRIu32 " cannot pull an object: %s",
			  a->group.holders[p->slot].target, cfs_error_name(status));
	}
	cfs_task_run(&a->task, p->state == PULL_WAITING ? RECOVERY_RETRY_NS : 0, 0);
}

static void send_pull(struct pull *p)
{
	struct audit *a = p->audit;
	const struct audit_item *item = &a->items[p->item];
	int rc;

	p->body = (struct cfs_obj_write_req){ .oid = cfs_oid_stored(&item->oid, p->slot),
					      .target = cfs_cpu_to_le32(
						      a->group.holders[p->slot].target),
					      .len = cfs_cpu_to_le32(item->len) };
	p->call = (struct cfs_peer_call){ .opcode = CFS_OP_OBJ_PULL,
					  .body = &p->body,
					  .body_len = sizeof(p->body),
					  .done = pull_done };
	p->state = PULL_CALLING;
	rc = cfs_audit_call(a, p->slot, &p->call);
	if (rc)
		pull_done(&p->call, rc, NULL);
}

/* Gives @p the next gap that can be filled. */
static void next_gap(struct audit *a, struct pull *p)
{
	for (; a->next_item < a->count; a->next_item++, a->next_slot = 0) {
		const struct audit_item *item = &a->items[a->next_item];

		while (a->next_slot < a->group.width && !is_open_gap(a, item, a->next_slot))
			a->next_slot++;
		if (a->next_slot < a->group.width && is_wanted(a, item)) {
			*p = (struct pull){ .audit = a,
					    .state = PULL_WAITING,
					    .item = a->next_item,
					    .slot = a->next_slot++ };
			return;
		}
	}
}

/* Runs when the probes have been answered, and after each pull. */
static void step(struct cfs_task *task)
{
	struct audit *a = cfs_container_of(task, struct audit, task);
	const bool ok = !a->failed && cfs_audit_is_current(a);
	bool active = false;

	for (struct pull *p = a->pulls; p < a->pulls + PULLS; p++) {
		if (p->state == PULL_IDLE && ok && a->repair)
			next_gap(a, p);
		if (p->state == PULL_WAITING && !(ok && a->repair))
			p->state = PULL_IDLE;
		active |= p->state != PULL_IDLE;
		if (p->state == PULL_WAITING)
			send_pull(p);
	}
	if (!active)
		a->done(a, ok);
}

/* ---- probing ---- */

static void probe_over(struct audit *a)
{
	if (!--a->pending)
		cfs_task_run(&a->task, 0, 0);
}

static void probe_done(struct cfs_peer_call *call, int err, struct cfs_msg *reply)
{
	const struct probe *probe = cfs_container_of(call, struct probe, call);
	struct audit *a = probe->audit;

	if (err || reply->hdr.status || cfs_le32_to_cpu(reply->hdr.body_len) != a->count)
		a->failed = true;
	else
		for (unsigned i = 0; i < a->count; i++)
			a->items[i].states[probe - a->probes] = ((const uint8_t *)reply->body)[i];
	probe_over(a);
}

static void send_probe(struct audit *a, uint32_t holder)
{
	struct probe *probe = &a->probes[holder];

	probe->audit = a;
	probe->body.head.target = cfs_cpu_to_le32(a->group.holders[holder].target);
	probe->body.head.n = cfs_cpu_to_le32(a->count);
	for (unsigned i = 0; i < a->count; i++)
		probe->body.oids[i] =
			cfs_oid_stored(&a->items[i].oid, a->group.holders[holder].slot);
	probe->call =
		(struct cfs_peer_call){ .opcode = CFS_OP_OBJ_PROBE,
					.body = &probe->body,
					.body_len = (uint32_t)(sizeof(probe->body.head) +
							       a->count * sizeof(struct cfs_oid)),
					.done = probe_done };
	if (cfs_audit_call(a, holder, &probe->call))
		a->failed = true;
	else
		a->pending++;
}

void cfs_audit_start(struct audit *a)
{
	a->next_item = a->next_slot = 0;
	a->pending = 1;
	a->failed = !cfs_map_locate(a->recovery->map, a->pg, &a->group);
	for (uint32_t i = 0; !a->failed && a->count && i < a->group.n_holders; i++)
		if (a->group.holders[i].up)
			send_probe(a, i);
	probe_over(a);
}

void cfs_audit_init(struct audit *a, struct cfs_recovery *r, void (*done)(struct audit *a, bool ok))
{
	a->recovery = r;
	a->done = done;
	cfs_task_init(&a->task, r->p.tasks, r->p.clock, step);
}
