// SPDX-License-Identifier: MIT
/*
 * fill.c - the operator fills a cluster with data or metadata, and empties it again.
 *
 * Servers fail meanwhile. Writers must get ENOSPC, a new client must get a session, every deletion
 * must work, and the space must return. The seed chooses the disks' sizes, whether the journal
 * disks are drained, and what fills them.
 */
#include "script.h"

#include <sys/stat.h>

#define DISK_BYTES (20U << 20)
#define METADATA 3U
#define ENTRIES_MAX 12000U
#define ROUNDS 2U
#define INLINE_BYTES 4000U
#define XATTR_BYTES 60000U
#define LINK_BYTES 4000U
#define REFUSALS 8U /* in a row: the cluster is full */
#define REFUSED_WHILE_FULL 2000U
#define MISSED_FILES 1500U /* make more entries than a leader keeps for a voter that lags */
#define RETURN_NS (200 * SECOND)
/* What an empty cluster may lack, for each target: segments that the journal and the cleaner hold. */
#define HELD_BYTES (5ULL << 20)

enum filling { FILL_DATA, FILL_XATTR, FILL_INLINE, FILL_SYMLINK, FILL_DIRECTORY, FILL_MIXED };

static struct {
	struct client *client;
	struct entry {
		struct file file;
		enum filling kind;
	} entries[ENTRIES_MAX];
	uint32_t count, names;
	bool unattended; /* a voter was down during the filling, so the state may have outgrown it */
	bool calm; /* no server is stopped at random */
	uint64_t empty_bytes; /* free at the start */
} fill;

static uint32_t write_data(struct file *f)
{
	const struct cfs_map *map;
	uint32_t pg, status = script_fetch_map(fill.client);

	if (status)
		return status;
	map = fill.client->map;
	pg = pick(map->pools[CFS_POOL_REPLICATED].n_pgs);
	if (cfs_map_access(map, pg) == CFS_GROUP_UNWRITABLE)
		return ENODEV;
	f->len = OBJECT_BYTES_MAX;
	status = script_write(fill.client, f, pg, cfs_map_replicas(map));
	return status ? status : script_commit(fill.client, f);
}

static uint32_t add_entry(enum filling kind)
{
	static char target[LINK_BYTES + 1];
	struct entry *e = &fill.entries[fill.count++];
	uint32_t status;

	*e = (struct entry){ .file.name = fill.names++, .kind = kind };
	if (kind == FILL_SYMLINK)
		return script_create(fill.client, &e->file, S_IFLNK | 0777,
				     memset(target, 'x', LINK_BYTES));
	status = script_create(fill.client, &e->file,
			       (kind == FILL_DIRECTORY ? S_IFDIR : S_IFREG) | 0755, NULL);
	if (status)
		return status;
	if (kind == FILL_DATA)
		return write_data(&e->file);
	if (kind == FILL_INLINE)
		return script_write_inline(fill.client, &e->file, INLINE_BYTES);
	return script_setxattr(fill.client, &e->file, 1 + pick(XATTR_BYTES));
}

/* An object's write is not repeated when its target fails or the map changes. */
static bool is_transient(uint32_t status)
{
	return status == ESTALE || status == ENODEV || status == ENOTCONN ||
	       status == CFS_E_MAPEPOCH;
}

static bool all_are_up(void)
{
	for_each_server(s)
	{
		if (!is_reachable(s))
			return false;
	}
	return leader() && truth_keeps_quorum(NULL);
}

static void stop_some(void)
{
	const enum cfs_sim_crash how = pick(2) ? CFS_SIM_KILL : CFS_SIM_POWER;
	struct server *victim = pick(2) ? leader() : &world->servers[pick(world->n_servers)];

	if (fill.calm || !all_are_up())
		return;
	world->counts.faults++;
	world->outage = true;
	if (pick(4))
		fault_stop(victim, how);
	else
		for_each_server(s) fault_stop(s, how);
}

static void fill_up(enum filling filling)
{
	const uint32_t before = fill.count;

	for (unsigned refusals = 0; refusals < REFUSALS && !world->failed;) {
		const uint32_t status =
			add_entry(filling == FILL_MIXED ? pick(FILL_MIXED) : filling);

		if (status == ENOSPC)
			refusals++;
		else if (!status)
			refusals = 0;
		else if (is_transient(status))
			run_for(100 * MS);
		else
			fail("a writer gets status %u", status);
		if (fill.count == ENTRIES_MAX)
			fail("the cluster does not fill");
		if (!pick(400))
			stop_some();
		fill.unattended |= !all_are_up();
	}
	trace("the cluster is full after %u entries of kind %u", fill.count - before, filling);
}

static void remove_last(void)
{
	struct entry *e = &fill.entries[--fill.count];
	bool may_be_absent = !e->file.ino;
	uint32_t status;

	while ((status = script_remove(fill.client, &e->file, e->kind == FILL_DIRECTORY)) ==
		       ESTALE &&
	       !world->failed)
		may_be_absent = true;
	if (status && !(status == ENOENT && may_be_absent))
		fail("a deletion ends with status %u", status);
	if (e->file.object)
		e->file.object->state = OBJECT_DEAD;
}

/* In random order, so that few pages and segments become empty by themselves. */
static void empty_to(uint32_t count)
{
	while (fill.count > count && !world->failed) {
		struct entry *e = &fill.entries[pick(fill.count)];
		const struct entry chosen = *e;

		*e = fill.entries[fill.count - 1];
		fill.entries[fill.count - 1] = chosen;
		remove_last();
		if (!pick(800))
			stop_some();
	}
}

static uint64_t free_bytes(void)
{
	uint64_t total, bytes = 0;

	if (leader())
		cfs_shard_space(leader()->node->root->shard, &total, &bytes);
	return bytes;
}

static bool space_has_returned(void)
{
	for_each_server(s)
	{
		if (is_metadata(s) &&
		    (!s->serving || s->node->root->space.last_bytes > HELD_BYTES / 2))
			return false;
	}
	return free_bytes() &&
	       free_bytes() + HELD_BYTES * world->map->n_targets / world->shape.copies >=
		       fill.empty_bytes;
}

static bool accepts_a_file(void)
{
	if (!add_entry(FILL_XATTR))
		return true;
	remove_last();
	return false;
}

static void empty_and_await_space(void)
{
	empty_to(0);
	client_reset(fill.client); /* its failed writes are garbage from now on */
	if (!run_until(space_has_returned, RETURN_NS))
		fail("%" PRIu64 " of %" PRIu64 " bytes are free again", free_bytes(),
		     fill.empty_bytes);
}

/* With a fixed weight, the leader cannot tell the size of a voter that is down. */
static void outgrow_smallest_voter(void)
{
	struct server *small = world->servers;

	for_each_server(s)
	{
		if (is_metadata(s) && s->disk_bytes[0] < small->disk_bytes[0])
			small = s;
	}
	admin_run((struct command){ CFS_MEMBER_TARGET_WEIGHT, small->index,
				    .value = cfs_map_target(world->map, small->index)->weight });
	fill.calm = true;
	server_crash(small, CFS_SIM_KILL);
	run_for(15 * SECOND);
	fill_up(FILL_XATTR);
	server_start(small);
	/* Refused requests are logged too. */
	for (unsigned i = 0; i < REFUSED_WHILE_FULL && !world->failed; i++) {
		add_entry(FILL_XATTR);
		run_for(20 * MS);
	}
	empty_and_await_space();
	fill.calm = false;
}

static struct server *a_follower(void)
{
	for_each_server(s)
	{
		if (is_metadata(s) && is_reachable(s) && s != leader())
			return s;
	}
	return world->servers;
}

/* The voter's target is still full of deleted data, and holds the leader's checkpoint only just. */
static void depend_on_full_voter(void)
{
	fill.calm = true;
	fill_up(FILL_DATA);
	run_for(15 * SECOND);
	struct server *full = a_follower();
	const uint64_t room_bytes = full->node->root->space.room_bytes;

	server_crash(full, CFS_SIM_KILL);
	empty_to(0);
	run_for(15 * SECOND);
	for (unsigned i = 0; i < MISSED_FILES && !world->failed; i++) {
		add_entry(FILL_INLINE);
		remove_last();
	}
	while (!world->failed && leader() &&
	       leader()->node->root->space.used_bytes + CFS_MIB < room_bytes)
		if (add_entry(FILL_XATTR))
			fail("the state does not reach the size of the absent voter's room");
	if (world->failed || add_entry(FILL_INLINE) || !leader())
		return fail("the remaining voters do not serve");
	cfs_raft_log_checkpoint(leader()->node->root->raft);
	run_for(15 * SECOND);
	struct server *other = a_follower();

	server_crash(other, CFS_SIM_KILL);
	server_start(full);
	remove_last();
	server_start(other);
	empty_and_await_space();
	fill.calm = false;
}

static void run_round(void)
{
	/* Small entries alone would take long, so they only fill what is left. */
	const enum filling filling = pick(FILL_MIXED + 1);

	fill.unattended = false;
	if (filling == FILL_INLINE || filling == FILL_SYMLINK) {
		fill_up(FILL_XATTR);
		empty_to(fill.count * 3 / 4);
	}
	fill_up(filling);
	stop_some();
	client_reset(fill.client);
	empty_to(fill.count / 2);
	if (!fill.unattended && !run_until(accepts_a_file, RETURN_NS))
		fail("a half empty cluster takes no file: %" PRIu64 " bytes are free",
		     free_bytes());
	empty_and_await_space();
}

void scenario_fill(uint64_t seed)
{
	const bool drained = seed % 3 != 1;
	const struct shape shape = { .nodes = METADATA + (drained ? 2 : seed / 3 % 2),
				     .metadata = METADATA,
				     .copies = 2,
				     .disk_bytes = DISK_BYTES };

	world_begin(seed, &shape);
	for (uint32_t id = 0; drained && id < METADATA; id++)
		admin_run((struct command){ .action = CFS_MEMBER_TARGET_DRAIN, .id = id });
	settle(false);
	script_begin();
	fill.client = &world->clients[1];
	fill.count = fill.names = 0;
	fill.empty_bytes = free_bytes();
	faults_start(false);
	if (seed % 5 == 0 && !world->failed)
		outgrow_smallest_voter();
	if (seed % 30 == 1 && !world->failed)
		depend_on_full_voter();
	for (unsigned round = 0; round < ROUNDS && !world->failed; round++)
		run_round();
	faults_end();
	dismiss_clients();
	settle(true);
}
