// SPDX-License-Identifier: MIT
/*
 * bucket_operator.c - an operator makes mistakes with the bucket, one at a time, and then follows
 * the advice of `health`. bucket_check.c checks the outcome against what the bucket really has.
 */
#include "bucket.h"

#include <jansson.h>

#define MISTAKES 3u /* of a seed */
#define ADVICE_NS (300 * SECOND)

static void crash_leader(void)
{
	struct server *s = leader();

	if (!s || !truth_keeps_quorum(s) || truth_victim(&(struct harm){ .server = s }, false))
		return;
	fault_stop(s, pick(2) ? CFS_SIM_KILL : CFS_SIM_POWER);
	s->back_ns = now() + pick(1500) * MS + 1;
	world->counts.faults++;
}

/* Time passes while files are evicted and pinned, and leaders perhaps die. */
static void work_for(unsigned seconds, bool crashes)
{
	static const enum cfs_s3_action actions[] = { CFS_S3_EVICT, CFS_S3_EVICT, CFS_S3_WHERE,
						      CFS_S3_PIN,   CFS_S3_UNPIN, CFS_S3_UNPIN };

	for (unsigned i = 0; i < seconds; i++) {
		bucket_command(actions[pick(CFS_ARRAY_SIZE(actions))]);
		if (crashes && !pick(15))
			crash_leader();
		run_for(SECOND);
	}
}

static void pause_clients(void)
{
	world->workload = WORK_NONE;
	run_for(10 * SECOND);
}

/* ---- following advice ---- */

/* As `claudefs s3 flush` and `take-over`: true once the leader replies that it is done. */
static bool run_command(enum cfs_s3_action action, uint64_t *ret_damaged)
{
	struct cfs_s3_req req = { .action = cfs_cpu_to_le32(action) };
	const uint64_t end_ns = now() + 60 * SECOND;
	bool done = false;

	world->counts.commands++;
	while (!done && now() < end_ns && !world->failed) {
		const struct server *s;
		json_t *reply = NULL;
		const char *why;

		run_for(50 * MS);
		s = leader();
		if (s && cfs_tier_command(s->node->cluster.tier, (const uint8_t *)&req, sizeof(req),
					  &reply, &why) == EPERM)
			break;
		if (!reply)
			continue;
		req.ticket = cfs_cpu_to_le64(json_integer_value(json_object_get(reply, "ticket")));
		req.index = cfs_cpu_to_le64(json_integer_value(json_object_get(reply, "index")));
		*ret_damaged = json_integer_value(json_object_get(reply, "damaged_blobs"));
		*ret_damaged -= json_is_true(json_object_get(reply, "incomplete"));
		done = json_is_true(json_object_get(reply, "done"));
		json_decref(reply);
	}
	return done;
}

static bool health_mentions(const char *words)
{
	const struct server *s = leader();
	json_t *report = s ? cfs_health_json(s->node->cluster.health) : NULL;
	char *text = report ? json_dumps(report, 0) : NULL;
	const bool found = text && strstr(text, words);

	free(text);
	json_decref(report);
	return found;
}

static bool has_recovered(void)
{
	uint64_t damaged = 0;
	const char *fault;

	if (health_mentions("claudefs s3 take-over")) {
		trace("the operator takes the prefix over");
		world->bucket->take_overs += run_command(CFS_S3_TAKE_OVER, &damaged);
		return false;
	}
	if (!run_command(CFS_S3_FLUSH, &damaged))
		return false;
	if (damaged) {
		bucket_put_back();
		return false;
	}
	fault = bucket_missing_key();
	if (fault)
		fail("a flush succeeds, but %s", fault);
	return leader() && says_healthy(leader());
}

static void recover(void)
{
	if (!run_until(has_recovered, ADVICE_NS))
		fail("the advice of health does not repair the tier");
	bucket_forgive();
	world->workload = WORK_MIXED;
}

/* ---- mistakes ---- */

static void run_clone(bool crashes)
{
	clone_restart();
	if (run_until(clone_leads, 30 * SECOND))
		world->bucket->clones_led++;
	work_for(pick(2) ? 50 : pick(30), crashes);
}

/* It is also what a rollback of all servers looks like to the bucket. */
static void start_old_clone(void)
{
	uint64_t damaged;

	clone_create();
	work_for(5 + pick(10), true);
	pause_clients();
	if (!run_command(CFS_S3_FLUSH, &damaged))
		return;
	for (unsigned starts = 1 + pick(3); starts; starts--)
		run_clone(true);
	if (health_mentions("not the newest"))
		fail("an old clone has stopped the original");
}

/* Nothing tells it from a successor, except that the original's leader is still there. */
static void start_fresh_clone(void)
{
	uint64_t damaged;

	pause_clients();
	if (!run_command(CFS_S3_FLUSH, &damaged))
		return;
	clone_create();
	run_clone(false);
	clone_destroy();
	run_for(20 * SECOND); /* the original has yet to see its token */
}

/* Clients pause, because some files are unreadable until their blobs are put back. */
static void roll_back(void)
{
	bucket_snapshot();
	work_for(1 + pick(15), true);
	pause_clients();
	bucket_roll_back();
	work_for(pick(2) ? 70 : pick(20), pick(2));
}

static void remove_keys(uint32_t percent)
{
	pause_clients();
	bucket_remove(percent);
	if (pick(2))
		run_for(70 * SECOND);
	work_for(pick(20), pick(2));
}

static void wipe(void)
{
	remove_keys(100);
}

static void delete_some_keys(void)
{
	remove_keys(1 + pick(30));
}

static bool has_no_dead_blobs(void)
{
	return leader() && !cfs_meta_tier(leader()->node->root->meta)->blobs[CFS_BLOBS_DEAD];
}

/* Others take whatever space is freed, so not even a token fits. */
static void fill(void)
{
	trace("the bucket is full");
	world->bucket->full = world->bucket->tampered = true;
	work_for(10 + pick(10), true);
	pause_clients();
	run_for(pick(60) * SECOND);
	if (!run_until(has_no_dead_blobs, 150 * SECOND))
		fail("deleted files do not leave a full bucket");
	world->bucket->full = false;
}

static void restart_with_key(unsigned index, enum key_setting key)
{
	trace("node %u gets key setting %u", index, key);
	server_crash(&world->servers[index], CFS_SIM_KILL);
	world->bucket->access[index].key = key;
	server_start(&world->servers[index]);
}

/* First one server lacks the encryption key, and then perhaps all, so that one of them leads. */
static void misplace_encryption_key(void)
{
	const unsigned servers = world->shape.metadata, first = pick(servers);
	const unsigned count = pick(2) ? servers : 1;

	for (unsigned i = 0; i < count; i++) {
		restart_with_key((first + i) % servers, KEY_WRONG + pick(KEY_SETTINGS - KEY_WRONG));
		work_for(15, false);
		pause_clients();
	}
	run_for(50 * SECOND);
	for (unsigned i = 0; i < count; i++) {
		restart_with_key((first + i) % servers, KEY_RIGHT);
		run_for(10 * SECOND);
	}
}

static void outdate_key(void)
{
	struct access *access = &world->bucket->access[pick(world->shape.metadata)];

	if (world->bucket->encrypted) {
		misplace_encryption_key();
		return;
	}
	trace("node %u has an outdated key", access->server->index);
	access->denied = true;
	work_for(15, false);
	world->workload = WORK_NONE;
	run_for(50 * SECOND);
	access->denied = false;
}

void scenario_bucket_operator(uint64_t seed, unsigned nodes)
{
	static void (*const mistakes[])(void) = { start_old_clone,  start_fresh_clone,
						  roll_back,	    wipe,
						  delete_some_keys, fill,
						  outdate_key };
	struct cfs_s3_policy policy = CFS_S3_POLICY_DEFAULTS;
	const struct shape shape = {
		.nodes = nodes ? nodes : 3 + seed % 2, .metadata = 3, .copies = 3, .s3 = &policy
	};

	policy.mode = seed % 3 == 2 ? CFS_S3_TIERED : CFS_S3_CACHE;
	policy.upload_seconds = 1;
	policy.cold_seconds = 5;
	policy.checkpoint_seconds = 4;
	policy.high_percent = seed % 5 ? 80 : 2;
	policy.low_percent = 1;
	policy.blob_bytes = 256 * CFS_KIB;
	world_begin(seed, &shape);
	if (world->failed)
		return;
	world->workload = WORK_MIXED;
	faults_start(false);
	for (unsigned i = 0; i < MISTAKES && !world->failed; i++) {
		work_for(6, false);
		mistakes[i ? pick(CFS_ARRAY_SIZE(mistakes)) : seed % CFS_ARRAY_SIZE(mistakes)]();
		clone_destroy();
		recover();
	}
	bucket_finish();
}
