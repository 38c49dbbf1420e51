// SPDX-License-Identifier: MIT
/*
 * cover.c - the lane that carries out covers (server/meta/cover/cover.h).
 *
 * It passes over the volumes of one cover at a time, until a pass finds nothing left. The origin's
 * leader repeats its request to each other shard once a tick, until that has finished.
 */
#include "base/limit.h"
#include "server/leader/volume/jobs_i.h"
#include "server/meta/shards.h"

#define REPLY_DELAY_MAX_NS (60 * CFS_NSEC_PER_SEC) /* of the mkdir; the cover goes on */
CFS_LIMIT(VOLUMES_MAX, 512u, 1); /* that one round examines */

static void submit_step(struct cfs_shard *s, enum cfs_cover_step_kind kind,
			const struct cfs_cover_state *c, uint64_t root, uint64_t value)
{
	struct {
		struct cfs_cover_step head;
		char text[sizeof(c->text)];
	} body;
	const uint32_t len = kind == CFS_COVER_ACCEPT ? c->text_len : 0;

	body.head = (struct cfs_cover_step){ .kind = cfs_cpu_to_le64(kind),
					     .origin = cfs_cpu_to_le64(c->id.origin),
					     .epoch = cfs_cpu_to_le64(c->id.epoch),
					     .root = cfs_cpu_to_le64(root),
					     .value = cfs_cpu_to_le64(value),
					     .dropping = cfs_cpu_to_le64(c->cover.dropping) };
	memcpy(body.text, c->text, len);
	jobs_submit(s, CFS_LOG_COVER, &body, sizeof(body.head) + len);
}

/* ---- other shards ---- */

static void ask(struct cfs_shard *s, const struct cfs_cover_state *c, uint32_t shard)
{
	struct cover_peer *peer = &jobs_cover_work(s)->peers[shard];
	const bool dropping = c->cover.dropping;
	const struct cfs_junction_msg msg = {
		.kind = dropping ? CFS_JUNCTION_UNCOVER : CFS_JUNCTION_COVER,
		.shard = shard,
		.id = c->id.epoch,
		.request = c->cover.name_len,
		.value = c->cover.seconds,
		.tail = (const uint8_t *)c->text,
		.tail_len = c->text_len,
	};

	if (peer->epoch == msg.id && peer->dropping == dropping &&
	    s->now_ns - peer->sent_ns < s->tick_ns / 2)
		return;
	*peer = (struct cover_peer){ .epoch = msg.id, .sent_ns = s->now_ns, .dropping = dropping };
	peer_send(s, &msg);
}

/* Whether volumes below may still have the path from before the rename of a junction above. */
static bool paths_may_be_stale(struct cfs_shard *s, const struct cfs_cover_state *c)
{
	bool settled = true;

	if (!s->peers || !cfs_meta_shards(s->p.meta)->junctions)
		return false;
	for (uint32_t shard = 0; shard < CFS_SHARDS_MAX; shard++)
		settled &= s->peers->audits[CFS_SIDE_JUNCTION][shard].settled;
	return !settled && c->cover.by_path && cfs_meta_cover_is_anchored(s->p.meta, c);
}

/* Each shard gets only the oldest cover that it has not answered. */
static void ask_all(struct cfs_shard *s, const struct lane *lane)
{
	struct cfs_cover_state c;
	uint64_t asked = 0;

	for (c.id = (struct cfs_cover_id){ 0 }; cfs_meta_next_cover(s->p.meta, &c) && !c.id.origin;
	     c.id.epoch++) {
		uint64_t absent = 0, left = paths_may_be_stale(s, &c) ? 0 : c.cover.shards & ~asked;

		for (; left; left &= left - 1) {
			const uint32_t shard = (uint32_t)__builtin_ctzll(left);

			if (peer_exists(s, shard))
				ask(s, &c, shard);
			else
				absent |= 1ull << shard;
		}
		asked |= c.cover.shards;
		if (absent && !lane->busy)
			submit_step(s, CFS_COVER_ANSWERED, &c, absent, 0);
	}
}

static void answer(struct cfs_shard *s, const struct cfs_junction_msg *msg)
{
	struct cfs_cover_state c = { .id = { cfs_cover_origin(msg->shard, msg->life), msg->id },
				     .cover.dropping = msg->kind == CFS_JUNCTION_UNCOVER,
				     .text_len = msg->tail_len };
	struct cfs_junction_msg reply = { .kind = CFS_JUNCTION_COVERED,
					  .shard = msg->shard,
					  .life = msg->life,
					  .id = msg->id,
					  .request = msg->kind };
	const enum cfs_cover_progress progress =
		cfs_meta_cover_progress(s->p.meta, c.id, c.cover.dropping, &reply.value);

	if (progress == CFS_COVER_FINISHED)
		peer_send(s, &reply);
	if (progress != CFS_COVER_UNKNOWN || msg->tail_len > sizeof(c.text))
		return;
	memcpy(c.text, msg->tail, msg->tail_len);
	submit_step(s, c.cover.dropping ? CFS_COVER_ACCEPT_DROP : CFS_COVER_ACCEPT, &c,
		    msg->request, msg->value);
}

void cover_receive(struct cfs_shard *s, const struct cfs_junction_msg *msg)
{
	const struct cfs_cover_state own = { .id.epoch = msg->id,
					     .cover.dropping =
						     msg->request == CFS_JUNCTION_UNCOVER };

	if (!jobs_enter_covers(s))
		return;
	if (msg->kind != CFS_JUNCTION_COVERED)
		answer(s, msg);
	else if (msg->to_life == cfs_meta_shard_life(s->p.meta))
		submit_step(s, CFS_COVER_ANSWERED, &own, 1ull << msg->shard, msg->value);
}

/* ---- this shard ---- */

static bool find_local(struct cfs_shard *s, struct cfs_cover_id from, struct cfs_cover_state *ret)
{
	for (ret->id = from; cfs_meta_next_cover(s->p.meta, ret); ret->id.epoch++)
		if (ret->cover.local)
			return true;
	return false;
}

/* Stays with a cover until it is done, and then goes on to the next one in turn. */
static bool choose(struct cfs_shard *s, struct lane *lane, struct cfs_cover_state *ret)
{
	struct cover_work *work = jobs_cover_work(s);

	if (!find_local(s, work->id, ret) && !find_local(s, (struct cfs_cover_id){ 0 }, ret))
		return false;
	if (ret->id.origin != work->id.origin || ret->id.epoch != work->id.epoch ||
	    (bool)ret->cover.dropping != work->dropping) {
		work->id = ret->id;
		work->dropping = ret->cover.dropping;
		work->found = false;
		lane->cursor = 0;
	}
	return true;
}

static bool must_wait(struct cfs_shard *s, const struct cfs_cover_state *c)
{
	return s->state_full || (c->cover.by_path && cfs_meta_any_anchor_in_transit(s->p.meta));
}

bool cover_run(struct cfs_shard *s, struct lane *lane)
{
	struct cover_work *work = jobs_cover_work(s);
	struct cfs_cover_state c;
	int rc = 0;

	ask_all(s, lane);
	shard_space(s);
	if (!choose(s, lane, &c))
		return false;
	if (!c.cover.dropping && must_wait(s, &c)) { /* another cover may free space, or go on */
		work->id.epoch++;
		work->found = true;
		return false;
	}
	for (unsigned left = VOLUMES_MAX; left && lane->busy <= lane->slack; left--) {
		rc = cfs_meta_cover_next_volume(s->p.meta, &c, &lane->cursor);
		if (rc < 0)
			break;
		if (rc)
			submit_step(s, CFS_COVER_VOLUME, &c, lane->cursor, 0);
		work->found |= rc;
		lane->cursor++;
	}
	if (rc >= 0 || lane->busy)
		return rc >= 0;
	lane->cursor = 0;
	if (!work->found) {
		submit_step(s, CFS_COVER_DONE, &c, 0, 0);
		return false;
	}
	work->found = false;
	return true;
}

bool cover_delays(struct cfs_shard *s, uint16_t opcode, uint32_t status, const void *reply,
		  uint32_t len)
{
	uint64_t since_ns;

	return opcode == CFS_OP_MKNODE && !status && len >= sizeof(struct cfs_make_rep) &&
	       cfs_meta_is_covering(s->p.meta, cfs_get_le64(reply), &since_ns) &&
	       cfs_shard_elapsed_ns(s) < since_ns + REPLY_DELAY_MAX_NS;
}
