// SPDX-License-Identifier: MIT
/* admin.c - an administrator who adds, drains, weighs, removes and stops nodes and targets. */
#include "fleet.h"

#define NOTICE_NS (3 * SECOND) /* the leader knows of a failure by then */

static struct cfs_member_req request_for(const struct command *command)
{
	struct cfs_member_req req = { .member = cfs_cpu_to_le64(command->id + 1),
				      .action = cfs_cpu_to_le32(command->action),
				      .value = cfs_cpu_to_le32(command->value) };

	if (command->with_addr)
		snprintf(req.addr, sizeof(req.addr), "%s", server_of(command->id)->addr);
	return req;
}

uint32_t admin_preview(const struct command *command, char why[CFS_MEMBER_WHY_MAX],
		       struct json_t **ret_reply)
{
	const struct cfs_member_req req = request_for(command);

	why[0] = 0;
	return leader() ? cfs_members_preview(&leader()->node->cluster, &req, why, ret_reply) :
			  EAGAIN;
}

uint32_t admin_attempt(const struct command *command, char why[CFS_MEMBER_WHY_MAX])
{
	const struct cfs_member_req req = request_for(command);
	const struct server *to = leader();
	uint32_t status;

	why[0] = 0;
	status = to ? cfs_members_change(&to->node->cluster, &req, why) : EAGAIN;
	if (status != EAGAIN)
		trace("command %u for %u, value %u: status %u %s", command->action, command->id,
		      command->value, status, why);
	return status;
}

void admin_run(struct command command)
{
	const uint64_t end_ns = now() + 60 * SECOND;
	char why[CFS_MEMBER_WHY_MAX];
	uint32_t status;

	while ((status = admin_attempt(&command, why)) && now() < end_ns && !world->failed)
		run_for(20 * MS);
	if (status)
		fail("command %u for %u ends with %u: %s", command.action, command.id, status, why);
}

static struct command choose_command(void)
{
	struct server *s = &world->servers[pick(world->n_servers)];
	const uint32_t target = s->index + pick(s->n_disks) * DISK_ID_STEP;

	if (s->lost)
		return (struct command){ CFS_MEMBER_REMOVE, s->index, .value = 1 };
	if (!s->removed && !cfs_map_node(world->map, s->index))
		return (struct command){ CFS_MEMBER_ADD, s->index, .with_addr = true };
	switch (pick(12)) {
	case 0:
		if (world->n_servers == world->shape.nodes + SPARES)
			return (struct command){ 0 };
		s = server_create();
		server_start(s);
		return (struct command){ CFS_MEMBER_ADD, s->index, .with_addr = true };
	case 1:
		return (struct command){ .action = CFS_MEMBER_DRAIN, .id = s->index };
	case 2:
	case 3:
		return (struct command){ .action = CFS_MEMBER_ADD, .id = s->index };
	case 4:
		return (struct command){ .action = is_metadata(s) ? 0 : CFS_MEMBER_REMOVE,
					 .id = s->index };
	case 5:
		return (struct command){ .action = CFS_MEMBER_TARGET_DRAIN, .id = target };
	case 6:
		return (struct command){ .action = CFS_MEMBER_TARGET_ADD, .id = target };
	case 7:
		return (struct command){ .action = CFS_MEMBER_TARGET_REMOVE, .id = target };
	case 8:
		return (struct command){ CFS_MEMBER_TARGET_WEIGHT, target, .value = pick(5) * 40 };
	default:
		return (struct command){ .action = CFS_MEMBER_OK_TO_STOP, .id = s->index };
	}
}

/* The leader cannot answer for rot or failures that it has had no time to notice. */
static void stop_approved(struct server *s)
{
	const struct cfs_target *t = cfs_map_target(world->map, s->index);
	const struct object *victim;

	if (!t || !t->up) /* Nobody reads from it anyway. */
		return;
	if (!is_reachable(s) || world->outage || now() < world->harmed_ns + NOTICE_NS)
		return;
	victim = truth_victim(&(struct harm){ .server = s, .ignore_rot = true }, true);
	if (victim)
		fail("ok-to-stop approves node %u, which " OID_FORMAT " needs", s->index,
		     OID_ARGS(victim->oid));
	if (!truth_keeps_quorum(s))
		fail("ok-to-stop approves node %u, which the quorum needs", s->index);
	world->counts.approved_stops++;
	if (!truth_victim(&(struct harm){ .server = s }, false))
		fault_stop(s, CFS_SIM_KILL);
}

void admin_retire_removed(void)
{
	for_each_server(s)
	{
		const struct cfs_map_node *node = cfs_map_node(world->map, s->index);

		s->leaving |= node && node->leaving;
		if (s->leaving && !node && !s->removed) {
			s->removed = true;
			server_crash(s, CFS_SIM_POWER);
		}
	}
}

static void administer(void *arg)
{
	struct command *command = &world->command;
	char why[CFS_MEMBER_WHY_MAX];
	uint32_t status = 0;

	follow_map();
	admin_retire_removed();
	if (!command->action && world->stormy)
		*command = choose_command();
	if (command->action && world->stormy)
		status = admin_attempt(command, why);
	if (!status && command->action == CFS_MEMBER_OK_TO_STOP && world->stormy)
		stop_approved(server_of(command->id));
	world->counts.commands += command->action && !status;
	if (status != EAGAIN)
		command->action = 0;
	cfs_sim_at(world->sim, now() + (status == EAGAIN ? 50 : 1 + pick(2000)) * MS, administer,
		   arg);
}

void admin_start(void)
{
	administer(NULL);
}
