// SPDX-License-Identifier: MIT
/* bucket_storm.c - the usual faults on a cluster with an S3 tier, and faults of the tier's own. */
#include "bucket.h"

#include <jansson.h>

#define COMMAND_TRIES 25u
#define SETTLE_NS (200 * SECOND)

/* Each has the stages of a request, which for a message are delays after it is sent. */
enum step {
	STEP_BLOB_PUT,
	STEP_STATE_PUT,
	STEP_MANIFEST_PUT,
	STEP_BLOB_GET,
	STEP_DELETE,
	STEP_HEAT, /* the eviction is logged next */
	STEP_FLASH_DELETE,
	STEP_PROMOTION_WRITE,
	STEPS
};
static const char *const step_names[STEPS] = {
	"blob PUT", "state PUT", "manifest PUT",	"blob GET",
	"DELETE",   "eviction",	 "deletion from flash", "promotion"
};

static unsigned crashes[STEPS][REQUEST_STAGES]; /* of all seeds */
static struct aim {
	enum step step;
	enum request_stage stage;
	struct server *victim; /* NULL until the step comes */
	uint64_t after_ns, until_ns;
	unsigned hits;
} aim;
static const char *obstacle;

/* The steps take turns. One that does not come in time is skipped. */
static void aim_next(void)
{
	const unsigned turn =
		(aim.step * REQUEST_STAGES + aim.stage + 7) % (STEPS * REQUEST_STAGES);

	aim.step = turn / REQUEST_STAGES;
	aim.stage = turn % REQUEST_STAGES;
	aim.victim = NULL;
	aim.until_ns = cfs_max(now(), aim.after_ns) + 5 * SECOND;
}

static void strike(void *arg)
{
	struct server *s = arg;

	if (world->stormy && !world->outage && is_reachable(s) && truth_keeps_quorum(s) &&
	    !truth_victim(&(struct harm){ .server = s }, false)) {
		trace("a crash at stage %u of %s", aim.stage, step_names[aim.step]);
		fault_stop(s, pick(2) ? CFS_SIM_KILL : CFS_SIM_POWER);
		s->back_ns = now() + pick(1500) * MS + 1;
		crashes[aim.step][aim.stage]++;
		aim.hits++;
		aim.after_ns = now() + 3 * SECOND;
		aim_next();
	}
	aim.victim = NULL;
}

static void at_step(struct server *s, enum step step, enum request_stage stage, uint64_t delay_ns)
{
	if (step != aim.step || stage != aim.stage || aim.victim || now() < aim.after_ns)
		return;
	aim.victim = s;
	cfs_sim_at(world->sim, now() + delay_ns, strike, s);
}

static void on_stage(struct server *s, enum cfs_bucket_verb verb, const char *key,
		     enum request_stage stage)
{
	const uint64_t delay_ns = stage == REQUEST_ANSWERED ? pick(1500) * (MS / 1000) : 0;

	if (verb == CFS_BUCKET_DELETE)
		at_step(s, STEP_DELETE, stage, delay_ns);
	else if (cfs_s3_key_id(key, CFS_S3_BLOB))
		at_step(s, verb == CFS_BUCKET_PUT ? STEP_BLOB_PUT : STEP_BLOB_GET, stage, delay_ns);
	else if (cfs_s3_key_id(key, CFS_S3_STATE))
		at_step(s, STEP_STATE_PUT, stage, delay_ns);
	else if (cfs_s3_key_id(key, CFS_S3_MANIFEST))
		at_step(s, STEP_MANIFEST_PUT, stage, delay_ns);
}

static void on_request(const struct cfs_sim_node *from, uint16_t opcode)
{
	const uint64_t delay_ns = aim.stage * (uint64_t)pick(1500) * (MS / 1000);
	struct server *s = leader();

	if (!s || s->machine != from)
		return;
	if (opcode == CFS_OP_OBJ_HEAT)
		at_step(s, STEP_HEAT, aim.stage, delay_ns);
	else if (opcode == CFS_OP_OBJ_DELETE)
		at_step(s, STEP_FLASH_DELETE, aim.stage, delay_ns);
	else if (opcode == CFS_OP_OBJ_WRITE)
		at_step(s, STEP_PROMOTION_WRITE, aim.stage, delay_ns);
}

/* As the tool does, it asks again while the leader checks the bucket. */
static void send_command(void *arg)
{
	struct file_command *c = &world->bucket->command;
	const struct server *s = leader();
	json_t *reply = NULL;
	const char *why;

	if (s &&
	    cfs_tier_command(s->node->cluster.tier, (const uint8_t *)&c->req, sizeof(c->req),
			     &reply, &why) == CFS_E_GRACE &&
	    --c->tries)
		cfs_sim_at(world->sim, now() + 20 * MS, send_command, arg);
	else
		c->tries = 0;
	json_decref(reply);
}

void bucket_command(enum cfs_s3_action action)
{
	struct file_command *c = &world->bucket->command;

	if (c->tries)
		return;
	c->tries = COMMAND_TRIES;
	c->req.head.action = cfs_cpu_to_le32(action);
	for (unsigned i = 0; i < CFS_ARRAY_SIZE(c->req.inodes); i++)
		c->req.inodes[i] =
			cfs_cpu_to_le64(world->clients[pick(CLIENTS)].files[pick(48)].ino);
	send_command(NULL);
}

static void disturb(void *arg)
{
	static const enum cfs_s3_action actions[] = { CFS_S3_EVICT, CFS_S3_EVICT, CFS_S3_EVICT,
						      CFS_S3_PIN,   CFS_S3_UNPIN, CFS_S3_UNPIN };

	if (!world->stormy)
		return;
	cfs_sim_at(world->sim, now() + (1 + pick(300)) * MS, disturb, arg);
	bucket_command(pick(30) ? actions[pick(CFS_ARRAY_SIZE(actions))] : CFS_S3_FLUSH);
	if (!pick(150))
		world->bucket->outage_until_ns = now() + pick(8000) * MS;
	if (now() > aim.until_ns && !aim.victim)
		aim_next();
}

static bool is_tidy(void)
{
	obstacle = bucket_obstacle();
	if (obstacle && !pick(8))
		bucket_command(CFS_S3_FLUSH);
	return !obstacle;
}

void bucket_finish(void)
{
	faults_end();
	run_for(3 * SECOND);
	dismiss_clients();
	settle(false);
	if (!run_until(is_tidy, SETTLE_NS))
		fail("the tier does not settle: %s", obstacle);
	settle(true);
	verify_stored_bytes();
}

/* Odd seeds leave out the other faults, which would take most of the redundancy. */
void scenario_bucket_storm(uint64_t seed, unsigned nodes)
{
	const bool tiered = seed % 3 == 2;
	struct cfs_s3_policy policy = CFS_S3_POLICY_DEFAULTS;
	const struct shape shape = { .nodes = nodes ? nodes : 3 + seed % 5,
				     .metadata = 3,
				     .copies = seed % 2 ? 3 : 2,
				     .s3 = &policy };

	policy.mode = tiered ? CFS_S3_TIERED : CFS_S3_CACHE;
	policy.upload_seconds = seed / 2 % 2;
	policy.cold_seconds = 2;
	policy.checkpoint_seconds = 2;
	policy.high_percent = seed % 4 ? 2 : 80;
	policy.low_percent = 1;
	policy.blob_bytes = 256 * CFS_KIB;
	world_begin(seed, &shape);
	aim = (struct aim){ .step = pick(STEPS), .stage = pick(REQUEST_STAGES) };
	if (world->failed)
		return;
	world->workload = WORK_MIXED;
	run_for(3 * SECOND);
	world->bucket->on_stage = on_stage;
	world->on_request = on_request;
	faults_start(seed % 2 == 0);
	disturb(NULL);
	run_for(60 * SECOND);
	bucket_finish();
	if (!world->bucket->gets || (!tiered && !world->bucket->points_checked))
		fail("the tier was hardly used");
}

const char *bucket_storm_summary(void)
{
	static char text[160];

	snprintf(text, sizeof(text),
		 ", %s mode, %" PRIu64 " GETs, %" PRIu64
		 " recovery points read, %u aimed crashes, %u clones led, %u take-overs",
		 cfs_s3_mode_name(world->bucket->policy.mode), world->bucket->gets,
		 world->bucket->points_checked, aim.hits, world->bucket->clones_led,
		 world->bucket->take_overs);
	return text;
}

const char *bucket_storm_missed_step(void)
{
	for (enum step step = 0; step < STEPS; step++)
		for (enum request_stage stage = 0; stage < REQUEST_STAGES; stage++)
			if (!crashes[step][stage])
				return step_names[step];
	return NULL;
}
