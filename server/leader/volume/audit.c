// SPDX-License-Identifier: MIT
/*
 * audit.c - see junction.h.
 *
 * Junctions and anchors can disagree only after a restore, a repair, a rename or the removal of a
 * shard. So a pass runs after a rename, or when either shard has a new leader or is gone, and is
 * repeated until it finds nothing.
 * Otherwise an empty audit probes the other shard once per lease time.
 *
 * A verdict may come from a deposed leader. It is therefore based on facts that stay true, and what
 * follows from it is either reversible or confirmed through both logs.
 */
#include "server/meta/subtree.h"
#include "server/leader/volume/junction.h"

#include <inttypes.h>
#include <stdio.h>

#include "base/limit.h"

CFS_LIMIT(ITEMS_MAX, 256u, 1); /* of one message. A tick starts no further one after so many */
#define RETRY_TICKS 4u /* before a message or a pass is repeated */
#define LOST_FOUND "lost+found"

static size_t take_items(const struct cfs_junction_msg *msg,
			 struct cfs_audit_item items[ITEMS_MAX_FULL])
{
	const size_t n = cfs_min(msg->tail_len / sizeof(items[0]), (size_t)ITEMS_MAX);

	memcpy(items, msg->tail, n * sizeof(items[0]));
	return n;
}

static uint64_t digest_of(const struct cfs_junction_end *end)
{
	return cfs_junction_place_digest(&end->place) + end->in_transit;
}

/* ---- corrections by the parent. They return true if none was needed ---- */

static bool set_dangling(struct cfs_shard *s, const struct cfs_junction_end *junction,
			 bool dangling)
{
	const struct cfs_junction_msg mark = { .kind = CFS_JUNCTION_MARK,
					       .root = junction->root,
					       .value = dangling };

	if (junction->dangling == dangling || junction->moving)
		return true;
	cfs_warn("shard %u: the volume of junction /%.*s on shard %u %s", s->p.shard,
		 (int)junction->place.path_len, junction->place.path, cfs_shard_of(junction->root),
		 dangling ? "is lost: restore that shard, or rmdir the junction" : "is back");
	peer_try_log(s, &mark);
	return false;
}

static bool is_closed(struct cfs_shard *s, uint64_t shard, uint64_t id)
{
	struct cfs_junction_intent intent;
	uint64_t next = id;
	const int rc = cfs_meta_next_intent(s->p.meta, (uint32_t)shard, &next, &intent);

	return id <= cfs_meta_intent_horizon(s->p.meta) && (rc == ENOENT || (!rc && next != id));
}

static bool match_anchor(struct cfs_shard *s, const struct cfs_junction_end *junction,
			 const struct cfs_audit_item *anchor)
{
	const struct cfs_junction_msg msg = { .kind = CFS_JUNCTION_ABORT,
					      .shard = cfs_shard_of(junction->root),
					      .life = junction->life,
					      .id = cfs_le64_to_cpu(anchor->seal),
					      .root = junction->root };

	if (anchor->seal) {
		if (is_closed(s, msg.shard, msg.id))
			peer_send(s, &msg);
		return false;
	}
	if (junction->moving || digest_of(junction) == cfs_le64_to_cpu(anchor->place))
		return set_dangling(s, junction, false);
	sweep_send_move(s, junction);
	return false;
}

static struct shard_op *attach_at(struct cfs_shard *s, struct cfs_junction_msg *record,
				  const char *name, size_t len)
{
	if (!cfs_meta_may_attach(s->p.meta, record->dir, name, (uint32_t)len))
		return NULL;
	record->kind = CFS_JUNCTION_ATTACH;
	record->tail = (const uint8_t *)name;
	record->tail_len = (uint32_t)len;
	return peer_log(s, record);
}

struct shard_op *audit_attach(struct cfs_shard *s, const struct cfs_junction_msg *adopted)
{
	const char *path = (const char *)adopted->tail,
		   *slash = memrchr(path, '/', adopted->tail_len);
	const char *name = slash ? slash + 1 : path;
	const size_t len = adopted->tail_len - (size_t)(name - path);
	struct cfs_junction_msg record = *adopted;
	char unique[CFS_NAME_MAX + 1];
	struct shard_op *op;

	if (cfs_meta_in_transit(s->p.meta, record.dir)) /* a later pass attaches it */
		return NULL;
	op = attach_at(s, &record, name, len);
	if (op)
		return op;
	if (s->p.shard) {
		record.kind = CFS_JUNCTION_DISOWN;
		peer_send(s, &record);
		return NULL;
	}
	record.dir = cfs_subtree_open(s->p.meta, "/" LOST_FOUND).top;
	if (!record.dir) { /* the next pass attaches the volume */
		record.dir = CFS_INO_ROOT;
		record.root = 0;
		return attach_at(s, &record, LOST_FOUND, strlen(LOST_FOUND));
	}
	snprintf(unique, sizeof(unique), "%.*s#%" PRIx64, (int)cfs_min(len, sizeof(unique) / 2),
		 name, record.root);
	return attach_at(s, &record, unique, strlen(unique));
}

/* ---- answering ---- */

static struct cfs_audit_item item_of(const struct cfs_junction_end *end)
{
	return (struct cfs_audit_item){ .root = cfs_cpu_to_le64(end->root),
					.place = cfs_cpu_to_le64(digest_of(end)),
					.intent = cfs_cpu_to_le64(end->intent),
					.seal = cfs_cpu_to_le64(end->seal) };
}

/* On the child. Replaces the item by its anchor. */
static enum cfs_audit_verdict verify_junction(struct cfs_shard *s,
					      const struct cfs_junction_msg *msg,
					      struct cfs_audit_item *item)
{
	const uint64_t root = cfs_le64_to_cpu(item->root);
	struct cfs_junction_end anchor;
	const int rc = cfs_meta_end(s->p.meta, CFS_SIDE_ANCHOR, msg->shard, root, &anchor);

	if (rc)
		return rc == ENOENT && cfs_meta_ino_is_spent(s->p.meta, root) ? CFS_AUDIT_MISSING :
										CFS_AUDIT_PENDING;
	*item = item_of(&anchor);
	return CFS_AUDIT_PRESENT;
}

/* On the parent. */
static enum cfs_audit_verdict verify_anchor(struct cfs_shard *s, const struct cfs_junction_msg *msg,
					    const struct cfs_audit_item *item)
{
	const struct cfs_junction_plan adoption = { .kind = CFS_JUNCTION_ADOPT,
						    .shard = msg->shard,
						    .life = msg->life,
						    .root = cfs_le64_to_cpu(item->root) };
	struct cfs_junction_end junction;
	const int rc =
		cfs_meta_end(s->p.meta, CFS_SIDE_JUNCTION, msg->shard, adoption.root, &junction);

	if (!rc)
		return match_anchor(s, &junction, item) ? CFS_AUDIT_PRESENT : CFS_AUDIT_PENDING;
	if (rc < 0 || !is_closed(s, msg->shard, cfs_le64_to_cpu(item->intent)) ||
	    !is_closed(s, msg->shard, cfs_le64_to_cpu(item->seal)))
		return CFS_AUDIT_PENDING;
	(void)intent_begin(s, NULL, &adoption, JUNCTION_WAIT_LEASES * s->lease_ns);
	return CFS_AUDIT_MISSING;
}

void audit_answer(struct cfs_shard *s, const struct cfs_junction_msg *msg)
{
	struct cfs_audit_item items[ITEMS_MAX_FULL];
	const size_t n = take_items(msg, items);
	const struct cfs_junction_msg answer = { .kind = CFS_JUNCTION_VERDICTS,
						 .shard = msg->shard,
						 .life = msg->life,
						 .id = msg->id,
						 .request = msg->kind,
						 .value = s->peers->leadership,
						 .tail = (const uint8_t *)items,
						 .tail_len = (uint32_t)(n * sizeof(items[0])) };

	if (s->grace)
		return;
	for (struct cfs_audit_item *item = items; item < items + n; item++) {
		const enum cfs_audit_verdict verdict = msg->kind == CFS_JUNCTION_AUDIT_ANCHORS ?
							       verify_anchor(s, msg, item) :
							       verify_junction(s, msg, item);

		item->verdict = cfs_cpu_to_le64(verdict);
	}
	peer_send(s, &answer);
}

/* ---- asking ---- */

/* A pass that is under way ends first, so frequent restarts cannot starve its last items. */
static void restart(struct shard_audit *audit)
{
	audit->disputed = !audit->settled;
	if (audit->settled)
		audit->tag = audit->due_ns = 0;
	audit->settled = false;
}

void audit_restart(struct cfs_shard *s)
{
	for (unsigned side = 0; side < CFS_SIDES; side++)
		for (unsigned shard = 0; shard < CFS_SHARDS_MAX; shard++)
			restart(&s->peers->audits[side][shard]);
}

static void end_round(const struct cfs_shard *s, struct shard_audit *audit)
{
	audit->tag = audit->due_ns = 0;
	audit->cursor = audit->next_cursor;
	if (audit->cursor)
		return;
	audit->settled = !audit->disputed;
	audit->disputed = false;
	audit->last_missing = audit->missing;
	audit->missing = 0;
	audit->due_ns = s->now_ns + (audit->settled ? s->lease_ns : RETRY_TICKS * s->tick_ns);
}

static void note_verdict(struct cfs_shard *s, enum cfs_junction_side side, uint64_t shard,
			 const struct cfs_audit_item *item)
{
	struct shard_audit *audit = &s->peers->audits[side][shard];
	const uint64_t verdict = cfs_le64_to_cpu(item->verdict);
	struct cfs_junction_end end;

	if (cfs_meta_end(s->p.meta, side, shard, cfs_le64_to_cpu(item->root), &end))
		return;
	audit->missing += verdict == CFS_AUDIT_MISSING && !end.seal;
	if (side == CFS_SIDE_ANCHOR || verdict == CFS_AUDIT_PENDING)
		audit->disputed |= verdict != CFS_AUDIT_PRESENT;
	else if (verdict == CFS_AUDIT_MISSING)
		audit->disputed |= !set_dangling(s, &end, true);
	else
		audit->disputed |= !match_anchor(s, &end, item);
}

void audit_verdicts(struct cfs_shard *s, const struct cfs_junction_msg *msg)
{
	const enum cfs_junction_side side =
		msg->request == CFS_JUNCTION_AUDIT_ANCHORS ? CFS_SIDE_ANCHOR : CFS_SIDE_JUNCTION;
	struct shard_audit *audit = &s->peers->audits[side][msg->shard];
	struct cfs_audit_item items[ITEMS_MAX_FULL];
	const size_t n = take_items(msg, items);

	if (!audit->tag || audit->tag != msg->id)
		return;
	for (size_t i = 0; i < n; i++)
		note_verdict(s, side, msg->shard, &items[i]);
	audit->disputed |= audit->leadership != msg->value && (audit->settled || audit->cursor);
	audit->leadership = msg->value;
	if (side == CFS_SIDE_JUNCTION)
		enrol_note_leader(s, msg->shard, msg->value);
	end_round(s, audit);
}

static void note_gone(struct cfs_shard *s, enum cfs_junction_side side, uint32_t shard,
		      const struct cfs_junction_end *end)
{
	const struct cfs_audit_item item = { .root = cfs_cpu_to_le64(end->root),
					     .verdict = cfs_cpu_to_le64(CFS_AUDIT_MISSING) };
	const struct cfs_junction_msg disown = {
		.kind = CFS_JUNCTION_DISOWN, .shard = shard, .id = end->intent, .root = end->root
	};

	note_verdict(s, side, shard, &item);
	if (side == CFS_SIDE_ANCHOR)
		peer_try_log(s, &disown);
}

static void ask(struct cfs_shard *s, enum cfs_junction_side side, struct cfs_junction_msg *msg)
{
	msg->kind =
		side == CFS_SIDE_ANCHOR ? CFS_JUNCTION_AUDIT_ANCHORS : CFS_JUNCTION_AUDIT_JUNCTIONS;
	msg->id = s->peers->audits[side][msg->shard].tag = ++s->peers->next_tag;
	peer_send(s, msg);
}

/* The newest end has the latest life of the other shard. */
static void probe(struct cfs_shard *s, enum cfs_junction_side side, uint32_t shard)
{
	struct shard_audit *audit = &s->peers->audits[side][shard];
	struct cfs_junction_msg msg = { .shard = shard };
	uint64_t gone_life;

	audit->due_ns = s->now_ns + s->lease_ns;
	if (cfs_meta_newest_life(s->p.meta, side, shard, &msg.life))
		return;
	gone_life = peer_is_gone(s, shard, msg.life) ? msg.life : 0;
	if (audit->gone_life != gone_life)
		restart(audit);
	else if (!gone_life)
		ask(s, side, &msg);
	audit->gone_life = gone_life;
}

/* Return: the number of ends examined. */
static unsigned run_round(struct cfs_shard *s, enum cfs_junction_side side, uint32_t shard)
{
	struct shard_audit *audit = &s->peers->audits[side][shard];
	struct cfs_audit_item items[ITEMS_MAX_FULL];
	struct cfs_junction_msg msg = { .shard = shard, .tail = (const uint8_t *)items };
	struct cfs_junction_end end;
	unsigned seen, n = 0;

	audit->next_cursor = audit->cursor;
	for (seen = 0; seen < ITEMS_MAX; seen++) {
		if (cfs_meta_next_end(s->p.meta, side, shard, audit->next_cursor, &end)) {
			audit->next_cursor = 0;
			break;
		}
		audit->next_cursor = end.root + 1;
		if (peer_is_gone(s, shard, end.life)) {
			note_gone(s, side, shard, &end);
			continue;
		}
		msg.life = end.life;
		items[n++] = item_of(&end);
	}
	msg.tail_len = n * (uint32_t)sizeof(items[0]);
	audit->due_ns = s->now_ns + RETRY_TICKS * s->tick_ns;
	if (n)
		ask(s, side, &msg);
	else
		end_round(s, audit);
	return seen;
}

void audit_tick(struct cfs_shard *s)
{
	const struct cfs_shards_state *state = cfs_meta_shards(s->p.meta);
	unsigned seen = 0;

	if (s->grace || (!state->junctions && !state->anchors))
		return;
	for (unsigned left = CFS_SIDES * CFS_SHARDS_MAX; left && seen < ITEMS_MAX; left--) {
		const unsigned turn = s->peers->next_audit++;
		const enum cfs_junction_side side = turn % CFS_SIDES;
		const uint32_t shard = turn / CFS_SIDES % CFS_SHARDS_MAX;
		const struct shard_audit *audit = &s->peers->audits[side][shard];

		if (s->now_ns < audit->due_ns)
			continue;
		if (audit->settled)
			probe(s, side, shard);
		else
			seen += run_round(s, side, shard);
	}
}

uint64_t audit_unattached(const struct cfs_shard *s)
{
	uint64_t total = 0;

	for (unsigned shard = 0; s->peers && shard < CFS_SHARDS_MAX; shard++)
		total += s->peers->audits[CFS_SIDE_ANCHOR][shard].last_missing;
	return cfs_min(total, cfs_meta_shards(s->p.meta)->anchors);
}
