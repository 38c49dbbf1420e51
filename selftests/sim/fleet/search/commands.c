// SPDX-License-Identifier: MIT
/* commands.c - administrators who do not ask whether a command is wise, and may undo it. */
#include "search.h"

#include "server/target/service_i.h"

#include <claudefs/wire_preview.h>

#define JOBS_MAX 6U
#define REPEAT_NS (50 * MS)
#define ANSWER_LIMIT_NS (40 * SECOND) /* without faults */
#define CRAWLING_RATE (2 * CFS_KIB)
#define LONG_BOOKING_NS (20 * SECOND)
#define SHARD_ACTION(action) ((enum cfs_member_action)(action))

static struct job {
	const char *name; /* NULL: unused */
	struct command command, inverse;
	bool undoing, previewed;
	uint64_t due_ns;
} jobs[JOBS_MAX];

static bool takes_space_away(enum cfs_member_action action)
{
	return action == CFS_MEMBER_DRAIN || action == CFS_MEMBER_REMOVE ||
	       action == CFS_MEMBER_TARGET_DRAIN || action == CFS_MEMBER_TARGET_REMOVE;
}

static void conclude(struct job *job, uint32_t status, const char *why)
{
	const struct command *command = &job->command;

	note("%s%s %u, value %u: status %u %s", job->undoing ? "the inverse of " : "", job->name,
	     command->id, command->value, status, why);
	world->counts.commands += !status;
	reach_if(status == ENOSPC, RARE_COMMAND_DOES_NOT_FIT);
	reach_if(!status && world->map->n_moves,
		 job->undoing ? RARE_COMMAND_UNDONE_WHILE_MOVING : RARE_COMMANDS_OVERLAP);
	reach_if(!status && command->action == CFS_MEMBER_REMOVE && command->value,
		 RARE_NODE_GIVEN_UP);
	if (status && !why[0])
		fail("%s is refused without a reason", job->name);
	if (status == ENOSPC && takes_space_away(command->action))
		space_check_refusal(server_of(command->id), why);
	if (!status && job->inverse.action && pick(2))
		*job = (struct job){ job->name, job->inverse, .undoing = true,
				     .due_ns = now() + pick(8000) * MS };
	else
		job->name = NULL;
}

/* As the tool does, it asks for a preview first. */
static uint32_t send_request(struct job *job, char why[CFS_MEMBER_WHY_MAX])
{
	if (!job->previewed && cfs_member_has_preview(job->command.action)) {
		json_t *reply = NULL;
		const uint32_t status = admin_preview(&job->command, why, &reply);

		if (status)
			return status;
		search.warnings += json_array_size(json_object_get(reply, "warnings"));
		space_expect(reply);
		job->previewed = true;
		json_decref(reply);
	}
	return admin_attempt(&job->command, why);
}

static void attempt(struct job *job)
{
	char why[CFS_MEMBER_WHY_MAX];
	const uint32_t status = send_request(job, why);

	if ((!status || status == EAGAIN) && job->command.action != CFS_MEMBER_MAINTENANCE)
		search.commanded_ns = now();
	if (status != EAGAIN && status != CFS_E_NOTLEADER)
		conclude(job, status, why);
	else if (now() > cfs_max(job->due_ns, search.faulty_until_ns) + ANSWER_LIMIT_NS)
		fail("%s %u gets no answer", job->name, job->command.id);
}

/* The nodes' configurations name only metadata servers that are still there. */
static void update_join_lines(void)
{
	unsigned count = 0;

	for_each_server(s)
	{
		reach_if(s->removed, RARE_NODE_REMOVED);
		if (is_metadata(s) && cfs_map_node(world->map, s->index) &&
		    count < world->shape.metadata)
			world->join[count++] = s->addr;
	}
}

/* At the crawling rate, a few objects book a drive for longer than the search waits for rest. */
static void cancel_long_bookings(const struct server *s)
{
	const struct cfs_service *service = s->node->host.service;
	const uint64_t now_ns = cfs_clock_boot_ns(s->node->host.p.clock);

	for (unsigned i = 0; i < service->n_targets; i++)
		if (service->targets[i]->budget.spent_ns > now_ns + LONG_BOOKING_NS)
			service->targets[i]->budget.spent_ns = now_ns;
}

static void tick(void *arg)
{
	cfs_sim_at(world->sim, now() + REPEAT_NS, tick, arg);
	follow_map();
	admin_retire_removed();
	update_join_lines();
	for_each_server(s)
	{
		const uint64_t rate = s == search.crawling ? CRAWLING_RATE : search.drive_rate;

		if (s->node)
			cfs_tasks_set_rates(&s->node->tasks, 0, search.resting ? 0 : rate);
		if (s->node && search.resting)
			cancel_long_bookings(s);
	}
	for (struct job *job = jobs; job < jobs + JOBS_MAX; job++)
		if (job->name && now() >= job->due_ns)
			attempt(job);
}

void commands_begin(void)
{
	memset(jobs, 0, sizeof(jobs));
	tick(NULL);
}

bool commands_are_idle(void)
{
	for (const struct job *job = jobs; job < jobs + JOBS_MAX; job++)
		if (job->name)
			return false;
	return true;
}

bool commands_finish(void)
{
	for (struct job *job = jobs; job < jobs + JOBS_MAX; job++)
		if (job->undoing)
			job->due_ns = cfs_min(job->due_ns, now());
	return commands_are_idle();
}

/* Two commands for one node could undo each other at every repetition, so the second is dropped. */
static void submit(struct job new_job)
{
	struct job *unused = NULL;

	for (struct job *job = jobs; job < jobs + JOBS_MAX; job++) {
		if (!job->name)
			unused = job;
		else if (job->command.id % DISK_ID_STEP == new_job.command.id % DISK_ID_STEP)
			return;
	}
	if (unused)
		*unused = new_job;
}

/* @inverse: its action, or 0. */
static void issue(const char *name, enum cfs_member_action action, uint32_t id, uint32_t value,
		  enum cfs_member_action inverse)
{
	submit((struct job){ .name = name,
			     .command = { .action = action, .id = id, .value = value },
			     .inverse = { .action = inverse, .id = id },
			     .due_ns = now() });
}

void commands_give_up(const struct server *s)
{
	submit((struct job){ .name = "node remove --force",
			     .command = { CFS_MEMBER_REMOVE, s->index, .value = 1 },
			     .due_ns = now() + pick(5000) * MS });
}

void commands_remove_target(uint32_t target)
{
	issue("target remove", CFS_MEMBER_TARGET_REMOVE, target, 0, 0);
}

static uint32_t any_target(void)
{
	return world->map->targets[pick(world->map->n_targets)].id;
}

/* That of another node, a new one, or none. */
static void choose_rack(struct server *s)
{
	if (pick(2))
		memmove(s->rack, any_server()->rack, sizeof(s->rack));
	else
		snprintf(s->rack, sizeof(s->rack), "%s", pick(3) ? "" : "new");
}

static void add_node(void)
{
	struct server *s = server_create();

	s->joins_metadata = !pick(4);
	choose_rack(s);
	note("the new %s node %u starts in rack '%s'", is_metadata(s) ? "metadata" : "storage",
	     s->index, s->rack);
	server_start(s);
	submit((struct job){ .name = "node add",
			     .command = { CFS_MEMBER_ADD, s->index, .with_addr = true },
			     .inverse = { .action = CFS_MEMBER_REMOVE, .id = s->index },
			     .due_ns = now() + SECOND });
}

static void restart_with_new_configuration(struct server *s)
{
	outage_of_node(s, 100 * MS);
	search.commanded_ns = now();
}

void event_grow(void)
{
	struct server *s = any_server();

	if (pick(3) && world->n_servers < world->shape.nodes + SPARES) {
		add_node();
	} else if (s->n_disks < DISKS_MAX && is_reachable(s)) {
		note("node %u gets another drive", s->index);
		restart_with_new_configuration(s);
		server_add_disk(s);
	}
}

void event_drain(void)
{
	const uint32_t target = any_target(), node = server_of(target)->index;

	switch (pick(6)) {
	case 0:
		issue("node remove", CFS_MEMBER_REMOVE, node, 0, 0);
		break;
	case 1:
		issue("target remove", CFS_MEMBER_TARGET_REMOVE, target, 0, CFS_MEMBER_TARGET_ADD);
		break;
	case 2:
	case 3:
		issue("node drain", CFS_MEMBER_DRAIN, node, 0, CFS_MEMBER_ADD);
		break;
	default:
		issue("target drain", CFS_MEMBER_TARGET_DRAIN, target, 0, CFS_MEMBER_TARGET_ADD);
	}
}

void event_setting(void)
{
	const uint32_t dice = pick(8);
	struct server *s = any_server();

	if (dice < 3) {
		issue("target weight", CFS_MEMBER_TARGET_WEIGHT, any_target(), 1 + pick(40),
		      CFS_MEMBER_TARGET_WEIGHT);
	} else if (dice < 6) {
		issue("node maintenance", CFS_MEMBER_MAINTENANCE, s->index, 1 + pick(60),
		      CFS_MEMBER_MAINTENANCE);
	} else if (dice == 6) {
		issue("member copies", CFS_MEMBER_COPIES, 0, 2 + pick(2), 0);
	} else if (is_reachable(s)) {
		restart_with_new_configuration(s);
		choose_rack(s);
		note("node %u moves to rack '%s'", s->index, s->rack);
	}
}

/* A repeated request number adds no further shard, which bounds their count. */
void event_shard(void)
{
	const uint32_t shard = 1 + pick(SHARDS - 1);

	if (!leader_of(shard))
		issue("shard add", SHARD_ACTION(CFS_MEMBER_SHARD_ADD), shard, pick(5) ? 3 : 5, 0);
	else if (pick(2))
		commands_remove_shard(shard);
	else
		issue("shard drain", SHARD_ACTION(CFS_MEMBER_SHARD_DRAIN), shard, 0,
		      SHARD_ACTION(CFS_MEMBER_SHARD_RESUME));
}

void commands_remove_shard(uint32_t shard)
{
	issue("shard remove", SHARD_ACTION(CFS_MEMBER_SHARD_REMOVE), shard, 0, 0);
}
