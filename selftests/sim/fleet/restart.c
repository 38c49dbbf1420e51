// SPDX-License-Identifier: MIT
/*
 * restart.c - see restart.h. A group counts as listed when one of its old objects is probed. Those
 * are the ones that all its targets have had since before the fault.
 */
#include "restart.h"

#include "placement/digest.h"
#include "server/recovery/recovery_i.h"
#include "server/recovery/screen.h"

#include <claudefs/wire_volume.h>
#include <sys/stat.h>

#define NODES 7u
#define METADATA 3u
#define SHARDS 3u
#define COPIES 2u
#define OBJECT_BYTES 4608u
#define NAME_BYTES 9u /* as in script.c */
#define FEW_OBJECTS 400u
#define BUSY_FILES 48u
#define COMMIT_DELAY 12u /* in later writes */
#define DOWN_NS (8 * SECOND)
#define LATE_WRITES_NS (30 * SECOND) /* groups are checked once more for them */

static struct observed {
	uint64_t volumes[SHARDS];
	uint32_t names, turn, n_old;
	struct file busy[BUSY_FILES];
	bool listed[CFS_MAP_PGS_MAX], probed[OBJECTS_MAX];
	uint64_t work; /* of recovery: its requests, and the objects that they name */
	uint64_t swept_pages, central_batches, pulls;
} seen;

static struct cfs_recovery *recovery(void)
{
	return leader() ? leader()->node->cluster.recovery : NULL;
}

static struct cfs_census census(void)
{
	struct cfs_census ret = { .uncounted = true, .counting = true };

	if (recovery())
		cfs_recovery_census(recovery(), &ret);
	return ret;
}

static uint32_t n_groups(void)
{
	return world->map->pools[CFS_POOL_REPLICATED].n_pgs;
}

static struct cfs_placement placement(uint32_t pg)
{
	struct cfs_placement group;

	CFS_ASSERT(cfs_map_locate(world->map, pg, &group));
	return group;
}

/* ---- counting ---- */

static void note_probe(const struct cfs_send *send)
{
	const struct cfs_obj_delete_req *req = send->body;
	const struct cfs_oid *oids = (const void *)(req + 1);

	for (uint32_t i = 0; i < cfs_le32_to_cpu(req->n); i++) {
		const struct object *o = truth_find(&oids[i]);

		seen.work++;
		if (o && o < world->objects + seen.n_old)
			seen.listed[cfs_oid_pg(&o->oid)] = seen.probed[o - world->objects] = true;
	}
}

/* The garbage passes list targets too, but on their own schedule, and nothing waits for them. */
static void tap(const struct cfs_sim_node *from, const struct cfs_send *send)
{
	const uint16_t opcode = cfs_le16_to_cpu(send->hdr.opcode);

	(void)from;
	if (send->hdr.flags & CFS_MSG_REPLY)
		return;
	if (opcode == CFS_OP_OBJ_PROBE)
		note_probe(send);
	seen.swept_pages +=
		opcode == CFS_OP_OBJ_LIST && recovery() && cfs_sweep_busy(recovery()->group_sweep);
	seen.central_batches += opcode == CFS_OP_SHARD_OBJECTS;
	seen.pulls += opcode == CFS_OP_OBJ_PULL;
	seen.work += opcode == CFS_OP_OBJ_DIGEST || opcode == CFS_OP_OBJ_PROBE ||
		     opcode == CFS_OP_SHARD_SCREEN || opcode == CFS_OP_SHARD_OBJECTS;
}

static unsigned count_listed(void)
{
	unsigned count = 0;

	for (uint32_t pg = 0; pg < n_groups(); pg++)
		count += seen.listed[pg];
	return count;
}

/* ---- clients ---- */

static uint32_t ask(struct client *c, enum cfs_opcode opcode, const void *head, size_t len,
		    uint32_t name)
{
	char body[256];

	memcpy(body, head, len);
	snprintf(body + len, sizeof(body) - len, "s%08x", name);
	return script_ask(c, opcode, body, len + NAME_BYTES);
}

static void create_volume(uint32_t shard)
{
	const struct cfs_volume_req req = { .ino = cfs_cpu_to_le64(CFS_INO_ROOT),
					    .action = cfs_cpu_to_le32(CFS_CONTROL_NEW_VOLUME),
					    .flags = cfs_cpu_to_le32(CFS_VOLUME_PRIVILEGED |
								     CFS_VOLUME_ADMIN),
					    .args.new_volume.shard = cfs_cpu_to_le64(shard),
					    .name_len = cfs_cpu_to_le32(NAME_BYTES) };
	const struct cfs_lookup_req lookup = { .dir = req.ino, .name_len = req.name_len };
	const struct cfs_attr *attr = script_reply();
	const uint32_t name = seen.names++;

	if (ask(world->clients, CFS_OP_CONTROL, &req, sizeof(req), name) ||
	    ask(world->clients, CFS_OP_LOOKUP, &lookup, sizeof(lookup), name))
		fail("shard %u takes no volume", shard);
	seen.volumes[shard] = cfs_le64_to_cpu(attr->size);
}

static struct client *client_of(const struct file *f)
{
	return &world->clients[f->name % SHARDS];
}

/* Creates the next shard's file, and writes it to the first @slots targets of @pg. */
static uint32_t write_file(struct file *f, uint32_t pg, uint32_t slots)
{
	const uint32_t name = seen.names++;
	const struct cfs_mknode_req req = { .dir = cfs_cpu_to_le64(seen.volumes[name % SHARDS]),
					    .mode = cfs_cpu_to_le32(S_IFREG | 0644),
					    .name_len = cfs_cpu_to_le32(NAME_BYTES) };
	const struct cfs_make_rep *rep = script_reply();
	uint32_t status;

	*f = (struct file){ .name = name, .len = OBJECT_BYTES };
	status = ask(client_of(f), CFS_OP_MKNODE, &req, sizeof(req), name);
	f->ino = cfs_le64_to_cpu(rep->entry.attr.ino);
	if (!status && client_of(f)->map->epoch != world->map->epoch)
		status = script_fetch_map(client_of(f));
	return status ? status : script_write(client_of(f), f, pg, slots);
}

static void commit_file(const struct file *f)
{
	if (!world->failed && script_commit(client_of(f), f))
		fail("a file cannot be committed");
}

static void remove_file(const struct file *f)
{
	const struct cfs_unlink_req req = { .dir = cfs_cpu_to_le64(seen.volumes[f->name % SHARDS]),
					    .hint_ino = cfs_cpu_to_le64(f->ino),
					    .name_len = cfs_cpu_to_le32(NAME_BYTES) };

	f->object->state = OBJECT_DEAD;
	if (ask(client_of(f), CFS_OP_UNLINK, &req, sizeof(req), f->name))
		fail("a file cannot be removed");
}

/* Writes, commits and removes a file each. A write that fails leaves its replicas behind. */
static void work(void)
{
	const struct file *written =
		&seen.busy[(seen.turn + BUSY_FILES - COMMIT_DELAY) % BUSY_FILES];
	struct file *f = &seen.busy[seen.turn++ % BUSY_FILES];
	const struct client *c = &world->clients[seen.names % SHARDS];
	uint32_t pg = pick(n_groups());

	follow_map();
	if (written->object && written->object->state == OBJECT_WRITTEN)
		commit_file(written);
	if (f->object && f->object->state == OBJECT_LIVE)
		remove_file(f);
	while (cfs_map_access(world->map, pg) != CFS_GROUP_COMPLETE ||
	       cfs_map_access(c->map, pg) != CFS_GROUP_COMPLETE)
		pg = pick(n_groups());
	(void)write_file(f, pg, COPIES);
	run_for(20 * MS);
}

static void work_for(uint64_t ns)
{
	for (const uint64_t end_ns = now() + ns; now() < end_ns && !world->failed;)
		work();
}

/* ---- the cluster ---- */

static bool is_clean(void)
{
	const struct cfs_census c = census();

	follow_map();
	for (uint32_t i = 0; i < world->map->n_targets; i++)
		if (!world->map->targets[i].up)
			return false;
	return !c.counting && !c.dirty_groups && !c.partial;
}

static void await_clean(void)
{
	if (!run_until(is_clean, 120 * SECOND))
		fail("the groups do not become clean");
}

static void begin(uint64_t seed, uint32_t objects, uint64_t down_out_ms)
{
	const struct shape shape = { .nodes = NODES,
				     .metadata = METADATA,
				     .copies = COPIES,
				     .uniform = true,
				     .search = true };

	seen = (struct observed){ .volumes[0] = CFS_INO_ROOT };
	world_create(seed, &shape);
	world->down_out_ms = down_out_ms;
	world->workload = WORK_FILL;
	world->filled = UINT32_MAX;
	for_each_server(s) server_start(s);
	for (unsigned i = METADATA; i < NODES; i++)
		admin_run((struct command){ CFS_MEMBER_ADD, i, .with_addr = true });
	for (uint32_t shard = 0; shard < SHARDS && !world->failed; shard++) {
		if (shard)
			admin_run((struct command){ (enum cfs_member_action)CFS_MEMBER_SHARD_ADD,
						    shard, .value = 3 });
		run_for(10 * SECOND);
		world->clients[shard].shard = shard;
		client_start(&world->clients[shard], shard);
		if (shard)
			create_volume(shard);
	}
	await_clean();
	watch_start();
	for (uint32_t i = 0; i < objects && !world->failed; i++) {
		struct file f;

		if (write_file(&f, i % n_groups(), COPIES))
			fail("a file cannot be written");
		commit_file(&f);
	}
	seen.n_old = world->n_objects;
	run_for(LATE_WRITES_NS);
	cfs_sim_net_tap(world->sim, tap);
}

/* The clients work until another server may stop. */
static void come_back(struct server *s)
{
	const struct command question = { .action = CFS_MEMBER_OK_TO_STOP,
					  .id = (s->index + 1) % NODES };
	const uint64_t end_ns = now() + 120 * SECOND;
	char why[CFS_MEMBER_WHY_MAX] = "";

	server_start(s);
	while (!world->failed && (!is_clean() || admin_attempt(&question, why))) {
		if (now() > end_ns)
			fail("no further server may stop: %s", why);
		work();
	}
}

static void expect_listed(unsigned groups)
{
	if (count_listed() != groups || seen.swept_pages)
		fail("%u groups are listed instead of %u, and %" PRIu64 " pages are swept",
		     count_listed(), groups, seen.swept_pages);
}

static void expect_exact_count(const struct server *down)
{
	uint64_t degraded = 0;

	run_for(4 * SECOND);
	for_each_object(o)
	{
		const struct cfs_placement group = placement(cfs_oid_pg(&o->oid));

		degraded += o->state == OBJECT_LIVE && (group.holders[0].target == down->index ||
							group.holders[1].target == down->index);
	}
	if (census().counts.degraded != degraded || census().counts.down != degraded)
		fail("%" PRIu64 " objects count as degraded instead of %" PRIu64,
		     census().counts.degraded, degraded);
}

/* Restarts every server in turn. Returns the work that this causes. */
static uint64_t roll(uint64_t seed, uint32_t objects)
{
	begin(seed, objects, 600000);
	for_each_server(s)
	{
		work_for(2 * SECOND);
		if (world->failed)
			break;
		server_crash(s, CFS_SIM_KILL);
		work_for(DOWN_NS);
		if (s->index == NODES - 1)
			expect_exact_count(s);
		come_back(s);
	}
	work_for(LATE_WRITES_NS);
	expect_listed(0);
	printf("# %u objects: %u restarts list %u of %u groups, and cost %" PRIu64
	       " requests and probed objects, beside %" PRIu64 " commits\n",
	       objects, NODES, count_listed(), n_groups(), seen.work,
	       world->counts.commits - objects);
	return seen.work;
}

bool measure_restarts(uint64_t seed)
{
	const uint64_t few = roll(seed, FEW_OBJECTS);
	const bool ok = world_end();
	const uint64_t many = roll(seed, 10 * FEW_OBJECTS);

	return world_end() && ok && 2 * many <= 3 * few;
}

/* The next group from @pg on that has @target in its last slot. */
static uint32_t group_on(uint32_t target, uint32_t pg)
{
	while (placement(pg).holders[COPIES - 1].target != target)
		pg++;
	return pg;
}

static void expect_whole(const struct file *f)
{
	if (!world->failed && truth_good(f->object, &(struct harm){ 0 }) != COPIES)
		fail("object " OID_FORMAT " lacks a replica", OID_ARGS(f->object->oid));
}

static const struct file *last_removed;

static bool is_deleted(void)
{
	const struct cfs_oid *oid = &last_removed->object->oid;

	return !cfs_store_has(store_of(placement(cfs_oid_pg(oid)).holders[0].target), oid);
}

/*
 * A server misses a committed object in one group, and an uncommitted one in another. In a third it
 * misses more deletions than digests can name.
 */
void scenario_missed_changes(uint64_t seed)
{
	struct server *s;
	static struct file removed[2 * CFS_DIGEST_CELLS];
	struct file committed, uncommitted;
	uint32_t pg, second, third;

	begin(seed, FEW_OBJECTS, 600000);
	if (world->failed)
		return;
	s = &world->servers[NODES - 1];
	pg = group_on(s->index, 0);
	second = group_on(s->index, pg + 1);
	third = group_on(s->index, second + 1);
	for (struct file *f = removed; f < removed + CFS_ARRAY_SIZE(removed); f++)
		if (!write_file(f, third, COPIES))
			commit_file(f);
	server_crash(s, CFS_SIM_KILL);
	work_for(DOWN_NS);
	for (size_t i = 0; i < CFS_ARRAY_SIZE(removed) && !world->failed; i++)
		remove_file(last_removed = &removed[i]);
	if (!run_until(is_deleted, 120 * SECOND))
		fail("dead objects are not deleted");
	if (write_file(&committed, pg, COPIES - 1) || write_file(&uncommitted, second, COPIES - 1))
		fail("a file cannot be written");
	commit_file(&committed);
	come_back(s);
	expect_whole(&committed);
	expect_whole(&uncommitted);
	expect_listed(1);
	if (!seen.listed[pg])
		fail("another group than %u is listed", pg);
}

static void delete_replica(const struct object *o, uint32_t target)
{
	const struct {
		struct cfs_obj_delete_req head;
		struct cfs_oid oid;
	} req = { { cfs_cpu_to_le32(target), cfs_cpu_to_le32(1) }, o->oid };

	if (script_ask_target(&world->clients[cfs_oid_shard(&o->oid)], target, CFS_OP_OBJ_DELETE,
			      &req, sizeof(req)))
		fail("a replica cannot be deleted");
}

static bool has_lost_one(void)
{
	return census().counts.lost == 1;
}

/* Both targets of a group come back without an object, so their digests agree. */
void scenario_no_witness(uint64_t seed)
{
	struct cfs_placement group;
	struct object *o;

	begin(seed, FEW_OBJECTS, 600000);
	if (world->failed)
		return;
	world->outage = true;
	o = world->objects;
	while (!cfs_oid_shard(&o->oid) ||
	       placement(cfs_oid_pg(&o->oid)).holders[0].target < METADATA)
		o++;
	group = placement(cfs_oid_pg(&o->oid));
	o->state = OBJECT_UNSURE;
	for (uint32_t slot = 0; slot < COPIES; slot++)
		delete_replica(o, group.holders[slot].target);
	for (uint32_t slot = 0; slot < COPIES; slot++) {
		server_crash(server_of(group.holders[slot].target), CFS_SIM_KILL);
		server_start(server_of(group.holders[slot].target));
	}
	if (!run_until(has_lost_one, 20 * SECOND))
		fail("targets that agree hide a lost object");
}

static struct cfs_store_write stray;
static uint32_t stray_target;

static void stray_written(struct cfs_store_write *write, int err)
{
	(void)write;
	if (err)
		fail("the stray cannot be written");
}

static bool stray_is_gone(void)
{
	return !cfs_store_has(store_of(stray_target), &stray.oid);
}

/* A copy on a target that is no holder is deleted only once its group has been listed. */
void scenario_stray_after_restart(uint64_t seed)
{
	static _Alignas(4096) uint8_t data[OBJECT_BYTES_MAX];
	static uint32_t crc;
	struct server *s;
	const struct object *o;
	uint32_t pg;

	begin(seed, FEW_OBJECTS, 600000);
	if (world->failed)
		return;
	s = &world->servers[NODES - 1];
	pg = group_on(s->index, 0);
	server_crash(s, CFS_SIM_KILL);
	come_back(s);
	expect_listed(0);
	o = &world->objects[pg];
	stray_target = placement(pg).holders[0].target == METADATA ? METADATA + 1 : METADATA;
	stray = (struct cfs_store_write){ .oid = o->oid,
					  .len = truth_bytes(o, 0, data),
					  .data = data,
					  .crcs = &crc,
					  .n_crcs = 1,
					  .done = stray_written };
	cfs_payload_crcs(data, stray.len, &crc);
	cfs_store_write(store_of(stray_target), &stray);
	run_for(SECOND);
	cfs_recovery_note_strays(recovery(), stray_target);
	if (!run_until(stray_is_gone, 60 * SECOND))
		fail("the stray is not deleted");
	expect_listed(1);
}

static void set_background_rate(uint64_t rate)
{
	world->background_rate = rate;
	for_each_server(s)
	{
		if (s->node)
			cfs_tasks_set_rates(&s->node->tasks, rate, 0);
	}
}

static bool has_pulled(void)
{
	return seen.pulls;
}

static unsigned count_uncounted(void)
{
	unsigned count = 0;

	for (uint32_t pg = 0; pg < n_groups() && recovery(); pg++)
		count += group_of(recovery(), pg)->uncounted;
	return count;
}

static bool is_counted(void)
{
	return !census().counting && !census().partial && census().dirty_groups == 0;
}

static void cut_power(const struct server *dead)
{
	world->outage = true;
	for_each_server(s) server_crash(s, CFS_SIM_KILL);
	for_each_server(s)
	{
		if (s != dead)
			server_start(s);
	}
}

void scenario_power_cut(uint64_t seed)
{
	begin(seed, FEW_OBJECTS, 5000);
	if (world->failed)
		return;
	/* No target is a witness, so all is listed, but by the shards. */
	cut_power(NULL);
	run_for(10 * SECOND);
	await_clean();
	for (uint32_t i = 0; i < seen.n_old; i++)
		if (!seen.probed[i])
			fail("object " OID_FORMAT " is not probed",
			     OID_ARGS(world->objects[i].oid));
	if (seen.central_batches || seen.swept_pages)
		fail("the leader lists %" PRIu64 " batches of other shards, and %" PRIu64
		     " pages of targets",
		     seen.central_batches, seen.swept_pages);
	/* The count is so slow that a server goes out at its start. */
	run_for(LATE_WRITES_NS);
	set_background_rate(2 * CFS_KIB);
	cut_power(&world->servers[NODES - 1]);
	seen.pulls = 0;
	if (!run_until(has_pulled, 600 * SECOND))
		fail("no rebuild begins");
	printf("# the first rebuild starts with %u of %u groups uncounted\n", count_uncounted(),
	       n_groups());
	if (count_uncounted() < n_groups() / 2)
		fail("the first rebuild waits for the count of other groups");
	set_background_rate(0);
	if (!run_until(is_counted, 120 * SECOND))
		fail("the rebuild does not end");
}
