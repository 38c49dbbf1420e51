// SPDX-License-Identifier: MIT
/*
 * upload.c - chooses objects for a blob, has it packed, stores it, and commits it to the state.
 *
 * Objects come from the upload queues in the order of their commits, or else from sparse or damaged
 * blobs. One new blob and one repacked blob are packed at a time, while the others are on their way.
 * Each has a slot, whose memory comes from the server's budget.
 */
#include "server/s3/upload.h"

#include "base/limit.h"
#include "server/meta/staged.h"
#include "server/s3/budget.h"
#include "server/s3/pack.h"
#include "server/s3/tier_i.h"

CFS_LIMIT(BATCH, 128u, 1);
#define RETRY_NS TIER_SECOND
#define ABANDON_PAUSE_NS (5 * TIER_SECOND) /* in which a smaller blob or another shard has a turn */
#define REPACK_PAUSE_NS TIER_SECOND
#define SALVAGE_PAUSE_MAX_NS (300 * TIER_SECOND)
#define SALVAGE_PAUSE_PART 4u /* of the time since a blob was last found damaged */
#define SALVAGE_RETRY_NS (5 * TIER_SECOND) /* if the store has failed meanwhile */
#define IDLE_NS (5 * TIER_SECOND) /* after which a slot is freed */

enum slot_phase { SLOT_FREE, SLOT_PACKING, SLOT_PACKED, SLOT_STORING, SLOT_PAUSED, SLOT_LOGGING };

struct slot {
	struct slot *next;
	struct uploader *uploader;
	enum slot_phase phase;
	uint64_t since_ns, record;
	bool repacks, salvages;
	uint32_t payload;
	struct cfs_pack pack;
	struct tier_call call;
	struct cfs_pack_item items[CFS_BLOB_OBJECTS_MAX];
	uint64_t tickets[CFS_BLOB_OBJECTS_MAX]; /* of the items, sorted */
};
_Static_assert(sizeof(struct slot) <= CFS_S3_PLAN_BYTES, "the budget covers a slot");

struct uploader {
	struct tier_job job;
	struct slot *slots;
	struct cfs_s3_account memory, repack_memory;
	bool repacked_last; /* new data has the next turn */
	uint64_t planned_ticket; /* the last plan has considered all below it */
	uint64_t plan_after_ns, repack_after_ns, salvage_after_ns, damaged_ns;
	uint64_t next_sparse, next_damaged, damage_seen, flushes_seen;
};

static struct uploader *uploader_of(const struct cfs_s3_tier *t)
{
	return cfs_container_of(t->jobs[TIER_UPLOAD], struct uploader, job);
}

/* What is on its way. */
struct load {
	struct cfs_tier_usage new_data;
	uint64_t first_id;
	unsigned slots;
	bool packing_new, repacking, salvaging;
};

static struct load load_of(const struct uploader *u)
{
	struct load load = { .first_id = u->job.tier->term.last_id + 1 };

	for (const struct slot *s = u->slots; s; s = s->next) {
		if (s->phase == SLOT_FREE)
			continue;
		load.slots++;
		load.first_id = cfs_min(load.first_id, s->pack.id);
		load.packing_new |= s->phase == SLOT_PACKING && !s->repacks;
		load.repacking |= s->repacks;
		load.salvaging |= s->salvages;
		load.new_data.objects += s->repacks ? 0 : s->pack.count;
		load.new_data.bytes += s->repacks ? 0 : s->payload;
	}
	return load;
}

uint64_t cfs_upload_first_open(const struct cfs_s3_tier *t)
{
	return load_of(uploader_of(t)).first_id;
}

bool cfs_upload_is_open(const struct cfs_s3_tier *t, uint64_t id)
{
	for (const struct slot *s = uploader_of(t)->slots; s; s = s->next)
		if (s->phase != SLOT_FREE && s->pack.id == id)
			return true;
	return false;
}

/* ---- choosing objects ---- */

static int compare_tickets(const void *a, const void *b)
{
	const uint64_t x = *(const uint64_t *)a, y = *(const uint64_t *)b;

	return (x > y) - (x < y);
}

static bool is_on_its_way(const struct uploader *u, uint64_t ticket)
{
	for (const struct slot *s = u->slots; s; s = s->next) {
		if (s->phase != SLOT_FREE &&
		    bsearch(&ticket, s->tickets, s->pack.count, sizeof(ticket), compare_tickets))
			return true;
	}
	return false;
}

/* False: the blob is full. */
static bool add_item(struct slot *s, const struct cfs_tier_object *o)
{
	if (s->pack.count == CFS_BLOB_OBJECTS_MAX ||
	    s->payload + o->len > s->uploader->job.tier->p.policy.blob_bytes)
		return false;
	s->tickets[s->pack.count] = o->ticket;
	s->items[s->pack.count++].object = *o;
	s->payload += o->len;
	return true;
}

/* Objects with this ticket or a higher one are not uploaded from the queue. */
static uint64_t ticket_limit(const struct cfs_s3_tier *t, enum cfs_tier_queue queue)
{
	if (queue == CFS_QUEUE_HELD)
		return tier_state(t)->hold;
	if (queue == CFS_QUEUE_LOCAL && t->p.policy.mode == CFS_S3_TIERED)
		return t->term.flush_ticket;
	return UINT64_MAX;
}

/* Return: the ticket of the first object that did not fit, or UINT64_MAX. */
static uint64_t plan_queue(struct slot *s, enum cfs_tier_queue queue)
{
	const struct cfs_s3_tier *t = s->uploader->job.tier;
	struct cfs_tier_queued batch[BATCH_FULL];
	uint64_t from = 0;
	int got;

	while ((got = cfs_meta_tier_queue(t->meta, queue, from, batch, BATCH)) > 0) {
		for (const struct cfs_tier_queued *q = batch; q < batch + got; q++) {
			if (q->object.ticket >= ticket_limit(t, queue))
				return UINT64_MAX;
			if (!is_on_its_way(s->uploader, q->object.ticket) &&
			    !cfs_meta_is_staged(t->meta, &q->object.oid) &&
			    !add_item(s, &q->object))
				return q->object.ticket;
		}
		from = batch[got - 1].object.ticket + 1;
	}
	return UINT64_MAX;
}

static void plan_new_data(struct slot *s)
{
	struct uploader *u = s->uploader;

	u->planned_ticket = tier_state(u->job.tier)->next_ticket;
	for (enum cfs_tier_queue queue = CFS_QUEUE_HELD; queue >= CFS_QUEUE_LOCAL; queue--)
		u->planned_ticket = cfs_min(u->planned_ticket, plan_queue(s, queue));
	if (!s->pack.count)
		u->plan_after_ns = tier_now(u->job.tier) + RETRY_NS / 10;
}

static bool has_waited(const struct cfs_s3_tier *t, uint64_t since_ms)
{
	return tier_age_ms(t, since_ms) >= t->p.policy.upload_seconds * 1000;
}

static bool head_is_due(const struct cfs_s3_tier *t, enum cfs_tier_queue queue, uint64_t awaited)
{
	struct cfs_tier_queued head;

	return cfs_meta_tier_queue(t->meta, queue, 0, &head, 1) == 1 &&
	       head.object.ticket < ticket_limit(t, queue) &&
	       (head.object.ticket < awaited || has_waited(t, head.since_ms) ||
		tier_now(t) < t->term.hurry_until_ns);
}

/* A partial blob goes only if somebody waits for it, or when it is old and nothing else goes. */
static bool new_data_is_due(const struct uploader *u, const struct load *load)
{
	const struct cfs_s3_tier *t = u->job.tier;
	const struct cfs_s3_state *state = tier_state(t);
	const uint64_t awaited =
		cfs_max(t->term.flush_ticket, state->hold == UINT64_MAX ? 0 : state->hold);
	const struct cfs_tier_usage *queued = t->p.policy.mode == CFS_S3_CACHE ?
						      &state->residences[CFS_LOCAL] :
						      &state->queues[CFS_QUEUE_LEAVING];
	bool due = false;

	if (tier_now(t) < u->plan_after_ns)
		return false;
	if (queued->bytes >= load->new_data.bytes + t->p.policy.blob_bytes ||
	    queued->objects >= load->new_data.objects + CFS_BLOB_OBJECTS_MAX ||
	    u->planned_ticket < awaited)
		return true;
	for (enum cfs_tier_queue queue = CFS_QUEUE_LOCAL; queue <= CFS_QUEUE_HELD; queue++)
		due |= !load->new_data.objects && head_is_due(t, queue, awaited);
	return due;
}

/* False: not all of its objects fit. */
static bool plan_blob(struct slot *s, uint64_t id)
{
	struct cfs_tier_object batch[BATCH_FULL];
	uint32_t from = 0;
	int got;

	while ((got = cfs_meta_blob_objects(s->uploader->job.tier->meta, id, from, batch, BATCH)) >
	       0) {
		for (int i = 0; i < got; i++)
			if (!add_item(s, &batch[i]))
				return false;
		from = batch[got - 1].offset + 1;
	}
	return true;
}

/* A blob that has just become sparse may be about to die, so it waits too. *@next 0: list done. */
static void plan_list(struct slot *s, enum cfs_blob_list list, uint64_t *next)
{
	const struct cfs_s3_tier *t = s->uploader->job.tier;
	struct cfs_blob blobs[BATCH_FULL];
	const int got = cfs_meta_blobs_in(t->meta, list, *next, blobs, BATCH);

	for (int i = 0; i < got; i++) {
		const bool alone = !s->pack.count;

		if (list == CFS_BLOBS_SPARSE && !has_waited(t, blobs[i].since_ms))
			continue;
		if ((!alone && (s->payload + blobs[i].live > t->p.policy.blob_bytes ||
				tier_full_for(t, 0))) ||
		    !plan_blob(s, blobs[i].id)) {
			*next = blobs[i].id + alone;
			return;
		}
	}
	*next = got == (int)BATCH ? blobs[got - 1].id + 1 : 0;
}

static bool salvage_is_due(struct uploader *u)
{
	const struct cfs_s3_tier *t = u->job.tier;
	const uint64_t damaged = tier_state(t)->blobs[CFS_BLOBS_DAMAGED];
	/* The count would not do: one blob can be repaired while another is reported. */
	const uint64_t reported = cfs_min(t->term.damage_record, t->term.applied);

	if (reported != u->damage_seen || u->flushes_seen != t->term.flushes)
		u->salvage_after_ns = 0;
	if (reported != u->damage_seen)
		u->damaged_ns = tier_now(t);
	u->damage_seen = reported;
	u->flushes_seen = t->term.flushes;
	return damaged && (u->next_damaged || tier_now(t) >= u->salvage_after_ns);
}

static uint64_t salvage_pause_ns(const struct uploader *u)
{
	const uint64_t age_ns = tier_now(u->job.tier) - u->damaged_ns;

	return cfs_min(SALVAGE_RETRY_NS + age_ns / SALVAGE_PAUSE_PART, SALVAGE_PAUSE_MAX_NS);
}

void cfs_upload_salvage_soon(struct cfs_s3_tier *t)
{
	struct uploader *u = cfs_tier_takes_findings(t) ? uploader_of(t) : NULL;

	if (u)
		u->salvage_after_ns = cfs_min(u->salvage_after_ns, tier_now(t) + SALVAGE_RETRY_NS);
}

bool cfs_upload_is_salvaging(const struct cfs_s3_tier *t)
{
	struct uploader *u = uploader_of(t);

	return salvage_is_due(u) || load_of(u).salvaging;
}

static bool repack_is_due(struct uploader *u)
{
	const struct cfs_s3_tier *t = u->job.tier;

	return !t->term.failures[CFS_BUCKET_GET].since_ns &&
	       (salvage_is_due(u) ||
		(tier_state(t)->blobs[CFS_BLOBS_SPARSE] && tier_now(t) >= u->repack_after_ns));
}

static void plan_repack(struct slot *s)
{
	struct uploader *u = s->uploader;

	s->repacks = true;
	s->salvages = salvage_is_due(u);
	if (s->salvages) {
		if (!u->next_damaged) /* a report during a pass asks for another one */
			u->salvage_after_ns = tier_now(u->job.tier) + salvage_pause_ns(u);
		plan_list(s, CFS_BLOBS_DAMAGED, &u->next_damaged);
		return;
	}
	plan_list(s, CFS_BLOBS_SPARSE, &u->next_sparse);
	if (!u->next_sparse)
		u->repack_after_ns = tier_now(u->job.tier) + REPACK_PAUSE_NS;
}

/* ---- one blob ---- */

static void enter(struct slot *s, enum slot_phase phase)
{
	s->phase = phase;
	s->since_ns = tier_now(s->uploader->job.tier);
}

static void end_blob(struct slot *s)
{
	if (s->repacks)
		cfs_s3_budget_release(&s->uploader->repack_memory);
	enter(s, SLOT_FREE);
}

static void packed(struct cfs_pack *pack)
{
	struct slot *s = cfs_container_of(pack, struct slot, pack);

	enter(s, SLOT_PACKED);
	cfs_tier_end(s->uploader->job.tier);
}

static void start_packing(struct slot *s)
{
	struct cfs_s3_tier *t = s->uploader->job.tier;

	if (!s->pack.count)
		return;
	if (!s->pack.bytes)
		s->pack.bytes = malloc(
			cfs_bucket_padded(cfs_blob_bytes_max((uint32_t)t->p.policy.blob_bytes)));
	if (!s->pack.bytes)
		return;
	qsort(s->tickets, s->pack.count, sizeof(s->tickets[0]), compare_tickets);
	s->pack.id = ++t->term.last_id;
	s->pack.hurry = tier_now(t) < t->term.hurry_until_ns;
	s->uploader->repacked_last = s->repacks;
	enter(s, SLOT_PACKING);
	cfs_tier_begin(t);
	cfs_pack_start(&s->pack);
}

static void note_unreadable(struct slot *s, const struct cfs_pack_item *item)
{
	struct cfs_s3_tier *t = s->uploader->job.tier;
	struct cfs_tier_object now;

	if (cfs_meta_tier_object(t->meta, &item->object.oid, &now) || now.blob != item->object.blob)
		return;
	if (item->result == CFS_PACK_BAD_BLOB)
		cfs_tier_bad_blob(t, now.blob);
	else if (s->salvages)
		s->uploader->salvage_after_ns = tier_now(t) + SALVAGE_RETRY_NS;
}

/* Return: whether the blob has any object. */
static bool review(struct slot *s)
{
	struct uploader *u = s->uploader;
	bool any = false;

	for (const struct cfs_pack_item *item = s->items; item < s->items + s->pack.count; item++)
		if (item->result == CFS_PACK_OK)
			any = true;
		else
			note_unreadable(s, item);
	cfs_tier_review_unreadable(u->job.tier, &s->pack);
	if (!any && !s->repacks)
		u->plan_after_ns = tier_now(u->job.tier) + RETRY_NS;
	return any;
}

static void store(struct slot *s)
{
	cfs_tier_prepare_put(&s->call, s->pack.bytes, s->pack.size);
	s->call.req.padded = true;
	s->call.req.purpose = s->repacks ? CFS_BUCKET_FOR_REPACK : CFS_BUCKET_FOR_UPLOAD;
	s->call.req.put.lasting = true;
	cfs_s3_key(s->call.req.key, CFS_S3_BLOB, s->pack.id, 0);
	enter(s, SLOT_STORING);
	cfs_tier_call(s->uploader->job.tier, &s->call);
}

static void commit(struct slot *s)
{
	struct cfs_tier_placed *placed = calloc(s->pack.count, sizeof(*placed));
	struct tier_record record = { CFS_TIER_BLOB, s->pack.id, s->pack.size, .items = placed };
	struct cfs_s3_tier *t = s->uploader->job.tier;
	uint32_t n = 0;

	if (!placed)
		return;
	for (const struct cfs_pack_item *item = s->items; item < s->items + s->pack.count; item++)
		if (item->result == CFS_PACK_OK)
			placed[n++] =
				(struct cfs_tier_placed){ .oid = item->object.oid,
							  .offset = cfs_cpu_to_le32(item->offset) };
	record.item_bytes = n * sizeof(*placed);
	s->record = cfs_tier_log(t, &record);
	free(placed);
	if (!s->record)
		return;
	enter(s, SLOT_LOGGING);
	t->counters.uploaded_blobs++;
	*(s->repacks ? &t->counters.repacked_bytes : &t->counters.uploaded_bytes) += s->payload;
}

/* The blob is planned anew, without the files that have been deleted by then. */
static void abandon(struct slot *s)
{
	struct uploader *u = s->uploader;
	const uint64_t after_ns = tier_now(u->job.tier) + ABANDON_PAUSE_NS;

	*(s->salvages ? &u->salvage_after_ns :
	  s->repacks  ? &u->repack_after_ns :
			&u->plan_after_ns) = after_ns;
	if (!s->repacks)
		u->planned_ticket = 0;
	end_blob(s);
}

static bool blocks_others(const struct slot *s)
{
	return cfs_s3_budget_is_wanted(&s->uploader->memory) ||
	       (s->repacks && cfs_s3_budget_is_wanted(&s->uploader->repack_memory));
}

static void step_slot(struct slot *s)
{
	struct cfs_s3_tier *t = s->uploader->job.tier;

	switch (s->phase) {
	case SLOT_FREE:
	case SLOT_PACKING:
		break;
	case SLOT_PACKED:
		if (review(s))
			store(s);
		else
			end_blob(s);
		break;
	case SLOT_STORING:
		if (s->call.busy && !cfs_tier_failure(t))
			cfs_shard_room_progress(t->shard);
		else if (!s->call.busy && s->call.full)
			abandon(s);
		else if (!s->call.busy && s->call.req.rc)
			enter(s, SLOT_PAUSED);
		else if (!s->call.busy)
			commit(s);
		break;
	case SLOT_PAUSED:
		if (blocks_others(s))
			abandon(s);
		else if (!tier_within(t, s->since_ns, RETRY_NS))
			store(s);
		break;
	case SLOT_LOGGING:
		if (!tier_is_applied(t, s->record))
			break;
		end_blob(s);
		t->term.last_blob = s->pack.id;
		if (s->salvages)
			tier_break_points(t);
		cfs_tier_kick(t);
		if (tier_state(t)->residences[CFS_EVICTING].objects)
			cfs_shard_delete_soon(t->shard);
	}
}

/* ---- slots ---- */

static struct slot *add_slot(struct uploader *u)
{
	struct cfs_s3_tier *t = u->job.tier;
	const uint64_t bytes = cfs_s3_upload_bytes(&t->p.policy);
	struct slot *s;

	if (!cfs_s3_budget_take(t, &u->memory, CFS_S3_BUDGET_UPLOAD, bytes))
		return NULL;
	s = calloc(1, sizeof(*s));
	if (!s) {
		cfs_s3_budget_give(&u->memory, bytes);
		return NULL;
	}
	s->uploader = u;
	s->next = u->slots;
	u->slots = s;
	return s;
}

static void remove_slot(struct slot **link)
{
	struct slot *s = *link;
	struct uploader *u = s->uploader;

	*link = s->next;
	free(s->pack.bytes);
	free(s);
	cfs_s3_budget_give(&u->memory, cfs_s3_upload_bytes(&u->job.tier->p.policy));
}

static void remove_idle_slots(struct uploader *u)
{
	for (struct slot **link = &u->slots; *link;) {
		const struct slot *s = *link;

		if (s->phase == SLOT_FREE && (!tier_within(u->job.tier, s->since_ns, IDLE_NS) ||
					      cfs_s3_budget_is_wanted(&u->memory)))
			remove_slot(link);
		else
			link = &(*link)->next;
	}
}

/* An empty one, or NULL while the server has no memory for it. */
static struct slot *take_slot(struct uploader *u)
{
	const struct cfs_s3_tier *t = u->job.tier;
	struct slot *s = u->slots;

	while (s && s->phase != SLOT_FREE)
		s = s->next;
	s = s ? s : add_slot(u);
	if (!s)
		return NULL;
	s->payload = 0;
	s->repacks = s->salvages = false;
	s->pack = (struct cfs_pack){ .reactor = cfs_service_bulk(t->p.service),
				     .bucket = t->p.bucket,
				     .cluster = cfs_service_cluster(t->p.service),
				     .items = s->items,
				     .bytes = s->pack.bytes,
				     .reply_to = t->p.clock,
				     .done = packed };
	return s;
}

/* ---- the job ---- */

/* Return: whether it has begun. */
static bool start_repack(struct uploader *u)
{
	struct slot *s;

	if (!u->repack_memory.held_bytes &&
	    !cfs_s3_budget_take(u->job.tier, &u->repack_memory, CFS_S3_BUDGET_REPACK,
				CFS_PACK_FETCH_BYTES))
		return false;
	s = take_slot(u);
	if (!s)
		return false;
	plan_repack(s);
	start_packing(s);
	if (s->phase == SLOT_FREE)
		cfs_s3_budget_release(&u->repack_memory);
	return s->phase != SLOT_FREE;
}

static void start_upload(struct uploader *u)
{
	struct slot *s = take_slot(u);

	if (s) {
		plan_new_data(s);
		start_packing(s);
	} else if (!cfs_tier_failure(u->job.tier)) { /* other shards' uploads precede this one */
		cfs_shard_room_progress(u->job.tier->shard);
	}
}

/* Repacking and new data take turns for a free slot. While PUTs fail, one blob tries at a time. */
static void step(struct tier_job *job)
{
	struct uploader *u = cfs_container_of(job, struct uploader, job);
	const struct cfs_s3_tier *t = job->tier;
	const bool failing = t->term.failures[CFS_BUCKET_PUT].since_ns || tier_full_for(t, 0);
	bool may_start, uploads, repacks;
	struct load load;

	for (struct slot *s = u->slots; s; s = s->next)
		step_slot(s);
	remove_idle_slots(u);
	load = load_of(u);
	may_start = t->term.holds_token && !(failing && load.slots);
	uploads = may_start && !load.packing_new && new_data_is_due(u, &load);
	repacks = may_start && !load.repacking && repack_is_due(u);
	if (!repacks && !load.repacking)
		cfs_s3_budget_release(&u->repack_memory);
	if (uploads && u->repacked_last) {
		start_upload(u);
		uploads = false;
		repacks &= !failing || !load_of(u).slots;
	}
	if (repacks && start_repack(u) && failing)
		return;
	if (uploads)
		start_upload(u);
}

void cfs_upload_stand_by(struct cfs_s3_tier *t)
{
	struct uploader *u = uploader_of(t);

	for (struct slot *s = u->slots; s; s = s->next)
		if (s->phase == SLOT_LOGGING)
			step_slot(s);
		else if (s->phase != SLOT_FREE && s->phase != SLOT_PACKING && !s->call.busy &&
			 blocks_others(s))
			abandon(s);
	remove_idle_slots(u);
	if (!load_of(u).repacking)
		cfs_s3_budget_release(&u->repack_memory);
}

static void release(struct tier_job *job)
{
	struct uploader *u = cfs_container_of(job, struct uploader, job);

	while (u->slots)
		remove_slot(&u->slots);
	cfs_s3_budget_release(&u->memory);
	cfs_s3_budget_release(&u->repack_memory);
}

const struct tier_job_type cfs_upload_job = { .size = sizeof(struct uploader),
					      .step = step,
					      .release = release };
