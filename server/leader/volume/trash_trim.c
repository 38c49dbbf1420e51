// SPDX-License-Identifier: MIT
/*
 * trash_trim.c - bounds a user's trash under a quota on all shards together; see inquiry.h.
 *
 * The shard where that trash has grown asks the others what they hold. If the sum exceeds the bound,
 * the shard with the oldest entry is told how much to keep, and the question is repeated. A trim
 * names the amount that remains, so a repeated one takes nothing more.
 */
#include "base/limit.h"
#include "server/leader/volume/junction.h"

#define PASS_EVERY_NS (2 * CFS_NSEC_PER_SEC)
#define RECORDS_MAX 64u /* in progress */
/* A trim may pass the age of the next shard's oldest entry by this part, to take fewer turns. */
#define OVERSHOOT_DIVISOR 8u

CFS_LIMIT(STEP_HOLDERS, 1024u, 1);

static struct trash_trimmer *trimmer_of(struct inquiry *inquiry)
{
	return cfs_container_of(inquiry, struct trash_trimmer, inquiry);
}

void trim_receive(struct cfs_shard *s, const struct cfs_junction_msg *msg)
{
	struct trash_trimmer *trimmer = &s->peers->inquiries.trimmer;
	const uint64_t now_ns = batch_elapsed_ns(s);
	struct cfs_trash_trim trim;

	if (msg->tail_len != sizeof(trim) || trimmer->n_records == RECORDS_MAX || s->grace ||
	    cfs_meta_level(s->p.meta) < CFS_LEVEL_6)
		return;
	cfs_words_convert(&trim, msg->tail, sizeof(trim));
	trim.until_ns = now_ns - cfs_min(trim.until_ns, now_ns);
	cfs_words_convert(&trim, &trim, sizeof(trim));
	struct shard_op *op = record_new(s, CFS_LOG_TRIM, &trim, sizeof(trim));

	if (!op)
		return;
	trimmer->n_records++;
	request_schedule(s, op);
}

static void add_holdings(struct inquiry *inquiry, uint32_t shard, const struct answer *answers)
{
	for (unsigned i = 0; i < inquiry->n_questions; i++) {
		struct trash_sum *sum = &trimmer_of(inquiry)->sums[i];
		const struct answer *answer = &answers[i];

		sum->bytes += answer->bytes;
		sum->entries += answer->entries;
		sum->next_age_ns =
			cfs_max(sum->next_age_ns, cfs_min(answer->age_ns, sum->oldest.age_ns));
		if (answer->entries && answer->age_ns >= sum->oldest.age_ns) {
			sum->oldest = *answer;
			sum->oldest_shard = shard;
		}
	}
}

/* What a shard with @part of the @sum may keep. */
static uint64_t left_of(uint64_t part, uint64_t sum, uint64_t max)
{
	return !max || sum <= max ? UINT64_MAX : part - cfs_min(part, sum - max);
}

/* False if the holder is within the bound. */
static bool send_trim(struct cfs_shard *s, struct question holder, const struct trash_sum *sum)
{
	struct cfs_trash_trim trim = { .holder = { holder.uid, holder.id } };
	const struct cfs_trash_holding own = cfs_meta_trash_holding(s->p.meta, trim.holder);

	trim.bytes = left_of(sum->oldest.bytes, sum->bytes, own.max_bytes);
	trim.entries = left_of(sum->oldest.entries, sum->entries, own.max_entries);
	trim.until_ns = sum->next_age_ns - sum->next_age_ns / OVERSHOOT_DIVISOR;
	if (trim.bytes == UINT64_MAX && trim.entries == UINT64_MAX)
		return false;
	cfs_words_convert(&trim, &trim, sizeof(trim));
	peer_send(s, &(struct cfs_junction_msg){ .kind = CFS_JUNCTION_TRIM,
						 .shard = sum->oldest_shard,
						 .tail = (const uint8_t *)&trim,
						 .tail_len = sizeof(trim) });
	return true;
}

/* The holders that exceed their bound stay for the next inquiry. */
static void trim_excess(struct cfs_shard *s, struct inquiry *inquiry)
{
	struct trash_trimmer *trimmer = trimmer_of(inquiry);
	unsigned kept = 0;

	for (unsigned i = 0; i < inquiry->n_questions; i++)
		if (send_trim(s, trimmer->holders[i], &trimmer->sums[i]))
			trimmer->holders[kept++] = trimmer->holders[i];
	inquiry->n_questions = kept;
	trimmer->missed |= inquiry->waiting != 0;
	trimmer->asking = false;
}

static void find_holders(struct cfs_shard *s, struct trash_trimmer *trimmer)
{
	unsigned *n = &trimmer->inquiry.n_questions;
	uint64_t newest;

	for (unsigned left = STEP_HOLDERS; left && trimmer->passing && *n < INQUIRY_QUESTIONS_MAX;
	     left--) {
		trimmer->passing = cfs_meta_next_trash_holder(s->p.meta, &trimmer->cursor, &newest);
		if (trimmer->passing && newest > trimmer->checked_id)
			trimmer->holders[(*n)++] =
				(struct question){ trimmer->cursor.uid, trimmer->cursor.scope };
		trimmer->cursor.scope++;
	}
}

static void begin_pass(struct cfs_shard *s, struct trash_trimmer *trimmer)
{
	if (!trimmer->missed)
		trimmer->checked_id = trimmer->pass_id;
	trimmer->pass_id = cfs_meta_volumes(s->p.meta)->last_id;
	trimmer->passing = trimmer->pass_id != trimmer->checked_id;
	trimmer->missed = false;
	trimmer->cursor = (struct cfs_trash_holder){ 0 };
	trimmer->due_ns = s->now_ns + PASS_EVERY_NS;
}

void trim_tick(struct cfs_shard *s)
{
	static const struct inquiry_ops ops = { add_holdings, trim_excess };
	struct trash_trimmer *trimmer = &s->peers->inquiries.trimmer;
	struct inquiry *inquiry = &trimmer->inquiry;

	if (trimmer->asking || cfs_meta_level(s->p.meta) < CFS_LEVEL_6 ||
	    !cfs_meta_volumes(s->p.meta)->trash_entries)
		return;
	if (!trimmer->passing && s->now_ns >= trimmer->due_ns)
		begin_pass(s, trimmer);
	find_holders(s, trimmer);
	const uint64_t shards = inquiry->n_questions ? inquiry_all_shards(s) : 0;

	/* With one shard, applying the entries keeps the bound. */
	if (!(shards & ~(1ull << s->p.shard))) {
		inquiry->n_questions = 0;
		return;
	}
	*inquiry = (struct inquiry){ .ops = &ops,
				     .topic = TOPIC_TRASH,
				     .questions = trimmer->holders,
				     .n_questions = inquiry->n_questions,
				     .waiting = shards,
				     .deadline_ns = s->now_ns + PASS_EVERY_NS };
	memset(trimmer->sums, 0, sizeof(trimmer->sums));
	trimmer->asking = true;
	inquiry_begin(s, inquiry);
}
