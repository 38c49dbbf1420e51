// SPDX-License-Identifier: MIT
/* owners.c - see owners.h. */
#include "server/recovery/owners.h"

#include "base/limit.h"
#include "placement/map.h"
#include "server/meta/generation.h"
#include "server/meta/retention.h"
#include "server/meta/scrub.h"
#include "server/meta/staged.h"
#include "server/s3/tier.h"

#include <errno.h>

/* The table is ordered by named group, so a part of one is filtered out of this many at a time. */
CFS_LIMIT(SPLIT_ENTRIES_MAX, 16384u, 1);

static size_t objects_bytes(uint32_t count)
{
	return offsetof(struct cfs_objects_rep, objects) + count * sizeof(struct cfs_owned_object);
}

/* ---- answering ---- */

int cfs_owner_objects(struct cfs_meta *meta, const struct cfs_objects_req *req,
		      struct cfs_objects_rep *ret)
{
	struct cfs_object objects[CFS_OWNER_BATCH];
	bool end = false;
	const uint32_t pg = cfs_le32_to_cpu(req->pg);
	const uint32_t most = pg > UINT16_MAX ? SPLIT_ENTRIES_MAX : CFS_OWNER_STEP;
	uint32_t n = 0;

	ret->cursor = req->cursor;
	for (uint32_t seen = 0; !end && seen < most && n < CFS_OWNER_STEP * 7 / 8;) {
		const uint32_t space = CFS_OWNER_STEP - n;
		const int count = cfs_meta_objects_after(meta, (uint16_t)pg, &ret->cursor, objects,
							 space, &end);

		if (count < 0)
			return count;
		seen += space;
		for (int i = 0; i < count; i++)
			if (cfs_group_has(pg, &objects[i].oid))
				ret->objects[n++] = (struct cfs_owned_object){
					objects[i].oid, cfs_cpu_to_le32(objects[i].len),
					cfs_cpu_to_le32(cfs_meta_is_staged(meta, &objects[i].oid))
				};
	}
	ret->end = cfs_cpu_to_le32(end);
	ret->n = cfs_cpu_to_le32(n);
	return 0;
}

void cfs_owner_serve_objects(struct cfs_meta *meta, struct cfs_caller *caller,
			     const struct cfs_msg *msg)
{
	struct cfs_objects_rep rep;

	if (cfs_le32_to_cpu(msg->hdr.body_len) != sizeof(struct cfs_objects_req))
		cfs_caller_reply(caller, &msg->hdr, CFS_E_PROTO, NULL, 0);
	else if (!cfs_meta_objects_ready(meta) || cfs_owner_objects(meta, msg->body, &rep))
		cfs_caller_reply(caller, &msg->hdr, EIO, NULL, 0);
	else
		cfs_caller_reply(caller, &msg->hdr, 0, &rep,
				 (uint32_t)objects_bytes(cfs_le32_to_cpu(rep.n)));
}

static bool awaits_pass(struct cfs_meta *meta, const struct cfs_oid *oid,
			const struct cfs_object_info *info)
{
	return (info->state == CFS_OBJECT_GARBAGE || info->state == CFS_OBJECT_EVICTED ||
		info->is_doubtful) &&
	       !cfs_meta_confirms(meta, CFS_VERDICT_UNNEEDED, cfs_le64_to_cpu(oid->owner),
				  cfs_le64_to_cpu(oid->seq));
}

struct cfs_object_answer cfs_owner_answer(struct cfs_meta *meta, struct cfs_s3_tier *tier,
					  const struct cfs_object_question *question)
{
	struct cfs_object_info info;

	(void)cfs_meta_object(meta, &question->oid, &info);
	const enum cfs_object_state state = info.state;

	if (question->deletes && awaits_pass(meta, &question->oid, &info))
		return (struct cfs_object_answer){ .state = CFS_OBJECT_PENDING,
						   .kept = true,
						   .known = CFS_ANSWER_PROVISIONAL };
	/* No file has lost data with it, and no command could delete it. */
	if (question->unreadable && cfs_meta_is_only_retained(meta, &question->oid))
		return (struct cfs_object_answer){ .state = CFS_OBJECT_DEAD, .known = true };
	return (struct cfs_object_answer){ .state = (uint8_t)state,
					   .known = true,
					   .rescued = question->unreadable &&
						      state == CFS_OBJECT_LIVE &&
						      cfs_tier_rescue(tier, &question->oid) };
}

void cfs_owner_serve_states(struct cfs_meta *meta, struct cfs_s3_tier *tier,
			    struct cfs_caller *caller, const struct cfs_msg *msg)
{
	const struct cfs_object_question *questions = msg->body;
	const size_t len = cfs_le32_to_cpu(msg->hdr.body_len), count = len / sizeof(*questions);
	const bool held = cfs_meta_holds_deletion(meta);
	struct cfs_object_answer answers[CFS_OWNER_BATCH];

	if (len % sizeof(*questions) || count > CFS_OWNER_BATCH) {
		cfs_caller_reply(caller, &msg->hdr, CFS_E_PROTO, NULL, 0);
		return;
	}
	for (size_t i = 0; i < count; i++) {
		answers[i] = cfs_owner_answer(meta, tier, &questions[i]);
		answers[i].kept |= held;
	}
	cfs_caller_reply(caller, &msg->hdr, 0, answers, (uint32_t)(count * sizeof(answers[0])));
}

/* ---- asking ---- */

const struct cfs_objects_rep *cfs_owner_objects_reply(const struct cfs_msg *reply)
{
	const size_t len = reply && !reply->hdr.status ? cfs_le32_to_cpu(reply->hdr.body_len) : 0;
	const struct cfs_objects_rep *rep =
		len >= objects_bytes(0) && len <= sizeof(*rep) ? reply->body : NULL;

	return rep && len == objects_bytes(cfs_le32_to_cpu(rep->n)) ? rep : NULL;
}

static void part_done(struct cfs_inquiry *q)
{
	if (!--q->pending)
		q->done(q);
}

static void answered(struct cfs_shard_call *call, const struct cfs_msg *reply)
{
	struct cfs_inquiry *q = cfs_container_of(call, struct cfs_inquiry_part, call)->inquiry;
	const size_t expected = call->body_len / sizeof(q->questions[0]) * sizeof(q->answers[0]);

	if (reply && !reply->hdr.status && cfs_le32_to_cpu(reply->hdr.body_len) == expected) {
		const struct cfs_object_answer *next = reply->body;

		for (unsigned i = 0; i < q->count; i++)
			if (cfs_oid_shard(&q->questions[i].oid) == call->shard)
				q->answers[i] = *next++;
	}
	part_done(q);
}

/* An owner beyond the lives that the table knows may be of one that a restore has left out. */
static struct cfs_object_answer by_table(const struct cfs_shard_entry *e, const struct cfs_oid *oid)
{
	if (e->state == CFS_SHARD_REMOVED && !e->journals.n_unknown &&
	    (cfs_le64_to_cpu(oid->owner) & CFS_INO_COUNTER_MASK) <
		    cfs_generation_first_number((uint32_t)e->generation))
		return (struct cfs_object_answer){ .state = CFS_OBJECT_GARBAGE, .known = true };
	return (struct cfs_object_answer){ .state = CFS_OBJECT_PENDING,
					   .kept = true,
					   .known = !cfs_shard_may_have_files(e) };
}

void cfs_inquire(struct cfs_directory *directory, struct cfs_inquiry *q)
{
	const struct cfs_shard_view *view = cfs_directory_view(directory);
	unsigned sorted = 0;

	q->pending = 1;
	for (unsigned i = 0; i < q->count; i++)
		q->answers[i] = by_table(&view->table.shards[cfs_oid_shard(&q->questions[i].oid)],
					 &q->questions[i].oid);
	for (uint32_t shard = 1; shard < view->table.n_shards; shard++) {
		const unsigned first = sorted;

		for (unsigned i = 0; i < q->count; i++)
			if (cfs_oid_shard(&q->questions[i].oid) == shard && !q->answers[i].known)
				q->by_shard[sorted++] = q->questions[i];
		q->parts[shard] = (struct cfs_inquiry_part){
			q,
			{ .shard = shard,
			  .opcode = CFS_OP_SHARD_STATES,
			  .body = &q->by_shard[first],
			  .body_len = (uint32_t)((sorted - first) * sizeof(q->by_shard[0])),
			  .done = answered }
		};
		q->pending += sorted > first && view->status[shard].up &&
			      cfs_directory_call(directory, &q->parts[shard].call);
	}
	part_done(q);
}
