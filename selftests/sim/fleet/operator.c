// SPDX-License-Identifier: MIT
/* operator.c - the operator's episodes, and what must hold after each step; see operator.h. */
#include "operator.h"

#include "base/rng.h"

#define EPISODES 4u
#define ADVICE_LIMIT_NS (60 * SECOND)
/* A label is rewritten every 5 s, and a report may be 6 s old. */
#define LABEL_NS (6 * SECOND)
#define NOTICE_NS (12 * SECOND)

static struct {
	struct tampering nodes[SERVERS_MAX];
	struct server clone;
	const struct server *broken; /* a disk of it fails every write */
	uint64_t unsound_ns; /* since when something is down, missing or failing; 0: nothing is */
	bool working; /* the clients, in bursts */
	unsigned refusals;
} op;

/* ---- checks ---- */

static bool is_unsound(const struct server *s)
{
	for (unsigned disk = 0; disk < s->n_disks && is_reachable(s); disk++)
		if (!store_of(s->index + disk * DISK_ID_STEP))
			return true;
	return !is_reachable(s) || s == op.broken;
}

/* A node that has refused exits. */
static void reap(struct server *s)
{
	if (!s->refused || !s->node)
		return;
	op.refusals++;
	server_crash(s, CFS_SIM_KILL);
}

static void watch(void *arg)
{
	bool unsound = false;

	cfs_sim_at(world->sim, now() + 100 * MS, watch, arg);
	if (op.working)
		world->workload = now() / (300 * MS) % 5 ? WORK_NONE : WORK_MIXED;
	reap(&op.clone);
	for_each_server(s)
	{
		reap(s);
		unsound |= is_unsound(s);
	}
	op.unsound_ns = !unsound ? 0 : op.unsound_ns ? op.unsound_ns : now();
	for_each_server(s)
	{
		if (unsound && now() > op.unsound_ns + NOTICE_NS && says_healthy(s))
			fail("node %u reports healthy, but a node or disk is out of use", s->index);
	}
}

static void check_approval(const struct server *s, uint64_t committed)
{
	const struct object *victim = truth_victim(&(struct harm){ .server = s }, true);
	unsigned current = 0;

	if (victim)
		fail("ok-to-stop approves node %u, which " OID_FORMAT " needs", s->index,
		     OID_ARGS(victim->oid));
	for_each_server(other)
	{
		current += is_metadata(other) && is_reachable(other) && other != s &&
			   cfs_raft_log_last(other->node->root->raft) >= committed;
	}
	if (!truth_keeps_quorum(s) || current <= world->shape.metadata / 2)
		fail("ok-to-stop approves node %u, which the quorum needs", s->index);
	world->counts.approved_stops++;
}

/* ---- advice ---- */

/* True once the node has been stopped with approval, when no write in flight needs it either. */
static bool stop_with_approval(struct server *s, uint64_t limit_ns)
{
	const struct cfs_member_req req = { .member = cfs_cpu_to_le64(s->index + 1),
					    .action = cfs_cpu_to_le32(CFS_MEMBER_OK_TO_STOP) };
	const uint64_t end_ns = now() + limit_ns;
	char why[CFS_MEMBER_WHY_MAX];
	uint64_t committed = 0;

	for (; now() < end_ns && !world->failed; run_for(100 * MS)) {
		const struct server *to = leader();

		if (to && !committed)
			committed = cfs_meta_applied(to->node->root->meta);
		if (!to || cfs_members_change(&to->node->cluster, &req, why))
			continue;
		check_approval(s, committed);
		if (truth_victim(&(struct harm){ .server = s }, false))
			continue;
		watch_now();
		server_crash(s, pick(2) ? CFS_SIM_KILL : CFS_SIM_POWER);
		return true;
	}
	return false;
}

static bool all_serve(void)
{
	for_each_server(s)
	{
		if (!is_reachable(s) || !s->node->host.map)
			return false;
	}
	return true;
}

static void start_doubtful(struct server *s)
{
	s->may_refuse = true;
	server_start(s);
}

static void start_sound(struct server *s)
{
	s->may_refuse = s->refused = false;
	server_start(s);
}

/* ---- episodes ---- */

/* The next episode follows without waiting for recovery: only ok-to-stop protects the data. */
static void tamper_with_one(struct server *s)
{
	struct tampering *t = &op.nodes[s->index];

	if (!run_until(all_serve, ADVICE_LIMIT_NS))
		fail("a node does not come back");
	if (!stop_with_approval(s, 20 * SECOND))
		return;
	for (unsigned n = 1 + pick(2); n; n--)
		mistake_make(s, t, DISKS_MAX);
	run_for((uint64_t)pick(pick(2) ? 100 : 4000) * MS);
	start_doubtful(s);
	run_for((uint64_t)(1 + pick(pick(2) ? 500 : 15000)) * MS);
	if ((s->n_wired || t->blank) && !s->refused && !stop_with_approval(s, ADVICE_LIMIT_NS)) {
		world->outage = true;
		server_crash(s, CFS_SIM_KILL);
	}
	s->n_wired = 0;
	/* The node has served without a blank disk, and `health` advises to replace that. */
	for (unsigned disk = 0; disk < s->n_disks && !s->refused; disk++)
		if (t->blank >> disk & 1)
			server_format(s, disk);
	if (!s->refused)
		server_start(s);
	for (uint64_t end_ns = now() + ADVICE_LIMIT_NS;
	     !all_serve() && !s->refused && now() < end_ns && !world->failed;)
		run_for(20 * MS);
	if (s->refused) {
		reap(s);
		mistakes_replace(s, t);
		start_sound(s);
	}
	mistakes_end(t);
	if (run_until(all_serve, ADVICE_LIMIT_NS))
		world->outage = false;
}

static void swap_data_disks(struct server *a, struct server *b)
{
	struct disk_image of_a = { 0 }, of_b = { 0 };

	trace("the operator swaps the second disks of nodes %u and %u", a->index, b->index);
	image_take(&of_a, a, 1);
	image_take(&of_b, b, 1);
	image_write(&of_a, b, b->disks[1]);
	image_write(&of_b, a, a->disks[1]);
	image_free(&of_a);
	image_free(&of_b);
}

static void stop_all(void)
{
	for_each_server(s) server_crash(s, pick(2) ? CFS_SIM_KILL : CFS_SIM_POWER);
}

/* Any nodes at once, without advice. One disk stays current. Putting all back must lose nothing. */
static void tamper_with_many(void)
{
	struct server *kept = &world->servers[pick(world->n_servers)];
	struct server *other = &world->servers[pick(world->n_servers)];
	const unsigned kept_disk = pick(kept->n_disks);
	const bool swap = kept != other && kept->n_disks > 1 && other->n_disks > 1 &&
			  kept->disk_bytes[1] == other->disk_bytes[1] && pick(2);
	const uint64_t down_out_ms = world->down_out_ms;
	struct cfs_map *map;

	op.working = false;
	dismiss_clients();
	settle(false);
	run_for(LABEL_NS);
	if (world->failed)
		return;
	world->outage = true;
	world->down_out_ms = 0; /* or data would move to disks that are about to be taken away */
	stop_all();
	map = cfs_map_get(world->map);
	if (swap)
		swap_data_disks(kept, other);
	for_each_server(s)
	{
		op.nodes[s->index].reversible = true;
		for (unsigned n = swap ? 0 : pick(4); n; n--)
			mistake_make(s, &op.nodes[s->index], s == kept ? kept_disk : DISKS_MAX);
		if (s != kept || pick(2))
			start_doubtful(s);
	}
	run_for((uint64_t)pick(5000) * MS);
	start_doubtful(kept);
	run_for((uint64_t)(5 + pick(12)) * SECOND);
	stop_all();
	cfs_map_put(world->map);
	world->map = map;
	world->down_out_ms = down_out_ms;
	if (swap)
		swap_data_disks(kept, other);
	for_each_server(s)
	{
		/* Those of another history are refused with the advice to empty them. */
		if (op.nodes[s->index].original.disks[0].n_chunks)
			server_empty_state(s);
		mistakes_undo(s, &op.nodes[s->index]);
	}
	for_each_server(s) start_sound(s);
	settle(false);
	world->outage = false;
	op.working = true;
}

static void fail_writes(struct server *s)
{
	const unsigned disk = s->n_disks - 1;

	if (is_metadata(s) && !disk)
		return;
	trace("the last disk of node %u fails every write", s->index);
	op.broken = world->failing = s;
	cfs_sim_disk_faults(s->disks[disk], &(struct cfs_sim_faults){ .write_error_ppm = 1000000 });
	run_for(NOTICE_NS + 2 * SECOND);
	if (!stop_with_approval(s, ADVICE_LIMIT_NS)) {
		world->outage = true;
		server_crash(s, CFS_SIM_KILL);
	}
	cfs_sim_disk_faults(s->disks[disk], &(struct cfs_sim_faults){ 0 });
	op.broken = NULL;
	start_sound(s);
	if (run_until(all_serve, ADVICE_LIMIT_NS))
		world->outage = false;
	world->failing = NULL;
}

/* A copy of a running node, on another machine. */
static void start_clone(const struct server *of)
{
	struct server *s = &op.clone;
	struct backup copy = { 0 };

	if (s->machine || world->n_servers == 1)
		return;
	settle(false);
	trace("the operator starts a clone of node %u", of->index);
	*s = (struct server){ .index = of->index, .n_disks = of->n_disks, .addr = "clone:1" };
	server_create_machine(s);
	backup_take(&copy, of);
	for (unsigned disk = 0; disk < s->n_disks; disk++) {
		CFS_ASSERT(!cfs_sim_disk_create(s->machine, of->disk_bytes[disk], 4096,
						&s->disks[disk]));
		image_write(&copy.disks[disk], s, s->disks[disk]);
	}
	state_write(&copy.state, s);
	backup_free(&copy);
	start_doubtful(s);
	run_for(8 * SECOND);
	if (!s->refused)
		fail("the clone of node %u is not refused", of->index);
	server_destroy(s);
}

static void run_episode(void)
{
	struct server *s = &world->servers[pick(world->n_servers)];
	const uint32_t dice = pick(12);

	if (dice == 0)
		fail_writes(s);
	else if (dice == 1)
		start_clone(s);
	else if (dice < 4 || world->shape.copies == 1)
		tamper_with_many();
	else
		tamper_with_one(s);
}

static struct shape choose_shape(uint64_t seed, unsigned nodes)
{
	static const unsigned sizes[] = { 1, 3, 3, 4, 4, 5, 6, 7 };
	struct shape shape = { .two_disks = true, .disk_bytes = SMALL_DISK_BYTES };
	struct cfs_rng rng;

	cfs_rng_seed(&rng, seed);
	shape.nodes = sizes[cfs_rng_below(&rng, CFS_ARRAY_SIZE(sizes))];
	shape.nodes = nodes ? nodes : shape.nodes;
	shape.metadata = shape.nodes < 3 ? 1 : shape.nodes < 5 || cfs_rng_below(&rng, 3) ? 3 : 5;
	shape.copies = shape.nodes < 3 ? 1 : 2 + !cfs_rng_below(&rng, 3);
	return shape;
}

static void take_backups(void)
{
	for_each_server(s)
	{
		if (!op.nodes[s->index].backup.disks[0].n_chunks || !pick(4))
			backup_take(&op.nodes[s->index].backup, s);
	}
}

void scenario_operator(uint64_t seed, unsigned nodes)
{
	const struct shape shape = choose_shape(seed, nodes);

	memset(&op, 0, sizeof(op));
	world_begin(seed, &shape);
	if (world->failed)
		return;
	op.working = true;
	watch(NULL);
	for (unsigned i = 0; i < EPISODES && !world->failed; i++) {
		take_backups();
		run_for((uint64_t)(1600 + pick(2000)) * MS);
		run_episode();
	}
	op.working = false;
	dismiss_clients();
	settle(true);
	verify_stored_bytes();
	for_each_server(s)
	{
		backup_free(&op.nodes[s->index].backup);
		mistakes_end(&op.nodes[s->index]);
	}
}

const char *operator_summary(void)
{
	static char text[32];

	snprintf(text, sizeof(text), ", %u refusals", op.refusals);
	return text;
}
