// SPDX-License-Identifier: MIT
/* lasting.c - see lasting.h. */
#include "lasting.h"

#include "server/leader/shard_i.h"
#include "server/meta/retention.h"
#include "server/s3/policy.h"

#include <sys/stat.h>

#define MARK_BYTES 64U
#define DOWN_OUT_MS 15000U
#define TERM_NS (6 * SECOND)
#define ELECTIONS 6U
#define HOUR (3600 * SECOND)

static struct subject {
	struct client *client;
	struct file file;
	struct cfs_placement group; /* when the object was written */
} subject;

/* Writes the object of a new file to group 0, and does not commit it. */
static void write_next(void)
{
	struct subject *s = &subject;

	s->file = (struct file){ .name = s->file.name + 1, .len = OBJECT_BYTES_MAX };
	if (world->failed || !cfs_map_locate(world->map, 0, &s->group) ||
	    script_create(s->client, &s->file, S_IFREG | 0644, NULL) ||
	    script_write(s->client, &s->file, 0, world->shape.copies))
		fail("the object cannot be written");
}

/* Also writes the first object. @s3 may be NULL. False if the world has failed. */
static bool begin(uint64_t seed, const struct cfs_s3_policy *s3)
{
	const struct shape shape = {
		.nodes = 5, .metadata = 3, .copies = 2, .uniform = true, .s3 = s3
	};

	world_begin(seed, &shape);
	settle(false);
	script_begin();
	subject = (struct subject){ .client = &world->clients[1] };
	write_next();
	return !world->failed;
}

static void commit(void)
{
	if (script_commit(subject.client, &subject.file))
		fail("the object cannot be committed");
}

static bool is_stored(uint32_t slot)
{
	const struct cfs_store *store = store_of(subject.group.holders[slot].target);

	return store && cfs_store_has(store, &subject.file.object->oid);
}

/* Inverts a bit in each replica. A second call undoes that. */
static void toggle_bits(void)
{
	static uint8_t bytes[OBJECT_BYTES_MAX];

	truth_bytes(subject.file.object, 0, bytes);
	for (uint32_t slot = 0; slot < subject.group.width; slot++) {
		const struct server *s = server_of(subject.group.holders[slot].target);
		const uint8_t *disk = cfs_sim_disk_bytes(s->disks[0]);
		const uint8_t *mark = memmem(disk, s->disk_bytes[0], bytes, MARK_BYTES);
		const uint8_t wanted = mark ? mark[MARK_BYTES] ^ 1 : 0;

		while (mark && mark[MARK_BYTES] != wanted)
			cfs_sim_disk_rot(s->disks[0], (uint64_t)(mark - disk) + MARK_BYTES, 1, 1);
	}
}

static bool only_damage_is_left(void)
{
	const struct cfs_node *n = leader() ? leader()->node : NULL;

	for (uint32_t i = 0; n && i < n->host.map->n_moves; i++)
		if (!cfs_recovery_keeps_damage(n->cluster.recovery, &n->host.map->moves[i]))
			return false;
	return n && n->host.map->n_moves;
}

static bool nothing_moves(void)
{
	return leader() && !leader()->node->host.map->n_moves && says_healthy(leader());
}

void scenario_misread_during_drain(uint64_t seed, bool committed)
{
	if (!begin(seed, NULL))
		return;
	if (committed)
		commit();
	toggle_bits();
	for (uint32_t slot = 0; slot < subject.group.width; slot++)
		admin_run((struct command){ .action = CFS_MEMBER_TARGET_DRAIN,
					    .id = subject.group.holders[slot].target });
	if (!run_until(only_damage_is_left, 60 * SECOND))
		fail("the drain does not go on around an unreadable object");
	for (uint32_t id = 0; id < world->shape.nodes; id++)
		admin_run((struct command){ .action = CFS_MEMBER_OK_TO_STOP, .id = id });
	if (!is_stored(0) || !is_stored(1))
		fail("a replica was discarded because it could not be read");
	toggle_bits();
	if (!committed)
		commit();
	if (!run_until(nothing_moves, 30 * SECOND))
		fail("the object stays lost although it can be read");
	dismiss_clients();
	settle(true);
	verify_stored_bytes();
}

static bool group_is_dirty(void)
{
	return leader() && cfs_map_is_dirty(leader()->node->host.map, 0);
}

/* A failed write can leave such a replica. Its session may last for months. */
void scenario_corrupt_abandoned_write(uint64_t seed)
{
	struct server *replaced;

	if (!begin(seed, NULL))
		return;
	toggle_bits();
	subject.file.object->state = OBJECT_DEAD;
	replaced = server_of(subject.group.holders[1].target);
	server_crash(replaced, CFS_SIM_KILL);
	server_format(replaced, 0);
	server_start(replaced);
	if (!run_until(group_is_dirty, 30 * SECOND))
		fail("the group of a replaced drive does not become dirty");
	settle(false);
	if (!is_stored(0))
		fail("the corrupt replica was discarded while its session lasted");
	dismiss_clients();
	settle(true);
}

static void session_closed(struct client *c, uint32_t status, const struct cfs_msg *reply)
{
	(void)c;
	(void)reply;
	if (status)
		fail("the session cannot be closed: status %u", status);
}

static void hand_over_often(uint64_t term_ns)
{
	for (unsigned i = 0; i < ELECTIONS && !world->failed; i++) {
		const struct server *s = leader();

		if (!s || cfs_raft_log_hand_over(s->node->root->raft,
						 (s->index + 1) % world->shape.metadata + 1))
			fail("the leader does not hand over");
		run_for(term_ns);
	}
}

/* No term lasts as long as `down_out_seconds`, or as the pause between two garbage sweeps. */
void scenario_frequent_elections(uint64_t seed)
{
	struct server *victim;

	if (!begin(seed, NULL))
		return;
	subject.file.object->state = OBJECT_DEAD;
	call_leader(subject.client, CFS_OP_SESSION_CLOSE, "", 0, session_closed);
	run_for(50 * MS);
	hand_over_often(TERM_NS);
	if (is_stored(0) || is_stored(1))
		fail("elections postpone the garbage sweep");

	victim = &world->servers[world->shape.metadata];
	for (unsigned i = 0; i < world->shape.metadata; i++)
		world->servers[i].node->host.p.down_out_ms = DOWN_OUT_MS;
	server_crash(victim, CFS_SIM_KILL);
	hand_over_often(TERM_NS);
	follow_map();
	if (cfs_map_target(world->map, victim->index)->state != CFS_TARGET_OUT)
		fail("elections postpone the rebuild of a down target");
}

static struct cfs_replica *leading_replica(void)
{
	CFS_ASSERT(leader());
	return leader()->node->root;
}

/* Return: the log index from which on a recovery point has the file. */
static uint64_t commit_misread(void)
{
	subject.file.object->misread = true;
	toggle_bits();
	commit();
	return cfs_meta_applied(leading_replica()->meta);
}

static bool has_point(uint64_t index)
{
	return cfs_meta_tier(leading_replica()->meta)->points[0].index >= index;
}

/* Neither a term nor the second fault lasts the five seconds after which an object is omitted. */
void scenario_misread_upload(uint64_t seed)
{
	struct cfs_s3_policy policy = CFS_S3_POLICY_DEFAULTS;
	uint64_t index;

	policy.checkpoint_seconds = 1;
	policy.blob_bytes = 256 * CFS_KIB;
	if (!begin(seed, &policy))
		return;
	index = commit_misread();
	hand_over_often(4 * SECOND);
	client_reset(subject.client); /* An idle client does not follow the leader. */
	if (!has_point(index))
		fail("elections keep recovery points waiting for a corrupt object");
	run_for(10 * SECOND);
	write_next();
	if (world->failed)
		return;
	index = commit_misread();
	run_for(4 * SECOND);
	if (has_point(index))
		fail("a recovery point omits a new misread beside an old one");
	toggle_bits();
	subject.file.object->misread = false;
	run_for(10 * SECOND);
	if (!has_point(index) || !subject.file.object->blob)
		fail("no recovery point has the object that reads again");
}

static void log_backup_step(enum cfs_retention_kind kind)
{
	const struct cfs_replica *replica = leading_replica();
	const struct cfs_retention_step step = {
		.kind = cfs_cpu_to_le64(kind),
		.value = cfs_cpu_to_le64(cfs_meta_applied(replica->meta)),
	};

	(void)cfs_shard_propose(replica->shard, CFS_LOG_RETENTION, &step,
				offsetof(struct cfs_retention_step, oids));
	run_for(SECOND);
}

/* Only the shard's elapsed time leaps. A write puts it in the log. */
static void expect_after_hours(uint64_t hours, bool aged)
{
	leading_replica()->shard->elapsed_base_ns += hours * HOUR;
	write_next();
	run_for(5 * SECOND);
	if (warns_of("backup has aged out after 8 days") != aged)
		fail("health is wrong about the backup after %" PRIu64 " more hours", hours);
	if (cfs_meta_retains_file(leading_replica()->meta, 0) == aged)
		fail("retention is wrong after %" PRIu64 " more hours", hours);
}

void scenario_backup_ages_out(uint64_t seed)
{
	if (!begin(seed, NULL))
		return;
	for (unsigned backup = 0; backup < 2 && !world->failed; backup++) {
		log_backup_step(CFS_RETENTION_BEGIN);
		log_backup_step(CFS_RETENTION_SAVED);
		expect_after_hours(8 * 24 - 1, false);
		hand_over_often(SECOND);
		client_reset(subject.client);
		expect_after_hours(1, true);
	}
}
