// SPDX-License-Identifier: MIT
/*
 * intent.c - see junction.h.
 *
 * Only the request that began an intent can commit it. Once that request has ended, also with its
 * leader, the applied state has the outcome: the intent is gone, marked as removed, or to be aborted.
 */
#include "server/leader/volume/junction.h"

#include "base/limit.h"

CFS_LIMIT(INTENTS_MAX, JUNCTION_INTENTS_MAX, 1);
#define OVERDUE_TICKS 4u /* between messages to a shard that seems to be down */

static struct shard_intent *intent_of(const struct cfs_list *link)
{
	return cfs_list_entry(link, struct shard_intent, link);
}

static struct shard_intent *intent_new(struct cfs_shard *s, const struct cfs_junction_msg *msg,
				       uint64_t wait_ns)
{
	struct shard_intent *intent = calloc(1, sizeof(*intent) + msg->tail_len);

	if (!intent)
		return NULL;
	intent->msg = *msg;
	intent->msg.tail = intent->seed;
	intent->root = intent->subject = msg->root;
	intent->deadline_ns = s->now_ns + wait_ns;
	cfs_list_add_tail(&s->peers->intents, &intent->link);
	return intent;
}

static void intent_free(struct shard_intent *intent)
{
	cfs_list_del(&intent->link);
	free(intent);
}

static void transmit(struct cfs_shard *s, struct shard_intent *intent)
{
	struct cfs_junction_intent oldest;

	intent->resend_ns =
		s->now_ns + s->tick_ns * (s->now_ns < intent->deadline_ns ? 1 : OVERDUE_TICKS);
	intent->msg.floor = 0;
	if (!cfs_meta_next_intent(s->p.meta, (uint32_t)intent->msg.shard, &intent->msg.floor,
				  &oldest))
		peer_send(s, &intent->msg);
}

/* Logs the BEGIN or END that the phase waits for. False: out of memory. */
static bool log_phase(struct cfs_shard *s, struct shard_intent *intent, enum intent_phase phase)
{
	struct cfs_junction_msg record = intent->msg;
	struct shard_op *op;

	record.kind = phase == INTENT_BEGINNING ? CFS_JUNCTION_BEGIN : CFS_JUNCTION_END;
	record.request = intent->msg.kind;
	record.floor = s->peers->min_intent;
	record.tail_len = 0;
	op = peer_log(s, &record);
	if (!op)
		return false;
	op->intent = intent;
	intent->phase = phase;
	return true;
}

/* Tells the child the outcome, or frees the intent if it is closed. */
static void conclude(struct cfs_shard *s, struct shard_intent *intent)
{
	struct cfs_junction_intent stored;
	uint64_t id = intent->msg.id;
	const int rc = cfs_meta_next_intent(s->p.meta, (uint32_t)intent->msg.shard, &id, &stored);

	intent->phase = INTENT_CONCLUDING;
	if (rc < 0)
		return;
	if (rc || id != intent->msg.id) {
		intent_free(intent);
		return;
	}
	intent->msg.kind = stored.removed ? CFS_JUNCTION_RELEASE : CFS_JUNCTION_ABORT;
	intent->msg.tail_len = 0;
	intent->subject = stored.root; /* an aborted creation does not hold up its name */
	transmit(s, intent);
}

static void fail(struct cfs_shard *s, struct shard_intent *intent, uint32_t status)
{
	if (intent->op) {
		intent->op->intent = NULL;
		intent->op->peer_status = status;
		request_wake(s, intent->op);
		intent->op = NULL;
	}
	conclude(s, intent);
}

/* ---- beginning ---- */

static uint32_t admit(const struct cfs_shard *s, uint64_t shard, uint64_t subject)
{
	const struct cfs_list *pos;
	unsigned open = 0;

	cfs_list_for_each(pos, &s->peers->intents) {
		const struct shard_intent *other = intent_of(pos);

		open += other->msg.shard == shard;
		if (other->subject == subject || open == INTENTS_MAX)
			return s->now_ns < other->deadline_ns || other->phase != INTENT_CONCLUDING ?
				       CFS_E_GRACE :
				       EHOSTDOWN;
	}
	return 0;
}

uint32_t intent_begin(struct cfs_shard *s, struct shard_op *op,
		      const struct cfs_junction_plan *plan, uint64_t wait_ns)
{
	const bool creates = plan->kind == CFS_JUNCTION_CREATE;
	const uint32_t quotas_at = (uint32_t)sizeof(plan->seed) + plan->place.path_len;
	const uint32_t acl_at = quotas_at + plan->quotas.n * (uint32_t)sizeof(cfs_le64);
	const uint64_t subject = creates ? cfs_junction_place_digest(&plan->place) : plan->root;
	const struct cfs_junction_msg msg = {
		.kind = plan->kind,
		.shard = plan->shard,
		.life = plan->life,
		.root = plan->root,
		.dir = plan->place.dir,
		.request = creates ? plan->limit_inodes : plan->trash_terms,
		.value = creates ? plan->limit_bytes : plan->trash_seconds,
		.tail_len = creates ? acl_at + plan->acl_len : 0
	};
	const uint32_t status = admit(s, plan->shard, subject);
	struct shard_intent *intent = status ? NULL : intent_new(s, &msg, wait_ns);

	if (!intent)
		return status ? status : CFS_E_GRACE;
	if (!log_phase(s, intent, INTENT_BEGINNING)) {
		intent_free(intent);
		return CFS_E_GRACE;
	}
	if (creates) {
		memcpy(intent->seed, &plan->seed, sizeof(plan->seed));
		memcpy(intent->seed + sizeof(plan->seed), plan->place.path, plan->place.path_len);
		memcpy(intent->seed + quotas_at, plan->quotas.dirs, acl_at - quotas_at);
		memcpy(intent->seed + acl_at, plan->acl, plan->acl_len);
	}
	intent->subject = subject;
	intent->digest = plan->digest;
	intent->op = op;
	if (op)
		op->intent = intent;
	return 0;
}

static void begun(struct cfs_shard *s, struct shard_intent *intent, const struct shard_op *record)
{
	intent->msg.id = record->peer_result;
	if (record->status || (!intent->op && intent->msg.kind != CFS_JUNCTION_ADOPT)) {
		fail(s, intent, record->status);
		return;
	}
	intent->phase = INTENT_PREPARING;
	transmit(s, intent);
}

void intent_leave(struct cfs_shard *s, struct shard_op *op)
{
	struct shard_intent *intent = op->intent;
	const bool is_request = intent->op == op;

	op->intent = NULL;
	if (is_request)
		intent->op = NULL;
	if (intent->phase != INTENT_BEGINNING)
		conclude(s, intent);
	else if (!is_request)
		begun(s, intent, op);
}

/* ---- deciding ---- */

static void prepared(struct cfs_shard *s, struct shard_intent *intent,
		     const struct cfs_junction_msg *reply)
{
	const uint64_t kind = intent->msg.kind;

	if (reply->value == ESTALE) { /* this shard was restored, and its clock is behind */
		s->peers->min_intent = cfs_max(s->peers->min_intent, reply->floor);
		fail(s, intent, CFS_E_GRACE);
		return;
	}
	if (reply->value && !(kind == CFS_JUNCTION_SEAL && reply->value == ENOENT)) {
		fail(s, intent, reply->value < CFS_E_BADSESSION ? (uint32_t)reply->value : EIO);
		return;
	}
	if (kind == CFS_JUNCTION_CREATE)
		intent->root = reply->root;
	if (kind == CFS_JUNCTION_SEAL)
		intent->owner = reply->dir;
	if (kind == CFS_JUNCTION_ADOPT)
		intent->op = audit_attach(s, reply);
	if (!intent->op) {
		conclude(s, intent);
		return;
	}
	intent->phase = INTENT_PREPARED;
	intent->op->intent = intent;
	request_wake(s, intent->op);
}

void intent_reply(struct cfs_shard *s, const struct cfs_junction_msg *reply)
{
	const bool concludes =
		reply->request == CFS_JUNCTION_ABORT || reply->request == CFS_JUNCTION_RELEASE;
	const struct cfs_list *pos;

	cfs_list_for_each(pos, &s->peers->intents) {
		struct shard_intent *intent = intent_of(pos);

		if (intent->msg.id != reply->id || intent->msg.shard != reply->shard ||
		    intent->msg.kind != reply->request)
			continue;
		if (intent->phase == INTENT_PREPARING)
			prepared(s, intent, reply);
		else if (intent->phase == INTENT_CONCLUDING && concludes && !reply->value)
			(void)log_phase(s, intent, INTENT_ENDING);
		return;
	}
}

static const uint8_t *encode_decision(const struct shard_op *op)
{
	struct shard_intent *intent = op->intent;
	const struct cfs_junction_msg head = { .kind = CFS_JUNCTION_DECIDE,
					       .shard = intent->msg.shard,
					       .life = intent->msg.life,
					       .id = intent->msg.id,
					       .root = intent->root,
					       .dir = intent->owner,
					       .request = op->opcode,
					       .value = intent->digest };

	CFS_ASSERT(intent->phase == INTENT_PREPARED);
	cfs_junction_encode(&head, intent->decision);
	return intent->decision;
}

const uint8_t *intent_decision(const struct shard_op *op)
{
	return op->intent && op->opcode < CFS_LOG_FENCE ? encode_decision(op) : NULL;
}

/* ---- time and leadership ---- */

static void retry(struct cfs_shard *s, struct shard_intent *intent)
{
	const bool gone = peer_is_gone(s, intent->msg.shard, intent->msg.life);
	const struct cfs_junction_msg absent = { .value = intent->msg.kind == CFS_JUNCTION_SEAL ?
								  ENOENT :
								  ENXIO };

	if (intent->phase == INTENT_CONCLUDING && gone)
		(void)log_phase(s, intent, INTENT_ENDING);
	else if (intent->phase == INTENT_CONCLUDING)
		conclude(s, intent);
	else if (gone)
		prepared(s, intent, &absent);
	else if (s->now_ns >= intent->deadline_ns)
		fail(s, intent, EHOSTDOWN);
	else
		transmit(s, intent);
}

void intent_tick(struct cfs_shard *s)
{
	struct cfs_list *pos, *next;

	cfs_list_for_each_safe(pos, next, &s->peers->intents) {
		struct shard_intent *intent = intent_of(pos);

		if ((intent->phase == INTENT_PREPARING || intent->phase == INTENT_CONCLUDING) &&
		    s->now_ns >= intent->resend_ns)
			retry(s, intent);
	}
}

static int load_shard(struct cfs_shard *s, uint32_t shard)
{
	struct cfs_junction_intent stored;
	int rc;

	for (uint64_t id = 0; !(rc = cfs_meta_next_intent(s->p.meta, shard, &id, &stored)); id++) {
		const struct cfs_junction_msg msg = {
			.shard = shard, .life = stored.life, .id = id, .root = stored.root
		};
		struct shard_intent *intent =
			intent_new(s, &msg, JUNCTION_WAIT_LEASES * s->lease_ns);

		if (!intent)
			return -ENOMEM;
		conclude(s, intent);
	}
	return rc < 0 ? rc : 0;
}

int intent_load_all(struct cfs_shard *s)
{
	int rc = 0;

	for (uint32_t shard = 0;
	     !rc && shard < CFS_SHARDS_MAX && cfs_meta_shards(s->p.meta)->intents; shard++)
		rc = load_shard(s, shard);
	return rc;
}

void intent_drop_all(struct cfs_shard *s)
{
	struct cfs_list *pos, *next;

	cfs_list_for_each_safe(pos, next, &s->peers->intents)
		intent_free(intent_of(pos));
}
