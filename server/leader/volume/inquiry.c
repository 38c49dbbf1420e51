// SPDX-License-Identifier: MIT
/* inquiry.c - see inquiry.h. */
#include "server/leader/volume/junction.h"

static struct answer describe_root(struct cfs_shard *s, uint64_t root)
{
	struct cfs_attr attr;

	if (cfs_shard_of(root) != s->p.shard || cfs_meta_getattr(s->p.meta, root, &attr))
		return (struct answer){ 0 };
	return (struct answer){
		.flags = ROOT_FOUND | (attr.uid ? 0 : ROOT_OWNED_BY_ROOT) |
			 (cfs_le32_to_cpu(attr.flags) & CFS_IF_IMMUTABLE ? ROOT_IMMUTABLE : 0) |
			 (squash_may_write(s, &attr) ? ROOT_SQUASHED_MAY_WRITE : 0),
	};
}

static struct answer answer_one(struct cfs_shard *s, enum inquiry_topic topic, struct question q)
{
	if (topic == TOPIC_ROOT)
		return describe_root(s, q.id);
	if (topic == TOPIC_SNAPSHOTS)
		return (struct answer){ .bytes = cfs_meta_kept_under(s->p.meta, (uint32_t)q.uid,
								     q.id) };
	const struct cfs_trash_holding held =
		cfs_meta_trash_holding(s->p.meta, (struct cfs_trash_holder){ q.uid, q.id });

	return (struct answer){ .bytes = held.bytes,
				.entries = held.entries,
				.age_ns = held.entries ? batch_elapsed_ns(s) - held.oldest_ns : 0 };
}

static void answer_all(struct cfs_shard *s, const struct cfs_junction_msg *msg)
{
	const uint32_t n = msg->tail_len / (uint32_t)sizeof(struct question);
	struct answer answers[INQUIRY_QUESTIONS_MAX];

	if (msg->request >= TOPICS || n > INQUIRY_QUESTIONS_MAX)
		return;
	for (uint32_t i = 0; i < n; i++) {
		struct question question;

		cfs_words_convert(&question, msg->tail + i * sizeof(question), sizeof(question));
		answers[i] = answer_one(s, msg->request, question);
	}
	cfs_words_convert(answers, answers, n * sizeof(answers[0]));
	peer_send(s, &(struct cfs_junction_msg){ .kind = CFS_JUNCTION_ANSWER,
						 .shard = msg->shard,
						 .id = msg->id,
						 .tail = (const uint8_t *)answers,
						 .tail_len = n * (uint32_t)sizeof(answers[0]) });
}

static void ask(struct cfs_shard *s, const struct inquiry *inquiry)
{
	const uint32_t len = inquiry->n_questions * (uint32_t)sizeof(struct question);
	struct question questions[INQUIRY_QUESTIONS_MAX];

	cfs_words_convert(questions, inquiry->questions, len);
	for (uint32_t shard = 0; shard < CFS_SHARDS_MAX; shard++)
		if (inquiry->waiting >> shard & 1)
			peer_send(s, &(struct cfs_junction_msg){ .kind = CFS_JUNCTION_QUESTION,
								 .shard = shard,
								 .id = inquiry->tag,
								 .request = inquiry->topic,
								 .tail = (const uint8_t *)questions,
								 .tail_len = len });
}

uint64_t inquiry_all_shards(struct cfs_shard *s)
{
	uint64_t shards = 1ull << s->p.shard;

	for (uint32_t shard = 0; shard < CFS_SHARDS_MAX; shard++)
		shards |= (uint64_t)peer_exists(s, shard) << shard;
	return shards;
}

/* This shard's own part is taken at once, unless nothing else is awaited. */
void inquiry_begin(struct cfs_shard *s, struct inquiry *inquiry)
{
	const uint64_t self = 1ull << s->p.shard;
	struct answer answers[INQUIRY_QUESTIONS_MAX];

	CFS_ASSERT(inquiry->waiting && inquiry->n_questions <= INQUIRY_QUESTIONS_MAX);
	if (inquiry->waiting & self && inquiry->waiting != self) {
		for (unsigned i = 0; i < inquiry->n_questions; i++)
			answers[i] = answer_one(s, inquiry->topic, inquiry->questions[i]);
		inquiry->ops->take(inquiry, s->p.shard, answers);
		inquiry->waiting &= ~self;
	}
	inquiry->tag = ++s->peers->next_tag;
	cfs_list_add_tail(&s->peers->inquiries.list, &inquiry->link);
	ask(s, inquiry);
}

static void end(struct cfs_shard *s, struct inquiry *inquiry)
{
	cfs_list_del(&inquiry->link);
	inquiry->ops->end(s, inquiry);
}

static void take_answers(struct cfs_shard *s, const struct cfs_junction_msg *msg)
{
	struct answer answers[INQUIRY_QUESTIONS_MAX];
	struct cfs_list *pos;

	cfs_list_for_each(pos, &s->peers->inquiries.list) {
		struct inquiry *inquiry = cfs_list_entry(pos, struct inquiry, link);

		if (inquiry->tag != msg->id || !(inquiry->waiting >> msg->shard & 1) ||
		    msg->tail_len != inquiry->n_questions * sizeof(answers[0]))
			continue;
		cfs_words_convert(answers, msg->tail, msg->tail_len);
		inquiry->ops->take(inquiry, (uint32_t)msg->shard, answers);
		inquiry->waiting &= ~(1ull << msg->shard);
		if (!inquiry->waiting)
			end(s, inquiry);
		return;
	}
}

void inquiry_receive(struct cfs_shard *s, const struct cfs_junction_msg *msg)
{
	if (msg->kind == CFS_JUNCTION_QUESTION)
		answer_all(s, msg);
	else
		take_answers(s, msg);
}

void inquiry_tick(struct cfs_shard *s)
{
	struct cfs_list *pos, *next;

	cfs_list_for_each_safe(pos, next, &s->peers->inquiries.list) {
		struct inquiry *inquiry = cfs_list_entry(pos, struct inquiry, link);

		if (s->now_ns >= inquiry->deadline_ns)
			end(s, inquiry);
		else
			ask(s, inquiry);
	}
}
