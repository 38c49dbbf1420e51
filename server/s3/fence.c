// SPDX-License-Identifier: MIT
/*
 * fence.c - proves that this state is the current one for the prefix, and keeps a token there that
 * proves an older copy of it wrong.
 *
 * A clone or a rolled-back server has the cluster's UUID, so `owner` does not stop it. A token is
 * foreign if it shows progress that this state lacks: a later epoch, a later change, or a blob or
 * recovery point that is in the bucket and not in the state. Ids have a random part, so two
 * histories do not share one. A state that is behind stays behind, because epochs, blobs and points
 * advance only after a comparison without a foreign token.
 *
 * Writers never overwrite a token, and list again after storing their first one, so two that start
 * together see each other. A copy that is not behind looks like a successor. The running writer
 * answers it with a conflict token, which stops that copy before TIER_QUARANTINE_NS has passed.
 */
#include "server/s3/tier_i.h"

#include "base/limit.h"
#include "server/s3/token.h"

#include <stdio.h>

CFS_LIMIT(PAGE, 32u, 1);
CFS_LIMIT(STALE_MAX, 16u, 1); /* the next comparison finds the rest */
#define RETRY_NS TIER_SECOND
#define FENCED_RETRY_NS (5 * TIER_SECOND)
#define EPOCH_LEAP_MAX 65536u /* that a take-over makes, with one log record each */

enum fence_phase {
	FENCE_IDLE,
	FENCE_LISTING, /* tokens */
	FENCE_PROBING, /* whether the bucket has the blob or point that a token names */
	FENCE_SCANNING, /* for keys of later epochs, from a release that stores no tokens */
	FENCE_CONFIRMING, /* that this server still leads, and has not just seen its successor */
	FENCE_STORING,
	FENCE_DELETING,
};

struct comparison {
	unsigned count, at;
	bool more;
	struct cfs_bucket_entry page[PAGE_FULL];
	bool point_absent, blob_absent; /* of the token at `at` */
	enum cfs_s3_kind kind; /* being probed or scanned */
	bool saw_own, saw_past, saw_conflict;
	uint32_t first_epoch; /* of the newest past token */
	char foreign[CFS_BUCKET_WHY_MAX / 2]; /* the first evidence; empty: none */
};

struct fence {
	struct tier_job job;
	struct tier_call call;
	enum fence_phase phase;
	struct comparison comparison;
	uint64_t compared_ns, stored_ns, write_after_ns, record;
	bool compare_now, compared, must_contest;
	bool failing; /* the last token could not be stored */
	bool writes_next, deleted_last;
	struct cfs_s3_token storing, stored; /* stored.writer 0: none is in the bucket */
	uint64_t witness, witness_record;
	char stale[STALE_MAX_FULL][CFS_BUCKET_KEY_MAX];
	unsigned n_stale;
	char body[CFS_S3_OWNER_BYTES + 1];
};

static uint64_t epoch_of(uint64_t id)
{
	return id >> CFS_TIER_EPOCH_SHIFT;
}

static void submit(struct fence *f, enum fence_phase phase)
{
	f->phase = phase;
	f->writes_next = phase != FENCE_STORING && phase != FENCE_DELETING;
	f->call.req.urgent = true;
	f->call.for_token = phase == FENCE_STORING;
	cfs_tier_call(f->job.tier, &f->call);
}

/* ---- this writer's token ---- */

/* The state changes its blobs only through the tier's records. */
static uint64_t witness_blob(struct fence *f)
{
	const struct cfs_s3_tier *t = f->job.tier;
	struct cfs_blob blob;

	if (f->witness_record != t->term.applied)
		f->witness = cfs_meta_newest_blob(t->meta, &blob) ? 0 : blob.id;
	f->witness_record = t->term.applied;
	return cfs_meta_blob(t->meta, t->term.last_blob, &blob) ? f->witness : blob.id;
}

static struct cfs_s3_token make_token(struct fence *f)
{
	const struct cfs_s3_tier *t = f->job.tier;
	const struct cfs_s3_state *state = tier_state(t);

	return (struct cfs_s3_token){
		.writer = t->term.first_id,
		.index = state->changed_index,
		.blob = witness_blob(f),
		.point = t->p.policy.mode == CFS_S3_CACHE ? state->points[0].id : 0,
		.first_epoch = t->term.guarded_epoch,
		.cluster = cfs_s3_token_cluster(cfs_service_cluster(t->p.service)),
		.conflict = f->must_contest,
	};
}

static bool covers_uploads(struct fence *f)
{
	const struct cfs_s3_token now = make_token(f);

	return f->stored.writer && f->stored.blob == now.blob && f->stored.point == now.point;
}

bool cfs_fence_is_current(const struct cfs_s3_tier *t)
{
	struct fence *f = cfs_container_of(t->jobs[TIER_FENCE], struct fence, job);

	return t->term.holds_token && covers_uploads(f) && !f->n_stale;
}

static bool token_is_due(struct fence *f)
{
	const struct cfs_s3_tier *t = f->job.tier;

	if (f->must_contest)
		return t->term.claimed;
	if (!t->term.owner || !t->term.first_id)
		return false;
	return !covers_uploads(f) || f->failing ||
	       (tier_state(t)->changed_index > f->stored.index &&
		!tier_within(t, f->stored_ns, TIER_CHECK_NS));
}

static void add_stale(struct fence *f, const char key[CFS_BUCKET_KEY_MAX])
{
	for (unsigned i = 0; i < f->n_stale; i++)
		if (strcmp(f->stale[i], key) == 0)
			return;
	if (f->n_stale < STALE_MAX)
		memcpy(f->stale[f->n_stale++], key, CFS_BUCKET_KEY_MAX);
}

static bool is_stored(const struct fence *f, const char *key)
{
	char own[CFS_BUCKET_KEY_MAX];

	cfs_s3_token_key(own, &f->stored);
	return f->stored.writer && strcmp(own, key) == 0;
}

static void store_token(struct fence *f)
{
	f->storing = make_token(f);
	cfs_s3_owner_text(f->body, cfs_service_cluster(f->job.tier->p.service));
	cfs_tier_prepare_put(&f->call, f->body, CFS_S3_OWNER_BYTES);
	cfs_s3_token_key(f->call.req.key, &f->storing);
	submit(f, FENCE_STORING);
}

static void token_stored(struct fence *f)
{
	struct cfs_s3_tier *t = f->job.tier;
	char key[CFS_BUCKET_KEY_MAX];

	f->failing = f->call.req.rc;
	if (f->failing) {
		t->term.holds_token = false;
		f->write_after_ns = tier_now(t) + RETRY_NS;
		return;
	}
	if (f->storing.conflict) {
		f->must_contest = false;
		return;
	}
	cfs_s3_token_key(key, &f->stored);
	if (f->stored.writer)
		add_stale(f, key);
	f->stored = f->storing;
	f->stored_ns = tier_now(t);
	f->compare_now |= !t->term.holds_token;
}

/* An older token goes only when a newer one is there, except in a take-over. */
static bool delete_stale(struct fence *f)
{
	const struct cfs_s3_tier *t = f->job.tier;

	while (f->n_stale && is_stored(f, f->stale[f->n_stale - 1]))
		f->n_stale--;
	if (!f->n_stale || !t->term.owner || !t->term.first_id ||
	    !(t->term.holds_token || t->taking_over))
		return false;
	f->call.req = (struct cfs_bucket_req){ .verb = CFS_BUCKET_DELETE };
	memcpy(f->call.req.key, f->stale[f->n_stale - 1], CFS_BUCKET_KEY_MAX);
	submit(f, FENCE_DELETING);
	return true;
}

static void stale_deleted(struct fence *f)
{
	if (f->call.req.rc)
		f->write_after_ns = tier_now(f->job.tier) + RETRY_NS;
	else if (!--f->n_stale)
		f->compare_now |= f->job.tier->taking_over;
}

/* ---- the result of a comparison ---- */

static void stop_writing(struct fence *f)
{
	struct cfs_s3_tier *t = f->job.tier;
	const bool is_news = !t->term.fenced[0];

	snprintf(t->term.fenced, sizeof(t->term.fenced),
		 "this metadata is not the newest for the bucket (%s), so uploads and deletions "
		 "have stopped: if this server is a clone, shut it down; "
		 "after a rollback of the server or the bucket, %s"
		 "claudefs s3 take-over discards what only the bucket has",
		 f->comparison.foreign,
		 t->p.policy.mode == CFS_S3_CACHE ?
			 "claudefs s3 restore returns to the bucket's recovery point, and " :
			 "");
	if (is_news)
		cfs_err("S3: %s", t->term.fenced);
	f->must_contest |= f->stored.writer && !f->comparison.saw_conflict;
	f->stored.writer = 0;
	f->n_stale = 0;
}

static void resume_writing(struct fence *f)
{
	const struct comparison *c = &f->comparison;
	struct cfs_s3_tier *t = f->job.tier;

	if (!f->compared) {
		t->term.guarded_epoch = t->taking_over ? 0 :
					c->saw_past    ? c->first_epoch :
							 (uint32_t)t->term.base.epoch + 1;
		if (c->saw_past || t->taking_over)
			t->term.delete_after_ns = tier_now(t) + TIER_QUARANTINE_NS;
	}
	if (f->stored.writer && !c->saw_own) {
		cfs_warn("S3: the bucket has lost this cluster's fencing token; checking all keys");
		f->stored.writer = 0;
		t->term.claimed = false; /* the owner may be gone too */
	}
	f->compared = true;
	f->must_contest = false;
	t->taking_over &= c->foreign[0] || !t->term.first_id;
	t->term.fenced[0] = 0;
	t->term.owner = t->term.claimed;
	t->term.holds_token = t->term.owner && f->stored.writer && !f->failing && !t->taking_over;
	t->term.token_seen_ns = tier_now(t);
}

static void conclude(struct fence *f)
{
	struct cfs_s3_tier *t = f->job.tier;

	if (!f->comparison.foreign[0] || t->taking_over) {
		resume_writing(f);
		return;
	}
	t->term.owner = t->term.holds_token = false;
	if (t->term.fenced[0] || !tier_state(t)->epoch) {
		stop_writing(f);
		return;
	}
	f->record = cfs_tier_log(t, &(struct tier_record){ .action = CFS_TIER_TOUCH });
	f->phase = f->record ? FENCE_CONFIRMING : FENCE_IDLE;
}

/* ---- comparing ---- */

static void note_foreign(struct fence *f, const char *evidence, uint64_t id)
{
	struct comparison *c = &f->comparison;
	struct cfs_s3_tier *t = f->job.tier;

	if (!c->foreign[0])
		snprintf(c->foreign, sizeof(c->foreign), "%s %016" PRIx64, evidence, id);
	if (t->taking_over && epoch_of(id) < t->term.base.epoch + EPOCH_LEAP_MAX)
		t->term.rival_epoch = cfs_max(t->term.rival_epoch, epoch_of(id));
}

/* @after may be in the page. */
static void list(struct fence *f, enum fence_phase phase, const char *prefix, const char *after)
{
	f->call.req =
		(struct cfs_bucket_req){ .verb = CFS_BUCKET_LIST,
					 .list = { .entries = f->comparison.page, .max = PAGE } };
	snprintf(f->call.req.key, sizeof(f->call.req.key), "%s", prefix);
	snprintf(f->call.req.list.after, sizeof(f->call.req.list.after), "%s", after);
	submit(f, phase);
}

/*
 * A leader uploads only after its epoch has been committed. Without any token, a later manifest of
 * the same epoch counts too: only a crash just before its commit leaves one behind.
 */
static void scan(struct fence *f, enum cfs_s3_kind kind)
{
	const struct cfs_s3_tier *t = f->job.tier;
	const uint64_t epoch_start = t->term.base.epoch << CFS_TIER_EPOCH_SHIFT;
	const bool by_point = kind == CFS_S3_MANIFEST && !f->comparison.saw_past &&
			      t->p.policy.mode == CFS_S3_CACHE;
	char after[CFS_BUCKET_KEY_MAX];

	if (kind == CFS_S3_KINDS || t->term.lead_record || !t->term.base.epoch) {
		conclude(f);
		return;
	}
	f->comparison.kind = kind;
	cfs_s3_key(after, kind,
		   by_point ? cfs_max(epoch_start, t->term.base.point) : epoch_start | UINT32_MAX,
		   0);
	list(f, FENCE_SCANNING, cfs_s3_prefix(kind), after);
}

static void scanned(struct fence *f)
{
	const struct cfs_bucket_req *req = &f->call.req;
	const struct comparison *c = &f->comparison;

	for (unsigned i = 0; i < req->list.count; i++) {
		const uint64_t id = cfs_s3_key_id(c->page[i].key, c->kind);

		if (id)
			note_foreign(f, "it has the later upload", id);
	}
	if (req->list.more && (!c->foreign[0] || f->job.tier->taking_over))
		list(f, FENCE_SCANNING, cfs_s3_prefix(c->kind), c->page[req->list.count - 1].key);
	else
		scan(f, c->kind == CFS_S3_MANIFEST ? CFS_S3_BLOB : CFS_S3_KINDS);
}

static void probe(struct fence *f, enum cfs_s3_kind kind, uint64_t id)
{
	f->comparison.kind = kind;
	f->call.req = (struct cfs_bucket_req){ .verb = CFS_BUCKET_GET,
					       .get = { .buf = (uint8_t *)f->body, .len = 1 } };
	cfs_s3_key(f->call.req.key, kind, id, 0);
	submit(f, FENCE_PROBING);
}

static void next_token(struct fence *f, bool foreign)
{
	struct comparison *c = &f->comparison;

	if (!foreign || f->job.tier->taking_over)
		add_stale(f, c->page[c->at].key);
	c->at++;
	c->point_absent = c->blob_absent = false;
}

/* False: the bucket has been asked. The state forgets a blob only after its key is deleted. */
static bool examine_token(struct fence *f, const struct cfs_s3_token *token)
{
	const struct cfs_s3_tier *t = f->job.tier;
	struct comparison *c = &f->comparison;
	const char *evidence = NULL;
	struct cfs_blob blob;

	if (token->conflict) {
		c->saw_conflict = true;
		evidence = "two copies of the cluster have run at once; one is writer";
	} else if (token->writer == t->term.first_id) {
		c->saw_own |= is_stored(f, c->page[c->at].key);
	} else if (epoch_of(token->writer) > t->term.base.epoch) {
		evidence = "it has a token of the later writer";
	} else if (token->index > t->term.base.index) {
		evidence = "it has a token with later changes, of writer";
	} else if (token->point > t->term.base.point && !c->point_absent) {
		probe(f, CFS_S3_MANIFEST, token->point);
		return false;
	} else if (token->blob && !c->blob_absent && cfs_meta_blob(t->meta, token->blob, &blob)) {
		probe(f, CFS_S3_BLOB, token->blob);
		return false;
	} else {
		c->saw_past = true;
		c->first_epoch = token->first_epoch;
	}
	if (evidence)
		note_foreign(f, evidence, token->writer);
	next_token(f, evidence);
	return true;
}

/* Tokens of another cluster are left over from before a restore. */
static void examine_page(struct fence *f)
{
	const uint32_t cluster = cfs_s3_token_cluster(cfs_service_cluster(f->job.tier->p.service));
	struct comparison *c = &f->comparison;

	while (c->at < c->count) {
		struct cfs_s3_token token;

		if (!cfs_s3_token_parse(c->page[c->at].key, &token))
			c->at++;
		else if (token.cluster != cluster)
			next_token(f, false);
		else if (!examine_token(f, &token))
			return;
	}
	if (c->more)
		list(f, FENCE_LISTING, CFS_S3_TOKEN_PREFIX, c->page[c->count - 1].key);
	else
		scan(f, CFS_S3_MANIFEST);
}

static void listed(struct fence *f)
{
	f->comparison.count = f->call.req.list.count;
	f->comparison.more = f->call.req.list.more;
	f->comparison.at = 0;
	examine_page(f);
}

static void probed(struct fence *f)
{
	struct comparison *c = &f->comparison;
	const bool is_blob = c->kind == CFS_S3_BLOB;

	if (f->call.req.rc == -ENOENT) {
		*(is_blob ? &c->blob_absent : &c->point_absent) = true;
	} else {
		note_foreign(f,
			     is_blob ? "its writer uses the unknown blob" :
				       "its writer uses the unknown recovery point",
			     cfs_s3_key_id(f->call.req.key, c->kind));
		next_token(f, true);
	}
	examine_page(f);
}

static bool comparison_is_due(const struct fence *f)
{
	const struct cfs_s3_tier *t = f->job.tier;
	uint64_t interval_ns = TIER_CHECK_NS;

	if (t->term.fenced[0])
		interval_ns = FENCED_RETRY_NS;
	else if (!t->term.owner || t->term.failures[CFS_BUCKET_LIST].since_ns ||
		 t->term.owner_wanted_ns > t->term.token_seen_ns)
		interval_ns = RETRY_NS;
	return t->term.claimed && (f->compare_now || !tier_within(t, f->compared_ns, interval_ns));
}

static void start_comparison(struct fence *f)
{
	memset(&f->comparison, 0, sizeof(f->comparison));
	f->compare_now = false;
	f->compared_ns = tier_now(f->job.tier);
	list(f, FENCE_LISTING, CFS_S3_TOKEN_PREFIX, "");
}

/* A comparison whose request fails is abandoned. */
static void take_result(struct fence *f)
{
	const enum fence_phase phase = f->phase;
	const int rc = f->call.req.rc;

	f->phase = FENCE_IDLE;
	if (phase == FENCE_CONFIRMING)
		stop_writing(f);
	else if (phase == FENCE_STORING)
		token_stored(f);
	else if (phase == FENCE_DELETING)
		stale_deleted(f);
	else if (phase == FENCE_PROBING && (!rc || rc == -ENOENT || rc == -ERANGE))
		probed(f);
	else if (phase == FENCE_LISTING && !rc)
		listed(f);
	else if (phase == FENCE_SCANNING && !rc)
		scanned(f);
}

/* False if there is nothing to write. Deletions and new tokens take turns. */
static bool start_write(struct fence *f)
{
	const bool due = tier_now(f->job.tier) >= f->write_after_ns && token_is_due(f);

	if (tier_now(f->job.tier) >= f->write_after_ns && !(due && f->deleted_last) &&
	    delete_stale(f)) {
		f->deleted_last = true;
		return true;
	}
	f->deleted_last = false;
	if (due)
		store_token(f);
	return due;
}

/* So do writes and comparisons, so that neither starves on a slow store. */
static void step(struct tier_job *job)
{
	struct fence *f = cfs_container_of(job, struct fence, job);

	if (f->call.busy || !tier_is_applied(job->tier, f->record))
		return;
	if (f->phase != FENCE_IDLE)
		take_result(f);
	if (f->phase != FENCE_IDLE)
		return;
	if ((f->writes_next || !comparison_is_due(f)) && start_write(f))
		return;
	if (comparison_is_due(f))
		start_comparison(f);
}

const struct tier_job_type cfs_fence_job = { .size = sizeof(struct fence), .step = step };
